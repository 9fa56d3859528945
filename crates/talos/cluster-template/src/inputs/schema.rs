//! Each field by itself: missing, unknown or of the wrong form.

use nico_yaml::{Node, Value};
use serde_json::{Map, Value as Json};

use super::fields::{Absent, CLASS, Field, Kind};
use super::forms::{self, Check};
use super::own::Own;
use super::values::Values;
use crate::generation::Generation;
use crate::tree::join;

/// The most nodes of one cluster, as for Kubernetes.
const MAX_NODES: usize = 5000;

pub(super) struct Schema<'a> {
    pub(super) fields: &'a [Field],
    pub(super) own: &'a Own,
}

impl Schema<'_> {
    /// The values of the table at `path`, with defaults. `shape` is the path without the number of a node.
    pub(super) fn table(&self, node: &Node, path: &str, shape: &str, values: &mut Values) -> Json {
        let names = self.names_in(shape);
        let mut table = Map::new();
        for name in &names {
            let key = name.trim_end_matches("[]");
            let (path, shape) = (join(path, key), join(shape, name));
            let written = node.get(key);
            values
                .places
                .extend(written.and_then(|node| Some((path.clone(), node.origin.clone()?))));
            let value = match self.fields.iter().find(|field| field.0 == shape) {
                Some(field) => single(
                    field,
                    written.filter(|it| !self.is_unset(field, it)),
                    self.own,
                ),
                None if key != *name => self.nodes(written, &path, &shape, values),
                None => match written.map(|node| (node, &node.value)) {
                    None => Ok(Some(self.table(&Node::default(), &path, &shape, values))),
                    Some((node, Value::Map(_))) => {
                        Ok(Some(self.table(node, &path, &shape, values)))
                    }
                    Some(_) => Err(format!("expected a table: [{path}]")),
                },
            };
            match value {
                Ok(value) => table.extend(value.map(|value| (key.to_owned(), value))),
                Err(remedy) => {
                    values.report(&path, remedy);
                    values.wrong.insert(path);
                }
            }
        }
        for (key, value) in node.fields() {
            if names.iter().any(|name| name.trim_end_matches("[]") == key) {
                continue;
            }
            let path = join(path, key);
            values
                .places
                .extend(value.origin.clone().map(|origin| (path.clone(), origin)));
            match self.elsewhere(key) {
                None if self.own.declares(key) => drop(table.insert(key.clone(), value.to_json())),
                place => values.report(&path, unknown(key, &names, place)),
            }
        }
        Json::Object(table)
    }

    /// Today's template takes an empty text for an optional field that is left out.
    fn is_unset(&self, &(.., absent): &Field, written: &Node) -> bool {
        self.own.generation == Generation::Toml
            && absent == Absent::Optional
            && written.to_json() == ""
    }

    fn nodes(
        &self,
        list: Option<&Node>,
        path: &str,
        shape: &str,
        values: &mut Values,
    ) -> Result<Option<Json>, String> {
        let items = list.map_or(&[][..], Node::items);
        if items.is_empty() || !items.iter().all(|item| matches!(item.value, Value::Map(_))) {
            return Err(
                "list the nodes, each with name, address, controller, disk and mac_addr".to_owned(),
            );
        }
        if items.len() > MAX_NODES {
            return Err(format!("list at most {MAX_NODES} nodes"));
        }
        let nodes = items.iter().enumerate().map(|(index, item)| {
            let path = format!("{path}[{index}]");
            values
                .places
                .extend(item.origin.clone().map(|origin| (path.clone(), origin)));
            self.table(item, &path, shape, values)
        });
        Ok(Some(nodes.collect()))
    }

    /// The names of the fields and tables in a table.
    fn names_in(&self, shape: &str) -> Vec<&'static str> {
        let start = join(shape, "");
        let mut names = Vec::new();
        for (path, ..) in self.fields {
            let name = path
                .strip_prefix(&start)
                .and_then(|rest| rest.split('.').next());
            names.extend(name.filter(|name| !names.contains(name)));
        }
        names
    }

    /// The path of a known field of this name.
    fn elsewhere(&self, key: &str) -> Option<&'static str> {
        let mut paths = self.fields.iter().map(|field| field.0);
        paths.find(|path| path.rsplit('.').next() == Some(key))
    }
}

