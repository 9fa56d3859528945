//! The settings and the kubeconfig of a cluster that a KubernetesCluster has made.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client};
use nico_api::KubernetesCluster;
use nico_api::names::CommitId;
use nico_git::Credentials;
use nico_runtime::causes;
use nico_runtime::kubeconfig::CheckedKubeconfig;

use crate::error::Error;
use crate::settings::{Mirror, Settings, ask_remote};

/// Options of the command line. Each takes the place of its field of `spec.flux`.
#[derive(Clone, Debug, Default)]
pub struct Overrides {
    /// The repository.
    pub url: Option<String>,
    /// A branch, or a full name.
    pub reference: Option<String>,
    /// The folder with the first applications.
    pub path: Option<String>,
    /// The version of Flux.
    pub version: Option<String>,
    /// A file with a private key of SSH.
    pub deploy_key: Option<PathBuf>,
    /// A file with the keys of the Git server.
    pub known_hosts: Option<PathBuf>,
    /// A file with a token for HTTPS.
    pub token: Option<PathBuf>,
    /// A file with age keys.
    pub age_key: Option<PathBuf>,
    /// Another place for the two charts.
    pub mirror: Option<Mirror>,
}

/// The settings of a KubernetesCluster in the cluster of the operator, and the kubeconfig of the cluster that it has
/// made. The operator's own credentials for Git are not read, unless `spec.flux` names their Secret.
///
/// # Errors
/// If a setting is missing, or an object or a file cannot be read. [`Error::NoKubeconfig`] only if all else is there.
pub async fn read(
    management: Client,
    namespace: &str,
    name: &str,
    overrides: &Overrides,
) -> Result<(Settings, String), Error> {
    let what = format!("KubernetesCluster {namespace}/{name}");
    let clusters: Api<KubernetesCluster> = Api::namespaced(management.clone(), namespace);
    let cluster = clusters
        .get_opt(name)
        .await
        .map_err(|error| unread(&what, &error))?;
    let cluster = cluster.ok_or_else(|| Error::Invalid(format!("cannot find {what}")))?;
    let secrets: Api<Secret> = Api::namespaced(management, namespace);
    let flux = cluster.spec.flux.clone().unwrap_or_default();
    let either = |one: &Option<String>, other: &Option<String>| {
        [one, other]
            .into_iter()
            .flatten()
            .find(|it| !it.is_empty())
            .cloned()
    };
    let missing = |field: &str| {
        Error::Invalid(format!(
            "{what} has no spec.flux.{field}, and it was not passed as an option"
        ))
    };
    let path = either(&overrides.path, &Some(flux.path)).ok_or_else(|| missing("path"))?;
    let own_url = either(&overrides.url, &flux.git_repo);
    let named = flux.credentials_ref.as_ref().map(|it| it.name.as_str());
    let mut settings = Settings {
        path,
        url: either(&own_url, &cluster.spec.git_repo).ok_or_else(|| missing("gitRepo"))?,
        reference: either(&overrides.reference, &flux.reference),
        version: either(&overrides.version, &flux.version),
        credentials: credentials(&secrets, named, overrides).await?,
        age_keys: match (&overrides.age_key, &flux.decryption_ref) {
            (Some(file), _) => BTreeMap::from([("age.agekey".to_owned(), age_key(file)?)]),
            (None, Some(reference)) => age_keys(&secrets, &reference.name).await?,
            (None, None) => BTreeMap::new(),
        },
        mirror: overrides.mirror.clone(),
    };
    if settings.reference.is_none() && own_url.is_none() {
        settings.reference = match either(&None, &cluster.spec.reference) {
            // The cluster's may be a tag.
            Some(short) if !short.starts_with("refs/") && short.parse::<CommitId>().is_err() => {
                Some(
                    ask_remote(&settings, Some(&short))
                        .await
                        .map_err(Error::Invalid)?,
                )
            }
            other => other,
        };
    }
    let published = match cluster.status.and_then(|it| it.kubeconfig_secret) {
        Some(secret) => secrets
            .get_opt(&secret)
            .await
            .map_err(|error| unread(&format!("Secret {secret}"), &error))?,
        None => None,
    };
    let kubeconfig =
        published.and_then(|it| String::from_utf8(it.data?.remove("kubeconfig")?.0).ok());
    let name = name.to_owned();
    let checked = CheckedKubeconfig::parse(&kubeconfig.ok_or(Error::NoKubeconfig { name })?)
        .map_err(|why| Error::Invalid(format!("cannot use the kubeconfig of {what}: {why}")))?;
    Ok((settings, checked.text()))
}

