//! Tests with the real `nix`, each on a store of its own.

use nico_api::reason::ConfigurationReason;
use nico_runtime::category::{Categorized, Category};
use nico_runtime::causes::chain;
use tempfile::TempDir;

use super::super::tests::{Fixture, fixture, fixture_in, nix_is_missing};
use super::super::{NixError, ProgressSender};
use super::*;

/// Each output is a system of 3 MiB that refers to a library with the same name.
const FLAKE: &str = r#"{ outputs = { self }:
  let
    make = name: script: derivation {
      inherit name; system = "SYSTEM"; builder = "/bin/sh"; args = [ "-ec" script ];
    };
    system = name: {
      inherit name;
      value.config.system.build.toplevel = make "system-${name}" ''
        echo ${make "library-${name}" "echo >$out"} >$out
        /usr/bin/head -c 3M /dev/zero >>$out
      '';
    };
  in { nixosConfigurations = builtins.listToAttrs (map system [ "old" "deployed" "copying" "users" "shared" ]); };
}"#;

fn flake() -> String {
    FLAKE.replace("SYSTEM", &format!("{}-linux", std::env::consts::ARCH))
}

/// Builds an output as an attempt does, and returns the system and its root.
async fn build(fixture: &Fixture, output: &str) -> Result<(StorePath, PathBuf), NixError> {
    let derivation = fixture.evaluate(output).await?;
    let root = fixture.directory.path().join(output);
    let (redactor, progress) = (Redactor::default(), ProgressSender::default());
    let system = fixture.nix.build(&derivation, &root, &redactor, &progress);
    let (system, _) = system.await?;
    Ok((system, root))
}

/// Collects garbage, and returns the names of the systems and libraries that remain.
async fn collect(fixture: &Fixture, in_use: &[&StorePath], has_attempts: bool) -> String {
    let in_use = || InUse {
        systems: in_use.iter().copied().cloned().collect(),
        has_attempts,
    };
    fixture.nix.maintain_store(true, in_use).await.unwrap();
    let paths = fs::read_dir(fixture.directory.path().join("nix/store")).unwrap();
    let names = paths.filter_map(|it| {
        let name = it.unwrap().file_name().into_string().unwrap();
        let name = name.get(33..)?.to_owned();
        (name.contains('-') && !name.contains('.') && name != "nico-evaluation").then_some(name)
    });
    Vec::from_iter(names.collect::<BTreeSet<_>>()).join(" ")
}

#[tokio::test]
async fn a_collection_keeps_what_is_in_use_and_what_the_user_added() {
    if nix_is_missing() {
        return;
    }
    let mut fixture = fixture(&flake());
    let mut systems = HashMap::new();
    // The user has built this system before the operator needs it, and has no root for it.
    let users = fixture.evaluate("users").await.unwrap();
    fixture.nix_store(&["--realise", users.as_str()]).await;
    for output in ["old", "deployed", "copying", "users", "shared"] {
        let (system, root) = build(&fixture, output).await.unwrap();
        if output != "copying" {
            fs::remove_file(root).unwrap();
        }
        systems.insert(output, system);
    }
    // The user adds a path without a root that refers to one of the operator's.
    let note = format!(
        r#"builtins.toFile "note" (builtins.storePath {})"#,
        systems["shared"]
    );
    let mut command = fixture.nix.command("nix-instantiate");
    command.args(["--eval", "--read-write-mode", "--expr", &note]);
    run(command).await.unwrap();

    let remaining = collect(&fixture, &[], true).await;
    assert!(
        remaining.contains("system-old"),
        "its attempt may be running"
    );
    fixture.restart(|_| ());
    assert_eq!(
        collect(&fixture, &[&systems["deployed"]], false).await,
        "library-copying library-deployed library-shared library-users \
         system-copying system-deployed system-shared system-users"
    );
    let derivation = fixture.evaluate("old").await.unwrap();
    fixture
        .nix_store(&["--check-validity", derivation.as_str()])
        .await;

    // Once the cached evaluations are gone too, so are the derivations and the source.
    fs::remove_dir_all(fixture.directory.path().join("evaluations")).unwrap();
    assert_eq!(
        collect(&fixture, &[], false).await,
        "library-copying library-shared library-users system-copying system-shared system-users"
    );
    assert!(!fixture.nix.store.real(derivation.as_str()).await.exists());

    fixture.restart(|it| it.garbage_collection = GarbageCollection::Disabled);
    let before = collect(&fixture, &[], false).await;
    assert!(before.contains("system-users"), "{before}");
    fixture.restart(|it| it.garbage_collection = GarbageCollection::All);
    assert_eq!(
        collect(&fixture, &[&systems["users"]], false).await,
        "library-copying library-users system-copying system-users"
    );
}

