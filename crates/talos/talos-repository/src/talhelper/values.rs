//! A configuration as the input of talhelper's templates, in the shape of Talos' Go types.

use std::collections::HashMap;
use std::sync::LazyLock;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use nico_talos_config::Configuration;
use nico_template::{Context, Value, element_type, nanoseconds};
use serde_json::{Value as Json, json};

const MAP: &str = "map[string]interface {}";
const ARGUMENTS: &str = "map[string][]string";

/// The fields of each type, as `types.txt` writes them.
static TYPES: LazyLock<HashMap<&str, Vec<&str>>> = LazyLock::new(|| {
    let (mut types, mut name) = (HashMap::<_, Vec<_>>::new(), "");
    let lines = include_str!("types.txt").lines();
    for line in lines.filter(|it| !it.starts_with('#')) {
        let mut words = line.split_whitespace();
        if !line.starts_with(' ') {
            name = words.next().unwrap_or_default();
        }
        types.entry(name).or_default().extend(words);
    }
    types
});

/// Makes the current state of a configuration the input of the next templates.
pub(super) fn provide(configuration: &Configuration, context: &mut Context<'_>) {
    let mut documents = configuration.documents().into_iter();
    let main = documents.find(|it| it.get("machine").is_some());
    context.data = converted(&main.unwrap_or_default(), "*Config");
    let secrets = configuration.secret_values();
    let keys = Vec::from_iter(secrets.iter().filter_map(|it| decoded(it)));
    context.guarded = secrets.into_iter().chain(keys).collect();
}

/// The value that Talos decodes into a field of a Go type.
fn converted(value: &Json, kind: &'static str) -> Value {
    let item = |value| converted(value, element_type(kind));
    match (kind, value) {
        ("[]uint8", Json::String(text)) => Value::new(kind, decoded(text)),
        ("time.Duration", Json::String(text)) => Value::new(kind, nanoseconds(text)),
        ("DiskSize", Json::String(text)) => Value::new(kind, bytes(text)),
        ("string", Json::Bool(_) | Json::Number(_)) => Value::new(kind, value.to_string()),
        ("[]string", Json::Bool(_) | Json::Number(_) | Json::String(_)) => {
            Value::list(kind, [item(value)])
        }
        ("meta.Unstructured", _) => Value::record(kind, [("Object", converted(value, MAP))], []),
        ("meta.ArgValue", _) => Value::record(kind, [], []),
        ("*InstallDiskSizeMatcher", Json::String(_) | Json::Number(_)) => {
            let text = value.as_str().map_or_else(|| value.to_string(), Into::into);
            let size = text.trim_start_matches([' ', '<', '>', '=']);
            let op = text[..text.len() - size.len()].trim();
            converted(&json!({"data": {"op": op, "size": size}}), kind)
        }
        (ARGUMENTS, Json::Null) => Value::map(kind, []),
        _ if let Some(fields) = TYPES.get(kind.trim_start_matches('*'))
            && !(value.is_null() && kind.starts_with('*')) =>
        {
            record(value, kind, fields)
        }
        (_, Json::Null) => Value::zero(kind),
        ("interface {}", _) => value.clone().into(),
        (_, Json::Array(items)) => Value::list(kind, items.iter().map(item)),
        (_, Json::Object(all)) => Value::map(kind, all.iter().map(|(k, it)| (k.clone(), item(it)))),
        _ => Value::new(kind, value.clone()),
    }
}

fn record(value: &Json, kind: &'static str, declared: &[&'static str]) -> Value {
    let (mut fields, mut methods) = (Vec::new(), Vec::new());
    for declaration in declared {
        let mut parts = declaration.split(':');
        let [key, names, kind] = [(); 3].map(|()| parts.next().unwrap_or("string"));
        let (value, field) = (&value[key], converted(&value[key], kind));
        let (name, method) = names.split_once(['=', '~']).unwrap_or((names, ""));
        let result = match kind {
            _ if !names.contains('~') => field.clone(),
            "*bool" => converted(value, "bool"),
            "meta.Unstructured" => converted(value, MAP),
            "[]meta.Unstructured" => converted(value, "[]map[string]interface {}"),
            "map[string]meta.ArgValue" => converted(value, ARGUMENTS),
            _ if value.is_null() => converted(&json!({}), kind),
            _ => field.clone(),
        };
        methods.extend((!method.is_empty()).then_some((method, result)));
        fields.push((name, field));
    }
    Value::record(kind, fields, methods)
}

/// The bytes of a size such as `1.5 TB` or `100GiB`.
fn bytes(size: &str) -> Option<u64> {
    let size = size.to_lowercase().replace([' ', ','], "");
    let number = size.trim_end_matches(char::is_alphabetic);
    let unit = &size[number.len()..];
    let power = "kmgtpe"
        .find(|it| unit.starts_with(it))
        .map_or(0, |at| at + 1);
    let base: f64 = if unit.contains('i') { 1024.0 } else { 1000.0 };
    Some((number.parse::<f64>().ok()? * base.powi(power as i32)) as u64)
}

/// The text of a certificate or a key.
fn decoded(text: &str) -> Option<String> {
    String::from_utf8(BASE64_STANDARD.decode(text).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use nico_yaml::Origin;

    use super::*;
    use nico_template::{Memory, expand};

    #[test]
    fn every_listed_method_uses_fields_and_methods_that_exist() {
        let (memory, environment) = (Memory::default(), Default::default());
        let mut tried = 0;
        for row in nico_template::METHODS.lines() {
            let method = row.split(' ').next().unwrap().rsplit_once('.');
            let Some((kind, name)) = method.filter(|it| TYPES.contains_key(it.0)) else {
                continue;
            };
            let endpoint = json!({"controlPlane": {"endpoint": "https://a"}});
            let data = converted(&endpoint, kind);
            let mut context = Context::new(data, &environment, Vec::new(), memory.recall(0));
            let argument = if row.contains("$a") { "`STATE`" } else { "" };
            let template = format!("{{{{ $_ := .{name} {argument} }}}}");
            if let Err(error) = expand(&template, &Origin::new("a", 1), &mut context) {
                assert!(error.to_string().contains("the default image"), "{error}");
            }
            tried += 1;
        }
        assert!(tried > 50);
    }
}
