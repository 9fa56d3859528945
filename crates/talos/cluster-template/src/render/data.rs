//! The inputs as templates see them.
//!
//! A name that NICO does not know is an error if the template's schema or plugin may give it a value: Jinja would
//! print nothing in its place. Any other is undefined or `None`, as with makejinja.

use std::fmt;
use std::sync::Arc;

use minijinja::value::{Enumerator, Object, Serde};
use minijinja::{Error, ErrorKind, Value};
use serde_json::Value as Json;

use crate::inputs::{Inputs, Own};
use crate::tree::join;

/// The variables of a template. `globals` are the names that the environment has values for.
pub(super) fn variables(inputs: &Inputs, globals: &[String]) -> Value {
    let paths = inputs.known.iter().map(ToString::to_string);
    let paths = paths.chain(globals.iter().cloned()).collect();
    let known = Arc::new(Known {
        paths,
        own: inputs.own.clone(),
    });
    let mut top = Table::new(&inputs.data, "", &known);
    let further = inputs.further.iter();
    top.fields.extend(
        further
            .rev()
            .map(|(name, json)| (name.clone(), Serde(json).into())),
    );
    Value::from_object(top)
}

struct Known {
    paths: Vec<String>,
    own: Own,
}

struct Table {
    shape: String,
    fields: Vec<(String, Value)>,
    known: Arc<Known>,
}

impl Table {
    fn new(json: &Json, shape: &str, known: &Arc<Known>) -> Self {
        let fields = json.as_object().into_iter().flatten();
        let fields =
            fields.map(|(name, json)| (name.clone(), convert(json, &join(shape, name), known)));
        Self {
            shape: shape.to_owned(),
            fields: fields.collect(),
            known: known.clone(),
        }
    }
}

fn convert(json: &Json, shape: &str, known: &Arc<Known>) -> Value {
    match json {
        Json::Object(_) => Value::from_object(Table::new(json, shape, known)),
        Json::Array(items) => {
            let shape = format!("{shape}[]");
            let items = items.iter().map(|item| convert(item, &shape, known));
            items.collect::<Vec<_>>().into()
        }
        _ => Serde(json).into(),
    }
}

impl fmt::Debug for Table {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Table({})", self.shape)
    }
}

impl Object for Table {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let key = key.as_str()?;
        if let Some((_, value)) = self.fields.iter().find(|(name, _)| name == key) {
            return Some(value.clone());
        }
        let path = join(&self.shape, key);
        // `env` is makejinja's name for the variables of the process.
        if self.known.paths.contains(&path) || !(path == "env" || self.known.own.may_compute(key)) {
            return self.known.own.gives_none(key).then(|| ().into());
        }
        let message = format!(
            "NICO does not know how the template computes `{path}`; set it in the inputs if it is \
             a field, or render with makejinja"
        );
        Some(Error::new(ErrorKind::UndefinedError, message).into())
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Values(
            self.fields
                .iter()
                .map(|(name, _)| Value::from(name))
                .collect(),
        )
    }
}
