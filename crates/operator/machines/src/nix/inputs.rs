//! Gives Nix access to private flake inputs on the same server as the flake's repository.
//!
//! Nix fetches `git+…` inputs by running `git`. It downloads `github:`, `gitlab:` and `sourcehut:`
//! inputs itself, using an access token. Credentials that the administrator has configured for a
//! server take precedence over those of the repository.

use std::ffi::OsString;

use nico_git::{Credentials, GitError, Memory, ServerAccess};
use nico_process::Redactor;
use tokio::process::Command;

use super::error::NixError;
use super::sources::Provenance;

/// Errors from `git`, `ssh` and Nix's HTTP client that indicate missing access to a repository.
const ACCESS_ERRORS: &[&str] = &[
    "could not read Username for",
    "could not read Password for",
    "Authentication failed for",
    "returned error: 401",
    "returned error: 403",
    "Permission denied (publickey",
    "HTTP error 401",
    "HTTP error 403",
    "HTTP error 404",
];

/// Credentials for private inputs, which Nix can use while this value is alive.
pub(super) struct InputAccess {
    server: ServerAccess,
    /// An in-memory Nix configuration file with an access token.
    settings: Option<Memory>,
    secret: Option<String>,
}

impl InputAccess {
    /// Prepares the credentials of the flake's repository.
    ///
    /// # Errors
    /// [`NixError::InputAccess`].
    pub(super) async fn of(provenance: &Provenance) -> Result<Self, NixError> {
        let (url, credentials) = (&provenance.repository, &provenance.credentials);
        let prepared = async {
            let server = ServerAccess::new(url, credentials).await?;
            let secret = match credentials {
                Credentials::Token(secret)
                | Credentials::Password {
                    password: secret, ..
                } => Some(secret.clone()),
                Credentials::Anonymous | Credentials::Key { .. } => None,
            };
            let token = secret
                .as_deref()
                .and_then(|it| access_token(url.as_str(), it));
            let settings = token.map(|token| Memory::new(&token)).transpose();
            Ok(Self {
                server,
                settings: settings.map_err(GitError::Login)?,
                secret,
            })
        };
        prepared.await.map_err(NixError::InputAccess)
    }

    /// Passes the credentials to a command, and returns a redactor that also removes them from
    /// output.
    pub(super) fn apply_to(&self, command: &mut Command, redactor: &Redactor) -> Redactor {
        let variables = self.server.environment();
        command.envs(variables.iter().map(|(name, value)| (name, value)));
        if let Some(settings) = &self.settings {
            let mut all = std::env::var_os("NIX_CONFIG").unwrap_or_default();
            all.push(OsString::from(format!("\n!include {}", settings.path())));
            command.env("NIX_CONFIG", all);
        }
        let mut redactor = redactor.clone();
        if let Some(secret) = &self.secret {
            redactor.add(secret);
        }
        redactor
    }
}

/// Returns the Nix setting with the access token for a repository's host. Nix uses the first token
/// for each host and this setting is appended, so a token that the administrator has configured
/// takes precedence.
fn access_token(repository: &str, secret: &str) -> Option<String> {
    let url = nico_api::names::git_location(repository).filter(|it| it.scheme() == "https")?;
    let host = &url[url::Position::BeforeHost..url::Position::AfterPort];
    // Nix needs the type of a GitLab token. Only personal access tokens can download archives.
    let kind = match secret {
        personal if personal.starts_with("glpat-") => "PAT:",
        other if other.starts_with("gl") => return None,
        _ => "",
    };
    let is_one_word = !secret.contains(|it: char| it.is_whitespace() || it == '#');
    is_one_word.then(|| format!("extra-access-tokens = {host}={kind}{secret}\n"))
}

/// Returns whether the error output shows that Nix was denied access to an input.
pub(super) fn is_access_denied(tail: &str) -> bool {
    ACCESS_ERRORS.iter().any(|pattern| tail.contains(pattern))
}

/// Returns a hint if Nix was denied access to an input. It is inserted before Nix's error output.
pub(super) fn advice(tail: &str) -> &'static str {
    if is_access_denied(tail) {
        " (because one of its inputs is private or does not exist; credentialsRef is used only \
         for inputs on the same server as the repository, so move the input there or give the \
         operator its own access (docs/guide/private-repositories.md))"
    } else {
        ""
    }
}

#[cfg(test)]
mod server_tests;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_scoped_to_the_host_of_the_repository() {
        for (repository, secret, expected) in [
            (
                "https://github.com/a/b.git",
                "ghp_x",
                Some("github.com=ghp_x"),
            ),
            (
                "https://me@gitlab.example:8443/a",
                "glpat-x",
                Some("gitlab.example:8443=PAT:glpat-x"),
            ),
            ("https://gitlab.com/a/b.git", "gldt-x", None),
            // Nix accesses these services only over HTTPS.
            ("http://github.com/a/b.git", "ghp_x", None),
            ("git@github.com:a/b.git", "ghp_x", None),
            ("https://git.example/a", "two words", None),
        ] {
            let setting = expected.map(|it| format!("extra-access-tokens = {it}\n"));
            assert_eq!(access_token(repository, secret), setting, "{repository}");
        }
    }

    #[test]
    fn denied_access_is_distinguished_from_other_errors() {
        for (tail, is_private) in [
            (
                "fatal: could not read Username for 'https://git.example': terminal prompts disabled\nerror: program 'git' failed with exit code 128",
                true,
            ),
            (
                "git@git.example: Permission denied (publickey).\nfatal: Could not read from remote repository.",
                true,
            ),
            (
                "error: unable to download 'https://api.github.com/repos/a/b/commits/HEAD': HTTP error 404",
                true,
            ),
            ("error: undefined variable 'pkgs'", false),
        ] {
            assert_eq!(!advice(tail).is_empty(), is_private, "{tail}");
        }
    }
}
