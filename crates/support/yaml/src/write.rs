//! The writer, with the indentation and the quotes of Go's library: Talos takes a hash of such text for an id.

use super::node::{Node, Style, Value};
use super::scalar;

/// Writes a document in block style, indented by four.
pub fn write(node: &Node) -> String {
    write_indented(node, 4)
}

/// Writes a document in block style, indented by `step`, which is at least 2.
pub fn write_indented(node: &Node, step: usize) -> String {
    let mut out = String::new();
    block(&mut out, node, 0, step.max(2));
    out
}

/// Writes a value on one line, for people.
pub fn write_flow(node: &Node) -> String {
    let text = |text: &str| {
        if is_plain(text) && !scalar::has_type(text) && !text.contains([',', '[', ']', '{', '}']) {
            text.to_owned()
        } else {
            double_quoted(text)
        }
    };
    match &node.value {
        Value::List(items) => {
            let items: Vec<String> = items.iter().map(write_flow).collect();
            format!("[{}]", items.join(", "))
        }
        Value::Map(fields) => {
            let field =
                |(key, value): &(String, Node)| format!("{}: {}", text(key), write_flow(value));
            let fields: Vec<String> = fields.iter().map(field).collect();
            format!("{{{}}}", fields.join(", "))
        }
        Value::Text(value) => text(value),
        _ => node.text().unwrap_or("null").to_owned(),
    }
}

/// Continues the current line with a value whose further lines begin at column `indent`.
fn block(out: &mut String, node: &Node, indent: usize, step: usize) {
    let margin = " ".repeat(indent);
    match &node.value {
        Value::List(items) if !items.is_empty() => {
            for (index, item) in items.iter().enumerate() {
                out.push_str(if index == 0 { "" } else { &margin });
                if item.style != Style::Comment {
                    out.push_str("- ");
                }
                block(out, item, indent + 2, step);
            }
        }
        Value::Map(fields) if !fields.is_empty() => {
            let inner = (indent / step + 1) * step;
            for (index, (key, value)) in fields.iter().enumerate() {
                out.push_str(if index == 0 { "" } else { &margin });
                if !value.children().is_empty() {
                    out.push_str(&format!("{}:\n{:inner$}", one_line(key), ""));
                } else if value.style != Style::Comment {
                    out.push_str(&format!("{}: ", one_line(key)));
                }
                block(out, value, inner, step);
            }
        }
        Value::Text(text) if node.style == Style::Comment => out.push_str(&format!("#{text}\n")),
        Value::Text(text) if is_literal(text) => {
            out.push_str(match text.len() - text.trim_end_matches('\n').len() {
                0 => "|-\n",
                1 => "|\n",
                _ => "|+\n",
            });
            for line in text.lines() {
                out.push_str(if line.is_empty() { "" } else { &margin });
                out.push_str(line);
                out.push('\n');
            }
        }
        Value::Text(text) => out.push_str(&(one_line(text) + "\n")),
        _ => out.push_str(&(write_flow(node) + "\n")),
    }
}

fn is_printable(sign: char) -> bool {
    !sign.is_control()
        && !matches!(
            sign,
            '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}'
        )
}

fn is_literal(text: &str) -> bool {
    text.contains('\n')
        && !text.starts_with([' ', '\t', '\n'])
        && !text.ends_with(' ')
        && !text.contains(" \n")
        && text
            .chars()
            .all(|sign| is_printable(sign) || "\n\t".contains(sign))
}

fn is_plain(text: &str) -> bool {
    let begins_with_indicator = text.starts_with(|sign| " #,[]{}&*!|>'\"%@`".contains(sign))
        || ["- ", "? ", "---", "..."]
            .iter()
            .any(|start| text.starts_with(start));
    !begins_with_indicator
        && !matches!(text, "" | "-" | "?")
        && !text.ends_with([' ', ':'])
        && !text.contains(": ")
        && !text.contains(" #")
        && text.chars().all(is_printable)
}

fn one_line(text: &str) -> String {
    if scalar::is_ambiguous(text) || !text.chars().all(is_printable) {
        double_quoted(text)
    } else if is_plain(text) {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', "''"))
    }
}

fn double_quoted(text: &str) -> String {
    let mut out = String::from('"');
    for sign in text.chars() {
        match sign {
            '"' | '\\' => out.extend(['\\', sign]),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            _ if is_printable(sign) => out.push(sign),
            _ => out.push_str(&format!("\\u{:04X}", u32::from(sign))),
        }
    }
    out + "\""
}
