//! The cluster, the folder and the schedule that all controllers use.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;
use sha2::{Digest, Sha256};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::programs::Home;
use crate::api::{Api, collection, items, namespace, text};

pub(super) const REQUESTED_AT: &str = "reconcile.fluxcd.io/requestedAt";
pub(super) const SOURCES: &str = "source.toolkit.fluxcd.io/v1";
pub(super) const KUSTOMIZE: &str = "kustomize.toolkit.fluxcd.io/v1";
pub(super) const HELM: &str = "helm.toolkit.fluxcd.io/v2";

/// The time until what the real controllers retry with a backoff is tried again.
pub(super) const BACKOFF: Duration = Duration::from_secs(2);

pub(super) struct Context {
    pub api: Api,
    pub home: Home,
    /// The URL of the only Git repository that can be reached.
    pub git_url: String,
    /// Host and port of the only registry.
    pub registry: String,
    pub wake: Arc<Notify>,
    /// When the next round is due without any change.
    pub alarm: Option<Instant>,
    /// By uid: what the last reconciliation was for, and when the next one is due.
    pub attempts: BTreeMap<String, (String, Instant)>,
    /// By apiVersion and kind: the resource, and whether it has namespaces.
    pub kinds: BTreeMap<String, (String, bool)>,
}

pub(super) fn sha256(content: &str) -> String {
    hex::encode(Sha256::digest(content))
}

pub(super) fn uid(object: &Value) -> String {
    text(&object["metadata"]["uid"]).to_owned()
}

/// A text, or `default` for none and for an empty one.
pub(super) fn or<'a>(value: &'a Value, default: &'a str) -> &'a str {
    value
        .as_str()
        .filter(|it| !it.is_empty())
        .unwrap_or(default)
}

/// The first of these durations of Go that is set; else five minutes.
pub(super) fn duration(candidates: &[&Value]) -> Duration {
    let parse = |it: &&Value| text(it).parse::<jiff::SignedDuration>().ok();
    let found = candidates.iter().find_map(parse);
    found.map_or(Duration::from_secs(300), jiff::SignedDuration::unsigned_abs)
}

/// The documents of a YAML text, without the empty ones.
pub(super) fn documents(yaml: &str) -> Result<Vec<Value>, String> {
    let options = serde_saphyr::options! { strict_booleans: true, with_snippet: false };
    let mut documents: Vec<Value> =
        serde_saphyr::from_multiple_with_options(yaml, options).map_err(|it| it.to_string())?;
    documents.retain(|document| !document.is_null());
    Ok(documents)
}

/// The message of the API server alone.
pub(super) fn message(error: kube::Error) -> String {
    match error {
        kube::Error::Api(status) => status.message,
        other => other.to_string(),
    }
}

/// Namespace and name of what `object` refers to.
pub(super) fn target<'a>(object: &'a Value, reference: &'a Value) -> (&'a str, &'a str) {
    (
        or(&reference["namespace"], namespace(object)),
        text(&reference["name"]),
    )
}

/// What makes a controller look at an object anew, with `inputs` from elsewhere.
pub(super) fn occasion(object: &Value, inputs: &str) -> String {
    let metadata = &object["metadata"];
    let (generation, requested) = (
        &metadata["generation"],
        &metadata["annotations"][REQUESTED_AT],
    );
    format!("{generation} {requested} {inputs}")
}

impl Context {
    pub(super) fn wake_at(&mut self, time: Instant) {
        self.alarm = Some(self.alarm.map_or(time, |alarm| alarm.min(time)));
    }

    pub(super) fn is_due(&mut self, object: &Value, inputs: &str) -> bool {
        match self.attempts.get(&uid(object)) {
            Some((last, due)) if *last == occasion(object, inputs) && *due > Instant::now() => {
                self.wake_at(*due);
                false
            }
            _ => true,
        }
    }

