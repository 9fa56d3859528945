//! The join token of a cluster that works: lost, and then rotated.

use anyhow::{Context, Result, ensure};
use kube::Client;
use nico_api::kubernetes_cluster::conditions;
use nico_e2e::{Lab, condition, eventually};
use serde_json::json;

use super::user::User;
use super::{CONTROL_PLANES, on_host};

const SECRET: &str = "home-join-token";

/// Losing it changes no machine.
pub(crate) async fn is_lost(lab: &Lab, user: &Client) -> Result<()> {
    let user = User::start(user.clone());
    let (before, token) = (starts(lab)?, token(lab).await?);
    lab.kubectl(&["delete", "secret", SECRET]).await?;
    eventually("it comes back", async || {
        Ok(self::token(lab).await.is_ok().then_some(()))
    })
    .await?;
    ensure!(self::token(lab).await? == token, "it is another one");
    condition(&lab.clusters(), "home", "Ready", "True").await?;
    let seen = user.stop().await?;
    ensure!(seen.is_undisturbed(), "{seen:#?}");
    ensure!(starts(lab)? == before, "a machine was changed");
    Ok(())
}

/// As docs/guide/credentials.md says. The control planes come first, one after the other.
pub(crate) async fn is_rotated(lab: &Lab, user: &Client) -> Result<()> {
    let user = User::start(user.clone());
    let (before, old) = (starts(lab)?, token(lab).await?);
    let host = lab.stack.sandbox().host("cp-01").context("no cp-01")?;
    let rotate = format!(
        "$(ls /nix/store/*-k3s-*/bin/k3s | head -n 1) token rotate --token {old} --new-token another-token"
    );
    on_host(host, &rotate)?;
    let patch = json!({"stringData": {"token": "another-token"}}).to_string();
    lab.kubectl(&["patch", "secret", SECRET, "--patch", &patch])
        .await?;
    let mut order = Vec::new();
    // The deadline is for each machine, since five take minutes on a busy machine.
    for count in 1..=before.len() {
        eventually("the next machine has it", async || {
            for ((name, now), (_, then)) in starts(lab)?.into_iter().zip(&before) {
                if now != *then && !order.contains(&name) {
                    order.push(name);
                }
            }
            Ok((order.len() >= count).then_some(()))
        })
        .await?;
    }
    ensure!(
        order[..3].iter().all(|it| CONTROL_PLANES.contains(&&**it)),
        "{order:?}"
    );
    condition(&lab.clusters(), "home", conditions::ROLLING_OUT, "False").await?;
    condition(&lab.clusters(), "home", "Ready", "True").await?;
    let seen = user.stop().await?;
    ensure!(seen.is_kept(), "{seen:#?}");
    Ok(())
}

async fn token(lab: &Lab) -> Result<String> {
    let secret = lab.secrets().get(SECRET).await?;
    let token = secret.data.unwrap_or_default().remove("token");
    Ok(String::from_utf8(token.context("no token")?.0)?)
}

/// When k3s was last started on each host, since its boot.
pub(crate) fn starts(lab: &Lab) -> Result<Vec<(String, String)>> {
    let started = "systemctl show --property=ExecMainStartTimestampMonotonic --value k3s";
    let hosts = lab.stack.sandbox().hosts().iter();
    hosts
        .map(|host| Ok((host.name().to_owned(), on_host(host, started)?)))
        .collect()
}
