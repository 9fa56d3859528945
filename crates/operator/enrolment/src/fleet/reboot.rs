//! Reboots a machine, unless that would disrupt its cluster.
//!
//! A machine in a cluster is rebooted through a MachineOperation, so that the cluster controller checks the
//! reboot like any other disruption, and delays other changes to the cluster until the reboot has finished.

use std::pin::pin;
use std::time::Duration;

use futures::FutureExt;
use kube::api::{DeleteParams, ListParams, Preconditions};
use kube::{Api, ResourceExt};
use nico_api::kubernetes_cluster::Change;
use nico_api::machine_operation::{OperationPhase, OperationType};
use nico_api::reason::BlockerReason;
use nico_api::references::LocalReference;
use nico_api::{KubernetesCluster, Machine, MachineOperation, MachineOperationSpec, labels};
use nico_boot::encryption;
use nico_cluster_plan::naming;
use nico_terminal::text::printable;
use tokio::time::{Instant, sleep};

use super::Fleet;
use crate::edits;
use crate::error::Error;

/// The command that reboots a host. It uses a timer so that it can return before the SSH server stops.
const REBOOT: &str = "systemd-run --on-active=1 --timer-property=AccuracySec=1s systemctl reboot";

/// The time that the operator has to start a reboot.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// The interval at which the operation and its cluster are read.
const INTERVAL: Duration = Duration::from_millis(250);

impl Fleet {
    /// Starts the reboot of a machine. Its Node is not drained.
    ///
    /// # Errors
    /// If the host is unreachable. Without `force`, also if its cluster blocks the reboot, if no
    /// operator starts the reboot in time, or if the user presses Ctrl-C before it starts.
    pub async fn reboot(&self, name: &str, force: bool) -> Result<(), Error> {
        let machine = self.machines().get(name).await?;
        let cluster = match machine.label(labels::CLUSTER) {
            Some(label) if !force => self.cluster_with_label(label).await?,
            _ => None,
        };
        match cluster {
            Some(cluster) => self.reboot_node(&machine, &cluster).await?,
            None => {
                if !force && machine.facts().has_encrypted_disks() {
                    let problem = self.run(&machine, &encryption::test_script()).await?;
                    if !problem.trim().is_empty() {
                        return Err(refusal(name, &printable(problem.trim())));
                    }
                }
                self.run(&machine, REBOOT).await?;
            }
        }
        let note = format!("rebooted Machine {name}");
        edits::record(&self.events, &machine, "Rebooted", note).await;
        Ok(())
    }

    /// Finds the cluster that a Machine's label refers to. The label has a shortened form of a long name.
    pub(super) async fn cluster_with_label(
        &self,
        label: &str,
    ) -> Result<Option<KubernetesCluster>, Error> {
        if let Some(cluster) = self.clusters().get_opt(label).await? {
            return Ok(Some(cluster));
        }
        let clusters = self.clusters().list(&ListParams::default()).await?;
        let mut clusters = clusters.into_iter();
        Ok(clusters.find(|cluster| naming::label_value(&cluster.name_any()) == label))
    }

    async fn reboot_node(
        &self,
        machine: &Machine,
        cluster: &KubernetesCluster,
    ) -> Result<(), Error> {
        let name = machine.name_any();
        let operations = self.operations();
        let request = request(&name);
        let operation = operations
            .create(&edits::post_params(), &request)
            .await?
            .name_any();
        let cluster = cluster.name_any();
        let started = self.await_start(&operation, machine, &cluster).await;
        if matches!(started, Err(Error::Api(_))) {
            // Delete the operation, because otherwise it would reboot the machine at some later time.
            operations
                .delete(&operation, &DeleteParams::default())
                .await?;
        }
        started
    }

    /// Waits until the operation has started. Deletes the operation and returns an error if the reboot is
    /// blocked, times out, or is interrupted by the user.
    async fn await_start(&self, name: &str, machine: &Machine, cluster: &str) -> Result<(), Error> {
        let deadline = Instant::now() + START_TIMEOUT;
        let mut interrupt = pin!(tokio::signal::ctrl_c());
        let mut is_interrupted = false;
        loop {
            is_interrupted = is_interrupted || interrupt.as_mut().now_or_never().is_some();
            let cluster = self.clusters().get(cluster).await?;
            let operation = self.operations().get(name).await?;
            let reason = match operation.phase() {
                OperationPhase::Running | OperationPhase::Succeeded => return Ok(()),
                OperationPhase::Failed => {
                    let cause = message(&operation).unwrap_or_default();
                    return Err(refusal(&machine.name_any(), &cause));
                }
                OperationPhase::Pending if is_interrupted => Some("interrupted".to_owned()),
                OperationPhase::Pending => {
                    reason_to_withdraw(&operation, machine, &cluster, Instant::now() >= deadline)
                }
            };
            if let Some(reason) = reason
                && self.withdraw(&operation).await?
            {
                return Err(refusal(&machine.name_any(), &reason));
            }
            sleep(INTERVAL).await;
        }
    }

