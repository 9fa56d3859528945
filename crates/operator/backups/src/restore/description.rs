//! Words the plan that a user approves.

use nico_distribution::Distribution::{K0s, Kubeadm, Rke2};

use super::proposal::{Choice, Host, has_other_ca};
use crate::archive::Manifest;

pub(super) const REVERTED_TOKEN: &str = "Warning: the join token of the backup becomes valid again, until the \
    cluster is Ready and NICO has rotated it.";

/// Words what will happen and what is lost. `backup` is absent in a recovery.
pub(super) fn describe(
    hosts: &[Host],
    choice: &Choice,
    backup: Option<(&str, &Manifest)>,
    undo_backup: Option<&str>,
) -> Vec<String> {
    let first = &choice.machine;
    let names = |responds: bool| {
        let others = hosts
            .iter()
            .filter(|it| it.name != *first && it.survey.is_some() == responds);
        let names = Vec::from_iter(others.map(|it| it.name.as_str()));
        (!names.is_empty()).then(|| names.join(", "))
    };
    let mut lines = vec![match backup {
        Some((name, _)) => format!(
            "{first} becomes the only member of etcd, with the data of backup {name}, which is intact."
        ),
        None => format!("{first} becomes the only member of etcd, with its own data."),
    }];
    lines.extend(
        names(true)
            .map(|it| format!("Stopped, and emptied to join again once {first} serves: {it}.")),
    );
    lines.extend(names(false).map(|it| {
        format!(
            "Unreachable, and emptied to join again on return: {it}. Make sure that they are off."
        )
    }));
    if choice.distribution == Rke2 {
        lines.push(
            "All Pods on the control plane nodes are killed, and start again with their node."
                .to_owned(),
        );
    }
    let Some((_, manifest)) = backup else {
        lines.push(format!(
            "Lost: any write that the other members accepted and {first} has not received."
        ));
        return lines;
    };
    lines.extend(workloads(hosts, choice, manifest).map(str::to_owned));
    if !manifest.alarms.is_empty() {
        lines.push(
            "etcd was full in this backup, so it is defragmented. If it stays full, the restore is undone."
                .to_owned(),
        );
    }
    lines.push(format!(
        "Lost: every change to Kubernetes objects since {:.0}. Volumes are not restored.",
        manifest.time
    ));
    if hosts.iter().any(Host::has_leader) {
        lines.push(match undo_backup {
            Some(name) => format!("Warning: etcd has a quorum, and its data is replaced. It is backed up first, as {name}."),
            None => "Warning: etcd has a quorum, and its data is replaced without a backup.".to_owned(),
        });
    }
    lines
}

/// What a restore does to the workers, and to the Pods.
fn workloads(hosts: &[Host], choice: &Choice, backup: &Manifest) -> [&'static str; 2] {
    let mut surveys = hosts.iter().filter_map(|it| it.survey.as_ref());
    let are_emptied =
        matches!(choice.distribution, K0s | Kubeadm) && surveys.any(|it| has_other_ca(it, backup));
    let first = hosts.iter().find(|it| it.name == choice.machine);
    let workers = match are_emptied {
        true => {
            "The workers have the credentials of another cluster, so they are emptied and join again."
        }
        false => "The workers restart Kubernetes; one that is unreachable does so on return.",
    };
    let pods = match first.and_then(|it| it.survey.as_ref()) {
        Some(it) if it.raises_revision => {
            "Pods of the backup keep running, unless their node's Pod range changes. Pods created since the backup stop."
        }
        Some(it) if !it.has_system && choice.distribution == Kubeadm => {
            "Pods created since the backup stop. If the new system has no etcdutl, all other containers restart."
        }
        _ => {
            "All containers restart, so that no controller keeps newer data. Pods created since the backup stop."
        }
    };
    [workers, pods]
}
