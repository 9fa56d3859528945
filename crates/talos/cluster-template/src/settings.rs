//! `makejinja.toml`. Names and defaults are those of makejinja 2.8; a setting that is not done is a mistake.

use globset::{GlobBuilder, GlobMatcher};
use minijinja::UndefinedBehavior;
use minijinja::syntax::SyntaxConfig;
use nico_yaml::{Node, Value};

use crate::error::{Error, Mistake};
use crate::folder::Folder;
use crate::generation::{Generation, TOML_SCHEMA, VALIDATOR};
use crate::tree;

pub(crate) const FILE: &str = "makejinja.toml";

/// The settings. Paths are from the root, without `./`.
pub(crate) struct Settings {
    pub(crate) generation: Generation,
    /// Of two files with the same output, that of the earlier folder counts.
    pub(crate) inputs: Vec<String>,
    /// Empty for the root.
    pub(crate) output: String,
    pub(crate) data: Vec<String>,
    pub(crate) suffix: String,
    pub(crate) keeps_suffix: bool,
    pub(crate) keeps_empty: bool,
    pub(crate) copies_mode: bool,
    /// `force`: without it, a file that exists is left alone.
    pub(crate) replaces: bool,
    pub(crate) undefined: UndefinedBehavior,
    pub(crate) syntax: SyntaxConfig,
    excluded: Vec<GlobMatcher>,
}

impl Settings {
    /// None if the file is not there.
    pub(crate) fn read(folder: &Folder) -> Result<Option<Self>, Error> {
        let Some(text) = folder.text(FILE)? else {
            return Ok(None);
        };
        Self::parse(&text, folder).map(Some)
    }

    fn parse(text: &str, folder: &Folder) -> Result<Self, Error> {
        let file = tree::parse(FILE, text)?;
        let mut reader = Reader::new(file.get("makejinja").unwrap_or(&file));
        let mut data = reader.paths("data");
        // The validator reads this file itself, so newer templates do not name it.
        if folder.has(VALIDATOR) && !data.iter().any(|file| file == "cluster.toml") {
            data.insert(0, "cluster.toml".to_owned());
        }
        let reads = |name| data.iter().any(|file| file == name);
        let generation = match file.get("nico").and_then(|nico| nico.get("starter")) {
            Some(version) if version.text() != Some("1") => {
                let message =
                    "this starter template is from a newer version of NICO; update `nico`";
                return Err(tree::mistake(version, "nico.starter", message).into());
            }
            Some(_) => Generation::Starter,
            None if reads("cluster.toml") => match folder.text(TOML_SCHEMA)? {
                Some(schema) if schema.contains("#Cloudflare") => Generation::EarlyToml,
                _ => Generation::Toml,
            },
            None => Generation::Yaml,
        };
        if !generation.inputs().iter().all(|name| reads(name)) {
            reader.refuse(
                "data",
                "NICO supports only templates that read cluster.toml, or cluster.yaml and \
                 nodes.yaml",
            );
        }
        let undefined = match reader.text("undefined", "default").as_str() {
            "chainable" => UndefinedBehavior::Chainable,
            "strict" => UndefinedBehavior::Strict,
            other => {
                if other != "default" {
                    reader.refuse(
                        "undefined",
                        "NICO supports only \"default\", \"chainable\" and \"strict\"",
                    );
                }
                UndefinedBehavior::Lenient
            }
        };
        let settings = Self {
            generation,
            inputs: reader.paths("inputs"),
            output: reader.paths("output").pop().unwrap_or_default(),
            suffix: reader.text("jinja_suffix", ".jinja"),
            keeps_suffix: reader.flag("keep_jinja_suffix", false),
            keeps_empty: reader.flag("keep_empty", false),
            copies_mode: reader.flag("copy_metadata", false),
            replaces: reader.flag("force", false),
            syntax: reader.syntax(),
            excluded: reader.patterns("exclude_patterns"),
            undefined,
            data,
        };
        if settings.inputs.is_empty() {
            reader.refuse("inputs", "list the template directories");
        }
        if !settings.suffix.starts_with('.') {
            reader.refuse("jinja_suffix", "expected a suffix such as \".j2\"");
        }
        for name in ["loaders", "plugins"] {
            if reader
                .texts(name)
                .iter()
                .any(|plugin| plugin != "plugin:Plugin")
            {
                reader.refuse(
                    name,
                    "NICO does not run Python, and emulates only \"plugin:Plugin\"",
                );
            }
        }
        Error::unless_empty(reader.finish())?;
        Ok(settings)
    }

    /// True if a pattern matches the end of this path, part by part, as in Python's `Path.match`.
    pub(crate) fn excludes(&self, path: &str) -> bool {
        self.excluded.iter().any(|pattern| pattern.is_match(path))
    }
}

/// Settings without effect on the output.
const IGNORED: [&str; 5] = [
    "import_paths",
    "quiet",
    "internal.optimized",
    "internal.cache_size",
    "internal.auto_reload",
];

