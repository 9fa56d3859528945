//! Markdown for comments on pull requests, in which the text of a repository stays text.

/// GitHub takes 65,536 characters for a comment, which has a report and a diff.
const MAX_BYTES: usize = 30_000;

fn fence(text: &str, at_least: usize) -> String {
    let longest = text.split(|letter| letter != '`').map(str::len).max();
    "`".repeat(at_least.max(longest.unwrap_or_default() + 1))
}

/// A code span, on one line.
pub(crate) fn code(text: &str) -> String {
    let fence = fence(text, 1);
    let space = if text.contains('`') { " " } else { "" };
    format!(
        "{fence}{space}{}{space}{fence}",
        text.replace(char::is_control, " ")
    )
}

/// A fenced code block, and an empty line.
pub(crate) fn block(language: &str, text: &str) -> String {
    let fence = fence(text, 3);
    format!("{fence}{language}\n{}\n{fence}\n\n", text.trim_end())
}

/// A heading, and the sections that fit into a comment.
pub(crate) fn comment(heading: &str, sections: impl Iterator<Item = String>) -> String {
    let mut text = format!("### {heading}\n\n");
    let mut left_out = 0;
    for section in sections {
        if text.len() + section.len() <= MAX_BYTES {
            text += &section;
        } else {
            left_out += 1;
        }
    }
    if left_out > 0 {
        text += &format!("**{left_out} more did not fit here.** The format `text` has all.\n\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_text_ends_its_span_or_block() {
        assert_eq!(code("a`\n@all"), "`` a` @all ``");
        assert_eq!(block("diff", "```\n# a"), "````diff\n```\n# a\n````\n\n");
    }

    #[test]
    fn what_does_not_fit_is_counted() {
        let text = comment(
            "a",
            ["x".repeat(MAX_BYTES), "small\n".to_owned()].into_iter(),
        );
        assert!(text.starts_with("### a\n\nsmall\n**1 more"), "{text}");
    }
}
