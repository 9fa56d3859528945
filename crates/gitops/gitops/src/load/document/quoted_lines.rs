//! Lines of a quoted scalar that are indented no more than its key, which go-yaml accepts and YAML 1.2 does not.
//!
//! The parser gets a space in place of the line break before them, so that all locations stay, and [`restored`] reads
//! the value from the real text.

use std::ops::Range;

use granit_parser::{ErrorKind, Event, Options, Parser};

use super::apostrophes;

/// The end of the parser's message for such a line.
pub(super) const REFUSAL: &str = "invalid indentation in multiline quoted scalar";

/// Limit of passes over a file; each finds one line.
const MAX_PASSES: usize = 100;

/// The text with those lines joined to the ones before. None if it has other errors, as after a forgotten quote.
pub(super) fn masked(text: &str, options: fn() -> Options) -> Option<String> {
    let mut text = text.to_owned();
    for _ in 0..MAX_PASSES {
        let Some(error) = Parser::new_from_str_with_options(&text, options()).find_map(Result::err)
        else {
            return Some(text);
        };
        if !matches!(error.kind(), ErrorKind::InvalidQuotedScalarIndent) {
            return None;
        }
        let end = text.get(..error.marker().byte_offset()?)?.rfind('\n')?;
        let start = end - usize::from(text[..end].ends_with('\r'));
        text.replace_range(start..=end, &" ".repeat(end + 1 - start));
    }
    None
}

/// The value of the scalar in `range`, if [`masked`] has changed it.
pub(super) fn restored(
    range: Range<usize>,
    text: &str,
    masked: &str,
    options: fn() -> Options,
) -> Option<String> {
    if std::ptr::eq(text, masked) {
        return None;
    }
    let (written, joined) = (text.get(range.clone())?, masked.get(range)?);
    if written.matches('\n').count() == joined.matches('\n').count() {
        return None;
    }
    // On its own, the scalar needs no indentation.
    let alone = apostrophes::masked(written, options);
    let mut parser = Parser::new_from_str_with_options(&alone, options());
    let value = parser.find_map(|event| match event {
        Ok((Event::Scalar(value, ..), _)) => Some(value.into_owned()),
        _ => None,
    })?;
    Some(apostrophes::restored(&value, 0..written.len(), written, &alone).unwrap_or(value))
}

#[cfg(test)]
mod tests {
    use crate::load::parse;
    use crate::source::FileId;

    #[test]
    fn the_lines_of_a_quoted_scalar_need_no_indentation() {
        for (text, expected) in [
            ("a:\n  b: '{\n    c\n  }'\n  d: e\n", Some("{ c }")),
            ("a:\r\n  b: 'c\r\nd'\r\n", Some("c d")),
            ("a:\n  b: \"c\\'\n\n  d\"\n", Some("c'\nd")),
            ("a:\n  b: 'c\n  d: 'e'\n", None),
        ] {
            let parsed = parse(FileId::default(), text);
            let value = parsed
                .documents
                .first()
                .and_then(|it| it.path(&["a", "b"])?.text());
            assert_eq!(
                (value, parsed.findings.is_empty()),
                (expected, expected.is_some()),
                "{text}"
            );
        }
    }
}
