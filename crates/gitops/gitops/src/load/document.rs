//! YAML parser: events to nodes with locations, without recursion and within limits.
//!
//! A syntax error in one document does not hide the others: parsing goes on with the next one.

mod extent;
mod fields;

use std::collections::HashMap;

use granit_parser::{ErrorKind, Event, Options, Parser, ScalarStyle, ScanError, Span, Tag};
use nico_yaml::Normalized;

use crate::catalogue::{FLX023, LOD002};
use crate::finding::Finding;
use crate::source::{FileId, Location};
use crate::yaml::{Field, Node, Value};

use super::block_scalar::{self, Folded};
use super::scalar;
use fields::Fields;

pub(crate) use extent::Extent;

/// The size limit of requests to an API server.
pub(crate) const MAX_DOCUMENT_BYTES: usize = 3 * 1024 * 1024;

/// Nesting limit, for each of the block and flow styles.
const MAX_DEPTH: usize = 200;

/// Nesting limit with aliases expanded.
const MAX_DEPTH_WITH_ALIASES: usize = 2 * MAX_DEPTH;

/// Limit of findings in a file. The rest of the file is not read.
const MAX_FINDINGS: usize = 100;

/// Aliases may always expand to this many bytes in a file.
const ALIAS_BYTES: usize = 64 * 1024;

/// Above [`ALIAS_BYTES`], aliases may expand a file by this factor.
const ALIAS_FACTOR: usize = 10;

/// The end of the message for a duplicate key.
const DUPLICATE: &str = "stands twice in this mapping";

/// True for a duplicate key, which some parsers accept.
pub(crate) fn is_duplicate_key(finding: &Finding) -> bool {
    finding.rule.id == FLX023.id && finding.message.ends_with(DUPLICATE)
}

/// The result of parsing a file.
#[derive(Debug, Default)]
pub struct Parsed {
    /// Its valid documents, without empty ones.
    pub documents: Vec<Node>,
    /// The comments that silence a rule.
    pub ignores: Vec<Ignore>,
    /// Syntax errors, duplicate keys and exceeded limits.
    pub findings: Vec<Finding>,
    /// Folded scalars that kustomize changes.
    pub(crate) folded: Folded,
}

/// A comment `# nico-ignore: RULE reason`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ignore {
    /// The location of the comment.
    pub at: Location,
    /// The rule's identifier.
    pub rule: String,
    /// The reason; if it is empty, the comment itself is a mistake.
    pub reason: String,
}

/// Parses the documents of a file.
pub fn parse(file: FileId, text: &str) -> Parsed {
    let parsed = read(file, text, &Normalized::unchanged(text));
    let is_syntax = |it: &Finding| it.rule.id == FLX023.id && !is_duplicate_key(it);
    if !parsed.findings.iter().any(is_syntax) {
        return parsed;
    }
    match Normalized::of(text) {
        normalized if normalized.text() == text => parsed,
        normalized => read(file, text, &normalized),
    }
}

fn read(file: FileId, text: &str, normalized: &Normalized<'_>) -> Parsed {
    let mut reader = Reader {
        file,
        text,
        normalized,
        parsed: Parsed::default(),
        builder: Builder::default(),
        alias_bytes_left: ALIAS_BYTES.max(text.len().saturating_mul(ALIAS_FACTOR)),
    };
    let mut parser = Parser::new_from_str_with_options(normalized.text(), options());
    let mut parsed_bytes = 0;
    loop {
        if reader.parsed.findings.len() >= MAX_FINDINGS {
            reader.give_up();
            break;
        }
        match parser.next_event() {
            None | Some(Ok((Event::StreamEnd { .. }, _))) => break,
            Some(Ok((event, span))) => {
                parsed_bytes = reader.end_of(&span);
                reader.event(event, span);
            }
            Some(Err(error)) => {
                reader.syntax_error(&error, parsed_bytes);
                // A second error on the way to the next document is not worth reporting.
                if !matches!(parser.proceed_next_document(), Ok(true)) {
                    break;
                }
            }
        }
    }
    reader.parsed
}

fn options() -> Options {
    granit_parser::options! {
        block_scalar_eof_without_line_feed: true,
        emit_unresolved_aliases: true,
        max_buffered_comment_events: 10_000,
        flow_nesting_limit: MAX_DEPTH,
        block_nesting_limit: MAX_DEPTH,
    }
}

