//! Reads what the plan of an adoption needs from the hosts.

use std::time::Duration;

use anyhow::{Context, ensure};
use futures::{StreamExt, TryStreamExt, stream};
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use nico_api::KubernetesCluster;
use nico_cluster_plan::naming;
use nico_cluster_plan::plan::configuration::JOIN_TOKEN;
use nico_distribution::Distribution;
use nico_enrolment::Fleet;
use nico_terminal::text::printable;

use crate::connection::Management;

/// The boot default is found through one of its files, because deploy-rs wraps the system in a directory of links.
const SURVEY: &str = r#"echo "running=$(readlink -e /run/current-system)"
version=$(readlink -e /nix/var/nix/profiles/system/nixos-version)
echo "boots=${version%/*}"
echo "keys=$(ls -A /run/keys 2>/dev/null | paste -sd ' ' -)"
key=$(sed -n 's/^[^ ]* \([^ ]*\) nico$/\1/p' ~root/.ssh/authorized_keys 2>/dev/null | tail -n 1)
[ -z "$key" ] || grep -qsF "$key" /etc/ssh/authorized_keys.d/root || echo undeclared=yes
"#;

/// Unless the cluster has a token for agents, `agent-token` is a link to the server's token.
const READ_TOKEN: &str = r#"[ ! -e "$file" ] || echo "token=$(cat "$file")"
[ ! -e "${file%/*}/agent-token" ] || echo "agent=$(cat "${file%/*}/agent-token")"
"#;

const TIMEOUT: Duration = Duration::from_secs(30);

/// The number of hosts that are asked concurrently.
const CONCURRENCY: usize = 16;

/// A machine of the cluster, as its host reports it.
pub(super) struct Host {
    pub(super) name: String,
    pub(super) role: &'static str,
    /// The store path of the running system.
    pub(super) running: String,
    /// The store path of the system that boots next.
    pub(super) boots: String,
    /// The files in `/run/keys`, where colmena uploads its keys by default.
    pub(super) keys: String,
    /// Whether NICO's SSH key is only in the file to which `nico machines add` has written it.
    pub(super) has_undeclared_key: bool,
}

/// What NICO does about the cluster's join token.
pub(super) enum Token {
    /// The user has created the Secret.
    Provided,
    /// This token was read from a control plane node, and will be stored.
    Read(String),
    /// NICO will not know the token, for this reason.
    Unused(&'static str),
}

pub(super) async fn survey(
    fleet: &Fleet,
    members: &[(&str, &'static str)],
) -> anyhow::Result<Vec<Host>> {
    let hosts = stream::iter(members).map(async |&(name, role)| {
        let output = run(fleet, name, SURVEY).await?;
        let text = |key| printable(value(&output, key).unwrap_or_default());
        let running = text("running");
        ensure!(
            !running.is_empty(),
            "cannot adopt {name}: it does not run NixOS"
        );
        anyhow::Ok(Host {
            name: name.to_owned(),
            role,
            running,
            boots: text("boots"),
            keys: text("keys"),
            has_undeclared_key: value(&output, "undeclared").is_some(),
        })
    });
    hosts.buffered(CONCURRENCY).try_collect().await
}

/// Reads the join token from the first control plane node, and compares it with the cluster's Secret.
pub(super) async fn token(
    management: &Management,
    fleet: &Fleet,
    cluster: &KubernetesCluster,
    may_store: bool,
) -> anyhow::Result<Token> {
    let name = naming::join_token(&cluster.name_any());
    let secret = management.api::<Secret>().get_opt(&name).await;
    let secret = secret.with_context(|| format!("cannot read Secret {name}"))?;
    let provided = secret.and_then(|secret| secret.data?.remove(JOIN_TOKEN));
    let provided = provided.map(|it| String::from_utf8_lossy(&it.0).into_owned());
    if !may_store && provided.is_none() {
        return Ok(Token::Unused("you have passed --no-token"));
    }
    let status = cluster.status.as_ref();
    let file = status.and_then(|it| Distribution::parse(it.distribution.as_deref()?)?.token_file());
    let server = cluster
        .spec
        .control_plane
        .named_machines()
        .and_then(<[_]>::first);
    let output = match server.zip(file) {
        Some((server, file)) => run(fleet, server, &format!("file={file}\n{READ_TOKEN}")).await?,
        None => String::new(),
    };
    choose(&output, provided.as_deref()).with_context(|| {
        format!(
            "Secret {name} has another token than the running cluster; correct or delete the Secret"
        )
    })
}

/// Returns `None` if the `provided` token is not the one in the `output` of [`READ_TOKEN`].
fn choose(output: &str, provided: Option<&str>) -> Option<Token> {
    let (token, agent) = (value(output, "token"), value(output, "agent"));
    Some(match (provided.map(str::trim), token) {
        // A server writes the long form, K10<CA hash>::server:<password>, and also accepts the password alone.
        (Some(provided), Some(token)) => {
            let is_same = provided == token || token.ends_with(&format!("::server:{provided}"));
            is_same.then_some(Token::Provided)?
        }
        (Some(_), None) => Token::Provided,
        (None, None) => Token::Unused("the control plane has no token file that NICO knows"),
        (None, Some(_)) if agent.is_some() && agent != token => Token::Unused(
            "the workers have a token of their own, and must not get that of the servers",
        ),
        (None, Some(token)) => Token::Read(token.to_owned()),
    })
}

fn value<'a>(output: &'a str, key: &str) -> Option<&'a str> {
    let mut lines = output.lines();
    let value = lines.find_map(|line| line.strip_prefix(key)?.strip_prefix('='));
    value.filter(|value| !value.is_empty())
}

async fn run(fleet: &Fleet, machine: &str, script: &str) -> anyhow::Result<String> {
    let output = async {
        let session = fleet.session(machine).await?;
        let output = session
            .run_as_root("sh -s", script.as_bytes(), TIMEOUT)
            .await?;
        session.close().await;
        ensure!(
            output.success(),
            "{}",
            printable(String::from_utf8_lossy(&output.stderr).trim())
        );
        anyhow::Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    };
    output
        .await
        .with_context(|| format!("cannot inspect {machine}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_token_is_stored_only_if_it_is_the_one_that_all_machines_use() {
        let token = "token=K10ab::server:secret\n";
        let linked = format!("{token}agent=K10ab::server:secret\n");
        let separate = format!("{token}agent=K10ab::node:other\n");
        for (output, provided, expected) in [
            (token, None, "K10ab::server:secret"),
            (&*linked, None, "K10ab::server:secret"),
            (&*separate, None, "unused"),
            ("", None, "unused"),
            (token, Some("secret\n"), "provided"),
            (token, Some("K10ab::server:secret"), "provided"),
            (token, Some("cret"), "refused"),
            ("", Some("secret"), "provided"),
        ] {
            let chosen = match choose(output, provided) {
                Some(Token::Read(token)) => token,
                Some(Token::Provided) => "provided".to_owned(),
                Some(Token::Unused(_)) => "unused".to_owned(),
                None => "refused".to_owned(),
            };
            assert_eq!(chosen, expected, "{output:?} {provided:?}");
        }
    }
}
