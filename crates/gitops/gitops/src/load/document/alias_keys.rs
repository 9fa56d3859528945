//! An alias as a key, as in `*app: value`. For go-yaml the name ends before the colon, and for YAML 1.2 after it.
//!
//! The parser gets `_` in place of the `*`, so that all locations stay and it reads a plain key.

use std::borrow::Cow;
use std::collections::HashMap;

use granit_parser::{Event, Options, Parser};

use super::{Anchored, start_of};

/// Limit of passes over a file; each finds at least one alias in each document.
const MAX_PASSES: usize = 100;

/// The text with `_` for the `*` of each alias that a colon follows.
pub(super) fn masked(mut text: Cow<'_, str>, options: fn() -> Options) -> Cow<'_, str> {
    for _ in 0..MAX_PASSES {
        if !text.split('*').skip(1).any(begins_with_key) {
            break;
        }
        let found = aliases(&text, options());
        if found.is_empty() {
            break;
        }
        for at in found {
            text.to_mut().replace_range(at..=at, "_");
        }
    }
    text
}

/// True if [`masked`] has turned an alias at this offset into a plain scalar.
pub(super) fn is_masked(text: &str, masked: &str, at: usize) -> bool {
    text.as_bytes().get(at) == Some(&b'*') && masked.as_bytes().get(at) == Some(&b'_')
}

/// The number of the last anchor with this name. The parser keeps the names to itself.
pub(super) fn anchor(text: &str, anchors: &HashMap<usize, Anchored>, name: &str) -> Option<usize> {
    let written = format!("&{name}");
    let named = anchors.iter().filter(|(_, anchored)| {
        let before = text.get(..anchored.node.at.start as usize);
        before.is_some_and(|before| before.trim_end().ends_with(&written))
    });
    named.map(|(number, _)| *number).max()
}

/// True if a text begins with the name of an anchor and a colon.
fn begins_with_key(text: &str) -> bool {
    let rest = text.trim_start_matches(|it: char| it.is_ascii_alphanumeric() || "-_".contains(it));
    rest.len() < text.len() && rest.starts_with(':')
}

/// The offsets of the aliases whose names end with a colon, up to the first syntax error of each document.
fn aliases(text: &str, options: Options) -> Vec<usize> {
    let mut parser = Parser::new_from_str_with_options(text, options);
    let mut found = Vec::new();
    loop {
        match parser.next_event() {
            None | Some(Ok((Event::StreamEnd { .. }, _))) => return found,
            Some(Ok((Event::UnresolvedAlias { name, .. }, span))) => {
                let at = start_of(&span);
                let alias = text.get(at..).and_then(|rest| rest.strip_prefix('*'));
                if name.ends_with(':') && alias.is_some_and(begins_with_key) {
                    found.push(at);
                }
            }
            Some(Ok(_)) => {}
            Some(Err(_)) => {
                if !matches!(parser.proceed_next_document(), Ok(true)) {
                    return found;
                }
            }
        }
    }
}
