//! The messages are those of Nix 2.8 and 2.30, and of the operator. `@` stands for the start of a store path.

use super::*;

fn with_paths(text: &str) -> String {
    text.replace('@', &format!("/nix/store/{}-", "a".repeat(32)))
}

fn evaluation(output: &str) -> Cause {
    Cause::of(&with_paths(&format!(
        "cannot evaluate the flake output w: nix failed with exit status: 1:\n{output}"
    )))
}

#[test]
fn an_evaluation_error_is_the_last_error_of_nix_with_its_position() {
    let cause = evaluation(
        "error:\n       … while evaluating\n         at @source/lib/modules.nix:1:1:\n\n       \
         error: undefined variable 'pkg'\n       at @source/hosts/w.nix:4:9:\n            4|   a = pkg;",
    );
    assert_eq!(cause.headline, "undefined variable 'pkg'");
    assert_eq!(cause.location.as_deref(), Some("hosts/w.nix:4:9"));
    assert_eq!(cause.details, ["     4|   a = pkg;"]);
}

#[test]
fn an_unknown_option_names_its_file() {
    let cause = evaluation(
        "error: The option `a' does not exist. Definition values:\n       - In `@source/modules/base.nix': true",
    );
    assert_eq!(cause.headline, "The option `a' does not exist.");
    assert_eq!(cause.location.as_deref(), Some("modules/base.nix"));
}

#[test]
fn a_cause_contains_no_build_log() {
    let cause = evaluation("error: builder failed\n       > private\n       > error: private");
    assert_eq!(cause.headline, "builder failed");
    assert_eq!(cause.details, [""; 0]);
}

#[test]
fn advice_that_precedes_the_error_of_nix_is_kept() {
    let cause = Cause::of(&with_paths(
        "cannot build @system.drv (Nix has no build users): nix-store failed with exit status: 1:\nerror: no group",
    ));
    assert_eq!(cause.headline, "no group");
    assert_eq!(cause.details, ["(Nix has no build users)"]);
}

#[test]
fn the_headline_quotes_the_program_that_failed() {
    const BUILD: &str = "cannot build @nixos-system-w.drv: nix-store failed with exit status: 100:";
    const UNITS: &str = "k3s.service failed\nthe host rolled back to its previous system";
    for (message, log, expected) in [
        (
            format!("{BUILD}\nerror: builder for '@probe.drv' failed with exit code 1"),
            "configuring\na.c:1: error: expected ';'\nmake: stop\nerror: builder for '@probe.drv' failed",
            "builder for 'probe' failed with exit code 1: a.c:1: error: expected ';'",
        ),
        (
            format!("{BUILD}\nerror: Cannot build '@probe.drv'.\n       Reason: builder failed."),
            "error: Cannot build '@probe.drv'.\n       Last 2 log lines:\n       > one\n       > two",
            "Cannot build 'probe': two",
        ),
        (
            UNITS.to_owned(),
            "k3s.service logged:\nstarting\ntime=\"1\" level=fatal msg=\"unknown flag: --a\"\nwarning: units failed",
            "k3s.service failed: unknown flag: --a",
        ),
        (
            UNITS.to_owned(),
            "k3s.service logged:\nduplicate node name\nwarning: units failed",
            "k3s.service failed: duplicate node name",
        ),
        (
            UNITS.to_owned(),
            "k3s.service logged:\nfailed to find a peer\nError: unknown flag: --a\netcd server stopped",
            "k3s.service failed: Error: unknown flag: --a",
        ),
        (UNITS.to_owned(), "", "k3s.service failed"),
        (
            "cannot copy @system to w: nix failed:\ncopying\nerror: the disk is full".to_owned(),
            "",
            "the disk is full",
        ),
    ] {
        let mut cause = Cause::of(&with_paths(&message));
        cause.quote(&with_paths(log), message.starts_with(BUILD));
        assert_eq!(cause.headline, expected);
    }
}

#[test]
fn the_status_of_a_unit_is_quoted_only_if_the_unit_logged_nothing() {
    let status = "warning: the following units failed: a.service\n  Process: 7 ExecStart=/bin/a (status=203/EXEC)";
    let quote = |log: &str| Cause::of("a.service failed").quote(log, false).join("\n");
    let logged = "a.service logged:\nunknown flag";
    let progress = "stopping the following units: a.service\nactivating the configuration...";
    assert_eq!(quote(&format!("{logged}\n{progress}\n{status}")), logged);
    assert_eq!(quote(status), status);
}
