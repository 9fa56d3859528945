//! Go templates, as far as patches use them.
//!
//! All actions are understood, and the functions of Go and sprig that always give the same result; see
//! [`functions`]. Anything else is an error, and so is a field without a value, as in topf.

mod functions;
mod parse;
mod tokens;

use std::collections::BTreeMap;

use nico_talos_config::Origin;
use serde_json::Value;

use crate::error::Error;
use crate::yaml::{self, Yaml};
use parse::{Base, Block, Jump, MAX_DEPTH, Part, Pipeline, Term};

/// The input of templates.
pub(crate) struct Context<'a> {
    /// The value of `.` and `$`.
    pub(crate) data: Value,
    /// The variables for `env`.
    pub(crate) environment: &'a BTreeMap<String, String>,
    /// Secret texts. Values of `env` are added, and all that a function makes of a secret.
    pub(crate) secrets: Vec<String>,
}

/// The output of a template.
pub(crate) struct Expanded {
    pub(crate) text: String,
    /// For each line of the text, the line of the file that it came from.
    lines: Vec<usize>,
}

/// A construct that is not understood, and its line.
struct Failure(usize, String);

impl Expanded {
    /// Parses `text`, which has the lines of the output, into values with the lines of the template.
    pub(crate) fn parse(&self, text: &str, file: &str) -> Result<Vec<Yaml>, Error> {
        let mut documents = yaml::parse(text, file).map_err(|error| self.located(error))?;
        for document in &mut documents {
            document.visit(&mut |node| {
                if let Some(origin) = &mut node.origin {
                    origin.line = self.source_of(origin.line);
                }
            });
        }
        Ok(documents)
    }

    /// Moves an error in the output to its line in the template.
    pub(crate) fn located(&self, mut error: Error) -> Error {
        if let Error::Invalid { origin, .. } | Error::Unsupported { origin, .. } = &mut error {
            origin.line = self.source_of(origin.line);
        }
        error
    }

    fn source_of(&self, line: usize) -> usize {
        let found = self.lines.get(line.saturating_sub(1));
        found.or(self.lines.last()).copied().unwrap_or_default()
    }
}

/// Runs the template that begins at `start`.
pub(crate) fn expand(
    text: &str,
    start: &Origin,
    context: &mut Context<'_>,
) -> Result<Expanded, Error> {
    let failed = |Failure(line, what)| {
        let origin = Origin::new(&start.file, line);
        match what.strip_prefix(functions::FAILS) {
            Some(message) => Error::invalid(&origin, format!("the template fails: {message}")),
            None => Error::unsupported(&origin, format!("{what} in this template")),
        }
    };
    let parts = parse::parse(text, start.line).map_err(failed)?;
    let data = context.data.clone();
    let mut run = Run {
        variables: Vec::new(),
        context,
        output: Expanded {
            text: String::new(),
            lines: vec![start.line],
        },
        is_line_blank: true,
        definitions: BTreeMap::new(),
        depth: 0,
        jump: None,
    };
    run.define(&parts);
    run.template(&parts, &data).map_err(failed)?;
    Ok(run.output)
}

struct Run<'a, 'b> {
    context: &'a mut Context<'b>,
    variables: Vec<(String, Value)>,
    output: Expanded,
    is_line_blank: bool,
    definitions: BTreeMap<&'a str, &'a [Part]>,
    /// The number of templates that are running.
    depth: usize,
    /// A `break` or `continue` on its way to the innermost `range`, with its line.
    jump: Option<(Jump, usize)>,
}

