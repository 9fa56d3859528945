//! A three-way merge of lines. No I/O.
//!
//! Unlike Git, it merges changes to neighboring lines, so that a reworded comment does not conflict with an edit of the
//! setting below it.

use std::ops::Range;

use similar::{DiffTag, TextDiff};

const START: &str = "<<<<<<< ";

/// Lines of the base that one side has replaced.
struct Edit<'a> {
    is_users: bool,
    replaced: Range<usize>,
    lines: Vec<&'a str>,
}

/// Returns whether `text` has a conflict marker of Git or of [`merge`].
pub(super) fn has_conflict(text: &str) -> bool {
    text.lines().any(|line| line.starts_with(START))
}

/// Applies the changes from `base` to `new` to the user's text. Where both sides changed the same lines, the result has
/// all three versions between conflict markers. Each text is empty or ends with a line feed.
pub(super) fn merge(base: &str, users: &str, new: &str) -> String {
    let lines: Vec<&str> = base.split_inclusive('\n').collect();
    let mut edits = edits(&lines, users, true);
    edits.extend(self::edits(&lines, new, false));
    edits.sort_by_key(|edit| (edit.replaced.start, edit.replaced.end));

    let (mut merged, mut position, mut rest) = (String::new(), 0, &edits[..]);
    while let Some(first) = rest.first() {
        let (mut range, mut count) = (first.replaced.clone(), 1);
        while let Some(next) = rest.get(count)
            && rest[..count].iter().any(|edit| edit.collides_with(next))
        {
            range.end = range.end.max(next.replaced.end);
            count += 1;
        }
        let group;
        (group, rest) = rest.split_at(count);
        let [users, new] = [true, false].map(|is_users| {
            let side = group.iter().filter(|edit| edit.is_users == is_users);
            apply(&lines, range.clone(), side)
        });
        let base = lines[range.clone()].concat();
        merged += &lines[position..range.start].concat();
        merged += &if users == base || users == new {
            new
        } else if new == base {
            users
        } else {
            format!(
                "{START}your version\n{users}||||||| previously generated\n{base}=======\n{new}>>>>>>> newly generated\n"
            )
        };
        position = range.end;
    }
    merged + &lines[position..].concat()
}

impl Edit<'_> {
    /// Returns whether this edit and `next`, which does not start earlier, cannot be applied independently.
    fn collides_with(&self, next: &Self) -> bool {
        let touches = next.replaced.start == self.replaced.end;
        let both_insert = self.replaced.is_empty() && next.replaced.is_empty();
        // The user may have made the same change by hand, which must not be applied twice.
        let repeats =
            |line: &&str| line.contains(char::is_alphanumeric) && next.lines.contains(line);
        next.replaced.start < self.replaced.end
            || touches && (both_insert || self.lines.iter().any(repeats))
    }
}

fn edits<'a>(base: &[&str], text: &'a str, is_users: bool) -> Vec<Edit<'a>> {
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    let diff = TextDiff::from_slices(base, &lines);
    let mut edits: Vec<Edit<'a>> = Vec::new();
    // Positions are counted here, because an insertion's own position in the base is not always exact.
    let (mut old, mut new, mut continues) = (0, 0, false);
    for operation in diff.ops() {
        let replaced = old..old + operation.old_range().len();
        let added = &lines[new..new + operation.new_range().len()];
        (old, new) = (replaced.end, new + added.len());
        let is_change = operation.tag() != DiffTag::Equal;
        match edits.last_mut() {
            Some(last) if is_change && continues => {
                last.replaced.end = replaced.end;
                last.lines.extend(added);
            }
            _ if is_change => edits.push(Edit {
                is_users,
                replaced,
                lines: added.to_vec(),
            }),
            _ => {}
        }
        continues = is_change;
    }
    edits
}

/// Returns the lines in `range` after the edits of one side.
fn apply<'a>(
    base: &[&str],
    range: Range<usize>,
    edits: impl Iterator<Item = &'a Edit<'a>>,
) -> String {
    let (mut text, mut position) = (String::new(), range.start);
    for edit in edits {
        text += &base[position..edit.replaced.start].concat();
        text += &edit.lines.concat();
        position = edit.replaced.end;
    }
    text + &base[position..range.end].concat()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Merges texts that have one character on each line, and shortens the markers to one character.
    fn merged(base: &str, users: &str, new: &str) -> String {
        let [base, users, new] =
            [base, users, new].map(|it| it.chars().flat_map(|c| [c, '\n']).collect::<String>());
        let merged = merge(&base, &users, &new);
        merged.lines().map(|line| &line[..1]).collect()
    }

    #[test]
    fn only_different_changes_to_the_same_lines_conflict() {
        for (base, users, new, expected) in [
            ("abc", "Xbc", "abY", "XbY"),
            ("abc", "aXc", "Ybc", "YXc"),
            ("abc", "aXbc", "aYc", "aXYc"),
            ("abc", "aXc", "aXc", "aXc"),
            ("abc", "ac", "abcY", "acY"),
            ("abc", "aXc", "aYc", "a<X|b=Y>c"),
            ("abc", "ac", "aYc", "a<|b=Y>c"),
            ("abc", "aXbc", "aYbc", "a<X|=Y>bc"),
            ("abcd", "abXcd", "ad", "a<bXc|bc=>d"),
            ("abc", "aXbc", "aXYc", "a<Xb|b=XY>c"),
            ("", "X", "Y", "<X|=Y>"),
        ] {
            assert_eq!(merged(base, users, new), expected, "{base} {users} {new}");
        }
    }

    proptest! {
        #[test]
        fn no_added_line_is_lost(base in "[a-e]{0,9}", users in "[a-eX]{0,9}", new in "[a-eY]{0,9}") {
            prop_assert_eq!(&merged(&base, &users, &base), &users);
            prop_assert_eq!(&merged(&base, &base, &new), &new);
            prop_assert_eq!(&merged(&base, &new, &new), &new);
            let both = merged(&base, &users, &new);
            prop_assert_eq!(both.matches('X').count(), users.matches('X').count());
            prop_assert_eq!(both.matches('Y').count(), new.matches('Y').count());
        }
    }
}
