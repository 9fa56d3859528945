//! Finds the NICO server that runs on this host.

use std::fs::File;
use std::io::ErrorKind;
use std::path::PathBuf;

use anyhow::Context;
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Api, Client, Config};
use nico_api::KubernetesCluster;
use nico_runtime::server_status::MOVED_FILE;

/// The admin kubeconfig of a server on this host.
pub(super) struct LocalServer {
    pub(super) file: PathBuf,
    pub(super) config: Config,
}

/// Returns the data directories in which a server is looked for: only `named`, if `NICO_DATA` is set.
fn directories(named: Option<PathBuf>, home: Option<PathBuf>, is_root: bool) -> Vec<PathBuf> {
    if let Some(named) = named.filter(|named| !named.as_os_str().is_empty()) {
        return vec![named];
    }
    let own = home.filter(|_| !is_root).map(|it| it.join(".local/share"));
    let parents = own.into_iter().chain(["/var/lib".into()]);
    parents.map(|parent| parent.join("nico/server")).collect()
}

fn searched() -> Vec<PathBuf> {
    let named = std::env::var_os("NICO_DATA").map(PathBuf::from);
    directories(
        named,
        std::env::home_dir(),
        rustix::process::geteuid().is_root(),
    )
}

/// Returns the URL of the server that has moved from this host to a node.
pub(crate) fn moved_server() -> Option<String> {
    let mut directories = searched().into_iter();
    directories.find_map(|it| std::fs::read_to_string(it.join(MOVED_FILE)).ok())
}

impl LocalServer {
    /// Returns the first server that has ever run in one of the data directories.
    ///
    /// # Errors
    /// If a data directory exists but cannot be read, as that of root for other users.
    pub(super) async fn find() -> anyhow::Result<Option<Self>> {
        for directory in searched() {
            let file = directory.join("admin.kubeconfig");
            let cannot_use = || format!("cannot use the NICO server in {}", directory.display());
            match File::open(&file) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                Err(error) if error.kind() == ErrorKind::PermissionDenied => anyhow::bail!(
                    "{}: permission denied; run the command as the server's user, or set KUBECONFIG to a kubeconfig for the server",
                    cannot_use()
                ),
                opened => drop(opened.with_context(cannot_use)?),
            }
            let kubeconfig = Kubeconfig::read_from(&file).with_context(cannot_use)?;
            let options = KubeConfigOptions::default();
            let config = Config::from_custom_kubeconfig(kubeconfig, &options).await;
            let config = config.with_context(cannot_use)?;
            return Ok(Some(Self { file, config }));
        }
        Ok(None)
    }

    /// Whether `other` refers to this server, possibly by another name or with other credentials.
    pub(super) fn is(&self, other: &Config) -> bool {
        self.config.cluster_url == other.cluster_url || has_same_ca(&self.config, other)
    }
}

/// Returns the workload cluster that `config` refers to, if the management cluster behind `client` has it.
pub(super) async fn cluster_behind(client: &Client, config: &Config) -> Option<KubernetesCluster> {
    let clusters = Api::<KubernetesCluster>::all(client.clone());
    let clusters = clusters.list(&kube::api::ListParams::default()).await;
    for cluster in clusters.iter().flatten() {
        if let Ok(kubeconfig) = nico_enrolment::kubeconfig::fetch(client, cluster).await
            && let Ok(published) = kubeconfig.config().await
            && has_same_ca(&published, config)
        {
            return Some(cluster.clone());
        }
    }
    None
}

fn has_same_ca(one: &Config, other: &Config) -> bool {
    one.root_cert.is_some() && one.root_cert == other.root_cert
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_named_data_directory_is_the_only_one_and_root_has_none_in_its_home() {
        let (own, system) = ("/home/a/.local/share/nico/server", "/var/lib/nico/server");
        for (named, is_root, expected) in [
            (None, false, &[own, system][..]),
            (Some(""), false, &[own, system]),
            (None, true, &[system]),
            (Some("/srv/nico"), false, &["/srv/nico"]),
        ] {
            let found = directories(named.map(Into::into), Some("/home/a".into()), is_root);
            assert_eq!(found, Vec::from_iter(expected.iter().map(PathBuf::from)));
        }
    }
}