fn single(
    &(_, kind, absent): &Field,
    written: Option<&Node>,
    own: &Own,
) -> Result<Option<Json>, String> {
    let Some(value) = written.map(Node::to_json) else {
        return match absent {
            Absent::Required => Err("the field is missing; add it".to_owned()),
            Absent::Optional => Ok(None),
            Absent::Default(json) => Ok(Some(json.parse().expect("defaults are JSON"))),
        };
    };
    if value.is_null() || value == "" {
        return match absent {
            Absent::Default(r#""""#) => Ok(Some(value)),
            Absent::Required => Err("the field is empty; fill it in".to_owned()),
            _ => Err("the field is empty; fill it in or remove it".to_owned()),
        };
    }
    match kind {
        Kind::Text(check) => text(&value, check)?,
        Kind::Texts(check) => {
            let items = value.as_array().ok_or("expected a list: [\"…\"]")?;
            for (index, item) in items.iter().enumerate() {
                text(item, check).map_err(|remedy| format!("item {}: {remedy}", index + 1))?;
            }
        }
        Kind::Number(highest) => {
            let digits = match value.as_i64().filter(|_| own.takes_numbers()) {
                Some(number) => number.to_string(),
                None => as_text(&value)?.to_owned(),
            };
            return number(&digits, highest).map(Some);
        }
        Kind::Gateway => return gateway(value).map(Some),
        Kind::OneOf(choices) if !choices.iter().any(|choice| value == *choice) => {
            return Err(format!("expected one of \"{}\"", choices.join("\", \"")));
        }
        Kind::Flag if !value.is_boolean() => {
            return Err("expected true or false, without quotes".to_owned());
        }
        Kind::Mtu
            if !value
                .as_u64()
                .is_some_and(|mtu| (1450..=9000).contains(&mtu)) =>
        {
            return Err("expected a number from 1450 to 9000, without quotes".to_owned());
        }
        Kind::OneOf(_) | Kind::Flag | Kind::Mtu => {}
    }
    Ok(Some(value))
}

fn text(value: &Json, check: Check) -> Result<(), String> {
    check(as_text(value)?)
}

fn as_text(value: &Json) -> Result<&str, &'static str> {
    value.as_str().ok_or("expected a quoted string")
}

/// Without leading zeros: templates write it without quotes, where YAML would read those as octal.
fn number(digits: &str, highest: u32) -> Result<Json, String> {
    match digits.parse() {
        Ok(number) if !digits.starts_with('+') && (1..=highest).contains(&number) => {
            Ok(number.to_string().into())
        }
        _ => Err(format!("expected a number from 1 to {highest}")),
    }
}

/// An address becomes plain text, however it was written; a class stays in its table.
fn gateway(value: Json) -> Result<Json, String> {
    let address = match value.as_object() {
        None => &value,
        Some(table) if table.len() == 1 && table.contains_key("address") => &value["address"],
        Some(table) if table.len() == 1 && table.contains_key(CLASS) => {
            return text(&value[CLASS], forms::line).map(|()| value);
        }
        Some(_) => return Err(format!("set either address or {CLASS}")),
    };
    text(address, forms::address).map(|()| address.clone())
}

fn unknown(key: &str, names: &[&str], elsewhere: Option<&str>) -> String {
    let names: Vec<_> = names
        .iter()
        .map(|name| name.trim_end_matches("[]"))
        .collect();
    let lower = key.to_lowercase();
    let similar = similar::get_close_matches(lower.as_str(), &names, 1, 0.65);
    match (elsewhere, similar.first()) {
        (Some(path), _) => format!("this field does not belong here; did you mean {path}?"),
        (None, Some(name)) => format!("unknown field; did you mean {name}?"),
        (None, None) => format!(
            "unknown field; remove it. Valid fields here: {}",
            names.join(", ")
        ),
    }
}
