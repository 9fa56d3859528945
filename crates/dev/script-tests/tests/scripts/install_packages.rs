//! `scripts/install-packages` with the real apt and systemctl, on a copy-on-write view of this machine.

use std::process::Command;

use tempfile::TempDir;

use crate::output_of;

#[test]
fn new_services_stay_disabled_and_those_of_the_user_stay_enabled() {
    let may_mount = Command::new("unshare").args(["--mount", "true"]).output();
    let has_tools = ["apt-get", "systemctl"].map(nico_requirements::find);
    if has_tools.contains(&None) || !may_mount.is_ok_and(|it| it.status.success()) {
        return nico_requirements::skip("this test needs root, apt-get and systemctl");
    }
    let directory = TempDir::new().unwrap();
    let mut command = Command::new("unshare");
    command.args(["--mount", "--net", "sh", "-c", include_str!("packages.sh")]);
    let states = output_of(command.arg("packages.sh").arg(directory.path()));
    assert_eq!(
        Vec::from_iter(states.lines()),
        [
            "had: enabled S01",
            "own: enabled K01",
            "new: disabled K01",
            "beside-broken: disabled K01",
            "started: had",
            "policy: none",
        ]
    );
}
