//! `.ci/crate-cache` with the real Cargo. Each build is in a new directory, as in CI.

use std::fs;

use tempfile::TempDir;

use crate::Project;

#[test]
fn only_intact_third_party_crates_are_reused_within_the_limit() {
    let cache = TempDir::new().unwrap();
    let compiles_dependency = |limit_mib: u32| {
        let (succeeded, output) =
            Project::new("itoa = '1'", "pub use itoa::Buffer;").run(&format!(
                r#"export NICO_CI_CACHE='{}' NICO_CI_CACHE_MIB={limit_mib}
            "$ROOT/.ci/crate-cache" restore target/debug
            [ -z "$(find . -name '*own*')" ]
            cargo build --message-format json | "$ROOT/.ci/crate-cache" save target/debug"#,
                cache.path().display()
            ));
        assert!(succeeded && output.contains("Compiling own"), "{output}");
        output.contains("Compiling itoa")
    };
    let archives = || Vec::from_iter(fs::read_dir(&cache).unwrap().map(|it| it.unwrap().path()));
    assert!(compiles_dependency(100));
    assert!(!compiles_dependency(100));

    let [archive] = archives().try_into().unwrap();
    let mut bytes = fs::read(&archive).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(archive, bytes).unwrap();
    assert!(compiles_dependency(100));

    assert!(!compiles_dependency(0));
    assert!(archives().is_empty());
}
