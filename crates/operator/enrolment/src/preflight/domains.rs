//! Checks whether the control plane survives the loss of a failure domain. No I/O.

use std::collections::BTreeMap;

use kube::ResourceExt;
use nico_api::{KubernetesCluster, Machine, labels};
use nico_cluster_plan::naming;
use nico_terminal::text::printable;

use crate::finding::Finding;

/// `candidates` are the machines that the control plane lists or matches. Returns `None` if none has a domain.
pub(super) fn check(cluster: &KubernetesCluster, candidates: &[Machine]) -> Option<Finding> {
    candidates
        .iter()
        .find_map(|it| cluster.failure_domain(it))?;
    let name = naming::label_value(&cluster.name_any());
    let is_named = cluster.spec.control_plane.named_machines().is_some();
    let is_member = |it: &Machine| {
        is_named
            || (it.label(labels::CLUSTER), it.label(labels::ROLE))
                == (Some(&name), Some("control-plane"))
    };
    let mut left = Vec::from_iter(
        candidates
            .iter()
            .filter(|it| is_member(it) || it.label(labels::CLUSTER).is_none()),
    );
    let (mut counts, total) = (
        BTreeMap::new(),
        cluster.spec.control_plane.size().min(left.len()),
    );
    for _ in 0..total {
        left.sort_by_key(|it| {
            (
                !is_member(it),
                counts.get(&cluster.failure_domain(it)).copied(),
            )
        });
        *counts
            .entry(cluster.failure_domain(left.remove(0)))
            .or_insert(0) += 1;
    }
    let (domain, count) = counts
        .into_iter()
        .max_by_key(|it| it.1)
        .filter(|_| total > 1)?;
    let share = format!("{count} of {total} control plane nodes");
    Some(match domain.map(printable) {
        _ if count * 2 < total => {
            Finding::Passed("etcd survives the loss of any failure domain".to_owned())
        }
        Some(domain) => Finding::Warning(format!(
            "etcd loses its quorum with the failure domain {domain}, which has {share}"
        )),
        None => Finding::Warning(format!("{share} have no failure domain")),
    })
}

#[cfg(test)]
mod tests {
    use nico_cluster_plan::fixtures::{by_label, cluster, machine};

    use super::*;

    #[test]
    fn a_domain_with_the_quorum_is_named() {
        let mut cluster = cluster("home");
        (
            cluster.spec.control_plane,
            cluster.spec.failure_domain_label,
        ) = (by_label("cp", 3), Some("role".to_owned()));
        for (machines, members, expected) in [
            ("a1 a2 b1 c1", 0, "Passed"),
            ("a1 a2 b1 c1", 2, "domain a, which has 2 of 3"),
            ("a1 b1 b2", 0, "domain b"),
            ("a1", 0, "None"),
        ] {
            let mut machines = Vec::from_iter(machines.split(' ').map(machine));
            for machine in &mut machines[..members] {
                machine.labels_mut().extend([
                    (labels::CLUSTER.into(), "home".into()),
                    (labels::ROLE.into(), "control-plane".into()),
                ]);
            }
            let finding = format!("{:?}", check(&cluster, &machines));
            assert!(finding.contains(expected), "{finding}");
        }
    }
}
