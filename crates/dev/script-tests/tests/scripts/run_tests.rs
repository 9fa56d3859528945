//! `scripts/run-tests` with both real test runners.

use crate::{Project, ROOT};

const TESTS: &str = r#"
#[path = "ROOT/crates/dev/requirements/src/lib.rs"]
pub mod requirements;
#[test]
fn lacks_a_tool() { requirements::skip("needs a tool") }
#[test]
fn is_flaky() { assert!(std::fs::create_dir("tried").is_err()) }
#[test]
#[ignore = "takes long"]
fn is_long() {}
"#;

const SKIPPED: &str =
    "== Results\n\nIgnored: takes long\n  is_long\n\nSkipped: needs a tool\n  lacks_a_tool\n\n";

fn run(script: &str) -> (bool, String) {
    let project = Project::new("", &TESTS.replace("ROOT", ROOT));
    project.run(&format!(
        "git init -q; PATH=$ROOT/scripts:$PATH; {script} -- --skip requirements"
    ))
}

#[test]
fn a_run_of_nextest_ends_with_the_skipped_and_retried_tests() {
    if nico_requirements::find("cargo-nextest").is_none() {
        return nico_requirements::skip("needs cargo-nextest");
    }
    for color in ["always", "never"] {
        let (succeeded, output) = run(&format!(
            "run-tests cargo nextest run --retries 1 --color {color}"
        ));
        let end = format!(
            "{SKIPPED}Passed only on a retry\n  is_flaky\n\n1 passed, 0 failed, 2 skipped\n"
        );
        assert!(succeeded && output.ends_with(&end), "{output}");
        assert_eq!(output.matches("PASS").count(), 1, "{output}");
    }
}

#[test]
fn a_test_whose_output_is_not_captured_counts_once() {
    if nico_requirements::find("cargo-nextest").is_none() {
        return nico_requirements::skip("needs cargo-nextest");
    }
    let (_, output) = run("run-tests --filtered cargo nextest run --no-capture is_flaky");
    assert!(
        output.ends_with("\n0 passed, 1 failed, 0 skipped\n"),
        "{output}"
    );
}

#[test]
fn a_run_of_cargo_test_ends_with_the_skipped_tests_and_keeps_its_failure() {
    let (succeeded, output) = run("run-tests cargo test");
    let end = format!("{SKIPPED}0 passed, 1 failed, 2 skipped\n");
    assert!(!succeeded && output.ends_with(&end), "{output}");
}

#[test]
fn a_skip_fails_where_it_is_forbidden_or_would_count_as_passed() {
    for wrapper in ["NICO_REQUIRE_ALL=1 run-tests", ""] {
        let (succeeded, output) = run(&format!("{wrapper} cargo test lacks"));
        assert!(
            !succeeded && output.contains("lacks_a_tool ... FAILED"),
            "{output}"
        );
    }
}

#[test]
fn a_resumed_run_repeats_only_what_has_not_passed_on_this_commit() {
    if nico_requirements::find("cargo-nextest").is_none() {
        return nico_requirements::skip("needs cargo-nextest");
    }
    for runner in ["cargo test", "cargo nextest run --no-fail-fast"] {
        let project = Project::new("", &TESTS.replace("ROOT", ROOT));
        let commit = "git -c user.name=test -c user.email=test@localhost commit -qm test";
        project.run(&format!(
            "git init -q; echo '*' >.gitignore; git add -f .gitignore; {commit}"
        ));
        let names = r"PATH=$ROOT/scripts:$PATH; printf '%s\n' is_flaky lacks_a_tool";
        for (change, of_run, of_commit) in [
            ("", "0 passed, 1 failed", "0 of 2"),
            ("", "1 passed, 0 failed", "1 of 2"),
            ("", "0 passed, 0 failed", "1 of 2"),
            ("echo x >>.gitignore;", "1 passed, 0 failed", "1 of 2"),
        ] {
            let (_, output) = project.run(&format!(
                "{change} {names} | resume-tests run-tests {runner} -- --exact"
            ));
            assert!(
                output.contains(of_run) && output.contains(of_commit),
                "{output}"
            );
        }
    }
}