async fn credentials(
    secrets: &Api<Secret>,
    named: Option<&str>,
    overrides: &Overrides,
) -> Result<Credentials, Error> {
    let invalid = |message: &str| Err(Error::Invalid(message.to_owned()));
    let given_hosts = overrides.known_hosts.as_deref().map(text_of).transpose()?;
    let is_whole =
        overrides.token.is_some() || overrides.deploy_key.is_some() && given_hosts.is_some();
    let mut credentials = match named.filter(|_| !is_whole) {
        Some(name) => {
            let secret = secret(secrets, name, "credentialsRef").await?;
            Credentials::from_secret(&secret).map_err(|error| Error::Invalid(error.to_string()))?
        }
        None => Credentials::Anonymous,
    };
    match (&overrides.token, &overrides.deploy_key) {
        (Some(_), Some(_)) => return invalid("specify a token or a deploy key, not both"),
        (Some(file), None) => credentials = Credentials::Token(text_of(file)?.trim().to_owned()),
        (None, Some(file)) => {
            credentials = Credentials::Key {
                private_key: text_of(file)?,
                known_hosts: match credentials {
                    Credentials::Key { known_hosts, .. } => known_hosts,
                    _ => None,
                },
            };
        }
        (None, None) => {}
    }
    match (&mut credentials, given_hosts) {
        (Credentials::Key { known_hosts, .. }, Some(given)) => *known_hosts = Some(given),
        (_, Some(_)) => return invalid("known_hosts can only be used with a deploy key"),
        (_, None) => {}
    }
    Ok(credentials)
}

fn age_key(file: &Path) -> Result<String, Error> {
    let text = text_of(file)?;
    match nico_sops::Identity::parse(&text) {
        Ok(_) => Ok(text),
        Err(error) => Err(unusable(file, &error.to_string())),
    }
}

async fn age_keys(secrets: &Api<Secret>, name: &str) -> Result<BTreeMap<String, String>, Error> {
    let data = secret(secrets, name, "decryptionRef")
        .await?
        .data
        .into_iter()
        .flatten();
    let keys = data.filter(|(key, _)| key.ends_with(".agekey"));
    let keys: BTreeMap<_, _> = keys
        .map(|(key, value)| (key, String::from_utf8_lossy(&value.0).into_owned()))
        .collect();
    if keys.is_empty() {
        return Err(Error::Invalid(format!(
            "the Secret {name} has no key that ends with .agekey"
        )));
    }
    Ok(keys)
}

async fn secret(secrets: &Api<Secret>, name: &str, field: &str) -> Result<Secret, Error> {
    let found = secrets
        .get_opt(name)
        .await
        .map_err(|error| unread(&format!("Secret {name}"), &error))?;
    found.ok_or_else(|| {
        Error::Invalid(format!(
            "cannot find the Secret {name}, which spec.flux.{field} refers to"
        ))
    })
}

fn unread(what: &str, error: &kube::Error) -> Error {
    Error::Api {
        doing: format!("read {what}"),
        code: match error {
            kube::Error::Api(status) => Some(status.code),
            _ => None,
        },
        problem: causes::chain(error),
    }
}

fn unusable(file: &Path, why: &str) -> Error {
    Error::Invalid(format!("cannot use {}: {why}", file.display()))
}

/// The text of a file with a secret, with the line ends of Unix.
fn text_of(path: &Path) -> Result<String, Error> {
    /// A Secret holds no more.
    const MOST_BYTES: u64 = 1024 * 1024;
    let failed = |why: &str| unusable(path, why);
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(MOST_BYTES).read_to_end(&mut bytes));
    if read.map_err(|error| failed(&error.to_string()))? as u64 == MOST_BYTES {
        return Err(failed("it is 1 MiB or larger"));
    }
    let text = nico_yaml::decode(&bytes).map_err(|it| failed(&it.to_string()))?;
    match text.replace("\r\n", "\n").trim() {
        "" => Err(failed("it is empty")),
        text => Ok(format!("{text}\n")),
    }
}
