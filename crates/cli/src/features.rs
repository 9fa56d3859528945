//! The error for a command that this build lacks because its Cargo feature is disabled.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};

/// The optional commands of each feature.
const COMMANDS: &[(&str, &[&str])] = &[
    ("dev", &["apiserver", "sandbox"]),
    (
        "gitops",
        &["app", "bootstrap", "build", "charts", "check", "diff"],
    ),
    ("health", &["flux", "health"]),
    ("mesh", &["mesh", "sandbox netmaker"]),
    ("server", &["backup", "restore", "server"]),
    ("talos", &["talos", "sandbox talos"]),
];

/// Replaces "unrecognized subcommand" with an error that names the missing feature, if there is one.
pub(crate) fn explain_missing_command(error: clap::Error, words: &[OsString]) -> clap::Error {
    let Some(ContextValue::String(unknown)) = error.get(ContextKind::InvalidSubcommand) else {
        return error;
    };
    let parents = words.iter().skip(1).filter_map(|word| word.to_str());
    let parents = parents
        .take_while(|word| word != unknown)
        .filter(|word| *word != "help");
    let path = Vec::from_iter(parents.chain([unknown.as_str()])).join(" ");
    match COMMANDS
        .iter()
        .find(|(_, paths)| paths.contains(&path.as_str()))
    {
        Some((feature, _)) if error.kind() == ErrorKind::InvalidSubcommand => clap::Error::raw(
            ErrorKind::InvalidSubcommand,
            format!("{}\n", missing(&format!("`nico {path}`"), feature)),
        ),
        _ => error,
    }
}

/// The message for functionality that requires a disabled feature.
pub(crate) fn missing(what: &str, feature: &str) -> String {
    format!("this build does not include {what}; rebuild with the Cargo feature `{feature}`")
}

#[cfg(test)]
mod tests {
    use clap::Command;

    use super::*;

    fn error_of(line: &str) -> String {
        let words = Vec::from_iter(line.split(' ').map(OsString::from));
        let sandbox = Command::new("sandbox").subcommand(Command::new("demo"));
        let parsed = Command::new("nico")
            .subcommand(sandbox)
            .try_get_matches_from(&words);
        explain_missing_command(parsed.unwrap_err(), &words).to_string()
    }

    #[test]
    fn a_command_of_a_disabled_feature_names_the_feature() {
        for (line, feature) in [
            ("nico check --since main", "`gitops`"),
            ("nico help health", "`health`"),
            ("nico sandbox netmaker", "`mesh`"),
        ] {
            assert!(error_of(line).contains(feature), "{}", error_of(line));
        }
    }

    #[test]
    fn other_unknown_commands_keep_their_error() {
        for line in ["nico stats", "nico sandbox check"] {
            assert!(error_of(line).contains("unrecognized subcommand"), "{line}");
        }
    }
}
