use std::os::unix::fs::{PermissionsExt, symlink};

use nico_api::nixos_release;
use tempfile::TempDir;

use super::*;
use crate::init::template::{self, stamped};

/// The last version that had no stamps.
const UNSTAMPED: usize = 7;

fn version(number: usize) -> Files {
    Distribution::default().select(&VERSIONS[number - 1])
}

fn current() -> Files {
    template::current(&Distribution::default())
}

fn edit(files: &mut Files, path: &str, old: &str, new: &str) {
    let text = files.get_mut(path).unwrap();
    assert!(text.contains(old), "{path} lacks {old}");
    *text = text.replacen(old, new, 1);
}

fn rename(files: &mut Files, old: &str, new: &str) {
    let text = files.remove(old).unwrap();
    files.insert(new.to_owned(), text);
}

fn plan_of(files: &Files) -> Plan {
    plan::plan(&VERSIONS, files).unwrap().unwrap()
}

fn apply(files: &Files, changes: &[Change]) -> Files {
    let mut files = files.clone();
    for Change { path, after, .. } in changes {
        files.remove(path);
        files.extend(after.clone().map(|text| (path.clone(), text)));
    }
    files
}

/// Upgrades without conflicts, and checks that a second upgrade has nothing to do.
fn upgraded(files: &Files) -> Files {
    let plan = plan_of(files);
    assert_eq!(plan.conflicts, [""; 0]);
    let files = apply(files, &plan.changes);
    let again = plan_of(&files);
    assert!(again.changes.is_empty() && !again.is_outdated, "{again:?}");
    files
}

fn release_of(files: &Files) -> String {
    files["flake.nix"].split_once("nixpkgs/nixos-").unwrap().1[..5].to_owned()
}

/// An upgrade keeps the NixOS release of the files.
fn with_current_release(files: &Files) -> Files {
    let release = release_of(files);
    let replace =
        |(path, text): (&String, &String)| (path.clone(), text.replace(&release, nixos_release!()));
    files.iter().map(replace).collect()
}

/// The edits that the guides describe, and other common ones.
fn customize(files: &mut Files) {
    let release = release_of(files);
    for (path, old, new) in [
        ("flake.nix", &*release, "unstable"),
        (
            "flake.nix",
            "  inputs = {\n",
            "  inputs = {\n    sops-nix.url = \"github:Mic92/sops-nix\";\n",
        ),
        ("flake.nix", "disko, ... }", "disko, sops-nix, ... }"),
        (
            "flake.nix",
            " modules = [\n",
            " modules = [\n            sops-nix.nixosModules.sops\n",
        ),
        (
            "flake.nix",
            "./modules/base.nix\n",
            "./modules/base.nix\n            ./modules/mine.nix\n",
        ),
        (
            "modules/k3s.nix",
            "  services.k3s = {",
            "  imports = [ ./version.nix ];\n  services.k3s = {",
        ),
        (
            "modules/empty.nix",
            "... }:\n{\n",
            "... }:\n{\n  imports = [ ./mine.nix ];\n",
        ),
        (
            "modules/base.nix",
            "useDHCP = lib.mkDefault true",
            "useDHCP = false",
        ),
        ("modules/base.nix", &release, "25.11"),
        ("modules/disk.nix", "\"1G\"", "\"2G\""),
    ] {
        edit(files, path, old, new);
    }
}

#[test]
fn every_version_becomes_the_current_one() {
    for number in 1..=VERSIONS.len() {
        let plain = version(number);
        let stamp = |(path, text): (&String, &String)| (path.clone(), stamped(text, path, number));
        for files in [plain.iter().map(stamp).collect(), plain.clone()] {
            let is_current = with_current_release(&plain).iter().all(|(path, text)| {
                path == "README.md" || VERSIONS.last().unwrap().get(path) == Some(text)
            });
            assert_eq!(plan_of(&files).is_outdated, !is_current, "{number}");
            let mut files = upgraded(&files);
            assert_eq!(files.remove("hosts/default.nix").is_some(), number == 1);
            assert_eq!(release_of(&files), release_of(&plain));
            assert_eq!(with_current_release(&files), current(), "{number}");
        }
    }
}

#[test]
fn an_upgrade_keeps_the_distribution_and_adds_no_files_of_another() {
    let mut next = VERSIONS.last().unwrap().clone();
    edit(
        &mut next,
        distribution::FILE,
        "\n\"k3s\"",
        "\n# New.\n\"k3s\"",
    );
    for name in Distribution::NAMES {
        next.insert(format!("modules/{name}/new.sh"), "true\n".to_owned());
        edit(&mut next, &format!("modules/{name}.nix"), "# ", "# New. ");
    }
    let versions = [&VERSIONS[..], &[next.clone()]].concat();
    for name in Distribution::NAMES {
        let distribution: Distribution = name.parse().unwrap();
        let files = template::current(&distribution);
        assert_eq!(upgraded(&files), files, "{name}");
        let plan = plan::plan(&versions, &files).unwrap().unwrap();
        let mut expected = distribution.select(&next);
        for (path, text) in &mut expected {
            *text = stamped(text, path, versions.len());
        }
        assert_eq!(apply(&files, &plan.changes), expected, "{name}");
        assert_eq!(plan.notes, [""; 0], "{name}");
    }
}

