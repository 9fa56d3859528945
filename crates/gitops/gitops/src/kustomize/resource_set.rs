//! `ResourceSet` of the Flux Operator, with inline inputs.
//!
//! Each resource is a template: `<< inputs.NAME >>` is replaced by a value, which string functions may change.

use std::collections::HashSet;

use crate::catalogue::{BLD001, BLD002};
use crate::finding::{Finding, Severity};
use crate::load::plain_scalar;
use crate::source::Location;
use crate::yaml::{Field, Node, Shared, Value};

use super::namespace::is_namespaced;
use super::object::{Object, text_at};

/// Group and kind.
const KIND: (&str, &str) = ("fluxcd.controlplane.io", "ResourceSet");

/// The annotation that disables an object.
const SWITCH: &str = "fluxcd.controlplane.io/reconcile";

/// Expands the sets among these objects. Returns the created objects, and the sets that cannot be expanded.
pub(crate) fn expand(objects: &[Object]) -> (Vec<Object>, Vec<Finding>) {
    let (mut made, mut findings) = (Vec::new(), Vec::new());
    for set in objects.iter().filter(|object| object.is(KIND.0, KIND.1)) {
        match objects_of(set) {
            Ok(objects) => made.extend(objects),
            Err(finding) => findings.push(finding.about(set)),
        }
    }
    (made, findings)
}

fn objects_of(set: &Object) -> Result<Vec<Object>, Finding> {
    for (field, what) in [
        ("inputsFrom", "the inputs come from elsewhere"),
        (
            "resourcesTemplate",
            "`resourcesTemplate` is not supported here",
        ),
        ("steps", "`steps` is not supported here"),
    ] {
        if set.spec(&[field]).is_some() {
            return Err(not_followed(set.spec_field_at(field), what));
        }
    }
    if set.spec(&["inputStrategy", "name"]).and_then(Node::text) == Some("Permute") {
        let at = set.spec_field_at("inputStrategy");
        return Err(not_followed(at, "`Permute` is not supported here"));
    }
    let list = |field: &str| set.spec(&[field]).map_or(&[][..], Node::items);
    let inputs = match list("inputs") {
        [] => vec![with_provider(set, None)],
        inputs => Vec::from_iter(inputs.iter().map(|it| with_provider(set, Some(it)))),
    };
    let mut known = HashSet::new();
    let mut objects = Vec::new();
    for template in list("resources") {
        for input in &inputs {
            let mut node = template.clone();
            fill(&mut node, input)?;
            let Some(mut object) = Object::new(node) else {
                continue;
            };
            if object.namespace().is_empty() && is_namespaced(&object) {
                let namespace = text_at(set.namespace(), template.at);
                object.node.set(&["metadata", "namespace"], namespace);
            }
            let is_off = object.metadata("annotations", SWITCH) == Some("disabled");
            if !is_off && known.insert(object.id()) {
                object.is_of_set = true;
                objects.push(object);
            }
        }
    }
    Ok(objects)
}

/// An input with the fields that the operator adds: the set is the provider of its inline inputs.
fn with_provider(set: &Object, input: Option<&Node>) -> Node {
    let at = set.node.at;
    let mut input = input.cloned().unwrap_or(Node {
        at,
        value: Value::Mapping(Shared::default()),
    });
    for (key, text) in [
        ("apiVersion", set.api_version()),
        ("kind", set.kind()),
        ("name", set.name()),
        ("namespace", set.namespace()),
    ] {
        input.set(&["provider", key], text_at(text, at));
    }
    input
}

fn not_followed(at: Location, what: &str) -> Finding {
    let message = format!("what the ResourceSet makes is not known: {what}");
    Finding::new(&BLD002, at, message).severity(Severity::Info)
}

/// Fills an input into a template.
fn fill(node: &mut Node, input: &Node) -> Result<(), Finding> {
    let at = node.at;
    match &mut node.value {
        Value::Sequence(items) => items.iter_mut().try_for_each(|item| fill(item, input))?,
        Value::Mapping(fields) => {
            for Field {
                key, key_at, node, ..
            } in fields
            {
                if key.contains("<<") {
                    *key = filled(key, input, *key_at)?.into();
                }
                fill(node, input)?;
            }
        }
        Value::Text(text) if text.contains("<<") => {
            // Templates are text: a value that looks like a number becomes one.
            node.value = plain_scalar(&filled(text, input, at)?);
        }
        _ => {}
    }
    Ok(())
}

