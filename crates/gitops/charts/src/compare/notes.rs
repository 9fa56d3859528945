//! A chart's own words about deprecations and upgrades.
//!
//! They are a warning if they speak of a break, or of a key of ours.

use std::sync::LazyLock;

use nico_chart_registry::Chart;
use nico_gitops::Severity::{Info, Warning};
use nico_terminal::text::abridge;
use nico_versions::Version;
use regex::Regex;
use serde_json::Value;

use super::Comparison;
use crate::finding::{Finding, Topic};
use crate::knowledge;
use crate::package::{Package, texts};
use crate::templates::{ACTION, expression};
use crate::tree::{self, Path};

/// The longest quotation, in bytes.
const QUOTED: usize = 240;

static NOTABLE: LazyLock<Regex> = LazyLock::new(|| {
    expression(r"(?i-u)deprecat|breaking|removed|renamed|no longer|action required|incompatible")
});

static BREAKING: LazyLock<Regex> =
    LazyLock::new(|| expression(r"(?i-u)breaking|action required|incompatible"));

static REASSURING: LazyLock<Regex> = LazyLock::new(|| {
    expression(r"(?i-u)\b(no|non|not|not a|without|without any)[ -](breaking|action|incompatible)")
});

static VERSION: LazyLock<Regex> =
    LazyLock::new(|| expression(r"(?-u)\bv?([0-9]+)\.([0-9]+|x)(?:\.([0-9]+|x))?\b"));

pub(super) fn compare(comparison: &Comparison<'_>) -> Vec<Finding> {
    let (old, new) = (comparison.old.package, comparison.new.package);
    let ours = tree::walk(&comparison.ours.tree).into_iter();
    let ours: Vec<Path> = ours
        .filter(|(_, value)| !value.is_null())
        .map(|(path, _)| path)
        .collect();
    let mut findings = Vec::from_iter(deprecation(&new.chart));
    findings.extend(
        ours.iter()
            .filter_map(|path| deprecated_key(comparison, path)),
    );
    let known = [changes(old), farewell(old)].concat();
    let notes = [changes(new), farewell(new)].concat().into_iter();
    let notes = notes.filter(|note| known.iter().all(|known| known.text != note.text));
    for note in notes.chain(documents(old, new)) {
        let meant = ours.iter().rev().find(|path| mentions(&note, path));
        let is_breaking = BREAKING.is_match(&REASSURING.replace_all(&note.text, ""));
        let is_ours = meant.is_some() && NOTABLE.is_match(&note.text);
        let severity = if is_breaking || is_ours {
            Warning
        } else {
            Info
        };
        let message = format!("{}: {}", note.source, abridge(note.text, QUOTED));
        let place = meant.and_then(|path| comparison.ours.place(path));
        findings.push(Finding::new(severity, Topic::Note, message).at(place));
    }
    findings
}

/// The finding for a chart that its authors have given up.
pub(crate) fn deprecation(chart: &Chart) -> Option<Finding> {
    let message = "Chart.yaml marks the chart as deprecated";
    chart
        .deprecated
        .then(|| Finding::new(Warning, Topic::Note, message))
}

#[derive(Clone)]
struct Note {
    source: String,
    text: String,
    /// The condition under which a template prints it.
    condition: String,
}

impl Note {
    fn new(source: impl Into<String>, text: &str) -> Self {
        Self {
            source: source.into(),
            text: Vec::from_iter(text.split_whitespace()).join(" "),
            condition: String::new(),
        }
    }
}

/// True if a note has the whole path of a key. A key that is a plain word counts only in quotes.
fn mentions(note: &Note, path: &[String]) -> bool {
    let dotted = path.join(".");
    let text = format!("{} {}", note.text, note.condition);
    let is_part = |letter: char| letter.is_alphanumeric() || "._-".contains(letter);
    let mut words = text
        .split(|letter| !is_part(letter))
        .map(|word| word.trim_end_matches('.'));
    let is_plain = dotted.chars().all(char::is_lowercase);
    words.any(|word| word == dotted && !is_plain || word.strip_prefix(".Values.") == Some(&dotted))
        || ['`', '"', '\'']
            .iter()
            .any(|quote| text.contains(&format!("{quote}{dotted}{quote}")))
}

/// A key of ours that the comment at it, or the schema, newly calls deprecated.
fn deprecated_key(comparison: &Comparison<'_>, path: &[String]) -> Option<Finding> {
    let [old, new] = [&comparison.old, &comparison.new].map(|installation| {
        let mut parts = installation.parts.iter();
        parts.find_map(|(at, package)| {
            let path = path.strip_prefix(&at[..])?;
            let comment = package
                .comments
                .at(path)
                .filter(|text| text.to_lowercase().contains("deprecated"));
            let is_marked = || {
                knowledge::schemas(package, path)
                    .iter()
                    .any(|schema| schema["deprecated"] == true)
            };
            comment.or_else(|| is_marked().then_some("the schema marks it as deprecated"))
        })
    });
    let why = abridge(new.filter(|_| old.is_none())?.to_owned(), QUOTED);
    let message = format!("{} is now deprecated: {why}", tree::name(path));
    Some(Finding::new(Warning, Topic::Note, message).at(comparison.ours.place(path)))
}

