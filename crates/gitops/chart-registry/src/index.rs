//! The `index.yaml` of a Helm repository.
//!
//! An index can have 30 MB, of which one chart is wanted. In the layout that Helm writes, the lines of
//! each chart are found by their indentation, and only those are parsed. Any other is parsed as a whole.

use std::collections::BTreeMap;
use std::ops::Range;

use nico_versions::{Listed, Version};
use serde_json::Value;

use crate::document::{self, items, text};

pub(crate) enum Index {
    /// The text, and the lines of each chart in it.
    Sections(String, BTreeMap<String, Range<usize>>),
    /// `entries`.
    Parsed(Value),
}

/// A version of a chart in an index.
#[derive(Clone)]
pub(crate) struct Entry {
    pub(crate) listed: Listed,
    /// The first of `urls`, which is the only one that Helm tries.
    pub(crate) url: Option<String>,
    /// The digest of the archive, with its algorithm.
    pub(crate) digest: Option<String>,
}

impl Index {
    /// The error is the cause for which the bytes are no index.
    pub(crate) fn read(bytes: &[u8]) -> Result<Self, String> {
        if document::is_html(bytes) {
            return Err("it is an HTML page".to_owned());
        }
        let text = document::decode(bytes)?;
        match sections(&text) {
            Some(sections) => Ok(Self::Sections(text, sections)),
            None => entries_of_whole(&text).map(Self::Parsed),
        }
    }

    /// The entries of a chart. Those without a valid version are left out, as by Helm.
    pub(crate) fn entries(&self, chart: &str) -> Result<Vec<Entry>, String> {
        let of = |all: &Value| items(&all[chart]).iter().filter_map(Entry::of).collect();
        match self {
            Self::Parsed(all) => Ok(of(all)),
            Self::Sections(text, sections) => {
                let Some(lines) = sections.get(chart) else {
                    return Ok(Vec::new());
                };
                // The lines may have an alias of an anchor elsewhere.
                let parsed = document::first(text[lines.clone()].as_bytes());
                Ok(of(&parsed.or_else(|_| entries_of_whole(text))?))
            }
        }
    }
}

impl Entry {
    fn of(entry: &Value) -> Option<Self> {
        let tag = text(&entry["version"])?;
        let digest = text(&entry["digest"]);
        Some(Self {
            listed: Listed {
                version: Version::parse(&tag).ok()?,
                tag,
                deprecated: entry["deprecated"] == true,
            },
            url: text(&entry["urls"][0]),
            digest: digest.map(|it| format!("sha256:{}", it.trim_start_matches("sha256:"))),
        })
    }
}

fn entries_of_whole(text: &str) -> Result<Value, String> {
    // `helm repo index --json` writes JSON under the same name.
    let mut index = serde_json::from_str(text).or_else(|_| document::first(text.as_bytes()))?;
    match &mut index {
        Value::Object(fields) if fields.contains_key("apiVersion") => {
            Ok(fields.remove("entries").unwrap_or_default())
        }
        Value::Null => Err("it is empty".to_owned()),
        _ => Err("it has no apiVersion".to_owned()),
    }
}

/// The lines of each key of `entries`. None if the layout is not plain.
fn sections(text: &str) -> Option<BTreeMap<String, Range<usize>>> {
    let mut sections = BTreeMap::new();
    let mut open: Option<(&str, usize)> = None;
    let (mut is_within, mut has_version, mut indent, mut end) = (false, false, None, 0);
    for line in text.split_inclusive('\n') {
        let start = end;
        end += line.len();
        let content = line.trim_ascii_start();
        let depth = line.len() - content.len();
        if content.is_empty() || content.starts_with('#') {
            continue;
        }
        if depth > 0 {
            let indent = *indent.get_or_insert(depth);
            if !is_within || depth > indent || depth == indent && content.starts_with('-') {
                continue;
            }
        }
        if let Some((chart, from)) = open.take() {
            sections.insert(chart.to_owned(), from..start);
        }
        if depth == 0 {
            (is_within, indent) = (content.trim_end() == "entries:", None);
            has_version |= content.starts_with("apiVersion:");
        } else {
            let key = content
                .trim_end()
                .trim_end_matches(" []")
                .strip_suffix(':')?;
            open = Some((key.trim_matches(['"', '\'']), start));
        }
    }
    sections.extend(open.map(|(chart, from)| (chart.to_owned(), from..end)));
    (has_version && !sections.is_empty()).then_some(sections)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAIN: &str = "\
apiVersion: v1
entries:
  db:
  - description: |
      web:
      - version: 9.9.9

    urls: &urls [db.tgz]
    version: 2.0.0
  none: []
# A comment
  \"web\":
  - {version: v1.1.0, deprecated: true, urls: [a.tgz, b.tgz], digest: abc}
  - version: nightly
  - null
  -
    version: 1.0.0
  twin:
    - {version: 3.0.0, urls: *urls}
generated: now
";

    fn versions(index: &Index, chart: &str) -> Vec<String> {
        let entries = index.entries(chart).unwrap();
        entries.into_iter().map(|it| it.listed.tag).collect()
    }

    #[test]
    fn every_layout_gives_the_same_entries() {
        let json = document::first(PLAIN.as_bytes()).unwrap().to_string();
        for (text, is_plain) in [
            (PLAIN.to_owned(), true),
            (format!("\u{feff}{}", PLAIN.replace('\n', "\r\n")), true),
            (PLAIN.replace("none: []", "none: [{}]"), false),
            (json, false),
        ] {
            let index = Index::read(text.as_bytes()).unwrap();
            assert_eq!(matches!(index, Index::Sections(..)), is_plain);
            assert_eq!(versions(&index, "web"), ["v1.1.0", "1.0.0"]);
            assert_eq!(versions(&index, "db"), ["2.0.0"]);
            assert_eq!(versions(&index, "twin"), ["3.0.0"]);
            assert!(versions(&index, "none").is_empty() && versions(&index, "x").is_empty());
            let first = index.entries("web").unwrap().remove(0);
            assert!(first.listed.deprecated);
            assert_eq!(first.url.as_deref(), Some("a.tgz"));
            assert_eq!(first.digest.as_deref(), Some("sha256:abc"));
        }
    }

    #[test]
    fn other_texts_are_no_index() {
        for (text, expected) in [
            ("\n<!DOCTYPE html>", "it is an HTML page"),
            ("", "it is empty"),
            ("Not Found", "it has no apiVersion"),
            ("entries:\n  web:\n  - {}\n", "it has no apiVersion"),
        ] {
            assert_eq!(Index::read(text.as_bytes()).err().unwrap(), expected);
        }
    }
}
