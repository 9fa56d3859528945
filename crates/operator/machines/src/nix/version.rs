//! The version of the operator's Nix, and what that means for the flakes that it evaluates.

use std::path::Path;
use std::time::Duration;

use crate::program::{self, Redactor};

/// The least version that nixpkgs evaluate with since NixOS 25.05, as major and minor number.
const LEAST: (u32, u32) = (2, 18);

/// How long `nix` may take to say its version.
const DEADLINE: Duration = Duration::from_secs(30);

/// What nixpkgs say when they are evaluated with an older Nix. Of that text, which is long, only the
/// end may have been kept.
const COMPLAINTS: [&str; 3] = [
    "This version of Nixpkgs requires",
    "You are evaluating with Nix",
    "can be used to upgrade your system",
];

/// Asks the `nix` in `PATH` for its version, and warns where flakes may not evaluate with it.
pub async fn look_at_version() {
    let mut command = program::command("nix", Path::new("/nonexistent"));
    command.arg("--version");
    let warning = match program::run(command, DEADLINE, &Redactor::default()).await {
        Ok(answer) => warning(&String::from_utf8_lossy(&answer)),
        Err(error) => Some(format!("no flake can be evaluated: {error}")),
    };
    if let Some(warning) = warning {
        tracing::warn!("{warning}");
    }
}

/// What has to be said of the Nix that answers this to `--version`.
pub(super) fn warning(answer: &str) -> Option<String> {
    let version = answer.split_whitespace().next_back()?;
    let mut numbers = version
        .split(|letter: char| !letter.is_ascii_digit())
        .map_while(|number| number.parse().ok());
    let found: (u32, u32) = (numbers.next()?, numbers.next()?);
    let (major, minor) = LEAST;
    (found < LEAST).then(|| {
        format!(
            "nix is {version}, and nixpkgs need {major}.{minor} or newer since NixOS 25.05: flakes \
             with such nixpkgs will be EvaluationFailed before a newer nix is in the PATH of the \
             operator; others work"
        )
    })
}

/// Why a flake does not evaluate whose `nix` ended with these words, if its nixpkgs complain about
/// the version; goes between what happened and those words.
pub(super) fn complaint(tail: &str) -> String {
    if !COMPLAINTS.iter().any(|words| tail.contains(words)) {
        return String::new();
    }
    let (major, minor) = LEAST;
    format!(
        ", because the nix of the operator is too old for its nixpkgs, which need {major}.{minor} or \
         newer; put a newer nix into the PATH of the operator"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_nix_is_warned_of() {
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
            said.starts_with("nix is 2.8.0, and nixpkgs need 2.18"),
            "{said}"
        );
    }

    #[test]
    fn the_complaint_of_nixpkgs_is_known_by_its_beginning_and_its_end() {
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
