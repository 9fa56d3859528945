//! Splitting of a Go template into text and the tokens of its actions.

use nico_talos_config::yaml::scalar;
use serde_json::Value;

use super::Failure;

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
            Ok((Token::Literal(raw.into()), rest))
        }
        Some('"') => {
            // The usual escapes of Go are those of JSON.
            let mut strings = serde_json::Deserializer::from_str(text).into_iter::<Value>();
            let string = strings.next().and_then(Result::ok);
            let string = string.ok_or("an unterminated string or an uncommon escape sequence")?;
            Ok((Token::Literal(string), &text[strings.byte_offset()..]))
        }
        Some(first) => {
            let sign = usize::from(first == '-');
            let (found, rest) = text.split_at(sign + word(&text[sign..]).0.len());
            let number = scalar::number(found).and_then(|number| number.parse().ok());
            let token = match (found, number) {
                ("" | "-", _) => return Err(format!("the character `{first}`")),
                (_, Some(number)) => Token::Literal(Value::Number(number)),
                ("true" | "false", _) => Token::Literal((found == "true").into()),
                ("nil", _) => Token::Literal(Value::Null),
                _ => Token::Word(found.to_owned()),
            };
            Ok((token, rest))
        }
    }
}

fn word(text: &str) -> (&str, &str) {
    let end = text.find(|letter: char| !letter.is_alphanumeric() && !"_.$".contains(letter));
    text.split_at(end.unwrap_or(text.len()))
}
