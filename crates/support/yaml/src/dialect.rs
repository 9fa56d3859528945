//! Rewrites syntax that YAML 1.2 forbids but Go's parser accepts. Values and line numbers do not change.

use std::borrow::Cow;
use std::ops::Range;

use granit_parser::{ErrorKind, Event};

/// Each pass finds one syntax error in each document, and parses the text again. Past both limits, the remaining syntax
/// is an error.
const PASSES: usize = 100;
const PARSED_BYTES: usize = 4 << 20;

/// A text as valid YAML 1.2, up to the first error that Go would report too.
pub struct Normalized<'a> {
    text: Cow<'a, str>,
    /// The original offset of each byte, and of the end. Empty if nothing was rewritten.
    origins: Vec<usize>,
}

/// A part of the text, and its replacement.
type Edit = (Range<usize>, &'static str);

impl<'a> Normalized<'a> {
    /// Rewrites a text.
    pub fn of(text: &'a str) -> Self {
        let mut normalized = Self::unchanged(text);
        for _ in 0..PASSES.max(PARSED_BYTES / text.len().max(1024)) {
            let edits = edits(&normalized.text);
            if edits.is_empty() {
                break;
            }
            normalized = normalized.edited(edits);
        }
        normalized
    }

    /// Takes a text as it is. Most need no rewriting, which a caller can find out by parsing them.
    pub fn unchanged(text: &'a str) -> Self {
        let (text, origins) = (text.into(), Vec::new());
        Self { text, origins }
    }

    /// The text for the parser.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The offset in the original text that corresponds to one in [`Self::text`].
    pub fn origin(&self, offset: usize) -> usize {
        self.origins.get(offset).copied().unwrap_or(offset)
    }

    fn edited(&self, mut edits: Vec<Edit>) -> Self {
        edits.sort_by_key(|(range, _)| range.start);
        edits.push((self.text.len()..self.text.len(), ""));
        let (mut text, mut origins, mut done) = (String::new(), Vec::new(), 0);
        for (range, replacement) in edits {
            if let Some(kept) = self.text.get(done..range.start) {
                text.extend([kept, replacement]);
                let offsets = (done..range.start).chain(replacement.bytes().map(|_| range.start));
                origins.extend(offsets.map(|it| self.origin(it)));
                done = range.end;
            }
        }
        origins.push(self.origin(done));
        let text = text.into();
        Self { text, origins }
    }
}

fn edits(text: &str) -> Vec<Edit> {
    let (mut parser, mut edits) = (crate::read::parser(text), Vec::new());
    loop {
        match parser.next_event() {
            None | Some(Ok((Event::StreamEnd { .. }, _))) => return edits,
            Some(Ok(_)) => {}
            Some(Err(error)) => {
                let at = error.marker().byte_offset();
                edits.extend(
                    at.and_then(|at| repairs(text, at, error.kind()))
                        .unwrap_or_default(),
                );
                if !matches!(parser.proceed_next_document(), Ok(true)) {
                    return edits;
                }
            }
        }
    }
}

fn space(at: usize) -> Edit {
    (at..at, " ")
}

fn repairs(text: &str, at: usize, error: &ErrorKind) -> Option<Vec<Edit>> {
    let (before, rest) = text.split_at_checked(at)?;
    let line = rest.lines().next()?;
    let after_header =
        line.trim_start_matches(|it: char| "|>+-".contains(it) || it.is_ascii_digit());
    let comment = at + line.len() - after_header.len();
    let key = before.trim_end();
    let indentation = |text: &str| {
        text.rsplit('\n')
            .next()
            .map_or(0, |it| it.len() - it.trim_start_matches([' ', '-']).len())
    };
    match error {
        ErrorKind::PlainScalarStartsWithDashFlowIndicator if rest.starts_with('-') => {
            Some(vec![(at..at + 1, "'-'")])
        }
        // Each of several concatenated files can start with one.
        ErrorKind::BomInsideDocument if rest.starts_with('\u{feff}') => {
            Some(vec![(at..at + 3, "")])
        }
        ErrorKind::UnknownQuotedScalarEscape => escaped_apostrophes(rest, at),
        // An alias as a key: YAML 1.2 reads the colon as a part of its name.
        _ if rest.starts_with('*') => {
            let alias = line.split_whitespace().next()?.strip_suffix(':')?;
            Some(vec![space(at + alias.len())])
        }
        _ if after_header.starts_with('#') && !text[..comment].ends_with(char::is_whitespace) => {
            Some(vec![space(comment)])
        }
        // The header of a block scalar on a line of its own, indented no more than its key.
        _ if line.starts_with(['|', '>'])
            && after_header.trim().is_empty()
            && key.ends_with([':', '-'])
            && before[key.len()..].contains('\n')
            && indentation(before) <= indentation(key) =>
        {
            Some(vec![space(at)])
        }
        _ => None,
    }
}

/// Removes the backslash of each `\'` in the double-quoted string with which `rest` starts.
fn escaped_apostrophes(rest: &str, start: usize) -> Option<Vec<Edit>> {
    let (mut bytes, mut edits) = (rest.bytes().zip(start..).skip(1), Vec::new());
    loop {
        match bytes.next()? {
            (b'"', _) => return Some(edits),
            (b'\\', at) if bytes.next()?.0 == b'\'' => edits.push((at..at + 1, "")),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::read_manifests;

    const HEAD: &str = "apiVersion: v1\nkind: Any\nmetadata: {name: é}\nspec:\n";

    /// The expected values are those that kubectl sends for the same text.
    #[test]
    fn syntax_that_only_kubectl_accepts_has_the_same_values() {
        for (yaml, expected) in [
            (
                "  a: \"one\n  two\nthree\"\n  b: 'x\nz'",
                json!({"a": "one two three", "b": "x z"}),
            ),
            ("  a: \"x\"# c\n  b: [1]#d", json!({"a": "x", "b": [1]})),
            (r#"  a: "it\'s \\'""#, json!({"a": r"it's \'"})),
            (
                "  a:\n  |\n    b\n  c: |#d\n    e",
                json!({"a": "b\n", "c": "e\n"}),
            ),
            (
                "  a:\r\n  >-\r\n    b\r\n  c: 'd'#e\r\n",
                json!({"a": "b", "c": "d"}),
            ),
            ("  a: [-, -a]", json!({"a": ["-", "-a"]})),
            ("  a: &x k\n  *x: 1", json!({"a": "k", "k": 1})),
        ] {
            let manifests = read_manifests(format!("{HEAD}{yaml}").as_bytes(), "f").unwrap();
            assert_eq!(manifests[0].object["spec"], expected, "{yaml}");
        }
    }

    #[test]
    fn offsets_lead_back_to_the_original_text() {
        let text = "a: &a \"\\'\\'\"#b\n*a: [-]\nz: 1";
        let normalized = super::Normalized::of(text);
        for mark in ['#', '*', '[', ']', 'z'] {
            let offset = normalized.text().find(mark).unwrap();
            assert_eq!(Some(normalized.origin(offset)), text.find(mark), "{mark}");
        }
    }

    #[test]
    fn a_real_error_after_a_rewrite_keeps_its_line() {
        for yaml in ["  a: 'x\nz'\n  b: \"\\q\"", "  a: 'x\nz'\n  b: c: d"] {
            let error = read_manifests(format!("{HEAD}{yaml}").as_bytes(), "f").err();
            let error = error.unwrap().to_string();
            assert!(error.starts_with("f:7: invalid YAML"), "{error}");
        }
    }
}
