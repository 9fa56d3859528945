//! Text and Markdown reports: each finding with an excerpt of its file or a list of its places, and a summary.

use std::cmp::Reverse;
use std::fmt::Write;

use annotate_snippets::{AnnotationKind, Group, Level, Renderer, Snippet};
use nico_terminal::text::count;

use crate::finding::{Finding, Severity};
use crate::markdown;
use crate::words::printable;

use super::{Cause, Report};

/// Longer lines are cut in the excerpt.
const MAX_EXCERPT_BYTES: usize = 400;

/// The report as text, with ANSI colors if `color` is set.
pub fn text(report: &Report<'_>, color: bool) -> String {
    let renderer = if color {
        Renderer::styled()
    } else {
        Renderer::plain()
    };
    let mut output = String::new();
    for cause in report.causes() {
        output += &render(&renderer, report, &cause);
        output += "\n\n";
    }
    output += &summary(report);
    output
}

/// The report as a comment on a pull request, the worst findings first.
pub fn markdown(report: &Report<'_>) -> String {
    let mut causes = report.causes();
    causes.sort_by_key(|cause| Reverse(cause.first().severity));
    let findings = causes
        .iter()
        .map(|cause| render(&Renderer::plain(), report, cause));
    let sections = [summary(report)].into_iter().chain(findings);
    markdown::comment(
        "nico gitops check",
        sections.map(|text| markdown::block("text", &text)),
    )
}

fn render(renderer: &Renderer, report: &Report<'_>, cause: &Cause<'_>) -> String {
    let first = cause.first();
    if cause.places.len() == 1 {
        return with_excerpt(renderer, report, first);
    }
    let differ =
        |text: fn(&Finding) -> &String| cause.places.iter().any(|place| text(place) != text(first));
    let (has_messages, has_fixes) = (differ(|place| &place.message), differ(|place| &place.fix));
    let title = level(first.severity)
        .primary_title(&cause.message)
        .id(first.rule.id);
    let mut below = String::new();
    for place in &cause.places {
        let at = report.sources.position(place.location);
        below += &format!("\n --> {}:{}:{}", report.path(place), at.line, at.column);
        below.extend(place.object.as_ref().map(|object| format!(" {object}")));
        below.extend(has_messages.then(|| format!("\n       {}", place.message)));
        below.extend(has_fixes.then(|| format!("\n       help: {}", place.fix)));
    }
    below += &format!("\n  = note: {}", cause.consequence());
    below.extend(
        (!has_fixes || cause.patch.is_some()).then(|| format!("\n  = help: {}", cause.fix)),
    );
    let patch = cause.patch.iter().flat_map(|patch| patch.lines());
    below.extend(patch.map(|line| format!("\n    {line}")));
    renderer.render(&[Group::with_title(title)]) + &printable(&below)
}

fn with_excerpt(renderer: &Renderer, report: &Report<'_>, finding: &Finding) -> String {
    let file = report.sources.get(finding.location.file);
    let excerpt = Excerpt::around(
        &file.text,
        finding.location.start as usize,
        finding.location.end as usize,
    );
    let line = report.sources.position(finding.location).line;
    let snippet = Snippet::source(excerpt.text)
        .line_start(line)
        .path(report.path(finding))
        .annotation(AnnotationKind::Primary.span(excerpt.span));
    let about = finding.object.as_ref().map(|object| format!("{object}: "));
    let title = format!("{}{}", about.unwrap_or_default(), finding.message);
    let group = level(finding.severity)
        .primary_title(title)
        .id(finding.rule.id)
        .element(snippet)
        .element(Level::NOTE.message(&*finding.consequence))
        .element(Level::HELP.message(&*finding.fix));
    renderer.render(&[group])
}

fn level(severity: Severity) -> Level<'static> {
    match severity {
        Severity::Error => Level::ERROR,
        Severity::Warning => Level::WARNING,
        Severity::Info => Level::INFO,
    }
}

/// The first line of a finding, and its part of the line.
struct Excerpt<'text> {
    text: &'text str,
    span: std::ops::Range<usize>,
}

