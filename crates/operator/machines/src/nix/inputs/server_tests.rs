//! Tests private inputs with the real `nix` and servers that require a password.

use std::collections::BTreeSet;
use std::fs;
use std::time::SystemTime;

use nico_api::names::StorePath;
use nico_git_server::GitServer;
use nico_runtime::category::{Categorized, Category};
use prometheus_client::registry::Registry;
use tempfile::TempDir;

use super::super::sources::{Tree, set_time};
use super::super::tests::{nix_in, nix_is_missing};
use super::*;
use crate::git::tests::{Origin, git_is_missing};

const LOGIN: (&str, &str) = ("x-access-token", "t0ken-of-the-server");

/// Evaluates a flake from `server` that has a private input on the server `input`.
async fn evaluate(server: &GitServer, input: &GitServer) -> Result<StorePath, NixError> {
    let directory = TempDir::new().unwrap();
    let nix = nix_in(directory.path(), &mut Registry::default());
    let root = directory.path().join("tree");
    fs::create_dir(&root).unwrap();
    let flake = format!(
        r#"{{
          inputs.private = {{ url = "git+{}?ref=main"; flake = false; }};
          outputs = {{ self, private }}: {{
            nixosConfigurations.web.config.system.build.toplevel = derivation {{
              name = "system-${{builtins.readFile "${{private}}/dir/file"}}";
              system = "x86_64-linux"; builder = "/bin/sh";
            }};
          }};
        }}"#,
        input.url(".git")
    );
    fs::write(root.join("flake.nix"), flake).unwrap();
    set_time(&root, SystemTime::now()).unwrap();
    let provenance = Provenance {
        digest: "tree".to_owned(),
        commit: "a1".repeat(20).parse().unwrap(),
        revisions: None,
        repository: server.url("clusters.git").parse().unwrap(),
        credentials: Credentials::Token(LOGIN.1.to_owned()),
    };
    let tree = Tree {
        root: &root,
        directory: "",
        entry: &directory.path().join("entry"),
        provenance: &provenance,
    };
    let (web, others) = ("web".parse().unwrap(), BTreeSet::new());
    let redactor = Redactor::default();
    let evaluated = nix.evaluate(&tree, &web, false, &others, &redactor).await;
    evaluated.map(|it| it.derivation)
}

#[tokio::test]
async fn credentials_are_used_only_for_inputs_on_the_same_server() {
    if git_is_missing() || nix_is_missing() {
        return;
    }
    let origin = Origin::new();
    let start = || GitServer::start(origin.0.path(), Some(LOGIN));
    let (own, other) = (start().await.unwrap(), start().await.unwrap());

    let system = evaluate(&own, &own).await.unwrap();
    assert!(system.as_str().ends_with("-system-one.drv"), "{system}");

    // The other server would accept the token, but must never receive it.
    let error = evaluate(&own, &other).await.unwrap_err();
    assert_eq!(other.lookups(), 0);
    assert_eq!(error.category(), Category::Waiting);
    let message = error.to_string();
    assert!(message.contains("credentialsRef"), "{message}");
    let named = other.url("");
    assert!(message.contains(named.trim_end_matches('/')), "{message}");
    assert!(!message.contains(LOGIN.1), "{message}");
}
