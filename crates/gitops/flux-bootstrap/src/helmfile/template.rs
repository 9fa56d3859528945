//! The part of helmfile's Go templates that reads other files of the repository. Pure.
//!
//! Pipelines, variables and fields are evaluated. Any other function or action is an error that names it.

use std::collections::BTreeMap;

use nico_gitops::kustomize::join;
use nico_gitops::load::Repository;
use serde_json::{Value, json};

use crate::manifest::items;
use crate::values;

/// Limit of parentheses and of templates in templates.
const DEEPEST: usize = 32;

/// The surroundings of a template.
#[derive(Clone, Copy)]
pub(super) struct Scope<'a> {
    pub repository: &'a Repository,
    /// The folder that paths are relative to.
    pub folder: &'a str,
    pub name: &'a str,
    pub namespace: &'a str,
}

impl Scope<'_> {
    /// The text that a template makes.
    pub(super) fn render(&self, template: &str) -> Result<String, String> {
        let dot = json!({"Release": {"Name": self.name, "Namespace": self.namespace}});
        render(self, template, dot, 0)
    }

    /// The path from the root. `ROOT_DIR` is empty here, so that an absolute path is one from the root.
    pub(super) fn path(&self, written: &str) -> Result<String, String> {
        let path = match written.strip_prefix('/') {
            Some(rest) => join(".", rest),
            None => join(self.folder, written),
        };
        path.ok_or_else(|| format!("{written} is outside the repository"))
    }

    /// The text of a file.
    pub(super) fn read(&self, written: &str) -> Result<String, String> {
        let path = self.path(written)?;
        let sources = &self.repository.sources;
        let loaded = sources
            .find(&path)
            .filter(|file| !self.repository.is_broken(*file));
        if let Some(file) = loaded {
            return Ok(sources.get(file).text.clone());
        }
        let bytes = self
            .repository
            .bytes(&path)
            .map_err(|why| format!("{path}: {why}"))?;
        let text = String::from_utf8(bytes).map_err(|_| format!("{path} is not UTF-8"))?;
        Ok(text.trim_start_matches('\u{feff}').to_owned())
    }
}

fn render(scope: &Scope<'_>, template: &str, dot: Value, depth: usize) -> Result<String, String> {
    let mut action = Action {
        scope,
        variables: BTreeMap::from([(String::new(), dot)]),
        rest: template,
        depth,
    };
    let mut made = String::new();
    while let Some((before, after)) = action.rest.split_once("{{") {
        let trimmed = after.strip_prefix('-');
        made.push_str(if trimmed.is_some() {
            before.trim_end()
        } else {
            before
        });
        action.rest = trimmed.unwrap_or(after);
        made.push_str(&action.evaluate()?);
        if action.takes("-}}") {
            action.rest = action.rest.trim_start();
        } else if !action.takes("}}") {
            return Err("a template is missing its closing `}}`".to_owned());
        }
    }
    Ok(made + action.rest)
}

/// Evaluates while it reads.
struct Action<'a> {
    scope: &'a Scope<'a>,
    /// With their `$`; the dot has the empty name.
    variables: BTreeMap<String, Value>,
    rest: &'a str,
    depth: usize,
}

impl<'a> Action<'a> {
    fn takes(&mut self, mark: &str) -> bool {
        let after = self.rest.trim_start().strip_prefix(mark);
        self.rest = after.unwrap_or(self.rest);
        after.is_some()
    }

