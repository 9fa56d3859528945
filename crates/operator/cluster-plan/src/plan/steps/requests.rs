//! Builds the MachineOperations that a cluster creates.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::Stop;
use nico_api::machine_operation::Shutdown;
use nico_api::machine_operation::{Join, JoinRole, MachineOperationSpec, OperationType};
use nico_api::names::MachineName;
use nico_api::node_change::NodeChange;
use nico_api::node_change::health_check::HealthCheck;
use nico_api::references::LocalReference;
use nico_api::{MachineOperation, labels};
use nico_etcd::MemberId;

use crate::naming;
use crate::observed::Observed;
use crate::role::Role;

use crate::plan::desired::configuration::owner;
use crate::plan::desired::restart::Need;
use crate::plan::known::inventory::Inventory;
use crate::plan::permitted::disruption::Permit;

/// The operation with which `host` removes an etcd member.
pub(crate) fn member_removal(
    observed: &Observed,
    host: &MachineName,
    id: MemberId,
    permit: Permit,
) -> MachineOperation {
    let spec = MachineOperationSpec {
        machine_ref: LocalReference {
            name: host.to_string(),
        },
        type_: OperationType::RemoveEtcdMember,
        etcd_member: Some(id.to_string()),
        ..MachineOperationSpec::default()
    };
    let name = naming::etcd_member_removal(&observed.name(), id);
    approved(
        owned_operation(observed, &name, spec),
        permit,
        HealthCheck::default(),
    )
}

/// The operation that defragments a machine's etcd member.
pub(crate) fn defragmentation(observed: &Observed, machine: &MachineName) -> MachineOperation {
    let name = naming::defragmentation(&observed.name(), machine.as_str());
    owned_operation(
        observed,
        &name,
        MachineOperationSpec::defragmentation(machine.as_str()),
    )
}

/// The operation that restarts a machine.
pub(crate) fn restart(
    inventory: &Inventory<'_>,
    machine: &MachineName,
    (need, check): (&Need, &HealthCheck),
    permit: Permit,
) -> MachineOperation {
    let spec = MachineOperationSpec {
        machine_ref: LocalReference {
            name: machine.to_string(),
        },
        type_: if need.reboots {
            OperationType::Reboot
        } else {
            OperationType::RestartKubernetes
        },
        renew_certificates: !need.reboots,
        ..MachineOperationSpec::default()
    };
    let earlier = inventory.get(machine).operations.iter();
    let earlier = earlier.filter(|it| it.annotations().contains_key(labels::RESTART));
    let occasion = earlier.fold(need.id.clone(), |text, it| text + &it.name_any());
    let name = naming::operation(
        &inventory.observed.name(),
        "restart",
        machine.as_str(),
        &occasion,
    );
    let mut operation = owned_operation(inventory.observed, &name, spec);
    operation
        .annotations_mut()
        .insert(labels::RESTART.to_owned(), need.id.clone());
    approved(operation, permit, check.clone())
}

/// The operation that repairs a machine on one occasion.
pub(crate) fn repair(
    observed: &Observed,
    machine: &MachineName,
    (type_, permit): (OperationType, Option<Permit>),
    occasion: Timestamp,
) -> MachineOperation {
    let spec = MachineOperationSpec::new(machine.as_str(), type_);
    let name = naming::operation(
        &observed.name(),
        "repair",
        machine.as_str(),
        &format!("{type_:?} {occasion}"),
    );
    let operation = owned_operation(observed, &name, spec);
    match permit {
        Some(permit) => approved(operation, permit, HealthCheck::default()),
        None => operation,
    }
}

/// The operation for one step in the shutdown of a host.
pub(crate) fn shutdown(
    observed: &Observed,
    machine: &MachineName,
    stop: &Stop,
    shutdown: Shutdown,
) -> MachineOperation {
    let occasion = format!("{:?} {}", shutdown.step, stop.requested_at);
    let name = naming::operation(&observed.name(), "stop", machine.as_str(), &occasion);
    let spec = MachineOperationSpec {
        shutdown: Some(shutdown),
        ..MachineOperationSpec::new(machine.as_str(), OperationType::ShutDown)
    };
    approved(
        owned_operation(observed, &name, spec),
        Permit::for_stop(stop),
        HealthCheck::default(),
    )
}

fn approved(
    mut operation: MachineOperation,
    permit: Permit,
    health_check: HealthCheck,
) -> MachineOperation {
    let approval = (labels::APPROVED.to_owned(), "true".to_owned());
    operation.annotations_mut().extend([approval]);
    let record = NodeChange {
        permit: Some(permit.expires()),
        health_check,
        ..NodeChange::of_operation(&operation)
    };
    record.write_to(&mut operation);
    operation
}

/// The operation for one attempt to join a machine.
pub(crate) fn join(
    inventory: &Inventory<'_>,
    machine: &MachineName,
    through: &MachineName,
    attempt: u32,
) -> MachineOperation {
    let reference = |name: &MachineName| LocalReference {
        name: name.to_string(),
    };
    let spec = MachineOperationSpec {
        machine_ref: reference(machine),
        type_: OperationType::Join,
        join: Some(Join {
            through: reference(through),
            role: match inventory.get(machine).claim {
                Some(Role::ControlPlane) => JoinRole::ControlPlane,
                Some(Role::Worker) | None => JoinRole::Worker,
            },
        }),
        ..MachineOperationSpec::default()
    };
    let name = naming::join(&inventory.observed.name(), machine.as_str(), attempt);
    owned_operation(inventory.observed, &name, spec)
}

fn owned_operation(
    observed: &Observed,
    name: &str,
    spec: MachineOperationSpec,
) -> MachineOperation {
    let cluster = observed.name();
    let mut operation = MachineOperation::new(name, spec);
    operation.metadata.namespace = observed.cluster.namespace();
    operation.metadata.owner_references = owner(&observed.cluster).map(|owner| vec![owner]);
    let label = (labels::CLUSTER.to_owned(), naming::label_value(&cluster));
    operation.labels_mut().extend([label]);
    operation
}