    /// Notes a reconciliation, which is repeated after `pause` if nothing changes.
    pub(super) fn rest(&mut self, object: &Value, inputs: &str, pause: Duration) {
        let due = Instant::now() + pause;
        self.attempts
            .insert(uid(object), (occasion(object, inputs), due));
        self.wake_at(due);
    }

    /// The folder with the content of an artifact.
    pub(super) fn artifact(&self, digest: &str) -> PathBuf {
        let name = digest.replace(|it: char| !it.is_ascii_alphanumeric(), "-");
        self.home.0.join(format!("artifact-{name}"))
    }

    /// Makes a folder the content of an artifact, unless that has one.
    pub(super) fn store(&self, folder: &Path, digest: &str) -> Result<(), String> {
        let place = self.artifact(digest);
        match place.exists() {
            true => Ok(()),
            false => std::fs::rename(folder, place).map_err(|it| it.to_string()),
        }
    }

    /// A folder that is removed when it is dropped.
    pub(super) fn scratch(&self) -> Result<tempfile::TempDir, String> {
        tempfile::tempdir_in(&self.home.0).map_err(|it| it.to_string())
    }

    /// The path of an object; the namespace counts only if its kind has namespaces.
    pub(super) async fn path(
        &mut self,
        version: &str,
        kind: &str,
        (namespace, name): (&str, &str),
    ) -> Result<String, String> {
        let prefix = if version == "v1" { "api" } else { "apis" };
        let (prefix, key) = (format!("{prefix}/{version}"), format!("{version} {kind}"));
        if !self.kinds.contains_key(&key) {
            let served = self.api.get(&format!("/{prefix}")).await.map_err(message)?;
            for it in items(&served.unwrap_or_default()["resources"]) {
                let (kind, resource) = (text(&it["kind"]), text(&it["name"]));
                if !resource.contains('/') {
                    let known = (resource.to_owned(), it["namespaced"] == true);
                    self.kinds.insert(format!("{version} {kind}"), known);
                }
            }
        }
        let unknown = || format!("no matches for kind {kind:?} in version {version:?}");
        let (resource, is_namespaced) = self.kinds.get(&key).ok_or_else(unknown)?;
        if *is_namespaced && namespace.is_empty() {
            return Err("namespace not specified".to_owned());
        }
        let namespace = if *is_namespaced { namespace } else { "" };
        Ok(format!(
            "{}/{name}",
            collection(&prefix, namespace, resource)
        ))
    }

    pub(super) async fn find(
        &mut self,
        version: &str,
        kind: &str,
        key: (&str, &str),
    ) -> Result<Option<Value>, String> {
        let path = self.path(version, kind, key).await?;
        self.api.get(&path).await.map_err(message)
    }

    /// As [`Self::find`], for an object that must be there.
    pub(super) async fn get(
        &mut self,
        version: &str,
        kind: &str,
        key: (&str, &str),
    ) -> Result<Value, String> {
        let group = version.split_once('/').map(|it| format!(".{}", it.0));
        let missing = format!("{kind}{} {:?} not found", group.unwrap_or_default(), key.1);
        self.find(version, kind, key).await?.ok_or(missing)
    }

    /// The data of a Secret or a ConfigMap.
    pub(super) async fn data(
        &mut self,
        kind: &str,
        key: (&str, &str),
    ) -> Result<BTreeMap<String, String>, String> {
        let missing = || format!("{}s {:?} not found", kind.to_lowercase(), key.1);
        let object = self.find("v1", kind, key).await?.ok_or_else(missing)?;
        let decode = |value: &Value| match kind {
            "Secret" => {
                let bytes = BASE64_STANDARD.decode(text(value)).unwrap_or_default();
                String::from_utf8_lossy(&bytes).into_owned()
            }
            _ => text(value).to_owned(),
        };
        let data = object["data"].as_object().into_iter().flatten();
        Ok(data
            .map(|(key, value)| (key.clone(), decode(value)))
            .collect())
    }
}
