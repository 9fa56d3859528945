//! Invariants of joins with credentials.

use kube::ResourceExt;
use nico_api::machine_operation::JoinRole;
use nico_api::names::MachineName;
use nico_api::{MachineOperation, labels};
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::plan::Plan;

use crate::host::Join;
use crate::world::World;

fn joins_control_plane(operation: &MachineOperation) -> bool {
    let join = operation.spec.join.as_ref();
    join.is_some_and(|join| join.role == JoinRole::ControlPlane) && !operation.is_finished()
}

/// No cluster has two unfinished operations that join a control plane node.
pub(super) fn of_world(world: &World) -> Result<(), String> {
    let open = world.operations.iter().filter(|it| joins_control_plane(it));
    let open = Vec::from_iter(open);
    for (index, one) in open.iter().enumerate() {
        let is_rival =
            |it: &&&MachineOperation| it.labels()[labels::CLUSTER] == one.labels()[labels::CLUSTER];
        if let Some(other) = open[..index].iter().find(is_rival) {
            let (one, other) = (one.name_any(), other.name_any());
            return Err(format!("two control planes join at once: {one}, {other}"));
        }
    }
    Ok(())
}

/// A join is requested only if it can succeed, and no `EtcdMember` of an existing member is deleted.
pub(super) fn of_plan(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    let cluster = &world.clusters[number];
    for action in &plan.actions {
        match action {
            Action::RequestJoin {
                machine, through, ..
            } => {
                if !world.api_server_works(number, through) {
                    return Err(format!("{machine} joins through {through}, which is down"));
                }
                let is_inspected = observed.worker_inspections.contains_key(machine)
                    || observed.inspections.contains_key(machine);
                if is_inspected && world.hosts[machine].join == Join::Done {
                    return Err(format!("{machine} has joined, and joins again"));
                }
                can_join(world, number, plan, machine)?;
            }
            Action::DeleteEtcdObject { name, .. } => {
                let machine: MachineName = name.parse().unwrap();
                let member = cluster.etcd.members.get(&machine).map(|it| &it.id);
                if member == cluster.etcd_objects.get(&machine) {
                    return Err(format!("{machine} is a member, and loses its EtcdMember"));
                }
            }
            _ => {}
        }
    }
    Ok(())
}

/// The machine is not newer than the control plane, and etcd has room for its member.
fn can_join(
    world: &World,
    number: usize,
    plan: &Plan,
    machine: &MachineName,
) -> Result<(), String> {
    let host = &world.hosts[machine];
    let Some(system) = host.system_of(number) else {
        return Ok(());
    };
    if world.has_member_data(number, machine) {
        return Ok(());
    }
    super::is_not_newer(world, number, plan, machine, system.commit.minor)?;
    let etcd = &world.clusters[number].etcd;
    let own = etcd.members.get_key_value(machine).map(|(name, _)| name);
    match etcd.learner().or(own).filter(|_| host.is_control_plane()) {
        Some(other) => Err(format!(
            "{machine} joins, although etcd would refuse it because of {other}"
        )),
        None => Ok(()),
    }
}
