//! Runs the scripts in `tests/guard` against the guard as it is sent to a host.

use std::process::Command;

fn run(script: &str, arguments: &[&str]) {
    if !rustix::process::geteuid().is_root() {
        return nico_requirements::skip("this test needs root");
    }
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("guard"), super::script()).unwrap();
    let output = Command::new("unshare")
        .args(["--mount", "--net", "--pid", "--fork", "--kill-child"])
        .arg(format!(
            "{}/tests/guard/{script}",
            env!("CARGO_MANIFEST_DIR")
        ))
        .arg(directory.path())
        .args(arguments)
        // Each of many thousand short commands would load a locale, and search Cargo's directories for its libraries.
        .env("LC_ALL", "C")
        .env_remove("LD_LIBRARY_PATH")
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat())
    );
}

#[test]
fn no_entry_point_harms_a_host_in_any_state() {
    run("states.sh", &["101"]);
}

#[test]
#[ignore = "run it with ./scripts/test --long"]
fn no_entry_point_harms_a_host_whichever_command_fails() {
    run("states.sh", &["1"]);
}

#[test]
fn the_network_differs_by_what_a_commit_leaves_and_not_by_what_pods_do() {
    run("network.sh", &[]);
}