/// The notable entries of the annotation `artifacthub.io/changes`: texts, or a `kind` with a `description`.
fn changes(package: &Package) -> Vec<Note> {
    const KEY: &str = "artifacthub.io/changes";
    let text = package.chart.metadata["annotations"][KEY]
        .as_str()
        .unwrap_or_default();
    let entries = match nico_chart_registry::documents(text).as_deref() {
        Ok([Value::Array(entries)]) => entries.clone(),
        _ => text.lines().map(Value::from).collect(),
    };
    let texts = entries
        .iter()
        .filter_map(|entry| match entry["kind"].as_str() {
            Some(kind) => Some(format!("{kind}: {}", entry["description"].as_str()?)),
            None => entry.as_str().map(str::to_owned),
        });
    let notable = texts.filter(|text| NOTABLE.is_match(text) || text.starts_with("security:"));
    notable.map(|text| Note::new(KEY, &text)).collect()
}

/// The notable lines of the text that Helm prints after an upgrade.
fn farewell(package: &Package) -> Vec<Note> {
    let mut notes = Vec::new();
    let mut condition = "";
    let text = package
        .chart
        .text("templates/NOTES.txt")
        .unwrap_or_default();
    for line in text.lines() {
        if line.contains("{{") && line.contains("if ") {
            condition = line;
        }
        let words = ACTION.replace_all(line, "");
        if NOTABLE.is_match(&words) {
            let condition = condition.to_owned();
            notes.push(Note {
                condition,
                ..Note::new("NOTES.txt", &words)
            });
        }
        if line.contains("{{") && line.contains("end") {
            condition = "";
        }
    }
    notes
}

/// Notes from the sections for the versions after the pinned one, up to the proposed one.
fn documents(old: &Package, new: &Package) -> Vec<Note> {
    let (from, to) = (&old.chart.version, &new.chart.version);
    let mut notes = Vec::new();
    for (path, text) in texts(&new.chart) {
        let name = path.rsplit('/').next().unwrap_or(path).to_lowercase();
        let is_guide = name.starts_with("upgrad") || name.starts_with("migrat");
        let is_log = name.starts_with("change") || name.starts_with("release");
        if !(is_guide || is_log || name.starts_with("readme")) || path.starts_with("templates/") {
            continue;
        }
        for section in sections(&text) {
            let is_between = section
                .version()
                .is_some_and(|version| *from < version && version <= *to);
            let titles = section.titles.join(" ").to_lowercase();
            let is_upgrade = ["upgrad", "migrat", "breaking"]
                .iter()
                .any(|word| titles.contains(word));
            if !is_between || !(is_guide || is_upgrade || is_log || titles.contains("change")) {
                continue;
            }
            let title = section.titles.last().copied().unwrap_or_default();
            let note = |(line, text): &(usize, String)| {
                Note::new(format!("{path}:{line}"), &format!("{title}: {text}"))
            };
            let notable = section
                .paragraphs
                .iter()
                .filter(|(_, text)| NOTABLE.is_match(text) || NOTABLE.is_match(title));
            let mut found: Vec<_> = notable.map(note).collect();
            if found.is_empty() && (is_guide || is_upgrade) {
                found.extend(section.paragraphs.first().map(note));
            }
            notes.extend(found);
        }
    }
    notes
}

/// The text under a heading of Markdown.
#[derive(Default)]
struct Section<'a> {
    /// The headings above it, and its own.
    titles: Vec<&'a str>,
    /// Paragraphs and list items outside of code, each with its first line.
    paragraphs: Vec<(usize, String)>,
}

impl Section<'_> {
    /// The version that it leads to: the highest of the nearest heading with any, as in "From 1.x to 2.x".
    fn version(&self) -> Option<Version> {
        self.titles.iter().rev().find_map(|title| {
            let versions = VERSION.captures_iter(title).filter_map(|numbers| {
                let number = |index| {
                    numbers
                        .get(index)
                        .map_or("0", |it| it.as_str())
                        .replace('x', "0")
                };
                Version::parse(&format!("{}.{}.{}", number(1), number(2), number(3))).ok()
            });
            versions.max()
        })
    }
}

fn sections(text: &str) -> Vec<Section<'_>> {
    let mut sections: Vec<Section<'_>> = Vec::new();
    let mut headings: Vec<(usize, &str)> = Vec::new();
    let (mut is_code, mut is_open) = (false, false);
    for (line, number) in text.lines().map(str::trim).zip(1..) {
        let is_fence = line.starts_with("```");
        is_code ^= is_fence;
        let title = line.trim_start_matches('#');
        if is_code || is_fence || line.is_empty() {
            is_open = false;
        } else if title.len() < line.len() && title.starts_with(' ') {
            let level = line.len() - title.len();
            headings.retain(|(outer, _)| *outer < level);
            headings.push((level, title.trim()));
            let titles = headings.iter().map(|(_, title)| *title).collect();
            sections.push(Section {
                titles,
                ..Section::default()
            });
        } else if let Some(section) = sections.last_mut() {
            let item = line.strip_prefix("- ").or(line.strip_prefix("* "));
            match section
                .paragraphs
                .last_mut()
                .filter(|_| is_open && item.is_none())
            {
                Some((_, paragraph)) => *paragraph += &format!(" {line}"),
                None => section
                    .paragraphs
                    .push((number, item.unwrap_or(line).to_owned())),
            }
            is_open = true;
        }
    }
    sections
}
