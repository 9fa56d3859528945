//! JSONPath as printer columns use it.
//!
//! What `kubectl` and kube-apiserver call so is not what others do: `$` and `@` are the object at hand,
//! a key in brackets may be a path itself, and a step that a value does not allow makes the whole
//! path lead nowhere.

mod fields;
mod parse;

use std::cmp::Ordering;

use serde_json::Value;

pub(crate) use fields::{get_path, set_path};

/// A path such as `.status.conditions[?(@.type=="Ready")].status`, ready to be followed.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct JsonPath(Vec<Step>);

#[derive(Clone, Debug, PartialEq)]
enum Step {
    /// `.name`
    Field(String),
    /// `.*`
    Children,
    /// `..`: the value and all objects and lists in it.
    Descendants,
    /// `[2]`, `[-1]`
    Index(i64),
    /// `[1:]`, `[0:4:2]`, `[*]`
    Slice {
        start: Option<i64>,
        end: Option<i64>,
        stride: Option<i64>,
    },
    /// `[0,2]`
    Union(Vec<JsonPath>),
    /// `[?(@.a)]`, `[?(@.a == "b")]`
    Filter(Operand, Option<(String, Operand)>),
}

/// One side of a comparison.
#[derive(Clone, Debug, PartialEq)]
enum Operand {
    Path(JsonPath),
    Constant(Value),
}

impl JsonPath {
    /// The path to a field in fields.
    pub(crate) fn of_fields<const N: usize>(names: [&str; N]) -> Self {
        Self(names.map(|name| Step::Field(name.to_owned())).to_vec())
    }

    /// The first value to which the path leads.
    pub(crate) fn first<'a>(&'a self, object: &'a Value) -> Option<&'a Value> {
        self.all(object)?.into_iter().next()
    }

    /// All values to which the path leads; none if a value does not allow a step.
    fn all<'a>(&'a self, object: &'a Value) -> Option<Vec<&'a Value>> {
        self.0
            .iter()
            .try_fold(vec![object], |found, step| step.take(&found))
    }
}

impl Operand {
    fn values<'a>(&'a self, item: &'a Value) -> Option<Vec<&'a Value>> {
        match self {
            Self::Path(path) => path.all(item),
            Self::Constant(value) => Some(vec![value]),
        }
    }
}

impl Step {
    /// Goes from each value to the next ones.
    fn take<'a>(&'a self, found: &[&'a Value]) -> Option<Vec<&'a Value>> {
        let found = found.iter().copied();
        match self {
            Self::Field(name) => Some(found.filter_map(|value| value.get(name)).collect()),
            Self::Children => Some(found.flat_map(children).collect()),
            Self::Descendants => {
                let mut all = Vec::new();
                found.for_each(|value| descend(value, &mut all));
                Some(all)
            }
            Self::Union(paths) => {
                let values: Vec<&Value> = found.collect();
                let ends = paths
                    .iter()
                    .flat_map(|path| values.iter().copied().map(move |value| path.all(value)));
                Some(ends.collect::<Option<Vec<_>>>()?.concat())
            }
            Self::Index(_) | Self::Slice { .. } => {
                let lists = found.filter(|value| !value.is_null());
                let parts = lists.map(|value| self.part(value.as_array()?));
                Some(parts.collect::<Option<Vec<_>>>()?.concat())
            }
            Self::Filter(left, comparison) => {
                let mut kept = Vec::new();
                for item in found
                    .map(Value::as_array)
                    .collect::<Option<Vec<_>>>()?
                    .into_iter()
                    .flatten()
                {
                    if holds(item, left, comparison.as_ref())? {
                        kept.push(item);
                    }
                }
                Some(kept)
            }
        }
    }

    /// The part of a list that an index or a slice names; none if it goes beyond the list.
    fn part<'a>(&self, list: &'a [Value]) -> Option<Vec<&'a Value>> {
        let length = i64::try_from(list.len()).ok()?;
        let place = |index: i64| {
            if index < 0 {
                length.saturating_add(index)
            } else {
                index
            }
        };
        let (start, end, stride) = match *self {
            Self::Slice { start, end, stride } => (
                place(start.unwrap_or(0)),
                place(end.unwrap_or(length)),
                stride.unwrap_or(1),
            ),
            Self::Index(index) => (place(index), place(index).saturating_add(1), 1),
            _ => return None,
        };
        if start == end {
            return Some(Vec::new());
        }
        let range = usize::try_from(start).ok()?..usize::try_from(end).ok()?;
        let stride = usize::try_from(stride).ok().filter(|stride| *stride > 0)?;
        Some(list.get(range)?.iter().step_by(stride).collect())
    }
}

