//! YAML values that know their file and line, and checked access to their fields.
//!
//! A value can be written again with everything on its original line, so that patches that are made from
//! decrypted, templated or rearranged input still point at the place to edit.

mod read;
mod write;

use nico_talos_config::{Origin, Patch, Version};

use crate::error::Error;

pub(crate) use read::{decode, number, parse, plain, without_comments};
pub(crate) use write::write;

/// A value and its place. It may be secret, so it has no `Debug`.
#[derive(Clone)]
pub(crate) struct Yaml {
    /// The place of its key, if it has one; of the text, if it is a block scalar.
    pub(crate) origin: Origin,
    pub(crate) value: Value,
}

#[derive(Clone)]
pub(crate) enum Value {
    Null,
    Bool(bool),
    /// A number as it was written: `0o644`.
    Number(String),
    /// A string, and the quote that was around it. Block scalars have `|`.
    Text(String, Option<char>),
    List(Vec<Yaml>),
    Map(Vec<(String, Yaml)>),
}

impl Yaml {
    /// The only document of a file, which must be a mapping.
    pub(crate) fn single(mut documents: Vec<Self>, file: &str) -> Result<Self, Error> {
        if let Some(second) = documents.get(1) {
            return Err(second.invalid("a second document begins; the file must have only one"));
        }
        let empty = || Error::invalid(&Origin::new(file, 0), "the file is empty");
        let document = documents.pop().ok_or_else(empty)?;
        document.fields()?;
        Ok(document)
    }

    pub(crate) fn invalid(&self, problem: impl Into<String>) -> Error {
        Error::invalid(&self.origin, problem)
    }

    pub(crate) fn unsupported(&self, what: impl Into<String>) -> Error {
        Error::unsupported(&self.origin, what)
    }

    /// The fields of a mapping; none of null.
    pub(crate) fn fields(&self) -> Result<&[(String, Self)], Error> {
        match &self.value {
            Value::Map(fields) => Ok(fields),
            Value::Null => Ok(&[]),
            _ => Err(self.invalid("a mapping is expected here: `field: value`")),
        }
    }

    /// Checks that this is a mapping without other fields than those in `known`, separated by white space.
    pub(crate) fn only(&self, known: &str) -> Result<&Self, Error> {
        let known = || known.split_whitespace();
        for (key, value) in self.fields()? {
            if !known().any(|known| known == key) {
                return Err(
                    match known().find(|known| known.eq_ignore_ascii_case(key)) {
                        Some(meant) => {
                            value.invalid(format!("the field `{key}` is spelt `{meant}`"))
                        }
                        None => value.unsupported(format!("the field `{key}`")),
                    },
                );
            }
        }
        Ok(self)
    }

    /// The value of a field, unless it is null or an empty string, which both tools take for not set.
    pub(crate) fn get(&self, key: &str) -> Option<&Self> {
        let (_, found) = self.fields().ok()?.iter().find(|(name, _)| name == key)?;
        let is_unset = matches!(found.value, Value::Null) || found.scalar() == Some("");
        (!is_unset).then_some(found)
    }

    /// The value of a field that must be there.
    pub(crate) fn required(&self, key: &str) -> Result<&Self, Error> {
        self.get(key)
            .ok_or_else(|| self.invalid(format!("`{key}` is missing; add it")))
    }

    /// The text of a string, a number or a boolean.
    pub(crate) fn scalar(&self) -> Option<&str> {
        match &self.value {
            Value::Text(text, _) | Value::Number(text) => Some(text),
            Value::Bool(value) => Some(if *value { "true" } else { "false" }),
            Value::Null | Value::List(_) | Value::Map(_) => None,
        }
    }

    /// The text of a value that must be a scalar.
    pub(crate) fn text(&self) -> Result<&str, Error> {
        self.scalar()
            .ok_or_else(|| self.invalid("a single value is expected here"))
    }

    /// The text of a field, if it is set.
    pub(crate) fn text_of(&self, key: &str) -> Result<Option<&str>, Error> {
        self.get(key).map(Self::text).transpose()
    }

