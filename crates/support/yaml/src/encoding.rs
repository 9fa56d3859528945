//! Encodings of text files, as editors save them.

/// Decodes UTF-8, or UTF-16 with a byte order mark, and removes the mark.
pub fn decode(bytes: Vec<u8>) -> Option<String> {
    let text = match bytes.as_chunks::<2>() {
        ([[0xff, 0xfe], units @ ..], []) => utf_16(units, u16::from_le_bytes)?,
        ([[0xfe, 0xff], units @ ..], []) => utf_16(units, u16::from_be_bytes)?,
        _ => String::from_utf8(bytes).ok()?,
    };
    (!text.contains('\0')).then(|| text.trim_start_matches('\u{feff}').to_owned())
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

fn utf_16(units: &[[u8; 2]], unit: fn([u8; 2]) -> u16) -> Option<String> {
    let letters = char::decode_utf16(units.iter().copied().map(unit));
    letters.map(Result::ok).collect()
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
