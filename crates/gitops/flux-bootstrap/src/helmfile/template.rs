//! helmfile's functions for Go templates, as far as they read other files of the repository. Pure.

use std::collections::BTreeMap;

use nico_gitops::kustomize::join;
use nico_gitops::load::Repository;
use nico_template::{Context, Error, Memory};
use nico_yaml::Origin;
use serde_json::{Value, json};

use crate::manifest::items;
use crate::values;

/// Limit of templates in templates.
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
        self.expand(template, dot, 0)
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
        nico_yaml::decode(&bytes).map_err(|it| it.in_file(&path).to_string())
    }

    fn expand(&self, template: &str, dot: Value, depth: usize) -> Result<String, String> {
        if depth > DEEPEST {
            return Err(format!(
                "templates are nested more than {DEEPEST} levels deep"
            ));
        }
        let (memory, environment) = (Memory::default(), BTreeMap::new());
        let functions = |name: &str, arguments: &[Value]| self.call(name, arguments, depth);
        let mut context = Context::new(dot.into(), &environment, Vec::new(), memory.recall(0));
        context.is_strict = true;
        context.functions = Some(&functions);
        match nico_template::expand(template, &Origin::new("", 1), &mut context) {
            Ok(expanded) => Ok(expanded.text),
            Err(Error::Fails(_, why)) => Err(why),
            Err(Error::Unsupported(_, what)) => {
                Err(format!("{what} is not supported in templates"))
            }
        }
    }

    fn call(
        &self,
        function: &str,
        arguments: &[Value],
        depth: usize,
    ) -> Result<Option<Value>, String> {
        let texts: Vec<String> = arguments.iter().map(text).collect();
        let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
        Ok(Some(match (function, &texts[..]) {
            ("readFile", [path]) => self.read(path)?.into(),
            ("fromYaml", [yaml]) => values::documents(yaml)?
                .into_iter()
                .next()
                .unwrap_or_default(),
            // JSON is YAML.
            ("toYaml", [_]) => arguments[0].to_string().into(),
            ("tpl", [template, _]) => self
                .expand(template, arguments[1].clone(), depth + 1)?
                .into(),
            ("requiredEnv" | "env", ["ROOT_DIR"]) => "".into(),
            ("requiredEnv" | "env", ["KUBERNETES_DIR"]) => "/kubernetes".into(),
            ("requiredEnv" | "env" | "expandenv", [name]) => {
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
            _ => return Ok(None),
        }))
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
        let documents = values::documents(&self.read(file)?)?;
        let mut selected = documents
            .iter()
            .filter(|it| kind.is_none_or(|kind| it["kind"] == kind));
        let pointer = path.trim_end_matches('.').replace('.', "/");
        Ok(selected
            .find_map(|it| it.pointer(&pointer))
            .map_or_default(text)
            .into())
    }
}

fn text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}
