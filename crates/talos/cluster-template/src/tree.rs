//! TOML, YAML and JSON read into one kind of tree, in which each value has its line.

use nico_yaml::{Node, Origin, Value};
use toml::de::{DeTable, DeValue};

use crate::error::Mistake;

/// The table at the top of a file, whose name tells its format. Later YAML documents add to the first.
pub(crate) fn parse(file: &str, text: &str) -> Result<Node, Mistake> {
    if file.ends_with(".toml") {
        let source = Source::new(file, text);
        // Only the message: the error's own text shows the line, which may hold a token.
        let table = DeTable::parse(text).map_err(|error| {
            let line = error.span().map_or(0, |span| source.line(span.start));
            unreadable(
                file,
                text,
                line,
                format!("invalid TOML: {}", error.message()),
            )
        })?;
        return Ok(placed(source.table(table.get_ref()), file, 0));
    }
    let documents = nico_yaml::read(text, file, 1).map_err(|error| {
        let line = error.origin().map_or(0, |origin| origin.line);
        unreadable(file, text, line, error.message())
    })?;
    let mut fields: Vec<(String, Node)> = Vec::new();
    for document in documents.iter().filter(|document| !document.is_null()) {
        if !matches!(document.value, Value::Map(_)) {
            return Err(mistake(
                document,
                "",
                "expected `field: value`, one per line",
            ));
        }
        fields.retain(|(name, _)| document.get(name).is_none());
        fields.extend_from_slice(document.fields());
    }
    Ok(placed(Value::Map(fields), file, 0))
}

/// A parser's mistake, or the sign that looks right and has caused it. YAML fails only on the line after that.
fn unreadable(file: &str, text: &str, line: usize, message: impl Into<String>) -> Mistake {
    let near = text.lines().zip(1..=line).skip(line.saturating_sub(2));
    for (written, line) in near {
        let written = written.split('#').next().unwrap_or_default();
        let cause = if let Some(space) = written.chars().find_map(nico_yaml::special_space) {
            space
        } else if written.contains(['“', '”', '„', '‘', '’']) {
            "a typographic quote; replace it with a straight quote".to_owned()
        } else {
            continue;
        };
        return Mistake::new(file, line, "", format!("this line contains {cause}"));
    }
    Mistake::new(file, line, "", message)
}

/// A mistake at the place of a value.
pub(crate) fn mistake(at: &Node, field: &str, message: impl Into<String>) -> Mistake {
    let (file, line) = at.origin.as_ref().map_or(("", 0), |at| (&at.file, at.line));
    Mistake::new(file, line, field, message)
}

/// The path of a field of the table at `parent`, which is empty for the top.
pub(crate) fn join(parent: &str, name: &str) -> String {
    match parent {
        "" => name.to_owned(),
        _ => format!("{parent}.{name}"),
    }
}

fn placed(value: Value, file: &str, line: usize) -> Node {
    let mut node = Node::from(value);
    node.origin = Some(Origin::new(file, line));
    node
}

struct Source<'a> {
    file: &'a str,
    line_ends: Vec<usize>,
}

impl<'a> Source<'a> {
    fn new(file: &'a str, text: &str) -> Self {
        let line_ends = text.match_indices('\n').map(|(at, _)| at).collect();
        Self { file, line_ends }
    }

    fn line(&self, offset: usize) -> usize {
        self.line_ends.partition_point(|end| *end < offset) + 1
    }

    fn table(&self, table: &DeTable<'_>) -> Value {
        let fields = table.iter().map(|(key, value)| {
            (
                key.get_ref().to_string(),
                self.node(value.get_ref(), key.span().start),
            )
        });
        Value::Map(fields.collect())
    }

    fn node(&self, value: &DeValue<'_>, offset: usize) -> Node {
        let value = match value {
            DeValue::String(text) => Value::Text(text.to_string()),
            DeValue::Integer(number) => {
                let parsed = i64::from_str_radix(number.as_str(), number.radix());
                Value::Number(
                    parsed.map_or_else(|_| number.to_string(), |number| number.to_string()),
                )
            }
            DeValue::Float(number) => Value::Number(number.as_str().to_owned()),
            DeValue::Boolean(flag) => Value::Bool(*flag),
            DeValue::Datetime(time) => Value::Text(time.to_string()),
            DeValue::Array(items) => {
                let items = items
                    .iter()
                    .map(|item| self.node(item.get_ref(), item.span().start));
                Value::List(items.collect())
            }
            DeValue::Table(table) => self.table(table),
        };
        placed(value, self.file, self.line(offset))
    }
}
