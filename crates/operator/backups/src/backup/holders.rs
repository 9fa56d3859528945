//! Decides which nodes hold copies of a cluster's backups, and which copies NICO trusts.

use std::collections::BTreeSet;

use kube::ResourceExt;
use nico_api::labels::{CLUSTER, ROLE};
use nico_api::{EtcdBackup, KubernetesCluster, Machine};
use nico_cluster_plan::naming;
use nico_cluster_plan::role::Role;

/// Workers get copies only while fewer control plane nodes have them.
const MIN_HOLDERS: usize = 2;

/// The part that a machine has in the copies of one cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Part {
    /// Whether the machine gets new copies.
    pub(super) is_holder: bool,
    /// Whether a file that NICO does not know may be taken for a backup. Whoever can write one on a control plane node
    /// owns the cluster already, but a worker could forge one and wait for its restore.
    pub(super) is_trusted: bool,
}

fn is_worker(machine: &Machine) -> bool {
    machine.label(ROLE) == Some(Role::Worker.as_str())
}

/// Chooses the holders among the nodes of a cluster. Their health does not count, so a user knows where to look.
pub fn choose<'a>(nodes: impl Iterator<Item = &'a Machine>) -> Vec<&'a Machine> {
    let mut nodes = Vec::from_iter(nodes);
    nodes.sort_by_key(|it| (is_worker(it), &it.metadata.name));
    let control_plane = nodes.iter().filter(|it| !is_worker(it)).count();
    nodes.truncate(control_plane.max(MIN_HOLDERS));
    nodes
}

/// Returns the machines that have copies, may have them, or should. With a durable directory, a copy on NICO's own host
/// would add nothing.
pub(super) fn parts<'a>(
    cluster: &KubernetesCluster,
    machines: &'a [Machine],
    backups: &[EtcdBackup],
    is_durable: bool,
) -> Vec<(&'a Machine, Part)> {
    let label = naming::label_value(&cluster.name_any());
    let is_claimed = |machine: &Machine| machine.label(CLUSTER) == Some(&label);
    let etcd = cluster.status.iter().flat_map(|it| &it.etcd);
    let members = BTreeSet::from_iter(etcd.flat_map(|it| &it.members).map(|it| &it.machine));
    // Any other machine may run an installer, whose files are in RAM.
    let has_run = |machine: &Machine| {
        members.contains(&machine.metadata.name)
            || machine.status.iter().any(|it| it.applied_commit.is_some())
    };
    let is_apart = |machine: &Machine| !(is_durable && machine.runs_nico());
    let holders = choose(
        machines
            .iter()
            .filter(|it| is_claimed(it) && has_run(it) && is_apart(it)),
    );
    let earlier = BTreeSet::from_iter(
        backups
            .iter()
            .flat_map(|it| &it.status)
            .flat_map(|it| &it.copies),
    );
    let part = |machine: &'a Machine| {
        let part = Part {
            is_holder: holders
                .iter()
                .any(|it| it.metadata.name == machine.metadata.name),
            is_trusted: is_claimed(machine) && !is_worker(machine),
        };
        (part.is_holder || part.is_trusted || earlier.contains(&machine.name_any()))
            .then_some((machine, part))
    };
    machines.iter().filter_map(part).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    /// A name says what the machine is.
    fn machine(name: &str) -> Machine {
        let role = if name.starts_with('w') {
            "worker"
        } else {
            "control-plane"
        };
        let cluster = if name.contains("foreign") {
            "other"
        } else {
            "home"
        };
        let own = json!({"type": "RunsNico", "status": "True", "reason": "", "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"});
        let status = json!({
            "appliedCommit": (!name.contains("new")).then_some("a"),
            "conditions": Vec::from_iter(name.contains("own").then_some(own)),
        });
        let metadata = json!({"name": name, "labels": {CLUSTER: cluster, ROLE: role}});
        from_value(json!({"metadata": metadata, "spec": {}, "status": status})).unwrap()
    }

    #[test]
    fn the_control_plane_holds_the_copies_and_workers_make_them_two() {
        let cluster =
            from_value(json!({"metadata": {"name": "home"}, "spec": {"controlPlane": {}}}))
                .unwrap();
        let backup = json!({"metadata": {}, "spec": {"clusterRef": {"name": "home"}}, "status": {"copies": ["c-foreign-earlier"]}});
        let backups = [from_value(backup).unwrap()];
        // A holder has a `+`, and a trusted machine a `!`.
        for (all, is_durable, expected) in [
            ("c1 c2 c3 w1", true, "c1+! c2+! c3+!"),
            ("c1 w3 w2 w1", true, "c1+! w1+"),
            ("c-own w3 w2 w1", true, "c-own! w2+ w1+"),
            ("c-own", false, "c-own+!"),
            (
                "c-new w-new c-foreign c-foreign-earlier",
                true,
                "c-new! c-foreign-earlier",
            ),
        ] {
            let machines = Vec::from_iter(all.split(' ').map(machine));
            let words = parts(&cluster, &machines, &backups, is_durable)
                .into_iter()
                .map(|(machine, part)| {
                    machine.name_any()
                        + &"+".repeat(part.is_holder.into())
                        + &"!".repeat(part.is_trusted.into())
                });
            assert_eq!(Vec::from_iter(words).join(" "), expected, "{all}");
        }
    }
}
