//! A plan as text. Pure.

use nico_talos_plan::preview::{Kind, NodePlan, Plan, Step, Versions, Way};
use nico_talos_plan::refusals::abbreviated;
use nico_terminal::text::printable;
use nico_terminal::tree::{Line, Span, Tone};

/// The width of the column with the kinds of steps, with its indentation.
const KINDS: usize = 14;

/// The lines of a plan, within a width.
pub fn lines(plan: &Plan, width: usize) -> Vec<Line> {
    let paragraph = |tone, text: String| list("", &[Span::new(tone, text)], width);
    let head = format!(
        "{}: Talos {}, Kubernetes {}",
        plan.cluster,
        versions(&plan.talos),
        versions(&plan.kubernetes)
    );
    let mut blocks = vec![paragraph(Tone::Strong, head)];
    let refused = |node: Option<&str>| {
        let own = plan
            .refusals
            .iter()
            .filter(move |it| it.node.as_deref() == node);
        Vec::from_iter(own.flat_map(|it| row("refused", Span::new(Tone::Bad, &it.reason), width)))
    };
    let is_alike = |one: &NodePlan, other: &NodePlan| {
        (one.role, one.is_leader, &one.steps, &one.notes)
            == (other.role, other.is_leader, &other.steps, &other.notes)
            && refused(Some(&one.name)) == refused(Some(&other.name))
    };
    for group in plan.nodes.chunk_by(is_alike) {
        let mut block = paragraph(Tone::Strong, title(group));
        let NodePlan {
            steps,
            notes,
            is_drained,
            ..
        } = &group[0];
        block.extend(steps.iter().flat_map(|it| step(it, *is_drained, width)));
        block.extend(
            notes
                .iter()
                .flat_map(|it| row("note", Span::new(Tone::Busy, it), width)),
        );
        block.extend(refused(Some(&group[0].name)));
        blocks.push(block);
    }
    let mut others = Vec::from_iter(plan.refusals.iter().map(|it| it.node.as_deref()));
    others.retain(|name| plan.nodes.iter().all(|it| Some(it.name.as_str()) != *name));
    others.sort_unstable();
    others.dedup();
    for name in others {
        let title = paragraph(Tone::Strong, name.unwrap_or("the cluster").to_owned());
        blocks.push([title, refused(name)].concat());
    }
    let remarks = plan.remarks.iter().map(|it| Span::new(Tone::Busy, it));
    blocks.push(list("", &Vec::from_iter(remarks), width));
    blocks.push(paragraph(Tone::Plain, ending(plan)));
    blocks.retain(|block| !block.is_empty());
    blocks.join(&Line::default())
}

/// A text with only the beginnings of the ids of schematics, which fill lines in the names of images.
pub(crate) fn short_ids(text: &str) -> String {
    let is_id = |part: &str| part.len() == 64 && part.bytes().all(|it| it.is_ascii_hexdigit());
    let parts = text.split('/').map(|part| match part.split_once(':') {
        Some((id, rest)) if is_id(id) => format!("{}:{rest}", abbreviated(id)),
        _ => part.to_owned(),
    });
    Vec::from_iter(parts).join("/")
}

fn versions(versions: &Versions) -> String {
    let older = versions.running.iter().filter(|it| **it != versions.wanted);
    let older = Vec::from_iter(older.map(ToString::to_string)).join(", ");
    match (older.is_empty(), versions.running.is_empty()) {
        (_, true) => versions.wanted.to_string(),
        (true, _) => format!("{} (unchanged)", versions.wanted),
        (false, _) => format!("{older} -> {}", versions.wanted),
    }
}

fn title(group: &[NodePlan]) -> String {
    let names = Vec::from_iter(group.iter().map(|it| it.name.as_str())).join(", ");
    let plural = if group.len() > 1 { "s" } else { "" };
    let leader = if group[0].is_leader {
        ", etcd leader"
    } else {
        ""
    };
    format!("{names}: {}{plural}{leader}", group[0].role)
}

