//! Parsing of YAML, with the types that go-yaml gives to scalars.

use std::collections::HashMap;

use granit_parser::{Event, Parser, ScalarStyle, Span};
use nico_talos_config::Origin;
use serde_json::Number;

use super::{Value, Yaml};
use crate::error::Error;

const MAX_DEPTH: usize = 100;

/// The number of values that aliases may add to a file.
const MAX_ALIASED: usize = 200_000;

/// Decodes UTF-8, or UTF-16 with a byte order mark, and removes the mark.
pub(crate) fn decode(bytes: Vec<u8>) -> Option<String> {
    let text = match bytes.as_chunks::<2>() {
        ([[0xff, 0xfe], units @ ..], []) => utf_16(units, u16::from_le_bytes)?,
        ([[0xfe, 0xff], units @ ..], []) => utf_16(units, u16::from_be_bytes)?,
        _ => String::from_utf8(bytes).ok()?,
    };
    (!text.contains('\0')).then(|| text.trim_start_matches('\u{feff}').to_owned())
}

fn utf_16(units: &[[u8; 2]], unit: fn([u8; 2]) -> u16) -> Option<String> {
    let letters = char::decode_utf16(units.iter().copied().map(unit));
    letters.map(Result::ok).collect()
}

/// The documents of a file, without empty ones.
pub(crate) fn parse(text: &str, file: &str) -> Result<Vec<Yaml>, Error> {
    let mut reader = Reader {
        origin: Origin::new(file, 0),
        text,
        open: Vec::new(),
        anchors: HashMap::new(),
        aliased: 0,
        documents: Vec::new(),
    };
    let mut parser = parser(text);
    while let Some(next) = parser.next_event() {
        match next {
            Ok((Event::StreamEnd, _)) => break,
            Ok((event, span)) => reader.event(event, &span)?,
            Err(error) => {
                let origin = Origin::new(file, error.marker().line());
                let problem = format!("this is not YAML: {}", error.info());
                return Err(Error::invalid(&origin, problem));
            }
        }
    }
    Ok(reader.documents)
}

/// The text without its comments, as far as it is YAML. Lines keep their numbers.
pub(crate) fn without_comments(text: &str) -> String {
    let mut comments = Vec::new();
    let mut parser = parser(text);
    while let Some(Ok((event, span))) = parser.next_event() {
        match event {
            Event::StreamEnd => break,
            Event::Comment(..) => comments.extend(span.byte_range()),
            _ => {}
        }
    }
    comments.sort_by_key(|comment| comment.start);
    let (mut result, mut done) = (String::new(), 0);
    for comment in comments {
        result.push_str(text.get(done..comment.start).unwrap_or_default());
        done = comment.end;
    }
    result + &text[done..]
}

fn parser(text: &str) -> Parser<'_, granit_parser::StrInput<'_>> {
    let options = granit_parser::options! {
        max_buffered_comment_events: 10_000,
        flow_nesting_limit: MAX_DEPTH,
        block_nesting_limit: MAX_DEPTH,
    };
    Parser::new_from_str_with_options(text, options)
}

/// The value of a scalar without quotes.
pub(crate) fn plain(text: &str) -> Value {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "true" | "True" | "TRUE" => Value::Bool(true),
        "false" | "False" | "FALSE" => Value::Bool(false),
        _ if number(text).is_some() => Value::Number(text.to_owned()),
        _ => Value::Text(text.to_owned(), None),
    }
}

/// The finite number that a scalar without quotes is. As in YAML 1.1, `0644` is octal.
pub(crate) fn number(text: &str) -> Option<Number> {
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    if !unsigned.starts_with(|first: char| first.is_ascii_digit() || first == '.') {
        return None;
    }
    let digits = unsigned.replace('_', "");
    let whole = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8), ("", 10)]
        .into_iter()
        .find_map(|(prefix, base)| {
            let digits = digits.strip_prefix(prefix)?;
            u64::from_str_radix(digits, base)
                .ok()
                .filter(|_| !digits.starts_with('+'))
        });
    match (whole, text.starts_with('-')) {
        (Some(whole), false) => Some(whole.into()),
        (Some(whole), true) => Number::from_i128(-i128::from(whole)),
        (None, _) => Number::from_f64(text.replace('_', "").parse().ok()?),
    }
}

struct Reader<'text> {
    origin: Origin,
    text: &'text str,
    open: Vec<Open>,
    anchors: HashMap<usize, Yaml>,
    aliased: usize,
    documents: Vec<Yaml>,
}

/// A list or a mapping whose end is still to come. The children of a mapping are keys and values in turn.
struct Open {
    origin: Origin,
    anchor: usize,
    children: Vec<Yaml>,
}

