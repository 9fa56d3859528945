//! Renders a preview as a comment on a pull request.

use nico_clusters::report::text::sentence;
use nico_terminal::text::{abridge, printable};
use nico_terminal::text::{count, list};

use super::{
    OTHER_CHANGES, file_action, groups, has_only_other_changes, names, outcome, reboot, remarks,
    revision, step_actions, summary, unit_action, version_change, versions,
};
use crate::report::{ClusterPreview, MachinePreview, Preview};

/// GitHub accepts 65,536 characters. The rest is left for text that a workflow adds.
pub(super) const MAX_BYTES: usize = 60_000;

/// Lets a workflow find the comment of its previous run.
const MARKER: &str = "<!-- nico plan -->\n";

const SHORTENED: &str =
    "\n_This comment was shortened. `nico plan --output wide` shows everything._\n";

/// A table with more rows than this is collapsed.
const OPEN_ROWS: usize = 10;

/// Renders the preview. All lists are shortened as far as necessary for the text to fit into a comment.
pub fn markdown(preview: &Preview) -> String {
    let mut blocks = Vec::new();
    for limit in [usize::MAX, 200, 100, 50, 20, 10, 3] {
        let mut page = Page {
            blocks: vec![MARKER.to_owned()],
            limit,
        };
        preview.clusters.iter().for_each(|it| page.cluster(it));
        blocks = page.blocks;
        let text = blocks.concat() + if limit == usize::MAX { "" } else { SHORTENED };
        if text.len() <= MAX_BYTES {
            return text;
        }
    }
    // Only whole blocks are dropped, so that no table or code block is left open.
    let mut room = MAX_BYTES - SHORTENED.len();
    let fitting = blocks.into_iter().map_while(|block| {
        room = room.checked_sub(block.len())?;
        Some(block)
    });
    String::from_iter(fitting) + SHORTENED
}

/// Renders the error that prevented a preview, so that it can replace the comment of an earlier run.
pub fn markdown_error(message: &str) -> String {
    let mut page = Page {
        blocks: vec![MARKER.to_owned()],
        limit: 50,
    };
    page.push("## The preview failed");
    page.verbatim(message);
    page.blocks.concat()
}

struct Page {
    blocks: Vec<String>,
    /// The maximum number of entries in a list.
    limit: usize,
}

impl Page {
    fn push(&mut self, block: &str) {
        self.blocks.push(format!("\n{}\n", block.trim_end()));
    }

    /// Returns the first lines, and one that counts the rest.
    fn shortened(&self, lines: impl IntoIterator<Item = String>, mark: &str) -> String {
        let mut lines = lines.into_iter();
        let shown = String::from_iter(lines.by_ref().take(self.limit).map(|it| it + "\n"));
        match lines.count() {
            0 => shown,
            more => format!("{shown}{mark}and {more} more\n"),
        }
    }

    fn verbatim(&mut self, text: &str) {
        let lines = self.shortened(text.lines().map(|it| abridge(printable(it), 1000)), "");
        let fence = "`".repeat(longest_backticks(&lines).max(2) + 1);
        self.push(&format!("{fence}text\n{lines}{fence}"));
    }

    fn list(&mut self, title: &str, items: &[String]) {
        if !items.is_empty() {
            let items = self.shortened(items.iter().map(|it| format!("- {}", escape(it))), "- ");
            self.push(&format!("**{title}**\n\n{items}"));
        }
    }

    fn quoted(&self, names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
        list(names.into_iter().map(|it| code(it.as_ref())), self.limit)
    }

    fn cluster(&mut self, cluster: &ClusterPreview) {
        let ClusterPreview {
            namespace,
            name,
            rollout,
            ..
        } = cluster;
        let name = code(&format!("{namespace}/{name}"));
        self.push(&format!("## Cluster {name}: {}", revision(cluster, code)));
        self.push(&summary(cluster));
        self.list("Blocked", &rollout.blockers);
        if !rollout.waiting.is_empty() {
            self.push(&format!("Waiting: {}", self.quoted(&rollout.waiting)));
        }
        self.list("Manifests", &cluster.manifests);
        self.list("Nodes", &cluster.nodes);
        self.list("Notes", &remarks(cluster));
        if let Some(order) = &rollout.order {
            self.push(&escape(&sentence(&order.describe())));
        }
        let steps = rollout.steps.iter().enumerate().map(|(index, step)| {
            let actions = escape(&step_actions(cluster, step));
            vec![
                (index + 1).to_string(),
                self.quoted(&step.machines),
                actions,
            ]
        });
        let steps = Vec::from_iter(steps);
        self.table(
            &count(steps.len(), "rollout step"),
            &["Step", "Machines", "Actions"],
            steps,
        );
        for group in groups(cluster) {
            self.group(&group);
        }
    }

