//! The parser of JSONPath, as strict as kube-apiserver's.

use super::{JsonPath, Operand, Step};

impl JsonPath {
    /// Reads a path; none if it cannot be read.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut steps = Vec::new();
        let mut rest = text;
        while !rest.is_empty() {
            rest = if let Some(filter) = rest.strip_prefix("[?(") {
                let (filter, rest) = split_filter(filter)?;
                steps.push(parse_filter(filter)?);
                rest
            } else if let Some(rest) = rest.strip_prefix("..") {
                if steps.last() == Some(&Step::Descendants) {
                    return None;
                }
                steps.push(Step::Descendants);
                if rest.starts_with(|next: char| next == '_' || next.is_alphanumeric()) {
                    parse_field(rest, &mut steps)
                } else {
                    rest
                }
            } else if let Some(rest) = rest.strip_prefix('[') {
                let (inner, rest) = rest.split_once(']')?;
                steps.extend(parse_brackets(inner)?.0);
                rest
            } else if let Some(rest) = rest.strip_prefix('.') {
                parse_field(rest, &mut steps)
            } else {
                rest.strip_prefix(['@', '$', ' '])?
            };
        }
        Some(Self(steps))
    }
}

/// Reads the name of a field, in which a backslash hides what would end it, and gives what follows.
fn parse_field<'a>(text: &'a str, steps: &mut Vec<Step>) -> &'a str {
    let mut name = String::new();
    let mut is_hidden = false;
    let mut end = text.len();
    for (index, character) in text.char_indices() {
        if !is_hidden && " \t\r\n.,[]$@{}".contains(character) {
            end = index;
            break;
        }
        is_hidden = character == '\\' && !is_hidden;
        if character != '\\' {
            name.push(character);
        }
    }
    steps.push(match name.as_str() {
        "*" => Step::Children,
        _ => Step::Field(name),
    });
    &text[end..]
}

/// Reads what stands in brackets and is no filter.
fn parse_brackets(inner: &str) -> Option<JsonPath> {
    if inner.contains(',') {
        let parts = inner.split(',').map(|part| parse_brackets(part.trim()));
        return Some(JsonPath(vec![Step::Union(parts.collect::<Option<_>>()?)]));
    }
    let quoted = inner
        .strip_prefix('\'')
        .and_then(|it| it.strip_suffix('\''));
    if let Some(key) = quoted.filter(|key| !key.contains('\'')) {
        return JsonPath::parse(&format!(".{key}"));
    }
    let step = match inner {
        "*" => Step::Slice {
            start: None,
            end: None,
            stride: None,
        },
        "" => Step::Index(0),
        _ => {
            let numbers: Option<Vec<_>> = inner.split(':').map(parse_number).collect();
            match numbers?[..] {
                [Some(index)] => Step::Index(index),
                [start, end] => Step::Slice {
                    start,
                    end,
                    stride: None,
                },
                [start, end, stride] => Step::Slice { start, end, stride },
                _ => return None,
            }
        }
    };
    Some(JsonPath(vec![step]))
}

/// A number that may be left out.
fn parse_number(text: &str) -> Option<Option<i64>> {
    match text {
        "" => Some(None),
        text if text.starts_with('+') => None,
        text => text.parse().ok().map(Some),
    }
}

/// What stands in the parentheses of a filter, and what follows behind `)]`.
fn split_filter(text: &str) -> Option<(&str, &str)> {
    let mut quote = None;
    for (index, character) in text.char_indices() {
        match quote {
            None if character == ')' => {
                return Some((&text[..index], text[index + 1..].strip_prefix(']')?));
            }
            None if matches!(character, '"' | '\'') => quote = Some(character),
            Some(open) if open == character && !text[..index].ends_with('\\') => quote = None,
            _ => {}
        }
    }
    None
}

fn parse_filter(text: &str) -> Option<Step> {
    let is_sign = |character: char| "!<>=".contains(character);
    let Some(begin) = text.find(is_sign) else {
        return Some(Step::Filter(parse_operand(text)?, None));
    };
    let end = begin + text[begin..].find(|character| !is_sign(character))?;
    let comparison = (text[begin..end].to_owned(), parse_operand(&text[end..])?);
    Some(Step::Filter(
        parse_operand(&text[..begin])?,
        Some(comparison),
    ))
}

fn parse_operand(text: &str) -> Option<Operand> {
    let text = text.trim();
    if text.starts_with(['@', '$', '.', '[']) {
        return JsonPath::parse(text).map(Operand::Path);
    }
    let quoted = text.strip_prefix('\'').and_then(|it| it.strip_suffix('\''));
    let constant = match quoted {
        Some(quoted) => quoted.into(),
        None => serde_json::from_str(text).ok()?,
    };
    Some(Operand::Constant(constant))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_kubernetes_cannot_read_is_no_path() {
        for path in [
            ".a[",
            ".a[x]",
            ".a[-]",
            ".a[1:2:3:4]",
            r#".a["b"]"#,
            ".a[?(@.b==)]",
            ".a[?(@.b]",
            ".a....b",
            ".a(b)]",
        ] {
            assert_eq!(JsonPath::parse(path), None, "{path}");
        }
    }
}
