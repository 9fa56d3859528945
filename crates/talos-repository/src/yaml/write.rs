//! Writing of YAML in flow style, each value on the line that it came from.

use std::fmt::Write as _;

use super::{Value, Yaml};

/// The documents as text. A value that came from a line before that of its predecessor follows it directly.
pub(crate) fn write(documents: &[Yaml]) -> String {
    let mut writer = Writer {
        text: String::new(),
        line: 1,
    };
    for (index, document) in documents.iter().enumerate() {
        if index > 0 {
            writer.text.push_str("\n--- ");
            writer.line += 1;
        }
        writer.go_to(first_line(document));
        writer.value(document);
    }
    writer.text + "\n"
}

/// The first line of anything in a value: merged and rearranged fields may be above their parent.
fn first_line(node: &Yaml) -> usize {
    let own = node.origin.line;
    match &node.value {
        Value::List(items) => items.iter().map(first_line).fold(own, usize::min),
        Value::Map(fields) => fields
            .iter()
            .map(|(_, value)| first_line(value))
            .fold(own, usize::min),
        _ => own,
    }
}

struct Writer {
    text: String,
    line: usize,
}

impl Writer {
    fn go_to(&mut self, line: usize) {
        while self.line < line {
            self.text.push_str("\n ");
            self.line += 1;
        }
    }

    fn value(&mut self, node: &Yaml) {
        match &node.value {
            Value::Null => self.text.push_str("null"),
            Value::Bool(_) | Value::Number(_) => self.text.extend(node.scalar()),
            // Left without quotes, a word such as `yes` can still be taken for a boolean where one is needed.
            Value::Text(text, None) if is_old_boolean(text) => self.text.push_str(text),
            Value::Text(text, _) => self.quoted(text),
            Value::List(items) => {
                self.text.push('[');
                for item in items {
                    self.go_to(first_line(item));
                    self.value(item);
                    self.text.push_str(", ");
                }
                self.text.push(']');
            }
            Value::Map(fields) => {
                let mut fields: Vec<_> = fields.iter().collect();
                fields.sort_by_cached_key(|(_, value)| first_line(value));
                self.text.push('{');
                for (key, value) in fields {
                    self.go_to(first_line(value));
                    self.quoted(key);
                    self.text.push_str(": ");
                    self.value(value);
                    self.text.push_str(", ");
                }
                self.text.push('}');
            }
        }
    }

    fn quoted(&mut self, text: &str) {
        self.text.push('"');
        for letter in text.chars() {
            match letter {
                '"' | '\\' => self.text.extend(['\\', letter]),
                ' '..='~' => self.text.push(letter),
                _ => {
                    // Writing to a string cannot fail.
                    let _ = write!(self.text, "\\U{:08x}", u32::from(letter));
                }
            }
        }
        self.text.push('"');
    }
}

fn is_old_boolean(text: &str) -> bool {
    ["yes", "no", "on", "off"]
        .iter()
        .any(|word| word.eq_ignore_ascii_case(text))
}
