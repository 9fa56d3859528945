//! Evaluates every variant of the flake that `nico init` and `nico server move` write: with the sandbox's nixpkgs and disko, and
//! in `real_nixpkgs` with real ones.

use std::process::Command;

use nico_api::Machine;
use nico_boot::encryption::Tang;
use serde_json::{Value, json};

use super::server_module::{self, Settings, text};
use super::template::{self, Files};
use super::{Distribution, encryption, files, host};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");

/// A flake with the control plane nodes `plain`, `encrypted` and `server`, and perhaps a `worker`.
fn flake(distribution: &Distribution, has_worker: bool, uses_tang: bool) -> Files {
    let mut files = template::current(distribution);
    let facts = json!({
        "os": {"id": "nixos", "variantId": "installer"}, "architecture": "x86_64",
        "storage": {"disks": [{"name": "sda", "sizeBytes": 1_u64 << 39}]},
    });
    let (method, tang) = match uses_tang {
        true => (
            "tang=192.0.2.5",
            vec![Tang {
                url: "http://192.0.2.5".to_owned(),
                thp: "a".to_owned(),
            }],
        ),
        false => ("tpm", vec![]),
    };
    let (method, mut entries) = (method.parse().unwrap(), Vec::new());
    for (number, name) in ["plain", "encrypted", "server", "worker"]
        .into_iter()
        .enumerate()
    {
        let machine =
            json!({"metadata": {"name": name}, "spec": {}, "status": {"hardwareFacts": facts}});
        let machine: Machine = serde_json::from_value(machine).unwrap();
        let host = host::describe(
            &machine,
            "disk sda /dev/sda",
            distribution,
            (name == "encrypted").then_some(&method),
        );
        files.insert(format!("hosts/{name}.nix"), host.module);
        files.insert(format!("hosts/hardware/{name}.nix"), host.hardware.unwrap());
        entries.push(format!(
            r#"{{ name = "{name}"; hostname = "{name}"; ip = "10.0.0.1{number}"; }}"#
        ));
    }
    let cluster = format!(
        r#"{{ name = "home"; vip = "10.0.0.9"; virtualIP = true; startupTaint = "new"; controlPlane = [ {} ]; workers = [ {} ]; }}"#,
        entries[..3].concat(),
        if has_worker { &entries[3] } else { "" },
    );
    let flags = [("netboot".to_owned(), "eth0".to_owned())];
    let settings = Settings {
        machine: "server",
        flags: &flags,
        age_key_file: Some("/key"),
    };
    let added = [
        ("authorized_keys", "ssh-ed25519 AAAA test".to_owned()),
        ("cluster.nix", cluster),
        ("declared.nix", nico_boot::DECLARED.to_owned()),
        ("encrypt-secrets.nix", "true".to_owned()),
        (
            "flake.nix",
            text::with_module(&files["flake.nix"], "nico").unwrap(),
        ),
        ("system.nix", include_str!("system.nix").to_owned()),
        (encryption::MODULE, encryption::render(&tang)),
        (
            server_module::MODULE,
            text::with_settings(text::NEW_MODULE, &settings).unwrap(),
        ),
    ];
    files.extend(added.map(|(path, text)| (path.to_owned(), text)));
    files
}

/// Evaluates the whole of one system, and returns the result of `system.nix` or the error.
fn evaluate(files: &Files, output: &str, [nixpkgs, disko]: &[String; 2]) -> Result<Value, String> {
    let directory = tempfile::tempdir().unwrap();
    for (path, text) in files {
        files::write(&directory.path().join(path), text).unwrap();
    }
    let mut command = Command::new("nix-instantiate");
    command.args([
        "--eval",
        "--strict",
        "--json",
        "--readonly-mode",
        "system.nix",
        "--argstr",
        "output",
        output,
    ]);
    for (name, path) in [
        ("nixpkgs", nixpkgs.as_str()),
        ("disko", disko),
        ("nico", ROOT),
    ] {
        command.args(["--arg", name, path]);
    }
    let result = command
        .env("NIX_STATE_DIR", directory.path().join("state"))
        .current_dir(&directory)
        .output()
        .unwrap();
    match result.status.success() {
        true => Ok(serde_json::from_slice(&result.stdout).unwrap()),
        false => Err(String::from_utf8_lossy(&result.stderr).into_owned()),
    }
}

fn check_all(inputs: &[String; 2]) {
    for (index, name) in Distribution::NAMES.into_iter().enumerate() {
        for has_worker in [false, true] {
            let files = flake(
                &name.parse().unwrap(),
                has_worker,
                has_worker == (index % 2 == 0),
            );
            let outputs: &[_] = match has_worker {
                true => &["encrypted", "worker", "minimal-encrypted", "plain"],
                false => &["encrypted", "server", "minimal-server"],
            };
            for output in outputs {
                let variant = format!("{output} of {name}, with a worker: {has_worker}");
                let system = evaluate(&files, output, inputs)
                    .unwrap_or_else(|error| panic!("{variant}\n{error}"));
                let boot = &system["boot"];
                // Any of these would turn the refusals of the boot check into warnings.
                for field in ["opensDevices", "createsDevices", "mountsStore"] {
                    assert_eq!(boot[field], false, "{variant}: {boot}");
                }
                assert_eq!(
                    boot["luks"]["root"].is_string(),
                    output.ends_with("encrypted"),
                    "{variant}"
                );
                assert_eq!(system["warnings"], json!([]), "{variant}");
                let has_no_node =
                    name == "k0s" && has_worker && ["plain", "encrypted"].contains(output);
                assert_eq!(system["hasNoNode"], has_no_node, "{variant}");
                let command = system["server"].as_str().unwrap_or_default();
                assert_eq!(
                    command.contains("--netboot=10.0.0.12"),
                    *output == "server",
                    "{variant}"
                );
                assert_eq!(system["bootsOthers"], *output == "server", "{variant}");
            }
        }
    }
}

fn check_refusals(inputs: &[String; 2]) {
    let with = |setting: &str| {
        let mut files = flake(&Distribution::default(), false, false);
        let module = files.get_mut("modules/base.nix").unwrap();
        *module = module.replace(
            "  system.stateVersion",
            &format!("{setting}\nsystem.stateVersion"),
        );
        evaluate(&files, "plain", inputs)
    };
    let error = with("boot.vesa = true;").unwrap_err();
    assert!(error.contains("no longer has any effect"), "{error}");
    let error = with("environment.etc.a.text = toString config.boot.vesa;").unwrap_err();
    assert!(error.contains("can no longer be used"), "{error}");
    with("environment.systemPackages = [ pkgs.git ];").unwrap();
}

#[test]
fn every_variant_evaluates_with_the_nixpkgs_of_the_sandbox() {
    if nico_requirements::find("nix-instantiate").is_none() {
        return nico_requirements::skip("nix is not installed");
    }
    let inputs = ["nixpkgs", "disko.nix"]
        .map(|it| format!("{ROOT}/crates/dev/sandbox/src/tutorial/inputs/{it}"));
    check_all(&inputs);
    check_refusals(&inputs);
}

mod real_nixpkgs {
    #[test]
    #[ignore = "needs NICO_NIXPKGS and NICO_DISKO"]
    fn every_variant_evaluates() {
        let input =
            |name| std::env::var(name).unwrap_or_else(|_| panic!("set {name} to a directory"));
        let inputs = [input("NICO_NIXPKGS"), input("NICO_DISKO") + "/module.nix"];
        super::check_all(&inputs);
        super::check_refusals(&inputs);
    }
}