fn children(value: &Value) -> Vec<&Value> {
    match value {
        Value::Array(list) => list.iter().collect(),
        Value::Object(fields) => fields.values().collect(),
        _ => Vec::new(),
    }
}

fn descend<'a>(value: &'a Value, all: &mut Vec<&'a Value>) {
    let children = children(value);
    if !children.is_empty() {
        all.push(value);
        children.into_iter().for_each(|child| descend(child, all));
    }
}

/// Whether an item passes a filter; none if it cannot be compared.
fn holds(item: &Value, left: &Operand, comparison: Option<&(String, Operand)>) -> Option<bool> {
    let left = left.values(item)?;
    let Some((operator, right)) = comparison else {
        return Some(!left.is_empty());
    };
    match (&left[..], &right.values(item)?[..]) {
        ([], _) | (_, []) => Some(false),
        ([left], [right]) => compare(left, operator, right),
        _ => None,
    }
}

/// Compares values of one type: whole numbers and fractions are two.
fn compare(left: &Value, operator: &str, right: &Value) -> Option<bool> {
    let order = match (left, right) {
        (Value::String(left), Value::String(right)) => left.cmp(right),
        (Value::Number(left), Value::Number(right)) if left.is_f64() == right.is_f64() => {
            left.as_f64()?.partial_cmp(&right.as_f64()?)?
        }
        (Value::Bool(left), Value::Bool(right)) if matches!(operator, "==" | "!=") => {
            left.cmp(right)
        }
        _ => return None,
    };
    match operator {
        "==" => Some(order == Ordering::Equal),
        "!=" => Some(order != Ordering::Equal),
        "<" => Some(order == Ordering::Less),
        "<=" => Some(order != Ordering::Greater),
        ">" => Some(order == Ordering::Greater),
        ">=" => Some(order != Ordering::Less),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_path_leads_where_it_leads_in_kubernetes() {
        let object = json!({
            "metadata": {"annotations": {"example.com/a": "x"}},
            "spec": {"a": {"b": "nested"}, "a.b": "dotted", "none": null, "text": "t"},
            "status": {
                "conditions": [
                    {"type": "Other", "status": "False", "n": 1},
                    {"type": "Ready", "status": "True", "n": 2, "same": "Ready"}],
                "list": [1, 2, 3], "empty": [],
            },
        });
        for (path, value) in [
            (
                r#".status.conditions[?(@.type=="Ready")].status"#,
                json!("True"),
            ),
            (
                ".status.conditions[?(@.type == 'Ready')].status",
                json!("True"),
            ),
            (
                r#".status.conditions[?("Ready"==@.type)].status"#,
                json!("True"),
            ),
            (
                ".status.conditions[?(@.type==@.same)].status",
                json!("True"),
            ),
            (r#".status.conditions[?(@.type>"P")].status"#, json!("True")),
            (".status.conditions[?(@.n>1)].type", json!("Ready")),
            (".status.conditions[?(@.same)].type", json!("Ready")),
            (r#".status.conditions[?(@.same!="x")].type"#, json!("Ready")),
            (r#".status.conditions[?(@.n=="1")].type"#, Value::Null),
            (".status.conditions[?(@.n>0.5)].type", Value::Null),
            (".status[?(@.type)]", Value::Null),
            (".status.conditions[0].type", json!("Other")),
            (".status.conditions[-1:].type", json!("Ready")),
            (".status.conditions[0]['status','type']", json!("False")),
            (".status.list[-1]", json!(3)),
            (".status.list[*]", json!(1)),
            (".status.list[]", json!(1)),
            (".status.list[1:]", json!(2)),
            (".status.list[:1]", json!(1)),
            (".status.list[0:3:2]", json!(1)),
            (".status.list[2,0]", json!(3)),
            (".status.list[3]", Value::Null),
            (".status.list[1:4]", Value::Null),
            (".status.empty[*]", Value::Null),
            (".spec.text[0]", Value::Null),
            (".spec.none[0]", Value::Null),
            (".spec['a.b']", json!("nested")),
            (r".spec['a\.b']", json!("dotted")),
            (r".metadata.annotations['example\.com/a']", json!("x")),
            (r".metadata.annotations.example\.com/a", json!("x")),
            (".spec.a.*", json!("nested")),
            ("..type", json!("Other")),
            (".status..type", json!("Other")),
            (".none.at.all", Value::Null),
            (".", Value::Null),
        ] {
            let read = JsonPath::parse(path).expect(path);
            assert_eq!(
                read.first(&object).cloned().unwrap_or_default(),
                value,
                "{path}"
            );
        }
    }

    proptest! {
        #[test]
        fn no_path_makes_the_parser_panic(path in ".{0,40}") {
            if let Some(path) = JsonPath::parse(&path) {
                let _ = path.first(&json!({"a": [{"b": 1}]}));
            }
        }
    }
}
