//! Encoding of stored objects: JSON without a resourceVersion, in the storage version of their
//! kind.

use std::sync::Arc;

use serde::Deserialize;
use serde::ser::{Serialize, SerializeMap, Serializer};
use serde_json::{Map, Value};

use crate::objects;
use crate::registry::Kind;
use crate::registry::custom::CustomResource;
use crate::status::Status;
use nico_apiserver_storage::{Revision, Stored};

/// Turns what is stored into an object of a kind.
///
/// # Errors
/// 500 if the bytes are not a JSON object, or a webhook would have to convert it.
pub(crate) fn decode(kind: &Kind, stored: &Stored) -> Result<Value, Status> {
    let mut object: Value = serde_json::from_slice(&stored.value)
        .map_err(|error| Status::internal(format!("cannot read {}: {error}", stored.key)))?;
    if !object.is_object() || !object["metadata"].is_object() {
        return Err(Status::internal(format!("{} is not an object", stored.key)));
    }
    let stored_version = object["apiVersion"].as_str().unwrap_or_default().to_owned();
    check_conversion(kind, &stored_version, &kind.api_version())?;
    if let Some(custom) = kind.custom() {
        read_from(custom, version_in(&stored_version), &mut object);
    }
    let mut object = objects::from_storage(kind, object);
    object["metadata"]["resourceVersion"] = stored.revision.to_string().into();
    Ok(object)
}

/// Whether an object of a kind can be stored.
///
/// # Errors
/// 500 if a webhook would have to convert it.
pub(crate) fn check_storable(kind: &Kind) -> Result<(), Status> {
    let conversion = kind.custom().and_then(|custom| custom.conversion.as_ref());
    conversion.map_or(Ok(()), |webhook| {
        let storage_version = format!("{}/{}", kind.group, webhook.storage_version);
        check_conversion(kind, &kind.api_version(), &storage_version)
    })
}

/// No webhook is called, so those who need one are told what they are told when it is down.
fn check_conversion(kind: &Kind, from: &str, to: &str) -> Result<(), Status> {
    match kind.custom().and_then(|custom| custom.conversion.as_ref()) {
        Some(webhook) if from != to => Err(Status::failure(format!(
            "conversion webhook for {from}, Kind={} failed: Post \"{}?timeout=30s\": this server \
             calls no webhooks",
            kind.kind, webhook.url
        ))),
        _ => Ok(()),
    }
}

/// Brings a custom resource into the form that it has when it has been stored and is read again.
pub(crate) fn fit_to_schema(kind: &Kind, object: &mut Value) {
    if let Some(custom) = kind.custom() {
        read_from(custom, &custom.storage_version, object);
    }
}

/// Leaves of a custom resource what the schema of the version describes in which it is stored, with
/// the defaults of that version, and of this what its own schema describes.
fn read_from(custom: &CustomResource, stored_version: &str, object: &mut Value) {
    let stored = custom.shared.schemas.get(stored_version);
    if let Some(schema) = stored {
        schema.prune(object);
        schema.apply_defaults(object);
    }
    if let Some(own) = &custom.schema
        && stored.is_none_or(|stored| !Arc::ptr_eq(stored, own))
    {
        own.prune(object);
    }
}

/// Whether an object is stored in the version in which its kind is stored now. If not, even a write
/// that changes nothing else is done, so that the old version can go one day.
pub(crate) fn is_in_storage_version(kind: &Kind, stored: &Stored) -> bool {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Versioned {
        api_version: String,
    }
    let Some(custom) = kind.custom() else {
        return true;
    };
    serde_json::from_slice(&stored.value)
        .is_ok_and(|object: Versioned| version_in(&object.api_version) == custom.storage_version)
}

/// `v1` of `example.com/v1`.
fn version_in(api_version: &str) -> &str {
    api_version
        .rsplit_once('/')
        .map_or(api_version, |(_, version)| version)
}

/// Turns an object into what is stored.
pub(crate) fn encode(kind: &Kind, object: &Value) -> bytes::Bytes {
    let object = objects::to_storage(kind, object);
    // A copy of just its length: what it was written to is larger.
    bytes::Bytes::copy_from_slice(&write_json(&Unversioned(&object)))
}

/// An object or a part of one as text. Most have room in what is taken at first, so that it need
/// not grow, and be copied, again and again.
pub(crate) fn write_json(value: &impl Serialize) -> Vec<u8> {
    let mut text = Vec::with_capacity(4096);
    serde_json::to_writer(&mut text, value).expect("a JSON value can be written");
    text
}

/// The fields that say what an object is. They are stored before all others, so that a [`Copier`]
/// knows where the metadata begins.
const HEAD: [&str; 3] = ["kind", "apiVersion", "metadata"];

/// An object, written without its resourceVersion.
struct Unversioned<'a>(&'a Value);

impl Serialize for Unversioned<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Value::Object(fields) = self.0 else {
            return self.0.serialize(serializer);
        };
        let mut map = serializer.serialize_map(None)?;
        let head = HEAD.iter().filter_map(|name| fields.get_key_value(*name));
        let rest = fields.iter();
        let rest = rest.filter(|(name, _)| !HEAD.contains(&name.as_str()));
        for (name, value) in head.chain(rest) {
            match value {
                Value::Object(metadata) if name == "metadata" => {
                    map.serialize_entry(name, &UnversionedMetadata(metadata))?;
                }
                value => map.serialize_entry(name, value)?,
            }
        }
        map.end()
    }
}

