//! Private inputs of a flake: the credentials of its repository, for the inputs on the same server.
//!
//! Nix fetches an input of the kind `git+…` with `git`, and one of `github:`, `gitlab:` or
//! `sourcehut:` by itself, with an access token. What the administrator has set up for a server comes
//! first.

use std::ffi::OsString;

use nico_git::{Credentials, GitError, Memory, ServerAccess};
use tokio::process::Command;

use super::error::NixError;
use super::sources::Provenance;
use crate::program::Redactor;

/// What is said when somebody who did not log in wants to read a private repository, by `git`,
/// `ssh`, and Nix of the service's interface.
const REFUSALS: &[&str] = &[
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

/// What gives Nix access to private inputs, as long as this value lives.
pub(super) struct InputAccess {
    server: ServerAccess,
    /// Settings of Nix with an access token.
    settings: Option<Memory>,
    secret: Option<String>,
}

impl InputAccess {
    /// Prepares the credentials of the repository that a flake comes from.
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

    /// Gives it to a program, of whose output it is kept away.
    pub(super) fn give(&self, command: &mut Command, redactor: &Redactor) -> Redactor {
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

/// The setting with which Nix logs in to the service that has a repository. Of several tokens for
/// one host Nix takes the first, which is the administrator's.
fn access_token(repository: &str, secret: &str) -> Option<String> {
    let authority = repository.strip_prefix("https://")?.split('/').next()?;
    let host = authority
        .rsplit_once('@')
        .map_or(authority, |(_, host)| host);
    // Nix wants to know which kind of token GitLab gave; the others open no archives there.
    let kind = match secret {
        personal if personal.starts_with("glpat-") => "PAT:",
        other if other.starts_with("gl") => return None,
        _ => "",
    };
    let is_one_word = |text: &str| !text.contains(|it: char| it.is_whitespace() || it == '#');
    (is_one_word(secret) && is_one_word(host))
        .then(|| format!("extra-access-tokens = {host}={kind}{secret}\n"))
}

/// Whether Nix ended with these words because it may not read an input.
pub(super) fn is_refused(tail: &str) -> bool {
    REFUSALS.iter().any(|words| tail.contains(words))
}

/// What to do about an input that Nix may not read, if it ended with these words; goes between what
/// happened and those words.
pub(super) fn advice(tail: &str) -> &'static str {
    if is_refused(tail) {
        ", because it has an input that is private, or not there; the credentials in credentialsRef \
         are used for inputs on the server of the repository and for no other, so move it there, or \
         give the operator access of its own (docs/guide/private-repositories.md)"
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
    fn a_token_is_for_the_host_of_the_repository() {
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
            // Nix talks to these services over HTTPS alone.
            ("http://github.com/a/b.git", "ghp_x", None),
            ("git@github.com:a/b.git", "ghp_x", None),
            ("https://git.example/a", "two words", None),
        ] {
            let setting = expected.map(|it| format!("extra-access-tokens = {it}\n"));
            assert_eq!(access_token(repository, secret), setting, "{repository}");
        }
    }

    #[test]
    fn an_input_that_may_not_be_read_is_told_from_other_mistakes() {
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
