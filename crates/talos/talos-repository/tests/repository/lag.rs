//! Inputs of the cluster template that were changed and not rendered.

use crate::folder::{Folder, assert_has};

const TOML: &str = "[kubernetes.api]\naddr = '192.0.2.10'\n[dns]\ntoken = 'hunter2'\n\
                    [[nodes]]\nname = 'one'\naddress = '192.0.2.1'\ncontroller = true\ndisk = '/dev/sda'\n";

#[test]
fn an_input_that_says_something_else_is_a_warning() {
    for (name, text, expected) in [
        ("cluster.toml", TOML, None),
        (
            "cluster.toml",
            &TOML.replace("sda", "sdb").replace("true", "false"),
            Some("controller, disk of one"),
        ),
        (
            "cluster.toml",
            &TOML.replace("2.10", "2.1"),
            Some("the API address is 192.0.2.1. Run `nico bootstrap --until configure`"),
        ),
        ("cluster.toml", "token = hunter2", Some("cannot parse")),
        ("cluster.yaml", "cluster_api_addr: 192.0.2.10", None),
        (
            "cluster.yaml",
            "cluster_api_addr: 192.0.2.11",
            Some("the API address is 192.0.2.11"),
        ),
        ("cluster.yaml", "", None),
        (
            "nodes.yaml",
            "nodes: [{name: one, secureboot: false}]",
            None,
        ),
        (
            "nodes.yaml",
            "nodes: [{name: one, schematic_id: abc}]",
            Some("schematic_id of one"),
        ),
        (
            "nodes.yaml",
            "nodes: [{name: two}]",
            Some("it has the node two; it lacks the node one"),
        ),
    ] {
        let warnings = Folder::with_node("").write(name, text).read().warnings;
        assert_eq!(
            warnings.len(),
            expected.iter().len(),
            "{text}: {warnings:?}"
        );
        if let Some(expected) = expected {
            assert_has(&warnings[0], &[name, expected]);
        }
    }
}
