//! `k0s worker`, after `cmd/worker/worker.go` and `pkg/component/worker`.

use std::fs;
use std::net::IpAddr;
use std::path::Path;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;

use super::options::NodeOptions;
use super::status::Status;
use super::token::Role;
use super::{K0sError, join, kubernetes_version};
use crate::k3s::balancer::Balancer;
use crate::k3s::kubelet::{Kubelet, Registration};
use crate::k3s::{K3sError, address, certificates, containers, flags, internal, io, node_name};

pub(super) const KUBECONFIG: &str = "/var/lib/k0s/kubelet.conf";

/// The ConfigMap in `kube-system` with the API servers for node-local load balancing, its key, and
/// the worker's copy. The servers are separated by spaces.
pub(super) const PROFILE: &str = "worker-config-default";
pub(super) const API_SERVERS: &str = "apiServerAddresses";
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
    registration: Registration,
) -> Result<(), K3sError> {
    flags::check_kubelet(&options.kubelet_flags).map_err(internal)?;
    let address = node_address(options)?;
    let started = containers::start("k0s", address).await;
    started.map_err(K3sError::Containers)?;
    let kubeconfig = fs::read_to_string(KUBECONFIG).map_err(io("read the kubeconfig"))?;
    let mut lines = kubeconfig.lines();
    let server = lines.find_map(|line| line.trim().strip_prefix("server: https://"));
    let known = split(&fs::read_to_string(PROFILE_COPY).unwrap_or_default());
    let servers = Balancer::new(&kubeconfig, server.unwrap_or_default(), &known).await;
    let kubelet = Kubelet {
        name,
        address,
        version: kubernetes_version(release),
        registration,
    };
    kubelet.run(servers.map_err(internal)?, load_profile).await;
    Ok(())
}

fn node_address(options: &NodeOptions) -> Result<IpAddr, K3sError> {
    let given = Vec::from_iter(options.kubelet_flag("node-ip").map(str::to_owned));
    let first = address::parse(&given)?.first().copied();
    Ok(first.map_or_else(address::of_default_route, Ok)?)
}

async fn load_profile(servers: &mut Balancer) {
    let maps = Api::<ConfigMap>::namespaced(servers.client().clone(), "kube-system");
    let profile = maps.get(PROFILE).await.ok();
    if let Some(addresses) = profile.and_then(|it| it.data?.remove(API_SERVERS)) {
        // The next heartbeat writes the copy again.
        let _ = certificates::write(Path::new(PROFILE_COPY), &addresses);
        servers.replace(split(&addresses));
    }
}

fn split(addresses: &str) -> Vec<String> {
    addresses.split_whitespace().map(str::to_owned).collect()
}
