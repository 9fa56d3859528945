//! Calls of functions and access to fields, with the secrets that flow through them.

use serde_json::Value;

use super::parse::{Base, Term};
use super::{Failure, Run, functions};

/// A shorter random text is not hidden, because it would hide every value that happens to contain it.
const SHORTEST_SECRET: usize = 8;

impl Run<'_, '_> {
    pub(super) fn call(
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
        // These two read an `int64`, and take any other number for 0.
        if let ("duration" | "durationRound", [number]) = (name, arguments.as_mut_slice())
            && self.int64.contains(number)
            && !matches!(terms, [Term::Literal(_)])
        {
            let unit = if name == "duration" { "" } else { "ns" };
            *number = format!("{number}{unit}").into();
        }
        let result = self.result(name, &arguments, line);
        let result = result.map_err(|what| Failure(line, what))?;
        if functions::gives_int64(name) {
            self.int64.push(result.clone());
        }
        // In Go, these change the dictionary that they are given.
        if let (true, Some(Term::Field(Base::Variable(variable), path))) =
            (functions::changes_argument(name), terms.first())
        {
            let root = self.variable(variable, line)?;
            if let Some(place) = path.iter().try_fold(root, |value, key| value.get_mut(key)) {
                *place = result.clone();
            }
        }
        if !functions::only_selects(name) {
            self.follow_secrets(name, &arguments, &result);
        }
        Ok(result)
    }

    fn result(&mut self, name: &str, arguments: &[Value], line: usize) -> Result<Value, String> {
        let environment = self.context.environment;
        let compute = || functions::call(name, arguments, environment);
        if !functions::is_changing(name, arguments) {
            return compute();
        }
        let place = format!("{}:{line}", self.file);
        self.context.memory.warn(format!(
            "{place}: the result of `{name}` can change at each run, and the next plan then shows a \
             change again; use a fixed value to avoid that"
        ));
        (self.context.memory).once(format!("{place} {name} {arguments:?}"), compute)
    }

    fn follow_secrets(&mut self, name: &str, arguments: &[Value], result: &Value) {
        for argument in arguments {
            self.note_use(argument);
        }
        let secrets = &mut self.context.secrets;
        let is_secret =
            |text: &String| secrets.iter().any(|it| !it.is_empty() && text.contains(it));
        let is_derived = matches!(name, "env" | "expandenv")
            || arguments
                .iter()
                .flat_map(scalars)
                .any(|it| is_secret(&functions::printed(it)));
        let texts = scalars(result).into_iter().filter_map(Value::as_str);
        let texts = texts.filter(|it| {
            is_derived || functions::makes_secret(name) && it.len() >= SHORTEST_SECRET
        });
        secrets.extend(texts.map(|it| it.trim().trim_matches(['"', '\'']).to_owned()));
    }

    /// Marks the guarded texts in a value as secrets, now that a template uses them.
    pub(super) fn note_use(&mut self, value: &Value) {
        for text in scalars(value).into_iter().filter_map(Value::as_str) {
            self.context.secrets.extend(self.context.guarded.take(text));
        }
    }

    pub(super) fn term(&mut self, term: &Term, dot: &Value, line: usize) -> Result<Value, Failure> {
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
        let at = |path: &[String]| path.iter().try_fold(base, |value, key| value.get(key));
        let found = at(path).cloned().or_else(|| {
            let (last, before) = path.split_last()?;
            of_url(at(before)?, last)
        });
        found.ok_or_else(|| Failure(line, format!("`.{}`, which has no value", path.join("."))))
    }
}

/// A field or method of Go's `url.URL`, which is the type of talhelper's endpoint.
fn of_url(url: &Value, name: &str) -> Option<Value> {
    let (scheme, rest) = url.as_str()?.split_once("://")?;
    let host = rest.split('/').next()?;
    let port = host.rsplit_once(':').filter(|_| !host.ends_with(']'));
    let (hostname, port) = port.unwrap_or((host, ""));
    Some(Value::from(match name {
        "String" => url.as_str()?,
        "Scheme" => scheme,
        "Host" => host,
        "Hostname" => hostname.trim_matches(['[', ']']),
        "Port" => port,
        _ => return None,
    }))
}

fn scalars(value: &Value) -> Vec<&Value> {
    match value {
        Value::Null => Vec::new(),
        Value::Array(items) => items.iter().flat_map(scalars).collect(),
        Value::Object(fields) => fields.values().flat_map(scalars).collect(),
        _ => vec![value],
    }
}
