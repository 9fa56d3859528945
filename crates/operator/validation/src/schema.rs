//! Checks types, patterns and choices as the API server would, and says what to write.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use nico_api::{crds, duration};
use nico_terminal::text::{abridge, printable};
use regex::Regex;
use serde_json::{Value, json};

/// The schema of each kind's spec.
static SPECS: LazyLock<BTreeMap<String, Schema>> = LazyLock::new(|| {
    let all = crds::all().into_iter().chain(crds::server_only());
    all.map(|(_, crd)| {
        let schema = json!(crd.spec.versions[0].schema);
        (
            crd.spec.names.kind,
            Schema::of("spec", &schema["openAPIV3Schema"]["properties"]["spec"]),
        )
    })
    .collect()
});

/// The longest list of choices in a message. The days of the week are followed by their other spellings.
const MAX_CHOICES: usize = 7;

enum Schema {
    Object(BTreeMap<String, Self>),
    /// Holds the schema of the values, and their maximum number.
    Map(Box<Self>, u64),
    List(Box<Self>, u64),
    Duration(Regex),
    Pattern(Regex, &'static str),
    Choice(Vec<String>),
    Text,
    Integer,
    Boolean,
    Any,
}

pub(crate) fn invalid(object: &Value) -> Vec<(String, String)> {
    let mut problems = vec![];
    if let Some(schema) = object["kind"].as_str().and_then(|it| SPECS.get(it)) {
        schema.check(&object["spec"], "spec", &mut problems);
    }
    problems
}

/// Finds a list or a map that is too long for its items to be checked.
pub(crate) fn exceeded_limit(object: &Value) -> Option<(String, String)> {
    SPECS
        .get(object["kind"].as_str()?)?
        .exceeded_limit(&object["spec"], "spec")
}

impl Schema {
    fn of(field: &str, schema: &Value) -> Self {
        let part = |name| Box::new(Self::of(field, &schema[name]));
        let limit = |name: &str| schema[name].as_u64().unwrap_or(u64::MAX);
        let regex = |pattern| Regex::new(pattern).expect("NICO's own patterns are valid");
        match (
            schema["type"].as_str(),
            schema["pattern"].as_str(),
            schema["enum"].as_array(),
        ) {
            (_, Some(pattern @ duration::PATTERN), _) => Self::Duration(regex(pattern)),
            (_, Some(pattern), _) => {
                let advice = advice(field).expect("each field with a pattern has advice");
                Self::Pattern(regex(pattern), advice)
            }
            (.., Some(choices)) => Self::Choice(
                choices
                    .iter()
                    .filter_map(Value::as_str)
                    .map(str::to_owned)
                    .collect(),
            ),
            (Some("object"), ..) if schema["additionalProperties"].is_object() => {
                Self::Map(part("additionalProperties"), limit("maxProperties"))
            }
            (Some("object"), ..) => {
                let fields = schema["properties"].as_object().into_iter().flatten();
                Self::Object(
                    fields
                        .map(|(name, it)| (name.clone(), Self::of(name, it)))
                        .collect(),
                )
            }
            (Some("array"), ..) => Self::List(part("items"), limit("maxItems")),
            (Some("string"), ..) => Self::Text,
            (Some("integer"), ..) => Self::Integer,
            (Some("boolean"), ..) => Self::Boolean,
            _ => Self::Any,
        }
    }

    fn exceeded_limit(&self, value: &Value, path: &str) -> Option<(String, String)> {
        let (length, limit) = match (self, value) {
            (Self::Object(schemas), _) => {
                return schemas.iter().find_map(|(name, it)| {
                    it.exceeded_limit(value.get(name)?, &format!("{path}.{name}"))
                });
            }
            (Self::List(_, limit), Value::Array(items)) => (items.len(), limit),
            (Self::Map(_, limit), Value::Object(entries)) => (entries.len(), limit),
            _ => return None,
        };
        (length as u64 > *limit).then(|| {
            (
                path.to_owned(),
                format!("{path} is too long: it has {length} items, and the limit is {limit}"),
            )
        })
    }

    fn check(&self, value: &Value, path: &str, problems: &mut Vec<(String, String)>) {
        match (self, value) {
            (Self::Object(schemas), Value::Object(fields)) => {
                for (name, field) in fields {
                    let meant = schemas
                        .keys()
                        .find(|it| *it != name && it.eq_ignore_ascii_case(name));
                    problems.extend(meant.map(|it| {
                        (
                            format!("{path}.{name}"),
                            format!("{path}.{name} is an unknown field; write {it}"),
                        )
                    }));
                    let schema = schemas.get(name).unwrap_or(&Self::Any);
                    schema.check(field, &format!("{path}.{name}"), problems);
                }
            }
            (Self::Map(schema, _), Value::Object(entries)) => {
                for (key, entry) in entries {
                    let path = format!("{path}.{}", printable(key));
                    if entry.is_null() {
                        problems.push((
                            path.clone(),
                            format!("{path} is null; write \"\" for an empty value"),
                        ));
                    }
                    schema.check(entry, &path, problems);
                }
            }
            (Self::List(schema, _), Value::Array(items)) => {
                for (index, item) in items.iter().enumerate() {
                    schema.check(item, &format!("{path}[{index}]"), problems);
                }
            }
            _ => {
                let problem = |advice| {
                    (
                        path.to_owned(),
                        format!("{path} is {}; {advice}", shown(value)),
                    )
                };
                problems.extend(self.correction(value).map(problem));
            }
        }
    }

