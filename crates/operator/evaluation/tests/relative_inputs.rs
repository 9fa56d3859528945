//! Tests the cache with a version of Nix that cannot archive a flake with relative inputs.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use nico_evaluation::{Environment, Evaluator, Flake, Request, Settings};
use nico_process::Command;

const FLAKE: &str = r#"{
  inputs.near = { url = "path:./near"; flake = false; };
  inputs.far = { url = "path:FAR"; flake = false; };
  outputs = { self, near, far }: {
    nixosConfigurations.web.config.system.build.toplevel = derivation {
      name = builtins.readFile "${near}/name" + builtins.readFile "${far}/name";
      system = "x86_64-linux";
      builder = "/bin/sh";
    };
  };
}"#;

/// The real Nix with a private store, except that `nix flake archive` fails.
struct CannotArchive {
    home: PathBuf,
    evaluations: AtomicUsize,
}

impl Environment for CannotArchive {
    fn command(&self, program: &str) -> Command {
        let script = r#"case "$*" in *" flake archive "*) exit 1 ;; esac; exec "$0" "$@""#;
        let store = format!("store = {}/store", self.home.display());
        let mut command = Command::new("sh");
        command.args(["-c", script, program]);
        command.env("HOME", &self.home).env("NIX_CONFIG", store);
        command
    }

    fn evaluated(&self, _: bool, _: Duration) {
        self.evaluations.fetch_add(1, Ordering::Relaxed);
    }
}

#[tokio::test]
async fn a_restart_evaluates_again_only_if_an_input_has_changed() {
    if std::process::Command::new("nix").output().is_err() {
        return nico_requirements::skip("this test needs nix in PATH");
    }
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    fs::create_dir_all(path("flake/near")).unwrap();
    fs::create_dir(path("far")).unwrap();
    fs::write(path("flake/near/name"), "near-").unwrap();
    let text = FLAKE.replace("FAR", path("far").to_str().unwrap());
    fs::write(path("flake/flake.nix"), text).unwrap();
    let url = format!("path:{}", path("flake").display());

    for (change, name, evaluations) in [(true, "one", 1), (false, "one", 0), (true, "two", 1)] {
        if change {
            fs::write(path("far/name"), name).unwrap();
        }
        let environment = Arc::new(CannotArchive {
            home: directory.path().to_owned(),
            evaluations: AtomicUsize::new(0),
        });
        let evaluator = Evaluator::new(Settings {
            cores: 1,
            limits: None,
            cache: Some(path("cache")),
            environment: environment.clone(),
        });
        let flake = Flake::new(&url, "_: _: null");
        let result = evaluator.evaluate(&flake, Request::new("web")).await;
        let derivation = result.unwrap().derivation;
        assert!(derivation.ends_with(&format!("-near-{name}.drv")));
        assert_eq!(environment.evaluations.load(Ordering::Relaxed), evaluations);
    }
}
