//! The tree of values. It has no `Debug`, because it holds secrets.

use std::sync::Arc;

use super::scalar;
use crate::error::{Error, Origin};

/// A value, and what is known about it. Equality is that of the values, in any order of keys.
#[derive(Clone, Default)]
pub struct Node {
    /// The content.
    pub value: Value,
    /// The place of its key, or its own if it has no key; none if it was generated.
    pub origin: Option<Origin>,
    /// The way in which a scalar was written.
    pub style: Style,
    /// True if it must not be shown.
    pub is_secret: bool,
    /// Its path as it was written, which it keeps when a comparison moves it.
    pub label: Option<Arc<str>>,
}

/// The content of a [`Node`].
#[derive(Clone, Default)]
pub enum Value {
    /// `null`, `~` or nothing.
    #[default]
    Null,
    /// A boolean whose type is settled. The reader gives [`Value::Plain`] instead.
    Bool(bool),
    /// A number whose type is settled. The reader gives [`Value::Plain`] instead.
    Number(String),
    /// A string.
    Text(String),
    /// A scalar like `0644` or `true`, whose type is that of its field. It is written as it was read.
    Plain(String),
    /// A sequence.
    List(Vec<Node>),
    /// A mapping, in the order in which it was written.
    Map(Vec<(String, Node)>),
}

/// The way in which a scalar was written, as far as a reader may depend on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Style {
    /// Within single quotes.
    SingleQuoted,
    /// After `|` or `>`, with the line in which its text begins.
    Block(usize),
    /// A comment for the writer, in the place of an item or a field. The reader gives none.
    Comment,
    /// Any other.
    #[default]
    Other,
}

impl Value {
    /// The value of a scalar without quotes.
    pub fn unquoted(text: &str) -> Self {
        if scalar::is_null(text) {
            Self::Null
        } else if scalar::has_type(text) || text == "<<" {
            Self::Plain(text.to_owned())
        } else {
            Self::Text(text.to_owned())
        }
    }
}

impl PartialEq for Node {
    fn eq(&self, other: &Self) -> bool {
        match (&self.value, &other.value) {
            (Value::Null, Value::Null) => true,
            (Value::Bool(left), Value::Bool(right)) => left == right,
            (Value::Number(left), Value::Number(right))
            | (Value::Text(left) | Value::Plain(left), Value::Text(right) | Value::Plain(right)) => {
                left == right
            }
            (Value::List(left), Value::List(right)) => left == right,
            (Value::Map(left), Value::Map(right)) => {
                left.len() == right.len()
                    && left
                        .iter()
                        .all(|(key, value)| other.get(key) == Some(value))
            }
            _ => false,
        }
    }
}

impl Eq for Node {}

impl From<Value> for Node {
    fn from(value: Value) -> Self {
        Self {
            value,
            ..Self::default()
        }
    }
}

impl From<&str> for Node {
    fn from(text: &str) -> Self {
        Value::Text(text.to_owned()).into()
    }
}

impl Node {
    /// A map without fields.
    pub fn map() -> Self {
        Value::Map(Vec::new()).into()
    }

    /// Another value from the same place.
    pub fn with(&self, value: Value) -> Self {
        Self {
            value,
            origin: self.origin.clone(),
            style: Style::Other,
            is_secret: self.is_secret,
            label: self.label.clone(),
        }
    }

    /// A mistake at its place.
    pub fn error(&self, message: impl Into<String>) -> Error {
        Error::new(self.origin.as_ref(), message)
    }

    /// True for null.
    pub fn is_null(&self) -> bool {
        matches!(self.value, Value::Null)
    }

    /// True for a map.
    pub fn is_map(&self) -> bool {
        matches!(self.value, Value::Map(_))
    }

    /// True for a list.
    pub fn is_list(&self) -> bool {
        matches!(self.value, Value::List(_))
    }

    /// True for the boolean, once its type is settled.
    pub fn is_true(&self) -> bool {
        matches!(self.value, Value::Bool(true))
    }

    /// True for null, and for a text, a list or a map with nothing in it.
    pub fn is_empty(&self) -> bool {
        self.is_null() || (self.text().is_none_or(str::is_empty) && self.children().is_empty())
    }

    /// The text of a scalar other than null.
    pub fn text(&self) -> Option<&str> {
        match &self.value {
            Value::Bool(value) => Some(if *value { "true" } else { "false" }),
            Value::Number(text) | Value::Text(text) | Value::Plain(text) => Some(text),
            Value::Null | Value::List(_) | Value::Map(_) => None,
        }
    }

    /// The items of a list; none of anything else.
    pub fn items(&self) -> &[Node] {
        match &self.value {
            Value::List(items) => items,
            _ => &[],
        }
    }

    /// As [`Self::items`], to change them.
    pub fn items_mut(&mut self) -> &mut [Node] {
        match &mut self.value {
            Value::List(items) => items,
            _ => &mut [],
        }
    }

    /// The fields of a map; none of anything else.
    pub fn fields(&self) -> &[(String, Node)] {
        match &self.value {
            Value::Map(fields) => fields,
            _ => &[],
        }
    }

    /// As [`Self::fields`], to change them.
    pub fn fields_mut(&mut self) -> &mut [(String, Node)] {
        match &mut self.value {
            Value::Map(fields) => fields,
            _ => &mut [],
        }
    }

    /// The items of a list, or the values of a map.
    pub fn children(&self) -> Vec<&Node> {
        let values = self.fields().iter().map(|(_, value)| value);
        self.items().iter().chain(values).collect()
    }

