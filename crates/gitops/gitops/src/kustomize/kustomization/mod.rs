//! Validation of kustomization files: `apiVersion`, `kind`, fields and their types.

mod fields;

use std::fmt;

use crate::catalogue::{BLD001, BLD002};
use crate::finding::Finding;
use crate::yaml::{Field, Node, Value};

use super::yaml_1_1;
use fields::{Form, KUSTOMIZATION};

/// Unsupported fields that change the objects.
const UNSUPPORTED: [&str; 4] = [
    "helmCharts",
    "helmChartInflationGenerator",
    "helmGlobals",
    "generators",
];

/// Fields that are unsupported unless they are empty.
const UNSUPPORTED_WITH_CONTENT: [&str; 4] = ["buildMetadata", "openapi", "validators", "crds"];

/// Reads a kustomization as kustomize does: as YAML 1.1, and by Go's JSON decoder, which takes keys in any case.
pub(super) fn read(document: &Node) -> Node {
    let mut root = yaml_1_1::read(document.clone());
    fold_case(&mut root, &Form::Fields(KUSTOMIZATION));
    root
}

fn fold_case(node: &mut Node, form: &Form) {
    match (form, &mut node.value) {
        (Form::List(of @ Form::Fields(_)), Value::Sequence(items)) => {
            items.iter_mut().for_each(|item| fold_case(item, of));
        }
        (Form::Fields(known), Value::Mapping(fields)) => {
            for field in fields {
                if let Some((name, form)) = known
                    .iter()
                    .find(|(name, _)| name.eq_ignore_ascii_case(&field.key))
                {
                    field.key = (*name).into();
                    fold_case(&mut field.node, form);
                }
            }
        }
        _ => {}
    }
}

/// True if a kustomization has no field with a value but `apiVersion` and `kind`.
pub(super) fn is_empty(kustomization: &Node) -> bool {
    let mut fields = kustomization.fields().iter();
    fields.all(|field| matches!(&*field.key, "apiVersion" | "kind") || field.node.is_null())
}

/// True if a kustomization generates objects that are missing from its build.
pub(super) fn has_unsupported_generator(kustomization: &Node) -> bool {
    let mut keys = UNSUPPORTED.iter();
    keys.any(|key| !kustomization.items_of(key).is_empty())
}

/// Validates the fields of a kustomization.
pub(super) fn check(kustomization: &Node) -> Vec<Finding> {
    if !matches!(kustomization.value, Value::Mapping(_)) {
        let message = "a kustomization has fields, and this has none";
        return vec![Finding::new(&BLD001, kustomization.at, message)];
    }
    let mut findings: Vec<_> = about_itself(kustomization).into_iter().collect();
    for field in kustomization.fields() {
        let key = &*field.key;
        let is_empty =
            field.node.is_null() || field.node.items().is_empty() && field.node.fields().is_empty();
        if UNSUPPORTED.contains(&key) || UNSUPPORTED_WITH_CONTENT.contains(&key) && !is_empty {
            findings.push(Finding::new(
                &BLD002,
                field.key_at,
                format!("`{key}` is a feature of kustomize that is not supported here"),
            ));
        } else if let Some((_, form)) = KUSTOMIZATION.iter().find(|(known, _)| *known == key) {
            check_form(&field.node, form, &Path::Field(None, key), &mut findings);
        } else {
            findings.push(unknown(field, &Path::Field(None, key)));
        }
    }
    findings
}

/// Validates `apiVersion` and `kind`, and rejects an empty kustomization.
fn about_itself(kustomization: &Node) -> Option<Finding> {
    if is_empty(kustomization) {
        let message = "the kustomization is empty";
        return Some(Finding::new(&BLD001, kustomization.at, message));
    }
    let text = |key: &str| kustomization.text_of(key).filter(|text| !text.is_empty());
    let (kind, version) = match text("kind") {
        None | Some("Kustomization") => ("Kustomization", "kustomize.config.k8s.io/v1beta1"),
        Some("Component") => ("Component", "kustomize.config.k8s.io/v1alpha1"),
        Some(other) => {
            let message = format!("{other} is neither Kustomization nor Component");
            let at = kustomization
                .get("kind")
                .map_or(kustomization.at, |kind| kind.at);
            return Some(Finding::new(&BLD001, at, message).fix("correct the kind"));
        }
    };
    let other = text("apiVersion").filter(|other| *other != version)?;
    let at = kustomization
        .get("apiVersion")
        .map_or(kustomization.at, |node| node.at);
    let message = format!("a {kind} has the version {version}, and not {other}");
    Some(Finding::new(&BLD001, at, message).fix(format!("write {version}")))
}

/// The path to a field. It is formatted only for findings.
enum Path<'a> {
    Field(Option<&'a Path<'a>>, &'a str),
    Item(&'a Path<'a>),
}

impl fmt::Display for Path<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Field(None, name) => formatter.write_str(name),
            Self::Field(Some(parent), name) => write!(formatter, "{parent}.{name}"),
            Self::Item(list) => write!(formatter, "{list}[]"),
        }
    }
}

/// Validates the type of a field.
fn check_form(node: &Node, form: &Form, path: &Path<'_>, findings: &mut Vec<Finding>) {
    let (what, fix) = match (form, &node.value) {
        (_, Value::Null)
        | (Form::Anything, _)
        | (Form::Text, Value::Text(_))
        | (Form::Flag, Value::Bool(_)) => return,
        (Form::Number, Value::Number(number)) if number.parse::<i64>().is_ok() => return,
        (Form::List(of), Value::Sequence(items)) => {
            let path = Path::Item(path);
            return items
                .iter()
                .for_each(|item| check_form(item, of, &path, findings));
        }
        (Form::Texts, Value::Mapping(fields)) => {
            return fields.iter().for_each(|field| {
                let path = Path::Field(Some(path), &field.key);
                check_form(&field.node, &Form::Text, &path, findings);
            });
        }
        (Form::Fields(known), Value::Mapping(fields)) => {
            return fields.iter().for_each(|field| {
                let form = known.iter().find(|(name, _)| *name == &*field.key);
                let path = Path::Field(Some(path), &field.key);
                match form {
                    Some((_, form)) => check_form(&field.node, form, &path, findings),
                    None => findings.push(unknown(field, &path)),
                }
            });
        }
        (Form::Text, _) => ("a text", "write it in quotes"),
        (Form::Flag, _) => ("true or false", "write true or false, without quotes"),
        (Form::Number, _) => ("a whole number", "write a number, without quotes"),
        (Form::List(_), _) => ("a list", "write a list"),
        (Form::Texts | Form::Fields(_), _) => ("a mapping", "write a mapping"),
    };
    let message = format!("`{path}` is {what}, and this is none");
    findings.push(Finding::new(&BLD001, node.at, message).fix(fix));
}

fn unknown(field: &Field, path: &Path<'_>) -> Finding {
    let message = format!("a kustomization has no field `{path}`");
    let finding = Finding::new(&BLD001, field.key_at, message);
    finding.fix("correct the field's name, or remove it")
}

/// True for `kind: Component`, which transforms the objects that its user has so far.
pub(super) fn is_component(kustomization: &Node) -> bool {
    let mut fields = kustomization.fields().iter();
    fields.any(|field| {
        field.key.eq_ignore_ascii_case("kind") && field.node.text() == Some("Component")
    })
}
