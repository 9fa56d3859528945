//! The talosconfig and the kubeconfig of a new cluster, beside the files that are in their places.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use kube::config::Kubeconfig;
use nico_talos_api::{Address, Context, CredentialsError, Dialled, issue_talosconfig};
use nico_talos_config::Role;
use zeroize::Zeroizing;

use crate::observe::Observer;

/// A file with the credentials of an administrator.
pub struct Login {
    /// Its place in the repository.
    pub path: PathBuf,
    /// New content for it.
    pub text: Zeroizing<String>,
    /// What is there now.
    pub found: Found,
}

/// The file in the place of a login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Found {
    /// None, or an empty one.
    Nothing,
    /// One for this cluster.
    Ours,
    /// One for another cluster, or one that cannot be used.
    Other,
}

/// There is no login to be had.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The secrets cannot sign.
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    /// The repository has none.
    #[error("the repository has no secrets")]
    NoSecrets,
    /// No control plane gave one.
    #[error("cannot get a kubeconfig: {0}")]
    Kubeconfig(String),
}

/// The talosconfig, with the control planes as its endpoints.
///
/// # Errors
/// If the secrets cannot sign a certificate.
pub async fn talosconfig(observer: &Observer) -> Result<Login, Error> {
    let repository = &observer.repository;
    let addresses = |roles: &[Role]| -> Vec<Address> {
        let nodes = repository.nodes.iter().zip(&observer.contacts);
        let nodes = nodes.filter(|(node, _)| roles.contains(&node.role));
        nodes.filter_map(|(_, it)| it.address.clone()).collect()
    };
    let endpoints = addresses(&[Role::ControlPlane]);
    let authority = repository.secrets().ok_or(Error::NoSecrets)?.os_ca();
    let text = issue_talosconfig(
        &repository.name,
        &endpoints,
        &addresses(&[Role::ControlPlane, Role::Worker]),
        authority.certificate_pem().as_bytes(),
        authority.key_pem().as_bytes(),
    )?;
    let path = repository.talosconfig();
    let path = path.unwrap_or_else(|| repository.talosconfig_path());
    let is_ours = match Context::load(Some(&path), None).ok().zip(endpoints.first()) {
        Some((own, address)) => matches!(own.dialer().dial(address).await, Dialled::Ours(_)),
        None => false,
    };
    Ok(Login {
        found: found(&path, is_ours),
        path,
        text,
    })
}

/// The kubeconfig as Talos gives it, with the endpoint of the cluster. Its place is the template's.
///
/// # Errors
/// If no control plane gives one.
pub async fn kubeconfig(observer: &Observer) -> Result<Login, Error> {
    let control_planes = observer.control_planes();
    let text = crate::kubernetes::kubeconfig(&control_planes).await;
    let text = text.map_err(Error::Kubeconfig)?;
    let path = observer.repository.root.join("kubeconfig");
    let authorities = |kubeconfig: Option<Kubeconfig>| {
        let clusters = kubeconfig.into_iter().flat_map(|it| it.clusters);
        Vec::from_iter(clusters.filter_map(|it| it.cluster?.certificate_authority_data))
    };
    let known = authorities(Kubeconfig::read_from(&path).ok());
    let own = authorities(Kubeconfig::from_yaml(&text).ok());
    Ok(Login {
        found: found(&path, own.iter().any(|it| known.contains(it))),
        path,
        text,
    })
}

/// A kubeconfig for the API server that answered last. The name of the endpoint may not resolve yet, and
/// a virtual address moves while a CNI is installed.
pub fn at_control_plane(observer: &Observer, kubeconfig: &str) -> Option<String> {
    let (url, _) = observer.kubernetes.server()?;
    let cluster = Kubeconfig::from_yaml(kubeconfig).ok()?.clusters.pop()?;
    let endpoint = cluster.cluster?.server?;
    Some(kubeconfig.replace(&endpoint, url.trim_end_matches('/')))
}

fn found(path: &Path, is_ours: bool) -> Found {
    match fs::read(path).map(Zeroizing::new) {
        _ if is_ours => Found::Ours,
        Err(error) if error.kind() == ErrorKind::NotFound => Found::Nothing,
        // talosctl leaves such a file where it finds none.
        Ok(bytes) if [&b""[..], b"context: \"\"\ncontexts: {}"].contains(&bytes.trim_ascii()) => {
            Found::Nothing
        }
        _ => Found::Other,
    }
}
