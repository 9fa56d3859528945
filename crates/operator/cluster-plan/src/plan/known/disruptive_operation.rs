//! The state of a MachineOperation that has to pass the disruption check.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::Change;
use nico_api::machine_operation::{OperationPhase, OperationType};
use nico_api::node_change::{DrainKind, NodeChange};
use nico_api::{MachineOperation, labels};
use nico_etcd::MemberId;

/// A reboot, a restart, or a user's removal of an etcd member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Operation {
    /// The operation's name.
    pub name: String,
    /// The operation's uid.
    pub uid: String,
    /// The operation's type.
    pub type_: OperationType,
    /// Whether the cluster has created the operation to repair the machine.
    pub is_repair: bool,
    /// The drain that precedes a user's operation.
    pub drain: Option<DrainKind<'static>>,
    /// The operation's resourceVersion.
    pub version: String,
    /// The etcd member that the operation removes; `None` for a reboot or a restart.
    pub etcd_member: Option<MemberId>,

    /// Whether the operation has started.
    pub has_started: bool,
    /// The time at which it did.
    pub started_at: Option<Timestamp>,
    /// The time at which the operation succeeded or failed.
    pub finished_at: Option<Timestamp>,
    /// The cause, if the operation has failed.
    pub error: Option<String>,
    /// The ID of the cluster's restart to which the operation belongs; `None` for a user's operation.
    pub restart: Option<String>,
    /// The record of the change. A user's own approval has no permit.
    pub record: NodeChange,
}

impl Operation {
    /// Whether the operation has been approved.
    pub fn is_approved(&self) -> bool {
        self.record.changing_since.is_some()
    }

    /// The kind of change that the operation makes.
    pub(crate) fn change(&self) -> Change {
        match self.etcd_member {
            Some(_) => Change::Remove,
            None => Change::Reboot,
        }
    }

    /// Whether the node is healthy again, and the gates after its restart have no result yet.
    pub(crate) fn awaits_gates(&self) -> bool {
        let check = &self.record.health_check;
        check.has_passed() && check.gates.as_ref().is_some_and(|it| it.failure.is_none())
    }

    /// Whether the operation has not ended, and has no approval or an expired one.
    pub(crate) fn awaits_approval(&self, now: Timestamp) -> bool {
        self.finished_at.is_none()
            && (!self.is_approved() || self.record.permit.is_some_and(|it| it <= now))
    }

    /// Returns `None` for an operation that needs no approval.
    pub(crate) fn of(operation: &MachineOperation) -> Option<Self> {
        let status = operation.status.as_ref();
        let is_users = !operation.labels().contains_key(labels::CLUSTER);
        let member = operation
            .spec
            .etcd_member
            .as_ref()
            .filter(|_| is_users && !operation.is_finished());
        let etcd_member = member.and_then(|id| id.parse().ok());
        (operation.spec.type_.is_disruptive() || etcd_member.is_some()).then(|| Self {
            version: operation.resource_version().unwrap_or_default(),
            etcd_member,
            type_: operation.spec.type_,
            drain: match operation.spec.type_ {
                type_ if type_.is_power() => Some(DrainKind::Power),
                type_ => (type_ == OperationType::Maintenance
                    || operation.spec.drain && type_.is_disruptive())
                .then_some(DrainKind::Maintenance),
            },
            is_repair: !is_users && !operation.annotations().contains_key(labels::RESTART),
            has_started: operation.phase() != OperationPhase::Pending,
            name: operation.name_any(),
            uid: operation.uid().unwrap_or_default(),

            started_at: status.and_then(|it| Some(it.started_at.as_ref()?.0)),
            finished_at: status.and_then(|status| Some(status.finished_at.as_ref()?.0)),
            error: (operation.phase() == OperationPhase::Failed)
                .then(|| status.and_then(|it| it.message.clone()).unwrap_or_default()),
            restart: operation.annotations().get(labels::RESTART).cloned(),
            record: NodeChange::of_operation(operation),
        })
    }
}

/// Whether an operation is a defragmentation that has not ended.
pub(crate) fn is_defragmenting(operation: &MachineOperation) -> bool {
    operation.spec.type_ == OperationType::DefragmentEtcd && !operation.is_finished()
}