/// The change with what it takes at the right margin, or below it where there is no room.
fn step(step: &Step, is_drained: bool, width: usize) -> Vec<Line> {
    let kind = match step.kind {
        Kind::Resume => "finish",
        Kind::Install => "install",
        Kind::Bootstrap => "bootstrap",
        Kind::Config => "config",
        Kind::Upgrade => "upgrade",
        Kind::Kubernetes => "kubernetes",
        Kind::Rollback => "rollback",
        Kind::Reset => "reset",
    };
    let (tone, way) = match step.way {
        Way::NoEffect => (Tone::Faint, "no effect"),
        Way::NextUpgrade => (Tone::Good, "next upgrade"),
        Way::NoReboot => (Tone::Good, "no reboot"),
        Way::Try => (Tone::Busy, "try mode"),
        Way::Reboot if is_drained => (Tone::Busy, "drain, reboot"),
        Way::Reboot => (Tone::Busy, "reboot"),
        Way::Wipe => (Tone::Bad, "deletes data"),
    };
    let margin = width.min(100).saturating_sub("drain, reboot".len());
    let (change, room) = (short_ids(&step.change), margin.saturating_sub(2));
    let mut lines = row(kind, Span::from(change.as_str()), room);
    // In a long change, the new value is easier to find on a line of its own.
    if let Some((old, new)) = change.split_once(" -> ").filter(|_| lines.len() > 2) {
        lines = row(kind, Span::from(old), room);
        lines.extend(row("", Span::new(Tone::Plain, format!("-> {new}")), room));
    }
    if let Some(first) = lines.first_mut() {
        let gap = margin.saturating_sub(first.plain().chars().count()).max(2);
        first
            .0
            .extend([Span::from(" ".repeat(gap).as_str()), Span::new(tone, way)]);
    }
    lines.extend(
        step.origin
            .iter()
            .flat_map(|it| row("", Span::new(Tone::Faint, it), width)),
    );
    lines
}

fn row(kind: &str, text: Span, width: usize) -> Vec<Line> {
    list(&format!("  {kind:<0$}", KINDS - 2), &[text], width)
}

/// Paragraphs after a mark. Lines break only at spaces, and nothing is cut off: a plan shows all of
/// every value.
fn list(mark: &str, paragraphs: &[Span], width: usize) -> Vec<Line> {
    let indentation = " ".repeat(mark.chars().count());
    let room = width.saturating_sub(indentation.len()).max(20);
    let mut lines = Vec::new();
    for paragraph in paragraphs {
        let mut texts: Vec<String> = Vec::new();
        for text in paragraph.text.lines().map(printable) {
            for (number, word) in text.split(' ').enumerate() {
                match texts.last_mut() {
                    Some(last)
                        if number > 0 && last.chars().count() + word.chars().count() < room =>
                    {
                        *last += &format!(" {word}");
                    }
                    _ => texts.push(word.to_owned()),
                }
            }
        }
        lines.extend(texts.into_iter().enumerate().map(|(number, text)| {
            let before = if number == 0 { mark } else { &indentation };
            Line(vec![Span::from(before), Span::new(paragraph.tone, text)])
        }));
    }
    lines
}

fn ending(plan: &Plan) -> String {
    let mut sentences = Vec::new();
    if plan.nodes.len() > 1 && !plan.is_settled() {
        let names = Vec::from_iter(plan.nodes.iter().map(|it| it.name.as_str()));
        sentences.push(format!("Order: {}.", names.join(", ")));
    }
    if !plan.refusals.is_empty() {
        sentences.push("Nothing will be changed until the refusals are resolved.".to_owned());
    } else if plan.nodes.is_empty() {
        sentences.push("Nothing to do.".to_owned());
    }
    sentences.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_break_only_at_spaces_and_keep_all_of_the_text() {
        let text = "machine.install.image: factory.talos.dev/metal-installer/abc:v1.11.6 -> v1.12.7 (was v1.11.6)";
        for width in 0..120 {
            let lines = Vec::from_iter(row("", Span::from(text), width).iter().map(Line::plain));
            let words = lines.iter().flat_map(|it| it.split_whitespace());
            assert_eq!(Vec::from_iter(words).join(" "), text, "{width}");
            for line in lines.iter().filter(|it| it.trim().contains(' ')) {
                assert!(line.len() <= width.max(KINDS + 20), "{width}: {line}");
            }
        }
    }
}
