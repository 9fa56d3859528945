//! Parses the log of `nix-store --realise` for progress, for the error of a failed build, and for the end of a
//! successful one.
//!
//! Nix lists its planned work in `printMissing` (`src/libmain/shared.cc`), and then prints a line
//! when it starts each build or download.

use super::local::StepProgress;
use std::collections::VecDeque;

use nico_terminal::text::{abridge, printable};

/// Number of messages that are kept. A message is a line plus the indented lines after it.
const MESSAGES: usize = 20;

/// Size limit in bytes, both for one message and for the whole error text.
const BYTES: usize = 16 * 1024;

/// Patterns of the follow-up errors that Nix prints for each derivation whose dependency failed to
/// build.
const FOLLOW_UP_ERRORS: [&str; 3] = [
    "dependencies of derivation",
    " dependency failed",
    " dependencies failed",
];

/// The state of the log parser.
#[derive(Default)]
pub(super) struct BuildLog {
    builds: Count,
    downloads: Count,
    messages: VecDeque<String>,
    /// The last lines, which have at most [`BYTES`], and their size.
    tail: (VecDeque<String>, usize),
    /// Whether the following indented lines belong to a discarded message.
    is_skipping: bool,
}

#[derive(Default)]
struct Count {
    started: usize,
    announced: usize,
}

impl BuildLog {
    /// Parses a line and returns the new progress message, if it changed.
    pub(super) fn read(&mut self, line: &str) -> Option<StepProgress> {
        let line = printable(line);
        self.append_to_tail(&line);
        if let Some(number) = announced(&line, "derivation", "will be built") {
            (self.builds.announced, self.is_skipping) = (number, true);
        } else if let Some(number) = announced(&line, "path", "will be fetched") {
            (self.downloads.announced, self.is_skipping) = (number, true);
        } else if let Some(name) = line.strip_prefix("building '/").and_then(name) {
            self.is_skipping = false;
            return Some(self.builds.next("building", name));
        } else if let Some(name) = line.strip_prefix("copying path '/").and_then(name) {
            return Some(self.downloads.next("downloading", name));
        } else if !line.is_empty() {
            self.keep(line);
        }
        None
    }

    /// Returns the last messages, without path lists and follow-up errors.
    pub(super) fn error(&self) -> String {
        abridge(Vec::from(self.messages.clone()).join("\n"), BYTES)
    }

    /// Returns the last lines, or `None` if nothing had to be built or downloaded.
    pub(super) fn tail(self) -> Option<String> {
        (self.builds.started + self.downloads.started > 0)
            .then(|| Vec::from(self.tail.0).join("\n"))
    }

    /// Drops only whole lines, because a part of a secret could not be redacted.
    fn append_to_tail(&mut self, line: &str) {
        let (lines, bytes) = &mut self.tail;
        lines.push_back(line.to_owned());
        *bytes += line.len() + 1;
        while let Some(first) = lines.pop_front_if(|_| *bytes > BYTES) {
            *bytes -= first.len() + 1;
        }
    }

    fn keep(&mut self, line: String) {
        let is_indented = line.starts_with(' ');
        if is_indented && self.is_skipping {
            return;
        }
        let is_follow_up = FOLLOW_UP_ERRORS
            .iter()
            .any(|pattern| line.contains(pattern))
            && ["error:", "Reason:"]
                .iter()
                .any(|start| line.trim_start().starts_with(start));
        let message = match self.messages.pop_back_if(|_| is_indented) {
            Some(started) => format!("{started}\n{line}"),
            None => line,
        };
        self.is_skipping = is_follow_up && !self.messages.is_empty();
        if !self.is_skipping {
            self.messages.push_back(abridge(message, BYTES));
        }
        if self.messages.len() > MESSAGES {
            self.messages.pop_front();
        }
    }
}

impl Count {
    fn next(&mut self, verb: &str, name: &str) -> StepProgress {
        self.started += 1;
        let total = self.announced.max(self.started);
        StepProgress {
            text: format!("{verb} {name}, {} of {total}", self.started),
            percent: ((self.started - 1) * 100 / total).try_into().ok(),
        }
    }
}

