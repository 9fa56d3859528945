//! Spacing that go-yaml accepts and YAML 1.2 does not: a comment without a space before it, and the `|` or `>` of a
//! block scalar on its own line, indented no more than its key.
//!
//! The parser gets spaces in place of the comment or the line break, so that all locations stay.

use std::ops::Range;

use granit_parser::{Options, Parser};

/// Limit of passes over a file; each finds one place.
const MAX_PASSES: usize = 100;

/// The text without such spacing. None if it has other errors, or none.
pub(super) fn masked(text: &str, options: fn() -> Options) -> Option<String> {
    let mut text = text.to_owned();
    for pass in 0..MAX_PASSES {
        let Some(error) = Parser::new_from_str_with_options(&text, options()).find_map(Result::err)
        else {
            return (pass > 0).then_some(text);
        };
        let blank = excess(&text, error.marker().byte_offset()?)?;
        text.replace_range(blank.clone(), &" ".repeat(blank.len()));
    }
    None
}

/// The comment or the line break that causes the error at an offset.
fn excess(text: &str, at: usize) -> Option<Range<usize>> {
    let (before, rest) = text.split_at_checked(at)?;
    let line = rest.lines().next()?;
    let is_header = |it: char| "|>+-".contains(it) || it.is_ascii_digit();
    let after_header = line.trim_start_matches(is_header);
    if after_header.starts_with('#') {
        return Some(at + line.len() - after_header.len()..at + line.len());
    }
    let key = before.trim_end();
    let is_alone = line.starts_with(['|', '>'])
        && after_header.trim().is_empty()
        && key.ends_with([':', '-'])
        && before[key.len()..].contains('\n');
    is_alone.then_some(key.len()..at)
}

#[cfg(test)]
mod tests {
    use crate::load::parse;
    use crate::source::FileId;

    #[test]
    fn the_spacing_of_go_yaml_is_read() {
        for (text, expected) in [
            ("a:\n  b:\n  |\n    c\n  d: e\n", Some("c\n")),
            ("a:\r\n  b:\r\n  >-\r\n    c\r\n  d: e\r\n", Some("c")),
            ("a:\n  b: \"c\"#d\n  e: 'f'#g\n", Some("c")),
            ("a: {b: c}#d\n", Some("c")),
            ("a:\n  b: |#d\n    c\n", Some("c\n")),
            ("a:\n  b:\n  'c'\n  d: e\n", None),
        ] {
            let parsed = parse(FileId::default(), text);
            let first = parsed.documents.first();
            let value = first.and_then(|it| it.path(&["a", "b"])?.text());
            assert_eq!(
                (value, parsed.findings.is_empty()),
                (expected, expected.is_some()),
                "{text}"
            );
        }
    }
}
