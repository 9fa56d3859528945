//! Renders a preview for a terminal.

use nico_clusters::report::text::sentence;
use nico_terminal::text::printable;
use nico_terminal::text::{self, count};
use nico_terminal::tree::{Line, Span, Tone, list};

use super::{
    OTHER_CHANGES, file_action, groups, has_only_other_changes, names, outcome, reboot, remarks,
    revision, step_actions, summary, unit_action, version_change, versions,
};
use crate::report::{
    ClusterPreview, MachinePreview, Outcome, Preview, Reboot, UnitAction, VersionChange,
};

/// The number of entries that are shown of a list of minor changes.
const SHOWN: usize = 10;

/// Renders the preview in `width` columns. Unless `is_complete` is set, long lists of minor changes are shortened.
pub fn text(preview: &Preview, width: usize, is_complete: bool) -> Vec<Line> {
    let mut page = Page {
        lines: Vec::new(),
        width,
        limit: if is_complete { usize::MAX } else { SHOWN },
    };
    for cluster in &preview.clusters {
        page.cluster(cluster);
    }
    page.lines
}

struct Page {
    lines: Vec<Line>,
    width: usize,
    limit: usize,
}

/// A row of a table: its style, an action, a name and details.
type Row = (Tone, String, String, String);

impl Page {
    fn say(&mut self, mark: &str, tone: Tone, text: &str) {
        // The line break keeps a long paragraph from being shortened.
        let paragraph = Span::new(tone, format!("{text}\n\n"));
        self.lines.extend(list(mark, &[paragraph], self.width));
    }

    fn heading(&mut self, tone: Tone, text: &str) {
        if !self.lines.is_empty() {
            self.lines.push(Line::default());
        }
        self.say("", tone, text);
    }

    fn section(&mut self, tone: Tone, title: &str, items: &[String]) {
        if !items.is_empty() {
            self.heading(tone, title);
        }
        for item in items {
            self.say("  - ", Tone::Plain, item);
        }
    }

    fn cluster(&mut self, cluster: &ClusterPreview) {
        let ClusterPreview {
            namespace,
            name,
            rollout,
            ..
        } = cluster;
        let title = format!("{namespace}/{name}: {}", revision(cluster, str::to_owned));
        self.heading(Tone::Strong, &title);
        self.say("", Tone::Plain, &summary(cluster));
        self.section(Tone::Strong, "Manifests:", &cluster.manifests);
        self.section(Tone::Strong, "Nodes:", &cluster.nodes);
        let groups = groups(cluster);
        for group in &groups {
            let is_all = groups.len() == 1 && group[0].changes == Default::default();
            if !is_all || group[0].outcome != Outcome::Unchanged {
                self.group(group);
            }
        }
        if !rollout.steps.is_empty() {
            self.heading(Tone::Strong, "Rollout:");
        }
        if let Some(order) = &rollout.order {
            self.say("  ", Tone::Plain, &sentence(&order.describe()));
        }
        let digits = rollout.steps.len().to_string().len();
        for (index, step) in rollout.steps.iter().enumerate() {
            let text = format!(
                "{}: {}",
                step.machines.join(", "),
                step_actions(cluster, step)
            );
            self.say(&format!("  {:>digits$}. ", index + 1), Tone::Plain, &text);
        }
        self.section(Tone::Bad, "Blocked:", &rollout.blockers);
        if !rollout.waiting.is_empty() {
            self.say("  Waiting: ", Tone::Plain, &rollout.waiting.join(", "));
        }
        self.section(Tone::Strong, "Notes:", &remarks(cluster));
    }

    fn group(&mut self, group: &[&MachinePreview]) {
        let (machine, changes) = (group[0], &group[0].changes);
        let tone = match machine.outcome {
            Outcome::Error | Outcome::Install | Outcome::Remove => Tone::Bad,
            Outcome::Update | Outcome::Join | Outcome::Release => Tone::Strong,
            Outcome::Unchanged => Tone::Faint,
        };
        self.heading(
            tone,
            &format!("{}: {}", names(group).join(", "), outcome(group)),
        );
        for line in changes.error.iter().flat_map(|it| it.lines()) {
            // Nix aligns a marker with the source code, so these lines are not wrapped.
            let line = Span::new(Tone::Plain, format!("  {}", printable(line)));
            self.lines.push(Line(vec![line]));
        }
        if let Some(answer) = reboot(machine) {
            let tone = if changes.reboot == Reboot::No {
                Tone::Plain
            } else {
                Tone::Busy
            };
            self.say("  Reboot: ", tone, &answer);
        }
        for (title, is_dependency) in [("Packages:", false), ("Dependencies:", true)] {
            let packages = changes
                .packages
                .iter()
                .filter(|it| it.dependency == is_dependency);
            let rows = packages.map(|it| {
                let tone = match it.change {
                    VersionChange::Upgraded | VersionChange::Added => Tone::Good,
                    VersionChange::Changed => Tone::Busy,
                    VersionChange::Downgraded | VersionChange::Removed => Tone::Bad,
                };
                (
                    tone,
                    version_change(it).to_owned(),
                    it.name.clone(),
                    versions(it),
                )
            });
            self.table(
                title,
                rows,
                if is_dependency {
                    self.limit
                } else {
                    usize::MAX
                },
            );
        }
        if !changes.rebuilt.is_empty() {
            self.say(
                "  Rebuilt: ",
                Tone::Faint,
                &text::list(&changes.rebuilt, self.limit),
            );
        }
        let rows = changes.units.iter().map(|it| {
            let tone = match it.action {
                _ if it.if_active => Tone::Faint,
                UnitAction::Stop => Tone::Bad,
                UnitAction::Restart | UnitAction::Reload => Tone::Busy,
                UnitAction::Start => Tone::Good,
                UnitAction::Skip => Tone::Faint,
            };
            (tone, unit_action(it), it.name.clone(), it.why.clone())
        });
        let certain = changes.units.iter().filter(|it| !it.if_active).count();
        self.table("Units:", rows, self.limit.saturating_add(certain));
        let rows = (changes.files.iter()).map(|it| {
            (
                Tone::Plain,
                file_action(it.change).to_owned(),
                it.path.clone(),
                String::new(),
            )
        });
        self.table("Files:", rows, self.limit);
        let other = has_only_other_changes(machine).then_some(OTHER_CHANGES);
        for remark in changes.remarks.iter().map(String::as_str).chain(other) {
            self.say("  Note: ", Tone::Plain, remark);
        }
    }

    fn table(&mut self, title: &str, mut rows: impl Iterator<Item = Row>, limit: usize) {
        let shown = Vec::from_iter(rows.by_ref().take(limit));
        if shown.is_empty() {
            return;
        }
        self.say("  ", Tone::Plain, title);
        let actions = shown.iter().map(|it| it.1.len()).max().unwrap_or_default();
        let names = shown
            .iter()
            .map(|it| it.2.chars().count())
            .max()
            .unwrap_or_default();
        for (tone, action, name, details) in shown {
            self.lines.push(Line(vec![
                Span::new(tone, format!("    {action:actions$}  ")),
                Span::new(Tone::Plain, format!("{:names$}  ", printable(&name))),
                Span::new(Tone::Plain, printable(&details)),
            ]));
        }
        match rows.count() {
            0 => {}
            more => {
                let text = format!("and {} (see --output wide)", count(more, "other"));
                self.say("    ", Tone::Faint, &text);
            }
        }
    }
}
