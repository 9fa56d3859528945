//! Calls of functions and methods and access to fields, with the secrets that flow through them.

use serde_json::Value as Json;

use super::parse::{self, Base, Part, Term};
use super::{Failure, Run, Value, functions};

/// A shorter random text is not hidden, because it would hide every value that happens to contain it.
const SHORTEST_SECRET: usize = 8;

/// The methods that a template expresses, one in each line, which starts with `TYPE.METHOD`.
pub const METHODS: &str = include_str!("methods.txt");

impl Run<'_, '_> {
    /// Evaluates a term with the arguments that follow it, and the one that is piped into it.
    pub(super) fn command(
        &mut self,
        first: &Term,
        terms: &[Term],
        piped: Option<Value>,
        dot: &Value,
        line: usize,
    ) -> Result<Value, Failure> {
        let mut arguments = Vec::new();
        for term in terms {
            let value = self.command(term, &[], None, dot, line)?;
            // The arguments after the deciding one may be undefined.
            if let Term::Function(name) = first
                && name == if value.is_true() { "or" } else { "and" }
            {
                return Ok(value);
            }
            arguments.push(value);
        }
        arguments.extend(piped);
        let (mut value, path) = match first {
            Term::Function(name) => {
                return (self.call(name, &arguments, line)).map_err(|what| Failure(line, what));
            }
            Term::Literal(value) => (value.clone(), &[][..]),
            Term::Field(Base::Dot, path) => (dot.clone(), &path[..]),
            Term::Field(Base::Variable(name), path) => {
                (self.variable(name, line)?.clone(), &path[..])
            }
            Term::Field(Base::Group(pipeline), path) => {
                let value = self.pipeline(pipeline, dot)?;
                self.bind(pipeline, &[&value])?;
                (value, &path[..])
            }
        };
        if path.is_empty() && !arguments.is_empty() {
            let what = "arguments to something that is not a function";
            return Err(Failure(line, what.to_owned()));
        }
        for (count, name) in (1..).zip(path) {
            let arguments = if count == path.len() {
                &arguments[..]
            } else {
                &[]
            };
            value = self.member(&value, name, arguments, line)?.ok_or_else(|| {
                let (path, kind) = (path[..count].join("."), value.kind);
                let cause = match value.reflect_kind() {
                    _ if !arguments.is_empty() => {
                        format!("no method of `{kind}` takes these arguments")
                    }
                    "map" => "the map has no such key".to_owned(),
                    _ if value.is_nil() => "the value before it is not set".to_owned(),
                    _ => format!("no such field or method of `{kind}` is known"),
                };
                Failure(line, format!("`.{path}`, which has no value ({cause}),"))
            })?;
        }
        Ok(value)
    }

    /// A field, an entry of a map, or the result of a method.
    fn member(
        &mut self,
        value: &Value,
        name: &str,
        arguments: &[Value],
        line: usize,
    ) -> Result<Option<Value>, Failure> {
        if arguments.is_empty() {
            let is_optional =
                matches!(value.reflect_kind(), "map" | "invalid") && !self.context.is_strict;
            if let Some(found) = value.get(name).or(is_optional.then(Value::default)) {
                return Ok(Some(found));
            }
        }
        if let Some(result) = functions::method(value, name, arguments) {
            self.follow_secrets(
                name,
                &[std::slice::from_ref(value), arguments].concat(),
                &result,
            );
            return Ok(Some(result));
        }
        let start = format!("{}.{name} ", value.kind.trim_start_matches('*'));
        let row = METHODS
            .lines()
            .find_map(|it| it.strip_prefix(&start)?.split_once(' '));
        let Some((kind, body)) =
            row.filter(|it| arguments.len() == usize::from(it.1.contains("$a")))
        else {
            return Ok(None);
        };
        let parts = parse::parse(&format!("{{{{{body}}}}}"), line)?;
        let [_, Part::Action(pipeline), _] = parts.as_slice() else {
            return Ok(None);
        };
        let outer = self.variables.len();
        self.variables
            .extend(arguments.iter().map(|it| ("$a".to_owned(), it.clone())));
        let result = self.pipeline(pipeline, value)?;
        self.variables.truncate(outer);
        Ok(Some(if kind == "-" {
            result
        } else {
            result.cast(kind)
        }))
    }

    fn call(&mut self, name: &str, arguments: &[Value], line: usize) -> Result<Value, String> {
        if let Some(own) = self.context.functions {
            let result = own(name, &Vec::from_iter(arguments.iter().map(Value::plain)));
            if let Some(result) = result.map_err(|why| format!("{}{why}", functions::FAILS))? {
                return Ok(result.into());
            }
        }
        let result = match functions::call(name, arguments)? {
            Some(result) => result,
            None => functions::typed(name, self.computed(name, arguments, line)?),
        };
        if name == "printf" && result.as_str().is_some_and(|it| it.contains("%!")) {
            self.context.memory.warn(format!(
                "{}:{line}: the result of `printf` contains `%!`, which marks a wrong or missing argument; check the format",
                self.file
            ));
        }
        if !functions::only_selects(name) {
            self.follow_secrets(name, arguments, &result);
        }
        Ok(result)
    }

    fn computed(&mut self, name: &str, arguments: &[Value], line: usize) -> Result<Json, String> {
        let environment = self.context.environment;
        let arguments = functions::plain_arguments(name, arguments)?;
        let compute = || functions::compute(name, &arguments, environment);
        if !functions::is_changing(name, &arguments) {
            return compute();
        }
        let place = format!("{}:{line}", self.file);
        self.context.memory.warn(format!(
            "{place}: the result of `{name}` can change at each run, and the next plan then shows a \
             change again; use a fixed value to avoid that"
        ));
        (self.context.memory).once(format!("{place} {name} {arguments:?}"), compute)
    }

    /// Marks the guarded texts in the arguments as secrets, and the result if a secret went into it.
    pub(super) fn follow_secrets(&mut self, name: &str, arguments: &[Value], result: &Value) {
        let used = scalars(arguments.iter().map(Value::plain).collect());
        let secrets = &mut self.context.secrets;
        for text in used.iter().filter_map(Json::as_str) {
            secrets.extend(self.context.guarded.take(text));
        }
        let is_secret = |value: &Json| {
            let text = value.as_str().map_or_else(|| value.to_string(), Into::into);
            secrets.iter().any(|it| !it.is_empty() && text.contains(it))
        };
        let is_derived = matches!(name, "env" | "expandenv") || used.iter().any(is_secret);
        let made = scalars(result.plain());
        let texts = made.iter().filter_map(Json::as_str).filter(|it| {
            is_derived || functions::makes_secret(name) && it.len() >= SHORTEST_SECRET
        });
        secrets.extend(texts.map(|it| it.trim().trim_matches(['"', '\'']).to_owned()));
    }
}

fn scalars(value: Json) -> Vec<Json> {
    match value {
        Json::Null => Vec::new(),
        Json::Array(items) => items.into_iter().flat_map(scalars).collect(),
        Json::Object(fields) => fields.into_values().flat_map(scalars).collect(),
        _ => vec![value],
    }
}
