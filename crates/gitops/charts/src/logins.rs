//! The credentials and certificates in the Secrets that a source names in `secretRef` and `certSecretRef`.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use nico_chart_registry::{Client, Source};
use nico_gitops::graph::Graph;
use nico_gitops::kustomize::Object;
use nico_gitops::render::SecretRefs;
use nico_gitops::rules::secrets::encryption::is_encrypted;
use nico_gitops::secrecy::{is_stand_in, secret_values};
use nico_gitops::yaml::Node;
use nico_gitops::{Repository, load};
use nico_sops::Keys;

use crate::cluster;

/// Access to the Secrets of sources.
///
/// The user must allow it, because a pull request can change the URL of a source and keep its references. That also
/// holds for a Secret in plain text, which may be untracked or decrypted by a Git filter.
pub struct Logins {
    /// The user's SOPS keys; none if no Secret may be used.
    keys: Option<Keys>,
}

impl Logins {
    /// Access for the repository at `root`. Unless it is allowed, a source that needs its Secret fails with that
    /// reason.
    pub fn new(root: &Path, is_allowed: bool) -> Self {
        let keys = is_allowed.then(|| Keys::for_repository(root));
        Self { keys }
    }

    /// Gives the client the Secrets of a source, or the reasons for having none.
    pub(crate) fn offer(
        &self,
        client: &Client,
        repository: &Repository,
        graph: &Graph,
        source: &Source,
        secrets: &SecretRefs,
    ) {
        let data = |name: &str| -> Data {
            let secret = cluster::find(graph, ("", "Secret"), &secrets.namespace, name);
            let secret = secret.ok_or("is not in the repository")?;
            let keys = self.keys.as_ref();
            let keys = keys.ok_or("is only used with --use-secrets")?;
            match is_encrypted(&secret.node) {
                true => decrypted(repository, secret, keys),
                false => plain(&secret.node),
            }
        };
        if let Some(name) = &secrets.login {
            client.use_secret(source, &format!("the Secret {name}"), data(name));
        }
        if let Some(name) = &secrets.certificates {
            client.use_certificates(source, &format!("the Secret {name}"), data(name));
        }
    }
}

impl fmt::Debug for Logins {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Logins").finish_non_exhaustive()
    }
}

type Data = Result<BTreeMap<String, String>, String>;

fn values(secret: &Node) -> BTreeMap<String, String> {
    let fields = ["data", "stringData"].into_iter();
    let values = fields
        .filter_map(|key| secret.field(key))
        .flat_map(secret_values);
    values.map(|(key, text)| (key.to_owned(), text)).collect()
}

fn plain(secret: &Node) -> Data {
    let values = values(secret);
    match values.values().any(|text| is_stand_in(text)) {
        true => Err("has placeholders instead of values".to_owned()),
        false => Ok(values),
    }
}

fn decrypted(repository: &Repository, secret: &Object, keys: &Keys) -> Data {
    let file = secret.node.at.file;
    let source = repository.sources.get(file);
    let documents = nico_sops::decrypt(&source.text, &source.path, keys)
        .map_err(|error| format!("cannot be decrypted: {error}"))?;
    let mut documents = documents.into_iter().flatten();
    let own = documents
        .find(|it| it["kind"] == "Secret" && it["metadata"]["name"] == secret.written_name());
    let own = own.and_then(|json| load::parse(file, &json.to_string()).documents.pop());
    own.as_ref()
        .map(values)
        .ok_or_else(|| format!("is not among the documents of {}", source.path))
}
