//! Warnings for the sender of a request, whether it is done or refused.

use std::sync::{Mutex, PoisonError};

use http::HeaderMap;
use http::header::{HeaderValue, WARNING};

/// How much is said in all before texts are cut, in characters.
const MOST: usize = 4 * 1024;
/// What is left of a text then, in characters.
const CUT: usize = 256;

/// Texts of `Warning` headers, in the order in which they were found.
#[derive(Debug, Default)]
pub(crate) struct Warnings(Mutex<Vec<String>>);

impl Warnings {
    /// Warns of something, once.
    pub(crate) fn add(&self, text: impl Into<String>) {
        let text = text.into();
        let mut texts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if !text.is_empty() && !texts.contains(&text) {
            texts.push(text);
        }
    }

    /// Warns of several things.
    pub(crate) fn extend(&self, texts: impl IntoIterator<Item = String>) {
        texts.into_iter().for_each(|text| self.add(text));
    }

    /// Writes the headers. Long texts are cut where they are too much together.
    pub(crate) fn write(&self, headers: &mut HeaderMap) {
        let texts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let length = |text: &String| text.chars().count();
        let all_fit = texts.iter().map(length).sum::<usize>() <= MOST;
        let mut said = 0;
        for text in texts.iter() {
            let text: String = match all_fit {
                true => text.clone(),
                false if said >= MOST => break,
                false => text.chars().take(CUT).collect(),
            };
            said += length(&text);
            let warning = format!("299 - {}", quoted(&text));
            if let Ok(value) = HeaderValue::from_bytes(warning.as_bytes()) {
                headers.append(WARNING, value);
            }
        }
    }
}

/// A quoted string as headers have it: only quotes and backslashes are escaped.
fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(texts: impl IntoIterator<Item = String>) -> Vec<String> {
        let warnings = Warnings::default();
        warnings.extend(texts);
        let mut headers = HeaderMap::new();
        warnings.write(&mut headers);
        let text = |value: &HeaderValue| String::from_utf8(value.as_bytes().to_vec()).unwrap();
        headers.get_all(WARNING).iter().map(text).collect()
    }

    #[test]
    fn a_warning_is_given_once_and_quoted() {
        let said = headers(["a \"b\" \\ ü", "", "c", "c"].map(str::to_owned));
        assert_eq!(said, [r#"299 - "a \"b\" \\ ü""#, r#"299 - "c""#]);
    }

    #[test]
    fn long_texts_are_cut_where_they_are_too_much_together() {
        let long = |at: usize| format!("{at:0>300}");
        assert_eq!(headers((0..13).map(long))[0].len(), 308);
        let said = headers((0..20).map(long));
        assert_eq!((said.len(), said[0].len()), (16, 264));
    }
}