/// Settings that are accepted only with makejinja's default, given here as JSON.
const ONLY_DEFAULT: [(&str, &str); 8] = [
    ("clean", "false"),
    ("exec_pre", "[]"),
    ("exec_post", "[]"),
    ("extensions", "[]"),
    ("include_patterns", r#"["**/*"]"#),
    ("internal.autoescape", "false"),
    ("internal.enable_async", "false"),
    ("whitespace.newline_sequence", r#""\n""#),
];

struct Reader<'a> {
    table: &'a Node,
    /// By their paths, with whether they were asked for.
    settings: Vec<(String, &'a Node, bool)>,
    mistakes: Vec<Mistake>,
}

impl<'a> Reader<'a> {
    fn new(table: &'a Node) -> Self {
        let mut settings = Vec::new();
        for (name, value) in table.fields() {
            if matches!(value.value, Value::Map(_)) {
                let inner = value.fields().iter();
                settings.extend(inner.map(|(key, value)| (tree::join(name, key), value, false)));
            } else {
                settings.push((name.clone(), value, false));
            }
        }
        // makejinja takes both spellings.
        for (name, ..) in &mut settings {
            *name = name.replace('-', "_");
        }
        Self {
            table,
            settings,
            mistakes: Vec::new(),
        }
    }

    fn take(&mut self, name: &str) -> Option<&'a Node> {
        let (_, value, is_taken) = self.settings.iter_mut().find(|(own, ..)| own == name)?;
        *is_taken = true;
        Some(value)
    }

    fn refuse(&mut self, name: &str, message: &str) {
        let at = self.take(name).unwrap_or(self.table);
        self.mistakes.push(tree::mistake(at, name, message));
    }

    fn flag(&mut self, name: &str, default: bool) -> bool {
        match self.take(name).map(|node| &node.value) {
            Some(Value::Bool(flag)) => return *flag,
            Some(_) => self.refuse(name, "expected true or false"),
            None => {}
        }
        default
    }

    fn text(&mut self, name: &str, default: &str) -> String {
        self.texts(name).pop().unwrap_or_else(|| default.to_owned())
    }

    /// The texts of a list, or a single one.
    fn texts(&mut self, name: &str) -> Vec<String> {
        let items = match self.take(name) {
            None => &[],
            Some(list) if matches!(list.value, Value::List(_)) => list.items(),
            Some(single) => std::slice::from_ref(single),
        };
        if !items
            .iter()
            .all(|item| matches!(item.value, Value::Text(_)))
        {
            self.refuse(name, "expected a quoted string");
        }
        items
            .iter()
            .filter_map(Node::text)
            .map(str::to_owned)
            .collect()
    }

    fn paths(&mut self, name: &str) -> Vec<String> {
        let mut paths = Vec::new();
        for path in self.texts(name) {
            let parts: Vec<_> = path
                .split('/')
                .filter(|part| !matches!(*part, "" | "."))
                .collect();
            if path.starts_with('/') || parts.contains(&"..") {
                self.refuse(
                    name,
                    "the path must be inside the repository; use a relative path without `..`",
                );
            }
            paths.push(parts.join("/"));
        }
        paths
    }

    fn patterns(&mut self, name: &str) -> Vec<GlobMatcher> {
        let mut patterns = Vec::new();
        for pattern in self.texts(name) {
            // For Python, `**` is here no more than `*`, and braces are letters.
            let pattern = pattern
                .replace("**", "*")
                .replace('{', "[{]")
                .replace('}', "[}]");
            match GlobBuilder::new(&format!("**/{pattern}"))
                .literal_separator(true)
                .build()
            {
                Ok(glob) => patterns.push(glob.compile_matcher()),
                Err(error) => self.refuse(name, &format!("invalid pattern: {}", error.kind())),
            }
        }
        patterns
    }

    fn delimiters(&mut self, kind: &str, start: &str, end: &str) -> (String, String) {
        let start = self.text(&format!("delimiter.{kind}_start"), start);
        (start, self.text(&format!("delimiter.{kind}_end"), end))
    }

    fn syntax(&mut self) -> SyntaxConfig {
        let block = self.delimiters("block", "{%", "%}");
        let variable = self.delimiters("variable", "{{", "}}");
        let comment = self.delimiters("comment", "{#", "#}");
        let syntax = SyntaxConfig::builder()
            .block_delimiters(block.0, block.1)
            .variable_delimiters(variable.0, variable.1)
            .comment_delimiters(comment.0, comment.1)
            .trim_blocks(self.flag("whitespace.trim_blocks", true))
            .lstrip_blocks(self.flag("whitespace.lstrip_blocks", true))
            .keep_trailing_newline(self.flag("whitespace.keep_trailing_newline", true))
            .build();
        syntax.unwrap_or_else(|_| {
            self.refuse(
                "delimiter.block_start",
                "the delimiters must differ, and none may be empty",
            );
            SyntaxConfig::default()
        })
    }

    fn finish(mut self) -> Vec<Mistake> {
        for (name, value, is_taken) in &self.settings {
            let is_default = ONLY_DEFAULT.contains(&(name, &value.to_json().to_string()));
            if !is_taken && !is_default && !IGNORED.contains(&name.as_str()) {
                let message =
                    "NICO does not support this setting; remove it, or render with makejinja";
                self.mistakes.push(tree::mistake(value, name, message));
            }
        }
        self.mistakes
    }
}
