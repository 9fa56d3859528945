//! Errors and warnings about unknown and duplicate fields, in the order of kube-apiserver.

use std::collections::BTreeSet;

use crate::registry::Kind;
use crate::request::body::{self, Document};
use crate::request::media::{Encoding, PatchKind};
use crate::request::options::FieldValidation;
use crate::request::yaml;
use nico_apiserver_apply::patch;

/// What a reader of YAML begins with; a line for each complaint follows.
const YAML: &str = "yaml: unmarshal errors:\n";

/// Complaints about a document.
#[derive(Debug, Default)]
pub(super) struct Complaints(Vec<String>);

impl Complaints {
    /// About the body of a creation or an update. `unknown` are the paths of its unknown fields.
    pub(super) fn of_body(
        kind: &Kind,
        bytes: &[u8],
        encoding: Encoding,
        document: &Document,
        unknown: Vec<String>,
    ) -> Self {
        match encoding {
            Encoding::Json if kind.custom().is_none() => Self(mixed(bytes, document, &unknown)),
            Encoding::Yaml => Self::of_yaml(bytes, document).with_unknown(kind, unknown),
            Encoding::Json | Encoding::Protobuf => {
                Self(duplicates(document)).with_unknown(kind, unknown)
            }
        }
    }

    /// About a patch, and the unknown fields of what comes of it.
    pub(super) fn of_patch(
        kind: &Kind,
        form: PatchKind,
        bytes: &[u8],
        document: &Document,
        unknown: Vec<String>,
    ) -> Self {
        let complaints = match form {
            PatchKind::Apply => Self::of_yaml(bytes, document),
            PatchKind::Merge | PatchKind::Strategic => Self(duplicates(document)),
            PatchKind::Json => {
                let members = patch::unknown_members(&document.value);
                let said = mixed(bytes, document, &members).into_iter();
                Self(said.map(|text| format!("json patch {text}")).collect())
            }
        };
        complaints.with_unknown(kind, unknown)
    }

    fn of_yaml(bytes: &[u8], document: &Document) -> Self {
        if document.duplicates.is_empty() {
            return Self::default();
        }
        let lines = yaml::repeated_keys(bytes);
        let lines: Vec<String> = lines.iter().map(|line| format!("  {line}")).collect();
        Self(vec![format!("{YAML}{}", lines.join("\n"))])
    }

    /// Those of custom resources are in their order: metadata first, those of embedded resources
    /// last.
    fn with_unknown(mut self, kind: &Kind, mut unknown: Vec<String>) -> Self {
        if kind.custom().is_none() {
            unknown.sort();
        }
        let unknown = unknown.iter().map(|path| format!("unknown field {path:?}"));
        self.0.extend(unknown);
        self
    }

    /// The warnings that they are.
    ///
    /// # Errors
    /// All of them in one text, where nothing unknown or duplicate is allowed.
    pub(super) fn judge(self, validation: FieldValidation) -> Result<Vec<String>, String> {
        match validation {
            FieldValidation::Ignore => Ok(Vec::new()),
            FieldValidation::Strict if !self.0.is_empty() => Err(self.0.join(", ")),
            FieldValidation::Strict | FieldValidation::Warn => {
                let lines = |text: &String| match text.strip_prefix(YAML) {
                    Some(lines) => lines.lines().map(|line| line.trim().to_owned()).collect(),
                    None => vec![text.clone()],
                };
                Ok(self.0.iter().flat_map(lines).collect())
            }
        }
    }
}

fn duplicates(document: &Document) -> Vec<String> {
    let mut said = Vec::new();
    for path in &document.duplicates {
        say(&mut said, format!("duplicate field {path:?}"));
    }
    said
}

/// Both sorts as they come in the document. What is unknown is not also said to be there twice.
fn mixed(bytes: &[u8], document: &Document, unknown: &[String]) -> Vec<String> {
    if document.duplicates.is_empty() {
        let said = unknown.iter().map(|path| format!("unknown field {path:?}"));
        return said.collect();
    }
    let unknown: BTreeSet<&str> = unknown.iter().map(String::as_str).collect();
    let mut said = Vec::new();
    let mut skipped: Option<&str> = None;
    for field in &body::fields(bytes) {
        let path = field.path.as_str();
        let is_within = |outer: &str| {
            let rest = path.strip_prefix(outer);
            rest.is_some_and(|rest| rest.starts_with(['.', '[']))
        };
        if skipped.is_some_and(is_within) {
            continue;
        }
        skipped = unknown.get(path).copied();
        if skipped.is_some() {
            say(&mut said, format!("unknown field {path:?}"));
        } else if field.repeated {
            say(&mut said, format!("duplicate field {path:?}"));
        }
    }
    said
}

/// Says something once. After the first hundred complaints nothing more is said.
fn say(said: &mut Vec<String>, text: String) {
    const MOST: usize = 100;
    if said.len() < MOST && !said.contains(&text) {
        said.push(text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::registry::Registry;

    fn said(text: &str, encoding: Encoding, unknown: &[&str]) -> Vec<String> {
        let kind = Registry::new().find("apps", "v1", "deployments").unwrap();
        let document = body::parse(text.as_bytes(), encoding).unwrap();
        let unknown = unknown.iter().map(|path| (*path).to_owned()).collect();
        let bytes = text.as_bytes();
        Complaints::of_body(&kind, bytes, encoding, &document, unknown)
            .judge(FieldValidation::Warn)
            .unwrap()
    }

    #[test]
    fn fields_of_a_body_are_told_in_its_order_and_once() {
        let text = r#"{"metadata": {"name": "a", "name": "b", "odd": 1, "odd": {"x": 1, "x": 2}},
            "spec": {"paused": true, "z": 1, "paused": false, "paused": true}}"#;
        let expected = [
            r#"duplicate field "metadata.name""#,
            r#"unknown field "metadata.odd""#,
            r#"unknown field "spec.z""#,
            r#"duplicate field "spec.paused""#,
        ];
        assert_eq!(
            said(text, Encoding::Json, &["metadata.odd", "spec.z"]),
            expected
        );
    }

    #[test]
    fn repeated_keys_of_yaml_come_before_unknown_fields() {
        let text = "spec:\n  z: 1\n  z: 2\n  a: 1\n  paused: true\n  paused: false\n";
        let expected = [
            r#"line 3: key "z" already set in map"#,
            r#"line 6: key "paused" already set in map"#,
            r#"unknown field "spec.a""#,
            r#"unknown field "spec.z""#,
        ];
        assert_eq!(said(text, Encoding::Yaml, &["spec.z", "spec.a"]), expected);
    }

    #[test]
    fn a_json_patch_is_told_apart_from_what_comes_of_it() {
        let kind = Registry::new().find("apps", "v1", "deployments").unwrap();
        let text = br#"[{"op": "add", "path": "/spec/b", "value": 1, "foo": 1},
            {"op": "add", "path": "/x", "path": "/spec/a", "value": 1}]"#;
        let document = body::parse(text, Encoding::Json).unwrap();
        let unknown = vec!["spec.b".to_owned(), "spec.a".to_owned()];
        let refused = Complaints::of_patch(&kind, PatchKind::Json, text, &document, unknown)
            .judge(FieldValidation::Strict);
        let expected = r#"json patch unknown field "[0].foo", json patch duplicate field "[1].path", unknown field "spec.a", unknown field "spec.b""#;
        assert_eq!(refused.unwrap_err(), expected);
    }
}
