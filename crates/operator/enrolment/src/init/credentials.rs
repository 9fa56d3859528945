//! The Secret with which NICO reads a private repository.

use std::collections::BTreeMap;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use nico_api::KubernetesCluster;
use nico_api::names::GitUrl;
use nico_git::{Credentials, Git};
use nico_process::Command;

use crate::edits;
use crate::error::Error;
use crate::fleet::Fleet;
use crate::programs::output;

const PRIVATE_KEY: &str = "ssh-privatekey";
const KNOWN_HOSTS: &str = "known_hosts";

/// The way in which NICO logs in to the Git server. It has no `Debug`, because it contains secrets.
pub enum Login {
    /// With an SSH key.
    Key {
        /// The private key. `None` generates one, unless the Secret has one already.
        private_key: Option<String>,
        /// The server's host keys. `None` takes them from the user's `known_hosts`.
        known_hosts: Option<String>,
    },
    /// With a token or password over HTTP(S).
    Token {
        /// The user name, if the server requires a particular one.
        username: Option<String>,
        /// The token or password.
        token: String,
    },
}

impl Login {
    /// Returns a generated key for an SSH URL, and `None` for other URLs. Unlike [`Self::Key`] without host keys, this
    /// never runs the user's `ssh`: the host key is `known_hosts`, or else must be trusted on this host already.
    ///
    /// # Errors
    /// If the host key is unknown.
    pub async fn deploy_key(
        url: &GitUrl,
        known_hosts: Option<&str>,
    ) -> Result<Option<Self>, Error> {
        let Some(server) = ssh_server(url).filter(|_| !url.is_file()) else {
            return Ok(None);
        };
        let known_hosts = match known_hosts {
            Some(given) => format!("{given}\n"),
            None => known_host_keys(&server).await.ok_or_else(|| {
                Error::Refused(format!(
                    "the SSH host key of {server} is unknown; enter the line that `ssh-keygen -F {server}` prints on a \
                     machine that has connected to it"
                ))
            })?,
        };
        Ok(Some(Self::Key {
            private_key: None,
            known_hosts: Some(known_hosts),
        }))
    }
}

/// A generated SSH key that the user has to authorize on the Git server.
pub struct DeployKey {
    /// The public key, in OpenSSH format.
    pub public_key: String,
    /// Whether this run generated the key.
    pub is_new: bool,
}

/// A Secret that is valid for the repository's URL, and that is not stored yet.
pub(super) struct Prepared {
    secret: Secret,
    deploy_key: Option<DeployKey>,
}

/// Builds the Secret `name` for the repository at `url`.
pub(super) async fn prepare(
    fleet: &Fleet,
    name: &str,
    url: &GitUrl,
    login: &Login,
) -> Result<Prepared, Error> {
    let mut secret = secrets(fleet).get_opt(name).await?.unwrap_or_default();
    secret.metadata.name = Some(name.to_owned());
    let stored = |key: &str| String::from_utf8(secret.data.as_ref()?.get(key)?.0.clone()).ok();
    let server = ssh_server(url);
    let mut deploy_key = None;
    let entries = match (login, &server) {
        (Login::Token { username, token }, None) if !url.is_file() => match username {
            Some(name) => vec![("username", name.clone()), ("password", token.clone())],
            None => vec![("token", token.clone())],
        },
        (Login::Token { .. }, _) => return Err(mismatch("a token", "an HTTPS URL")),
        (Login::Key { .. }, None) => {
            return Err(mismatch("an SSH key", "an SSH URL such as git@host:path"));
        }
        (
            Login::Key {
                private_key,
                known_hosts,
            },
            Some(server),
        ) => {
            let key = private_key.clone().or_else(|| stored(PRIVATE_KEY));
            let is_new = key.is_none();
            let key = key.unwrap_or_else(|| nico_ssh::generate_key().to_string());
            let public_key = public_key(&key)?;
            deploy_key = private_key
                .is_none()
                .then_some(DeployKey { public_key, is_new });
            let known_hosts = match known_hosts {
                Some(given) => given.clone(),
                None => host_keys(url, server, stored(KNOWN_HOSTS)).await?,
            };
            vec![(PRIVATE_KEY, key), (KNOWN_HOSTS, known_hosts)]
        }
    };
    let entries = entries.into_iter();
    let entries = entries.map(|(key, value)| (key.to_owned(), ByteString(value.into_bytes())));
    secret.data = Some(BTreeMap::from_iter(entries));
    secret.metadata.namespace = Some(fleet.namespace().to_owned());
    let credentials = Credentials::from_secret(&secret).map_err(refused)?;
    Git::new(url, &credentials).await.map_err(refused)?;
    Ok(Prepared { secret, deploy_key })
}

impl Prepared {
    /// Creates or replaces the Secret. Returns the key that the user has to authorize, if NICO generated it.
    pub(super) async fn store(self, fleet: &Fleet) -> Result<Option<DeployKey>, Error> {
        let (api, secret, parameters) = (secrets(fleet), &self.secret, edits::post_params());
        match secret.resource_version() {
            Some(_) => api.replace(&secret.name_any(), &parameters, secret).await?,
            None => api.create(&parameters, secret).await?,
        };
        Ok(self.deploy_key)
    }
}

