//! Finds spaces that only look like YAML's own, as in text that was copied from a web page.

use crate::error::{Error, Origin};

/// Rejects a space other than U+0020 in the indentation, after a dash, or after the colon of a key. YAML takes it for
/// text, so the error would otherwise be about some other line.
pub(crate) fn check(text: &str, file: &str) -> Result<(), Error> {
    // The indentation of the key whose value is the block scalar that is being read.
    let mut block = None;
    for (index, line) in text.lines().enumerate() {
        let content = line.trim_start_matches(' ');
        let indentation = line.len() - content.len();
        if block.is_some_and(|key| indentation > key || content.is_empty()) {
            continue;
        }
        let header = content.split(" #").next().unwrap_or_default().trim_end();
        let header = header.trim_end_matches(|it: char| it.is_ascii_digit() || "+-".contains(it));
        block = header.ends_with(['|', '>']).then_some(indentation);
        let item = content.trim_start_matches(['-', ' ']);
        let is_key = |key: &&str| {
            key.chars()
                .all(|it| it.is_alphanumeric() || "-_./".contains(it))
        };
        let after_key = item.split_once(':').filter(|(key, _)| is_key(key));
        let starts = [Some(item), after_key.map(|(_, value)| value)];
        let mut firsts = starts
            .into_iter()
            .flatten()
            .filter_map(|it| it.chars().next());
        if let Some(space) = firsts.find_map(special_space) {
            let message = format!("the line has {space}");
            return Err(Error::new(Some(&Origin::new(file, index + 1)), message));
        }
    }
    Ok(())
}

/// Names a character that only looks like a space, and says what to do about it.
pub fn special_space(character: char) -> Option<String> {
    let kind = if character == '\u{a0}' {
        "no-break"
    } else {
        "special"
    };
    let code = u32::from(character);
    (character.is_whitespace() && !character.is_ascii() && !character.is_control())
        .then(|| format!("a {kind} space (U+{code:04X}); replace it with an ordinary one"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_space_in_the_place_of_syntax_is_rejected() {
        for (text, line) in [
            ("a:\n~~b: 1", Some(2)),
            ("a:\n  b:~1", Some(2)),
            ("a:\n-~b", Some(2)),
            ("a:\n- b:\u{2003}1", Some(2)),
            ("a: |\n  text\n~b: 1", Some(3)),
            ("a: 10~kg\nb: \"~\"\n# c:~d\ne: Note:~f", None),
            ("a: |-\n  ~text\n\n  b:~c\nd: 1", None),
        ] {
            let error = check(&text.replace('~', "\u{a0}"), "a.yaml").err();
            let start = line.map(|it| format!("a.yaml:{it}: the line has a"));
            match (error, start) {
                (Some(error), Some(start)) => {
                    assert!(error.to_string().starts_with(&start), "{error}");
                }
                (error, start) => assert_eq!(error.map(|it| it.to_string()), start, "{text}"),
            }
        }
    }
}
