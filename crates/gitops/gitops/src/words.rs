//! Text for people.

/// A text of a repository without the characters that control a terminal. Lines and tabs stay.
pub(crate) fn printable(text: &str) -> String {
    text.replace(
        |letter: char| letter.is_control() && !matches!(letter, '\n' | '\t'),
        "\u{fffd}",
    )
}
