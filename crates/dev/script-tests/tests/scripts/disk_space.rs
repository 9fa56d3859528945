//! `.ci/run` and `scripts/test` on a small disk. They end here when they first call Cargo or look for a program.

use crate::Project;

const SETUP: &str = r#"
mkdir scripts .ci && cp "$ROOT"/scripts/{test,prerequisites} scripts && cp "$ROOT/.ci/run" .ci
cat >>scripts/prerequisites <<'END'
df() { printf 'Avail\n %s\n' "$FREE"; }
du() { printf '%s\ttarget\n' "$BUILT"; }
cargo() { echo started && exit; }
need() { cargo; }
END
"#;

fn run(command: &str, free_mib: u32, built_mib: u32) -> (bool, String) {
    let script = format!("{SETUP}FREE={free_mib} BUILT={built_mib} {command}");
    Project::new("", "").run(&script)
}

#[test]
fn ci_refuses_a_small_disk_before_its_first_step() {
    let expected = "\
missing: disk space; the build needs 12 GiB in target, so free another 4 GiB
0 passed, 1 failed, 0 skipped
";
    let (succeeded, output) = run(".ci/run", 7000, 1300);
    assert_eq!((succeeded, &*output), (false, expected));
}

#[test]
fn an_earlier_build_counts_and_the_tests_of_ci_start_where_ci_has_started() {
    for (command, free, built, starts) in [
        (".ci/run", 12 * 1024, 0, true),
        (".ci/run", 12 * 1024 - 1, 0, false),
        ("scripts/test --cargo-profile ci", 2048, 7 * 1024, true),
        ("scripts/test --cargo-profile ci", 2047, 7 * 1024, false),
        ("scripts/test", 5 * 1024, 7 * 1024, true),
        ("scripts/test", 2048, 7 * 1024, false),
    ] {
        let (succeeded, output) = run(command, free, built);
        let expected = if starts { "started" } else { "free another" };
        assert!(
            succeeded == starts && output.contains(expected),
            "{command} with {free} MiB: {output}"
        );
    }
}
