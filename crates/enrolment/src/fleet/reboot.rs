//! Reboots a machine, unless its cluster cannot spare it.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use nico_api::kubernetes_cluster::conditions::{READY, ROLLING_OUT};
use nico_api::{KubernetesCluster, condition};

use super::Fleet;
use crate::edits;
use crate::error::Error;

/// A timer lets the command answer before the SSH server stops.
const REBOOT: &str = "systemd-run --on-active=1 --timer-property=AccuracySec=1s systemctl reboot";

impl Fleet {
    /// Starts the reboot of a machine. Its Node is not drained.
    ///
    /// # Errors
    /// When it cannot be reached; without `force`, when its cluster is not Ready or has a rollout.
    pub async fn reboot(&self, name: &str, force: bool) -> Result<(), Error> {
        let machine = self.machines().get(name).await?;
        let clusters = Api::<KubernetesCluster>::namespaced(self.client.clone(), &self.namespace);
        for cluster in clusters.list(&ListParams::default()).await? {
            let Some(status) = &cluster.status else {
                continue;
            };
            let mut members = status
                .selected_control_plane_machines
                .iter()
                .chain(&status.selected_data_plane_machines);
            if !force
                && members.any(|member| member == name)
                && let Some(why) = objection(&status.conditions)
            {
                return Err(Error::Refused(format!(
                    "the cluster {} {why}, and may not be able to spare {name}: see `nico status`, or say --force",
                    cluster.name_any()
                )));
            }
        }
        self.run(&machine, REBOOT).await?;
        edits::record(
            &self.events,
            &machine,
            "Rebooted",
            format!("rebooted Machine {name}"),
        )
        .await;
        Ok(())
    }
}

fn objection(conditions: &[Condition]) -> Option<&'static str> {
    if condition::is_true(conditions, ROLLING_OUT) {
        return Some("is in a rollout");
    }
    (!condition::is_true(conditions, READY)).then_some("is not Ready")
}