/// Returns Nix's own message in the text of [`BuildLog::error`], without the builder's output that precedes it or
/// that it quotes. Nix writes last, and names the derivation that failed before it gives up on the whole build.
pub(super) fn own_error(text: &str) -> String {
    let lines = Vec::from_iter(text.lines());
    let is_error = |line: &&str| line.starts_with("error:");
    let names_derivation =
        |line: &&str| is_error(line) && line.contains(".drv'") && !line.contains("build of ");
    let start = lines.iter().rposition(names_derivation);
    let Some(start) = start.or_else(|| lines.iter().rposition(is_error)) else {
        return String::new();
    };
    let is_about_log = |line: &str| {
        line.starts_with('>')
            || line.ends_with(" log lines:")
            || line.starts_with("For full logs")
            || line.starts_with("nix log ")
    };
    let rest = lines[start + 1..].iter().copied();
    let rest = rest.take_while(|it| it.starts_with(' '));
    let rest = rest.filter(|it| !is_about_log(it.trim_start()));
    Vec::from_iter([lines[start].trim_end_matches(';')].into_iter().chain(rest)).join("\n")
}

/// Parses the count in "these 3 paths will be fetched" or "this path will be fetched".
fn announced(line: &str, noun: &str, verb: &str) -> Option<usize> {
    let pattern: Vec<&str> = line.split_once(verb)?.0.split_whitespace().collect();
    match pattern[..] {
        ["this", one] if one == noun => Some(1),
        ["these", number, many] if many.starts_with(noun) => number.parse().ok(),
        _ => None,
    }
}

/// Extracts the name from a store path that is terminated by a single quote.
fn name(quoted: &str) -> Option<&str> {
    let (_, name) = quoted
        .split_once('\'')?
        .0
        .rsplit('/')
        .next()?
        .split_once('-')?;
    Some(name.trim_end_matches(".drv"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> (Vec<String>, String) {
        let mut log = BuildLog::default();
        let progress = text
            .lines()
            .filter_map(|line| log.read(line))
            .map(|it| it.text)
            .collect();
        (progress, log.error())
    }

    #[test]
    fn builds_and_downloads_are_named_and_counted() {
        let (progress, error) = read(
            "these 2 derivations will be built:\n  /nix/store/a-etc.drv\n  /nix/store/b-system.drv\n\
             this path will be fetched (1.0 MiB download, 4.0 MiB unpacked):\n  /nix/store/c-k3s-1.33\n\
             copying path '/nix/store/c-k3s-1.33' from 'https://cache.nixos.org'...\n\
             building '/nix/store/a-etc.drv'...",
        );
        assert_eq!(
            progress,
            ["downloading k3s-1.33, 1 of 1", "building etc, 1 of 2"]
        );
        assert_eq!(error, "");
    }

    #[test]
    fn the_own_error_of_nix_has_no_word_of_the_builder() {
        let quoted = "\n       Last 2 log lines:\n       > error: private\n       For full logs, run:\n         nix log a";
        for (own, end) in [
            (
                "error: builder for '/nix/store/a-probe.drv' failed with exit code 1",
                "",
            ),
            (
                "error: Cannot build '/nix/store/a-probe.drv'.\n       Reason: builder failed.",
                quoted,
            ),
            (
                "error: hash mismatch in '/nix/store/a-src.drv':\n   got: b",
                "\nerror: build of 'c.drv' failed",
            ),
            ("error: the group 'nixbld' does not exist", ""),
        ] {
            assert_eq!(
                own_error(&format!("private\nerror: private\n{own}{end}")),
                own
            );
        }
    }

    #[test]
    fn the_root_cause_is_kept_despite_noise_and_follow_up_errors() {
        let cause = format!(
            "error: builder for 'a' failed{}",
            "\n       > a line".repeat(40)
        );
        for consequence in [
            "error: 1 dependencies of derivation 'b' failed to build\n",
            "error: Cannot build 'b'.\n       Reason: 1 dependency failed.\n       Output paths:\n",
        ] {
            let (_, error) = read(&format!(
                "{}{cause}\n{}",
                "noise\n".repeat(99),
                consequence.repeat(99)
            ));
            assert!(error.ends_with(&format!("noise\n{cause}")), "{error}");
        }
    }
}
