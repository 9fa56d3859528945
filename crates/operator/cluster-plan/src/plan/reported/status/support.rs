//! The condition `Supported`, and the dates behind it.

use nico_api::condition::{self, ConditionStatus};
use nico_api::kubernetes_cluster::{KubernetesClusterStatus, Software, conditions as kind};
use nico_api::reason::ClusterReason as Reason;

use super::Report;
use crate::plan::known::history::last_status;
use crate::plan::known::support::{self, End};
use crate::plan::known::version::Version;

impl Report<'_> {
    pub(super) fn set_support(&self, status: &mut KubernetesClusterStatus) {
        let configurations = self.observed.configurations.values();
        let systems = configurations.filter_map(|it| it.status.as_ref()?.system_path.as_deref());
        let versions = Vec::from_iter(
            (self.assessment.members.iter())
                .filter_map(|it| Version::read(it.kubernetes_version()?)),
        );
        // An outage must not look like an upgrade.
        let last = last_status(self.observed)
            .support
            .into_iter()
            .find(|it| it.software == Software::Kubernetes);
        let oldest = versions
            .into_iter()
            .min()
            .or_else(|| Version::read(&last?.version));
        let kubernetes = oldest.and_then(|it| End::of_kubernetes(it, self.inventory.distribution));
        let exempt = &self.observed.cluster.spec.exempt_from_support_check;
        let unknown = support::unknown(systems.clone(), exempt);
        let mut ends =
            support::earliest(systems.flat_map(End::of_system).chain(kubernetes).collect());
        ends.retain(|it| !exempt.contains(&it.support.software));
        if ends.is_empty() && unknown.is_none() {
            return condition::remove(&mut status.conditions, kind::SUPPORTED);
        }
        let (software, warnings): (Vec<_>, Vec<_>) =
            support::warnings(&ends, self.now).into_iter().unzip();
        let reason = match software.first() {
            Some(Software::NixOS) => Reason::NixosEndOfLife,
            Some(Software::Kubernetes) => Reason::KubernetesEndOfLife,
            Some(Software::Nixpkgs) => Reason::NixpkgsOutdated,
            None if unknown.is_some() => Reason::SupportUnknown,
            None => Reason::SupportCurrent,
        };
        let (truth, message) = match (warnings.is_empty(), unknown) {
            (false, _) => (ConditionStatus::False, warnings.join(". ")),
            (true, Some(unknown)) => (ConditionStatus::Unknown, unknown),
            (true, None) => (
                ConditionStatus::True,
                "no support ends within 30 days".to_owned(),
            ),
        };
        condition::set(
            &mut status.conditions,
            kind::SUPPORTED,
            truth,
            reason,
            message,
            status.observed_generation,
            self.now,
        );
        status.support = ends.into_iter().map(|it| it.support).collect();
    }
}
