//! Decides which objects a commit may contain, and turns manifests into desired objects. No I/O.
//!
//! The controller has an administrator's rights, so these rules are what keeps a commit from changing access to the
//! server, NICO's own Secrets, or the sync itself.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use kube::ResourceExt;
use nico_api::names::CommitId;
use nico_api::{GitSync, labels};
use nico_cluster_plan::naming;
use nico_validation::invalid_fields;
use nico_yaml::{Manifest, Origin};
use serde_json::{Value, json};

use crate::flake_source::{self, Defaults};
use crate::object::{self, Key, Kind, Objects};

/// Metadata that the API server and the controllers write. An exported manifest contains it.
const SERVER_METADATA: [&str; 10] = [
    "creationTimestamp",
    "deletionGracePeriodSeconds",
    "deletionTimestamp",
    "finalizers",
    "generation",
    "managedFields",
    "ownerReferences",
    "resourceVersion",
    "selfLink",
    "uid",
];

/// Labels and annotations that controllers and commands write.
const RESERVED: [&str; 16] = [
    labels::ADOPTION_CONFIRMED,
    labels::APPROVED_INCARNATION,
    labels::APPROVED_SETTINGS,
    labels::CLUSTER,
    labels::CLUSTER_UID,
    labels::COPY_OF,
    labels::OVERRIDE,
    labels::RECONCILE_AT,
    labels::RESTART,
    labels::ROLE,
    labels::ROLLBACK,
    labels::SYNC,
    labels::SYNCED_COMMIT,
    labels::SYNCED_FIELDS,
    labels::ORIGINAL_UID,
    "kubectl.kubernetes.io/last-applied-configuration",
];

/// An object as Git describes it.
pub(crate) struct Desired {
    pub(crate) origin: Origin,
    pub(crate) object: Value,
}

/// An error in a manifest.
pub(crate) struct Violation {
    /// The start of the object.
    pub(crate) origin: Origin,
    /// The path of the field, or an empty string for the whole object.
    pub(crate) field: String,
    pub(crate) message: String,
}

/// The inputs of the rules, other than the manifests.
pub(crate) struct Rules<'a> {
    pub(crate) sync: &'a GitSync,
    pub(crate) live: &'a Arc<Objects>,
    pub(crate) commit: &'a CommitId,
    pub(crate) defaults: Defaults<'a>,
}

/// The path of a field, and the reason why it is refused.
type Refusal = (String, String);

