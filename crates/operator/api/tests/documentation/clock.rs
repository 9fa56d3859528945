//! Checks that the controllers read the time from the clock that tests can advance.

use std::fs;

use crate::imports::{crates, source_files};

const CONTROLLERS: &[&str] = &[
    "backups",
    "cluster-plan",
    "clusters",
    "machines",
    "netboot",
    "notifications",
    "power",
    "sync",
];

#[test]
fn no_controller_reads_the_date_from_the_system() {
    let crates = crates();
    let sources = |name: &&str| source_files(&crates[*name].join("src"));
    for file in CONTROLLERS.iter().flat_map(sources) {
        let text = fs::read_to_string(&file).expect("the file is readable");
        let code = text
            .split("#[cfg(test)]\nmod tests {")
            .next()
            .unwrap_or_default();
        assert!(
            !code.contains("Timestamp::now") && !code.contains("Zoned::now"),
            "{} has to use nico_clock::now",
            file.display()
        );
    }
}
