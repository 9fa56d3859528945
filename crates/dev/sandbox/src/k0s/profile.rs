//! The default worker profile, after `pkg/component/controller/workerconfig`. Only the holder of a Lease publishes it.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::api::PostParams;
use kube::{Api, Client};
use serde_json::{Value, json};

use super::config::{API_PORT, Config};
use super::members::{Controller, MemberError, apply};
use crate::k3s::log;

const PERIOD: Duration = Duration::from_secs(2);

/// The time after which a controller takes a Lease that has not changed. k0s waits for a minute.
const EXPIRY: Duration = Duration::from_secs(15);

/// What a worker reads.
pub(super) struct Profile {
    /// The API servers for node-local load balancing; empty without it.
    pub(super) servers: Vec<String>,
    pub(super) max_pods: Option<u64>,
}

pub(super) async fn read(client: &Client, release: &str) -> Option<Profile> {
    let data = maps(client)
        .get(&versioned("worker-config-default", release))
        .await
        .ok()?
        .data?;
    let field = |key: &str| serde_json::from_str::<Value>(data.get(key)?).ok();
    Some(Profile {
        servers: match field("nodeLocalLoadBalancing")?["enabled"] == true {
            true => serde_json::from_value(field("apiServerAddresses")?).ok()?,
            false => vec![],
        },
        max_pods: field("kubeletConfiguration")?["maxPods"].as_u64(),
    })
}

/// Never returns.
pub(super) async fn publish(controller: &Controller<'_>, config: &Config, release: &str) {
    let mut seen = (None, Instant::now());
    loop {
        let written = match lead(controller, release, &mut seen).await {
            Ok(true) => write(controller, config, release).await,
            other => other.map(drop).map_err(Into::into),
        };
        if let Err(error) = written {
            log::warn(format!(
                "Failed to reconcile the worker configuration: {error}"
            ));
        }
        tokio::time::sleep(PERIOD).await;
    }
}

/// Takes or renews the Lease. `seen` is its last version, and the time at which that appeared.
async fn lead(
    controller: &Controller<'_>,
    release: &str,
    seen: &mut (Option<String>, Instant),
) -> Result<bool, kube::Error> {
    let (leases, name) = (controller.leases(), versioned("k0s-worker-config", release));
    let mut lease: Lease = leases.get_opt(&name).await?.unwrap_or_default();
    if seen.0 != lease.metadata.resource_version {
        *seen = (lease.metadata.resource_version.clone(), Instant::now());
    }
    let spec = lease.spec.get_or_insert_default();
    let holder = spec.holder_identity.replace(controller.identity.clone());
    if holder.is_some_and(|it| it != controller.identity) && seen.1.elapsed() < EXPIRY {
        return Ok(false);
    }
    spec.renew_time = Some(MicroTime(Timestamp::now()));
    match lease.metadata.name.replace(name.clone()) {
        Some(_) => {
            leases
                .replace(&name, &PostParams::default(), &lease)
                .await?
        }
        None => leases.create(&PostParams::default(), &lease).await?,
    };
    Ok(true)
}

async fn write(
    controller: &Controller<'_>,
    config: &Config,
    release: &str,
) -> Result<(), MemberError> {
    let members = controller.etcd.members().await?;
    let peers = members
        .iter()
        .filter(|it| !it.is_learner)
        .flat_map(|it| &it.peer_urls);
    let peers = peers.filter_map(|url| url.strip_prefix("https://")?.parse::<SocketAddr>().ok());
    let mut servers = Vec::from_iter(peers.map(|it| SocketAddr::new(it.ip(), API_PORT)));
    // etcd orders its members by ID, which changes when one joins again.
    servers.sort();
    let profile = json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {
        "apiServerAddresses": json!(servers).to_string(),
        "kubeletConfiguration": json!({"maxPods": config.max_pods}).to_string(),
        "nodeLocalLoadBalancing": json!({"enabled": config.node_local_balancing}).to_string(),
    }});
    apply(
        &maps(&controller.client),
        &versioned("worker-config-default", release),
        profile,
    )
    .await
}

fn maps(client: &Client) -> Api<ConfigMap> {
    Api::namespaced(client.clone(), "kube-system")
}

fn versioned(name: &str, release: &str) -> String {
    format!(
        "{name}-{}",
        Vec::from_iter(release.split('.').take(2)).join(".")
    )
}
