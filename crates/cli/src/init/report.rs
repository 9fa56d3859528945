//! The summary and the next steps that `nico init` prints. No I/O.

use std::path::Path;

use kube::ResourceExt;
use nico_api::KubernetesCluster;
use nico_api::kubernetes_cluster::Plane;
use nico_enrolment::init::{MANIFESTS, Outcome};
use nico_ssh::quote;
use nico_terminal::text::printable;

use super::sync::Delivery;

/// Lists the machines of each role, and marks those that were `added` to an existing cluster.
pub(super) fn roles(cluster: &KubernetesCluster, added: &[String]) -> String {
    let members = |plane: &Plane| match (plane.named_machines(), plane.size()) {
        (Some(names), _) => {
            let marked = |name: &String| match added.contains(name) {
                true => format!("{name} (new)"),
                false => printable(name),
            };
            Vec::from_iter(names.iter().map(marked)).join(", ")
        }
        (None, 0) => "none".to_owned(),
        (None, count) => format!("{count} selected by label"),
    };
    let control_plane = &cluster.spec.control_plane;
    let tolerance = match control_plane.size().saturating_sub(1) / 2 {
        0 => "not highly available".to_owned(),
        1 => "tolerates 1 failure".to_owned(),
        count => format!("tolerates {count} failures"),
    };
    format!(
        "\nCluster {}\n  Control plane:  {} ({tolerance})\n  Workers:        {}",
        cluster.name_any(),
        members(control_plane),
        members(&cluster.spec.data_plane()),
    )
}

/// Names the distribution and the endpoint, below the [`roles`].
pub(super) fn settings(outcome: &Outcome) -> String {
    let endpoint = match &outcome.cluster.spec.control_plane_endpoint {
        Some(it) if it.virtual_ip => format!("{} (virtual IP)", it.host),
        Some(it) => format!("{}, port {} (load balancer)", it.host, it.port),
        None => "none (the kubeconfig names one control plane node)".to_owned(),
    };
    format!(
        "  Distribution:   {}\n  API endpoint:   {}",
        printable(&outcome.distribution.to_string()),
        printable(&endpoint)
    )
}

/// Explains how the repository in `directory` is deployed. The commands work in the current directory.
pub(super) fn next_steps(directory: &Path, outcome: &Outcome, delivery: Delivery) -> String {
    let mut text = String::new();
    if let Some(key) = &outcome.deploy_key {
        text += &format!(
            "\nAdd this read-only deploy key in the settings of the Git repository:\n  {}\n",
            key.public_key
        );
    }
    text += match delivery {
        Delivery::Sync => "\nThe NICO server follows the repository and deploys each push.",
        Delivery::OtherRepository => {
            "\nThe NICO server takes this cluster's manifest from another repository than gitRepo; see `nico sync \
             status`. To follow gitRepo instead, run this command with --sync."
        }
        Delivery::Apply => {
            "\nA push does not apply the manifests. To change that, run this command with --sync."
        }
        Delivery::ManagementCluster => {
            "\nA push does not apply the manifests, unless Flux or Argo CD follows the repository."
        }
        Delivery::Directory => {
            "\nNICO reads this directory, so it must run with --allow-file-urls true."
        }
    };
    text += match outcome.notes.iter().any(|it| it.contains("TO DO")) {
        true => "\nComplete each TO DO above and commit. Then run:",
        false => "\nReview hosts/ and manifests/. Then run:",
    };
    (commands(directory, outcome, delivery).iter()).fold(text, |text, it| text + "\n  " + it)
}

fn commands(directory: &Path, outcome: &Outcome, delivery: Delivery) -> Vec<String> {
    let repository = &outcome.repository;
    let word = |path: &Path| quote(&path.to_string_lossy());
    let (git, preflight, manifests) = match directory == Path::new(".") {
        true => (
            "git".to_owned(),
            "nico preflight".to_owned(),
            MANIFESTS.to_owned(),
        ),
        false => (
            format!("git -C {}", word(directory)),
            format!("nico preflight {}", word(directory)),
            word(&directory.join(MANIFESTS)),
        ),
    };
    let mut commands = Vec::new();
    if !repository.is_committed {
        let message = match &outcome.added[..] {
            [] => format!("Describe cluster {}", outcome.cluster.name_any()),
            added => format!("Add {}", added.join(", ")),
        };
        commands.push(format!("{git} commit --all --message {}", quote(&message)));
    }
    commands.push(format!("{preflight}    # optional"));
    if delivery != Delivery::Directory {
        let url = outcome.cluster.spec.git_repo.as_deref().unwrap_or_default();
        commands.extend(
            (repository.remote.is_none())
                .then(|| format!("{git} remote add origin {}", quote(url))),
        );
        let remote = quote(repository.remote.as_deref().unwrap_or("origin"));
        commands.push(match repository.has_upstream {
            true => format!("{git} push"),
            false => format!("{git} push --set-upstream {remote} HEAD"),
        });
    }
    if !matches!(delivery, Delivery::Sync | Delivery::OtherRepository) {
        commands.push(format!("nico apply {manifests}"));
    }
    commands.push("nico status --watch".to_owned());
    commands
}

#[cfg(test)]
mod tests {
    use nico_enrolment::init::RepositoryState;
    use serde_json::json;

    use super::*;

    fn outcome(is_committed: bool, has_upstream: bool) -> Outcome {
        let spec = json!({"gitRepo": "a@b:c", "controlPlane": {"machines": ["a", "b"]}});
        Outcome {
            notes: Vec::new(),
            cluster: serde_json::from_value(json!({"metadata": {"name": "home"}, "spec": spec}))
                .unwrap(),
            distribution: "k0s".parse().unwrap(),
            added: vec!["b".to_owned()],
            objects: Vec::new(),
            deploy_key: None,
            branch: "main".to_owned(),
            repository: RepositoryState {
                is_committed,
                has_pushed_manifests: false,
                has_upstream,
                remote: Some("origin".to_owned()),
            },
        }
    }

    #[test]
    fn the_summary_names_the_roles_and_the_new_machines() {
        let Outcome { cluster, added, .. } = outcome(true, true);
        assert_eq!(
            roles(&cluster, &added),
            "\nCluster home\n  Control plane:  a, b (new) (not highly available)\n  Workers:        none"
        );
    }

    #[test]
    fn the_next_steps_fit_the_repository_and_the_api() {
        for (directory, outcome, delivery, expected) in [
            (
                "a b",
                outcome(true, true),
                Delivery::Sync,
                &["git -C 'a b' push"][..],
            ),
            (
                ".",
                outcome(false, true),
                Delivery::Sync,
                &["git commit --all --message 'Add b'", "git push"],
            ),
            (
                "a",
                outcome(true, false),
                Delivery::ManagementCluster,
                &[
                    "git -C a push --set-upstream origin HEAD",
                    "nico apply a/manifests",
                ],
            ),
            (
                ".",
                outcome(true, true),
                Delivery::Directory,
                &["nico apply manifests"],
            ),
        ] {
            let mut commands = commands(Path::new(directory), &outcome, delivery);
            commands
                .retain(|it| !it.starts_with("nico preflight") && !it.starts_with("nico status"));
            assert_eq!(commands, expected);
        }
    }
}
