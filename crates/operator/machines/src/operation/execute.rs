//! Executes a step by writing to the API server or running a command on the host.

use std::time::Duration;

use kube::api::{DeleteParams, Patch, PatchParams, Preconditions};
use kube::{Api, ResourceExt};
use nico_api::labels::{
    CLUSTER_UID, DRAINED, MAINTENANCE, OPERATION_CONTROLLER, ORIGINAL_UID, RECONCILE_AT,
};
use nico_api::machine_operation::{OperationPhase, ShutdownStep};
use nico_api::{Machine, MachineOperation, MachineOperationStatus};
use nico_clock as clock;
use nico_distribution::{JoinCredentials, script};
use nico_runtime::context::Context;
use nico_runtime::events::{Event, EventKind};
use nico_ssh::{Access, Session, quote};
use serde_json::json;

use super::join::join;
use super::plan::{Command, CommandError, INTERVAL, Observed, Step, lacks_approval, status_after};
use super::remote::Task;
use crate::nix::host;

/// Timeout for restarting Kubernetes. It is long because, on a control plane node, the systemd unit
/// becomes active only once the node's API server is ready.
const RESTART_TIMEOUT: Duration = Duration::from_secs(600);

/// Timeout for removing an etcd member.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(120);

/// The file on a host that contains the UID of the last operation that restarted Kubernetes.
const RESTART_MARKER: &str = "/run/nio-restarted";

/// Executes a step and returns the delay before the next one. `session` is the connection over
/// which the host was inspected.
///
/// # Errors
/// Returns a conflict if the operation changed since it was read, or any other API error.
pub(super) async fn execute(
    context: &Context,
    access: &Access,
    observed: &Observed,
    step: Step,
    session: Option<&Session>,
) -> Result<Option<Duration>, kube::Error> {
    let operation = &observed.operation;
    let namespace = operation.namespace().unwrap_or_default();
    let api: Api<MachineOperation> = Api::namespaced(context.client.clone(), &namespace);
    let name = operation.name_any();
    let written = match step {
        Step::Wait(delay) => return Ok(Some(delay)),
        Step::RecordUid => {
            let machine = observed
                .machine
                .as_ref()
                .filter(|it| lacks_approval(operation, it));
            let cluster = machine.and_then(|it| it.annotations().get(CLUSTER_UID));
            let patch = Patch::Merge(json!({"metadata": {
                "resourceVersion": operation.resource_version(),
                "annotations": {ORIGINAL_UID: operation.uid(), CLUSTER_UID: cluster},
            }}));
            api.patch(&name, &as_controller(), &patch).await.map(drop)
        }
        Step::BeginMaintenance => {
            let machines: Api<Machine> = Api::namespaced(context.client.clone(), &namespace);
            let patch = Patch::Merge(
                json!({"metadata": {"annotations": {MAINTENANCE: "true", DRAINED: "true"}}}),
            );
            machines
                .patch_metadata(&operation.spec.machine_ref.name, &as_controller(), &patch)
                .await?;
            return Ok(Some(Duration::ZERO));
        }
        Step::Report(status) => report(context, &api, operation, status).await,
        Step::Run(command) => {
            let session = session.expect("a command is planned only for a reachable host");
            let result = run(access, session, observed, &command).await;
            // Read before the scan is requested, because the cluster ignores a scan from before the operation's end.
            let now = clock::now();
            if operation.spec.renew_certificates && result.is_ok() {
                forget_certificate(context, operation).await;
            }
            // The operation may have changed while the command ran, for example by a new annotation. Read it
            // again, so that a write conflict does not discard the command's result.
            let current = api.get_opt(&name).await?;
            let Some(current) = current.filter(|current| current.uid() == operation.uid()) else {
                return Ok(None);
            };
            let status = status_after(&current, &command, result, now);
            report(context, &api, &current, status).await
        }
        Step::Delete => {
            let parameters = DeleteParams::default().preconditions(Preconditions {
                uid: operation.uid(),
                resource_version: None,
            });
            api.delete(&name, &parameters).await.map(drop)
        }
    };
    match written {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(None),
        written => written.map(|()| Some(INTERVAL)),
    }
}

/// Writes the status, and publishes an Event if the phase changes. The write fails with a conflict if
/// the operation has changed since it was read, so that an operation whose approval was just
/// withdrawn does not start.
async fn report(
    context: &Context,
    api: &Api<MachineOperation>,
    operation: &MachineOperation,
    mut status: MachineOperationStatus,
) -> Result<(), kube::Error> {
    status.conditions = status.phase.unwrap_or_default().conditions(
        operation.status.as_ref().map(|it| &it.conditions),
        status.message.as_deref(),
        operation.metadata.generation,
        clock::now(),
    );
    if operation.status.as_ref() == Some(&status) {
        return Ok(());
    }
    let patch = Patch::Merge(json!({
        "metadata": {"resourceVersion": operation.resource_version()},
        "status": status,
    }));
    api.patch_status(&operation.name_any(), &as_controller(), &patch)
        .await?;
    let (kind, reason) = match status.phase.unwrap_or_default() {
        phase if phase == operation.phase() => return Ok(()),
        OperationPhase::Pending => return Ok(()),
        OperationPhase::Running => (EventKind::Normal, "OperationStarted"),
        OperationPhase::Succeeded => (EventKind::Normal, "OperationSucceeded"),
        OperationPhase::Failed => (EventKind::Warning, "OperationFailed"),
    };
    let machine = &operation.spec.machine_ref.name;
    let event = Event {
        kind,
        reason,
        action: "Operate",
        note: format!("{machine}: {}", status.message.unwrap_or_default()),
    };
    context.events.publish(operation, event).await;
    Ok(())
}

