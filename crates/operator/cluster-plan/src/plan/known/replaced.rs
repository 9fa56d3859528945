//! The machines that a remediation has replaced. They keep their disks, and so can rejoin the cluster if they get power.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use nico_api::duration::has_elapsed;
use nico_api::names::MachineName;
use nico_api::remediation::{Record, Step};

use super::inventory::{Inventory, MachineView};
use super::power::Power;
use crate::observed::{Claim, Node};

/// A machine that the cluster has replaced and released.
#[derive(Clone, Debug)]
pub struct Replaced {
    pub(crate) machine: MachineName,
    pub(crate) power: Power,
    /// Whether it runs its old system again.
    pub(crate) is_back: bool,
    /// Whether an operation on it is open, or has just ended.
    pub(crate) has_operation: bool,
    /// The Node that it has registered since.
    pub(crate) node: Option<Node>,
}

pub(crate) fn all(inventory: &Inventory<'_>, now: Timestamp) -> Vec<Replaced> {
    let observed = inventory.observed;
    let machines = observed.machines.iter().filter(|(name, it)| {
        observed.cluster.spec.remediation.is_some()
            && observed.claim(it) == Claim::None
            && inventory.get(name).configuration.is_none()
            && {
                let record = Record::of(it);
                record.step() == Some(Step::Replace) && record.cluster == observed.name()
            }
    });
    Vec::from_iter(machines.map(|(name, machine)| {
        let mut nodes = inventory.nodes.into_iter().flatten();
        let node = nodes.find(|it| {
            it.name == name.as_str() && inventory.iter().all(|(_, member)| member.node != Some(it))
        });
        Replaced {
            machine: name.clone(),
            power: Power::of(&MachineView {
                machine: Some(machine),
                node,
                ..MachineView::default()
            }),
            is_back: Record::returned_to(machine).is_some(),
            has_operation: observed
                .operations
                .iter()
                .filter(|it| it.spec.machine_ref.name == name.as_str())
                .any(|it| {
                    let end = it.status.as_ref().and_then(|it| it.finished_at.as_ref());
                    end.is_none_or(|it| !has_elapsed(it.0, Duration::from_mins(1), now))
                }),
            node: node.cloned(),
        }
    }))
}
