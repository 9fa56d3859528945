//! Tests with the real `nix`, using flakes that do not need nixpkgs.

mod caching;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};

use nico_api::names::FlakeAttribute;
use nico_api::reason::ConfigurationReason;
use nico_git::Credentials;
use nico_process::Redactor;
use nico_runtime::category::{Categorized, Category};
use prometheus_client::registry::Registry;
use tempfile::TempDir;

use super::*;
use crate::metrics::configurations::ConfigurationMetrics;

/// Returns whether `nix` is missing or unusable, and if so reports the test as skipped.
pub(crate) fn nix_is_missing() -> bool {
    let has_nix = Command::new("nix").arg("--version").output().is_ok();
    let may_build = rustix::process::geteuid().is_root();
    if !(has_nix && may_build) {
        nico_requirements::skip("this test needs nix in PATH, and root to build");
    }
    !(has_nix && may_build)
}

pub(super) struct Fixture {
    pub(super) directory: TempDir,
    pub(super) nix: Nix,
    registry: Registry,
}

pub(super) fn fixture(flake: &str) -> Fixture {
    fixture_in(TempDir::new().unwrap(), flake)
}

pub(super) fn fixture_in(directory: TempDir, flake: &str) -> Fixture {
    let mut registry = Registry::default();
    let nix = nix_in(directory.path(), &mut registry);
    let tree = directory.path().join("a tree");
    std::fs::create_dir_all(tree.join("below")).unwrap();
    std::fs::write(tree.join("below/flake.nix"), flake).unwrap();
    set_time(&tree, SystemTime::now()).unwrap();
    Fixture {
        registry,
        nix,
        directory,
    }
}

/// Returns a [`Nix`] whose home and store are in `directory`.
pub(crate) fn nix_in(directory: &Path, registry: &mut Registry) -> Nix {
    let configuration = directory.join(".config/nix");
    std::fs::create_dir_all(&configuration).unwrap();
    std::fs::write(
        configuration.join("nix.conf"),
        format!(
            // Use a private store, so that the system's store is untouched. Nix builds in such a
            // store only with the sandbox, which needs access to a shell.
            "store = local?root={}\nsandbox-paths = /bin /usr /lib /lib64\n\
             build-users-group =\nsubstitute = false\n",
            directory.display()
        ),
    )
    .unwrap();
    let settings = Settings {
        home: directory.to_owned(),
        work: directory.to_owned(),
        evaluations: 1,
        installations: 1,
        garbage_collection: GarbageCollection::Own,
        builds: 1,
        copies: 1,
        evaluate_memory: 4 << 30,
        evaluate_timeout: Duration::from_secs(120),
        build_timeout: Duration::from_secs(120),
        copy_timeout: Duration::from_secs(120),
        installer: PathBuf::from("nixos-anywhere"),
        installer_package: String::new(),
        install_timeout: Duration::from_secs(120),
        substitute_on_destination: false,
    };
    Nix::new(settings, ConfigurationMetrics::register(registry))
}

impl Fixture {
    /// Replaces the [`Nix`] as a restart of the operator does.
    pub(super) fn restart(&mut self, change: impl FnOnce(&mut Settings)) {
        let mut settings = Settings::clone(&self.nix.settings);
        change(&mut settings);
        self.registry = Registry::default();
        self.nix = Nix::new(settings, ConfigurationMetrics::register(&mut self.registry));
    }

    /// Runs `nix-store` on the fixture's store, as a user would.
    pub(super) async fn nix_store(&self, arguments: &[&str]) -> String {
        let mut command = self.nix.command("nix-store");
        let output = command.args(arguments).output().await.unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    fn tree(&self) -> PathBuf {
        self.directory.path().join("a tree")
    }

    /// Reads a file from the fixture's store.
    fn read(&self, path: &nico_api::names::StorePath) -> String {
        let root = self.directory.path();
        std::fs::read_to_string(root.join(&path.as_str()[1..])).unwrap()
    }

    /// Returns the number of evaluation processes so far.
    fn evaluations(&self) -> u64 {
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &self.registry).unwrap();
        text.lines()
            .filter(|line| line.starts_with("nio_nixos_builds_total{build_type=\"evaluate\""))
            .filter_map(|line| line.rsplit_once(' ')?.1.parse::<u64>().ok())
            .sum()
    }

