//! The credentials in the Secret that the `secretRef` of a source names.

use std::collections::BTreeMap;

use nico_chart_registry::Client;
use nico_gitops::kustomize::Object;
use nico_gitops::rules::secrets::encryption::is_encrypted;
use nico_gitops::secrecy::{is_stand_in, secret_values};
use nico_gitops::yaml::Node;
use nico_gitops::{Repository, load};
use nico_sops::Keys;

use crate::cluster;
use crate::pins::Pin;

/// Gives the client the Secret of a pin's source, or the reason for having none. Without keys, nothing is decrypted.
pub(crate) fn offer(client: &Client, repository: &Repository, pin: &Pin<'_>, keys: Option<&Keys>) {
    let (Some((namespace, name)), Some(release)) = (&pin.secret, pin.releases.first()) else {
        return;
    };
    let data = match cluster::find(release.graph, ("", "Secret"), namespace, name) {
        None => Err("is not in the repository".to_owned()),
        Some(secret) if is_encrypted(&secret.node) => decrypted(repository, secret, keys),
        Some(secret) => plain(&secret.node),
    };
    client.use_secret(&pin.source, &format!("the Secret {name}"), data);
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

fn decrypted(repository: &Repository, secret: &Object, keys: Option<&Keys>) -> Data {
    let keys = keys.ok_or("is encrypted, and --decrypt was not given")?;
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