    /// The value of a key, even if it is null.
    pub fn get(&self, key: &str) -> Option<&Node> {
        let field = self.fields().iter().find(|(name, _)| name == key);
        field.map(|(_, value)| value)
    }

    /// As [`Self::get`], to change it.
    pub fn get_mut(&mut self, key: &str) -> Option<&mut Node> {
        let field = self.fields_mut().iter_mut().find(|(name, _)| name == key);
        field.map(|(_, value)| value)
    }

    /// The value of a key, which is added if need be. What was no map becomes one.
    pub fn entry(&mut self, key: &str) -> &mut Node {
        if !self.is_map() {
            self.value = Value::Map(Vec::new());
        }
        let found = self.fields().iter().position(|(name, _)| name == key);
        let index = found.unwrap_or(self.fields().len());
        if let (None, Value::Map(fields)) = (found, &mut self.value) {
            fields.push((key.to_owned(), Node::default()));
        }
        &mut self.fields_mut()[index].1
    }

    /// Removes a key, and gives its value.
    pub fn remove(&mut self, key: &str) -> Option<Node> {
        let Value::Map(fields) = &mut self.value else {
            return None;
        };
        let index = fields.iter().position(|(name, _)| name == key)?;
        Some(fields.remove(index).1)
    }

    /// The value at a path with dots, unless it is null.
    pub fn at(&self, path: &str) -> Option<&Node> {
        let found = path.split('.').try_fold(self, Self::get);
        found.filter(|node| !node.is_null())
    }

    /// The value at a path with dots, even if it is null.
    pub fn at_mut(&mut self, path: &str) -> Option<&mut Node> {
        path.split('.').try_fold(self, Self::get_mut)
    }

    /// The text at a path with dots, unless it is empty.
    pub fn text_at(&self, path: &str) -> Option<&str> {
        self.at(path)?.text().filter(|text| !text.is_empty())
    }

    /// The items of the list at a path with dots.
    pub fn items_at(&self, path: &str) -> &[Node] {
        self.at(path).map_or(&[], Self::items)
    }

    /// The value at a path with dots, which is made if need be.
    pub fn entry_at(&mut self, path: &str) -> &mut Node {
        path.split('.').fold(self, Self::entry)
    }

    /// Removes the value at a path with dots, and gives it unless it is null.
    pub fn take(&mut self, path: &str) -> Option<Node> {
        let taken = match path.rsplit_once('.') {
            Some((parent, key)) => self.at_mut(parent)?.remove(key),
            None => self.remove(path),
        };
        taken.filter(|node| !node.is_null())
    }

    /// Visits this value and all below it.
    pub fn visit(&mut self, visit: &mut dyn FnMut(&mut Node)) {
        visit(self);
        for item in self.items_mut() {
            item.visit(visit);
        }
        for (_, value) in self.fields_mut() {
            value.visit(visit);
        }
    }

    /// True if the test holds for this value or one below it.
    pub fn any(&self, test: &dyn Fn(&Node) -> bool) -> bool {
        test(self) || self.children().iter().any(|child| child.any(test))
    }

    /// Sorts the keys of all maps.
    pub fn sort(&mut self) {
        self.visit(&mut |node| {
            node.fields_mut()
                .sort_by(|left, right| left.0.cmp(&right.0));
        });
    }

    /// Gives every scalar the type that it has where no field prescribes one.
    pub fn resolve(&mut self) {
        self.visit(&mut |node| {
            if let Value::Plain(text) = &node.value {
                node.value = (scalar::boolean(text).map(Value::Bool))
                    .or_else(|| scalar::number(text).map(Value::Number))
                    .unwrap_or_else(|| Value::Text(text.clone()));
            }
        });
    }

    /// A value of JSON, all of it at one place.
    pub fn from_json(json: &serde_json::Value, origin: Option<&Origin>) -> Self {
        use serde_json::Value as Json;
        let convert = |json| Self::from_json(json, origin);
        let value = match json {
            Json::Null => Value::Null,
            Json::Bool(_) | Json::Number(_) => Value::Plain(json.to_string()),
            Json::String(text) => Value::Text(text.clone()),
            Json::Array(items) => Value::List(items.iter().map(convert).collect()),
            Json::Object(fields) => {
                let fields = fields
                    .iter()
                    .map(|(key, json)| (key.clone(), convert(json)));
                Value::Map(fields.collect())
            }
        };
        Self {
            origin: origin.cloned(),
            ..value.into()
        }
    }

    /// The value as JSON, with the types that scalars have where no field prescribes one.
    pub fn to_json(&self) -> serde_json::Value {
        use serde_json::Value as Json;
        match &self.value {
            Value::Null => Json::Null,
            Value::Bool(value) => Json::Bool(*value),
            Value::Text(text) => Json::String(text.clone()),
            Value::Number(text) | Value::Plain(text) => {
                let number = scalar::number(text).and_then(|number| number.parse().ok());
                (number.map(Json::Number))
                    .or_else(|| scalar::boolean(text).map(Json::Bool))
                    .unwrap_or_else(|| Json::String(text.clone()))
            }
            Value::List(items) => items.iter().map(Self::to_json).collect(),
            Value::Map(fields) => {
                let fields = fields
                    .iter()
                    .map(|(key, node)| (key.clone(), node.to_json()));
                Json::Object(fields.collect())
            }
        }
    }
}
