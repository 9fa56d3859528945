//! The client against the stand-in for Talos.

#![allow(clippy::unwrap_used)]

mod calls;
mod dialling;

use nico_simulated_cluster::talos::{Cluster, Options};
use nico_talos_api::{Address, Client, Context};
use tempfile::TempDir;

/// A cluster with its talosconfig.
struct Lab {
    cluster: Cluster,
    context: Context,
    _folder: TempDir,
}

impl Lab {
    async fn start(options: Options) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let cluster = Cluster::start(folder.path(), options).await.unwrap();
        Self {
            context: Context::load(Some(&cluster.talosconfig_path()), None).unwrap(),
            cluster,
            _folder: folder,
        }
    }

    fn address(&self, node: &str) -> Address {
        self.cluster.address(node).into()
    }

    fn client(&self, node: &str) -> Client {
        self.context.dialer().client(&self.address(node)).unwrap()
    }
}
