//! Has the operator switch the power of a machine or drain it, and records that a user has done so.

use std::pin::pin;
use std::time::Duration;

use futures::FutureExt;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::{self, BlockerStatus, Change};
use nico_api::machine::PowerTrust;
use nico_api::machine_operation::{OperationPhase, OperationType};
use nico_api::node_change::Phase;
use nico_api::power_switch::{Stage, Switch};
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
        if machine.spec.power.is_none() {
            return Err(refusal(&spec, "its Machine has no spec.power"));
        }
        self.operate(machine, spec, progress).await
    }

    /// Drains a machine's Node, and then reboots it or begins its maintenance, as `type_` says.
    ///
    /// # Errors
    /// As for [`Self::power`], and if the cluster drains no Nodes.
    pub async fn drain(
        &self,
        name: &str,
        type_: OperationType,
        progress: impl Fn(&str),
    ) -> Result<String, Error> {
        let machine = self.machines().get(name).await?;
        let spec = MachineOperationSpec {
            drain: true,
            ..MachineOperationSpec::new(name, type_)
        };
        if type_ == OperationType::Reboot
            && (machine.is_in_maintenance() || !machine.is_discoverable())
        {
            return Err(refusal(&spec, "it is in maintenance, or unreachable"));
        }
        if let Some(label) = machine.label(labels::CLUSTER)
            && self
                .cluster_with_label(label)
                .await?
                .is_some_and(|it| !it.spec.rollout().drain.enabled)
        {
            return Err(refusal(
                &spec,
                "rollout.drain.enabled is false in its cluster",
            ));
        }
        self.operate(machine, spec, progress).await
    }

    /// Power-cycles a machine, and waits until its host has shown that the device is its own.
    ///
    /// # Errors
    /// As for [`Self::power`], and if the host does not follow.
    pub async fn verify_power(&self, name: &str, progress: impl Fn(&str)) -> Result<(), Error> {
        let failure = |cause: &str| {
            Error::Refused(format!(
                "cannot verify the power control of {name}: {cause}"
            ))
        };
        if !self.machines().get(name).await?.responds() {
            return Err(failure("its host has to run, and respond over SSH"));
        }
        self.power(
            MachineOperationSpec::new(name, OperationType::PowerCycle),
            &progress,
        )
        .await?;
        progress("Waiting for the host to start by itself");
        let mut interrupt = pin!(tokio::signal::ctrl_c());
        while tokio::time::timeout(Duration::from_secs(1), &mut interrupt)
            .await
            .is_err()
        {
            let machine = self.machines().get(name).await?;
            match Switch::of(&machine) {
                Some(it) if it.stage != Stage::Done => {}
                Some(it) if it.error.is_none() && machine.power_trust() == PowerTrust::Verified => {
                    return Ok(());
                }
                _ => {
                    return Err(failure(
                        "the host has not followed the cycle. Switch it on by hand. Then check its outlets, and that its firmware starts when power returns",
                    ));
                }
            }
        }
        Err(failure("interrupted; NICO keeps waiting for the host"))
    }

    async fn operate(
        &self,
        machine: Machine,
        spec: MachineOperationSpec,
        progress: impl Fn(&str),
    ) -> Result<String, Error> {
        let (prefix, reason) = if spec.drain {
            ("drain", "DrainRequested")
        } else {
            ("power", "PowerRequested")
        };
        let mut request = MachineOperation {
            spec,
            ..MachineOperation::default()
        };
        request.metadata.generate_name = Some(format!("{prefix}-{}-", machine.name_any()));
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
            reason,
            format!("requested {:?}", request.spec.type_),
        )
        .await;
        let (started, mut shown, mut interrupt) =
            (Instant::now(), None, pin!(tokio::signal::ctrl_c()));
        let refusal = |cause: &str| refusal(&request.spec, cause);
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
                        "{}; check `nico status`{}",
                        printable(it.cause()),
                        if request.spec.drain {
                            ""
                        } else {
                            ", or use --force"
                        }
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
        if status.phase == Some(kubernetes_cluster::Phase::Stopped) {
            let message = "its cluster is stopped".to_owned();
            return Ok(Some(BlockerStatus {
                phase: Some(Phase::Permit),
                message,
                ..BlockerStatus::default()
            }));
        }
        Ok(status
            .blockers
            .into_iter()
            .find(|it| it.change == Change::Reboot && it.machine == machine.metadata.name))
    }

    /// Records a user's word that a machine is off.
    ///
    /// # Errors
    /// If the host responds over SSH, or its BMC reports that it is on.
    pub async fn confirm_off(&self, name: &str) -> Result<(), Error> {
        let machine = self.machines().get(name).await?;
        if machine.is_reported_running() {
            return Err(Error::Refused(format!(
                "the BMC of {name} reports that it is on; run `nico machines power off {name}`"
            )));
        }
        if machine.responds() {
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

fn refusal(spec: &MachineOperationSpec, cause: &str) -> Error {
    let verb = match spec.type_ {
        OperationType::Reboot => "reboot",
        OperationType::Maintenance => "drain",
        _ => "switch",
    };
    Error::Refused(format!("cannot {verb} {}: {cause}", spec.machine_ref.name))
}
