//! Splitting of a Go template into text and the tokens of its actions.

use std::sync::LazyLock;

use regex::Regex;

use super::{Failure, Value, functions};

/// A stretch of a template, with the line at which it begins.
pub(super) enum Piece {
    Text(String, usize),
    Action(Vec<Token>, usize),
}

#[derive(PartialEq)]
pub(super) enum Token {
    Literal(Value),
    /// A keyword, a function, `.Field.Field` or `$variable.Field`.
    Word(String),
    /// `(`, `|`, `,`, `:=` or `=`.
    Sign(&'static str),
    /// `)` and the fields that follow it.
    Close(String),
}

const SPACE: [char; 4] = [' ', '\t', '\r', '\n'];

/// A number, with the second part of a complex one.
static NUMBER: LazyLock<Regex> = LazyLock::new(|| {
    let number = r"(?:0[xX][0-9a-fA-F_.]+(?:[pP][-+]?[0-9_]+)?|0[oObB][0-9_]+|\.?[0-9][0-9_.]*(?:[eE][-+]?[0-9_]+)?)";
    Regex::new(&format!("^([-+]?{number})(?:([-+]{number})?(i))?"))
        .expect("the expression is valid")
});

pub(super) fn split(template: &str, first_line: usize) -> Result<Vec<Piece>, Failure> {
    let (mut counted, mut line) = (0, first_line);
    let mut line_of = |rest: &str| {
        let offset = template.len() - rest.len();
        line += template[counted..offset].matches('\n').count();
        counted = offset;
        line
    };
    let mut pieces = Vec::new();
    let mut rest = template;
    while let Some((mut text, mut action)) = rest.split_once("{{") {
        if let Some(after) = action
            .strip_prefix('-')
            .filter(|after| after.starts_with(SPACE))
        {
            text = text.trim_end_matches(SPACE);
            action = &after[1..];
        }
        pieces.push(Piece::Text(text.to_owned(), line_of(rest)));
        let line = line_of(action);
        let comment = action
            .strip_prefix("/*")
            .and_then(|comment| comment.split_once("*/"));
        let (tokens, after) = tokens(comment.map_or(action, |(_, after)| after))
            .map_err(|what| Failure(line, what))?;
        if comment.is_none() || !tokens.is_empty() {
            pieces.push(Piece::Action(tokens, line));
        }
        rest = after;
    }
    pieces.push(Piece::Text(rest.to_owned(), line_of(rest)));
    Ok(pieces)
}

/// The tokens up to the end of an action, and the text after it.
fn tokens(mut rest: &str) -> Result<(Vec<Token>, &str), String> {
    let mut tokens = Vec::new();
    loop {
        let follows_space = rest.starts_with(SPACE);
        rest = rest.trim_start_matches(SPACE);
        if let Some(after) = rest.strip_prefix("}}") {
            return Ok((tokens, after));
        }
        if let Some(after) = rest.strip_prefix("-}}").filter(|_| follows_space) {
            return Ok((tokens, after.trim_start_matches(SPACE)));
        }
        let (token, after) = token(rest)?;
        tokens.push(token);
        rest = after;
    }
}

fn token(text: &str) -> Result<(Token, &str), String> {
    let signs = ["(", "|", ",", ":=", "="];
    if let Some(sign) = signs.into_iter().find(|sign| text.starts_with(sign)) {
        return Ok((Token::Sign(sign), &text[sign.len()..]));
    }
    let unclosed = || "an unterminated string".to_owned();
    match text.chars().next() {
        None => Err("`{{` without `}}`".to_owned()),
        Some(')') => {
            let (fields, rest) = word(&text[1..]);
            Ok((Token::Close(fields.to_owned()), rest))
        }
        Some('`') => {
            let (raw, rest) = text[1..].split_once('`').ok_or_else(unclosed)?;
            Ok((Token::Literal(Value::of(raw.replace('\r', ""))), rest))
        }
        Some(quote @ ('"' | '\'')) => {
            let (codes, rest) = unquoted(&text[1..], quote)
                .ok_or("an unterminated literal or an invalid escape sequence")?;
            let value = match codes.as_slice() {
                [(code, _)] if quote == '\'' => Value::of(u32::from(*code)),
                _ if quote == '\'' => {
                    return Err("a character literal without exactly one character".to_owned());
                }
                _ => {
                    let bytes = codes.iter().flat_map(|&(code, is_byte)| match is_byte {
                        true => vec![code as u8],
                        false => code.to_string().into_bytes(),
                    });
                    Value::of(
                        String::from_utf8(bytes.collect())
                            .map_err(|_| "a string that is not UTF-8")?,
                    )
                }
            };
            Ok((Token::Literal(value), rest))
        }
        _ if let Some(found) = NUMBER.captures(text) => {
            let part = |at| found.get(at).map_or(Some(0.0), |it| float(it.as_str()));
            let value = match functions::parse_integer(&found[1]) {
                _ if found.get(3).is_some() => {
                    let order = if found.get(2).is_some() {
                        [1, 2]
                    } else {
                        [2, 1]
                    };
                    let [real, imaginary] =
                        order.map(|at| functions::text(&Value::of(part(at)?)).ok());
                    let text = real
                        .zip(imaginary)
                        .map(|(real, it)| format!("({real}+{it}i)").replace("+-", "-"));
                    text.map(|it| Value::new("complex128", it))
                }
                Some(number) => Some(Value::of(number)),
                None => part(1)
                    .filter(|_| found[1].contains(['.', 'e', 'E', 'p', 'P']))
                    .map(Value::of),
            };
            let value = value.ok_or("a number that is invalid or too large")?;
            Ok((Token::Literal(value), &text[found[0].len()..]))
        }
        Some(first) => {
            let (found, rest) = word(text);
            let token = match found {
                "" => return Err(format!("the character `{first}`")),
                "true" | "false" => Token::Literal(Value::of(found == "true")),
                "nil" => Token::Literal(Value::default()),
                _ => Token::Word(found.to_owned()),
            };
            Ok((token, rest))
        }
    }
}

/// The characters before `quote`, each with whether it stands for a single byte, and the text after it.
fn unquoted(text: &str, quote: char) -> Option<(Vec<(char, bool)>, &str)> {
    let (mut codes, mut letters) = (Vec::new(), text.chars());
    loop {
        let (letter, rest) = (letters.next().filter(|it| *it != '\n')?, letters.as_str());
        if letter == quote {
            return Some((codes, rest));
        } else if letter != '\\' {
            codes.push((letter, false));
            continue;
        }
        let (digits, base) = match letters.next()? {
            '0'..='3' => (0..3, 8),
            'x' => (1..3, 16),
            'u' => (1..5, 16),
            'U' => (1..9, 16),
            other => {
                let control = "abtnvfr".find(other).map(|at| char::from(at as u8 + 7));
                codes.push((
                    control.or((other == quote || other == '\\').then_some(other))?,
                    false,
                ));
                continue;
            }
        };
        let code = u32::from_str_radix(rest.get(digits.clone())?, base).ok()?;
        codes.push((char::from_u32(code)?, digits.end == 3));
        letters = rest[digits.end..].chars();
    }
}

/// A decimal or hexadecimal float.
fn float(text: &str) -> Option<f64> {
    let text = text.replace('_', "").to_lowercase();
    let number = match text.split_once('p') {
        None => text.parse().ok()?,
        Some((digits, power)) => {
            let places = digits.split_once('.').map_or(0, |it| it.1.len() as i32);
            functions::parse_integer(&digits.replace('.', ""))? as f64
                * 2_f64.powi(power.parse::<i32>().ok()?.checked_sub(4 * places)?)
        }
    };
    Some(number).filter(|it: &f64| it.is_finite())
}

fn word(text: &str) -> (&str, &str) {
    let end = text.find(|letter: char| !letter.is_alphanumeric() && !"_.$".contains(letter));
    text.split_at(end.unwrap_or(text.len()))
}
