//! Manifests for a sandbox: the files under `examples/`, with the addresses and the repository of the
//! sandbox in place of those of a real network.

use crate::flake;
use crate::sandbox::Sandbox;

const MACHINES: &str = include_str!("../../../../examples/machines.yaml");
const CLUSTER: &str = include_str!("../../../../examples/kubernetescluster.yaml");

/// Who has which role in the cluster of the examples.
const CONTROL_PLANES: &str = "machines: [cp-01, cp-02, cp-03]";
const WORKERS: &str = "\
machineSelector:
      matchLabels: {role: worker}
    count: 2";

/// Name of the Secret with the private key, as the examples have it.
pub const KEY_SECRET: &str = "machine-key";

/// Name of the cluster, as the examples have it.
pub(crate) const CLUSTER_NAME: &str = "home";

/// The five machines of `examples/machines.yaml`, at the addresses of the sandbox.
pub fn machines(sandbox: &Sandbox) -> String {
    MACHINES.replace("10.0.0.", &address_prefix(sandbox))
}

/// The cluster of `examples/kubernetescluster.yaml`, from the repository of the sandbox.
pub fn cluster(sandbox: &Sandbox) -> String {
    CLUSTER
        .replace(
            "https://git.example/clusters.git",
            &sandbox.repository().url(),
        )
        .replace("examples/flake", flake::SUBDIRECTORY)
}

/// The same cluster for the [kubeadm flake](crate::kubeadm), with a virtual IP and a short health check.
pub fn kubeadm_cluster(sandbox: &Sandbox) -> String {
    format!(
        "{}  controlPlaneEndpoint: {{host: {}, virtualIP: true}}
  rollout: {{minHealthyTime: 5s}}
",
        cluster(sandbox),
        sandbox.network().virtual_ip()
    )
}

/// The same cluster for the [real k3s](crate::real_k3s), with timeouts that suit an audience.
pub(crate) fn real_k3s_cluster(sandbox: &Sandbox) -> String {
    let rollout = "rollout: {nodeReadyTimeout: 90s, minHealthyTime: 5s}";
    format!("{}  {rollout}\n", cluster(sandbox))
}

/// The same cluster with other roles: both workers are control planes, and two control planes workers.
pub(crate) fn exchanged_cluster(sandbox: &Sandbox) -> String {
    exchange(&cluster(sandbox))
}

fn exchange(cluster: &str) -> String {
    cluster
        .replace(CONTROL_PLANES, "machines: [w-01, w-02, cp-03]")
        .replace(WORKERS, "machines: [cp-01, cp-02]")
}

fn address_prefix(sandbox: &Sandbox) -> String {
    let [a, b, c, _] = sandbox.network().gateway().octets();
    format!("{a}.{b}.{c}.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_examples_have_what_a_sandbox_replaces() {
        for (example, text) in [
            (MACHINES, "ipAddress: 10.0.0.11"),
            (MACHINES, "ipAddress: 10.0.0.22"),
            (MACHINES, KEY_SECRET),
            (CLUSTER, "gitRepo: https://git.example/clusters.git"),
            (CLUSTER, "configurationSubdir: examples/flake"),
            (CLUSTER, "name: home"),
            (CLUSTER, CONTROL_PLANES),
            (CLUSTER, WORKERS),
        ] {
            assert!(example.contains(text), "{text}");
        }
    }
}
