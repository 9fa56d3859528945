//! Has the operator switch the power of a machine, and records that a user has done so.

use std::pin::pin;
use std::time::Duration;

use futures::FutureExt;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::{BlockerStatus, Change};
use nico_api::machine_operation::OperationPhase;
use nico_api::node_change::Phase;
use nico_api::reason::BlockerReason;
use nico_api::{Machine, MachineOperation, MachineOperationSpec, labels};
use nico_terminal::text::printable;
use tokio::time::{Instant, sleep};

use super::Fleet;
use super::reboot::message;
use crate::{Error, edits};

/// The time in which the operator has to respond, although a device may hang.
const START_TIMEOUT: Duration = Duration::from_secs(60);

impl Fleet {
    /// Runs an operation that switches the power, and returns its result. One that is `immediate` also skips the
    /// disruption check and the drain. `progress` receives each new activity.
    ///
    /// # Errors
    /// If the operation fails. It is withdrawn if its cluster refuses it, or the user presses Ctrl-C before it starts.
    pub async fn power(
        &self,
        spec: MachineOperationSpec,
        progress: impl Fn(&str),
    ) -> Result<String, Error> {
        let machine = self.machines().get(&spec.machine_ref.name).await?;
        let refusal =
            |cause: &str| Error::Refused(format!("cannot switch {}: {cause}", machine.name_any()));
        if machine.spec.power.is_none() {
            return Err(refusal("its Machine has no spec.power"));
        }
        let mut request = MachineOperation {
            spec,
            ..MachineOperation::default()
        };
        request.metadata.generate_name = Some(format!("power-{}-", machine.name_any()));
        if request.spec.immediate {
            request
                .annotations_mut()
                .insert(labels::APPROVED.to_owned(), "true".to_owned());
        }
        let name = self
            .operations()
            .create(&edits::post_params(), &request)
            .await?
            .name_any();
        edits::record(
            &self.events,
            &machine,
            "PowerRequested",
            format!("requested {:?}", request.spec.type_),
        )
        .await;
        let (started, mut shown, mut interrupt) =
            (Instant::now(), None, pin!(tokio::signal::ctrl_c()));
        let mut is_interrupted = false;
        loop {
            is_interrupted = is_interrupted || interrupt.as_mut().now_or_never().is_some();
            sleep(Duration::from_millis(500)).await;
            let (blocker, operation) = (
                self.blocker(&machine).await?,
                self.operations().get(&name).await?,
            );
            let blocker = blocker
                .filter(|_| !operation.is_approved() && operation.spec.type_.is_disruptive());
            let activity = blocker
                .as_ref()
                .map(|it| printable(&it.message))
                .or(message(&operation));
            let cause = match (operation.phase(), blocker) {
                (OperationPhase::Succeeded, _) => {
                    return Ok(message(&operation).unwrap_or_default());
                }
                (OperationPhase::Failed, _) => {
                    return Err(refusal(&message(&operation).unwrap_or_default()));
                }
                (OperationPhase::Running, _) if is_interrupted => {
                    return Ok(format!("MachineOperation {name} goes on"));
                }
                (OperationPhase::Running, _) => None,
                _ if is_interrupted => Some("interrupted".to_owned()),
                (_, Some(it))
                    if it.phase == Some(Phase::Permit)
                        && it.reason != BlockerReason::GateCheck.as_str() =>
                {
                    Some(format!(
                        "{}; check `nico status`, or use --force",
                        printable(it.cause())
                    ))
                }
                _ => (operation.status.is_none() && started.elapsed() > START_TIMEOUT)
                    .then(|| "no operator has responded".to_owned()),
            };
            if let Some(cause) = cause
                && self.withdraw(&operation).await?
            {
                return Err(refusal(&cause));
            }
            if let Some(text) = activity.as_ref().filter(|_| activity != shown) {
                progress(text);
            }
            shown = activity;
        }
    }

    async fn blocker(&self, machine: &Machine) -> Result<Option<BlockerStatus>, Error> {
        let Some(label) = machine.label(labels::CLUSTER) else {
            return Ok(None);
        };
        let status = self
            .cluster_with_label(label)
            .await?
            .and_then(|it| it.status)
            .unwrap_or_default();
        Ok(status
            .blockers
            .into_iter()
            .find(|it| it.change == Change::Reboot && it.machine == machine.metadata.name))
    }

    /// Records a user's word that a machine is off.
    ///
    /// # Errors
    /// If the host responds over SSH.
    pub async fn confirm_off(&self, name: &str) -> Result<(), Error> {
        if self.machines().get(name).await?.responds() {
            return Err(Error::Refused(format!(
                "{name} has responded to NICO's last probe, so it may be running"
            )));
        }
        let machine = edits::annotate(
            &self.machines(),
            name,
            labels::CONFIRMED_OFF,
            &Timestamp::now().to_string(),
        )
        .await?;
        edits::record(
            &self.events,
            &machine,
            "ConfirmedOff",
            "confirmed that the machine is off".to_owned(),
        )
        .await;
        Ok(())
    }
}
