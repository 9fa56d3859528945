//! The fields of a mapping during parsing, with unique keys.

use std::collections::HashSet;

use crate::yaml::{Field, Node, Shared, Value};

/// Up to this number of fields, a linear search is as fast as a hash set.
const FEW: usize = 32;

/// Fields with unique keys, in their original order.
#[derive(Default)]
pub(super) struct Fields {
    fields: Vec<Field>,
    /// The keys, if there are more than a few.
    names: HashSet<Box<str>>,
}

impl Fields {
    /// Adds a field. Returns it if its key exists already.
    pub(super) fn add(&mut self, field: Field) -> Result<(), Field> {
        if self.fields.len() == FEW {
            let names = self.fields.iter().map(|field| field.key.clone());
            self.names.extend(names);
        }
        let is_new = if self.fields.len() < FEW {
            self.fields.iter().all(|known| known.key != field.key)
        } else {
            self.names.insert(field.key.clone())
        };
        if is_new {
            self.fields.push(field);
            return Ok(());
        }
        Err(field)
    }

    /// The end of the last value.
    pub(super) fn end(&self) -> Option<u32> {
        self.fields.last().map(|field| field.node.at.end)
    }

    /// Adds the fields of merged mappings (`<<`) with new keys. The first one wins.
    pub(super) fn merged_with(mut self, merged: Vec<Node>) -> Shared<Field> {
        for node in merged {
            let sources = match &node.value {
                Value::Sequence(several) => several,
                _ => std::slice::from_ref(&node),
            };
            for field in sources.iter().flat_map(Node::fields) {
                // Existing fields win.
                let _ = self.add(field.clone());
            }
        }
        self.fields.into()
    }
}