    /// Returns what to write in place of a value, or `None` if it is valid.
    fn correction(&self, value: &Value) -> Option<String> {
        let advice = match (self, value) {
            (Self::Any, _)
            | (_, Value::Null)
            | (Self::Text, Value::String(_))
            | (Self::Boolean, Value::Bool(_)) => return None,
            (Self::Integer, Value::Number(number))
                if number.as_f64().is_some_and(|it| it.fract() == 0.0) =>
            {
                return None;
            }
            (Self::Pattern(pattern, _), Value::String(text)) if pattern.is_match(text) => {
                return None;
            }
            (Self::Choice(choices), Value::String(text)) if choices.contains(text) => return None,
            (Self::Choice(choices), _) => {
                return Some(format!(
                    "write one of {}",
                    choices[..choices.len().min(MAX_CHOICES)].join(", ")
                ));
            }
            (Self::Duration(pattern), _) => {
                let text = value.as_str().unwrap_or_default();
                let has_other_form = !pattern.is_match(text);
                duration::parse(text)
                    .err()
                    .or(has_other_form.then_some("write a duration such as 30m, 1.5h or 1d"))?
            }
            (Self::Pattern(_, advice), Value::Number(_) | Value::Bool(_)) => {
                return Some(format!("{advice}, in quotes"));
            }
            (Self::Pattern(_, advice), _) => advice,
            (Self::Text, _) => "write a string, in quotes",
            (Self::Integer, _) => "write a whole number, without quotes",
            (Self::Boolean, _) => "write true or false, without quotes",
            (Self::List(..), _) => "write a list, such as [a, b]",
            (Self::Object(fields), _) if fields.contains_key("effect") => {
                "write a map, such as {key: gpu, value: \"true\", effect: NoSchedule}"
            }
            (Self::Object(_), Value::Bool(true)) => "write a map, or {} for the defaults",
            (Self::Object(_), Value::Bool(false)) => "write a map, or leave the field out",
            (Self::Object(_) | Self::Map(..), _) => "write a map, such as {key: value}",
        };
        Some(advice.to_owned())
    }
}

/// Puts the pattern of a field into words.
fn advice(field: &str) -> Option<&'static str> {
    Some(match field {
        "address" | "offURL" | "onURL" | "stateURL" | "idURL" => {
            "write a URL with https:// or http://, and %20 for each space"
        }
        "broadcast" => "write an IPv4 address, such as 192.0.2.255",
        "bucket" => "write only the name of the bucket, such as backups",
        "certificateFingerprint" => "write the 64 hexadecimal digits of a SHA-256 fingerprint",
        "endpoint" => {
            "write a URL with https:// or http:// and without credentials, such as https://s3.example:9000"
        }
        "etcdMember" => "write the member's ID in lowercase hexadecimal",
        "flake" | "onRemoveFlake" => "write a flake output such as .#web-01",
        "gitRepo" => {
            "write a URL such as https://git.example/clusters.git or git@git.example:clusters.git"
        }
        "host" | "hostname" => "write only a host name or an IP address",
        "ipAddress" => "write only an IP address, such as 192.0.2.10",
        "macAddress" => "write a MAC address, such as 52:54:00:12:34:56",
        "machines" | "name" => {
            "use lowercase letters, digits and '-', with a letter or digit at each end"
        }
        "mode" => "write an octal mode such as 0600",
        "owner" => "write USER or USER:GROUP",
        "previewBranches" => "write the name of a branch, with * for any text, such as renovate/*",
        "ref" => "write the name of a branch or tag, or a full commit hash",
        "region" => "write the name of a region, such as us-east-1",
        "sshUser" => "write only the name of a user, such as root",
        "start" | "end" => "write a time on the 24-hour clock, such as 22:00",
        _ => return None,
    })
}

/// A value as a message shows it. A URL may contain credentials.
pub(crate) fn shown(value: &Value) -> String {
    match value {
        Value::Array(_) => "a list".to_owned(),
        Value::Object(_) => "a map".to_owned(),
        Value::String(text) if text.rfind('@') > Some(0) => "invalid".to_owned(),
        other => abridge(printable(&other.to_string()), 80),
    }
}