impl Reader<'_> {
    fn event(&mut self, event: Event<'_>, span: &Span) -> Result<(), Error> {
        let origin = Origin {
            line: span.start.line(),
            ..self.origin.clone()
        };
        match event {
            Event::Scalar(text, style, anchor, tag) => {
                let tag = tag.and_then(|tag| {
                    let suffix = tag.suffix_in_namespace("tag:yaml.org,2002:");
                    suffix.map(|suffix| suffix.to_string())
                });
                if tag.as_deref() == Some("binary") {
                    return Err(Error::unsupported(&origin, "the tag `!!binary`"));
                }
                let value = match style {
                    ScalarStyle::Plain if tag.as_deref() != Some("str") => plain(&text),
                    ScalarStyle::SingleQuoted => Value::Text(text.into_owned(), Some('\'')),
                    ScalarStyle::Literal | ScalarStyle::Folded => {
                        Value::Text(self.block(&text, span).to_owned(), Some('|'))
                    }
                    _ => Value::Text(text.into_owned(), Some('"')),
                };
                self.place(Yaml { origin, value }, anchor);
            }
            Event::Alias(anchor) => {
                let found = self.anchors.get(&anchor).cloned();
                let mut found = found
                    .ok_or_else(|| Error::invalid(&origin, "the alias is inside its own anchor"))?;
                let (count, depth) = extent(&found);
                self.aliased += count;
                if self.aliased > MAX_ALIASED || self.open.len() + depth > 2 * MAX_DEPTH {
                    return Err(Error::invalid(&origin, "aliases make the file too large"));
                }
                found.origin = origin;
                self.place(found, 0);
            }
            Event::SequenceStart(_, anchor, _) | Event::MappingStart(_, anchor, _) => {
                self.open.push(Open {
                    origin,
                    anchor,
                    children: Vec::new(),
                });
            }
            Event::SequenceEnd | Event::MappingEnd => {
                if let Some(open) = self.open.pop() {
                    let value = match event {
                        Event::SequenceEnd => Value::List(open.children),
                        _ => mapping(open.children)?,
                    };
                    let origin = open.origin;
                    self.place(Yaml { origin, value }, open.anchor);
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// The parser ends the last line of a block scalar where the file does not; go-yaml does not.
    fn block<'a>(&self, text: &'a str, span: &Span) -> &'a str {
        let is_last = span.byte_range().map(|range| range.end) == Some(self.text.len());
        let last_line = self.text.rsplit('\n').next().unwrap_or_default();
        match text.strip_suffix('\n') {
            Some(shorter) if is_last && !last_line.trim().is_empty() => shorter,
            _ => text,
        }
    }

    fn place(&mut self, node: Yaml, anchor: usize) {
        if anchor != 0 {
            self.anchors.insert(anchor, node.clone());
        }
        match self.open.last_mut() {
            Some(parent) => parent.children.push(node),
            None if matches!(node.value, Value::Null) => {}
            None => self.documents.push(node),
        }
    }
}

/// The number of values in a value, and their depth.
fn extent(node: &Yaml) -> (usize, usize) {
    let add = |(count, depth): (usize, usize), child: &Yaml| {
        let inner = extent(child);
        (count + inner.0, depth.max(inner.1 + 1))
    };
    match &node.value {
        Value::List(items) => items.iter().fold((1, 1), add),
        Value::Map(fields) => fields.iter().map(|(_, value)| value).fold((1, 1), add),
        _ => (1, 1),
    }
}

fn mapping(children: Vec<Yaml>) -> Result<Value, Error> {
    let mut fields: Vec<(String, Yaml)> = Vec::new();
    let mut merged = Vec::new();
    let mut children = children.into_iter();
    while let (Some(key), Some(mut value)) = (children.next(), children.next()) {
        let name = key.scalar();
        let name = name.ok_or_else(|| key.invalid("a key must be a word; is a quote missing?"))?;
        match value.value {
            Value::List(items) if name == "<<" => merged.extend(items),
            Value::Map(_) if name == "<<" => merged.push(value),
            _ if fields.iter().any(|(known, _)| known == name) => {
                return Err(key.invalid(format!("`{name}` is there twice; remove one")));
            }
            _ => {
                if !matches!(value.value, Value::Text(_, Some('|'))) {
                    value.origin = key.origin.clone();
                }
                fields.push((name.to_owned(), value));
            }
        }
    }
    for other in &merged {
        for (name, value) in other.fields()? {
            if !fields.iter().any(|(known, _)| known == name) {
                fields.push((name.clone(), value.clone()));
            }
        }
    }
    Ok(Value::Map(fields))
}
