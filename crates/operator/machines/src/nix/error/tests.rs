use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use super::*;

fn evaluation(tail: &str) -> NixError {
    NixError::Evaluate {
        output: "web".to_owned(),
        source: ProgramError::Failed {
            program: "nix".to_owned(),
            status: ExitStatus::from_raw(256),
            tail: tail.to_owned(),
        },
    }
}

#[test]
fn flake_errors_are_invalid_input_and_outages_are_transient() {
    let cases = [
        ("error: undefined variable 'pkgs'", Category::InvalidInput),
        (
            "error: flake 'path:/x' does not provide attribute 'y'",
            Category::InvalidInput,
        ),
        (
            "error: unable to download 'https://github.com/a': Couldn't resolve host name",
            Category::Transient,
        ),
        // Git's errors for an input, as Nix 2.8, 2.26 and 2.34 report them.
        (
            "fatal: unable to access 'https://git.example/r/': Failed to connect to git.example port 443 after 0 ms: Couldn't connect to server\nerror: program 'git' failed with exit code 128",
            Category::Transient,
        ),
        (
            "fatal: unable to access 'https://git.example/r/': Failed to connect to git.example port 443 after 0 ms: Could not connect to server\nerror: resolving Git reference 'master': revspec 'master' not found",
            Category::Transient,
        ),
        (
            "fatal: unable to access 'https://git.example/r/': Failed to connect to git.example:443 after 0 ms: Could not connect to server\nerror: Failed to fetch git repository 'https://git.example/r'",
            Category::Transient,
        ),
        (
            "fatal: unable to access 'https://git.example/r/': The requested URL returned error: 502",
            Category::Transient,
        ),
        (
            "fatal: unable to access 'https://git.example/r/': The requested URL returned error: 403",
            Category::Waiting,
        ),
        (
            "error: writing to file: No space left on device",
            Category::Transient,
        ),
        (
            "error: unable to download 'https://github.com/a': Could not resolve hostname (6) Could not resolve host: github.com",
            Category::Transient,
        ),
        (
            "error: path '/nix/store/abc-system.drv' is not valid",
            Category::Transient,
        ),
        // A garbage-collected derivation, as reported by Nix 2.8 and 2.26, then by 2.34.
        (
            "don't know how to build these paths:\n  /nix/store/abc-system.drv\nerror: cannot build missing derivation '/nix/store/abc-system.drv'",
            Category::Transient,
        ),
        (
            "don't know how to build these paths:\n  /nix/store/abc-system.drv\nerror: failed to obtain derivation of '/nix/store/abc-system.drv'",
            Category::Transient,
        ),
        // A failed builder, as reported by Nix 2.8 and 2.26, then by 2.34.
        (
            "error: builder for '/nix/store/abc-system.drv' failed with exit code 3",
            Category::InvalidInput,
        ),
        (
            "error: Cannot build '/nix/store/abc-system.drv'.\n       Reason: builder failed with exit code 3.\n       Output paths:\n         /nix/store/def-system",
            Category::InvalidInput,
        ),
    ];
    for (tail, expected) in cases {
        assert_eq!(evaluation(tail).category(), expected, "{tail}");
    }
}

#[test]
fn the_nixpkgs_version_error_includes_a_hint() {
    let message = evaluation("You are evaluating with Nix 2.8.0, please upgrade:").to_string();
    assert!(
        message.contains("put a newer nix in the operator's PATH"),
        "{message}"
    );
    assert!(message.contains("please upgrade"), "{message}");
    let message = evaluation("error: undefined variable 'pkgs'").to_string();
    assert!(
        message.starts_with("cannot evaluate the flake output web: nix failed"),
        "{message}"
    );
}

#[test]
fn a_copy_error_points_out_a_noisy_login_shell() {
    let failed = |tail: &str| NixError::Copy {
        path: "/nix/store/a".to_owned(),
        host: "web".to_owned(),
        source: ProgramError::Failed {
            program: "nix".to_owned(),
            status: ExitStatus::from_raw(256),
            tail: tail.to_owned(),
        },
    };
    let message = failed("error: protocol mismatch from 'nio-target', got 'Welcome'").to_string();
    assert!(
        message.contains("because the host's login shell prints"),
        "{message}"
    );
    let message = failed("error: no route to host").to_string();
    assert!(
        message.starts_with("cannot copy /nix/store/a to web: nix"),
        "{message}"
    );
}

#[test]
fn memory_is_formatted_in_the_largest_whole_unit() {
    for (bytes, expected) in [
        (4 << 30, "4 GiB"),
        (1536 << 20, "1536 MiB"),
        (1000, "1000 bytes"),
    ] {
        assert_eq!(memory(bytes), expected);
    }
}

#[test]
fn a_timeout_is_transient() {
    let error = NixError::Build {
        derivation: "x.drv".to_owned(),
        source: ProgramError::TimedOut {
            program: "nix-store".to_owned(),
            after: std::time::Duration::from_secs(1),
            tail: String::new(),
        },
    };
    assert_eq!(error.category(), Category::Transient);
    assert_eq!(error.reason(), ConfigurationReason::TimedOut);
}