struct UnversionedMetadata<'a>(&'a Map<String, Value>);

impl Serialize for UnversionedMetadata<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().filter(|(name, _)| *name != "resourceVersion"))
    }
}

/// Shows objects of a kind without reading them: most are stored as they are shown, but for their
/// resourceVersion.
#[derive(Debug)]
pub(crate) struct Copier {
    /// How the text of such an object begins, up to its first metadata. None for custom resources:
    /// their schemas may have changed since they were written.
    beginning: Option<String>,
}

impl Copier {
    /// For objects of a kind.
    pub(crate) fn new(kind: &Kind) -> Self {
        let beginning = format!(
            r#"{{"kind":"{}","apiVersion":"{}","metadata":{{"#,
            kind.kind,
            kind.api_version()
        );
        Self {
            beginning: kind.custom().is_none().then_some(beginning),
        }
    }

    /// The text of an object as it is shown; none if it has to be [decoded](decode).
    pub(crate) fn copy(&self, stored: &[u8], revision: Revision) -> Option<Vec<u8>> {
        let beginning = self.beginning.as_ref()?.as_bytes();
        let rest = stored.strip_prefix(beginning)?;
        let version = format!(r#""resourceVersion":"{revision}","#);
        let has_metadata = rest.starts_with(b"\"");
        has_metadata.then(|| [beginning, version.as_bytes(), rest].concat())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::registry::Registry;

    #[test]
    fn an_object_is_stored_without_its_version() {
        let kind = Registry::new().find("", "v1", "configmaps").unwrap();
        let object = json!({
            "metadata": {"name": "a", "resourceVersion": "7", "uid": "u"},
            "data": {"resourceVersion": "stays"},
        });
        let expected = r#"{"metadata":{"name":"a","uid":"u"},"data":{"resourceVersion":"stays"}}"#;
        assert_eq!(encode(&kind, &object), expected);
    }

    #[test]
    fn what_is_copied_is_what_would_be_decoded() {
        let registry = Registry::new();
        registry.serve("", &definition("v1"));
        for (group, version, plural, kind, is_copied) in [
            ("", "v1", "configmaps", "ConfigMap", true),
            ("apps", "v1", "deployments", "Deployment", true),
            // Stored as events of the core group.
            ("events.k8s.io", "v1", "events", "Event", false),
            ("example.com", "v1", "things", "Thing", false),
        ] {
            let served = registry.find(group, version, plural).unwrap();
            let object = json!({
                "spec": {"metadata": {"a": "b"}},
                "metadata": {"name": "a", "resourceVersion": "7"},
                "apiVersion": served.api_version(),
                "kind": kind,
            });
            let stored = Stored {
                key: "".into(),
                value: encode(&served, &object),
                revision: 8,
            };
            let copy = Copier::new(&served).copy(&stored.value, stored.revision);
            assert_eq!(copy.is_some(), is_copied, "{kind}");
            if let Some(copy) = copy {
                let copy: Value = serde_json::from_slice(&copy).unwrap();
                assert_eq!(copy, decode(&served, &stored).unwrap());
            }
        }
    }

    /// `things.example.com` in two versions, with the fields of their specs.
    fn definition(storage: &str) -> Value {
        let version = |name: &str, fields: Value| {
            let spec = json!({"type": "object", "properties": fields});
            json!({"name": name, "served": true, "storage": name == storage, "schema": {
                "openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}})
        };
        let text = json!({"type": "string"});
        let new = json!({"type": "string", "default": "new"});
        json!({"spec": {
            "group": "example.com", "scope": "Namespaced",
            "names": {"plural": "things", "kind": "Thing"},
            "versions": [version("v1", json!({"a": text, "b": text})),
                         version("v2", json!({"a": text, "n": new}))],
        }})
    }

    #[test]
    fn custom_resources_are_read_with_the_schema_of_the_version_that_they_were_stored_in() {
        let registry = Registry::new();
        let find = |version| registry.find("example.com", version, "things").unwrap();
        registry.serve("", &definition("v1"));
        let written = json!({"apiVersion": "example.com/v2", "metadata": {}, "spec": {"a": "1"}});
        assert!(encode(&find("v2"), &written).starts_with(br#"{"apiVersion":"example.com/v1""#));
        let written =
            json!({"apiVersion": "example.com/v1", "metadata": {}, "spec": {"a": "1", "b": "2"}});
        let stored = Stored {
            key: "".into(),
            value: encode(&find("v1"), &written),
            revision: 1,
        };
        assert!(is_in_storage_version(&find("v2"), &stored));

        registry.serve("", &definition("v2"));
        assert!(!is_in_storage_version(&find("v2"), &stored));
        for (version, spec) in [
            ("v1", json!({"a": "1", "b": "2"})),
            ("v2", json!({"a": "1"})),
        ] {
            let read = decode(&find(version), &stored).unwrap();
            assert_eq!(read["spec"], spec, "{version}");
        }
    }
}
