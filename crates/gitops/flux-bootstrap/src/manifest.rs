//! Objects that are applied without Helm, and their comparison with those of a cluster. Pure.

use std::fmt;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Map, Value, json};

/// The field manager. kustomize-controller takes over the fields of all managers that begin with `kubectl`; those
/// of any other would stay when they are removed from Git.
pub(crate) const MANAGER: &str = "kubectl-nico";

/// An object as it is applied. It has no `Debug`: it may be a Secret.
#[derive(Clone)]
pub(crate) struct Manifest(pub Value);

impl Manifest {
    /// A Namespace with the labels and annotations of `metadata`.
    pub(crate) fn namespace_of(name: &str, metadata: &Value) -> Self {
        Self::core("Namespace", name, metadata)
    }

    /// A Secret with these keys and values.
    pub(crate) fn secret_of(namespace: &str, name: &str, entries: &[(&str, &str)]) -> Self {
        let mut secret = Self::core("Secret", name, &Value::Null);
        secret.0["metadata"]["namespace"] = namespace.into();
        for (key, text) in entries {
            secret.0["data"][*key] = BASE64_STANDARD.encode(text).into();
        }
        secret
    }

    /// A Secret as a file has it, with `stringData` turned into `data`: server-side apply cannot remove a key that
    /// came by the former. The error names a key, never a value.
    pub(crate) fn written_secret(written: &Value, default_namespace: &str) -> Result<Self, String> {
        let metadata = &written["metadata"];
        let name = metadata["name"].as_str().ok_or("the Secret has no name")?;
        let mut secret = Self::core("Secret", name, metadata);
        let namespace = metadata["namespace"].as_str().unwrap_or(default_namespace);
        secret.0["metadata"]["namespace"] = namespace.into();
        for field in ["type", "immutable"] {
            if !written[field].is_null() {
                secret.0[field] = written[field].clone();
            }
        }
        for field in ["data", "stringData"] {
            for (key, value) in entries(&written[field]) {
                let text = value
                    .as_str()
                    .ok_or_else(|| format!("{field}.{key} is not a string; quote it"))?;
                let bytes = match field {
                    "data" => BASE64_STANDARD
                        .decode(text.replace(['\r', '\n'], ""))
                        .map_err(|_| {
                            format!("data.{key} is not Base64; use stringData for text")
                        })?,
                    _ => text.as_bytes().to_vec(),
                };
                secret.0["data"][key] = BASE64_STANDARD.encode(bytes).into();
            }
        }
        Ok(secret)
    }

    fn core(kind: &str, name: &str, metadata: &Value) -> Self {
        let mut object = json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name}});
        for field in ["labels", "annotations"] {
            if metadata[field].is_object() {
                object["metadata"][field] = metadata[field].clone();
            }
        }
        Self(object)
    }

    pub(crate) fn kind(&self) -> &str {
        self.0["kind"].as_str().unwrap_or_default()
    }

    pub(crate) fn name(&self) -> &str {
        self.0["metadata"]["name"].as_str().unwrap_or_default()
    }

    pub(crate) fn namespace(&self) -> Option<&str> {
        self.0["metadata"]["namespace"].as_str()
    }

    /// `NAMESPACE/NAME`, or the name alone.
    pub(crate) fn full_name(&self) -> String {
        match self.namespace() {
            Some(namespace) => format!("{namespace}/{}", self.name()),
            None => self.name().to_owned(),
        }
    }

    /// A value of a Secret.
    pub(crate) fn text(&self, key: &str) -> Option<String> {
        let bytes = BASE64_STANDARD.decode(self.0["data"][key].as_str()?).ok()?;
        String::from_utf8(bytes).ok()
    }

    /// The values of a Secret, without those that are public by their nature.
    pub(crate) fn confidential(&self) -> Vec<String> {
        let keys = entries(&self.0["data"]).map(|(key, _)| key.as_str());
        let keys = keys.filter(|key| !matches!(*key, "known_hosts" | "identity.pub" | "username"));
        keys.filter_map(|key| self.text(key)).collect()
    }

    /// The fields that applying would change in a Namespace or Secret. None in one that Flux applies, since the
    /// remote may be ahead of the folder; but Flux cannot mend the keys with which it reads the repository.
    pub(crate) fn differences(&self, live: &Value) -> Vec<String> {
        let is_key = |key: &str| {
            key.ends_with(".agekey") || matches!(key, "identity" | "password" | "bearerToken")
        };
        if is_of_flux(live) && !entries(&self.0["data"]).any(|(key, _)| is_key(key)) {
            return Vec::new();
        }
        let mut different = Vec::new();
        for (word, pointer) in [
            ("label", "/metadata/labels"),
            ("annotation", "/metadata/annotations"),
            ("key", "/data"),
        ] {
            let [wanted, there] =
                [&self.0, live].map(|it| it.pointer(pointer).unwrap_or(&Value::Null));
            let changed = entries(wanted).filter(|(key, value)| there[*key] != **value);
            let ours = managers(live).filter(|entry| entry["manager"] == MANAGER);
            let ours =
                ours.filter_map(|entry| entry["fieldsV1"].pointer(&pointer.replace('/', "/f:")));
            let removed = ours
                .flat_map(entries)
                .filter_map(|(key, _)| key.strip_prefix("f:"));
            let removed = removed.filter(|key| wanted[*key].is_null());
            let keys = changed.map(|(key, _)| key.as_str()).chain(removed);
            different.extend(keys.map(|key| format!("{word} {key}")));
        }
        different
    }
}