impl<'a> Run<'a, '_> {
    fn define(&mut self, parts: &'a [Part]) {
        for part in parts {
            match part {
                Part::Definition(name, body) => {
                    self.definitions.insert(name, body);
                    self.define(body);
                }
                Part::Block(_, _, body, otherwise) => {
                    self.define(body);
                    self.define(otherwise);
                }
                _ => {}
            }
        }
    }

    /// Runs a whole template, which sees no variables of its caller.
    fn template(&mut self, parts: &[Part], dot: &Value) -> Result<(), Failure> {
        let outer = std::mem::replace(&mut self.variables, vec![("$".to_owned(), dot.clone())]);
        self.depth += 1;
        self.parts(parts, dot)?;
        self.depth -= 1;
        self.variables = outer;
        match self.jump {
            Some((_, line)) => Err(Failure(
                line,
                "`break` or `continue` outside of `range`".to_owned(),
            )),
            None => Ok(()),
        }
    }

    fn parts(&mut self, parts: &[Part], dot: &Value) -> Result<(), Failure> {
        let outer = self.variables.len();
        for part in parts {
            match part {
                Part::Text(text, first) => {
                    for (line, text) in (*first..).zip(text.split_inclusive('\n')) {
                        self.write(text, line);
                    }
                }
                Part::Action(pipeline) if pipeline.variables.is_empty() => {
                    let text = functions::printed(&self.pipeline(pipeline, dot)?);
                    let text = text.map_err(|what| Failure(pipeline.line, what))?;
                    for text in text.split_inclusive('\n') {
                        self.write(text, pipeline.line);
                    }
                }
                Part::Action(pipeline) => {
                    let value = self.pipeline(pipeline, dot)?;
                    self.bind(pipeline, &[&value])?;
                }
                Part::Block(block, pipeline, body, otherwise) => {
                    let outer = self.variables.len();
                    self.block(*block, pipeline, [body, otherwise], dot)?;
                    self.variables.truncate(outer);
                }
                Part::Definition(..) => {}
                Part::Call(name, pipeline, line) => {
                    let body = self.definitions.get(name.as_str()).copied();
                    let body = body.ok_or_else(|| {
                        Failure(*line, format!("the undefined template {name:?}"))
                    })?;
                    if self.depth > MAX_DEPTH {
                        return Err(Failure(*line, "such deeply nested templates".to_owned()));
                    }
                    let value = pipeline
                        .as_ref()
                        .map(|it| self.pipeline(it, dot))
                        .transpose()?;
                    self.template(body, &value.unwrap_or_default())?;
                }
                Part::Jump(jump, line) => self.jump = Some((*jump, *line)),
            }
            if self.jump.is_some() {
                break;
            }
        }
        self.variables.truncate(outer);
        Ok(())
    }

    fn block(
        &mut self,
        block: Block,
        pipeline: &Pipeline,
        [body, otherwise]: [&[Part]; 2],
        dot: &Value,
    ) -> Result<(), Failure> {
        let value = self.pipeline(pipeline, dot)?;
        if block != Block::Range {
            self.bind(pipeline, &[&value])?;
        }
        match block {
            _ if !functions::is_true(&value) => self.parts(otherwise, dot),
            Block::If => self.parts(body, dot),
            Block::With => self.parts(body, &value),
            Block::Range => {
                let entries = functions::entries(&value);
                for (key, item) in entries.map_err(|what| Failure(pipeline.line, what))? {
                    self.bind(pipeline, &[&key, &item])?;
                    self.parts(body, &item)?;
                    if matches!(self.jump.take(), Some((Jump::Break, _))) {
                        break;
                    }
                }
                Ok(())
            }
        }
    }

    /// Gives the last values to the variables that a pipeline declares or assigns.
    fn bind(&mut self, pipeline: &Pipeline, values: &[&Value]) -> Result<(), Failure> {
        if pipeline.variables.len() > values.len() {
            return Err(Failure(
                pipeline.line,
                "this number of variables".to_owned(),
            ));
        }
        for (name, value) in pipeline.variables.iter().rev().zip(values.iter().rev()) {
            if pipeline.is_assignment {
                *self.variable(name, pipeline.line)? = (*value).clone();
            } else {
                self.variables.push((name.clone(), (*value).clone()));
            }
        }
        Ok(())
    }

    fn variable(&mut self, name: &str, line: usize) -> Result<&mut Value, Failure> {
        let found = self.variables.iter_mut().rfind(|(known, _)| known == name);
        let (_, value) =
            found.ok_or_else(|| Failure(line, format!("the undeclared variable `{name}`")))?;
        Ok(value)
    }

    fn pipeline(&mut self, pipeline: &Pipeline, dot: &Value) -> Result<Value, Failure> {
        let line = pipeline.line;
        let mut piped = None;
        for command in &pipeline.commands {
            piped = Some(match (command.as_slice(), piped) {
                ([Term::Function(name), terms @ ..], piped) => {
                    self.call(name, terms, piped, dot, line)?
                }
                ([term], None) => self.term(term, dot, line)?,
                _ => {
                    return Err(Failure(
                        line,
                        "arguments to something that is not a function".to_owned(),
                    ));
                }
            });
        }
        Ok(piped.unwrap_or_default())
    }

    fn call(
        &mut self,
        name: &str,
        terms: &[Term],
        piped: Option<Value>,
        dot: &Value,
        line: usize,
    ) -> Result<Value, Failure> {
        let mut arguments = Vec::new();
        for term in terms {
            let value = self.term(term, dot, line)?;
            // The arguments after the deciding one may be undefined.
            if matches!(
                (name, functions::is_true(&value)),
                ("and", false) | ("or", true)
            ) {
                return Ok(value);
            }
            arguments.push(value);
        }
        arguments.extend(piped);
        let result = functions::call(name, &arguments, self.context.environment)
            .map_err(|what| Failure(line, what))?;
        // In Go, these change the dictionary that they are given.
        if let (true, Some(Term::Field(Base::Variable(variable), path))) =
            (functions::changes_argument(name), terms.first())
        {
            let root = self.variable(variable, line)?;
            if let Some(place) = path.iter().try_fold(root, |value, key| value.get_mut(key)) {
                *place = result.clone();
            }
        }
        let secrets = &mut self.context.secrets;
        let is_secret = matches!(name, "env" | "expandenv")
            || !functions::only_selects(name)
                && arguments.iter().any(|value| has_secret(value, secrets));
        if is_secret {
            add_secrets(&result, secrets);
        }
        Ok(result)
    }

    fn term(&mut self, term: &Term, dot: &Value, line: usize) -> Result<Value, Failure> {
        let (base, path) = match term {
            Term::Literal(value) => return Ok(value.clone()),
            Term::Function(name) => return self.call(name, &[], None, dot, line),
            Term::Field(base, path) => (base, path),
        };
        let base = match base {
            Base::Dot => dot,
            Base::Variable(name) => &*self.variable(name, line)?,
            Base::Group(pipeline) => &self.pipeline(pipeline, dot)?,
        };
        let found = path.iter().try_fold(base, |value, key| value.get(key));
        let undefined = || Failure(line, format!("`.{}`, which has no value", path.join(".")));
        found.cloned().ok_or_else(undefined)
    }

    /// Writes a line or a part of one. A line of the output belongs to where its first word came from.
    fn write(&mut self, text: &str, line: usize) {
        if let (true, Some(last)) = (self.is_line_blank, self.output.lines.last_mut()) {
            *last = line;
        }
        self.is_line_blank &= text.trim().is_empty();
        self.output.text.push_str(text);
        if text.ends_with('\n') {
            self.output.lines.push(line);
            self.is_line_blank = true;
        }
    }
}

fn add_secrets(value: &Value, secrets: &mut Vec<String>) {
    match value {
        Value::Array(items) => items.iter().for_each(|item| add_secrets(item, secrets)),
        Value::Object(fields) => fields.values().for_each(|item| add_secrets(item, secrets)),
        Value::String(text) => secrets.push(text.trim().trim_matches(['"', '\'']).to_owned()),
        _ => {}
    }
}

fn has_secret(value: &Value, secrets: &[String]) -> bool {
    match value {
        Value::Array(items) => items.iter().any(|item| has_secret(item, secrets)),
        Value::Object(fields) => fields.values().any(|item| has_secret(item, secrets)),
        _ => functions::printed(value).is_ok_and(|text| {
            (secrets.iter()).any(|secret| !secret.is_empty() && text.contains(secret))
        }),
    }
}

#[cfg(test)]
mod tests;
