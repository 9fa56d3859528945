//! Rewrites syntax that YAML 1.2 forbids but kubectl's parser accepts. Values and line numbers do not change.

use std::borrow::Cow;

use granit_parser::{ErrorKind, ScanError};

use crate::read::parser;

/// Each rewrite parses the text again, so this limits the total number of bytes parsed. Past the limit, the
/// remaining syntax is reported as an error.
const PARSED_BYTES: usize = 32 * 1024 * 1024;

/// Returns `text` as valid YAML, up to the first error that kubectl would report too.
pub(crate) fn normalize(text: &str) -> Cow<'_, str> {
    let mut text = Cow::Borrowed(text);
    let mut parsed = 0;
    while parsed < PARSED_BYTES {
        parsed += text.len();
        let error = parser(&text).find_map(Result::err);
        match error.and_then(|error| rewrite(&text, &error)) {
            Some(rewritten) => text = Cow::Owned(rewritten),
            None => break,
        }
    }
    text
}

fn rewrite(text: &str, error: &ScanError) -> Option<String> {
    let (before, rest) = text.split_at_checked(error.marker().byte_offset()?)?;
    let rest = match error.kind() {
        ErrorKind::CommentNotSeparated => format!(" #{}", rest.strip_prefix('#')?),
        ErrorKind::PlainScalarStartsWithDashFlowIndicator => {
            format!("'-'{}", rest.strip_prefix('-')?)
        }
        ErrorKind::UnknownQuotedScalarEscape => without_escaped_apostrophe(rest)?,
        // An alias as a key: YAML 1.2 reads the colon as a part of its name.
        _ if rest.starts_with('*') => {
            let alias = rest.split_whitespace().next()?.strip_suffix(':')?;
            format!("{alias} {}", &rest[alias.len()..])
        }
        _ => return None,
    };
    Some(format!("{before}{rest}"))
}

/// Replaces the first `\'` in the double-quoted string at the start of `text`.
fn without_escaped_apostrophe(text: &str) -> Option<String> {
    let mut characters = text.char_indices().skip(1);
    loop {
        match characters.next()? {
            (_, '"') => return None,
            (at, '\\') if characters.next()?.1 == '\'' => {
                return Some(format!("{}{}", &text[..at], &text[at + 1..]));
            }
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
            ("  a: [-, -a]", json!({"a": ["-", "-a"]})),
            ("  a: &x k\n  *x: 1", json!({"a": "k", "k": 1})),
        ] {
            let manifests = read_manifests(format!("{HEAD}{yaml}").as_bytes(), "f").unwrap();
            assert_eq!(manifests[0].object["spec"], expected, "{yaml}");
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
