//! The report for a person: a table of the pins, the findings of each, and what to do next.

use nico_gitops::Severity;
use nico_terminal::text::count;
use nico_terminal::text::printable;
use nico_terminal::tree::{self, Branch, Line, Span, Tone};

use crate::finding::{Finding, Topic, some_of};
use crate::report::{Judged, Report};

/// The column in which the text of a finding begins.
const INDENT: usize = 11;

impl Report {
    /// The lines for a terminal of a width.
    pub fn lines(&self, width: usize) -> Vec<Line> {
        let mut parts = Vec::new();
        if !self.pins.is_empty() {
            let rows: Vec<_> = self.pins.iter().map(row).collect();
            parts.push(tree::set(
                &["APP", "PINNED", "  PATCH", "  MINOR", "  MAJOR", "VERDICT"],
                &rows,
                width,
            ));
        }
        let told = self
            .pins
            .iter()
            .filter(|pin| !pin.findings.is_empty() || !pin.written.is_empty());
        parts.extend(told.map(|pin| details(pin, width)));
        parts.push(self.failures(width));
        if !self.not_judged.is_empty() {
            let mut lines = vec![line(Tone::Strong, "Not checked")];
            for one in &self.not_judged {
                lines.extend(paragraph(
                    "  ",
                    Tone::Plain,
                    &format!("{}: {}", one.release, one.reason),
                    width,
                ));
                lines.push(line(Tone::Faint, &format!("    {}", one.place)));
            }
            parts.push(lines);
        }
        parts.push(self.summary(width));
        parts.retain(|part| !part.is_empty());
        parts.join(&Line::default())
    }

    /// Each failure once, with the apps that it hits.
    fn failures(&self, width: usize) -> Vec<Line> {
        let mut failures: Vec<(&str, Vec<String>)> = Vec::new();
        for pin in &self.pins {
            let Some(failure) = &pin.failure else {
                continue;
            };
            match failures.iter_mut().find(|known| known.0 == failure.message) {
                Some(known) => known.1.push(title(pin)),
                None => failures.push((&failure.message, vec![title(pin)])),
            }
        }
        let mut lines = Vec::from_iter(
            (!failures.is_empty()).then(|| line(Tone::Strong, "Could not be compared")),
        );
        for (message, apps) in failures {
            lines.extend(paragraph("  ", Tone::Plain, &some_of(&apps), width));
            lines.extend(paragraph("    ", Tone::Bad, message, width));
        }
        lines
    }

    fn summary(&self, width: usize) -> Vec<Line> {
        let number = |is_meant: &dyn Fn(&Judged) -> bool| {
            self.pins.iter().filter(|pin| is_meant(pin)).count()
        };
        let proposed = number(&|pin| pin.proposed.is_some() && pin.failure.is_none());
        let written = number(&|pin| !pin.written.is_empty());
        let further = number(&|pin| {
            [&pin.major, &pin.minor]
                .into_iter()
                .flatten()
                .next()
                .is_some_and(|newest| Some(newest) != pin.proposed.as_ref())
        });
        let counts = [
            (number(&|pin| is_newest(pin)), "up to date"),
            (proposed, "compared"),
            (number(&|pin| pin.count(Severity::Error) > 0), "with errors"),
            (
                number(&|pin| pin.failure.is_some()),
                "could not be compared",
            ),
            (written, "written"),
        ];
        let counts = counts
            .iter()
            .filter(|(number, _)| *number > 0)
            .map(|(number, what)| format!(", {number} {what}"));
        let mut sentences = vec![Span::new(
            Tone::Strong,
            count(self.pins.len(), "pin") + &String::from_iter(counts) + ".",
        )];
        let mut hint = |text: &str| sentences.push(Span::new(Tone::Faint, text));
        if !self.unread.is_empty() {
            let unread = some_of(&Vec::from_iter(self.unread.iter().cloned()));
            hint(&format!(
                "Pins or values may be missing, because `nico gitops check` finds errors in {unread}."
            ));
        }
        if proposed > 0 {
            hint(&match &self.kubernetes {
                Some(kubernetes) => format!(
                    "Checked against Kubernetes {kubernetes}, from {}.",
                    kubernetes.origin
                ),
                None => "The Kubernetes version is unknown; pass --kubernetes-version.".to_owned(),
            });
            if !self.has_helm {
                hint(
                    "`helm` is not in the PATH, so nothing was rendered: failing templates and \
                     changes to objects were not checked, and images and CRDs were checked only \
                     from the chart's files.",
                );
            }
        }
        if further > 0 {
            hint(
                "Major upgrades, and minor upgrades before 1.0.0, are compared only on request: \
                 `nico charts APP --to major`.",
            );
        }
        tree::list("", &sentences, width)
    }
}

fn is_newest(pin: &Judged) -> bool {
    pin.failure.is_none()
        && [&pin.patch, &pin.minor, &pin.major, &pin.proposed]
            .iter()
            .all(|one| one.is_none())
}

