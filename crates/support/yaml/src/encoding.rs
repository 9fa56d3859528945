//! Encodings of text files, as editors save them.

use encoding_rs::UTF_8;

use crate::error::{Error, Origin};

/// The place at which a file stops being text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is not valid UTF-8; save the file as UTF-8")]
pub struct NotText {
    /// The line, from 1.
    pub line: usize,
    /// The length of the text before the place.
    pub offset: usize,
}

impl NotText {
    /// The same error, in a file.
    pub fn in_file(self, file: &str) -> Error {
        let message = "the text is not valid UTF-8; save the file as UTF-8";
        Error::new(Some(&Origin::new(file, self.line)), message)
    }
}

/// Decodes UTF-8, or UTF-16 with a byte order mark, and removes the mark.
///
/// # Errors
/// If the bytes are malformed or contain NUL, as those of any other wide encoding do.
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    let (text, _, is_malformed) = UTF_8.decode(bytes);
    let malformed = is_malformed.then(|| text.find(char::REPLACEMENT_CHARACTER));
    match text.find('\0').into_iter().chain(malformed.flatten()).min() {
        None => Ok(text.into_owned()),
        Some(offset) => Err(NotText {
            line: 1 + text[..offset].matches('\n').count(),
            offset,
        }),
    }
}

/// A text in the encoding of another file: UTF-8 or UTF-16, with the byte order mark if that has one.
pub fn encode_like(text: &str, other: &[u8]) -> Vec<u8> {
    let marked = || "\u{feff}".encode_utf16().chain(text.encode_utf16());
    match other {
        [0xff, 0xfe, ..] => marked().flat_map(u16::to_le_bytes).collect(),
        [0xfe, 0xff, ..] => marked().flat_map(u16::to_be_bytes).collect(),
        [0xef, 0xbb, 0xbf, ..] => format!("\u{feff}{text}").into_bytes(),
        _ => text.as_bytes().to_vec(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn byte_order_marks_are_understood() {
        for bytes in [&b"\xef\xbb\xbfa"[..], b"\xff\xfea\0", b"\xfe\xff\0a"] {
            assert_eq!(decode(bytes).as_deref(), Ok("a"));
        }
        for bytes in [&b"\ncaf\xe9"[..], b"\n\0:\0", b"\xff\xfe\n\0\0\xd8"] {
            assert_eq!(decode(bytes).unwrap_err().line, 2);
        }
    }
}