    /// The word that begins right here.
    fn word(&mut self) -> &'a str {
        let is_end = |letter: char| !letter.is_alphanumeric() && !"$._".contains(letter);
        let (word, rest) = self
            .rest
            .split_at(self.rest.find(is_end).unwrap_or(self.rest.len()));
        self.rest = rest;
        word
    }

    fn evaluate(&mut self) -> Result<String, String> {
        if self.takes("/*") {
            self.rest = self.rest.split_once("*/").map_or("", |(_, rest)| rest);
            return Ok(String::new());
        }
        let start = self.rest.trim_start();
        self.rest = start;
        let variable = self.word();
        if variable.starts_with('$') && self.takes(":=") {
            let value = self.pipeline()?;
            self.variables.insert(variable.to_owned(), value);
            return Ok(String::new());
        }
        self.rest = start;
        Ok(text(&self.pipeline()?))
    }

    fn pipeline(&mut self) -> Result<Value, String> {
        self.depth += 1;
        if self.depth > DEEPEST {
            return Err(format!(
                "templates are nested more than {DEEPEST} levels deep"
            ));
        }
        let mut value = self.command(None)?;
        while self.takes("|") {
            value = self.command(Some(value))?;
        }
        self.depth -= 1;
        Ok(value)
    }

    fn command(&mut self, piped: Option<Value>) -> Result<Value, String> {
        self.rest = self.rest.trim_start();
        if !self.rest.starts_with(char::is_alphabetic) {
            return self.operand();
        }
        let function = self.word();
        if !FUNCTIONS.contains(&function) {
            return Err(format!(
                "`{function}` is not supported in templates; supported functions: {}",
                FUNCTIONS.join(", ")
            ));
        }
        let mut arguments = Vec::new();
        while !self.rest.trim_start().starts_with([')', '|', '}', '-']) {
            arguments.push(self.operand()?);
        }
        arguments.extend(piped);
        self.call(function, &arguments)
    }

    fn operand(&mut self) -> Result<Value, String> {
        if self.takes("(") {
            let value = self.pipeline()?;
            if !self.takes(")") {
                return Err("a template is missing a `)`".to_owned());
            }
            return field(&value, self.word());
        }
        self.rest = self.rest.trim_start();
        if self.rest.starts_with('"') {
            let mut strings = serde_json::Deserializer::from_str(self.rest).into_iter::<Value>();
            let string = strings.next().and_then(Result::ok);
            self.rest = &self.rest[strings.byte_offset()..];
            return string.ok_or_else(|| "a template has an unterminated string".to_owned());
        }
        let word = self.word();
        let (variable, path) = word.split_at(word.find('.').unwrap_or(word.len()));
        match self.variables.get(variable).filter(|_| !word.is_empty()) {
            Some(value) => field(value, path),
            None if word.is_empty() => Err("expected a value in a template".to_owned()),
            None => Err(format!("`{word}` is not supported in templates")),
        }
    }

    fn call(&self, function: &str, arguments: &[Value]) -> Result<Value, String> {
        let texts: Vec<String> = arguments.iter().map(text).collect();
        let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
        Ok(match (function, &texts[..]) {
            ("readFile", [path]) => self.scope.read(path)?.into(),
            ("fromYaml", [yaml]) => values::documents(yaml)?
                .into_iter()
                .next()
                .unwrap_or_default(),
            // JSON is YAML.
            ("toYaml", [_]) => arguments[0].to_string().into(),
            ("list", _) => arguments.into(),
            ("tpl", [template, _]) => {
                render(self.scope, template, arguments[1].clone(), self.depth)?.into()
            }
            ("printf", [format, rest @ ..]) if format.matches("%s").count() == rest.len() => {
                let pieces = format.split("%s").zip(rest.iter().chain(&[""]));
                pieces
                    .flat_map(|(piece, text)| [piece, *text])
                    .collect::<String>()
                    .into()
            }
            ("requiredEnv" | "env", ["ROOT_DIR"]) => "".into(),
            ("requiredEnv" | "env", ["KUBERNETES_DIR"]) => "/kubernetes".into(),
            ("requiredEnv" | "env", [name]) => {
                return Err(format!(
                    "unknown variable {name}; only ROOT_DIR and KUBERNETES_DIR are supported"
                ));
            }
            ("exec", ["yq", _]) => self.yq(&items(&arguments[1]).map(text).collect::<Vec<_>>())?,
            ("exec", [program, ..]) => {
                return Err(format!(
                    "running {program} from a template is not supported"
                ));
            }
            _ => {
                return Err(format!(
                    "`{function}` is not supported with these arguments"
                ));
            }
        })
    }

    /// `yq 'select(.kind == "KIND").PATH' FILE`, with or without the selection.
    fn yq(&self, arguments: &[String]) -> Result<Value, String> {
        let unsupported = || {
            "yq is supported only as `select(.kind == \"…\").a.b FILE` and `.a.b FILE`".to_owned()
        };
        let [expression, file] = arguments else {
            return Err(unsupported());
        };
        let expression = expression.replace(' ', "").replace(")|.", ").");
        let selection = expression.strip_prefix("select(.kind==\"");
        let (kind, path) = match selection.and_then(|rest| rest.split_once("\")")) {
            Some((kind, path)) => (Some(kind), path),
            None => (None, &*expression),
        };
        if !path.starts_with('.') || !path.chars().all(|it| it.is_alphanumeric() || it == '.') {
            return Err(unsupported());
        }
        let documents = values::documents(&self.scope.read(file)?)?;
        let selected = documents
            .iter()
            .filter(|it| kind.is_none_or(|kind| it["kind"] == kind));
        let found = selected.filter_map(|it| field(it, path).ok()).next();
        Ok(found.as_ref().map_or_default(text).into())
    }
}

const FUNCTIONS: [&str; 9] = [
    "readFile",
    "fromYaml",
    "toYaml",
    "printf",
    "tpl",
    "requiredEnv",
    "env",
    "exec",
    "list",
];

fn field(value: &Value, path: &str) -> Result<Value, String> {
    let mut keys = path.split('.').filter(|key| !key.is_empty());
    let found = keys.try_fold(value, |value, key| value.get(key));
    found
        .cloned()
        .ok_or_else(|| format!("a template refers to `{path}`, which does not exist"))
}

fn text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}
