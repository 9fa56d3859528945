//! Reads the Git remote with the operator's credentials, and compares it with the local repository.

use std::path::Path;
use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use kube::api::DynamicObject;
use kube::{Api, ResourceExt};
use nico_api::names::{CommitId, GitUrl, MachineName};
use nico_api::{GitSync, KubernetesCluster};
use nico_git::{Credentials, Git, GitError};
use nico_runtime::causes;
use nico_runtime::server_status::ServerStatus;

use super::Finding;
use crate::fleet::Fleet;
use crate::programs::git;

const TIMEOUT: Duration = Duration::from_secs(30);

/// The place from which the operator fetches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    url: String,
    reference: Option<String>,
    /// The name of the Secret with the credentials.
    secret: Option<String>,
}

impl Source {
    /// Returns the source of a cluster's flake, if it has one.
    pub fn of(cluster: &KubernetesCluster) -> Option<Self> {
        Some(Self {
            url: cluster.spec.git_repo.clone()?,
            reference: cluster.spec.reference.clone().filter(|it| !it.is_empty()),
            secret: cluster.spec.credentials_ref.clone().map(|it| it.name),
        })
    }

    /// Returns the source of the manifests that a Git sync applies.
    pub fn of_sync(sync: &GitSync) -> Self {
        Self {
            url: sync.spec.git_repo.clone(),
            reference: Some(sync.spec.reference.clone()),
            secret: sync.spec.credentials_ref.clone().map(|it| it.name),
        }
    }
}

/// Checks that the operator can read `source`, and that it has the last commit of the repository in `directory`.
/// Commits that are not pushed yet are only a warning. `manifests` are the objects that are about to be applied.
pub async fn check_remote(
    fleet: &Fleet,
    directory: &Path,
    source: &Source,
    manifests: &[DynamicObject],
) -> Vec<Finding> {
    let url = match source.url.parse::<GitUrl>() {
        Ok(url) => url,
        Err(error) => return vec![Finding::Failed(format!("invalid gitRepo: {error}"))],
    };
    let credentials = match &source.secret {
        Some(name) => match credentials(fleet, name, manifests).await {
            Ok(credentials) => credentials,
            Err(finding) => return vec![finding],
        },
        None => Credentials::Anonymous,
    };
    let reference = source.reference.as_deref();
    let (shown, commit) = match read(&url, reference, &credentials).await {
        Ok(found) => found,
        Err(error) => {
            let is_server = ServerStatus::fetch(fleet.client())
                .await
                .has_installer
                .is_some();
            return vec![failure(&error, &url, source.secret.is_some(), is_server)];
        }
    };
    let access = match &source.secret {
        Some(name) => Finding::Passed(format!("{shown} can be read with Secret {name}")),
        None if url.is_file() => Finding::Warning(format!(
            "{shown} can be read only by an operator that runs on this host with --allow-file-urls true"
        )),
        None if is_ssh(&url) => Finding::Warning(format!(
            "{shown} can be read with your own SSH key, which the operator has only if it runs as you on this host; \
             give it its own key with `nico init --deploy-key`"
        )),
        None => Finding::Passed(format!("{shown} can be read without credentials")),
    };
    let name = reference.unwrap_or("the default branch");
    vec![access, compare(directory, name, commit.as_ref()).await]
}

async fn credentials(
    fleet: &Fleet,
    name: &str,
    manifests: &[DynamicObject],
) -> Result<Credentials, Finding> {
    let unchecked = |cause: &str| Finding::Warning(format!("cannot check the Git remote: {cause}"));
    if name.parse::<MachineName>().is_err() {
        return Err(unchecked("credentialsRef has an invalid name"));
    }
    let is_declared = manifests
        .iter()
        .any(|it| it.name_any() == name && it.types.as_ref().is_some_and(|it| it.kind == "Secret"));
    let secrets = Api::<Secret>::namespaced(fleet.client().clone(), fleet.namespace());
    match secrets.get_opt(name).await {
        Ok(Some(secret)) => {
            Credentials::from_secret(&secret).map_err(|it| Finding::Failed(it.to_string()))
        }
        Ok(None) if is_declared => Err(unchecked(&format!("Secret {name} is not applied yet"))),
        Ok(None) => Err(Finding::Failed(format!(
            "cannot log in to the Git server: Secret {name} does not exist; create it with `nico init --deploy-key` \
             or `nico init --git-token-file`"
        ))),
        Err(error) => Err(unchecked(&format!("cannot read Secret {name}: {error}"))),
    }
}