struct Reader<'text> {
    file: FileId,
    text: &'text str,
    /// The text that the parser reads.
    normalized: &'text Normalized<'text>,
    parsed: Parsed,
    builder: Builder,
    alias_bytes_left: usize,
}

/// The document that is being parsed.
#[derive(Default)]
struct Builder {
    start: usize,
    open: Vec<Open>,
    root: Option<Node>,
    anchors: HashMap<usize, Anchored>,
    /// True if the document cannot be used.
    is_broken: bool,
}

/// A mapping or sequence whose end has not been parsed yet.
struct Open {
    anchor: usize,
    start: usize,
    content: OpenContent,
}

enum OpenContent {
    Sequence(Vec<Node>),
    Mapping {
        fields: Fields,
        /// The key of the next value.
        key: Option<Key>,
        /// Values of merge keys (`<<`).
        merged: Vec<Node>,
    },
}

struct Key {
    text: Box<str>,
    at: Location,
    is_quoted: bool,
}

struct Anchored {
    node: Node,
    extent: Extent,
}

impl Reader<'_> {
    fn event(&mut self, event: Event<'_>, span: Span) {
        match event {
            Event::DocumentStart { .. } => {
                self.builder = Builder {
                    start: self.start_of(&span),
                    ..Builder::default()
                };
            }
            Event::DocumentEnd { .. } => self.end_document(&span),
            Event::Comment { value, .. } => self.comment(&value, &span),
            Event::Scalar {
                value,
                style,
                anchor_id,
                tag,
                ..
            } => {
                let text = &*value;
                if style.is_folded()
                    && let Some(text) = block_scalar::refolded(text)
                {
                    self.parsed.folded.0.insert(self.at(&span), text);
                }
                let node = Node {
                    at: self.at(&span),
                    value: scalar_value(text, style, tag.as_deref()),
                };
                self.keep_anchored(anchor_id, &node);
                let is_quoted = !style.is_plain() || tag.is_some();
                self.place(node, Some(text), is_quoted);
            }
            Event::Alias { anchor_id, .. } => self.alias(anchor_id, &span),
            Event::UnresolvedAlias { name, .. } => {
                let at = self.at(&span);
                self.report(Finding::new(
                    &FLX023,
                    at,
                    format!("the alias *{name} has no anchor &{name} before it in this document"),
                ));
                let value = Value::Null;
                self.place(Node { at, value }, None, false);
            }
            Event::SequenceStart { anchor_id, .. } => {
                self.open(anchor_id, &span, OpenContent::Sequence(Vec::new()));
            }
            Event::MappingStart { anchor_id, .. } => {
                let content = OpenContent::Mapping {
                    fields: Fields::default(),
                    key: None,
                    merged: Vec::new(),
                };
                self.open(anchor_id, &span, content);
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => self.close(&span),
            _ => {}
        }
    }

    fn open(&mut self, anchor: usize, span: &Span, content: OpenContent) {
        let start = self.start_of(span);
        self.builder.open.push(Open {
            anchor,
            start,
            content,
        });
    }

    fn close(&mut self, span: &Span) {
        let Some(open) = self.builder.open.pop() else {
            return;
        };
        let (value, last) = match open.content {
            OpenContent::Sequence(items) => {
                let last = items.last().map(|item| item.at.end);
                (Value::Sequence(items.into()), last)
            }
            OpenContent::Mapping { fields, merged, .. } => {
                let last = fields.end();
                (Value::Mapping(fields.merged_with(merged)), last)
            }
        };
        // The end event of a block is located at the next token; its real end is that of its last entry.
        let end = match self.text.as_bytes().get(open.start) {
            Some(b'{' | b'[') => self.end_of(span),
            _ => last.map_or_else(|| self.end_of(span), |end| end as usize),
        };
        let node = Node {
            at: Location::new(self.file, open.start, end),
            value,
        };
        self.keep_anchored(open.anchor, &node);
        self.place(node, None, false);
    }

    fn alias(&mut self, anchor: usize, span: &Span) {
        let at = self.at(span);
        let Some(anchored) = self.builder.anchors.get(&anchor) else {
            // An alias within its own anchor, or to one that was too large to keep.
            if !self.builder.is_broken {
                self.report(Finding::new(
                    &FLX023,
                    at,
                    "the alias stands inside its own anchor",
                ));
            }
            return self.place(
                Node {
                    at,
                    value: Value::Null,
                },
                None,
                false,
            );
        };
        if let Some(text) = self.parsed.folded.0.get(&anchored.node.at).cloned() {
            self.parsed.folded.0.insert(at, text);
        }
        let extent = anchored.extent;
        let left = self.alias_bytes_left.checked_sub(extent.bytes);
        let depth = self.builder.open.len() + extent.depth;
        let node = if let Some(left) = left.filter(|_| depth <= MAX_DEPTH_WITH_ALIASES) {
            self.alias_bytes_left = left;
            Node {
                at,
                value: anchored.node.value.clone(),
            }
        } else {
            self.too_many_aliases(at);
            Node {
                at,
                value: Value::Null,
            }
        };
        let text = node.text().map(str::to_owned);
        self.place(node, text.as_deref(), true);
    }

    fn keep_anchored(&mut self, anchor: usize, node: &Node) {
        if anchor == 0 || self.builder.is_broken {
            return;
        }
        match Extent::within(node, self.alias_bytes_left) {
            Some(extent) => {
                self.alias_bytes_left -= extent.bytes;
                let node = node.clone();
                self.builder
                    .anchors
                    .insert(anchor, Anchored { node, extent });
            }
            None => self.too_many_aliases(node.at),
        }
    }

    fn too_many_aliases(&mut self, at: Location) {
        if !self.builder.is_broken {
            self.report(
                Finding::new(
                    &LOD002,
                    at,
                    "aliases make this document far larger or deeper than its text",
                )
                .fix("write the repeated part once, in a base or a component"),
            );
        }
    }

    /// Adds a finished node to its parent. `key` is its text, in case it is a key.
    fn place(&mut self, node: Node, key: Option<&str>, is_quoted: bool) {
        if self.builder.is_broken {
            return;
        }
        let Some(open) = self.builder.open.last_mut() else {
            self.builder.root = Some(node);
            return;
        };
        match &mut open.content {
            OpenContent::Sequence(items) => items.push(node),
            OpenContent::Mapping {
                fields,
                key: waiting,
                merged,
            } => match waiting.take() {
                Some(key) if &*key.text == "<<" && !matches!(node.value, Value::Text(_)) => {
                    merged.push(node);
                }
                Some(key) => {
                    let field = Field {
                        key: key.text,
                        key_at: key.at,
                        is_quoted: key.is_quoted,
                        node,
                    };
                    if let Err(twice) = fields.add(field) {
                        self.duplicate(&twice.key, key.at);
                    }
                }
                None => match key {
                    Some(text) => {
                        *waiting = Some(Key {
                            text: text.into(),
                            at: node.at,
                            is_quoted,
                        });
                    }
                    None => {
                        self.report(Finding::new(
                            &FLX023,
                            node.at,
                            "a key must be a word, and this is a list or a mapping",
                        ));
                    }
                },
            },
        }
    }

    /// Reports a duplicate key, or its cause: `value: database---` is the end of one file, glued to the next.
    fn duplicate(&mut self, key: &str, at: Location) {
        let before = self
            .text
            .get(..at.start as usize)
            .unwrap_or_default()
            .trim_end();
        if matches!(key, "apiVersion" | "kind") && before.ends_with("---") {
            let at = Location::new(self.file, before.len() - 3, before.len());
            let finding = Finding::new(&FLX023, at, "a document separator is glued to this value");
            return self.report(finding.fix("put `---` on a line of its own"));
        }
        let finding = Finding::new(&FLX023, at, format!("the key {key:?} {DUPLICATE}"));
        self.parsed
            .findings
            .push(finding.fix("remove one of the two"));
    }

    fn end_document(&mut self, span: &Span) {
        let builder = std::mem::take(&mut self.builder);
        let Some(root) = builder.root.filter(|_| !builder.is_broken) else {
            return;
        };
        let bytes = self.start_of(span).saturating_sub(builder.start);
        if bytes > MAX_DOCUMENT_BYTES {
            self.parsed.findings.push(Finding::new(
                &LOD002,
                Location::new(self.file, builder.start, builder.start),
                format!("the document has {bytes} bytes; an API server takes {MAX_DOCUMENT_BYTES}"),
            ));
        } else if !root.is_null() {
            self.parsed.documents.push(root);
        }
    }

    fn comment(&mut self, text: &str, span: &Span) {
        if let Some(rest) = text.trim_start().strip_prefix("nico-ignore:") {
            let rest = rest.trim();
            let (rule, reason) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
            self.parsed.ignores.push(Ignore {
                at: self.at(span),
                rule: rule.to_owned(),
                reason: reason.trim().to_owned(),
            });
        }
    }

    /// The offset of the quote that opens a scalar after `parsed_bytes`, if the error follows its end in a later line.
    fn unclosed_quote(&self, error: &ScanError, parsed_bytes: usize) -> Option<usize> {
        let quote = match error.kind() {
            ErrorKind::InvalidTrailingSingleQuotedScalar => '\'',
            ErrorKind::InvalidTrailingDoubleQuotedScalar => '"',
            _ => return None,
        };
        let end = self.normalized.origin(error.marker().byte_offset()?);
        let rest = self.text.get(parsed_bytes..end)?;
        let start = rest.find(quote)?;
        rest[start..].contains('\n').then_some(parsed_bytes + start)
    }

    fn syntax_error(&mut self, error: &ScanError, parsed_bytes: usize) {
        let marker = error.marker();
        if let Some(quote) = self.unclosed_quote(error, parsed_bytes) {
            let at = Location::new(self.file, quote, quote);
            let message = format!(
                "this is not YAML: unclosed quote; the next one is in line {}",
                marker.line()
            );
            return self.report(Finding::new(&FLX023, at, message));
        }
        let offset = marker
            .byte_offset()
            .unwrap_or_else(|| offset_of(self.normalized.text(), marker.line(), marker.col()));
        let offset = self.normalized.origin(offset);
        let at = Location::new(self.file, offset, offset);
        let what = error.info();
        let rule = if what.contains("nesting") || what.contains("limit") {
            &LOD002
        } else {
            &FLX023
        };
        let line_start = self.text[..self.text.floor_char_boundary(offset)]
            .rfind('\n')
            .map_or(0, |newline| newline + 1);
        let indented_by_tab = self.text[line_start..]
            .trim_start_matches(' ')
            .starts_with('\t');
        let finding = Finding::new(rule, at, format!("this is not YAML: {what}"));
        self.report(if indented_by_tab {
            finding.fix("indent with spaces; YAML does not allow tabs there")
        } else {
            finding
        });
    }

    fn give_up(&mut self) {
        let last = self.parsed.findings.last();
        let at = last.map_or(Location::start_of(self.file), |last| last.location);
        let message = format!("after {MAX_FINDINGS} mistakes, the rest of the file is not read");
        let finding = Finding::new(&LOD002, at, message);
        let consequence = "further errors in the file are not reported";
        self.parsed
            .findings
            .push(finding.consequence(consequence).fix("correct the mistakes"));
    }

    fn report(&mut self, finding: Finding) {
        self.builder.is_broken = true;
        self.parsed.findings.push(finding);
    }

    fn start_of(&self, span: &Span) -> usize {
        self.normalized
            .origin(span.start.byte_offset().unwrap_or(0))
    }

    fn end_of(&self, span: &Span) -> usize {
        self.normalized.origin(span.end.byte_offset().unwrap_or(0))
    }

    fn at(&self, span: &Span) -> Location {
        Location::new(self.file, self.start_of(span), self.end_of(span))
    }
}

fn scalar_value(text: &str, style: ScalarStyle, tag: Option<&Tag>) -> Value {
    let kind = tag.and_then(|tag| tag.suffix_in_namespace("tag:yaml.org,2002:"));
    match kind.as_deref() {
        Some("str") => Value::Text(text.into()),
        Some("binary") => Value::Text(scalar::decoded(text).into()),
        Some("int" | "float" | "bool" | "null") => scalar::resolve(text),
        _ if style.is_plain() => scalar::resolve(text),
        _ => Value::Text(text.into()),
    }
}

fn offset_of(text: &str, line: usize, column: usize) -> usize {
    let line_start: usize = text
        .split_inclusive('\n')
        .take(line.saturating_sub(1))
        .map(str::len)
        .sum();
    let in_line = text[line_start..].char_indices().nth(column);
    in_line.map_or(text.len(), |(offset, _)| line_start + offset)
}

#[cfg(test)]
mod tests;
