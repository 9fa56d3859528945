//! Checks that no kubeconfig from a Secret or from a host bypasses `CheckedKubeconfig`.

use std::fs;
use std::path::PathBuf;

use crate::imports::{crates, source_files};

/// The files that may make a client from a kubeconfig themselves.
const ALLOWED: &[&str] = &[
    "runtime/src/kubeconfig.rs",
    // The user's own files.
    "cli/src/connection.rs",
    "cli/src/connection/local.rs",
    "cli/src/server/moving/kubeconfigs.rs",
    // The server's own credentials.
    "server/src/start.rs",
];

#[test]
fn only_a_checked_or_local_kubeconfig_becomes_a_client() {
    let crates = crates();
    let is_product = |directory: &&PathBuf| !directory.with_file_name("").ends_with("dev");
    let products = crates.values().filter(is_product);
    let mut found = vec![];
    for file in products.flat_map(|directory| source_files(&directory.join("src"))) {
        let text = fs::read_to_string(&file).expect("the file is readable");
        let code = text.split("#[cfg(test)]\nmod tests {").next();
        if code.is_some_and(|code| code.contains("from_custom_kubeconfig")) {
            assert!(
                ALLOWED.iter().any(|allowed| file.ends_with(allowed)),
                "{} has to use nico_runtime::kubeconfig::CheckedKubeconfig",
                file.display()
            );
            found.push(file);
        }
    }
    assert_eq!(found.len(), ALLOWED.len(), "{found:?}");
}