/// Returns the URL as it may be shown, and the commit of `reference` if the remote has one.
async fn read(
    url: &GitUrl,
    reference: Option<&str>,
    credentials: &Credentials,
) -> Result<(String, Option<CommitId>), GitError> {
    // The user's own keys would hide that the server refuses the key in the Secret.
    let git = Git::new(url, credentials).await?.without_default_keys();
    git.run(&["ls-remote", "--", url.as_str(), "HEAD"], None, TIMEOUT)
        .await?;
    let commit = match nico_git::resolve(url, reference, credentials, TIMEOUT).await {
        Err(GitError::Empty { .. } | GitError::ReferenceNotFound { .. }) => None,
        commit => Some(commit?),
    };
    Ok((git.url().to_owned(), commit))
}

fn is_ssh(url: &GitUrl) -> bool {
    !url.is_file() && !url.as_str().starts_with("http://") && !url.as_str().starts_with("https://")
}

/// Classifies an error. It is only a warning if the operator may have a CA, a network, files or SSH keys that this
/// host lacks. The NICO server is expected to have the same network and files as its user.
fn failure(error: &GitError, url: &GitUrl, has_secret: bool, is_server: bool) -> Finding {
    let mut message = causes::chain(error);
    let is_refusal = matches!(
        error,
        GitError::AuthenticationFailed { .. }
            | GitError::RepositoryNotFound { .. }
            | GitError::HostKeyRejected { .. }
    );
    if is_refusal && !has_secret && !url.is_file() {
        let option = if is_ssh(url) {
            "--deploy-key"
        } else {
            "--git-token-file"
        };
        message += &format!("; for a private repository, run `nico init {option}`");
    }
    let may_work = match error {
        GitError::CertificateRejected { .. } => true,
        GitError::Unreachable { .. } | GitError::TimedOut { .. } => !is_server,
        _ => is_refusal && !is_server && (url.is_file() || (is_ssh(url) && !has_secret)),
    };
    match may_work {
        true => Finding::Warning(format!(
            "cannot check the Git remote from this host: {message}"
        )),
        false => Finding::Failed(message),
    }
}

/// Compares the local `HEAD` with the commit that the operator would deploy from the branch or tag `name`.
async fn compare(directory: &Path, name: &str, remote: Option<&CommitId>) -> Finding {
    let Some(remote) = remote else {
        let local = git(
            directory,
            &["rev-parse", "--verify", "--end-of-options", name],
        )
        .await;
        return Finding::Warning(match local.is_ok() || name.contains(' ') {
            true => format!("the remote does not have {name} yet; run `git push`"),
            false => format!("neither the remote nor this repository has {name}; check ref"),
        });
    };
    let range = format!("HEAD...{remote}");
    let counts = git(directory, &["rev-list", "--left-right", "--count", &range]).await;
    let counts = counts.unwrap_or_default();
    let short = remote.short();
    match counts.split_once('\t') {
        Some(("0", "0")) => Finding::Passed(format!("commit {short} is pushed to {name}")),
        _ if name == remote.as_str() => Finding::Warning(format!(
            "ref pins commit {short}, so NICO does not deploy your last commit, which is checked here"
        )),
        Some((ahead, "0")) => {
            let commits = if ahead == "1" {
                "commit is"
            } else {
                "commits are"
            };
            Finding::Warning(format!(
                "{ahead} {commits} not pushed to {name} yet, and NICO deploys only what is there"
            ))
        }
        _ => Finding::Warning(format!(
            "{name} is at {short} on the remote, with commits that your branch lacks and that are not checked here; \
             run `git pull --rebase`"
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_a_warning_only_if_the_operator_may_not_have_it() {
        let (url, answer) = (String::new, String::new);
        let refused = || GitError::AuthenticationFailed {
            url: url(),
            answer: answer(),
        };
        let unreachable = || GitError::Unreachable {
            url: url(),
            answer: answer(),
        };
        let untrusted = GitError::CertificateRejected {
            url: url(),
            answer: answer(),
        };
        for (error, url, has_secret, is_server, fails) in [
            (refused(), "https://a/b", false, false, true),
            (refused(), "git@a:b", true, false, true),
            (refused(), "git@a:b", false, true, true),
            (refused(), "git@a:b", false, false, false),
            (unreachable(), "https://a/b", true, true, true),
            (unreachable(), "https://a/b", true, false, false),
            (untrusted, "https://a/b", false, true, false),
        ] {
            let finding = failure(&error, &url.parse().unwrap(), has_secret, is_server);
            assert_eq!(
                matches!(finding, Finding::Failed(_)),
                fails,
                "{url} {finding:?}"
            );
        }
    }
}
