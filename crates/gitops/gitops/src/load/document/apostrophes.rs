//! The escape `\'` in double quotes, which go-yaml reads as an apostrophe and YAML 1.2 does not have.
//!
//! The parser gets `\0` in its place, so that all locations stay, and [`restored`] makes an apostrophe of it.

use std::borrow::Cow;
use std::ops::Range;

use granit_parser::{ErrorKind, Event, Options, Parser};

/// Limit of passes over a file; each finds one scalar in each document.
const MAX_PASSES: usize = 100;

/// A scalar that has one of these itself is left alone.
const NULS: [&str; 4] = [r"\0", r"\x00", r"\u0000", r"\U00000000"];

/// The text with `\0` for each `\'` in double quotes.
pub(super) fn masked(text: &str, options: fn() -> Options) -> Cow<'_, str> {
    let mut text = Cow::Borrowed(text);
    for _ in 0..MAX_PASSES {
        if !text.contains(r"\'") {
            break;
        }
        let scalars = with_unknown_escape(&text, options()).into_iter();
        let found: Vec<usize> = scalars
            .flat_map(|start| apostrophes(&text, start))
            .collect();
        if found.is_empty() {
            break;
        }
        for at in found {
            text.to_mut().replace_range(at..=at, "0");
        }
    }
    text
}

/// The value of the scalar in `range`, if [`masked`] has changed it.
pub(super) fn restored(
    value: &str,
    range: Range<usize>,
    text: &str,
    masked: &str,
) -> Option<String> {
    let is_masked = value.contains('\0') && text.get(range.clone()) != masked.get(range);
    is_masked.then(|| value.replace('\0', "'"))
}

/// The offset of the first scalar with an unknown escape in each document.
fn with_unknown_escape(text: &str, options: Options) -> Vec<usize> {
    let mut parser = Parser::new_from_str_with_options(text, options);
    let mut starts = Vec::new();
    loop {
        match parser.next_event() {
            None | Some(Ok((Event::StreamEnd { .. }, _))) => return starts,
            Some(Ok(_)) => {}
            Some(Err(error)) => {
                if matches!(error.kind(), ErrorKind::UnknownQuotedScalarEscape) {
                    starts.extend(error.marker().byte_offset());
                }
                if !matches!(parser.proceed_next_document(), Ok(true)) {
                    return starts;
                }
            }
        }
    }
}

/// The offsets of the escaped apostrophes in the scalar whose opening quote is at `start`.
fn apostrophes(text: &str, start: usize) -> Vec<usize> {
    let mut found = Vec::new();
    let mut at = start + 1;
    loop {
        let rest = text.as_bytes().get(at..).unwrap_or_default();
        match rest {
            [b'"', ..] => return found,
            [] => return Vec::new(),
            [b'\\', b'\'', ..] => found.push(at + 1),
            _ if NULS.iter().any(|nul| rest.starts_with(nul.as_bytes())) => return Vec::new(),
            _ => {}
        }
        at += if rest.starts_with(b"\\") { 2 } else { 1 };
    }
}
