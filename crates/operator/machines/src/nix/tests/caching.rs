//! Tests that evaluations are reused after a restart, but only if they are still right.

use std::fs;

use super::{SEVERAL, fixture, nix_is_missing};

#[tokio::test]
async fn a_restart_evaluates_nothing_unless_the_cache_or_the_store_lost_the_result() {
    if nix_is_missing() {
        return;
    }
    let mut fixture = fixture(SEVERAL);
    let first = fixture.evaluate("a").await.unwrap();
    let cache = fixture.directory.path().join("evaluations");
    let mut files = fs::read_dir(cache).unwrap().map(|it| it.unwrap().path());
    let result = files.find(|it| it.extension().is_some()).unwrap();

    fixture.nix_store(&["--gc"]).await;
    fixture.restart(|_| ());
    assert_eq!(fixture.evaluate("a").await.unwrap(), first);
    assert_eq!(fixture.evaluations(), 0);

    let content = fs::read(&result).unwrap();
    fs::write(&result, &content[..content.len() / 2]).unwrap();
    fixture.restart(|_| ());
    assert_eq!(fixture.evaluate("a").await.unwrap(), first);
    assert_eq!(fixture.evaluations(), 1, "a torn file is ignored");

    fs::remove_file(result.with_extension("")).unwrap();
    fixture.nix_store(&["--gc"]).await;
    fixture.restart(|_| ());
    assert_eq!(fixture.evaluate("a").await.unwrap(), first);
    assert_eq!(fixture.evaluations(), 1, "the derivation was collected");
    assert!(fixture.read(&first).starts_with("Derive("));
}

#[tokio::test]
async fn a_change_to_an_unlocked_input_is_evaluated() {
    if nix_is_missing() {
        return;
    }
    let input = tempfile::tempdir().unwrap();
    let mut fixture = fixture(&format!(
        r#"{{
          inputs.name = {{ url = "path:{}"; flake = false; }};
          outputs = {{ self, name }}: {{
            nixosConfigurations.web.config.system.build.toplevel = derivation {{
              name = builtins.readFile "${{name}}/name"; system = "x86_64-linux"; builder = "/bin/sh";
            }};
          }};
        }}"#,
        input.path().display()
    ));
    // A failure to resolve the input must not turn the cache off.
    fs::remove_dir(input.path()).unwrap();
    fixture.evaluate("web").await.unwrap_err();
    fs::create_dir(input.path()).unwrap();
    fs::write(input.path().join("name"), "zero").unwrap();
    fixture.evaluate("web").await.unwrap();
    for (name, evaluations) in [("zero", 0), ("one", 1), ("one", 0)] {
        fs::write(input.path().join("name"), name).unwrap();
        fixture.restart(|_| ());
        let derivation = fixture.evaluate("web").await.unwrap();
        assert!(derivation.as_str().ends_with(&format!("-{name}.drv")));
        assert_eq!(fixture.evaluations(), evaluations, "{name}");
    }
}
