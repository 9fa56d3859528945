//! The parser: events to nodes, with aliases and merge keys resolved.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use granit_parser::{Event, Parser, ScalarStyle, Span, StrInput, Tag};

use super::node::{Node, Style, Value};
use crate::error::{Error, Origin};
use crate::manifests;

/// Nesting limit, with aliases expanded: the trees are walked by recursion.
const MAX_DEPTH: usize = 100;

/// Aliases may add this many bytes to a file.
const ALIAS_BYTES: usize = 16 * 1024 * 1024;

/// The rules for scalars, tags and keys.
pub(crate) enum Dialect {
    /// Rejects duplicate keys and unknown tags, and leaves the types of scalars to the caller.
    Strict,
    /// See [`manifests`].
    Kubectl,
}

/// Reads the documents of a text that begins at `first_line` of its file, without empty ones.
pub fn read(text: &str, file: &str, first_line: usize) -> Result<Vec<Node>, Error> {
    read_as(Dialect::Strict, text, file, first_line)
}

pub(crate) fn read_as(
    dialect: Dialect,
    text: &str,
    file: &str,
    first_line: usize,
) -> Result<Vec<Node>, Error> {
    let start = Origin::new(file, first_line);
    if text.contains('\0') {
        let message = "the text contains NUL bytes and may be UTF-16; save it as UTF-8";
        return Err(Error::new(Some(&start), message));
    }
    let mut reader = Reader {
        dialect,
        start,
        open: Vec::new(),
        anchors: HashMap::new(),
        alias_bytes: 0,
        documents: Vec::new(),
    };
    let mut parser = parser(text);
    loop {
        match parser.next_event() {
            None | Some(Ok((Event::StreamEnd { .. }, _))) => return Ok(reader.documents),
            Some(Ok((event, span))) => reader.event(event, &span)?,
            Some(Err(error)) => {
                let origin = reader.origin(error.marker().line());
                let message = format!("invalid YAML: {}", error.info());
                return Err(Error::new(Some(&origin), message));
            }
        }
    }
}

/// A comment in a text.
pub struct Comment {
    /// Its line, from 1.
    pub line: usize,
    /// The number of characters before its `#`.
    pub column: usize,
    /// Its place in the text, with the `#`.
    pub bytes: Range<usize>,
}

/// The comments of a text in their order, as far as it is YAML.
pub fn comments(text: &str) -> Vec<Comment> {
    let mut comments = Vec::new();
    let mut parser = parser(text);
    while let Some(Ok((event, span))) = parser.next_event() {
        match event {
            Event::StreamEnd { .. } => break,
            Event::Comment { .. } => comments.extend(span.byte_range().map(|bytes| Comment {
                line: span.start.line(),
                column: span.start.col(),
                bytes,
            })),
            _ => {}
        }
    }
    comments.sort_by_key(|comment| comment.bytes.start);
    comments
}

/// The text without its comments, as far as it is YAML. Lines keep their numbers.
pub fn without_comments(text: &str) -> String {
    let (mut result, mut done) = (String::new(), 0);
    for Comment { bytes, .. } in comments(text) {
        result.push_str(text.get(done..bytes.start).unwrap_or_default());
        done = bytes.end;
    }
    result + &text[done..]
}

pub(crate) fn parser(text: &str) -> Parser<'_, StrInput<'_>> {
    let options = granit_parser::options! {
        block_scalar_eof_without_line_feed: true,
        max_buffered_comment_events: 10_000,
    };
    Parser::new_from_str_with_options(text, options)
}

struct Reader {
    dialect: Dialect,
    start: Origin,
    open: Vec<Open>,
    anchors: HashMap<usize, Node>,
    alias_bytes: usize,
    documents: Vec<Node>,
}

/// A list or a map whose end has not been read yet.
struct Open {
    node: Node,
    anchor: usize,
    /// The items of a list; keys and values of a map in turn.
    children: Vec<Node>,
}

impl Reader {
    fn origin(&self, line: usize) -> Origin {
        Origin {
            file: self.start.file.clone(),
            line: self.start.line + line.saturating_sub(1),
        }
    }