    /// Deletes a pending operation. Returns `false` without deleting it if it has changed since it was read,
    /// because the reboot may then have started.
    pub(super) async fn withdraw(&self, operation: &MachineOperation) -> Result<bool, Error> {
        let unchanged = DeleteParams::default().preconditions(Preconditions {
            uid: operation.uid(),
            resource_version: operation.resource_version(),
        });
        let (operations, name) = (self.operations(), operation.name_any());
        match operations.delete(&name, &unchanged).await {
            Ok(_) => Ok(true),
            Err(kube::Error::Api(status)) if status.code == 409 => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    fn clusters(&self) -> Api<KubernetesCluster> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    pub(super) fn operations(&self) -> Api<MachineOperation> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }
}

fn request(machine: &str) -> MachineOperation {
    let mut operation = MachineOperation {
        spec: MachineOperationSpec {
            machine_ref: LocalReference {
                name: machine.to_owned(),
            },
            type_: OperationType::Reboot,
            ..MachineOperationSpec::default()
        },
        ..MachineOperation::default()
    };
    operation.metadata.generate_name = Some(format!("reboot-{machine}-"));
    operation
}

/// Returns the reason to stop waiting for a pending operation, if there is one.
fn reason_to_withdraw(
    operation: &MachineOperation,
    machine: &Machine,
    cluster: &KubernetesCluster,
    is_overdue: bool,
) -> Option<String> {
    if machine.is_in_maintenance() {
        return Some("it is in maintenance".to_owned());
    }
    let mut blockers = cluster.status.iter().flat_map(|status| &status.blockers);
    let blocker = blockers.find(|blocker| {
        blocker.change == Change::Reboot && blocker.machine == machine.metadata.name
    });
    if let Some(blocker) = blocker.filter(|_| !operation.is_approved()) {
        if blocker.reason == BlockerReason::GateCheck.as_str() {
            return None;
        }
        let (cluster, message) = (cluster.name_any(), printable(&blocker.message));
        return Some(format!("cluster {cluster} blocks the reboot: {message}"));
    }
    let seconds = START_TIMEOUT.as_secs();
    is_overdue.then(|| match message(operation) {
        Some(message) => format!("the reboot did not start within {seconds} s: {message}"),
        None => format!("no operator responded within {seconds} s"),
    })
}

pub(super) fn message(operation: &MachineOperation) -> Option<String> {
    let message = operation.status.as_ref()?.message.as_deref();
    message.map(printable)
}

fn refusal(machine: &str, reason: &str) -> Error {
    let reason = reason.trim_end_matches('.');
    Error::Refused(format!(
        "cannot reboot {machine}: {reason}; check `nico status`, or use --force"
    ))
}

#[cfg(test)]
mod tests {
    use nico_api::kubernetes_cluster::BlockerStatus;
    use nico_api::{KubernetesClusterStatus, MachineOperationStatus, MachineSpec};

    use super::*;

    /// Returns the reason to withdraw the reboot of machine `m` from a cluster with one blocker.
    fn reason(
        operation: &MachineOperation,
        (blocked, change): (&str, Change),
        is_overdue: bool,
    ) -> Option<String> {
        let mut cluster = KubernetesCluster::default();
        cluster.metadata.name = Some("home".to_owned());
        cluster.status = Some(KubernetesClusterStatus {
            blockers: vec![BlockerStatus {
                machine: Some(blocked.to_owned()),
                change,
                message: "no quorum".to_owned(),
                ..BlockerStatus::default()
            }],
            ..KubernetesClusterStatus::default()
        });
        let machine = Machine::new("m", MachineSpec::default());
        reason_to_withdraw(operation, &machine, &cluster, is_overdue)
    }

    #[test]
    fn a_reboot_is_refused_only_by_a_blocker_that_applies_to_it() {
        let mut operation = request("m");
        assert_eq!(
            reason(&operation, ("m", Change::Reboot), false).unwrap(),
            "cluster home blocks the reboot: no quorum"
        );
        assert_eq!(reason(&operation, ("m", Change::Update), false), None);
        assert_eq!(reason(&operation, ("other", Change::Reboot), false), None);
        let annotations = operation.annotations_mut();
        annotations.insert(labels::APPROVED.to_owned(), "true".to_owned());
        assert_eq!(reason(&operation, ("m", Change::Reboot), false), None);
    }

    #[test]
    fn a_timeout_reports_whether_an_operator_responded() {
        let (mut operation, unrelated) = (request("m"), ("other", Change::Update));
        let silent = reason(&operation, unrelated, true).unwrap();
        assert_eq!(silent, "no operator responded within 30 s");
        operation.status = Some(MachineOperationStatus {
            message: Some("Waiting".to_owned()),
            ..MachineOperationStatus::default()
        });
        let waiting = reason(&operation, unrelated, true).unwrap();
        assert_eq!(waiting, "the reboot did not start within 30 s: Waiting");
    }
}
