//! Encodings of text files, as editors save them.

/// Decodes UTF-8, or UTF-16 with a byte order mark, and removes the mark. Text with NUL is rejected, because it
/// is probably in another encoding.
pub fn decode(bytes: Vec<u8>) -> Option<String> {
    let mut text = decode_utf_16(&bytes).or_else(|| String::from_utf8(bytes).ok())?;
    // Removing the mark in place leaves no copy of a secret behind.
    text.drain(..text.len() - text.trim_start_matches('\u{feff}').len());
    (!text.contains('\0')).then_some(text)
}

/// Decodes UTF-16 with a byte order mark, and removes the mark. Returns `None` for any other encoding.
pub fn decode_utf_16(bytes: &[u8]) -> Option<String> {
    let (units, unit): (_, fn([u8; 2]) -> u16) = match bytes.as_chunks::<2>() {
        // The byte order mark of UTF-32 starts like that of UTF-16.
        ([_, [0, 0], ..], _) => return None,
        ([[0xff, 0xfe], units @ ..], []) => (units, u16::from_le_bytes),
        ([[0xfe, 0xff], units @ ..], []) => (units, u16::from_be_bytes),
        _ => return None,
    };
    let letters = char::decode_utf16(units.iter().copied().map(unit));
    letters.map(Result::ok).collect()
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
            assert_eq!(decode(bytes.to_vec()).as_deref(), Some("a"));
        }
        for bytes in [&b"caf\xe9"[..], b"a\0:\0", b"\xff\xfe\0\0a\0\0\0"] {
            assert_eq!(decode(bytes.to_vec()), None);
        }
    }
}