    fn event(&mut self, event: Event<'_>, span: &Span) -> Result<(), Error> {
        let here = Node {
            origin: Some(self.origin(span.start.line())),
            ..Node::default()
        };
        match event {
            Event::Scalar {
                value,
                style,
                anchor_id,
                tag,
                ..
            } => {
                let (text, is_plain) = (&value, style.is_plain());
                let value = match self.dialect {
                    Dialect::Strict => scalar(text, is_plain, tag.as_deref().map(Tag::suffix)),
                    Dialect::Kubectl => manifests::scalar(text, is_plain, tag.as_deref()),
                };
                let mut node = here.with(value.map_err(|message| here.error(message))?);
                node.style = match style {
                    ScalarStyle::SingleQuoted { .. } => Style::SingleQuoted,
                    ScalarStyle::Literal { .. } | ScalarStyle::Folded { .. } => {
                        Style::Block(self.origin(span.start.line()).line)
                    }
                    _ => Style::Other,
                };
                self.place(node, anchor_id);
            }
            Event::Alias { anchor_id, .. } => {
                let Some(node) = self.anchors.get(&anchor_id) else {
                    return Err(here.error("the alias is used inside its own anchor"));
                };
                let (bytes, depth) = extent(node);
                self.alias_bytes += bytes;
                if self.alias_bytes > ALIAS_BYTES || self.open.len() + depth > MAX_DEPTH {
                    return Err(here.error("the aliases expand to too much data"));
                }
                self.place(node.clone(), 0);
            }
            Event::SequenceStart { anchor_id, .. } => {
                self.begin(here.with(Value::List(Vec::new())), anchor_id)?;
            }
            Event::MappingStart { anchor_id, .. } => {
                self.begin(here.with(Value::Map(Vec::new())), anchor_id)?;
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => {
                if let Some(mut open) = self.open.pop() {
                    open.node.value = if open.node.is_map() {
                        Value::Map(match self.dialect {
                            Dialect::Strict => fields(open.children)?,
                            Dialect::Kubectl => manifests::fields(open.children)?,
                        })
                    } else {
                        Value::List(open.children)
                    };
                    self.place(open.node, open.anchor);
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn begin(&mut self, node: Node, anchor: usize) -> Result<(), Error> {
        if self.open.len() >= MAX_DEPTH {
            return Err(node.error(format!(
                "values are nested more than {MAX_DEPTH} levels deep"
            )));
        }
        self.open.push(Open {
            node,
            anchor,
            children: Vec::new(),
        });
        Ok(())
    }

    fn place(&mut self, node: Node, anchor: usize) {
        if anchor != 0 {
            self.anchors.insert(anchor, node.clone());
        }
        match self.open.last_mut() {
            Some(open) => open.children.push(node),
            None if node.is_null() => {}
            None => self.documents.push(node),
        }
    }
}

/// The size in bytes and the depth of a value.
fn extent(node: &Node) -> (usize, usize) {
    let keys: usize = node.fields().iter().map(|(key, _)| key.len()).sum();
    let own = size_of::<Node>() + keys + node.text().map_or(0, str::len);
    let children = node.children().into_iter().map(extent);
    children.fold((own, 1), |(bytes, depth), child| {
        (bytes + child.0, depth.max(child.1 + 1))
    })
}

fn scalar(text: &str, is_plain: bool, tag: Option<&str>) -> Result<Value, &'static str> {
    match tag {
        None if !is_plain => Ok(Value::Text(text.to_owned())),
        Some("" | "str") => Ok(Value::Text(text.to_owned())),
        None | Some("int" | "float" | "bool" | "null") => Ok(Value::unquoted(text)),
        Some("binary") => Err("YAML tags are not supported here; remove the tag"),
        Some(_) => Err("YAML tags are not supported here; remove the tag, or quote the value"),
    }
}

fn fields(children: Vec<Node>) -> Result<Vec<(String, Node)>, Error> {
    let mut fields = Vec::new();
    let mut merged = Vec::new();
    let mut seen = HashSet::new();
    let mut children = children.into_iter();
    while let (Some(key), Some(mut value)) = (children.next(), children.next()) {
        let Some(name) = key.text() else {
            return Err(
                key.error("a key must be a string; is this a template that was not rendered?")
            );
        };
        if !seen.insert(name.to_owned()) {
            return Err(key.error(format!("duplicate key {name:?}; keep only one")));
        }
        if matches!(&key.value, Value::Plain(text) if text == "<<") {
            match value.value {
                Value::List(maps) => merged.extend(maps),
                _ => merged.push(value),
            }
        } else {
            value.origin.clone_from(&key.origin);
            fields.push((name.to_owned(), value));
        }
    }
    for map in merged {
        let Value::Map(inherited) = map.value else {
            return Err(map.error("`<<` takes a map or a list of maps"));
        };
        fields.extend(
            inherited
                .into_iter()
                .filter(|(key, _)| seen.insert(key.clone())),
        );
    }
    Ok(fields)
}