impl fmt::Display for Manifest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.kind(), self.full_name())
    }
}

/// True if a controller of Flux has applied the object.
pub(crate) fn is_of_flux(live: &Value) -> bool {
    ["kustomize", "helm"].iter().any(|controller| {
        let label = format!("{controller}.toolkit.fluxcd.io/name");
        live["metadata"]["labels"][label].is_string()
            || managers(live).any(|entry| entry["manager"] == format!("{controller}-controller"))
    })
}

fn managers(live: &Value) -> std::slice::Iter<'_, Value> {
    items(&live["metadata"]["managedFields"])
}

/// The items of a list; none of anything else.
pub(crate) fn items(list: &Value) -> std::slice::Iter<'_, Value> {
    list.as_array().map_or(&[][..], Vec::as_slice).iter()
}

/// The fields of an object; none of anything else.
pub(crate) fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flat_map(Map::iter)
}

/// The condition of that type, or null.
pub(crate) fn condition<'a>(object: &'a Value, kind: &str) -> &'a Value {
    let mut conditions = items(&object["status"]["conditions"]);
    conditions
        .find(|it| it["type"] == kind)
        .unwrap_or(&Value::Null)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_compared_by_content_and_fields_of_others_do_not_count() {
        let wanted = Manifest::secret_of("a", "b", &[("one", "1")]);
        let owned = |manager| json!({"managedFields": [{"manager": manager, "fieldsV1": {"f:data": {".": {}, "f:two": {}}}}]});
        let of_flux = json!({"labels": {"kustomize.toolkit.fluxcd.io/name": "apps"}});
        for (data, metadata, expected) in [
            (json!({"one": "MQ=="}), Value::Null, vec![]),
            (json!({"one": "Mg=="}), Value::Null, vec!["key one"]),
            (json!({"one": "MQ==", "two": ""}), owned("other"), vec![]),
            (
                json!({"one": "MQ==", "two": ""}),
                owned(MANAGER),
                vec!["key two"],
            ),
            (json!({"one": "Mg=="}), of_flux.clone(), vec![]),
        ] {
            let live = json!({"data": data, "metadata": metadata});
            assert_eq!(wanted.differences(&live), expected, "{live}");
        }
        let key = Manifest::secret_of("a", "b", &[("age.agekey", "new")]);
        assert_eq!(
            key.differences(&json!({"metadata": of_flux})),
            ["key age.agekey"]
        );
    }

    #[test]
    fn a_written_secret_gets_data_and_its_mistakes_name_no_value() {
        let read = |fields: Value| {
            let mut written = fields;
            written["metadata"] = json!({"name": "a"});
            Manifest::written_secret(&written, "home")
                .map(|it| (it.full_name(), it.0["data"].clone()))
        };
        assert_eq!(
            read(json!({"data": {"a": "M\nQ==", "b": "MQ=="}, "stringData": {"b": "2"}})),
            Ok(("home/a".to_owned(), json!({"a": "MQ==", "b": "Mg=="})))
        );
        assert_eq!(
            read(json!({"stringData": {"pin": 4711}})).unwrap_err(),
            "stringData.pin is not a string; quote it"
        );
        assert!(
            read(json!({"data": {"a": "not base"}}))
                .unwrap_err()
                .starts_with("data.a is not")
        );
    }
}