    pub(super) async fn evaluate(
        &self,
        attribute: &str,
    ) -> Result<nico_api::names::StorePath, NixError> {
        self.evaluate_with(attribute, &[]).await
    }

    /// Evaluates an output, with `others` as the expected outputs.
    async fn evaluate_with(
        &self,
        attribute: &str,
        others: &[&str],
    ) -> Result<nico_api::names::StorePath, NixError> {
        Ok(self.request(attribute, false, others).await?.derivation)
    }

    async fn request(
        &self,
        attribute: &str,
        disk_layout: bool,
        others: &[&str],
    ) -> Result<Evaluated, NixError> {
        let attribute: FlakeAttribute = attribute.parse().unwrap();
        let tree = Tree {
            root: &self.tree(),
            directory: "below",
            entry: &self.directory.path().join("entry"),
            provenance: &Provenance {
                digest: "tree".to_owned(),
                commit: "a1".repeat(20).parse().unwrap(),
                revisions: None,
                repository: "https://git.example/a".parse().unwrap(),
                credentials: Credentials::Anonymous,
            },
        };
        let mut secret = Redactor::default();
        secret.add("hunter22");
        let others = others.iter().map(|name| name.parse().unwrap()).collect();
        self.nix
            .evaluate(&tree, &attribute, disk_layout, &others, &secret)
            .await
    }

    /// Waits for an evaluation process and kills it like the OOM killer.
    async fn kill_the_evaluation(&self) {
        let ours = self.directory.path().to_string_lossy().into_owned();
        let evaluates = |process: &PathBuf| {
            let command = std::fs::read(process.join("cmdline")).unwrap_or_default();
            let command = String::from_utf8_lossy(&command);
            command.contains(&ours) && command.contains("--apply")
        };
        let deadline = tokio::time::Instant::now() + Duration::from_secs(60);
        while tokio::time::Instant::now() < deadline {
            let mut processes = std::fs::read_dir("/proc")
                .unwrap()
                .flatten()
                .map(|it| it.path());
            if let Some(process) = processes.find(evaluates) {
                let id = process.file_name().unwrap().to_string_lossy();
                let id = rustix::process::Pid::from_raw(id.parse().unwrap()).unwrap();
                rustix::process::kill_process(id, rustix::process::Signal::KILL).unwrap();
                return;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        panic!("no evaluation was started");
    }
}

/// Returns a flake whose output `web.example` is built by `script`.
fn flake(script: &str) -> String {
    format!(
        r#"{{ outputs = {{ self }}: {{
             nixosConfigurations."web.example".config.system.build.toplevel = derivation {{
               name = "system"; system = builtins.currentSystem or "x86_64-linux";
               builder = "/bin/sh"; args = [ "-c" "{script}" ];
             }};
           }}; }}"#
    )
}

#[tokio::test]
async fn an_output_is_evaluated_and_built_and_kept_while_its_root_exists() {
    if nix_is_missing() {
        return;
    }
    let fixture = fixture(&flake("echo system > $out"));
    let derivation = fixture.evaluate("web.example").await.unwrap();
    assert!(derivation.as_str().ends_with("-system.drv"), "{derivation}");
    let root = fixture.directory.path().join("root");
    let redactor = Redactor::default();
    let (system, log) = fixture
        .nix
        .build(
            &derivation,
            &root,
            &redactor,
            &super::ProgressSender::default(),
        )
        .await
        .unwrap();
    assert_eq!(fixture.read(&system), "system\n");
    assert!(log.unwrap().contains("-system.drv'..."));
    assert_eq!(
        std::fs::read_link(&root).unwrap(),
        Path::new(system.as_str())
    );
}

