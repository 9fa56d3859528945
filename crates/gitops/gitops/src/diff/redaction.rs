//! Redaction of secrets. Each gets a number within its object, so that a diff shows a change and nothing else.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use std::sync::LazyLock;

use regex::{Captures, Regex};
use serde_json::Value as Json;

use crate::kustomize::Object;
use crate::pattern::regex;
use crate::secrecy::{is_harmless, is_stand_in, secret_values};
use crate::yaml::Node;

/// The ends of keys whose values are secrets in any object.
const KEYS: &str = "(?i-u:password|passwd|passphrase|token|(?:api|access|secret|private|encryption)[-_]?key|(?:client|_|jwt|shared)[-_]?secret)";

static KEY: LazyLock<Regex> = LazyLock::new(|| regex(&format!("{KEYS}$")));

/// Secrets within a text, in the last group that matches: after such a key, in a URL, or encrypted.
static IN_TEXT: LazyLock<Regex> = LazyLock::new(|| {
    regex(&format!(
        r#"{KEYS}["']? *[:=] *([^ \n].*)|://[^/:@ \n]*:([^/@ \n]+)@|(ENC\[[^\]]*\])"#
    ))
});

/// Texts that are redacted whole: keys, and patches with the values of a Secret.
static WHOLE: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r#"PRIVATE KEY|AGE-SECRET-KEY|BEGIN (AGE ENCRYPTED|PGP MESSAGE)|stringData|(?s:kind"?: *"?Secret.*[\n ,"]data"?:)"#,
    )
});

/// Shorter values of Secrets occur in other objects by chance.
const MIN_BYTES: usize = 6;

/// The secrets that variables or charts may carry into other objects, the longest first.
pub(super) fn known_secrets<'a>(objects: impl Iterator<Item = &'a Object>) -> Vec<String> {
    let mut secrets = BTreeSet::new();
    let (mut of_variables, mut plain) = (BTreeSet::new(), Vec::new());
    for object in objects {
        let sources = object
            .spec(&["postBuild", "substituteFrom"])
            .map_or(&[][..], Node::items);
        of_variables.extend(sources.iter().filter_map(|source| source.text_of("name")));
        plain.extend(object.is("", "Secret").then_some(object));
        let mut open: Vec<&Node> = ["values", "postBuild"]
            .iter()
            .filter_map(|key| object.spec(&[key]))
            .collect();
        while let Some(node) = open.pop() {
            let fields = node
                .fields()
                .iter()
                .filter(|field| KEY.is_match(&field.key) && !field.key.starts_with("existing"));
            secrets.extend(
                fields
                    .filter_map(|field| field.node.text())
                    .map(str::to_owned),
            );
            open.extend(node.children());
        }
    }
    for secret in plain {
        let data = ["data", "stringData"]
            .into_iter()
            .filter_map(|key| secret.node.field(key));
        let is_carried = |key| of_variables.contains(secret.name()) || KEY.is_match(key);
        let values = data
            .flat_map(secret_values)
            .filter(|(key, text)| is_carried(*key) && !is_harmless(key, text));
        secrets.extend(values.map(|(_, text)| text));
    }
    let mut secrets: Vec<_> = secrets
        .into_iter()
        .filter(|text| text.len() >= MIN_BYTES && !is_stand_in(text))
        .collect();
    secrets.sort_by_key(|text| Reverse(text.len()));
    secrets
}

/// Redacts both sides of one object.
pub(super) struct Redaction<'a> {
    known: &'a [String],
    numbers: HashMap<String, usize>,
}

impl<'a> Redaction<'a> {
    pub(super) fn new(known: &'a [String]) -> Self {
        Self {
            known,
            numbers: HashMap::new(),
        }
    }

    /// An object as YAML with sorted keys, and without secrets.
    pub(super) fn yaml(&mut self, object: &Object) -> String {
        let mut json = object.node.to_json();
        json.sort_all_objects();
        self.visit(&mut json, false);
        serde_saphyr::to_string(&json).expect("JSON becomes YAML")
    }

    fn visit(&mut self, json: &mut Json, is_secret: bool) {
        let is_of_secret = json["kind"] == "Secret" || json["target"]["kind"] == "Secret";
        let is_variable = json["name"].as_str().is_some_and(|name| KEY.is_match(name));
        let is_reference = json.get("remoteRef").is_some();
        match json {
            Json::Object(fields) => {
                for (key, value) in fields {
                    let is_meant = match key.as_str() {
                        "data" | "patch" => is_of_secret,
                        "stringData"
                        | "encryptedData"
                        | "kubectl.kubernetes.io/last-applied-configuration" => true,
                        "value" => is_variable,
                        // The key of a Secret that an ExternalSecret fills.
                        "secretKey" if is_reference => false,
                        key => (value.is_string() || value.is_number()) && KEY.is_match(key),
                    };
                    self.visit(value, is_secret || is_meant);
                }
            }
            Json::Array(items) => items
                .iter_mut()
                .for_each(|item| self.visit(item, is_secret)),
            Json::String(text) if !is_secret => *text = self.text(text),
            scalar if is_secret => *scalar = self.mask(&scalar.to_string()).into(),
            _ => {}
        }
    }

    /// A text without the secrets in it.
    pub(super) fn text(&mut self, text: &str) -> String {
        if WHOLE.is_match(text) {
            return self.mask(text);
        }
        let masked = IN_TEXT.replace_all(text, |found: &Captures<'_>| {
            let secret = found
                .iter()
                .flatten()
                .last()
                .map_or("", |group| group.as_str());
            let (before, after) = found[0].rsplit_once(secret).unwrap_or_default();
            format!("{before}{}{after}", self.mask(secret))
        });
        let mut masked = masked.into_owned();
        for secret in self.known {
            if masked.contains(secret) {
                masked = masked.replace(secret, &self.mask(secret));
            }
        }
        masked
    }

    fn mask(&mut self, secret: &str) -> String {
        let next = self.numbers.len() + 1;
        format!(
            "(redacted {})",
            self.numbers.entry(secret.to_owned()).or_insert(next)
        )
    }
}
