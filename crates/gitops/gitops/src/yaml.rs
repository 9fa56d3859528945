//! YAML values whose nodes know their source location.
//!
//! Scalars follow the core schema of YAML 1.2 as Kubernetes' tools read it: `yes` and `on` are strings. Numbers
//! keep their original text, so that printing does not change them.
//!
//! Copies share their content: see [`Shared`].

mod shared;

pub use shared::Shared;

use crate::source::Location;

/// A value and its location.
#[derive(Clone, Debug)]
pub struct Node {
    /// Its location.
    pub at: Location,
    /// Its value.
    pub value: Value,
}

/// A YAML value.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// `null`, `~` or an empty value.
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// A number, in its original text.
    Number(Box<str>),
    /// A string.
    Text(Box<str>),
    /// A list.
    Sequence(Shared<Node>),
    /// Fields in their original order. Keys are unique.
    Mapping(Shared<Field>),
}

/// A field of a mapping.
#[derive(Clone, Debug)]
pub struct Field {
    /// Its name.
    pub key: Box<str>,
    /// The location of the key.
    pub key_at: Location,
    /// True if the key is quoted. An unquoted `8080` is a number to kustomize.
    pub is_quoted: bool,
    /// Its value.
    pub node: Node,
}

/// Compares values without their locations.
impl PartialEq for Node {
    fn eq(&self, other: &Self) -> bool {
        self.value == other.value
    }
}

impl PartialEq for Field {
    fn eq(&self, other: &Self) -> bool {
        self.key == other.key && self.node == other.node
    }
}

impl Node {
    /// The value of a field; none if the field is missing or this is not a mapping.
    pub fn get(&self, key: &str) -> Option<&Node> {
        self.field(key).map(|field| &field.node)
    }

    /// The field with this key; none if it is missing or this is not a mapping.
    pub fn field(&self, key: &str) -> Option<&Field> {
        self.fields().iter().find(|field| &*field.key == key)
    }

    /// The index of the field with this key.
    fn position(&self, key: &str) -> Option<usize> {
        self.fields().iter().position(|field| &*field.key == key)
    }

    /// The node at the end of a path of field names.
    pub fn path(&self, path: &[&str]) -> Option<&Node> {
        path.iter().try_fold(self, |node, key| node.get(key))
    }

    /// The fields; empty if this is not a mapping.
    pub fn fields(&self) -> &[Field] {
        match &self.value {
            Value::Mapping(fields) => fields,
            _ => &[],
        }
    }

    /// The items; empty if this is not a sequence.
    pub fn items(&self) -> &[Node] {
        match &self.value {
            Value::Sequence(items) => items,
            _ => &[],
        }
    }

    /// The items of the list in a field; empty if there is none.
    pub fn items_of(&self, key: &str) -> &[Node] {
        self.get(key).map_or(&[], Node::items)
    }

    /// The values of the fields, or the items.
    pub fn children(&self) -> impl Iterator<Item = &Node> {
        self.fields()
            .iter()
            .map(|field| &field.node)
            .chain(self.items())
    }

    /// Changes the values of the fields, or the items.
    pub(crate) fn for_each_child(&mut self, change: &mut dyn FnMut(&mut Node)) {
        match &mut self.value {
            Value::Sequence(items) => items.iter_mut().for_each(change),
            Value::Mapping(fields) => fields.iter_mut().for_each(|field| change(&mut field.node)),
            _ => {}
        }
    }

    /// True if a field is `true`.
    pub fn is_set(&self, key: &str) -> bool {
        self.get(key)
            .is_some_and(|node| node.value == Value::Bool(true))
    }

    /// The text of a string.
    pub fn text(&self) -> Option<&str> {
        match &self.value {
            Value::Text(text) => Some(text),
            _ => None,
        }
    }

    /// The text of the string in a field.
    pub fn text_of(&self, key: &str) -> Option<&str> {
        self.get(key).and_then(Node::text)
    }

    /// The original text of a scalar; none for null, sequences and mappings.
    pub fn scalar_text(&self) -> Option<&str> {
        match &self.value {
            Value::Text(text) | Value::Number(text) => Some(text),
            Value::Bool(true) => Some("true"),
            Value::Bool(false) => Some("false"),
            Value::Null | Value::Sequence(_) | Value::Mapping(_) => None,
        }
    }

    /// Mutable access to the value of a field.
    pub fn get_mut(&mut self, key: &str) -> Option<&mut Node> {
        let index = self.position(key)?;
        let Value::Mapping(fields) = &mut self.value else {
            return None;
        };
        Some(&mut fields[index].node)
    }

    /// Mutable access to the node at the end of a path of keys.
    pub(crate) fn path_mut(&mut self, path: &[&str]) -> Option<&mut Node> {
        path.iter().try_fold(self, |node, key| node.get_mut(key))
    }

