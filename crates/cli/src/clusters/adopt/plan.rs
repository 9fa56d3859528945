//! The text of an adoption's plan. No I/O.

use kube::ResourceExt;
use nico_api::KubernetesCluster;
use nico_cluster_plan::naming;
use nico_terminal::text::printable;

use super::Evaluation;
use super::hosts::{Host, Token};

const UPDATES: &str = "The machines marked UPDATE are drained and activated in an ordinary rollout, which may restart \
    Kubernetes. NICO does not know their previous commit, so if one fails its health check, the rollout stops without \
    rolling it back. To adopt without any change, deploy this commit with `nixos-rebuild switch --flake` first. \
    The systems of colmena can differ from the flake's `nixosConfigurations`.";

pub(super) fn lines(
    cluster: &KubernetesCluster,
    evaluation: &Evaluation,
    hosts: &[Host],
    token: &Token,
) -> Vec<String> {
    let (name, commit) = (cluster.name_any(), evaluation.commit.short());
    let mut lines = vec![
        format!(
            "The machines form one running cluster. Plan for commit {commit} of {}:",
            evaluation.repository
        ),
        String::new(),
    ];
    let width = hosts.iter().map(|it| it.name.len()).max().unwrap_or(0);
    let (mut has_updates, mut has_activations) = (false, false);
    for host in hosts {
        let system = &evaluation.systems[&host.name];
        let change = if host.running != *system {
            has_updates = true;
            format!("UPDATE\n      from {}\n      to   {system}", host.running)
        } else if host.boots != *system {
            has_activations = true;
            "same system, but activated again to make it the boot default".to_owned()
        } else {
            "unchanged".to_owned()
        };
        lines.push(format!(
            "  {:width$}  {:13}  {change}",
            host.name, host.role
        ));
    }
    lines.push(String::new());
    match (has_updates, has_activations) {
        (true, _) => lines.push(UPDATES.to_owned()),
        (false, true) => lines.push("Nothing is drained or restarted.".to_owned()),
        (false, false) => lines.push("Nothing is activated, drained or restarted.".to_owned()),
    }
    let secret = naming::join_token(&name);
    let delivery =
        "A machine gets it as /var/lib/nio/files/join-token when its system next changes.";
    lines.push(match token {
        Token::Provided => format!("The join token is the one in Secret {secret}. {delivery}"),
        Token::Read(_) => {
            format!("The cluster's join token is copied to Secret {secret}. {delivery}")
        }
        Token::Unused(why) => format!("NICO does not store the join token: {why}."),
    });
    let etcd = cluster.status.iter().flat_map(|status| &status.etcd);
    let others = etcd
        .flat_map(|etcd| &etcd.members)
        .filter(|it| it.machine.is_none());
    lines.extend(others.map(|member| {
        let name = printable(&member.name);
        format!("The etcd member {name} is on none of these machines. It stays, and NICO does not update its host.")
    }));
    lines.extend(hosts.iter().filter(|it| !it.keys.is_empty()).map(|host| {
        format!(
            "Warning: {} has files in /run/keys ({}). They are lost at a reboot, and NICO does not upload them.",
            host.name, host.keys
        )
    }));
    let undeclared = Vec::from_iter(
        hosts
            .iter()
            .filter(|it| it.has_undeclared_key)
            .map(|it| &*it.name),
    );
    if !undeclared.is_empty() {
        lines.push(format!(
            "Warning: NICO's SSH key is not declared on {}. A host that does not keep /root locks NICO out at its next reboot. \
             Add the output of `nico machines key` to users.users.root.openssh.authorizedKeys.keys.",
            undeclared.join(", ")
        ));
    }
    lines.push(
        "From then on, NICO deploys every push, and reverts what other tools deploy.".to_owned(),
    );
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_plan_names_every_activation() {
        let evaluation = Evaluation {
            repository: "https://git.example/hosts.git".parse().unwrap(),
            commit: "a".repeat(40).parse().unwrap(),
            systems: [("a".to_owned(), "new".to_owned())].into(),
        };
        for (running, boots, keys, expected) in [
            ("new", "new", "", "unchanged\n\nNothing is activated"),
            ("new", "old", "", "boot default\n\nNothing is drained"),
            ("old", "new", "", "UPDATE\n      from old\n      to   new"),
            ("new", "new", "k3s-token", "/run/keys (k3s-token)"),
            ("new", "new", "k3s-token", "key is not declared on a."),
        ] {
            let host = Host {
                name: "a".to_owned(),
                role: "worker",
                running: running.to_owned(),
                boots: boots.to_owned(),
                keys: keys.to_owned(),
                has_undeclared_key: !keys.is_empty(),
            };
            let token = Token::Read("password".to_owned());
            let text =
                lines(&KubernetesCluster::default(), &evaluation, &[host], &token).join("\n");
            assert!(
                text.contains(expected) && !text.contains("password"),
                "{text}"
            );
        }
    }
}
