//! What lets a machine join: bootstrap tokens, and the certificates that kubeadm uploads.

use anyhow::{Context, Result, ensure};
use nico_e2e::{Lab, eventually};

use crate::kubeadm::cluster::kubectl;

const CERTIFICATES: &str = "kubeadm-certs";
const TOKEN_PREFIX: &str = "bootstrap-token-";

async fn in_kube_system(lab: &Lab, arguments: &[&str]) -> Result<String> {
    kubectl(lab, &[&["--namespace=kube-system"], arguments].concat()).await
}

/// The Secrets of the tokens and certificates. Fails if a token never expires.
pub(super) async fn list(lab: &Lab) -> Result<Vec<String>> {
    let format = r#"jsonpath={range .items[*]}{.metadata.name}={.data.expiration}{"\n"}{end}"#;
    let secrets = in_kube_system(lab, &["get", "secrets", "-o", format]).await?;
    let mut names = Vec::new();
    for line in secrets.lines() {
        let (name, expiration) = line.split_once('=').context("kubectl printed no `=`")?;
        let is_token = name.starts_with(TOKEN_PREFIX);
        ensure!(!is_token || !expiration.is_empty(), "{name} never expires");
        if is_token || name == CERTIFICATES {
            names.push(name.to_owned());
        }
    }
    Ok(names)
}

/// Moves the expiry of every token into the past, and waits until Kubernetes has deleted the tokens and
/// the certificates, which one of them owns. Otherwise that takes two hours.
pub(super) async fn expire(lab: &Lab) -> Result<()> {
    let before = list(lab).await?;
    ensure!(
        before.iter().any(|name| name == CERTIFICATES),
        "no certificates were uploaded: {before:?}"
    );
    let expired = r#"{"stringData":{"expiration":"2020-01-01T00:00:00Z"}}"#;
    eventually("all tokens and certificates are deleted", async || {
        let left = list(lab).await?;
        for token in left.iter().filter(|name| name.starts_with(TOKEN_PREFIX)) {
            in_kube_system(lab, &["patch", "secret", token, "-p", expired]).await?;
        }
        ensure!(left.is_empty(), "these remain: {left:?}");
        Ok(Some(()))
    })
    .await
}
