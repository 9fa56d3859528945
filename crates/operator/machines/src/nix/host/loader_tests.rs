//! Tests `loader.sh` with the boot entries in `tests/boot-entries`.

use std::process::Command;

const NEW: &str = "/nix/store/22222222222222222222222222222222-new/init";

/// The output of a command that succeeds.
fn run(command: &str) -> Option<String> {
    let script = format!("{}{command}", include_str!("../loader.sh"));
    let output = Command::new("sh")
        .args(["-c", &script])
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/boot-entries"))
        .output()
        .unwrap();
    output
        .status
        .success()
        .then(|| String::from_utf8(output.stdout).unwrap())
}

#[test]
fn the_trial_has_only_the_new_system_with_its_secrets_and_the_added_parameters() {
    for (function, files, initrd) in [
        (
            "grub_trial",
            "copied.cfg",
            "-new-secrets; then boot; fi\n  reboot\n}",
        ),
        (
            "grub_trial",
            "saved.cfg",
            "-new-secrets; then boot; fi\n  reboot\n}",
        ),
        ("systemd_boot_trial", ". nixos-*.conf", "-initrd.efi\n"),
    ] {
        let entry = run(&format!("{function} {NEW} 'a=b/+= c' {files}")).unwrap();
        assert!(
            entry.contains(&format!("init={NEW} quiet new a=b/+= c\n"))
                && entry.contains(initrd)
                && entry.contains("-linux-new"),
            "{entry}"
        );
        for absent in [
            "-old",
            "deleted",
            "special",
            "savedefault",
            "submenu",
            "sort-key",
        ] {
            assert!(!entry.contains(absent), "{entry}");
        }
        assert_eq!(entry.contains("search --set="), function == "grub_trial");
        assert_eq!(
            run(&format!("{function} /nix/store/missing/init c {files}")),
            None
        );
    }
}

#[test]
fn grub_accepts_the_result() {
    if nico_requirements::find("grub-script-check").is_none() {
        return nico_requirements::skip("grub-common is not installed");
    }
    assert!(
        run(&format!(
            "grub_trial {NEW} c saved.cfg | cat saved.cfg - | grub-script-check"
        ))
        .is_some()
    );
}
