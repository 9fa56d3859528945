//! Handles a command that this build lacks because its Cargo feature is disabled.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};

use clap::error::{ContextKind, ContextValue, ErrorKind};

const DEVELOPMENT: &[&str] = &["apiserver", "sandbox"];

/// The optional commands of each feature.
const COMMANDS: &[(&str, &[&str])] = &[
    ("dev", DEVELOPMENT),
    ("gitops", &["app", "bootstrap", "charts", "gitops"]),
    ("health", &["flux", "health"]),
    ("mesh", &["mesh", "sandbox netmaker"]),
    ("server", &["server"]),
    ("talos", &["talos", "sandbox talos"]),
];

/// Replaces this process with `nico-dev` for a development command, if that binary is installed.
/// Releases ship these commands separately, so that `nico server` contains no fault injection.
pub(crate) fn delegate(words: &[OsString]) -> std::io::Result<()> {
    let own = std::env::current_exe().ok();
    let own = own.filter(|_| cfg!(not(feature = "dev")));
    match own.and_then(|own| development_binary(&own, words)) {
        Some(binary) => Err(std::process::Command::new(binary).args(&words[1..]).exec()),
        None => Ok(()),
    }
}

fn development_binary(own: &Path, words: &[OsString]) -> Option<PathBuf> {
    let command = words.iter().skip(1).find(|word| *word != "help")?;
    let binary = own.with_file_name("nico-dev");
    (DEVELOPMENT.contains(&command.to_str()?) && binary != own && binary.exists()).then_some(binary)
}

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
            ("nico gitops check --since main", "`gitops`"),
            ("nico help health", "`health`"),
            ("nico sandbox netmaker", "`mesh`"),
        ] {
            assert!(error_of(line).contains(feature), "{}", error_of(line));
        }
    }

    #[test]
    fn only_development_commands_go_to_an_installed_nico_dev() {
        let directory = tempfile::tempdir().unwrap();
        let (own, dev) = (
            directory.path().join("nico"),
            directory.path().join("nico-dev"),
        );
        let binary = |own: &Path, line: &str| {
            development_binary(own, &Vec::from_iter(line.split(' ').map(OsString::from)))
        };
        assert_eq!(binary(&own, "nico sandbox demo"), None);
        std::fs::write(&dev, "").unwrap();
        assert_eq!(binary(&own, "nico sandbox demo"), Some(dev.clone()));
        assert_eq!(binary(&own, "nico help apiserver"), Some(dev.clone()));
        assert_eq!(binary(&own, "nico status sandbox"), None);
        assert_eq!(binary(&dev, "nico-dev sandbox demo"), None);
    }

    #[test]
    fn other_unknown_commands_keep_their_error() {
        for line in ["nico stats", "nico sandbox check"] {
            assert!(error_of(line).contains("unrecognized subcommand"), "{line}");
        }
    }
}