#[tokio::test]
async fn a_flake_error_is_invalid_input_and_is_redacted() {
    if nix_is_missing() {
        return;
    }
    let fixture = fixture("{ outputs = { self }: throw \"it is hunter22\"; }");
    let error = fixture.evaluate("web").await.unwrap_err();
    assert_eq!(error.category(), Category::InvalidInput);
    assert!(error.to_string().contains("it is [redacted]"), "{error}");
}

#[tokio::test]
async fn a_missing_output_is_invalid_input() {
    if nix_is_missing() {
        return;
    }
    let fixture = fixture(&flake("echo > $out"));
    let error = fixture.evaluate("absent").await.unwrap_err();
    assert_eq!(error.category(), Category::InvalidInput);
    let expected = "does not provide attribute 'nixosConfigurations.absent'";
    assert!(error.to_string().contains(expected), "{error}");
}

#[tokio::test]
async fn a_disk_layout_is_evaluated_with_its_system_and_only_on_request() {
    if nix_is_missing() {
        return;
    }
    let fixture = fixture(
        r#"{ outputs = { self }:
          let
            named = name: derivation { inherit name; system = "x86_64-linux"; builder = "/bin/sh"; };
            system = build: { config.system.build = { toplevel = named "system"; } // build; };
          in { nixosConfigurations = {
            good = system { diskoScript = named "disko"; };
            none = system { };
            broken = system { diskoScript = throw "no disks"; };
            invalid = system { toplevel = throw "no system"; };
          }; };
        }"#,
    );
    let good = fixture.request("good", true, &[]).await.unwrap();
    assert!(good.disk_layout.unwrap().as_str().ends_with("-disko.drv"));
    assert_eq!(fixture.evaluations(), 1);
    for (output, reason, words) in [
        (
            "none",
            ConfigurationReason::DiskLayoutInvalid,
            "disko.devices",
        ),
        ("broken", ConfigurationReason::DiskLayoutInvalid, "no disks"),
        (
            "invalid",
            ConfigurationReason::EvaluationFailed,
            "no system",
        ),
    ] {
        let error = fixture.request(output, true, &[]).await.unwrap_err();
        assert_eq!(error.reason(), reason, "{error}");
        assert_eq!(error.category(), Category::InvalidInput);
        assert!(error.to_string().contains(words), "{error}");
    }
    fixture.evaluate("broken").await.unwrap();
}

#[tokio::test]
async fn a_failed_build_reports_its_log() {
    if nix_is_missing() {
        return;
    }
    let unique = std::process::id();
    let fixture = fixture(&flake(&format!("echo no such thing {unique} >&2; exit 1")));
    let derivation = fixture.evaluate("web.example").await.unwrap();
    let root = fixture.directory.path().join("root");
    let redactor = Redactor::default();
    let error = fixture
        .nix
        .build(
            &derivation,
            &root,
            &redactor,
            &super::ProgressSender::default(),
        )
        .await
        .unwrap_err();
    assert_eq!(error.category(), Category::InvalidInput);
    assert!(error.to_string().contains("no such thing"), "{error}");
    assert!(!root.exists());
}

/// A flake with several outputs, one of which fails to evaluate.
const SEVERAL: &str = r#"{ outputs = { self }:
  let
    system = name: { config.system.build.toplevel = derivation {
      name = "system-${name}"; system = "x86_64-linux"; builder = "/bin/sh";
    }; };
  in { nixosConfigurations = {
    a = system "a"; b = system "b"; "c.d" = system "c"; e = system "e"; bad = throw "no";
  }; };
}"#;