#[tokio::test]
async fn a_path_that_comes_into_use_does_not_stop_a_collection() {
    if nix_is_missing() {
        return;
    }
    let fixture = fixture(&flake());
    let mut garbage = Vec::new();
    for output in ["old", "copying", "deployed"] {
        let (system, root) = build(&fixture, output).await.unwrap();
        if output != "copying" {
            fs::remove_file(root).unwrap();
        }
        let library = fixture
            .nix_store(&["--query", "--references", system.as_str()])
            .await;
        garbage.extend([system.to_string(), library]);
    }
    let store = &fixture.nix.store;
    assert_eq!(store.delete(garbage.clone()).await.unwrap(), 4);
    for path in garbage {
        let exists = store.real(&path).await.exists();
        assert_eq!(exists, path.ends_with("-copying"), "{path}");
    }
}

/// A small file system that is unmounted on drop.
struct Mount(PathBuf);

impl Drop for Mount {
    fn drop(&mut self) {
        let mut umount = std::process::Command::new("umount");
        umount.arg("--lazy").arg(&self.0).status().ok();
    }
}

#[tokio::test]
async fn a_full_store_is_named_and_blocks_the_work_until_a_collection_makes_room() {
    if nix_is_missing() {
        return;
    }
    let fixture = fixture_in(TempDir::new().unwrap(), &flake());
    let mount = Mount(fixture.directory.path().join("nix/store"));
    fs::create_dir_all(&mount.0).unwrap();
    let mut command = std::process::Command::new("mount");
    command.args(["-t", "tmpfs", "-o", "size=5m", "tmpfs"]);
    assert!(command.arg(&mount.0).status().unwrap().success());

    fs::remove_file(build(&fixture, "old").await.unwrap().1).unwrap();
    let error = build(&fixture, "deployed").await.unwrap_err();
    assert!(error.is_local());
    let nix = &fixture.nix;
    let full = nix.disk_full("work", &chain(&error)).await.unwrap();
    assert_eq!(full.reason(), ConfigurationReason::OperatorDiskFull);
    assert_eq!(full.category(), Category::Waiting);
    let host = fs::read_to_string("/proc/sys/kernel/hostname").unwrap();
    let place = format!("Nix store, {} on host {}", mount.0.display(), host.trim());
    assert!(full.to_string().contains(&place), "{full}");
    assert!(nix.check_room("work").is_err());
    assert!(nix.check_room("other work").is_ok());

    let due = tokio::time::timeout(Duration::from_secs(30), nix.next_store_maintenance());
    assert_eq!(due.await, Ok(true));
    collect(&fixture, &[], false).await;
    nix.check_room("work").unwrap();
    build(&fixture, "deployed").await.unwrap();
}

#[test]
fn the_store_setting_gives_the_root_directory() {
    for (store, root) in [
        ("auto", "/"),
        ("daemon", "/"),
        ("unix:///run/socket", "/"),
        ("/home/a/store", "/home/a/store"),
        ("local?read-only=false&root=/a", "/a"),
        ("local:///a?read-only=false", "/a"),
    ] {
        assert_eq!(root_of(store), Path::new(root), "{store}");
    }
}
