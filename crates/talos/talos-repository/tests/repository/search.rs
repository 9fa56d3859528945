//! The search for the file that declares the cluster.

use std::fs;

use nico_talos_repository::Tool;

use crate::folder::{Folder, assert_has};

#[test]
fn the_cluster_is_found_from_anywhere_in_the_repository() {
    for place in [
        "talos",
        "kubernetes/bootstrap/talos",
        "clusters/main/talos",
        "talos/main",
    ] {
        let folder = Folder::with_node("");
        fs::rename(folder.path("talos"), folder.path("moved")).unwrap();
        fs::create_dir_all(folder.path(place)).unwrap();
        fs::rename(folder.path("moved"), folder.path(place)).unwrap();
        folder
            .write("apps/web/a", "")
            .write("template/config/talos/talconfig.yaml", "");
        for start in ["", "apps/web", place, &format!("{place}/talconfig.yaml")] {
            let repository = folder.read_from(start).unwrap();
            assert_eq!(repository.root, folder.path(""));
            assert_eq!(
                repository.nodes[0].origin.to_string(),
                format!("{place}/talconfig.yaml:6")
            );
        }
    }
}

#[test]
fn a_copy_without_git_has_the_same_root() {
    let folder = Folder::with_node("");
    fs::remove_dir(folder.path(".git")).unwrap();
    folder.write("talos/patches/a", "").write("elsewhere/a", "");
    assert_eq!(folder.read_from("talos").unwrap().root, folder.path(""));
    folder.write(".sops.yaml", "");
    for start in ["talos/patches", "elsewhere"] {
        assert_eq!(folder.read_from(start).unwrap().root, folder.path(""));
    }
}

#[test]
fn outside_of_a_repository_only_the_folder_and_its_talos_count() {
    for (place, start, is_found) in [
        ("", "", true),
        ("talos", "", true),
        ("talos/main", "", true),
        ("x/talos", "", false),
        ("tmp/x/talos", "", false),
        ("kubernetes/main/bootstrap/talos", "", false),
        ("talos", "elsewhere", false),
        ("", "elsewhere", false),
    ] {
        let folder = Folder::new();
        fs::remove_dir(folder.path(".git")).unwrap();
        fs::create_dir(folder.path("elsewhere")).unwrap();
        folder.write(&format!("./{place}/talconfig.yaml"), "");
        let expected = if is_found {
            "the file is empty"
        } else {
            "cannot find talconfig.yaml"
        };
        assert_has(&folder.read_from(start).unwrap_err(), &[expected]);
    }
}

#[test]
fn another_repository_within_this_one_does_not_count() {
    // A submodule has a file `.git`, a clone a folder.
    for (git, place) in [
        ("other/.git/HEAD", "other/talos"),
        ("vendor/other/.git", "vendor/other/talos"),
        ("talos/other/.git", "talos/other"),
    ] {
        let folder = Folder::new();
        folder.write(&format!("{place}/talconfig.yaml"), "");
        assert_has(&folder.error(), &["the file is empty"]);
        folder.write(git, "");
        assert_has(&folder.error(), &["cannot find talconfig.yaml"]);
        assert_has(
            &folder.read_from(place).unwrap_err(),
            &["the file is empty"],
        );
    }
}

#[test]
fn of_two_clusters_one_must_be_named() {
    let folder = Folder::with_node("");
    folder.write("talos/topf.yaml", "");
    assert_has(
        &folder.error(),
        &["talos/talconfig.yaml, talos/topf.yaml", "--repository"],
    );
    assert_eq!(
        folder.read_from("talos/talconfig.yaml").unwrap().tool(),
        Tool::Talhelper
    );
}

#[test]
fn the_search_ends_at_the_top_of_the_repository() {
    let folder = Folder::with_node("");
    folder.write("other/.git/HEAD", "");
    assert_has(
        &folder.read_from("other").unwrap_err(),
        &["cannot find", "--rendered DIR"],
    );
    assert_has(
        &folder.read_from("typo").unwrap_err(),
        &["cannot read", "typo"],
    );
}

#[test]
fn the_own_talosconfig_is_the_nearest() {
    let folder = Folder::with_node("");
    let repository = folder.read();
    assert_eq!(repository.talosconfig(), None);
    for name in [
        "talosconfig",
        "talos/talosconfig",
        "talos/clusterconfig/talosconfig",
    ] {
        assert_eq!(
            Some(folder.write(name, "").path(name)),
            repository.talosconfig()
        );
    }
}

#[test]
fn a_talosconfig_is_written_where_it_is_found_again() {
    let usual = "talos/clusterconfig/talosconfig";
    for (value, expected) in [
        ("{{config_root}}/talos/admin", "talos/admin"),
        ("{{ config_root }}/talosconfig", "talosconfig"),
        ("./talos/talosconfig", "talos/talosconfig"),
        ("{{config_root}}/other-cluster/talosconfig", usual),
        ("{{config_root}}/../talosconfig", usual),
        ("{{env.HOME}}/talosconfig", usual),
        ("/talosconfig", usual),
        ("", usual),
    ] {
        let folder = Folder::with_node("");
        folder.write("talosconfig", "");
        folder.write(".mise.toml", format!("[env]\nTALOSCONFIG = '{value}'"));
        let repository = folder.read();
        assert_eq!(repository.talosconfig_path(), folder.path(expected));
        folder.write(expected, "");
        assert_eq!(repository.talosconfig(), Some(folder.path(expected)));
    }
}