#[test]
fn edits_are_kept_with_either_line_ending() {
    let mut expected = current();
    customize(&mut expected);
    for number in 2..=VERSIONS.len() {
        let mut files = version(number);
        customize(&mut files);
        assert_eq!(upgraded(&files), expected, "{number}");

        files
            .values_mut()
            .for_each(|it| *it = it.replace('\n', "\r\n"));
        for (path, text) in upgraded(&files) {
            let ending = if files.contains_key(&path) {
                "\r\n"
            } else {
                "\n"
            };
            assert_eq!(text, expected[&path].replace('\n', ending), "{number}");
        }
    }
}

#[test]
fn machines_of_the_first_version_keep_their_disk_and_boot_loader() {
    let mut files = version(1);
    edit(&mut files, "modules/disk.nix", "/dev/sda", "/dev/nvme0n1");
    let host = &apply(&files, &plan_of(&files).changes)["hosts/default.nix"];
    for line in [
        "imports = [ ../modules/disk.nix ];",
        "disko.devices.disk.main.device = lib.mkDefault \"/dev/nvme0n1\";",
        "boot.loader.systemd-boot.enable = true;",
        "boot.loader.efi.canTouchEfiVariables = true;",
    ] {
        assert!(host.contains(line), "{host}");
    }
}

#[test]
fn a_conflict_is_reported_until_it_is_resolved() {
    const PATH: &str = "modules/from-scratch.nix";
    let mut files = version(UNSTAMPED);
    edit(&mut files, PATH, "Limit = 10", "Limit = 3");
    let plan = plan_of(&files);
    let mut files = apply(&files, &plan.changes);
    assert_eq!(plan.conflicts, [PATH]);
    assert!(
        files[PATH].contains("Limit = 3;\n|||||||"),
        "{}",
        files[PATH]
    );
    assert!(files[PATH].contains("\"vmd\""));

    let again = plan_of(&files);
    assert!(again.conflicts == [PATH] && again.changes.is_empty());

    let text = files.get_mut(PATH).unwrap();
    let rejected = text.find("|||||||").unwrap()..text.find(">>>>>>>").unwrap();
    text.replace_range(rejected, "");
    edit(&mut files, PATH, "<<<<<<< your version\n", "");
    edit(&mut files, PATH, ">>>>>>> newly generated\n", "");
    assert_eq!(upgraded(&files), files);
}

#[test]
fn deleted_files_stay_deleted_and_renamed_files_are_upgraded() {
    let reorganize = |files: &mut Files| {
        files.remove("modules/from-scratch.nix");
        files.insert("README.md".to_owned(), "# My cluster\n".to_owned());
        rename(files, "modules/k3s.nix", "nix/kubernetes.nix");
        edit(files, "nix/kubernetes.nix", "[ 8472 ]", "[ 51820 ]");
    };
    let (mut files, mut expected) = (version(4), current());
    reorganize(&mut files);
    reorganize(&mut expected);
    assert_eq!(with_current_release(&upgraded(&files)), expected);
    assert_eq!(
        plan_of(&files).notes,
        [
            "skipped README.md: you replaced it with your own file",
            "skipped modules/from-scratch.nix: you deleted it"
        ]
    );
    expected.remove("modules/disk-space.nix");
    assert_eq!(upgraded(&expected), expected);
}

#[test]
fn a_file_of_the_user_at_the_path_of_a_new_module_is_a_conflict() {
    const PATH: &str = "modules/disk-space.nix";
    let mut files = version(UNSTAMPED);
    files.insert(PATH.to_owned(), "{ mine = true; }".to_owned());
    let plan = plan_of(&files);
    assert_eq!(plan.conflicts, [PATH]);
    assert!(apply(&files, &plan.changes)[PATH].contains("{ mine = true; }\n"));
}

#[test]
fn an_interrupted_or_partly_reverted_upgrade_is_completed() {
    for number in [1, 4, UNSTAMPED] {
        let files = version(number);
        let (changes, expected) = (plan_of(&files).changes, upgraded(&files));
        for done in 0..changes.len() {
            assert_eq!(
                upgraded(&apply(&files, &changes[..done])),
                expected,
                "{number}, {done}"
            );
        }
        for (path, text) in &files {
            let mut reverted = expected.clone();
            reverted.insert(path.clone(), text.clone());
            assert_eq!(upgraded(&reverted), expected, "{number}, {path}");
        }
    }
}