impl Rules<'_> {
    /// Returns the desired objects, and the first violation of each manifest that is refused.
    pub(crate) fn admit(
        &self,
        manifests: Vec<Manifest>,
    ) -> (BTreeMap<Key, Desired>, Vec<Violation>) {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let new = manifests
            .iter()
            .filter(|it| it.object["kind"] == "KubernetesCluster");
        let existing = self
            .live
            .keys()
            .filter(|it| it.kind == Kind::KubernetesCluster);
        let clusters = Vec::from_iter(
            (new.map(|it| text(&it.object["metadata"]["name"])))
                .chain(existing.map(|it| it.name.clone())),
        );
        let (mut desired, mut violations) = (BTreeMap::<Key, Desired>::new(), Vec::new());
        for Manifest { origin, mut object } in manifests {
            let (kind, name) = (text(&object["kind"]), text(&object["metadata"]["name"]));
            // The GitSync's own namespace exists already.
            if kind == "Namespace" && Some(&name) == self.sync.metadata.namespace.as_ref() {
                continue;
            }
            let admitted = self
                .check(&kind, &name, &mut object, &clusters)
                .and_then(|key| match desired.get(&key) {
                    Some(first) => refuse(
                        "metadata.name",
                        format!("it is also defined at {}; remove one", first.origin),
                    ),
                    None => Ok(key),
                });
            match admitted {
                Ok(key) => drop(desired.insert(key, Desired { origin, object })),
                Err((field, problem)) => violations.push(Violation {
                    origin,
                    field,
                    message: format!("{kind}/{name}: {problem}"),
                }),
            }
        }
        (desired, violations)
    }

    fn check(
        &self,
        kind: &str,
        name: &str,
        object: &mut Value,
        clusters: &[String],
    ) -> Result<Key, Refusal> {
        let Some(kind) = Kind::parse(kind) else {
            return refuse(
                "kind",
                "only Machine, KubernetesCluster, NixosConfiguration and Secret can be synced; \
                 move the manifest out of this directory",
            );
        };
        let version = kind.resource().api_version;
        if object["apiVersion"] != version {
            return refuse("apiVersion", format!("apiVersion must be {version}"));
        }
        // The name becomes part of a URL before the API server can check it.
        if name.parse::<nico_api::names::MachineName>().is_err() {
            return refuse(
                "metadata.name",
                "the name must consist of lowercase letters, digits, '-' and '.'",
            );
        }
        let namespace = self.sync.namespace().unwrap_or_default();
        let own = &object["metadata"]["namespace"];
        if !own.is_null() && *own != "" && *own != namespace {
            return refuse(
                "metadata.namespace",
                format!(
                    "this sync writes only to the namespace {namespace}; change or remove metadata.namespace"
                ),
            );
        }
        let key = Key::new(kind, name);
        let live = self.live.get(&key);
        if let Some(other) = live
            .and_then(object::manager)
            .filter(|it| *it != self.sync.name_any())
        {
            return refuse(
                "metadata.name",
                format!(
                    "the GitSync {other} manages it; remove it from that directory, then run \
                 `nico sync release {key} --name {other}`"
                ),
            );
        }
        clean(object, kind);
        object["metadata"]["namespace"] = namespace.into();
        object["metadata"]["labels"][labels::SYNC] = self.sync.name_any().into();
        match (kind, live.and_then(object::cluster)) {
            (Kind::Secret, _) => self.check_secret(name, object, live, clusters)?,
            (Kind::NixosConfiguration, Some(cluster)) => {
                return refuse(
                    "metadata.name",
                    format!("it belongs to the cluster {cluster}; remove the manifest"),
                );
            }
            _ => self.check_spec(kind, object)?,
        }
        Ok(key)
    }

    fn check_spec(&self, kind: Kind, object: &mut Value) -> Result<(), Refusal> {
        if !object["spec"].is_object() {
            return refuse("spec", "spec is missing or is not a map");
        }
        if let Some(invalid) = invalid_fields(object).into_iter().next() {
            return Err(invalid);
        }
        let sync = &self.sync.spec;
        let keys = [
            sync.decryption.as_ref().map(|it| &it.secret_ref),
            sync.webhook.as_ref().map(|it| &it.secret_ref),
        ];
        for (field, name) in object::secret_references(&object["spec"]) {
            // The operator never reads `spec.flux`.
            if keys.iter().flatten().any(|it| it.name == name) && !field.starts_with("spec.flux.") {
                return refuse(
                    &field,
                    format!("the Secret {name} belongs to the sync and cannot be used here"),
                );
            }
        }
        if !kind.has_flake() {
            return Ok(());
        }
        let spec = object["spec"].clone();
        let is_synced = flake_source::is_synced(&spec, sync, self.defaults);
        if is_synced {
            object["metadata"]["annotations"][labels::SYNCED_COMMIT] = self.commit.as_str().into();
        }
        match flake_source::moving_field(&spec, is_synced) {
            Some(field) if sync.verify.is_some() => refuse(
                field,
                format!(
                    "commits must be signed, but its flake would be deployed without a signature check; use gitRepo {} \
                 and ref {}, or name a full commit hash in {field}",
                    sync.git_repo, sync.reference
                ),
            ),
            _ => Ok(()),
        }
    }

    fn check_secret(
        &self,
        name: &str,
        secret: &mut Value,
        live: Option<&Value>,
        clusters: &[String],
    ) -> Result<(), Refusal> {
        merge_string_data(secret)?;
        if secret["type"].is_null() {
            secret["type"] = "Opaque".into();
        }
        if secret["type"] == "kubernetes.io/service-account-token" {
            return refuse(
                "type",
                "a ServiceAccount token would grant access to the server; remove the manifest",
            );
        }
        let spec = json!(self.sync.spec);
        if object::secret_references(&spec)
            .iter()
            .any(|(_, own)| *own == name)
        {
            return refuse(
                "metadata.name",
                "the sync itself depends on this Secret, so a commit cannot change it; \
                 remove the manifest",
            );
        }
        // Users may provide a cluster's join token. One that NICO has generated is taken over only if it is unchanged.
        let is_join_token = clusters
            .iter()
            .any(|cluster| naming::join_token(cluster) == name);
        let belongs_to_cluster = live.is_some_and(|live| {
            let is_provided = object::manager(live).is_some() || live["data"] == secret["data"];
            object::cluster(live).is_some() && !(is_join_token && is_provided)
        });
        if belongs_to_cluster
            || name == nico_enrolment::KEY_SECRET
            || name == nico_ssh::KNOWN_HOSTS_SECRET
            || clusters
                .iter()
                .any(|cluster| naming::kubeconfig(cluster) == name)
        {
            return refuse(
                "metadata.name",
                "NICO manages the Secret with this name; rename it or remove the manifest",
            );
        }
        Ok(())
    }
}