/// Refuses to replace the Secret `name` while a cluster reads another repository than `url` with it.
pub(super) async fn check_unused(fleet: &Fleet, name: &str, url: &GitUrl) -> Result<(), Error> {
    let api = Api::<KubernetesCluster>::namespaced(fleet.client().clone(), fleet.namespace());
    let clusters = api.list(&ListParams::default()).await?;
    let user = clusters.iter().find(|it| {
        it.spec
            .credentials_ref
            .as_ref()
            .is_some_and(|it| it.name == name)
            && it.spec.git_repo.as_deref() != Some(url.as_str())
    });
    match user {
        Some(cluster) => Err(Error::Refused(format!(
            "cannot store the credentials: cluster {} reads another repository with Secret {name}; choose another \
             name with --cluster",
            cluster.name_any()
        ))),
        None => Ok(()),
    }
}

/// Rejects a URL that the operator would reject, such as one with a password.
pub(super) async fn check_url(url: &GitUrl) -> Result<(), Error> {
    match Git::new(url, &Credentials::Anonymous).await {
        Err(nico_git::GitError::PasswordInUrl { url }) => Err(Error::Refused(format!(
            "cannot use {url}: the URL contains a password, which would be committed to Git; remove it, and use \
             --git-token-file"
        ))),
        result => result.map(drop).map_err(refused),
    }
}

fn secrets(fleet: &Fleet) -> Api<Secret> {
    Api::namespaced(fleet.client().clone(), fleet.namespace())
}

fn refused(error: impl std::error::Error + 'static) -> Error {
    Error::Refused(nico_runtime::causes::chain(&error))
}

fn mismatch(credentials: &str, url: &str) -> Error {
    Error::Refused(format!(
        "cannot use {credentials} for the repository: that requires {url}; change --repository or the credentials"
    ))
}

fn public_key(private_key: &str) -> Result<String, Error> {
    let parsed = nico_ssh::Credentials::default().with_private_key(private_key);
    let parsed = parsed.map_err(|error| {
        let cause = nico_runtime::causes::chain(&error);
        Error::Refused(format!("cannot use the SSH key for Git: {cause}"))
    })?;
    Ok(parsed.public_keys().map(nico_ssh::encode).collect())
}

/// Returns the name under which `known_hosts` lists the server of an SSH URL, or `None` for other URLs.
fn ssh_server(url: &GitUrl) -> Option<String> {
    let url = url.location().filter(|it| it.scheme() == "ssh")?;
    let host = nico_api::names::host_of(&url).to_lowercase();
    Some(match url.port() {
        None | Some(22) => host,
        Some(port) => format!("[{host}]:{port}"),
    })
}

/// Returns the host keys that the user trusts for `server`, or else the `stored` ones.
async fn host_keys(url: &GitUrl, server: &str, stored: Option<String>) -> Result<String, Error> {
    if let Some(keys) = known_host_keys(server).await.or(stored) {
        return Ok(keys);
    }
    // The user's `ssh` shows the fingerprint, asks for confirmation and records the key, even if the login fails.
    let mut connect = Command::new("git");
    let connected = output(connect.args(["ls-remote", "--", url.as_str(), "HEAD"])).await;
    known_host_keys(server).await.ok_or_else(|| {
        let cause = connected.err().map_or_default(|it| it.to_string());
        let cause = cause.lines().next().map(|it| format!(" ({})", it.trim()));
        Error::Refused(format!(
            "cannot find the SSH host key of {server} in ~/.ssh/known_hosts{}; check the URL, or use \
             --git-known-hosts-file",
            cause.unwrap_or_default()
        ))
    })
}

async fn known_host_keys(server: &str) -> Option<String> {
    let mut keys = String::new();
    for file in [&[][..], &["-f", "/etc/ssh/ssh_known_hosts"]] {
        let found = output(Command::new("ssh-keygen").args(["-F", server]).args(file)).await;
        let found = found.unwrap_or_default();
        let lines = found.lines().filter(|line| !line.starts_with('#'));
        keys.extend(lines.map(|line| format!("{line}\n")));
    }
    (!keys.is_empty()).then_some(keys)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_server_of_an_ssh_url_is_named_as_in_known_hosts() {
        for (url, expected) in [
            ("git@Git.example:a/b.git", Some("git.example")),
            ("ssh://git@git.example/a", Some("git.example")),
            ("ssh://git.example:22/a", Some("git.example")),
            ("ssh://git@git.example:2222/a", Some("[git.example]:2222")),
            ("ssh://git@[2001:db8::1]/a", Some("2001:db8::1")),
            ("ssh://[2001:db8::1]:23/a", Some("[2001:db8::1]:23")),
            ("https://me@git.example/a", None),
            ("file:///a", None),
        ] {
            assert_eq!(
                ssh_server(&url.parse().unwrap()).as_deref(),
                expected,
                "{url}"
            );
        }
    }
}
