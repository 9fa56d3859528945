//! The step that applies Namespaces and Secrets.

use crate::error::Error;
use crate::installation::{Installation, Outcome, Tell};
use crate::manifest::Manifest;
use crate::target::Target;

/// Applies the Namespaces and Secrets that are missing or different.
///
/// # Errors
/// If the API server refuses one, or does not answer.
pub async fn secrets(
    installation: &Installation,
    target: &Target,
    tell: Tell<'_>,
) -> Result<Outcome, Error> {
    let mut outcome = Outcome::AlreadyDone;
    for manifest in &installation.manifests {
        if let Some(change) = change(manifest, target).await? {
            tell(&change);
            let applied = target.apply(&path(manifest), &manifest.0).await;
            applied.map_err(|error| error.reworded(&|text| installation.hide(text)))?;
            outcome = Outcome::Done;
        }
    }
    Ok(outcome)
}

/// What [`secrets`] would do, a line for each object. Only reads.
///
/// # Errors
/// If the API server does not answer.
pub async fn pending_secrets(
    installation: &Installation,
    target: &Target,
) -> Result<Vec<String>, Error> {
    let mut changes = Vec::new();
    for manifest in &installation.manifests {
        changes.extend(change(manifest, target).await?);
    }
    Ok(changes)
}

async fn change(manifest: &Manifest, target: &Target) -> Result<Option<String>, Error> {
    let Some(live) = target.get(&path(manifest)).await? else {
        return Ok(Some(format!("create {manifest}")));
    };
    let different = manifest.differences(&live);
    Ok((!different.is_empty()).then(|| format!("update {manifest}: {}", different.join(", "))))
}

fn path(manifest: &Manifest) -> String {
    match manifest.namespace() {
        Some(namespace) => format!("/api/v1/namespaces/{namespace}/secrets/{}", manifest.name()),
        None => format!("/api/v1/namespaces/{}", manifest.name()),
    }
}