fn filled(text: &str, input: &Node, at: Location) -> Result<String, Finding> {
    let mut filled = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("<<") {
        let (expression, after) = after
            .split_once(">>")
            .ok_or_else(|| not_followed(at, "a `<<` has no end"))?;
        filled += before;
        filled += &value(expression.trim(), input, at)?;
        rest = after;
    }
    Ok(filled + rest)
}

/// Evaluates an expression such as `inputs.tenant | upper`.
fn value(expression: &str, input: &Node, at: Location) -> Result<String, Finding> {
    let mut parts = expression.split('|').map(str::trim);
    let name = parts.next().and_then(|first| first.strip_prefix("inputs."));
    let is_name =
        |name: &&str| !name.contains(|letter: char| letter.is_whitespace() || letter == '(');
    let unknown = || not_followed(at, &format!("`{expression}` is not supported here"));
    let name = name.filter(is_name).ok_or_else(unknown)?;
    let path: Vec<&str> = name.split('.').collect();
    let missing = || {
        // The operator computes a checksum for it.
        if name == "id" {
            return unknown();
        }
        Finding::new(&BLD001, at, format!("there is no input `{name}`"))
            .consequence("the ResourceSet is never ready, and creates nothing")
            .fix("add it to each of the `inputs`, or correct the name")
    };
    let node = input.path(&path).ok_or_else(missing)?;
    let text = node.scalar_text().ok_or_else(unknown)?;
    parts.try_fold(text.to_owned(), |text, function| match function {
        "lower" => Ok(text.to_lowercase()),
        "upper" => Ok(text.to_uppercase()),
        "trim" => Ok(text.trim().to_owned()),
        _ => Err(unknown()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load;
    use crate::source::FileId;

    /// `KIND NAMESPACE/NAME`, or the rule and message of a finding.
    fn made(spec: &str) -> Vec<String> {
        let text = format!(
            "apiVersion: fluxcd.controlplane.io/v1\nkind: ResourceSet\nmetadata: {{name: a, namespace: flux}}\nspec: {spec}\n"
        );
        let set = load::parse(FileId::default(), &text).documents.remove(0);
        let (objects, findings) = expand(&[Object::new(set).unwrap()]);
        let objects = objects
            .iter()
            .map(|object| object.display_name().to_string());
        let findings = findings.iter();
        let findings = findings.map(|finding| format!("{} {}", finding.rule.id, finding.message));
        objects.chain(findings).collect()
    }

    #[test]
    fn each_input_makes_the_objects_of_each_template() {
        let account = |name: &str| {
            format!("{{apiVersion: v1, kind: ServiceAccount, metadata: {{name: {name}}}}}")
        };
        let inputs = "inputs: [{tenant: One, a: {b: 1}}, {tenant: Two, a: {b: 1}}]";
        for (name, expected) in [
            (
                "x-<< inputs.tenant | lower >>",
                &["ServiceAccount flux/x-one", "ServiceAccount flux/x-two"][..],
            ),
            ("same-<< inputs.a.b >>", &["ServiceAccount flux/same-1"]),
            (
                "<< inputs.provider.namespace >>-<< inputs.provider.name >>",
                &["ServiceAccount flux/flux-a"],
            ),
            (
                "<< inputs.id >>",
                &[
                    "BLD002 what the ResourceSet makes is not known: `inputs.id` is not supported here",
                ],
            ),
            ("<< inputs.team >>", &["BLD001 there is no input `team`"]),
            (
                "<< inputs.tenant | sha256sum >>",
                &[
                    "BLD002 what the ResourceSet makes is not known: `inputs.tenant | sha256sum` is not supported here",
                ],
            ),
        ] {
            let spec = format!(
                "{{{inputs}, resources: [{}]}}",
                account(&format!("'{name}'"))
            );
            assert_eq!(made(&spec), expected, "{name}");
        }
        let once = format!("{{resources: [{}]}}", account("a"));
        assert_eq!(made(&once), ["ServiceAccount flux/a"]);
        let elsewhere = "{inputsFrom: [{name: a}], resources: []}";
        assert_eq!(
            made(elsewhere),
            ["BLD002 what the ResourceSet makes is not known: the inputs come from elsewhere"]
        );
    }
}
