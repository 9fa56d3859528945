//! YAML documents with their form: `---`, schema comment, anchors, indentation, line ends.

use nico_gitops::Repository;
use nico_gitops::yaml::Node;
use serde_json::Value;

use crate::fields::{map_texts, parse};
use crate::majority::{consensus, in_most, most_frequent};
use crate::paths::{self, NAME, NAMESPACE};
use crate::request::AppName;

/// A document that was read, or is to be written.
#[derive(Clone, Debug, Default)]
pub(crate) struct Document {
    pub(crate) body: Value,
    /// The lines above it: `---` and the comment for the language server. None where no example tells.
    pub(crate) head: Option<Vec<String>>,
    /// The paths of keys to texts that are anchors or aliases, each with the anchor's name.
    pub(crate) anchors: Vec<(Vec<String>, String)>,
}

/// The form of a repository's files.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Style {
    pub(crate) has_dashes: bool,
    pub(crate) has_crlf: bool,
    pub(crate) indentation: usize,
    pub(crate) indents_lists: bool,
    /// True if kustomizations write `./` before their entries.
    pub(crate) has_dot_slash: bool,
}

impl Default for Style {
    fn default() -> Self {
        Self {
            has_dashes: true,
            has_crlf: false,
            indentation: 2,
            indents_lists: true,
            has_dot_slash: true,
        }
    }
}

impl Document {
    pub(crate) fn new(body: Value) -> Self {
        Self {
            body,
            ..Self::default()
        }
    }

    /// A document as it is written, with placeholders for the names of its app.
    pub(crate) fn read(repository: &Repository, root: &Node, app: &AppName) -> Self {
        let text = &repository.sources.get(root.at.file).text;
        let above = text.get(..root.at.start as usize).unwrap_or_default();
        let above = above.lines().rev().map(str::trim_end);
        let mut head: Vec<_> = above
            .take_while(|line| line.is_empty() || line.starts_with('#') || *line == "---")
            .filter(|line| *line == "---" || line.starts_with("# yaml-language-server:"))
            .map(str::to_owned)
            .collect();
        head.reverse();
        head.dedup();
        let mut anchors = Vec::new();
        find_anchors(text, root, &mut Vec::new(), &mut anchors);
        let mut body = root.to_json();
        map_texts(&mut body, "", &|key, text| {
            let is_for_namespace = key.to_ascii_lowercase().contains("namespace");
            if text == app.namespace && (is_for_namespace || text != app.name) {
                NAMESPACE.to_owned()
            } else if text == app.name && !is_for_namespace {
                NAME.to_owned()
            } else {
                text.to_owned()
            }
        });
        Self {
            body,
            head: Some(head),
            anchors,
        }
    }

    /// The consensus of examples; without any, the document in `default`.
    pub(crate) fn common(examples: &[&Self], default: &str) -> Self {
        if examples.is_empty() {
            return Self::new(parse(default));
        }
        Self {
            body: consensus(&Vec::from_iter(examples.iter().map(|it| &it.body))),
            head: most_frequent(examples.iter().filter_map(|it| it.head.clone())),
            anchors: in_most(examples.iter().map(|it| it.anchors.clone()).collect()),
        }
    }

    /// Puts the names of an app in for the placeholders.
    pub(crate) fn fill(&mut self, app: &AppName) {
        map_texts(&mut self.body, "", &|_, text| paths::fill(text, app));
    }
}

fn find_anchors(
    text: &str,
    node: &Node,
    path: &mut Vec<String>,
    anchors: &mut Vec<(Vec<String>, String)>,
) {
    for field in node.fields() {
        path.push(field.key.to_string());
        let after = text.get(field.key_at.end as usize..).unwrap_or_default();
        if let Some(marked) = after
            .trim_start_matches([':', ' '])
            .strip_prefix(['&', '*'])
        {
            let is_in_name = |it: &char| it.is_ascii_alphanumeric() || "-_".contains(*it);
            anchors.push((
                path.clone(),
                marked.chars().take_while(is_in_name).collect(),
            ));
        }
        find_anchors(text, &field.node, path, anchors);
        path.pop();
    }
}

/// The text of a file with these documents.
pub(crate) fn write(documents: &[Document], style: Style) -> String {
    let mut text = String::new();
    for document in documents {
        let mut head = document.head.clone().unwrap_or_default();
        let needs_dashes = !text.is_empty() || document.head.is_none() && style.has_dashes;
        if needs_dashes && !head.iter().any(|line| line == "---") {
            head.insert(0, "---".to_owned());
        }
        let mut writer = Writer {
            document,
            style,
            path: Vec::new(),
            defined: Vec::new(),
        };
        for line in head.into_iter().chain(writer.lines(&document.body)) {
            text += &line;
            text += if style.has_crlf { "\r\n" } else { "\n" };
        }
    }
    text
}