#[tokio::test]
async fn outputs_of_one_tree_are_evaluated_together_and_once() {
    if nix_is_missing() {
        return;
    }
    let fixture = fixture(SEVERAL);
    let names = ["a", "b", "c.d", "e"];
    let all = futures::future::join_all(names.map(|name| fixture.evaluate(name))).await;
    for (name, derivation) in names.iter().zip(all) {
        let end = format!("-system-{}.drv", &name[..1]);
        let derivation = derivation.unwrap();
        assert!(derivation.as_str().ends_with(&end), "{name}: {derivation}");
    }
    let processes = fixture.evaluations();
    assert!(
        processes <= 2,
        "one process for the first output, and one for the rest"
    );
    fixture.evaluate("b").await.unwrap();
    let after = fixture.evaluations();
    assert_eq!(after, processes, "results are cached");

    // An error in one output does not affect the others.
    let (bad, good) = tokio::join!(fixture.evaluate("bad"), fixture.evaluate("a"));
    assert_eq!(bad.unwrap_err().category(), Category::InvalidInput);
    assert!(good.is_ok());
}

#[tokio::test]
async fn expected_outputs_are_evaluated_with_the_first_request() {
    if nix_is_missing() {
        return;
    }
    let fixture = fixture(SEVERAL);
    fixture.evaluate_with("a", &["b", "c.d"]).await.unwrap();
    assert_eq!(fixture.evaluations(), 1);
    fixture.evaluate_with("b", &["a", "c.d"]).await.unwrap();
    fixture.evaluate_with("c.d", &["a", "b"]).await.unwrap();
    assert_eq!(fixture.evaluations(), 1);
    // A broken expected output costs one extra evaluation.
    fixture.evaluate_with("e", &["bad"]).await.unwrap();
    assert_eq!(fixture.evaluations(), 3);
    let bad = fixture.evaluate_with("bad", &["e"]).await.unwrap_err();
    assert!(bad.to_string().contains("no"), "{bad}");
}

#[tokio::test]
async fn exceeding_the_memory_limit_has_its_own_error() {
    if nix_is_missing() {
        return;
    }
    let mut small = fixture(SEVERAL);
    small.restart(|it| it.evaluate_memory = 400 << 20);
    small.evaluate_with("a", &["b"]).await.unwrap();

    let hungry = "{ outputs = { self }: { nixosConfigurations.web.config.system.build.toplevel.drvPath = \
        builtins.concatStringsSep \"\" (builtins.genList (x: \"${toString x} of many\") 30000000); }; }";
    let mut fixture = fixture(hungry);
    fixture.restart(|it| it.evaluate_memory = 400 << 20);
    let error = fixture.evaluate("web").await.unwrap_err();
    assert!(
        matches!(error, NixError::EvaluationMemory { .. }),
        "{error}"
    );
    assert_eq!(error.category(), Category::InvalidInput);
    let message = error.to_string();
    assert!(message.contains("400 MiB (NIO_EVAL_MEMORY"), "{message}");
}

#[tokio::test]
async fn a_killed_evaluation_is_transient_and_mentions_the_memory_limit() {
    if nix_is_missing() {
        return;
    }
    let endless = "{ outputs = { self }: { nixosConfigurations.web.config.system.build.toplevel.drvPath = \
        let many = builtins.genList (x: x) 100000; sum = builtins.foldl' (a: b: a + b) 0; \
        in toString (sum (map (_: sum many) many)); }; }";
    let mut fixture = fixture(endless);
    fixture.restart(|it| it.evaluate_memory = 400 << 20);
    let (evaluated, ()) = tokio::join!(fixture.evaluate("web"), fixture.kill_the_evaluation());
    let error = evaluated.unwrap_err();
    assert!(
        matches!(error, NixError::EvaluationKilled { .. }),
        "{error}"
    );
    assert_eq!(error.category(), Category::Transient);
    let message = error.to_string();
    assert!(message.contains("400 MiB"), "{message}");
    assert!(message.contains("NIO_EVAL_MEMORY"), "{message}");
}

#[test]
fn the_default_installer_comes_from_the_nixpkgs_of_the_lock_file() {
    let lock: serde_json::Value = include_str!("../../../../../flake.lock").parse().unwrap();
    let revision = lock["nodes"]["nixpkgs"]["locked"]["rev"].as_str().unwrap();
    assert_eq!(
        crate::configuration::Settings::default().installer_package,
        format!("github:NixOS/nixpkgs/{revision}#nixos-anywhere")
    );
}
