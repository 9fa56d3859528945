//! The selection of `scripts/check`, on this workspace.

use std::process::Command;

use tempfile::TempDir;

use crate::{ROOT, output_of};

/// The affected crates without `nico-`, and the end-to-end tests with `e2e/`.
fn affected(file: &str) -> Vec<String> {
    let script = r#"shopt -s nullglob; . scripts/affected; find_crates; find_affected "$0"
        echo "${affected[@]#nico-}" "${end_to_end[@]/#/e2e/}""#;
    let names = output_of(Command::new("bash").args(["-euc", script, file]));
    names.split_whitespace().map(str::to_owned).collect()
}

#[test]
fn a_file_selects_its_crate_its_dependents_and_its_readers() {
    for (file, selected, omitted) in [
        (
            "crates/operator/machines/src/lib.rs",
            "machines preview cli e2e/hosts e2e/clusters",
            "api clusters e2e/mesh",
        ),
        // `runtime` needs the API server only in its tests, so `git`, which needs `runtime`, is not affected.
        (
            "crates/apiserver/apiserver/src/lib.rs",
            "apiserver-tests runtime e2e/kubectl",
            "git api",
        ),
        (
            "crates/operator/boot/tests/hosts/raid.txt",
            "boot enrolment",
            "machines cli",
        ),
        (
            "crates/support/sops/tests/data/classic.key",
            "sops e2e/server",
            "sync",
        ),
        ("crates/tools/mesh/Cargo.toml", "mesh features", "health"),
        ("crates/cli/src/lib.rs", "cli e2e/mesh e2e/hosts", "api"),
        ("crds/machine.yaml", "apiserver-schema gitops", "charts"),
        ("docs/a new page.md", "cli e2e/server", "machines mesh"),
        ("docs/mesh/README.md", "mesh", "health"),
        ("charts/nico/values.yaml", "e2e/install", "clusters"),
        ("e2e/tests/mesh/chart.rs", "e2e e2e/mesh", "e2e/hosts"),
        ("scripts/check", "script-tests", "cli"),
        ("Cargo.lock", "yaml gitops bench e2e/kubectl", ""),
    ] {
        let affected = affected(file);
        let has = |name| affected.iter().any(|it| it == name);
        assert!(selected.split(' ').all(has), "{file}: {affected:?}");
        assert!(!omitted.split(' ').any(has), "{file}: {affected:?}");
    }
}

#[test]
fn commits_and_uncommitted_changes_count_from_the_upstream_branch() {
    // The history is in a temporary directory, and the files of the workspace are only read.
    let history = TempDir::new().unwrap();
    let run = |script: &str| {
        let mut shell = Command::new("sh");
        shell
            .args(["-ec", script])
            .envs([("GIT_CONFIG_GLOBAL", "/dev/null"), ("GIT_WORK_TREE", ROOT)]);
        shell.env_remove("GIT_INDEX_FILE");
        output_of(shell.env("GIT_DIR", history.path()))
    };
    let changed = |options: &str| {
        let report = run(&format!("scripts/check --dry-run {options}"));
        let line = report.lines().find_map(|line| line.strip_prefix("Changed"));
        line.unwrap_or(&report).trim().to_owned()
    };
    run(
        "git init -qb main; git config user.name Test; git config user.email test@example.org
        git add --all
        git rm -q --cached crates/tools/mesh/src/lib.rs crates/tools/health/src/lib.rs
        git commit -qm Pushed; git branch pushed; git branch -q --set-upstream-to pushed
        git add crates/tools/mesh; git commit -qm 'Not pushed'",
    );
    assert_eq!(changed(""), "health mesh");
    assert_eq!(changed("--since HEAD"), "health");
    run("git add --all; git commit -qm All; git branch -f pushed");
    assert_eq!(changed(""), "Nothing has changed since pushed.");
}

#[test]
fn a_wrong_argument_is_named() {
    for (arguments, expected) in [
        ("machine", "there is no crate machine"),
        ("--since", "--since needs a commit"),
        ("--since no-such-commit", "no-such-commit is not a commit"),
        ("--sinse HEAD", "unknown option --sinse"),
    ] {
        let script = format!("scripts/check {arguments} 2>&1; test $? = 2");
        let message = output_of(Command::new("sh").args(["-c", &script]));
        assert!(message.contains(expected), "{arguments}: {message}");
    }
}
