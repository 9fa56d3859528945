//! The places where minijinja must be brought to do as Jinja2 does.

use minijinja::syntax::SyntaxConfig;
use minijinja::value::{Kwargs, Serde};
use minijinja::{Environment, Error, ErrorKind, Value};

pub(super) fn add_to(environment: &mut Environment<'_>) {
    environment.set_unknown_method_callback(minijinja_contrib::pycompat::unknown_method_callback);
    environment.set_auto_escape_callback(|_| minijinja::AutoEscape::None);
    environment.add_filter("indent", indent);
    environment.add_filter("tojson", tojson);
    environment.add_filter("escape", escape);
    environment.add_filter("e", escape);
    environment.add_test("sequence", |value: &Value| {
        value.is_undefined() || value.len().is_some()
    });
    // It would print all data, with the tokens, and Jinja2 has no such function.
    environment.remove_global("debug");
}

/// Jinja2's keeps a line break at the end.
#[expect(
    clippy::needless_pass_by_value,
    reason = "minijinja passes `Kwargs` by value"
)]
fn indent(
    text: &str,
    width: Option<Value>,
    first: Option<bool>,
    blank: Option<bool>,
    named: Kwargs,
) -> Result<String, Error> {
    let width = width.or(named.get("width")?).unwrap_or(4.into());
    let first = first.or(named.get("first")?).unwrap_or(false);
    let blank = blank.or(named.get("blank")?).unwrap_or(false);
    named.assert_all_used()?;
    let margin = match width.as_str() {
        Some(margin) => margin.to_owned(),
        None => " ".repeat(u16::try_from(width)?.into()),
    };
    let lines = text.split('\n').enumerate().map(|(index, line)| {
        let is_indented = if index == 0 {
            first
        } else {
            blank || !line.is_empty()
        };
        format!("{}{line}", if is_indented { margin.as_str() } else { "" })
    });
    Ok(lines.collect::<Vec<_>>().join("\n"))
}

/// Jinja2's sorts the keys and writes only ASCII.
fn tojson(value: &Value, indent: Option<Value>, named: Kwargs) -> Result<Value, Error> {
    let mut json = serde_json::to_value(value).map_err(|_| ErrorKind::BadSerialization)?;
    json.sort_all_objects();
    let text = minijinja::filters::tojson(&Serde(json).into(), indent, named)?.to_string();
    let units = text.encode_utf16().map(|unit| match u8::try_from(unit) {
        Ok(byte) if byte < 0x7f => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    });
    Ok(units.collect::<String>().into())
}

/// Jinja2's has other entities for quotes, and leaves `/` alone.
fn escape(text: &str) -> String {
    let entities = [
        ('&', "&amp;"),
        ('<', "&lt;"),
        ('>', "&gt;"),
        ('"', "&#34;"),
        ('\'', "&#39;"),
    ];
    entities
        .iter()
        .fold(text.to_owned(), |text, (letter, entity)| {
            text.replace(*letter, entity)
        })
}

/// A template as minijinja must get it. Lines keep their numbers.
///
/// Jinja2 ends every line with `\n`, and has Python's `'%s' % value`, which becomes `('%s'|format(value))`.
pub(super) fn translate(source: &str, syntax: &SyntaxConfig) -> String {
    let source = source.replace("\r\n", "\n").replace('\r', "\n");
    let (block, comment) = (syntax.block_delimiters(), syntax.comment_delimiters());
    let (mut result, mut rest, mut is_raw) = (String::new(), source.as_str(), false);
    while let Some(letter) = rest.chars().next() {
        let kinds = [block, syntax.variable_delimiters(), comment].into_iter();
        let tag = kinds
            .filter(|(start, _)| rest.starts_with(start))
            .max_by_key(|(start, _)| start.len());
        let Some((start, end)) = tag else {
            result.push(letter);
            rest = &rest[letter.len_utf8()..];
            continue;
        };
        result.push_str(start);
        rest = &rest[start.len()..];
        let content = &rest[..rest.find(end).unwrap_or(rest.len())];
        let word =
            content.trim_matches(|letter: char| letter.is_whitespace() || "+-".contains(letter));
        if start == block.0 && word == if is_raw { "endraw" } else { "raw" } {
            is_raw = !is_raw;
        } else if is_raw {
            continue;
        } else if start == comment.0 {
            result.push_str(content);
            rest = &rest[content.len()..];
        } else {
            rest = expression(rest, end, &mut result);
        }
        if let Some(after) = rest.strip_prefix(end) {
            result.push_str(end);
            rest = after;
        }
    }
    result
}

/// Translates up to the end of a tag, and gives the rest.
fn expression<'a>(mut rest: &'a str, end: &str, result: &mut String) -> &'a str {
    while let Some(letter) = rest.chars().next().filter(|_| !rest.starts_with(end)) {
        let is_quote = matches!(letter, '\'' | '"');
        let (token, after) = rest.split_at(if is_quote {
            quoted(rest)
        } else {
            letter.len_utf8()
        });
        let next = after.trim_start_matches(' ');
        let right = next
            .strip_prefix('%')
            .filter(|_| is_quote && !next.starts_with(end));
        match right.map(|right| right.split_at(operand(right))) {
            Some((operand, after)) if !operand.is_empty() => {
                // Parentheses around the whole are those of a tuple, whose items are the arguments.
                let whole = operand.trim_start_matches(' ');
                match whole.starts_with('(') && bracketed(whole) == whole.len() {
                    true => result.push_str(&format!("({token}|format{whole})")),
                    false => result.push_str(&format!("({token}|format({whole}))")),
                }
                rest = after;
            }
            _ => {
                result.push_str(token);
                rest = after;
            }
        }
    }
    rest
}

/// The length of the operand at the start: a value with its attributes, calls and filters.
fn operand(text: &str) -> usize {
    let is_name = |letter: char| letter.is_alphanumeric() || letter == '_';
    let (mut length, mut wants_value) = (0, true);
    loop {
        let rest = text[length..].trim_start();
        let step = match rest.chars().next() {
            Some('(' | '[') => bracketed(rest),
            Some('\'' | '"') if wants_value => quoted(rest),
            Some('.' | '|') if !wants_value => 1,
            Some(letter) if wants_value && is_name(letter) => {
                rest.len() - rest.trim_start_matches(is_name).len()
            }
            _ => return length,
        };
        wants_value = rest.starts_with(['.', '|']);
        length = text.len() - rest.len() + step;
    }
}

/// The length of the string at the start.
fn quoted(text: &str) -> usize {
    let (bytes, mut at) = (text.as_bytes(), 1);
    while at < bytes.len() && bytes[at] != bytes[0] {
        at += if bytes[at] == b'\\' { 2 } else { 1 };
    }
    text.len().min(at + 1)
}

/// The length up to the bracket that closes the one at the start.
fn bracketed(text: &str) -> usize {
    let (mut depth, mut at) = (0, 0);
    while let Some(byte) = text.as_bytes().get(at) {
        match byte {
            b'(' | b'[' => depth += 1,
            b')' | b']' if depth == 1 => return at + 1,
            b')' | b']' => depth -= 1,
            b'\'' | b'"' => at += quoted(&text[at..]) - 1,
            _ => {}
        }
        at += 1;
    }
    text.len()
}
