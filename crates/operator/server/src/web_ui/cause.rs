//! Finds the cause in an error message that ends with the output of a tool. Performs no I/O.

/// The start of the message for a flake output that does not evaluate.
const EVALUATION: &str = "cannot evaluate the flake output";

/// The parts of an error message that every user may see. They contain no build log and no journal.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Cause {
    /// Nix's own message for an evaluation error, and otherwise the first line.
    pub(super) headline: String,
    /// The file that Nix names, with line and column if it knows them.
    pub(super) location: Option<String>,
    /// The rest of Nix's message, such as the lines around the error.
    pub(super) excerpt: String,
}

impl Cause {
    pub(super) fn of(message: &str) -> Self {
        let first = message.lines().next().unwrap_or_default();
        let nix = first.contains(EVALUATION).then(|| Self::of_nix(message));
        nix.flatten().unwrap_or_else(|| Self {
            headline: first.trim_end_matches(':').to_owned(),
            ..Self::default()
        })
    }

    fn of_nix(output: &str) -> Option<Self> {
        let output = without_source_paths(output);
        let lines = Vec::from_iter(output.lines());
        // Newer versions of Nix print the trace first, under an `error:` of its own.
        let start = (lines.iter()).rposition(|it| it.trim_start().starts_with("error:"))?;
        // Lines that start with `>` are the log of a build that the evaluation needed.
        let is_shown = |line: &&&str| {
            let line = line.trim_start();
            !line.is_empty() && !line.starts_with('>') && !line.starts_with("(use '--show-trace'")
        };
        let first = lines[start].trim_start().trim_start_matches("error:");
        let lines = [&[first][..], &lines[start + 1..]].concat();
        let mut lines = lines.iter().filter(is_shown);
        let headline = lines.next()?.trim();
        // Nix indents a message by the width of "error: ".
        let rest = Vec::from_iter(lines.map(|it| it.strip_prefix("       ").unwrap_or(it)));
        let location = rest.iter().find_map(|line| {
            let line = line.trim();
            let position = line.strip_prefix("at ").map(|it| it.trim_end_matches(':'));
            position.or_else(|| line.strip_prefix("- In `")?.split('\'').next())
        });
        let is_position = |line: &str| {
            line.trim()
                .strip_prefix("at ")
                .map(|it| it.trim_end_matches(':'))
                == location
        };
        let excerpt = rest
            .iter()
            .copied()
            .filter(|it| location.is_none() || !is_position(it));
        Some(Self {
            headline: headline.trim_end_matches(" Definition values:").to_owned(),
            location: location.map(str::to_owned),
            excerpt: Vec::from_iter(excerpt).join("\n"),
        })
    }
}

/// Makes the paths of a flake's files relative. The copy in the store differs from machine to machine.
fn without_source_paths(text: &str) -> String {
    let mut parts = text.split("/nix/store/");
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.get(32..).and_then(|it| it.strip_prefix("-source/")) {
            Some(relative) => result.push_str(relative),
            None => result.extend(["/nix/store/", part]),
        }
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    fn evaluation(output: &str) -> Cause {
        let output = output.replace('@', &format!("/nix/store/{}-source/", "a".repeat(32)));
        Cause::of(&format!(
            "{EVALUATION} w: nix failed with exit status: 1:\n{output}"
        ))
    }

    #[test]
    fn an_evaluation_error_is_the_last_error_of_nix_with_its_position() {
        let cause = evaluation(
            "error:\n       … while evaluating\n         at @lib/modules.nix:1:1:\n\n       \
             error: undefined variable 'pkg'\n       at @hosts/w.nix:4:9:\n            4|   a = pkg;",
        );
        assert_eq!(cause.headline, "undefined variable 'pkg'");
        assert_eq!(cause.location.as_deref(), Some("hosts/w.nix:4:9"));
        assert_eq!(cause.excerpt, "     4|   a = pkg;");
    }

    #[test]
    fn an_unknown_option_names_its_file() {
        let cause = evaluation(
            "error: The option `a' does not exist. Definition values:\n       - In `@modules/base.nix': true",
        );
        assert_eq!(cause.headline, "The option `a' does not exist.");
        assert_eq!(cause.location.as_deref(), Some("modules/base.nix"));
    }

    #[test]
    fn a_cause_contains_no_build_log() {
        let cause = Cause::of("cannot build w: nix failed:\nerror: builder failed\n> private");
        assert_eq!(cause.headline, "cannot build w: nix failed");
        assert_eq!(cause.excerpt, "");
        let imported =
            evaluation("error: builder failed\n       > private\n       > error: private");
        assert_eq!(
            (&*imported.headline, &*imported.excerpt),
            ("builder failed", "")
        );
    }
}
