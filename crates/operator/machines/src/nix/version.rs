//! Checks whether the operator's Nix is new enough for current nixpkgs.

use std::path::Path;
use std::time::Duration;

use crate::program::{self, Redactor};

/// The minimum Nix version (major, minor) that nixpkgs requires since NixOS 25.05.
const LEAST: (u32, u32) = (2, 18);

/// Timeout for `nix --version`.
const DEADLINE: Duration = Duration::from_secs(30);

/// Phrases from the error that nixpkgs prints for an older Nix. The text is long and may be
/// truncated to its end, so phrases from several parts are matched.
const COMPLAINTS: [&str; 3] = [
    "This version of Nixpkgs requires",
    "You are evaluating with Nix",
    "can be used to upgrade your system",
];

/// Logs a warning if the `nix` in `PATH` is missing or too old to evaluate current flakes.
pub async fn look_at_version() {
    let mut command = program::command("nix", Path::new("/nonexistent"));
    command.arg("--version");
    let warning = match program::run(command, DEADLINE, &Redactor::default()).await {
        Ok(answer) => warning(&String::from_utf8_lossy(&answer)),
        Err(error) => Some(format!("cannot evaluate flakes: {error}")),
    };
    if let Some(warning) = warning {
        tracing::warn!("{warning}");
    }
}

/// Returns a warning if the output of `nix --version` shows a version that is too old.
pub(super) fn warning(answer: &str) -> Option<String> {
    let version = answer.split_whitespace().next_back()?;
    let mut numbers = version
        .split(|letter: char| !letter.is_ascii_digit())
        .map_while(|number| number.parse().ok());
    let found: (u32, u32) = (numbers.next()?, numbers.next()?);
    let (major, minor) = LEAST;
    (found < LEAST).then(|| {
        format!(
            "nix {version} is installed, but nixpkgs requires {major}.{minor} or newer since \
             NixOS 25.05: flakes that use those releases fail with EvaluationFailed until a \
             newer nix is in the operator's PATH; other flakes work"
        )
    })
}

/// Returns a hint if nixpkgs rejected the Nix version. It is inserted before Nix's error output.
pub(super) fn complaint(tail: &str) -> String {
    if !COMPLAINTS.iter().any(|words| tail.contains(words)) {
        return String::new();
    }
    let (major, minor) = LEAST;
    format!(
        ", because its nixpkgs requires Nix {major}.{minor} or newer; put a newer nix in the \
         operator's PATH"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_nix_causes_a_warning() {
        for (answer, is_old) in [
            ("nix (Nix) 2.8.0\n", true),
            ("nix (Nix) 2.17.1", true),
            ("nix (Nix) 2.18.9", false),
            ("nix (Nix) 2.19.0pre20231121_0b6cb68", false),
            ("nix (Nix) 3.0", false),
            ("nix (Lix, like Nix) 2.91.1", false),
            ("nix (Determinate Nix 3.5.2) 2.28.3", false),
            ("", false),
            ("something else", false),
        ] {
            assert_eq!(warning(answer).is_some(), is_old, "{answer}");
        }
        let said = warning("nix (Nix) 2.8.0\n").unwrap();
        assert!(
            said.starts_with("nix 2.8.0 is installed, but nixpkgs requires 2.18"),
            "{said}"
        );
    }

    #[test]
    fn the_nixpkgs_version_error_is_recognized_by_its_start_or_end() {
        let beginning = "error: evaluation aborted with the following error message: '\n\
                         This version of Nixpkgs requires an implementation of Nix with the following \
                         features:\n- `builtins.nixVersion` reports at least 2.18\n";
        let end =
            "- If you are running NixOS, `nixos-rebuild' can be used to upgrade your system.\n'";
        for tail in [beginning, end] {
            assert!(complaint(tail).contains("2.18"), "{tail}");
        }
        assert_eq!(complaint("error: undefined variable 'pkgs'"), "");
    }
}
