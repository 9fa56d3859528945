//! The syntax tree of a Go template.

use std::vec;

use super::tokens::{self, Piece, Token};
use super::{Failure, Value};

/// The limit for blocks in blocks, and for parentheses in parentheses.
pub(super) const MAX_DEPTH: usize = 64;

pub(super) enum Part {
    /// Text, and its first line.
    Text(String, usize),
    Action(Pipeline),
    /// A block, its body, and what follows `else`.
    Block(Block, Pipeline, Vec<Part>, Vec<Part>),
    /// `define`, with the name and the body.
    Definition(String, Vec<Part>),
    /// `template`, with the name, the value of `.` and the line.
    Call(String, Option<Pipeline>, usize),
    /// `break` or `continue`, with its line.
    Jump(Jump, usize),
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Block {
    If,
    With,
    Range,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Jump {
    Break,
    Continue,
}

/// `$a := command | command`.
pub(super) struct Pipeline {
    pub(super) line: usize,
    pub(super) variables: Vec<String>,
    /// True for `=`, false for `:=`.
    pub(super) is_assignment: bool,
    pub(super) commands: Vec<Vec<Term>>,
}

pub(super) enum Term {
    Literal(Value),
    Function(String),
    Field(Base, Vec<String>),
}

pub(super) enum Base {
    Dot,
    Variable(String),
    Group(Box<Pipeline>),
}

/// The reason why a list of parts ends.
enum End {
    Template,
    Block(usize),
    /// `else`, and the tokens after it.
    Else(Vec<Token>, usize),
}

pub(super) fn parse(template: &str, first_line: usize) -> Result<Vec<Part>, Failure> {
    let mut pieces = tokens::split(template, first_line)?.into_iter();
    match parts(&mut pieces, 0)? {
        (parts, End::Template) => Ok(parts),
        (_, End::Block(line) | End::Else(_, line)) => Err(Failure(
            line,
            "`end` or `else` outside of a block".to_owned(),
        )),
    }
}

fn parts(pieces: &mut vec::IntoIter<Piece>, depth: usize) -> Result<(Vec<Part>, End), Failure> {
    let mut parts = Vec::new();
    while let Some(piece) = pieces.next() {
        let part = match piece {
            Piece::Text(text, line) => Part::Text(text, line),
            Piece::Action(mut tokens, line) => match keyword(&tokens) {
                "end" if tokens.len() == 1 => return Ok((parts, End::Block(line))),
                "else" => return Ok((parts, End::Else(tokens.split_off(1), line))),
                "if" | "with" | "range" => block(&tokens, line, pieces, depth + 1)?,
                "break" => Part::Jump(Jump::Break, line),
                "continue" => Part::Jump(Jump::Continue, line),
                "template" => call(&tokens, line)?,
                "define" => definition(&tokens, line, pieces, depth + 1)?,
                "block" => {
                    parts.push(definition(&tokens, line, pieces, depth + 1)?);
                    call(&tokens, line)?
                }
                _ => Part::Action(pipeline(&tokens, line)?),
            },
        };
        parts.push(part);
    }
    Ok((parts, End::Template))
}

fn name(tokens: &[Token], line: usize) -> Result<String, Failure> {
    match tokens.get(1) {
        Some(Token::Literal(name)) if let Some(name) = name.as_str() => Ok(name.to_owned()),
        _ => Err(Failure(
            line,
            format!("`{}` without a name", keyword(tokens)),
        )),
    }
}

fn call(tokens: &[Token], line: usize) -> Result<Part, Failure> {
    let name = name(tokens, line)?;
    let dot = (tokens.len() > 2).then(|| pipeline(&tokens[2..], line));
    Ok(Part::Call(name, dot.transpose()?, line))
}

fn definition(
    tokens: &[Token],
    line: usize,
    pieces: &mut vec::IntoIter<Piece>,
    depth: usize,
) -> Result<Part, Failure> {
    if depth > MAX_DEPTH {
        return Err(Failure(line, "such deeply nested blocks".to_owned()));
    }
    match parts(pieces, depth)? {
        (body, End::Block(_)) => Ok(Part::Definition(name(tokens, line)?, body)),
        _ => Err(Failure(
            line,
            format!("`{}` without `end`", keyword(tokens)),
        )),
    }
}

fn keyword(tokens: &[Token]) -> &str {
    match tokens.first() {
        Some(Token::Word(word)) => word,
        _ => "",
    }
}

fn block(
    tokens: &[Token],
    line: usize,
    pieces: &mut vec::IntoIter<Piece>,
    depth: usize,
) -> Result<Part, Failure> {
    let kind = match keyword(tokens) {
        _ if depth > MAX_DEPTH => {
            return Err(Failure(line, "such deeply nested blocks".to_owned()));
        }
        "if" => Block::If,
        "with" => Block::With,
        "range" => Block::Range,
        _ => return Err(Failure(line, "the text after `else`".to_owned())),
    };
    let condition = pipeline(&tokens[1..], line)?;
    let unclosed = || Failure(line, format!("`{}` without `end`", keyword(tokens)));
    let (body, end) = parts(pieces, depth)?;
    let otherwise = match end {
        End::Template => return Err(unclosed()),
        End::Block(_) => Vec::new(),
        End::Else(tokens, _) if tokens.is_empty() => match parts(pieces, depth)? {
            (otherwise, End::Block(_)) => otherwise,
            _ => return Err(unclosed()),
        },
        End::Else(tokens, line) => vec![block(&tokens, line, pieces, depth + 1)?],
    };
    Ok(Part::Block(kind, condition, body, otherwise))
}

fn pipeline(tokens: &[Token], line: usize) -> Result<Pipeline, Failure> {
    match commands(&mut tokens.iter(), line, 0)? {
        (pipeline, None) => Ok(pipeline),
        (_, Some(_)) => Err(Failure(line, "`)` without `(`".to_owned())),
    }
}

/// The commands up to the end of the tokens, or up to a `)`, whose fields are returned.
fn commands<'a>(
    tokens: &mut std::slice::Iter<'a, Token>,
    line: usize,
    depth: usize,
) -> Result<(Pipeline, Option<&'a str>), Failure> {
    let failure = |what: &str| Failure(line, what.to_owned());
    let (variables, sign, rest) = match tokens.as_slice() {
        [
            Token::Word(one),
            Token::Sign(sign @ (":=" | "=")),
            rest @ ..,
        ] => (vec![one.clone()], *sign, rest),
        [
            Token::Word(one),
            Token::Sign(","),
            Token::Word(two),
            Token::Sign(sign @ (":=" | "=")),
            rest @ ..,
        ] => (vec![one.clone(), two.clone()], *sign, rest),
        _ => (Vec::new(), "", tokens.as_slice()),
    };
    *tokens = rest.iter();
    let (mut all, mut command, mut closed) = (Vec::new(), Vec::new(), None);
    while let Some(token) = tokens.next() {
        match token {
            Token::Literal(value) => command.push(Term::Literal(value.clone())),
            Token::Word(word) => command.push(term(word, line)),
            Token::Sign("|") => all.push(std::mem::take(&mut command)),
            Token::Sign("(") if depth < MAX_DEPTH => {
                let (inner, fields) = commands(tokens, line, depth + 1)?;
                let fields = fields.ok_or_else(|| failure("`(` without `)`"))?;
                command.push(Term::Field(Base::Group(Box::new(inner)), path(fields)));
            }
            Token::Sign(sign) => return Err(failure(&format!("`{sign}` at this position"))),
            Token::Close(fields) => {
                closed = Some(fields.as_str());
                break;
            }
        }
    }
    all.push(command);
    if all.iter().any(Vec::is_empty) {
        return Err(failure("an empty command"));
    }
    let pipeline = Pipeline {
        line,
        variables,
        is_assignment: sign == "=",
        commands: all,
    };
    Ok((pipeline, closed))
}

fn term(word: &str, line: usize) -> Term {
    match word.split_once('.').unwrap_or((word, "")) {
        ("", fields) => Term::Field(Base::Dot, path(fields)),
        (name, fields) if name.starts_with('$') => {
            Term::Field(Base::Variable(name.to_owned()), path(fields))
        }
        (name, "") => Term::Function(name.to_owned()),
        // `now.Year` is `(now).Year`.
        (name, fields) => {
            let call = Pipeline {
                line,
                variables: Vec::new(),
                is_assignment: false,
                commands: vec![vec![Term::Function(name.to_owned())]],
            };
            Term::Field(Base::Group(Box::new(call)), path(fields))
        }
    }
}

fn path(fields: &str) -> Vec<String> {
    let keys = fields.split('.').filter(|key| !key.is_empty());
    keys.map(str::to_owned).collect()
}
