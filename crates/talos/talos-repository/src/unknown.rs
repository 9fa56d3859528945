//! Fields that talhelper and topf do not know. Both tools ignore them, so they are only warned about.

use crate::files::Files;
use crate::yaml::{Checked as _, Value, Yaml};

/// Removes the unknown fields of a mapping, or of each mapping in a list, and of those below it.
///
/// `known` gives the fields of the mapping under a key, separated by white space, and none for a
/// mapping that is passed on as it is. It is asked with the key of the parent and the mapping's own;
/// both are empty at the top of the file. `text` is the file, in which anchors are looked up.
pub(crate) fn remove(
    file: &mut Yaml,
    text: &str,
    known: fn(&str, &str) -> Option<String>,
    files: &mut Files,
) {
    Removal { text, known, files }.within(file, "", "");
}

struct Removal<'a> {
    text: &'a str,
    known: fn(&str, &str) -> Option<String>,
    files: &'a mut Files,
}

impl Removal<'_> {
    fn within(&mut self, node: &mut Yaml, parent: &str, own: &str) {
        for item in node.items_mut() {
            self.within(item, parent, own);
        }
        let (Some(known), Value::Map(fields)) = ((self.known)(parent, own), &mut node.value) else {
            return;
        };
        fields.retain_mut(|(key, value)| {
            let meant = known
                .split_whitespace()
                .find(|it| it.eq_ignore_ascii_case(key));
            let is_known = meant == Some(key.as_str());
            if is_known {
                self.within(value, own, key);
            } else if !holds_anchor(self.text, key) {
                let hint = meant.map_or_default(|it| format!("; did you mean `{it}`?"));
                let place = value.place();
                self.files.warn(format!(
                    "{place}: the unknown field `{key}` is ignored{hint}"
                ));
            }
            is_known
        });
    }
}

/// Whether a key is there to hold a YAML anchor that the file uses, on its own line or below it.
fn holds_anchor(text: &str, key: &str) -> bool {
    let indentation = |line: &str| line.len() - line.trim_start_matches([' ', '-']).len();
    let mut lines = text.lines().filter(|line| !line.trim().is_empty());
    let Some(first) = lines.find(|line| line[indentation(line)..].starts_with(&format!("{key}:")))
    else {
        return false;
    };
    let below = lines.take_while(|line| indentation(line) > indentation(first));
    let mut words = std::iter::once(first)
        .chain(below)
        .flat_map(str::split_whitespace);
    words.any(|word| {
        word.strip_prefix('&')
            .is_some_and(|name| !name.is_empty() && text.contains(&format!("*{name}")))
    })
}