fn refuse<T>(field: &str, problem: impl Into<String>) -> Result<T, Refusal> {
    Err((field.to_owned(), problem.into()))
}

const MAX_EMPTY_FIELDS: usize = 20;

/// Removes null values, the status, and the metadata that Git cannot set. An annotation records the nulls of the spec.
fn clean(object: &mut Value, kind: Kind) {
    let string_maps = [
        "/metadata/labels",
        "/metadata/annotations",
        "/data",
        "/stringData",
    ];
    for pointer in &string_maps[..if kind == Kind::Secret { 4 } else { 2 }] {
        let Some(map) = object.pointer_mut(pointer).and_then(Value::as_object_mut) else {
            continue;
        };
        map.retain(|name, _| !RESERVED.contains(&name.as_str()));
        // Kubernetes decodes a null string as an empty one.
        map.values_mut()
            .filter(|it| it.is_null())
            .for_each(|it| *it = json!(""));
    }
    for field in SERVER_METADATA {
        object["metadata"][field] = Value::Null;
    }
    object["status"] = Value::Null;
    let mut empty = vec![];
    remove_nulls(object, "", &mut empty);
    let empty = Vec::from_iter(
        empty
            .iter()
            .filter_map(|it| it.strip_prefix(".spec."))
            .take(MAX_EMPTY_FIELDS),
    );
    if !empty.is_empty()
        && object["metadata"]
            .get("annotations")
            .is_none_or(Value::is_object)
    {
        object["metadata"]["annotations"][labels::SYNCED_FIELDS] =
            json!({"empty": empty}).to_string().into();
    }
}

fn remove_nulls(value: &mut Value, path: &str, removed: &mut Vec<String>) {
    match value {
        Value::Object(fields) => fields.retain(|name, field| {
            let path = format!("{path}.{name}");
            remove_nulls(field, &path, removed);
            removed.extend(field.is_null().then_some(path));
            !field.is_null()
        }),
        Value::Array(items) => {
            for (index, item) in items.iter_mut().enumerate() {
                remove_nulls(item, &format!("{path}[{index}]"), removed);
            }
        }
        _ => {}
    }
}

/// Moves `stringData` into `data`, so that a key that is removed from Git is removed from the Secret.
fn merge_string_data(secret: &mut Value) -> Result<(), Refusal> {
    for (key, value) in secret
        .get_mut("data")
        .and_then(Value::as_object_mut)
        .into_iter()
        .flatten()
    {
        let text = value.as_str().unwrap_or_default().replace(['\r', '\n'], "");
        if BASE64_STANDARD.decode(&text).is_err() {
            return refuse(
                &format!("data.{key}"),
                format!("data.{key} is not base64; use stringData for plain text"),
            );
        }
        *value = text.into();
    }
    let texts = secret
        .as_object_mut()
        .and_then(|it| it.shift_remove("stringData"))
        .unwrap_or_default();
    for (key, text) in texts.as_object().into_iter().flatten() {
        secret["data"][key] = BASE64_STANDARD
            .encode(text.as_str().unwrap_or_default())
            .into();
    }
    Ok(())
}
