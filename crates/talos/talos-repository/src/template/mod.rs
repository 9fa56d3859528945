//! Go templates, as far as patches use them.
//!
//! Understood are fields, variables, pipelines, `if`, `with`, `range`, comments, trimming, and the functions in
//! [`functions`]. Anything else is an error, and so is a field without a value, as in topf.

mod functions;
mod parse;
mod tokens;

use std::collections::BTreeMap;

use nico_talos_config::Origin;
use serde_json::Value;

use crate::error::Error;
use crate::yaml::{self, Yaml};
use parse::{Base, Block, Part, Pipeline, Term};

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
    let data = context.data.clone();
    let mut run = Run {
        variables: vec![("$".to_owned(), data.clone())],
        context,
        output: Expanded {
            text: String::new(),
            lines: vec![start.line],
        },
        is_line_blank: true,
    };
    match parse::parse(text, start.line).and_then(|parts| run.parts(&parts, &data)) {
        Ok(()) => Ok(run.output),
        Err(Failure(line, what)) => Err(Error::unsupported(
            &Origin::new(&start.file, line),
            format!("{what} in this template"),
        )),
    }
}

struct Run<'a, 'b> {
    context: &'a mut Context<'b>,
    variables: Vec<(String, Value)>,
    output: Expanded,
    is_line_blank: bool,
}

impl Run<'_, '_> {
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
                    self.bind(pipeline, &[&key, item])?;
                    self.parts(body, item)?;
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
        let secrets = &mut self.context.secrets;
        // `index` makes nothing: its argument may have a secret beside the result.
        let is_secret = name == "env"
            || name != "index" && arguments.iter().any(|value| has_secret(value, secrets));
        if is_secret {
            let texts = result
                .as_array()
                .map_or(std::slice::from_ref(&result), Vec::as_slice);
            let texts = texts.iter().filter_map(Value::as_str);
            secrets.extend(texts.map(|text| text.trim().trim_matches(['"', '\'']).to_owned()));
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