/// The app of a pin, or the chart of one that several share.
fn title(pin: &Judged) -> String {
    match &pin.releases[..] {
        [only] => only.clone(),
        several => format!("{} ({})", pin.chart, count(several.len(), "app")),
    }
}

fn row(pin: &Judged) -> Branch {
    let pinned = match &pin.current {
        Some(current) if pin.pinned.contains(':') => format!("{current} by digest"),
        Some(current)
            if !pin.pinned.ends_with(current.trim_start_matches('v'))
                || pin.pinned.starts_with(['^', '~', '>', '<']) =>
        {
            format!("{} = {current}", pin.pinned)
        }
        _ => pin
            .pinned
            .split('@')
            .next()
            .unwrap_or_default()
            .chars()
            .take(24)
            .collect(),
    };
    let newer = [&pin.patch, &pin.minor, &pin.major].map(|version| match version {
        Some(version) if Some(version) == pin.proposed.as_ref() => {
            Span::new(Tone::Strong, format!("→ {version}"))
        }
        Some(version) => Span::new(Tone::Plain, format!("  {version}")),
        None => Span::new(Tone::Faint, "  -"),
    });
    let mut cells = vec![Span::new(Tone::Plain, pinned)];
    cells.extend(newer);
    cells.push(verdict(pin));
    Branch {
        name: Span::new(Tone::Plain, title(pin)),
        cells,
        ..Branch::default()
    }
}

fn verdict(pin: &Judged) -> Span {
    let (errors, warnings) = (pin.count(Severity::Error), pin.count(Severity::Warning));
    let (tone, text) = match &pin.failure {
        Some(failure) => (Tone::Bad, failure.kind.to_owned()),
        None if errors > 0 => (Tone::Bad, count(errors, "error")),
        None if warnings > 0 => (Tone::Busy, count(warnings, "warning")),
        None if pin.proposed.is_some() => (Tone::Good, "no breakage found".to_owned()),
        None if is_newest(pin) => (Tone::Faint, "up to date".to_owned()),
        None => (Tone::Faint, "not proposed".to_owned()),
    };
    Span::new(
        tone,
        if pin.written.is_empty() {
            text
        } else {
            format!("written, {text}")
        },
    )
}

fn details(pin: &Judged, width: usize) -> Vec<Line> {
    let versions = Vec::from_iter(pin.current.iter().chain(&pin.proposed).cloned()).join(" → ");
    let chart = if matches!(&pin.releases[..], [only] if !only.ends_with(&pin.chart)) {
        &*pin.chart
    } else {
        ""
    };
    let heading = format!("{}: {}", title(pin), format!("{chart} {versions}").trim());
    let mut lines = vec![
        line(Tone::Strong, &heading),
        line(Tone::Faint, &format!("  {}", pin.place)),
    ];
    for finding in &pin.findings {
        lines.extend(entry(finding, width));
    }
    for place in &pin.written {
        lines.push(Line(vec![
            mark(Tone::Good, "written"),
            Span::from(&*printable(&place.to_string())),
        ]));
    }
    lines
}

fn entry(finding: &Finding, width: usize) -> Vec<Line> {
    let (tone, word) = match (finding.severity, finding.topic) {
        (Severity::Error, _) => (Tone::Bad, "error"),
        (Severity::Warning, _) => (Tone::Busy, "warning"),
        (Severity::Info, Topic::Image) => (Tone::Faint, "image"),
        (Severity::Info, Topic::Crd) => (Tone::Faint, "CRD"),
        (Severity::Info, Topic::Default) => (Tone::Faint, "default"),
        (Severity::Info, _) => (Tone::Faint, "note"),
    };
    let about = match &finding.releases[..] {
        [] => String::new(),
        releases => format!("{}: ", some_of(releases)),
    };
    let start = if finding.topic == Topic::Unchecked {
        "not checked: "
    } else {
        ""
    };
    let indent = " ".repeat(INDENT);
    let mut lines = paragraph(
        &indent,
        Tone::Plain,
        &format!("{about}{start}{}", finding.message),
        width,
    );
    if let Some(first) = lines.first_mut().and_then(|line| line.0.first_mut()) {
        *first = mark(tone, word);
    }
    lines.extend(
        finding
            .place
            .iter()
            .map(|place| line(Tone::Faint, &format!("{indent}{place}"))),
    );
    lines
}

fn mark(tone: Tone, word: &str) -> Span {
    Span::new(tone, format!("  {word:<0$}", INDENT - 2))
}

fn paragraph(indent: &str, tone: Tone, text: &str, width: usize) -> Vec<Line> {
    tree::list(indent, &[Span::new(tone, printable(text))], width)
}

/// A line that is not broken: editors and terminals open `FILE:LINE`.
fn line(tone: Tone, text: &str) -> Line {
    Line(vec![Span::new(tone, printable(text))])
}
