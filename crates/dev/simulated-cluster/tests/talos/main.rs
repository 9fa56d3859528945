//! The stand-in for Talos, seen from outside: by NICO's client, and by the real talosctl.

#![allow(clippy::unwrap_used)]

mod calls;
mod flux;
mod kubernetes;
mod repository;
mod talosctl;

use nico_simulated_cluster::talos::{Cluster, Options};
use nico_talos_api::{Client, Context, Dialer, Dialled};
use tempfile::TempDir;

async fn start(options: Options) -> (Cluster, TempDir) {
    let folder = tempfile::tempdir().unwrap();
    (
        Cluster::start(folder.path(), options).await.unwrap(),
        folder,
    )
}

fn dialer(cluster: &Cluster, role: &str) -> Dialer {
    let path = cluster.directory().join(role.replace(':', "-"));
    std::fs::write(&path, cluster.talosconfig(role)).unwrap();
    Context::load(Some(&path), None).unwrap().dialer()
}

async fn dial(cluster: &Cluster, node: &str) -> Dialled {
    let address = cluster.address(node).to_string().parse().unwrap();
    dialer(cluster, "os:admin").dial(&address).await
}

async fn admin(cluster: &Cluster, node: &str) -> Client {
    dial(cluster, node).await.client().unwrap().clone()
}

fn installer(version: &str) -> String {
    let schematic = nico_simulated_cluster::talos::STORAGE_SCHEMATIC;
    format!("factory.talos.dev/metal-installer/{schematic}:v{version}")
}
