//! Values against `values.schema.json` of a chart and of its subcharts. Messages never have a value of ours.

use std::collections::BTreeSet;
use std::fmt;

use jsonschema::error::ValidationErrorKind as Kind;
use jsonschema::{ValidationError, Validator};
use nico_chart_registry::Chart;
use serde_json::Value;

use crate::coalesce::Installation;
use crate::package::Package;
use crate::tree::{self, Path};
use crate::values::has_unknown;

const EXCLUDED: &str = "it has a form that is not allowed";

/// The verdict of the schemas of a chart and of the subcharts that are switched on.
#[derive(Debug, Default)]
pub struct Validation {
    /// The values for which Helm would refuse the release. A text with a variable of Flux is never among them.
    pub violations: BTreeSet<Violation>,
    /// The schemas, or their parts, that could not be used.
    pub unchecked: Vec<String>,
}

/// A value that a schema refuses. It displays as a sentence.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Violation {
    pub(crate) path: Path,
    pub(crate) problem: Problem,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Problem {
    Forbidden,
    Missing,
    Other(String),
}

impl Validation {
    /// Validates our values, merged with the defaults as Helm merges them.
    pub fn new(chart: &Chart, ours: &Value) -> Self {
        Self::of(&Installation::new(&Package::new(chart), ours))
    }

    pub(crate) fn of(installation: &Installation<'_>) -> Self {
        let mut validation = Self::default();
        for (path, package) in &installation.parts {
            let values = tree::get(&installation.values, path);
            if let (Some(schema), Some(values)) = (&package.chart.schema, values) {
                validation.add(&package.chart.name, schema, path, values);
            }
        }
        validation
    }

    fn add(&mut self, chart: &str, schema: &Value, path: &[String], values: &Value) {
        let Some((validator, is_whole)) = compile(schema) else {
            let part = format!("the schema of {chart}, which is invalid");
            return self.unchecked.push(part);
        };
        if !is_whole {
            let part = format!("the parts of the schema of {chart} that are in other documents");
            self.unchecked.push(part);
        }
        for error in validator.iter_errors(values) {
            self.violations.extend(explain(&error, path, is_whole));
        }
        // A value of the wrong type also matches the forms that `not` excludes.
        let is_vague =
            |one: &Violation| matches!(&one.problem, Problem::Other(text) if text == EXCLUDED);
        let precise = self.violations.iter().filter(|one| !is_vague(one));
        let precise = BTreeSet::from_iter(precise.map(|one| one.path.clone()));
        self.violations
            .retain(|one| !is_vague(one) || !precise.contains(&one.path));
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = tree::name(&self.path);
        match &self.problem {
            Problem::Forbidden => write!(formatter, "the schema does not allow {name}"),
            Problem::Missing => write!(formatter, "the schema requires {name}"),
            Problem::Other(problem) => write!(formatter, "the schema rejects {name}: {problem}"),
        }
    }
}

/// A validator that fetches nothing, and whether it has all of the schema.
fn compile(schema: &Value) -> Option<(Validator, bool)> {
    let build = |schema: &Value| jsonschema::options().offline().build(schema).ok();
    let mut schema = schema.clone();
    // An address without a draft stands for the newest one.
    if let Some(fields) = schema.as_object_mut() {
        fields.retain(|key, value| {
            key != "$schema" || value.as_str().is_some_and(|url| url.contains("draft"))
        });
    }
    if let Some(validator) = build(&schema) {
        return Some((validator, true));
    }
    drop_references(&mut schema);
    Some((build(&schema)?, false))
}

/// Removes the references to other documents.
fn drop_references(schema: &mut Value) {
    match schema {
        Value::Array(items) => items.iter_mut().for_each(drop_references),
        Value::Object(fields) => {
            fields.retain(|key, value| {
                key != "$ref" || value.as_str().is_none_or(|to| to.starts_with('#'))
            });
            fields.values_mut().for_each(drop_references);
        }
        _ => {}
    }
}

/// The violations in an error of the values below `base`; none if an unknown value or schema may make it vanish.
fn explain(error: &ValidationError<'_>, base: &[String], is_whole: bool) -> Vec<Violation> {
    let keys = error.instance_path().as_str().split('/').skip(1);
    let keys = keys.map(|key| key.replace("~1", "/").replace("~0", "~"));
    let path: Path = base.iter().cloned().chain(keys).collect();
    let below = |key: &str, problem| Violation {
        path: tree::child(&path, key),
        problem,
    };
    let here = |problem: String| {
        let (path, problem) = (path.clone(), Problem::Other(problem));
        vec![Violation { path, problem }]
    };
    match error.kind() {
        Kind::UnevaluatedProperties { .. } | Kind::Not { .. } | Kind::OneOfMultipleValid { .. }
            if !is_whole =>
        {
            Vec::new()
        }
        Kind::AdditionalProperties { unexpected } | Kind::UnevaluatedProperties { unexpected } => {
            let known = unexpected.iter().filter(|key| !key.contains("${"));
            known.map(|key| below(key, Problem::Forbidden)).collect()
        }
        Kind::Required { property } => {
            vec![below(
                property.as_str().unwrap_or_default(),
                Problem::Missing,
            )]
        }
        Kind::AnyOf { context } | Kind::OneOfNotValid { context } => {
            let forms = context.iter().map(|errors| {
                let explained = errors
                    .iter()
                    .flat_map(|error| explain(error, base, is_whole));
                explained.collect::<Vec<_>>()
            });
            let forms: Vec<_> = forms.collect();
            if forms.iter().any(Vec::is_empty) {
                return Vec::new();
            }
            // A form that fails only further down is the one that was meant, if there is no other such.
            let is_meant =
                |form: &Vec<Violation>| form.iter().all(|one| one.path.len() > path.len());
            let mut meant = forms.into_iter().filter(is_meant);
            match (meant.next(), meant.next()) {
                (Some(form), None) => form,
                _ => here("it matches none of the allowed forms".to_owned()),
            }
        }
        _ if error.instance().is_string() && has_unknown(error.instance()) => Vec::new(),
        Kind::FalseSchema => vec![Violation {
            path,
            problem: Problem::Forbidden,
        }],
        Kind::Not { schema } => {
            let present = required(schema).into_iter();
            let present = present.filter(|key| error.instance().get(*key).is_some());
            let keys = Vec::from_iter(present.map(|key| format!("`{key}`")));
            here(match &keys[..] {
                [] => EXCLUDED.to_owned(),
                [only] => format!("it cannot have {only}"),
                _ => format!("it cannot have {} together", keys.join(" and ")),
            })
        }
        _ => here(error.masked_with("it").to_string()),
    }
}

/// The keys that a schema or one of its alternatives requires.
fn required(schema: &Value) -> BTreeSet<&str> {
    let own = tree::items(&schema["required"])
        .iter()
        .filter_map(Value::as_str);
    let forms = ["allOf", "anyOf", "oneOf"].into_iter();
    let forms = forms.flat_map(|key| tree::items(&schema[key]));
    own.chain(forms.flat_map(required)).collect()
}
