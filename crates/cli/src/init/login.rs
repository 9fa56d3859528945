//! The options for the credentials of a private repository. None of them takes a secret as its value, because other
//! users can see the arguments of a process.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use clap::Args;
use nico_api::names::GitUrl;
use nico_enrolment::init::Login;

/// The environment variable with a token for an HTTPS URL.
pub(crate) const TOKEN_VARIABLE: &str = "NICO_GIT_TOKEN";

#[derive(Args)]
#[group(skip)]
pub(super) struct Arguments {
    /// Generate an SSH key for an SSH URL, and print its public key for you to add to the repository. The private
    /// key is stored only in a Secret.
    #[arg(long, group = "ssh_key", conflicts_with_all = ["git_token_file", "git_username"])]
    deploy_key: bool,
    /// File with an existing private key, without a passphrase, for an SSH URL.
    #[arg(long, value_name = "FILE", group = "ssh_key", conflicts_with_all = ["git_token_file", "git_username"])]
    git_ssh_key_file: Option<PathBuf>,
    /// File with the SSH host keys of the Git server. Defaults to its entries in `~/.ssh/known_hosts`.
    #[arg(long, value_name = "FILE", requires = "ssh_key")]
    git_known_hosts_file: Option<PathBuf>,
    /// File with a token or password for an HTTPS URL. If --repository is an HTTPS URL, the token can also be in
    /// the environment variable `NICO_GIT_TOKEN`.
    #[arg(long, value_name = "FILE")]
    git_token_file: Option<PathBuf>,
    /// User name for the token or password, if the Git server requires one.
    #[arg(long, value_name = "NAME")]
    git_username: Option<String>,
}

impl Arguments {
    /// Reads the credentials that the options or the environment name. `url` is the value of `--repository`.
    pub(super) fn read(self, url: Option<&GitUrl>) -> anyhow::Result<Option<Login>> {
        let file = |path: Option<PathBuf>| path.as_deref().map(text_of).transpose();
        if self.deploy_key || self.git_ssh_key_file.is_some() {
            return Ok(Some(Login::Key {
                private_key: file(self.git_ssh_key_file)?,
                known_hosts: file(self.git_known_hosts_file)?,
            }));
        }
        // The variable may be meant for another repository, so it is only sent to a URL on the command line.
        let is_http = url
            .and_then(GitUrl::location)
            .is_some_and(|it| it.scheme().starts_with("http"));
        let of_environment = std::env::var(TOKEN_VARIABLE).ok();
        let of_environment = of_environment.filter(|it| is_http && !it.trim().is_empty());
        let token = file(self.git_token_file)?.or(of_environment);
        ensure!(
            token.is_some() || self.git_username.is_none(),
            "cannot use --git-username without a token; use --git-token-file, or {TOKEN_VARIABLE} and --repository"
        );
        Ok(token.map(|token| Login::Token {
            username: self.git_username,
            token: token.trim_matches(['\r', '\n']).to_owned(),
        }))
    }
}

/// The errors do not repeat a path that does not exist, because the user may have passed the secret itself.
fn text_of(path: &Path) -> anyhow::Result<String> {
    let bytes = fs::read(path).context("cannot read the file with the Git credentials")?;
    let text = nico_yaml::decode(&bytes)
        .ok()
        .filter(|it| !it.trim().is_empty());
    let text =
        text.with_context(|| format!("cannot use {}: it is empty or not text", path.display()))?;
    Ok(text.replace("\r\n", "\n"))
}