struct Writer<'a> {
    document: &'a Document,
    style: Style,
    path: Vec<String>,
    /// The anchors so far, with their texts.
    defined: Vec<(&'a str, &'a str)>,
}

impl<'a> Writer<'a> {
    fn lines(&mut self, value: &'a Value) -> Vec<String> {
        let mut lines = Vec::new();
        match value {
            Value::Object(fields) if !fields.is_empty() => {
                for (key, value) in fields {
                    self.path.push(key.clone());
                    let inner = self.lines(value);
                    self.path.pop();
                    let indentation = match value {
                        Value::Object(fields) if !fields.is_empty() => self.style.indentation,
                        Value::Array(items) if !items.is_empty() => {
                            self.style.indentation * usize::from(self.style.indents_lists)
                        }
                        _ => {
                            lines.push(format!("{}: {}", scalar(key), inner.concat()));
                            continue;
                        }
                    };
                    lines.push(format!("{}:", scalar(key)));
                    lines.extend(inner.iter().map(|line| " ".repeat(indentation) + line));
                }
            }
            Value::Array(items) if !items.is_empty() => {
                for item in items {
                    for (index, line) in self.lines(item).iter().enumerate() {
                        lines.push(format!("{} {line}", if index == 0 { '-' } else { ' ' }));
                    }
                }
            }
            Value::String(text) => lines.push(self.text(text)),
            other => lines.push(other.to_string()),
        }
        lines
    }

    fn text(&mut self, text: &'a str) -> String {
        let mut anchors = self.document.anchors.iter();
        let Some((_, anchor)) = anchors.find(|(path, name)| *path == self.path && !name.is_empty())
        else {
            return scalar(text);
        };
        match self.defined.iter().find(|(name, _)| name == anchor) {
            Some((_, known)) if *known == text => format!("*{anchor}"),
            Some(_) => scalar(text),
            None => {
                self.defined.push((anchor, text));
                format!("&{anchor} {}", scalar(text))
            }
        }
    }
}

/// A text as YAML. It has quotes unless it is a text in YAML 1.1 too, which Helm and Kubernetes read.
pub(crate) fn scalar(text: &str) -> String {
    const WORDS: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];
    let is_simple = |it: char| it.is_ascii_alphanumeric() || "-_./:=@+".contains(it);
    let begins_as_text = if text.starts_with(|it: char| it.is_ascii_digit()) {
        let has_unit = text.ends_with(['h', 'm', 's', 'i']);
        has_unit || text.matches('.').count() > 1
    } else {
        text.starts_with(|it: char| it.is_ascii_alphabetic() || it == '/')
            || text.starts_with("./")
            || text.starts_with("../")
    };
    let is_word = WORDS.iter().any(|word| text.eq_ignore_ascii_case(word));
    if begins_as_text && text.chars().all(is_simple) && !text.ends_with(':') && !is_word {
        return text.to_owned();
    }
    // JSON leaves these as they are, and YAML refuses them or takes them for line ends.
    let escaped = |it: char| match it {
        '\u{7f}'..='\u{9f}' | '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}' => {
            format!("\\u{:04x}", u32::from(it))
        }
        other => other.to_string(),
    };
    Value::from(text).to_string().chars().map(escaped).collect()
}

#[cfg(test)]
mod tests {
    use nico_gitops::load::RawFile;

    use super::*;

    #[test]
    fn a_text_stays_a_text() {
        for plain in ["1.2.3", "10m", "128Mi", "./a/b", "oci://r.example/a"] {
            assert_eq!(scalar(plain), plain);
        }
        for text in [
            "",
            "1.2",
            "123",
            "1e3",
            "0x1f",
            "No",
            "on",
            "2026-01-01",
            "1:30",
            ".inf",
            "a: b",
            "a #b",
            "*a",
            "${A}",
            "a\nb",
            "\u{85}",
            "a:",
        ] {
            assert!(scalar(text).starts_with('"'), "{text}");
            assert_eq!(parse(&format!("a: {}", scalar(text)))["a"], text);
        }
    }

    #[test]
    fn a_document_is_written_in_the_form_of_its_example() {
        let text = "---\n# yaml-language-server: $schema=s\nmetadata:\n  name: &app web\n  \
            namespace: shop\nspec:\n  labels:\n    app: *app\n  list:\n    - a: 1\n      b: []\n";
        let repository = Repository::from_files([RawFile {
            path: "a.yaml".to_owned(),
            content: Ok(format!("# Its own.\n{text}").into_bytes()),
        }]);
        let root = &repository.documents[0].root;
        let mut document = Document::read(&repository, root, &"shop/web".parse().unwrap());
        document.fill(&"tools/wiki".parse().unwrap());
        let expected = text.replace("web", "wiki").replace("shop", "tools");
        assert_eq!(write(&[document], Style::default()), expected);
    }
}
