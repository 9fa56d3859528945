//! Checked access to the tree of `nico_yaml`, with the rules and the errors of a repository.
//!
//! Values that are made from others take their place, so that a patch still points at the line to edit.

use nico_talos_config::{Patch, Version};
use nico_yaml as yaml;
use nico_yaml::{Origin, scalar};

use crate::error::Error;

pub(crate) use yaml::{Node as Yaml, Style, Value, without_comments};

/// The documents of a file, without empty ones. A block scalar is at the line of its text, which may be a patch.
pub(crate) fn parse(text: &str, file: &str) -> Result<Vec<Yaml>, Error> {
    let mut documents = yaml::read(text, file, 1).map_err(|error| {
        let whole = Origin::new(file, 0);
        Error::invalid(error.origin().unwrap_or(&whole), error.message())
    })?;
    point_at_blocks(&mut documents);
    Ok(documents)
}

/// Gives each block scalar the line of its text instead of that of its key.
pub(crate) fn point_at_blocks(documents: &mut [Yaml]) {
    for document in documents {
        document.visit(&mut |node| {
            if let (Style::Block(line), Some(origin)) = (node.style, &mut node.origin) {
                origin.line = line;
            }
        });
    }
}

/// The only document of a file, which must be a mapping.
pub(crate) fn single(mut documents: Vec<Yaml>, file: &str) -> Result<Yaml, Error> {
    if let Some(second) = documents.get(1) {
        return Err(second.invalid("unexpected second document; the file must contain only one"));
    }
    let empty = || Error::invalid(&Origin::new(file, 0), "the file is empty");
    let document = documents.pop().ok_or_else(empty)?;
    document.as_fields()?;
    Ok(document)
}

/// A list at the place of its first item; none if there is no item.
pub(crate) fn list_of(items: Vec<Yaml>) -> Option<Yaml> {
    let mut list = items.first()?.with(Value::Null);
    list.value = Value::List(items);
    Some(list)
}

/// Fields as talhelper and topf read them, and new values at the place of old ones.
pub(crate) trait Checked: Sized {
    /// Its origin. All values of a repository have one.
    fn place(&self) -> Origin;

    fn invalid(&self, problem: impl Into<String>) -> Error {
        Error::invalid(&self.place(), problem)
    }

    fn unsupported(&self, what: impl Into<String>) -> Error {
        Error::unsupported(&self.place(), what)
    }

    /// The fields of a value that must be a mapping or null.
    fn as_fields(&self) -> Result<&[(String, Self)], Error>;

    /// The text of a value that must be a scalar.
    fn as_text(&self) -> Result<&str, Error>;

    /// True for `false` without quotes.
    fn is_false(&self) -> bool;

    /// Checks that this is a mapping without other fields than those in `known`, separated by white space.
    fn only(&self, known: &str) -> Result<&Self, Error>;

    /// The value of a field, unless it is null or an empty string, which both tools take for not set.
    fn field(&self, key: &str) -> Option<&Self>;

    /// The value of a field that must be there.
    fn required(&self, key: &str) -> Result<&Self, Error> {
        self.field(key)
            .ok_or_else(|| self.invalid(format!("`{key}` is missing; add it")))
    }

    /// The text of a field, if it is set.
    fn text_of(&self, key: &str) -> Result<Option<&str>, Error> {
        self.field(key).map(Self::as_text).transpose()
    }

    /// The version in a field that must be there.
    fn version(&self, key: &str) -> Result<Version, Error> {
        let field = self.required(key)?;
        let version = field.as_text()?.parse();
        version.map_err(|error| field.invalid(format!("`{key}`: {error}")))
    }

    /// The items of the list in a field; none if it is not set.
    fn list(&self, key: &str) -> Result<&[Self], Error>;

    /// The boolean in a field; false if it is not set.
    fn flag(&self, key: &str) -> Result<bool, Error>;

    /// A string at the same place.
    fn with_text(&self, text: impl Into<String>) -> Self;

    /// A mapping at the same place, of those fields that have a value.
    fn with_fields(&self, fields: Vec<(&str, Option<Self>)>) -> Self;

    /// This value inside of mappings with the keys of a path such as `machine.install.disk`.
    fn under(&self, path: &str) -> Self;

    /// Visits this value and all in it, parents first, until there is an error.
    fn walk(&mut self, visit: &mut dyn FnMut(&mut Self) -> Result<(), Error>) -> Result<(), Error>;

    /// The patch that this document is.
    fn to_patch(&self) -> Result<Patch, Error>;
}

impl Checked for Yaml {
    fn place(&self) -> Origin {
        self.origin.clone().unwrap_or_else(|| Origin::new("", 0))
    }

    fn as_fields(&self) -> Result<&[(String, Self)], Error> {
        match self.value {
            Value::Map(_) | Value::Null => Ok(self.fields()),
            _ => Err(self.invalid("expected a mapping: `field: value`")),
        }
    }

    fn as_text(&self) -> Result<&str, Error> {
        self.text()
            .ok_or_else(|| self.invalid("expected a scalar value"))
    }

    fn is_false(&self) -> bool {
        !matches!(self.value, Value::Text(_))
            && self.text().and_then(scalar::boolean) == Some(false)
    }

    fn only(&self, known: &str) -> Result<&Self, Error> {
        let known = || known.split_whitespace();
        for (key, value) in self.as_fields()? {
            if !known().any(|known| known == key) {
                let meant = known().find(|known| known.eq_ignore_ascii_case(key));
                return Err(match meant {
                    Some(meant) => {
                        value.invalid(format!("the field `{key}` must be spelled `{meant}`"))
                    }
                    None => value.unsupported(format!("the field `{key}`")),
                });
            }
        }
        Ok(self)
    }

    fn field(&self, key: &str) -> Option<&Self> {
        self.get(key)
            .filter(|found| !found.is_null() && found.text() != Some(""))
    }

    fn list(&self, key: &str) -> Result<&[Self], Error> {
        let Some(field) = self.field(key) else {
            return Ok(&[]);
        };
        match &field.value {
            Value::List(items) => Ok(items),
            _ => Err(field.invalid(format!("`{key}` must be a list"))),
        }
    }

    fn flag(&self, key: &str) -> Result<bool, Error> {
        let Some(field) = self.field(key) else {
            return Ok(false);
        };
        let text = field.text().unwrap_or_default();
        let flag = scalar::boolean(text).or(scalar::old_boolean(text));
        flag.ok_or_else(|| field.invalid(format!("`{key}` must be true or false")))
    }

    fn with_text(&self, text: impl Into<String>) -> Self {
        self.with(Value::Text(text.into()))
    }

    fn with_fields(&self, fields: Vec<(&str, Option<Self>)>) -> Self {
        let set = fields
            .into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value?)));
        self.with(Value::Map(set.collect()))
    }

    fn under(&self, path: &str) -> Self {
        path.rsplit('.').fold(self.clone(), |inner, key| {
            self.with_fields(vec![(key, Some(inner))])
        })
    }

    fn walk(&mut self, visit: &mut dyn FnMut(&mut Self) -> Result<(), Error>) -> Result<(), Error> {
        let mut result = Ok(());
        self.visit(&mut |node| {
            if result.is_ok() {
                result = visit(node);
            }
        });
        result
    }

    fn to_patch(&self) -> Result<Patch, Error> {
        Ok(Patch::from_documents(vec![self.clone()])?)
    }
}

#[cfg(test)]
mod tests;
