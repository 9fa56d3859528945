//! Text from outside, made safe to show, and shortened.

/// Whether a character changes the direction of the text around it (Unicode's `Bidi_Control`).
pub fn is_bidi_control(character: char) -> bool {
    matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// One line, with `U+FFFD` for each control character of terminals or of bidirectional text.
pub fn printable(text: &str) -> String {
    text.chars()
        .map(|character| match character {
            '\t' => ' ',
            other if other.is_control() || is_bidi_control(other) => '\u{fffd}',
            other => other,
        })
        .collect()
}

/// At most `bytes` of a message, at least 8. The middle is left out, for a program writes its error last.
pub fn abridge(message: String, bytes: usize) -> String {
    if message.len() <= bytes {
        return message;
    }
    let head = message.floor_char_boundary(bytes / 4);
    let tail = message.ceil_char_boundary(message.len() - (bytes - head - '…'.len_utf8()));
    format!("{}…{}", &message[..head], &message[tail..])
}

/// A number with its noun, as in `2 files`.
pub fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// The first `limit` items, and the number of the others: `a, b and 3 more`.
pub fn list(items: impl IntoIterator<Item = impl ToString>, limit: usize) -> String {
    let mut items = items.into_iter();
    let shown = Vec::from_iter(items.by_ref().take(limit).map(|it| it.to_string())).join(", ");
    match items.count() {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

/// A number of bytes in decimal units, with two or three digits: `1.2 GB`, `512 GB`.
pub fn size(bytes: u64) -> String {
    let units = [(1e12, "TB"), (1e9, "GB"), (1e6, "MB"), (1e3, "kB")];
    let scaled = units.map(|(factor, unit)| (bytes as f64 / factor, unit));
    match scaled.into_iter().find(|(number, _)| *number >= 0.9995) {
        Some((number, unit)) if number < 9.95 => format!("{number:.1} {unit}"),
        Some((number, unit)) => format!("{number:.0} {unit}"),
        None => format!("{bytes} B"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn controls_are_replaced_and_letters_of_all_scripts_stay() {
        assert_eq!(
            printable("a\u{202e}b\x1b[2J\tשלום"),
            "a\u{fffd}b\u{fffd}[2J שלום"
        );
    }

    #[test]
    fn a_long_message_keeps_its_beginning_and_its_end() {
        let short = abridge(format!("cannot {} error: last", "ü".repeat(999)), 99);
        assert!(short.len() <= 99 && short.starts_with("cannot") && short.ends_with("error: last"));
    }

    #[test]
    fn sizes_have_the_largest_unit_that_fits() {
        let sizes = [0, 999_999, 1_234_000_000, 512_110_190_592].map(size);
        assert_eq!(sizes, ["0 B", "1.0 MB", "1.2 GB", "512 GB"]);
    }
}
