//! `k0s worker`, after `cmd/worker/worker.go` and `pkg/component/worker`.

use std::fs;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use super::options::NodeOptions;
use super::status::Status;
use super::token::Role;
use super::{K0sError, join, kubernetes_version, profile};
use crate::k3s::balancer::Balancer;
use crate::k3s::kubelet::{Kubelet, Registration};
use crate::k3s::{K3sError, address, certificates, containers, flags, internal, io, node_name};

pub(super) const KUBECONFIG: &str = "/var/lib/k0s/kubelet.conf";

/// The API servers of the last profile, separated by spaces.
const PROFILE_COPY: &str = "/var/lib/k0s/worker-profile.yaml";

const NO_TOKEN: &str = "neither regular nor bootstrap kubeconfig files exist and no join token given; \
    dunno how to make kubelet authenticate to API server";

pub(super) async fn run(release: &str, options: &NodeOptions) -> Result<(), K0sError> {
    let name = node_name(options.kubelet_flag("hostname-override"))?;
    if !Path::new(KUBECONFIG).exists() {
        let token_file = options.token_file.as_deref();
        let token_file = token_file.ok_or_else(|| K0sError::Bootstrap(NO_TOKEN.to_owned()))?;
        let kubeconfig = join::as_worker(token_file, &name).await;
        let kubeconfig = kubeconfig.map_err(K0sError::Bootstrap)?;
        certificates::write(Path::new(KUBECONFIG), &kubeconfig).map_err(internal)?;
    }
    let status = Status {
        role: Role::Worker,
        api_url: String::new(),
        join_url: String::new(),
    };
    tokio::select! {
        Err(error) = status.serve() => Err(error),
        ended = run_kubelet(release, options, name, Registration::default()) => Ok(ended?),
    }
}

/// Runs the kubelet of a node that has its kubeconfig. Without node-local load balancing, it uses
/// only the server in that file.
pub(super) async fn run_kubelet(
    release: &str,
    options: &NodeOptions,
    name: String,
    mut registration: Registration,
) -> Result<(), K3sError> {
    flags::check_kubelet(&options.kubelet_flags).map_err(internal)?;
    let address = node_address(options)?;
    let started = containers::start("k0s", address).await;
    started.map_err(K3sError::Containers)?;
    let kubeconfig = fs::read_to_string(KUBECONFIG).map_err(io("read the kubeconfig"))?;
    let mut lines = kubeconfig.lines();
    let server = lines.find_map(|line| line.trim().strip_prefix("server: https://"));
    let known = split(&fs::read_to_string(PROFILE_COPY).unwrap_or_default());
    let server = server.unwrap_or_default();
    let mut servers = Balancer::new(&kubeconfig, server, &known)
        .await
        .map_err(internal)?;
    let profile = loop {
        match profile::read(servers.client(), release).await {
            Some(profile) => break profile,
            None => servers.next(),
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    };
    // From here on, a worker knows only the servers of the profile, even if all of them are gone.
    if let Some(first) = profile.servers.first().filter(|_| !options.enable_worker) {
        servers = Balancer::new(&kubeconfig.replace(server, first), first, &profile.servers)
            .await
            .map_err(internal)?;
    }
    registration.max_pods = profile.max_pods;
    let kubelet = Kubelet {
        name,
        address,
        version: kubernetes_version(release),
        registration,
    };
    kubelet
        .run(servers, async |it| follow_servers(it, release).await)
        .await;
    Ok(())
}

fn node_address(options: &NodeOptions) -> Result<IpAddr, K3sError> {
    let given = Vec::from_iter(options.kubelet_flag("node-ip").map(str::to_owned));
    let first = address::parse(&given)?.first().copied();
    Ok(first.map_or_else(address::of_default_route, Ok)?)
}

async fn follow_servers(servers: &mut Balancer, release: &str) {
    if let Some(profile) = profile::read(servers.client(), release).await {
        // The next heartbeat writes the copy again.
        let _ = certificates::write(Path::new(PROFILE_COPY), &profile.servers.join(" "));
        servers.replace(profile.servers);
    }
}

fn split(addresses: &str) -> Vec<String> {
    addresses.split_whitespace().map(str::to_owned).collect()
}
