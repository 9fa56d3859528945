//! Go templates, with the functions of Go and sprig.
//!
//! A template gives the text that it gives in Go, or an error that names the cause.

mod call;
mod functions;
mod memory;
mod parse;
mod tokens;
mod value;

use std::collections::{BTreeMap, BTreeSet};

use nico_yaml::Origin;
use serde_json::Value as Json;

pub use call::METHODS;
pub use functions::{nanoseconds, timestamp};
pub use memory::{Memory, Recall};
use parse::{Block, Jump, MAX_DEPTH, Part, Pipeline};
pub use value::{Value, element_type};

/// The reason why a template has no output.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The template or one of the caller's functions has failed with this message.
    #[error("{0}: the template fails: {1}")]
    Fails(Origin, String),
    /// This construct is wrong, or not implemented.
    #[error("{0}: {1} is not supported")]
    Unsupported(Origin, String),
}

/// Functions of the caller, which take precedence. The result is `None` for any other function.
pub type Functions<'a> = dyn Fn(&str, &[Json]) -> Result<Option<Json>, String> + 'a;

/// The input of templates.
pub struct Context<'a> {
    /// The value of `.` and `$`.
    pub data: Value,
    /// The variables for `env`.
    pub environment: &'a BTreeMap<String, String>,
    /// Secret texts. Values of `env` are added, and all that a function makes of a secret.
    pub secrets: Vec<String>,
    /// Secret values in `data`. They are added to `secrets` when a template uses them.
    pub guarded: BTreeSet<String>,
    /// Whether a missing key of a map is an error, as in topf. Otherwise its value is not set.
    pub is_strict: bool,
    /// The results of changing functions, and the warnings.
    pub memory: Recall<'a>,
    /// More functions.
    pub functions: Option<&'a Functions<'a>>,
}

impl<'a> Context<'a> {
    /// An input in which a key may be missing.
    pub fn new(
        data: Value,
        environment: &'a BTreeMap<String, String>,
        secrets: Vec<String>,
        memory: Recall<'a>,
    ) -> Self {
        Self {
            data,
            environment,
            secrets,
            guarded: BTreeSet::new(),
            is_strict: false,
            memory,
            functions: None,
        }
    }
}

/// The output of a template.
pub struct Expanded {
    /// The text.
    pub text: String,
    /// For each line of the text, the line of the file that it came from.
    lines: Vec<usize>,
}

/// A construct that is not understood, and its line.
struct Failure(usize, String);

impl Expanded {
    /// The line of the template that a line of the text came from.
    pub fn source_of(&self, line: usize) -> usize {
        let found = self.lines.get(line.saturating_sub(1));
        found.or(self.lines.last()).copied().unwrap_or_default()
    }
}

/// Runs the template that begins at `start`.
pub fn expand(text: &str, start: &Origin, context: &mut Context<'_>) -> Result<Expanded, Error> {
    let failed = |Failure(line, what)| {
        let origin = Origin::new(&start.file, line);
        match what.strip_prefix(functions::FAILS) {
            Some(message) => Error::Fails(origin, message.to_owned()),
            None => Error::Unsupported(origin, what),
        }
    };
    let parts = parse::parse(text, start.line).map_err(failed)?;
    let data = context.data.clone();
    let mut run = Run {
        file: &start.file,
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
    file: &'a str,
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
                    let value = self.pipeline(pipeline, dot)?;
                    let text =
                        functions::printed(&value).map_err(|what| Failure(pipeline.line, what))?;
                    // Bytes are printed as numbers, in which the secret would not be found.
                    let made = Value::of((value.kind == "[]uint8").then_some(&*text));
                    self.follow_secrets("", std::slice::from_ref(&value), &made);
                    if matches!(&*text, "<no value>" | "<nil>") && value.is_nil() {
                        self.context.memory.warn(format!(
                            "{}:{}: a value that is not set is printed as `{text}`; set it, or use `default`",
                            self.file, pipeline.line
                        ));
                    }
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
        let entries = match block {
            Block::Range => {
                functions::entries(&value).map_err(|what| Failure(pipeline.line, what))?
            }
            _ => Vec::new(),
        };
        self.bind(
            pipeline,
            &[&value, &value][usize::from(block != Block::Range)..],
        )?;
        match block {
            Block::If if value.is_true() => self.parts(body, dot),
            Block::With if value.is_true() => self.parts(body, &value),
            _ if entries.is_empty() => self.parts(otherwise, dot),
            _ => {
                for (key, item) in entries {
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
        let mut piped = None;
        for (first, terms) in pipeline.commands.iter().filter_map(|it| it.split_first()) {
            piped = Some(self.command(first, terms, piped, dot, pipeline.line)?);
        }
        Ok(piped.unwrap_or_default())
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

#[cfg(test)]
mod tests;