    fn group(&mut self, group: &[&MachinePreview]) {
        let (machine, changes) = (group[0], &group[0].changes);
        self.push(&format!(
            "### {}: {}",
            self.quoted(names(group)),
            outcome(group)
        ));
        if let Some(error) = &changes.error {
            self.verbatim(error);
        }
        if let Some(answer) = reboot(machine) {
            self.push(&format!("**Reboot:** {}", escape(&answer)));
        }
        let rows = changes.packages.iter().map(|it| {
            let kind = if it.dependency { " (dependency)" } else { "" };
            vec![
                version_change(it).to_owned(),
                code(&it.name) + kind,
                code(&versions(it)),
            ]
        });
        let title = count(changes.packages.len(), "package");
        self.table(&title, &["Change", "Package", "Version"], rows.collect());
        let rows =
            (changes.units.iter()).map(|it| vec![unit_action(it), code(&it.name), escape(&it.why)]);
        let title = count(changes.units.len(), "unit");
        self.table(&title, &["Action", "Unit", "Cause"], rows.collect());
        let rows = (changes.files.iter())
            .map(|it| vec![file_action(it.change).to_owned(), code(&it.path)]);
        let title = count(changes.files.len(), "file");
        self.table(&title, &["Change", "File"], rows.collect());
        if !changes.rebuilt.is_empty() {
            let title = count(changes.rebuilt.len(), "rebuilt package");
            self.collapsed(&title, &self.quoted(&changes.rebuilt));
        }
        let other = has_only_other_changes(machine).then(|| OTHER_CHANGES.to_owned());
        self.list(
            "Notes",
            &Vec::from_iter(changes.remarks.iter().cloned().chain(other)),
        );
    }

    fn table(&mut self, title: &str, columns: &[&str], rows: Vec<Vec<String>>) {
        if rows.is_empty() {
            return;
        }
        let is_long = rows.len() > OPEN_ROWS;
        let head = format!(
            "| {} |\n|{}",
            columns.join(" | "),
            "---|".repeat(columns.len())
        );
        // In a table, a bar ends the cell even inside a code span.
        let row = |cells: Vec<String>| {
            let cells = Vec::from_iter(cells.iter().map(|it| it.replace('|', r"\|")));
            format!("| {} |", cells.join(" | "))
        };
        let table = format!(
            "{head}\n{}",
            self.shortened(rows.into_iter().map(row), "| ")
        );
        match is_long {
            true => self.collapsed(title, &table),
            false => self.push(&table),
        }
    }

    fn collapsed(&mut self, title: &str, content: &str) {
        let content = content.trim_end();
        self.push(&format!(
            "<details><summary>{title}</summary>\n\n{content}\n\n</details>"
        ));
    }
}

fn one_line(text: &str) -> String {
    Vec::from_iter(text.split_whitespace().map(printable)).join(" ")
}

fn longest_backticks(text: &str) -> usize {
    let runs = text.split(|it| it != '`').map(str::len);
    runs.max().unwrap_or_default()
}

/// Puts a name into a code span, in which it can be neither markup nor a mention.
fn code(text: &str) -> String {
    let text = one_line(text);
    match longest_backticks(&text) {
        0 => format!("`{text}`"),
        count => format!("{0} {text} {0}", "`".repeat(count + 1)),
    }
}

/// Escapes a sentence. Words that could be markup, a link or a mention are put into code spans.
fn escape(text: &str) -> String {
    let text = one_line(text);
    let is_plain = |word: &str| {
        let core = word.trim_start_matches(['(', '\'', '"']);
        let core = core.trim_end_matches([')', '\'', '"', ',', '.', ':', ';']);
        let is_safe = |it: char| it.is_alphanumeric() || matches!(it, '-' | '.' | '/' | '\'');
        // At the start of a line, a number and a period or a parenthesis would begin a list.
        let is_marker =
            text.starts_with(word) && core.chars().all(|it| it.is_ascii_digit()) && core != word;
        let is_word = core.starts_with(char::is_alphanumeric) && core.chars().all(is_safe);
        is_word && !is_marker && !core.starts_with("www.")
    };
    let has_code = text.matches('`').count().is_multiple_of(2);
    let parts = text.split(|it| has_code && it == '`').enumerate();
    let words = parts.flat_map(|(index, part)| match index % 2 {
        1 => Vec::from_iter((!part.trim().is_empty()).then(|| code(part))),
        _ => Vec::from_iter(part.split_whitespace().map(|word| match is_plain(word) {
            true => word.to_owned(),
            false => code(word),
        })),
    });
    Vec::from_iter(words).join(" ")
}