/// Removes the expiry of the old certificate from the Machine, and has the new one read. Otherwise the deletion of the
/// operation would leave no trace of the renewal, and the node would be restarted again. If this fails, the next
/// regular scan corrects the expiry.
async fn forget_certificate(context: &Context, operation: &MachineOperation) {
    let machines: Api<Machine> = Api::namespaced(
        context.client.clone(),
        &operation.namespace().unwrap_or_default(),
    );
    let (name, parameters) = (&operation.spec.machine_ref.name, as_controller());
    let removal = Patch::Merge(json!({"status": {"certificate": null}}));
    let scan = Patch::Merge(
        json!({"metadata": {"annotations": {RECONCILE_AT: clock::now().to_string()}}}),
    );
    let written = async {
        machines.patch_status(name, &parameters, &removal).await?;
        machines.patch_metadata(name, &parameters, &scan).await
    };
    if let Err(error) = written.await {
        tracing::debug!(%error, machine = name, "cannot have the renewed certificates read");
    }
}

fn as_controller() -> PatchParams {
    PatchParams {
        field_manager: Some(OPERATION_CONTROLLER.to_owned()),
        ..PatchParams::default()
    }
}

async fn run(
    access: &Access,
    session: &Session,
    observed: &Observed,
    command: &Command,
) -> Result<(), CommandError> {
    let (task, script) = match command {
        Command::Reboot { boot_id } => {
            let rebooted = host::reboot(session, boot_id).await;
            return rebooted.map_err(|error| CommandError::Failed(error.to_string()));
        }
        Command::Join { role, .. } => {
            let through = observed.through.as_ref();
            let through = through.expect("a join is planned only through a Machine that exists");
            return join(access, session, through, *role).await;
        }
        Command::RestartKubernetes => {
            let task = Task {
                description: "restart Kubernetes",
                label: "RestartKubernetes",
                timeout: RESTART_TIMEOUT,
            };
            let uid = observed.operation.uid().unwrap_or_default();
            (
                task,
                restart_once(&uid, observed.operation.spec.renew_certificates),
            )
        }
        Command::ShutDown(shutdown) => {
            let left = Duration::try_from(shutdown.deadline.0.duration_since(clock::now()))
                .unwrap_or_default();
            let task = Task {
                description: "shut the host down",
                label: "ShutDown",
                timeout: left + Duration::from_secs(30),
            };
            let script = match shutdown.step {
                ShutdownStep::Schedule => script::shutdown::schedule,
                ShutdownStep::ReleaseShares => script::shutdown::release_shares,
                ShutdownStep::ReleaseDisks => script::shutdown::release_disks,
                ShutdownStep::StopPods => script::shutdown::stop_pods,
                ShutdownStep::Halt => script::shutdown::halt,
                ShutdownStep::Cancel => |_| script::shutdown::cancel(),
            };
            (task, script(left))
        }
        Command::DefragmentEtcd => {
            let task = Task {
                description: "defragment the etcd member",
                label: "DefragmentEtcd",
                timeout: RESTART_TIMEOUT,
            };
            (task, script::defragment_etcd())
        }
        Command::RemoveEtcdMember(member) => {
            let task = Task {
                description: "remove the etcd member",
                label: "RemoveEtcdMember",
                timeout: REMOVE_TIMEOUT,
            };
            (task, script::remove_etcd_member(*member))
        }
    };
    let output = task.run(session, &script).await?;
    task.check(&output, &JoinCredentials::default())
}

/// Returns a script that restarts Kubernetes unless the operation `uid` has already done so.
fn restart_once(uid: &str, renews_certificates: bool) -> String {
    let (uid, restart) = (quote(uid), quote(&script::restart_kubernetes()));
    let renewal = match renews_certificates {
        true => format!(
            "printf '%s\\n' {} | sh -s || exit\n",
            quote(&script::renew_certificates())
        ),
        false => String::new(),
    };
    format!(
        "[ \"$(cat {RESTART_MARKER} 2>/dev/null)\" != {uid} ] || exit 0\n\
         {renewal}printf '%s\\n' {restart} | sh -s && echo {uid} >{RESTART_MARKER}\n"
    )
}
