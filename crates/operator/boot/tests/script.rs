//! Runs the script on the host of the test.

use std::io::Write;
use std::process::{Command, Stdio};

use nico_boot::{Facts, SCRIPT};

#[test]
fn the_script_reports_this_host_between_other_commands() {
    let mut command = Command::new("sh");
    command
        .arg("-s")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut shell = command.spawn().unwrap();
    let script = format!("set -eu; printf before\n{SCRIPT}\necho after");
    shell
        .stdin
        .take()
        .unwrap()
        .write_all(script.as_bytes())
        .unwrap();
    let output = shell.wait_with_output().unwrap();
    assert!(
        output.status.success() && output.stderr.is_empty(),
        "{output:?}"
    );

    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.ends_with("\nafter\n"), "{text}");
    let facts = Facts::parse(&text);
    assert_eq!(facts.architecture, std::env::consts::ARCH);
    assert_eq!(facts.mount_of("/proc/1").unwrap().fs_type, "proc");
    let devices = std::fs::read_dir("/sys/class/block").map_or(0, Iterator::count);
    assert_eq!(facts.devices.is_empty(), devices == 0);
}
