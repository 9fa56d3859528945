//! Checks the manifests of a working tree as the controller would check them after a push.

use std::path::Path;

use k8s_openapi::api::core::v1::Secret;
use kube::{Client, ResourceExt};
use nico_api::GitSync;
use nico_api::names::CommitId;
use nico_sops::Keys;

use crate::admission::Rules;
use crate::client::{Error, secrets};
use crate::flake_source::{self, Defaults};
use crate::object::{Key, Kind, Objects};
use crate::{dry_run, manifests};

/// Returns the errors for which `sync` would reject the checkout at `root`, each with its file and line. Changes
/// nothing. Secrets are decrypted with the sync's own key, and are skipped if that key does not exist.
///
/// # Errors
/// If the files or the objects cannot be read, or the API server refuses a dry run.
pub async fn validate(client: &Client, sync: &GitSync, root: &Path) -> Result<Vec<String>, Error> {
    let path = manifests::normalize(&sync.spec.path);
    let (files, links) = manifests::files_and_links_in(root, &path).map_err(|error| {
        Error::Refused(format!(
            "cannot read {path}, which Git sync {} applies: {error}",
            sync.name_any()
        ))
    })?;
    let errors = Vec::from_iter(
        links
            .iter()
            .filter_map(|it| manifests::link_error(it, &path)),
    );
    if !errors.is_empty() {
        return Ok(errors);
    }
    let live = dry_run::list(client, sync).await;
    let keys = live.as_ref().ok().and_then(|live| keys(sync, live));
    let manifests = match manifests::read(&files, keys.as_ref()) {
        Ok(manifests) => manifests,
        Err(errors) => return Ok(errors.iter().map(ToString::to_string).collect()),
    };
    let live = live.map_err(|failure| Error::Refused(failure.message))?;

    // The server's default repository and the remote's default branch may be unknown here. They are assumed to match
    // the manifests, so that a guess causes no error.
    let repository = Some(sync.spec.git_repo.as_str());
    let accepted = sync.status.as_ref().and_then(|it| it.accepted.as_ref());
    let followed = (manifests.iter().map(|it| &it.object["spec"]))
        .filter(|spec| flake_source::needs_default_branch(spec, &sync.spec, repository))
        .find_map(flake_source::reference);
    let branch = accepted
        .and_then(|it| it.default_branch.as_deref())
        .or(flake_source::named(&sync.spec.reference))
        .or(followed)
        .map(str::to_owned);
    let commit: CommitId = "0".repeat(40).parse().expect("40 digits are a commit ID");
    let rules = Rules {
        sync,
        live: &live,
        commit: &commit,
        defaults: Defaults {
            repository,
            branch: branch.as_deref(),
        },
    };
    match dry_run::run(client, &rules, &files, manifests).await {
        Ok(_) => Ok(Vec::new()),
        Err(failure) if failure.errors.is_empty() => Err(Error::Refused(failure.message)),
        Err(failure) => Ok(failure.errors),
    }
}

fn keys(sync: &GitSync, live: &Objects) -> Option<Keys> {
    let name = &sync.spec.decryption.as_ref()?.secret_ref.name;
    let secret = live.get(&Key::new(Kind::Secret, name))?;
    let secret: Secret = serde_json::from_value(secret.clone()).ok()?;
    Some(Keys::from_text(&secrets::age_keys(&secret)))
}