#[test]
fn the_example_and_the_manual_name_the_current_nixos_release() {
    let files = version(VERSIONS.len());
    let manual = include_str!("../../../../../../docs/guide/machines.md");
    assert!(
        files["flake.nix"].contains(crate::init::NIXPKGS) && manual.contains(crate::init::NIXPKGS)
    );
    assert!(files["modules/base.nix"].contains(concat!("mkDefault \"", nixos_release!())));
}

#[test]
fn a_later_version_keeps_the_nixos_release_and_removes_only_unedited_files() {
    let mut next = version(VERSIONS.len());
    edit(&mut next, "flake.nix", nixos_release!(), "99.11");
    edit(&mut next, "modules/base.nix", nixos_release!(), "99.11");
    next.retain(|path, _| path != "modules/empty.nix" && path != "modules/disk.nix");
    let versions = [&VERSIONS[..], &[next]].concat();
    let mut files = current();
    edit(&mut files, "modules/disk.nix", "1G", "2G");
    let plan = plan::plan(&versions, &files).unwrap().unwrap();
    let files = apply(&files, &plan.changes);
    assert!(files.values().all(|text| !text.contains("99.11")));
    assert!(files.contains_key("modules/disk.nix") && !files.contains_key("modules/empty.nix"));

    let error = plan::plan(&VERSIONS, &files).unwrap_err().to_string();
    assert!(error.ends_with("use a newer `nico`"), "{error}");
}

fn write(directory: &Path, files: &Files) {
    for (path, text) in files {
        super::write(&directory.join(path), text).unwrap();
    }
}

#[test]
fn another_flake_is_neither_outdated_nor_upgraded() {
    let directory = TempDir::new().unwrap();
    let mut files = version(UNSTAMPED);
    files.retain(|path, _| path == "modules/disk.nix" || path == "cluster.nix");
    files.insert("flake.nix".to_owned(), "{ outputs = _: { }; }".to_owned());
    write(directory.path(), &files);
    assert_eq!(outdated(directory.path()), None);
    let error = Upgrade::find(directory.path()).unwrap_err().to_string();
    assert!(
        error.contains("has no flake that `nico init` generated"),
        "{error}"
    );
}

#[test]
fn the_flake_is_found_from_above_and_below_and_keeps_links_and_permissions() {
    let temporary = TempDir::new().unwrap();
    let root = temporary.path().canonicalize().unwrap();
    let flake = root.join("clusters/home");
    fs::create_dir(root.join(".git")).unwrap();
    write(&flake, &version(UNSTAMPED));
    let (script, module) = (
        flake.join("modules/leave-cluster.sh"),
        flake.join("modules/k3s.nix"),
    );
    fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
    fs::rename(&module, root.join("shared.nix")).unwrap();
    symlink(root.join("shared.nix"), &module).unwrap();
    for start in [&root, &flake, &flake.join("modules")] {
        assert_eq!(Upgrade::find(start).unwrap().directory, flake);
    }
    assert!(outdated(&flake).is_some());

    Upgrade::find(&root).unwrap().apply().unwrap();
    assert_eq!(with_current_release(&read(&flake).unwrap()), current());
    assert_eq!(outdated(&flake), None);
    assert!(module.is_symlink());
    assert_eq!(
        script.metadata().unwrap().permissions().mode() & 0o777,
        0o755
    );

    write(&root.join("clusters/lab"), &current());
    let error = Upgrade::find(&root).unwrap_err().to_string();
    assert!(
        error.contains("several") && error.contains("clusters/lab"),
        "{error}"
    );

    fs::write(&script, b"# caf\xe9\n").unwrap();
    let error = Upgrade::find(&flake).unwrap_err().to_string();
    assert!(error.contains("leave-cluster.sh"), "{error}");
}

#[test]
fn an_encrypted_flake_loses_the_option_that_nixos_has_removed() {
    let (mut files, module) = (current(), include_str!("../encryption/module.nix"));
    files.insert("modules/encryption.nix".to_owned(), module.to_owned());
    let repaired = files.clone();
    let clevis = "  boot.initrd.clevisLuksAskpass";
    edit(
        &mut files,
        "modules/encryption.nix",
        clevis,
        &format!("  boot.initrd.systemd.enable = true;\n{clevis}"),
    );
    assert!(plan_of(&files).is_outdated);
    assert_eq!(upgraded(&files), repaired);
}

#[test]
fn an_upgrade_keeps_the_version_of_k0s() {
    let earlier = "k0s".parse::<Distribution>().unwrap().select(&VERSIONS[20]);
    let files = Files::from_iter(
        earlier
            .iter()
            .map(|(path, text)| (path.clone(), stamped(text, path, 21))),
    );
    let package = "modules/k0s/package.nix";
    assert_ne!(earlier[package], VERSIONS.last().unwrap()[package]);
    assert!(upgraded(&files)[package].starts_with(&earlier[package]));
}