impl<'text> Excerpt<'text> {
    fn around(text: &'text str, start: usize, end: usize) -> Self {
        let start = text.floor_char_boundary(start);
        let line_start = text[..start].rfind('\n').map_or(0, |newline| newline + 1);
        let line_end = text[start..]
            .find(['\n', '\r'])
            .map_or(text.len(), |length| start + length);
        let first =
            text.floor_char_boundary(line_start.max(start.saturating_sub(MAX_EXCERPT_BYTES / 2)));
        let last = text.floor_char_boundary(line_end.min(start + MAX_EXCERPT_BYTES / 2));
        let end = text.floor_char_boundary(end.clamp(start, last));
        Self {
            text: &text[first..last],
            span: start - first..end - first,
        }
    }
}

/// The summary: one line, and notes.
pub(super) fn summary(report: &Report<'_>) -> String {
    let mut line = format!(
        "{}, {}: {}, {}",
        count(report.sources.len(), "file"),
        count(report.documents, "document"),
        count(report.count(Severity::Error), "error"),
        count(report.count(Severity::Warning), "warning"),
    );
    let more = [
        (report.count(Severity::Info), "for information"),
        (report.earlier, "from before the change"),
        (report.ignored(), "ignored by comments"),
        (
            report.suppressed.len() - report.ignored(),
            "in the baseline",
        ),
    ];
    for (number, what) in more {
        if number > 0 {
            write!(line, ", {number} {what}").expect("a string takes all");
        }
    }
    line.push('\n');
    if report.expired > 0 {
        let number = report.expired;
        writeln!(line, "{number} of them in the baseline, but expired")
            .expect("a string takes all");
    }
    if report.unused > 0 {
        let number = report.unused;
        writeln!(
            line,
            "{number} in the baseline but no longer found: remove them from it"
        )
        .expect("a string takes all");
    }
    if !report.external.is_empty() {
        let names = report.external.join(", ");
        writeln!(
            line,
            "not checked, because the source is another repository: {names}\n\
             if such a source has files of this repository, name their directory under `sources` in .nico.yaml"
        )
        .expect("a string takes all");
    }
    if let Some(note) = report.rendering.note() {
        line += &format!("{note}\n");
    }
    if !report.habits.is_empty() {
        let rules: Vec<_> = report.habits.keys().copied().collect();
        line += &format!(
            "left out as habits of this repository: see --rules {}\n",
            rules.join(",")
        );
    }
    if !report.without_schema.is_empty() {
        line += &without_schema(report);
    }
    line
}

/// The kinds with the most objects; all are in the JSON report.
fn without_schema(report: &Report<'_>) -> String {
    let mut kinds: Vec<_> = report.without_schema.iter().collect();
    kinds.sort_by_key(|(kind, objects)| (Reverse(**objects), *kind));
    let objects = kinds.iter().map(|(_, objects)| **objects).sum();
    let names: Vec<_> = kinds
        .iter()
        .take(5)
        .map(|(kind, _)| kind.as_str())
        .collect();
    let more = if kinds.len() > names.len() {
        ", …"
    } else {
        ""
    };
    format!(
        "no schema, so fields were not checked: {} of {} ({}{more})\n",
        count(objects, "object"),
        count(kinds.len(), "kind"),
        names.join(", "),
    )
}

#[cfg(test)]
mod tests {
    use super::super::tests::{report, repository};
    use super::*;

    #[test]
    fn a_finding_shows_its_line_with_a_caret() {
        let repository = repository(&[(
            "app/a.yaml",
            "# ü\nspec:\n  wait: true\n  wait: false # ü\n",
        )]);
        let expected = "\
error[FLX023]: the key \"wait\" stands twice in this mapping
 --> app/a.yaml:4:3
  |
4 |   wait: false # ü
  |   ^^^^
  |
  = note: every build with this file fails, and nothing of it is applied
  = help: remove one of the two

1 file, 1 document: 1 error, 0 warnings
";
        assert_eq!(text(&report(&repository), false), expected);
    }

    #[test]
    fn a_line_without_end_is_cut() {
        let text = format!("a: \"{}", "ü".repeat(100_000));
        let excerpt = Excerpt::around(&text, 50_001, 200_000);
        assert!(excerpt.text.len() <= MAX_EXCERPT_BYTES);
        assert!(excerpt.span.end <= excerpt.text.len());
    }
}
