//! Checks whether the operator's Nix is new enough for current nixpkgs.

/// The minimum Nix version (major, minor) that nixpkgs requires since NixOS 25.05.
const MINIMUM_VERSION: (u32, u32) = (2, 18);

/// Phrases from the error that nixpkgs prints for an older Nix. The error is long and only its end
/// may be kept, so phrases from several parts of it are matched.
const VERSION_ERRORS: [&str; 3] = [
    "This version of Nixpkgs requires",
    "You are evaluating with Nix",
    "can be used to upgrade your system",
];

/// The end of the warning about an old Nix.
const ONLY_SOME_FLAKES: &str = "other flakes work";

/// Whether a finding of `check_tools` is the warning about an old Nix, which concerns only some flakes.
pub fn is_version_warning(finding: &str) -> bool {
    finding.ends_with(ONLY_SOME_FLAKES)
}

/// Returns the version in the output of `nix --version`, as text and as major and minor number. It is
/// the last word of the first line; Lix prints its settings on further lines.
fn parse(stdout: &str) -> Option<(&str, (u32, u32))> {
    let version = stdout.lines().next()?.split_whitespace().next_back()?;
    let mut numbers = version
        .split(|letter: char| !letter.is_ascii_digit())
        .map_while(|number| number.parse().ok());
    Some((version, (numbers.next()?, numbers.next()?)))
}

/// Returns a warning if the output of `nix --version` shows a version that is too old.
pub(super) fn warning(stdout: &str) -> Option<String> {
    let (version, found) = parse(stdout)?;
    let (major, minor) = MINIMUM_VERSION;
    (found < MINIMUM_VERSION).then(|| {
        format!(
            "nix {version} is installed, but nixpkgs requires {major}.{minor} or newer since \
             NixOS 25.05: flakes that use those releases fail with EvaluationFailed until a \
             newer nix is in the operator's PATH; {ONLY_SOME_FLAKES}"
        )
    })
}

/// Returns a hint if the flake needs a newer Nix. It is inserted before Nix's error output.
pub(super) fn version_hint(tail: &str) -> String {
    let is_rejected =
        |it: &&str| tail.contains(&format!("unexpected flake input attribute '{it}'"));
    if let Some(attribute) = ["submodules", "lfs"].into_iter().find(is_rejected) {
        return format!(
            " (because `inputs.self.{attribute}` requires Nix 2.27 or newer; remove that line from \
             flake.nix, since NICO always fetches submodules and LFS files, or put a newer nix in \
             the operator's PATH)"
        );
    }
    if !VERSION_ERRORS.iter().any(|pattern| tail.contains(pattern)) {
        return String::new();
    }
    let (major, minor) = MINIMUM_VERSION;
    format!(
        " (because its nixpkgs requires Nix {major}.{minor} or newer; put a newer nix in the \
         operator's PATH)"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_nix_causes_a_warning() {
        for (stdout, is_old) in [
            ("nix (Nix) 2.8.0\n", true),
            ("nix (Nix) 2.17.1", true),
            ("nix (Nix) 2.18.9", false),
            ("nix (Nix) 2.19.0pre20231121_0b6cb68", false),
            ("nix (Nix) 3.0", false),
            ("nix (Lix, like Nix) 2.91.1", false),
            (
                "nix (Lix, like Nix) 2.93.3\nSystem type: x86_64-linux\nData directory: 1.0",
                false,
            ),
            ("nix (Determinate Nix 3.5.2) 2.28.3", false),
            ("", false),
            ("something else", false),
        ] {
            assert_eq!(warning(stdout).is_some(), is_old, "{stdout}");
        }
        let message = warning("nix (Nix) 2.8.0\n").unwrap();
        assert!(
            message.starts_with("nix 2.8.0 is installed, but nixpkgs requires 2.18"),
            "{message}"
        );
        assert!(is_version_warning(&message));
    }

    #[test]
    fn the_nixpkgs_version_error_is_recognized_by_its_start_or_end() {
        let beginning = "error: evaluation aborted with the following error message: '\n\
                         This version of Nixpkgs requires an implementation of Nix with the following \
                         features:\n- `builtins.nixVersion` reports at least 2.18\n";
        let end =
            "- If you are running NixOS, `nixos-rebuild' can be used to upgrade your system.\n'";
        for tail in [beginning, end] {
            assert!(version_hint(tail).contains("2.18"), "{tail}");
        }
        let attribute = "error: unexpected flake input attribute 'submodules', at /a/flake.nix:1:3";
        assert!(version_hint(attribute).contains("`inputs.self.submodules` requires Nix 2.27"));
        assert_eq!(version_hint("error: undefined variable 'pkgs'"), "");
    }
}
