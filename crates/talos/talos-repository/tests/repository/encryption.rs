//! Encryption for the recipients of a repository.

use std::fs::File;
use std::io::Write as _;

use nico_talos_repository::Repository;

use crate::folder::{Folder, assert_has, data, installed, plain_secrets, recipient};

/// A repository whose secrets are plain, with this `.sops.yaml`.
fn with_rules(rules: &str) -> Folder {
    let folder = Folder::with_node("");
    std::fs::remove_file(folder.path("talos/talsecret.sops.yaml")).unwrap();
    let rules = rules.replace("CLASSIC", &recipient("classic.key"));
    let rules = rules.replace("QUANTUM", &recipient("post-quantum.key"));
    folder.write("talos/talsecret.yaml", plain_secrets());
    folder.write(".sops.yaml", format!("creation_rules: [{rules}]"));
    folder
}

#[test]
fn each_of_mixed_recipients_can_open_the_file() {
    let folder = with_rules(
        r"{path_regex: kubernetes/, age: none}, {path_regex: 'talos/.*\.sops\.ya?ml', age: 'CLASSIC, QUANTUM, ssh-ed25519 A'}",
    );
    let encryption = folder.read().encryption().unwrap();
    assert_eq!(
        (&*encryption.source, encryption.recipients.len()),
        (".sops.yaml", 2)
    );
    assert_eq!(encryption.left_out, ["ssh-ed25519 A"]);
    let snapshot = "etcd".repeat(20_000);
    let mut writer = encryption
        .encrypt(File::create(folder.path("snapshot.age")).unwrap())
        .unwrap();
    writer.write_all(snapshot.as_bytes()).unwrap();
    writer.finish().unwrap();

    let encrypted = std::fs::read(folder.path("snapshot.age")).unwrap();
    let key: age::pq::Identity = data("post-quantum.key").trim().parse().unwrap();
    assert!(age::decrypt(&key, &encrypted).unwrap() == snapshot.as_bytes());
    if installed("age") {
        for key in ["classic.key", "post-quantum.key"] {
            assert!(
                folder
                    .write("key", data(key))
                    .run("age -d -i key snapshot.age")
                    == snapshot
            );
        }
    }
}

#[test]
fn the_recipients_of_the_secrets_come_first_also_for_rendered_files() {
    let folder = with_rules("{age: [QUANTUM]}");
    folder.write(
        "talos/clusterconfig/one.yaml",
        folder.configuration("1.12.6").to_yaml(),
    );
    let rendered = Repository::rendered(folder.path("talos/clusterconfig")).unwrap();
    assert!(rendered.encryption().unwrap().recipients[0].starts_with("age1pq1"));
    folder.write("talos/talsecret.sops.yaml", data("talsecret.sops.yaml"));
    for repository in [folder.read(), rendered] {
        let encryption = repository.encryption().unwrap();
        assert_eq!(encryption.source, "talos/talsecret.sops.yaml");
        assert_eq!(encryption.recipients, [recipient("classic.key")]);
    }
}

#[test]
fn without_a_recipient_the_error_says_what_to_do() {
    for (rules, expected) in [
        ("", "age-keygen -o age.key"),
        ("{pgp: ABCD}", "age-keygen -o age.key"),
        (
            "{path_regex: kubernetes/, age: CLASSIC}",
            "age-keygen -o age.key",
        ),
        ("{age: age1yubikey1qq}", "age1yubikey1qq; add one"),
        (
            &format!("{{age: {}}}", data("classic.key").trim()),
            "a secret key",
        ),
        (
            "{key_groups: [{age: [CLASSIC]}, {age: [QUANTUM]}]}",
            "several key groups",
        ),
    ] {
        let error = with_rules(rules).read().encryption().unwrap_err();
        assert_has(&error.to_string(), &[expected]);
    }
}
