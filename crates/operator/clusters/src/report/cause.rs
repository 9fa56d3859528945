//! Finds the cause in an error message that ends with the output of a program, and in its log. Performs no I/O.

use nico_terminal::text::abridge;

/// The lines that every activation prints.
const PROGRESS: [&str; 2] = ["activating the configuration...", "setting up /etc..."];

/// Maximum number of lines of details, and of a log.
const MAX_LINES: usize = 12;

/// Maximum length in bytes of a line that is quoted from a log.
const MAX_QUOTE_BYTES: usize = 240;

/// The parts of an error message.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Cause {
    /// The cause in one line, without store paths.
    pub headline: String,
    /// The file that Nix names, with line and column if it knows them.
    pub(super) location: Option<String>,
    /// The rest of the message, such as the lines of code around the error.
    pub(super) details: Vec<String>,
}

impl Cause {
    /// Splits a message.
    pub fn of(message: &str) -> Self {
        let message = without_source_paths(message);
        let mut lines = message.lines();
        let first = lines.next().unwrap_or_default();
        // Lines that start with `>` are the log of a build.
        let rest = Vec::from_iter(lines.filter(|line| {
            let line = line.trim_start();
            !line.is_empty() && !line.starts_with('>') && !line.starts_with("(use '--show-trace'")
        }));
        let mut cause = Self::of_nix(first, &rest).unwrap_or_else(|| Self::of_other(first, &rest));
        cause.headline = without_store_paths(&cause.headline);
        cause.details.truncate(MAX_LINES);
        cause
    }

    /// Finds an error in the format of Nix. Of the line about the `task`, only advice in parentheses is kept.
    fn of_nix(task: &str, lines: &[&str]) -> Option<Self> {
        // Newer versions of Nix print the trace first, under an `error:` of its own.
        let start = (lines.iter()).rposition(|it| it.trim_start().starts_with("error:"))?;
        let first = lines[start].trim_start().trim_start_matches("error:");
        let lines = [first]
            .into_iter()
            .chain(lines[start + 1..].iter().copied());
        let mut lines = lines.filter(|it| !it.trim().is_empty());
        let headline = lines.next()?.trim();
        // Nix indents a message by the width of "error: ".
        let mut rest = Vec::from_iter(lines.map(|it| it.strip_prefix("       ").unwrap_or(it)));
        let position = rest.iter().position(|it| it.trim().starts_with("at "));
        let position = position.map(|it| rest.remove(it).trim()[3..].trim_end_matches(':'));
        let mut definitions = rest
            .iter()
            .filter_map(|it| it.trim().strip_prefix("- In `"));
        let location = position.or_else(|| definitions.next()?.split('\'').next());
        let advice = task
            .find('(')
            .zip(task.rfind(')'))
            .and_then(|(start, end)| task.get(start..=end));
        Some(Self {
            headline: headline.trim_end_matches(" Definition values:").to_owned(),
            location: location.map(str::to_owned),
            details: rest.into_iter().chain(advice).map(str::to_owned).collect(),
        })
    }

    fn of_other(first: &str, lines: &[&str]) -> Self {
        let mut details = Vec::from_iter(lines.iter().map(|it| (*it).to_owned()));
        let mut headline = first.trim_end_matches(':').to_owned();
        // A colon introduces the output of a program.
        let error = details.iter().rposition(|it| is_error(it));
        if let Some(index) = error.filter(|_| first.ends_with(':')) {
            headline = format!("{headline}: {}", details.remove(index).trim());
        }
        details.drain(..details.len().saturating_sub(MAX_LINES));
        Self {
            headline,
            location: None,
            details,
        }
    }

    /// Adds the words of the failed program in its `log` to the headline, and returns the lines around them.
    pub(crate) fn quote(&mut self, log: &str, is_build: bool) -> Vec<String> {
        let (words, lines) = match is_build {
            true => of_builder(log),
            false => of_units(log),
        };
        if let Some(words) = words {
            // Programs in Go put the time and the level first.
            let message = words
                .split_once(" msg=\"")
                .map(|it| it.1.trim_end_matches('"'));
            let words = without_store_paths(message.unwrap_or(words).trim());
            let words = abridge(words, MAX_QUOTE_BYTES).replace('\n', " ");
            self.headline = format!("{}: {words}", self.headline.trim_end_matches('.'));
        }
        lines.into_iter().map(str::to_owned).collect()
    }
}

/// A builder writes its error last. Nix quotes those lines after `>`, or passes them on before its own error.
fn of_builder(log: &str) -> (Option<&str>, Vec<&str>) {
    let quoted = log
        .lines()
        .filter_map(|it| it.trim_start().strip_prefix('>'));
    let mut lines = Vec::from_iter(quoted.map(|it| it.strip_prefix(' ').unwrap_or(it)));
    if lines.is_empty() {
        let is_of_nix = |it: &&str| it.starts_with("error:") && it.contains(".drv'");
        lines.extend(log.lines().take_while(|it| !is_of_nix(it)));
    }
    lines.drain(..lines.len().saturating_sub(MAX_LINES));
    let error = lines.iter().rfind(|it| is_error(it));
    (error.or(lines.last()).copied(), lines)
}

/// The log of an activation starts with the last lines of each failed unit, below the unit's name.
fn of_units(log: &str) -> (Option<&str>, Vec<&str>) {
    let mut lines = Vec::from_iter(log.lines().take(MAX_LINES));
    let has_logged = lines.first().is_some_and(|it| it.ends_with(" logged:"));
    if has_logged {
        // The progress of the activation, and the `systemctl status` after its warning, add nothing to those lines.
        let status = (lines.iter()).position(|it| it.starts_with("warning: the following units"));
        lines.truncate(status.unwrap_or(MAX_LINES));
        lines.retain(|it| !it.contains("the following units: ") && !PROGRESS.contains(it));
    }
    let said = lines.iter().filter(|it| !it.ends_with(" logged:"));
    let first_words = lines.get(1).filter(|_| has_logged);
    let error = said
        .take(6)
        .find(|it| is_error(it) && !it.starts_with("warning:"));
    let fatal = lines
        .iter()
        .find(|it| it.starts_with("Error: ") || it.contains("level=fatal"));
    let words = fatal.or(error).or(first_words).copied();
    (words.or_else(|| log.lines().find(|it| is_error(it))), lines)
}

fn is_error(line: &str) -> bool {
    const WORDS: [&str; 7] = [
        "error", "fatal", "panic", "fail", "unknown", "invalid", "cannot",
    ];
    let line = line.to_lowercase();
    WORDS.iter().any(|word| line.contains(word))
}

/// Makes the paths of a flake's files relative. The copy in the store differs from machine to machine.
fn without_source_paths(text: &str) -> String {
    replace_store_paths(text, |name| name.strip_prefix("source/"))
}

fn without_store_paths(text: &str) -> String {
    replace_store_paths(text, |name| Some(name)).replace(".drv", "")
}

/// Replaces the text from each store path on with the part that `keep` selects, starting at the path's name.
fn replace_store_paths(text: &str, keep: impl Fn(&str) -> Option<&str>) -> String {
    let mut parts = text.split("/nix/store/");
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.get(32..).and_then(|it| keep(it.strip_prefix('-')?)) {
            Some(kept) => result.push_str(kept),
            None => result.extend(["/nix/store/", part]),
        }
    }
    result
}

#[cfg(test)]
mod tests;