    /// The items of the list in a field; none if it is not set.
    pub(crate) fn list(&self, key: &str) -> Result<&[Self], Error> {
        let Some(field) = self.get(key) else {
            return Ok(&[]);
        };
        match &field.value {
            Value::List(items) => Ok(items),
            _ => Err(field.invalid(format!("`{key}` must be a list"))),
        }
    }

    /// The boolean in a field; false if it is not set. Go's decoder takes the words of YAML 1.1 for one, too.
    pub(crate) fn flag(&self, key: &str) -> Result<bool, Error> {
        let Some(field) = self.get(key) else {
            return Ok(false);
        };
        match field.scalar().map(str::to_ascii_lowercase).as_deref() {
            Some("true" | "yes" | "y" | "on") => Ok(true),
            Some("false" | "no" | "n" | "off") => Ok(false),
            _ => Err(field.invalid(format!("`{key}` must be true or false"))),
        }
    }

    /// The version in a field that must be there.
    pub(crate) fn version(&self, key: &str) -> Result<Version, Error> {
        let field = self.required(key)?;
        let version = field.text()?.parse();
        version.map_err(|error| field.invalid(format!("`{key}`: {error}")))
    }

    /// Another value at the same place.
    pub(crate) fn with(&self, value: Value) -> Self {
        Self {
            origin: self.origin.clone(),
            value,
        }
    }

    /// A string at the same place.
    pub(crate) fn with_text(&self, text: impl Into<String>) -> Self {
        self.with(Value::Text(text.into(), None))
    }

    /// A mapping at the same place, of those fields that have a value.
    pub(crate) fn with_fields(&self, fields: Vec<(&str, Option<Self>)>) -> Self {
        let set = fields
            .into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value?)));
        self.with(Value::Map(set.collect()))
    }

    /// A list at the place of its first item; none if there is no item.
    pub(crate) fn list_of(items: Vec<Self>) -> Option<Self> {
        Some(Self {
            origin: items.first()?.origin.clone(),
            value: Value::List(items),
        })
    }

    /// This value inside of mappings with the keys of a path such as `machine.install.disk`.
    pub(crate) fn under(&self, path: &str) -> Self {
        path.rsplit('.').fold(self.clone(), |inner, key| {
            self.with_fields(vec![(key, Some(inner))])
        })
    }

    /// Visits this value and all in it, parents first.
    pub(crate) fn walk(
        &mut self,
        visit: &mut dyn FnMut(&mut Self) -> Result<(), Error>,
    ) -> Result<(), Error> {
        visit(self)?;
        match &mut self.value {
            Value::List(items) => items.iter_mut().try_for_each(|item| item.walk(visit)),
            Value::Map(fields) => fields.iter_mut().try_for_each(|(_, item)| item.walk(visit)),
            _ => Ok(()),
        }
    }

    /// The patch that this document is.
    pub(crate) fn to_patch(&self) -> Result<Patch, Error> {
        patch(std::slice::from_ref(self))
    }

    pub(crate) fn to_json(&self) -> serde_json::Value {
        match &self.value {
            Value::Null => serde_json::Value::Null,
            Value::Bool(value) => (*value).into(),
            Value::Number(text) => number(text).map_or_else(|| text.as_str().into(), Into::into),
            Value::Text(text, _) => text.as_str().into(),
            Value::List(items) => items.iter().map(Self::to_json).collect(),
            Value::Map(fields) => fields
                .iter()
                .map(|(key, value)| (key.clone(), value.to_json()))
                .collect(),
        }
    }
}

/// The patch that these documents of one file are.
pub(crate) fn patch(documents: &[Yaml]) -> Result<Patch, Error> {
    let file = documents.first().map_or("", |first| &first.origin.file);
    let text = write(documents);
    let (blank, text) = text.split_at(text.len() - text.trim_start().len());
    Ok(Patch::parse(text, file, 1 + blank.matches('\n').count())?)
}

#[cfg(test)]
mod tests;
