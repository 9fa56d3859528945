//! Tests the source metadata that a flake sees, using the real `git` and `nix`.

use std::process::Command;

use nico_api::names::{CommitId, StorePath};
use nico_git::Credentials;
use nico_process::Redactor;
use prometheus_client::registry::Registry;
use tempfile::TempDir;

use super::*;
use crate::git::Submodules;
use crate::git::tests::{Origin, git_is_missing, open, settings};
use crate::nix::tests::{nix_in, nix_is_missing};
use crate::nix::{Nix, Provenance, Tree};

/// A flake whose derivation depends on all of its source metadata.
const FLAKE: &str = r#"{ outputs = { self }: {
  nixosConfigurations.web.config.system.build.toplevel = derivation {
    name = "system"; system = "x86_64-linux"; builder = "/bin/sh";
    rev = if self ? rev then self.rev else throw "Refusing to build from a dirty Git tree!";
    isDirty = self ? dirtyRev || self ? dirtyShortRev;
    inherit (self) shortRev revCount lastModified lastModifiedDate narHash;
    sources = "${self}";
  };
}; }"#;

/// An operator's state directory and a Git repository.
struct Fixture {
    directory: TempDir,
    nix: Nix,
    origin: Origin,
}

impl Fixture {
    /// Returns `None` if `git` or `nix` is missing.
    fn new() -> Option<Self> {
        if git_is_missing() || nix_is_missing() {
            return None;
        }
        let directory = TempDir::new().unwrap();
        let origin = Origin::new();
        for path in ["flake.nix", "dir/flake.nix"] {
            fs::write(origin.0.path().join(path), FLAKE).unwrap();
        }
        std::os::unix::fs::symlink("flake.nix", origin.0.path().join("link")).unwrap();
        Some(Self {
            nix: nix_in(directory.path(), &mut Registry::default()),
            directory,
            origin,
        })
    }

    /// Evaluates a commit like a new operator with empty caches.
    async fn evaluate(&self, commit: &CommitId, subdirectory: &str, files: &[File]) -> StorePath {
        let operator = TempDir::new().unwrap();
        let mirrors = open(settings(operator.path()));
        let mirror = mirrors.get(&self.origin.url(), &Credentials::Anonymous);
        let export = mirror
            .unwrap()
            .export(commit, Submodules::Fetch)
            .await
            .unwrap();
        let all = Workspaces::open(operator.path().join("attempts")).unwrap();
        let workspace = all.create(export.path(), subdirectory, files.to_vec());
        let workspace = workspace.await.unwrap();
        let tree = Tree {
            root: &workspace.tree(),
            directory: subdirectory,
            entry: &workspace.path().join("entry"),
            provenance: &Provenance {
                digest: operator.path().display().to_string(),
                commit: commit.clone(),
                revisions: export.revisions(),
                repository: self.origin.url(),
                credentials: Credentials::Anonymous,
            },
        };
        let (web, others) = ("web".parse().unwrap(), std::collections::BTreeSet::new());
        self.nix
            .evaluate(&tree, &web, false, &others, &Redactor::default())
            .await
            .unwrap()
            .derivation
    }

    /// Evaluates a commit by letting `nix` fetch the repository directly.
    fn evaluate_with_git(&self, commit: &CommitId, subdirectory: &str) -> String {
        let repository = self.origin.url();
        let flake = format!("git+{repository}?ref=main&rev={commit}&dir={subdirectory}");
        let output = Command::new("nix")
            .args(["--extra-experimental-features", "nix-command flakes"])
            .args(["eval", "--raw", "--no-write-lock-file"])
            .arg(format!(
                "{flake}#nixosConfigurations.web.config.system.build.toplevel.drvPath"
            ))
            .env("HOME", self.directory.path())
            .env_remove("XDG_CACHE_HOME")
            .env_remove("XDG_CONFIG_HOME")
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }
}

#[tokio::test]
async fn a_commit_evaluates_to_the_same_system_as_with_a_direct_git_fetch() {
    let Some(fixture) = Fixture::new() else {
        return;
    };
    let commit = fixture.origin.commit_at("one", "2024-02-03T04:05:06Z");
    for subdirectory in ["", "dir"] {
        let expected = fixture.evaluate_with_git(&commit, subdirectory);
        for export in ["first", "second"] {
            let system = fixture.evaluate(&commit, subdirectory, &[]).await;
            assert_eq!(system.as_str(), expected, "{subdirectory:?}, {export}");
        }
    }
}

#[tokio::test]
async fn additional_files_do_not_change_the_revision_or_its_time() {
    let Some(fixture) = Fixture::new() else {
        return;
    };
    let flake = "{ outputs = { self }: {
      nixosConfigurations.web.config.system.build.toplevel = derivation {
        name = \"${self.shortRev}-${self.lastModifiedDate}-${builtins.readFile ./added}\";
        system = \"x86_64-linux\"; builder = \"/bin/sh\";
      };
    }; }";
    fs::write(fixture.origin.0.path().join("flake.nix"), flake).unwrap();
    let commit = fixture.origin.commit_at("one", "2024-02-03T04:05:06Z");
    let added = File {
        path: "added".to_owned(),
        content: b"secret".to_vec(),
    };
    let system = fixture.evaluate(&commit, "", &[added]).await;
    let expected = format!("-{}-20240203040506-secret.drv", commit.short());
    assert!(system.as_str().ends_with(&expected), "{system}");
}
