//! Renders the notices of clusters.

use nico_api::explanation::{Explanation, Level, Notice};
use nico_terminal::text::printable;
use nico_terminal::tree::{Line, Span, Tone, list};

/// Maximum number of notices of one cluster.
pub const MAX_NOTICES: usize = 5;

/// Returns the display style of a notice.
pub fn tone(notice: &Notice) -> Tone {
    match notice.level {
        Level::Info => Tone::Plain,
        Level::Warning => Tone::Busy,
        Level::Error => Tone::Bad,
    }
}

/// Renders the notices of clusters, each followed by an empty line. Clusters that share a Git sync share its notice.
pub(super) fn of_explanations<'a>(
    all: impl IntoIterator<Item = &'a Explanation>,
    width: usize,
) -> Vec<Line> {
    let (mut lines, mut shown) = (vec![], vec![]);
    for explanation in all {
        let notices = explanation.notices.iter().take(MAX_NOTICES);
        for (index, notice) in notices.enumerate() {
            if notice.sync.is_none() || !shown.contains(&notice) {
                let service =
                    (index == 0 && notice.level > Level::Info).then_some(&explanation.service);
                lines.extend(of_notice(&explanation.cluster, notice, service, width));
                shown.push(notice);
            }
        }
        if let more @ 1.. = explanation.notices.len().saturating_sub(MAX_NOTICES) {
            let text = format!("{}: {more} more; see --output json", explanation.cluster);
            lines.extend([Line(vec![Span::new(Tone::Faint, text)]), Line::default()]);
        }
    }
    lines
}

fn of_notice(cluster: &str, notice: &Notice, service: Option<&String>, width: usize) -> Vec<Line> {
    let headline = format!("{cluster}: {}", notice.headline());
    let mut lines = list("● ", &[Span::new(tone(notice), headline)], width);
    let location = notice
        .location
        .iter()
        .map(|it| Span::new(Tone::Strong, format!("at {it}")));
    lines.extend(list("  ", &Vec::from_iter(location), width));
    // Nix aligns a marker with the code, so these lines are cut instead of wrapped.
    let is_code = |line: &str| {
        line.trim_start()
            .trim_start_matches(char::is_numeric)
            .starts_with('|')
    };
    for line in &notice.details {
        match is_code(line) {
            true => lines.push(verbatim("  ", line, width)),
            false => lines.extend(list("  ", &[line.as_str().into()], width)),
        }
    }
    if let Some(machine) = notice.machines.first().filter(|_| !notice.log.is_empty()) {
        lines.extend(list(
            "  ",
            &[Span::new(Tone::Faint, format!("Log of {machine}:"))],
            width,
        ));
        lines.extend(notice.log.iter().map(|it| verbatim("  │ ", it, width)));
    }
    lines.extend(list(
        "  ",
        &Vec::from_iter(service.map(|it| it.as_str().into())),
        width,
    ));
    let next_step = format!("{} [{}]", notice.next_step, notice.reason);
    lines.extend(list("  → ", &[next_step.as_str().into()], width));
    lines.push(Line::default());
    lines
}

fn verbatim(mark: &str, text: &str, width: usize) -> Line {
    let (text, room) = (printable(text), width.max(20) - mark.chars().count());
    let text = match text.chars().count() > room {
        true => text.chars().take(room - 1).chain(['…']).collect(),
        false => text,
    };
    Line(vec![
        Span::new(Tone::Faint, mark),
        Span::new(Tone::Plain, text),
    ])
}

/// Whether `text` ends with the cause of a notice, also of one that is no problem.
pub(super) fn ends_with_cause(explanation: &Explanation, text: &str) -> bool {
    let mut causes = explanation.notices.iter().map(|it| &it.cause);
    causes.any(|it| !it.is_empty() && text.ends_with(it))
}
