//! The part of the status from which other clusters get their commits: for how long each deployment has been healthy.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::condition;
use nico_api::kubernetes_cluster::{HistoryResult, KubernetesClusterStatus, conditions as kind};
use nico_api::reason::ClusterReason as Reason;

use super::Report;
use crate::plan::known::history::last_status;

impl Report<'_> {
    /// A fault or a jump of the clock restarts the soak. While the state is merely unknown, as after a restart of NICO, it runs on but passes nothing.
    pub(super) fn set_soak(&self, status: &mut KubernetesClusterStatus) {
        let last = last_status(self.observed);
        status.soaked_seconds = last.soaked_seconds;
        status.soaked_seconds.retain(|name, _| {
            let mut entries = status.history.iter();
            entries
                .find(|it| it.name() == name)
                .is_some_and(|it| it.result != HistoryResult::Failed)
        });
        let Some(entry) = status
            .history
            .first()
            .filter(|it| it.result == HistoryResult::Succeeded && !self.has_fault(status))
        else {
            return;
        };
        let is_same = last
            .history
            .first()
            .is_some_and(|it| it.name() == entry.name());
        let jump = self
            .observed
            .workload
            .view()
            .and_then(|it| it.clock_jumped_at);
        let is_credible = |since: &Time| since.0 <= self.now && jump <= Some(since.0);
        status.healthy_since = last.healthy_since.filter(|it| is_same && is_credible(it));
        if condition::is_true(&status.conditions, kind::READY)
            && self.observed.workload.uncertainty(self.now).is_none()
        {
            let since = status.healthy_since.get_or_insert(Time(self.now)).0;
            let times = self.observed.soak_seconds.iter().copied();
            if let Some(passed) = times
                .filter(|it| *it <= self.now.duration_since(since).as_secs())
                .max()
            {
                let known = status
                    .soaked_seconds
                    .entry(entry.name().clone())
                    .or_default();
                *known = passed.max(*known);
            }
        }
    }

    fn has_fault(&self, status: &KubernetesClusterStatus) -> bool {
        let is_fault =
            |kind| condition::find(&status.conditions, kind).is_some_and(|it| it.status == "False");
        let degraded =
            [Reason::ApiServerNotReady, Reason::ControlPlaneDegraded].map(Reason::as_str);
        let mut configurations = self
            .observed
            .configurations
            .values()
            .flat_map(|it| &it.status);
        is_fault(kind::NODES_HEALTHY)
            || is_fault(kind::ETCD_HEALTHY)
            || status
                .conditions
                .iter()
                .any(|it| degraded.contains(&&*it.reason))
            || self.observed.has_stale_nodes(self.now)
            || self.drifted().next().is_some()
            || configurations.any(|it| it.reboot_required == Some(true))
    }
}