    /// Sets the field at the end of a path and creates missing mappings on the way. Other values in the way are
    /// replaced.
    pub fn set(&mut self, path: &[&str], node: Node) {
        let Some((key, rest)) = path.split_first() else {
            *self = node;
            return;
        };
        if !matches!(self.value, Value::Mapping(_)) {
            self.value = Value::Mapping(Shared::default());
        }
        let Value::Mapping(fields) = &mut self.value else {
            return;
        };
        let index = fields.iter().position(|field| &*field.key == *key);
        let index = index.unwrap_or_else(|| {
            fields.push(Field {
                key: (*key).into(),
                key_at: node.at,
                is_quoted: false,
                node: Node {
                    at: node.at,
                    value: Value::Null,
                },
            });
            fields.len() - 1
        });
        fields[index].node.set(rest, node);
    }

    /// Removes a field and returns it.
    pub fn remove(&mut self, key: &str) -> Option<Field> {
        let index = self.position(key)?;
        let Value::Mapping(fields) = &mut self.value else {
            return None;
        };
        Some(fields.remove(index))
    }

    /// Removes the field at the end of a path and returns it.
    pub(crate) fn remove_at(&mut self, path: &[&str]) -> Option<Field> {
        let (key, parents) = path.split_last()?;
        self.path_mut(parents)?.remove(key)
    }

    /// Sets the location of this node and of everything in it.
    pub(crate) fn place_all(&mut self, at: Location) {
        self.at = at;
        match &mut self.value {
            Value::Sequence(items) => items.iter_mut().for_each(|item| item.place_all(at)),
            Value::Mapping(fields) => {
                for field in fields {
                    field.key_at = at;
                    field.node.place_all(at);
                }
            }
            _ => {}
        }
    }

    /// The same value as JSON. Fields keep their order.
    pub fn to_json(&self) -> serde_json::Value {
        use serde_json::Value as Json;
        match &self.value {
            Value::Null => Json::Null,
            Value::Bool(value) => Json::Bool(*value),
            Value::Number(text) => number(text),
            Value::Text(text) => Json::String(text.to_string()),
            Value::Sequence(items) => items.iter().map(Self::to_json).collect(),
            Value::Mapping(fields) => {
                let fields = fields.iter();
                fields
                    .map(|field| (field.key.to_string(), field.node.to_json()))
                    .collect()
            }
        }
    }

    /// The location of the first number that JSON cannot express: `.inf` or `.nan`.
    pub(crate) fn not_in_json(&self) -> Option<Location> {
        match &self.value {
            Value::Number(text) => number(text).is_string().then_some(self.at),
            Value::Sequence(items) => items.iter().find_map(Self::not_in_json),
            Value::Mapping(fields) => fields.iter().find_map(|field| field.node.not_in_json()),
            _ => None,
        }
    }

    /// True if the value of a string is unknown: encrypted, or with variables.
    pub fn is_unknown(&self) -> bool {
        let text = self.text().unwrap_or_default();
        text.contains("${") || text.starts_with("ENC[")
    }

    /// True for null.
    pub fn is_null(&self) -> bool {
        self.value == Value::Null
    }

    /// True for null without any text, as in `data:`.
    pub fn is_blank(&self) -> bool {
        self.is_null() && self.at.start == self.at.end
    }
}

/// Converts a number to JSON. Infinity and NaN become strings.
fn number(text: &str) -> serde_json::Value {
    let plain = text.replace('_', "");
    let (sign, digits) = match plain.strip_prefix('-') {
        Some(digits) => (-1, digits),
        None => (1, plain.strip_prefix('+').unwrap_or(&plain)),
    };
    let octal = || {
        let is_octal = digits.len() > 1 && digits.starts_with('0');
        is_octal.then_some(&digits[1..])
    };
    let in_base = |digits: Option<&str>, base| i64::from_str_radix(digits?, base).ok();
    let whole = in_base(digits.strip_prefix("0x"), 16)
        .or_else(|| in_base(digits.strip_prefix("0o").or_else(octal), 8))
        .or_else(|| in_base(digits.strip_prefix("0b"), 2))
        .or_else(|| digits.parse().ok());
    if let Some(whole) = whole {
        return (sign * whole).into();
    }
    if let (1, Ok(whole)) = (sign, digits.parse::<u64>()) {
        return whole.into();
    }
    let Some(float) = plain.parse::<f64>().ok().filter(|float| float.is_finite()) else {
        return text.into();
    };
    // Go writes a float without a fraction as a whole number.
    if float.fract() == 0.0 && float.abs() < 1e15 {
        return (float as i64).into();
    }
    float.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn numbers_mean_what_kubernetes_tools_take_them_for() {
        for (text, expected) in [
            ("12", json!(12)),
            ("-3", json!(-3)),
            ("1_000", json!(1000)),
            ("0777", json!(511)),
            ("0o17", json!(15)),
            ("0x1f", json!(31)),
            ("0b11", json!(3)),
            (
                "12345678901234567890",
                json!(12_345_678_901_234_567_890_u64),
            ),
            ("1.5", json!(1.5)),
            ("1e3", json!(1000)),
            ("089", json!(89)),
            (".inf", json!(".inf")),
        ] {
            assert_eq!(number(text), expected, "{text}");
        }
    }
}
