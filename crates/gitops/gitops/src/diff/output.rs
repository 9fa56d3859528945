//! A diff as text and as Markdown.

use std::collections::HashMap;

use nico_terminal::text::count;

use crate::markdown;
use crate::words::printable;

use super::{Action, Change, Diff};

impl Action {
    fn word(self) -> &'static str {
        match self {
            Self::Added => "added",
            Self::Changed => "changed",
            Self::Renamed => "renamed",
            Self::Removed => "removed",
        }
    }
}

impl Change {
    /// `name` writes the texts of the repository.
    fn title(&self, name: fn(&str) -> String) -> String {
        let mut title = format!("{} ", self.action.word());
        title.extend(
            self.renamed_from
                .as_ref()
                .map(|old| format!("{} → ", name(old))),
        );
        title += &name(&self.object);
        if !self.scope.is_empty() {
            title += &format!(" in {}", name(&self.scope));
        }
        format!("{title} ({})", name(&self.file))
    }
}

impl Diff {
    /// The diff as text: the objects, the images, and a summary.
    pub fn text(&self) -> String {
        let changes = self.groups().into_iter().map(|group| {
            let titles: String = group
                .iter()
                .map(|it| it.title(str::to_owned) + "\n")
                .collect();
            format!("{titles}{}\n", group[0].diff)
        });
        let mut text: String = changes.collect();
        text.extend(self.image_lines().map(|lines| format!("images\n{lines}\n")));
        printable(&format!("{text}{}\n{}", self.summary(), self.remarks()))
    }

    /// The diff as a comment on a pull request. Whole objects that come or go are folded.
    pub fn markdown(&self) -> String {
        let remarks = Some(self.remarks()).filter(|remarks| !remarks.is_empty());
        let remarks = remarks.map(|remarks| markdown::block("text", &remarks));
        let images = self
            .image_lines()
            .map(|lines| format!("#### images\n\n{}", markdown::block("diff", &lines)));
        let changes = self.groups().into_iter().map(|group| {
            let change = group[0];
            let mut body = markdown::block("diff", &change.diff);
            if matches!(change.action, Action::Added | Action::Removed) {
                body = format!("<details><summary>object</summary>\n\n{body}</details>\n\n");
            }
            let others = group[1..]
                .iter()
                .map(|it| format!("- also {}\n", it.title(markdown::code)));
            let others = others
                .reduce(|lines, line| lines + &line)
                .map(|lines| lines + "\n");
            format!(
                "#### {}\n\n{}{body}",
                change.title(markdown::code),
                others.unwrap_or_default()
            )
        });
        markdown::comment(
            &format!("nico gitops diff: {}", self.summary()),
            remarks.into_iter().chain(images).chain(changes),
        )
    }

    /// The changes, with those together that change the same lines of the objects of one file.
    fn groups(&self) -> Vec<Vec<&Change>> {
        let mut groups: Vec<Vec<&Change>> = Vec::new();
        let mut known = HashMap::new();
        for change in &self.changes {
            let lines = Vec::from_iter(change.diff.lines().filter(|line| !line.starts_with(' ')));
            let next = groups.len();
            let index = match change.action {
                Action::Changed => *known.entry((&change.file, lines)).or_insert(next),
                _ => next,
            };
            match groups.get_mut(index) {
                Some(group) => group.push(change),
                None => groups.push(vec![change]),
            }
        }
        groups
    }

    fn image_lines(&self) -> Option<String> {
        let removed = self
            .images
            .removed
            .iter()
            .map(|image| format!("-{image}\n"));
        let added = self.images.added.iter().map(|image| format!("+{image}\n"));
        removed.chain(added).reduce(|lines, line| lines + &line)
    }

    fn summary(&self) -> String {
        if self.changes.is_empty() {
            return "no object changes".to_owned();
        }
        let actions = [
            Action::Added,
            Action::Changed,
            Action::Renamed,
            Action::Removed,
        ];
        let numbers = actions.into_iter().filter_map(|action| {
            let number = self
                .changes
                .iter()
                .filter(|change| change.action == action)
                .count();
            (number > 0).then(|| format!("{number} {}", action.word()))
        });
        format!(
            "{}: {}",
            count(self.changes.len(), "object"),
            numbers.collect::<Vec<_>>().join(", ")
        )
    }

    fn remarks(&self) -> String {
        let errors = self
            .errors
            .iter()
            .map(|error| format!("does not build: {error}\n"));
        errors
            .chain(self.notes.iter().map(|note| format!("{note}\n")))
            .collect()
    }
}
