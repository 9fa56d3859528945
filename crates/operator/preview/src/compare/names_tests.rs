//! Checks that an evaluation and the operator's script name the same differences.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use serde_json::json;

use crate::system::{DETAILS, System};

const SCRIPT: &str = include_str!("../../../machines/src/nix/host/differences.sh");

fn output(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Lays out a system as NixOS does with the `/etc` overlay, and evaluates its options. `etc` is the hash of its files there.
fn system(store: &Path, name: &str, etc: u8, programs: &[(&str, &str)]) -> System {
    let path = |hash: u8, name: &str| format!("{}/{hash:032}-{name}", store.display());
    let link = |from: &str, to: &str| {
        let from = store.join(name).join(from);
        for file in [&*from, Path::new(to)] {
            fs::create_dir_all(file.parent().unwrap()).unwrap();
        }
        fs::write(to, to).unwrap();
        symlink(to, from).unwrap();
    };
    let [image, lower, homes] = [
        "etc-metadata.erofs",
        "etc-lowerdir",
        "home-directories.conf",
    ]
    .map(|it| path(etc, it));
    link("etc-metadata-image", &image);
    link("etc/tmpfiles.d/home-directories.conf", &homes);
    for (package, program) in programs {
        link(
            &format!("sw/bin/{program}"),
            &format!("{}/bin/{program}", path(0, package)),
        );
    }
    let script = format!("mount {image} $image\nmount --options lowerdir=$image::{lower},ro\n");
    fs::write(store.join(name).join("activate"), &script).unwrap();
    let packages = Vec::from_iter(programs.iter().map(|it| path(0, it.0)));
    let options = json!({"config": {
        "system": {"build": {"toplevel": name}, "path": packages.concat(), "activationScripts": {"script": script}},
        "environment": {"systemPackages": packages, "etc": {"tmpfiles.d": {"target": "tmpfiles.d", "source": path(etc, "tmpfiles.d/*")}}},
        "systemd": {"units": {}, "tmpfiles": {"packages": [path(0, "systemd"), {"name": "home-directories.conf", "outPath": homes}]}},
    }});
    let expression = format!("({DETAILS}) null (builtins.fromJSON ''{options}'')");
    let arguments = [
        "--eval",
        "--strict",
        "--json",
        "--store",
        "dummy://",
        "--expr",
        &expression,
    ];
    serde_json::from_str(&output(Command::new("nix-instantiate").args(arguments))).unwrap()
}

#[test]
fn the_preview_and_the_host_use_the_same_names() {
    let (mount, nfs) = (
        ("util-linux-2.41-bin", "mount"),
        ("nfs-utils-2.8.3", "mount.nfs"),
    );
    for (etc, programs, expected) in [
        (0, &[mount, nfs, ("htop-3.4.1", "htop")][..], "sw"),
        (0, &[mount], "package:nfs-utils sw"),
        (
            0,
            &[("util-linux-2.42-bin", "mount"), nfs],
            "package:util-linux sw",
        ),
        (1, &[mount, nfs], "/etc/tmpfiles.d/home-directories.conf"),
    ] {
        let store = tempfile::tempdir().unwrap();
        let store = store.path();
        let (old, new) = (
            system(store, "old", 0, &[mount, nfs]),
            system(store, "new", etc, programs),
        );
        assert_eq!(super::differences(&old, &new).unwrap().join(" "), expected);
        let script = SCRIPT.replace("/run/current-system", &store.join("old").to_string_lossy());
        let found = output(
            Command::new("sh")
                .args(["-c", &script, "sh"])
                .arg(store.join("new")),
        );
        assert_eq!(
            found.replace("differs: ", "").trim().replace('\n', " "),
            expected
        );
    }
}
