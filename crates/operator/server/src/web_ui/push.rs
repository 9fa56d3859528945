//! Pushes to the branch of a Git sync. The sync's credentials can stay read-only: a token from the form replaces them
//! for one push, and is not stored.

use k8s_openapi::api::core::v1::Secret;
use kube::{Api, ResourceExt};
use nico_api::GitSync;
use nico_api::names::GitUrl;
use nico_enrolment::Error;
use nico_git::{Branch, Credentials, PushError};
use nico_runtime::causes::chain;

use super::draft::Draft;
use super::state::WebUi;

/// The field of a form that has the token.
pub(super) const TOKEN: &str = "write-token";

/// Returns the branch that `sync` follows, with its credentials.
pub(super) async fn branch(ui: &WebUi, sync: &GitSync) -> Result<Branch, Error> {
    let spec = &sync.spec;
    let url: GitUrl = spec.git_repo.parse().map_err(refused)?;
    if url.is_file() && !ui.settings.allow_file_urls {
        return Err(Error::Refused(
            "the server does not allow file URLs".to_owned(),
        ));
    }
    let namespace = sync.namespace().unwrap_or_default();
    let secrets: Api<Secret> = Api::namespaced(ui.client.clone(), &namespace);
    let credentials = match &spec.credentials_ref {
        Some(it) => Credentials::from_secret(&secrets.get(&it.name).await?).map_err(refused)?,
        None => Credentials::Anonymous,
    };
    Ok(Branch::new(
        url,
        &spec.reference,
        credentials,
        ui.settings.source_timeout,
    ))
}

/// Replaces the credentials with the token in `fields`, if there is one.
pub(super) fn authorize(branch: Branch, fields: &Draft) -> Branch {
    match fields.field(TOKEN) {
        token if !token.is_empty() && branch.accepts_token() => branch.with_token(token),
        _ => branch,
    }
}

/// Adds the next step to the error of a push. `if_outdated` is the step for a branch that has other commits.
pub(super) fn advise(branch: &Branch, error: &PushError, if_outdated: &str) -> Error {
    let advice = match error {
        PushError::Outdated { .. } => if_outdated,
        PushError::Rejected { .. } if branch.accepts_token() => {
            "enter a token with write access, or push from a terminal"
        }
        PushError::Rejected { .. } => "give the deploy key write access, or push from a terminal",
        PushError::NoKey { .. } => "push from a terminal",
        PushError::Git(_) => return Error::Refused(chain(error)),
    };
    Error::Refused(format!("nothing was changed: {error}; {advice}"))
}

fn refused(error: impl std::error::Error + 'static) -> Error {
    Error::Refused(chain(&error))
}
