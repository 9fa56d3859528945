//! Decryption, and the search for keys.

use serde_json::{Value, json};

use super::{Folder, assert_has, data, installed, search_path};
use crate::{Identity, Keys};

fn values() -> Vec<Value> {
    let first = json!({
        "text": "é \"quoted\"\nsecond line", "empty": "", "nothing": null, "whole": -12, "octal": 420,
        "fraction": 1.5, "round": 2, "truth": true, "untruth": false, "looks_like_a_number": "007",
        "data": {"password": "hunter2", "list": ["one", [2, false], {"name": "three"}], "none": []},
        "open_unencrypted": {"port": 80, "ratio": 0.25, "flag": true},
    });
    vec![first, json!({"second": "document"})]
}

fn decrypt(text: &str, keys: &Keys) -> Result<Vec<Value>, String> {
    let documents = crate::decrypt(text, "a.sops.yaml", keys);
    Ok(documents.map_err(|error| error.to_string())?.unwrap())
}

fn classic() -> Keys {
    Keys::from_text(&data("classic.key"))
}

#[test]
fn both_kinds_of_keys_decrypt_all_kinds_of_values() {
    let keys = Keys::from_text(&format!(
        "# keys\r\n{}{}",
        data("classic.key"),
        data("post-quantum.key")
    ));
    for file in ["classic.sops.yaml", "post-quantum.sops.yaml"] {
        assert_eq!(decrypt(&data(file), &keys), Ok(values()), "{file}");
    }
    let from_windows = format!(
        "\u{feff}{}",
        data("classic.sops.yaml").replace('\n', "\r\n")
    );
    assert_eq!(decrypt(&from_windows, &keys), Ok(values()));
}

#[test]
fn a_plain_file_is_not_decrypted() {
    for text in [
        "",
        "sops: {version: 1}",
        "manifest: |\n  a: ENC[AES256_GCM,data:]\n",
    ] {
        assert_eq!(crate::decrypt(text, "a.yaml", &classic()).unwrap(), None);
    }
}

#[test]
fn a_file_that_was_changed_is_refused() {
    let text = data("classic.sops.yaml");
    let line = |start: &str| text.lines().find(|line| line.starts_with(start)).unwrap();
    for (changed, expected) in [
        (text.replace("port: 80", "port: 81"), "MAC does not match"),
        (text.replace(line("whole:"), ""), "MAC does not match"),
        (
            text.replace("lastmodified: \"2", "lastmodified: \"3"),
            "MAC does not match",
        ),
        (
            text.replace(
                "_suffix: _unencrypted",
                "_suffix: _unencrypted\n    mac_only_encrypted: true",
            ),
            "MAC",
        ),
        (
            text.replace("whole:", "renamed:"),
            "line 5 is corrupt or was moved",
        ),
        (
            text.replace(line("whole:"), "whole: 3"),
            "line 5 is not encrypted",
        ),
        (
            text.split("sops:").next().unwrap().to_owned(),
            "no `sops` field",
        ),
    ] {
        let error = decrypt(&changed, &classic()).unwrap_err();
        assert_has(&error, &["cannot decrypt a.sops.yaml", expected]);
    }
    // The MAC does not cover plain values here, so that only the rule stands against one.
    let added = format!("added: plain\n{}", data("patch.sops.yaml"));
    assert_has(
        &decrypt(&added, &classic()).unwrap_err(),
        &["line 1 is not encrypted"],
    );
}

#[test]
fn keys_are_found_where_sops_finds_them() {
    let folder = Folder::new();
    let utf_16 = format!("\u{feff}{}", data("classic.key"));
    let utf_16: Vec<u8> = utf_16.encode_utf16().flat_map(u16::to_le_bytes).collect();
    folder
        .write("my key", utf_16)
        .write("xdg/sops/age/keys.txt", data("classic.key"));
    for home in [".config", "Library/Application Support"] {
        folder.write(
            &format!("home/{home}/sops/age/keys.txt"),
            data("classic.key"),
        );
    }
    let path = |name| folder.path(name).display().to_string();
    for (name, value) in [
        ("SOPS_AGE_KEY_FILE", path("my key")),
        ("XDG_CONFIG_HOME", path("xdg")),
        ("HOME", path("home")),
        ("SOPS_AGE_KEY_CMD", format!("cat '{}'", path("my key"))),
    ] {
        let other = data("post-quantum.key");
        let keys = Keys::from_variables(&[
            ("SOPS_AGE_KEY", &other),
            ("PATH", &search_path()),
            (name, &value),
        ]);
        assert_eq!(
            decrypt(&data("classic.sops.yaml"), &keys),
            Ok(values()),
            "{name}"
        );
    }
}

#[test]
fn the_command_for_a_key_runs_once_and_only_if_it_is_needed() {
    let folder = Folder::new();
    folder.write("key", data("classic.key"));
    let command = format!(
        "sh -c 'cd {}; echo $SOPS_AGE_RECIPIENT >> asked; cat key'",
        folder.path("").display()
    );
    for (key, expected) in [(data("classic.key"), 0), (String::new(), 1)] {
        folder.write("asked", "");
        let variables = [
            ("SOPS_AGE_KEY", &*key),
            ("SOPS_AGE_KEY_CMD", &command),
            ("PATH", &search_path()),
        ];
        let keys = Keys::from_variables(&variables);
        for file in ["classic.sops.yaml", "patch.sops.yaml"] {
            decrypt(&data(file), &keys).unwrap();
        }
        assert_eq!(folder.text("asked").matches("age1").count(), expected);
    }
}

#[test]
fn without_a_key_the_error_names_the_recipients_and_the_places() {
    let folder = Folder::new();
    folder.write("age.key", data("post-quantum.key"));
    let keys = Keys::default()
        .with_folder(&folder.path("talos"))
        .with_folder(&folder.path(""));
    let identity = Identity::parse(&data("classic.key")).unwrap();
    assert_has(
        &decrypt(&data("classic.sops.yaml"), &keys).unwrap_err(),
        &[
            identity.recipient(),
            "SOPS_AGE_KEY (not set)",
            "talos/age.key (missing)",
            "age.key (no matching key)",
        ],
    );

    let keys = Keys::from_variables(&[("SOPS_AGE_KEY_FILE", &data("classic.key"))]);
    let error = decrypt(&data("post-quantum.sops.yaml"), &keys).unwrap_err();
    assert_has(&error, &["age1pq1", "a key, not a path"]);
    assert!(error.len() < 400, "{error}");
    assert_eq!(format!("{:?}", classic()), "Keys { .. }");
}

#[test]
fn other_kinds_of_keys_need_the_program() {
    let text = data("patch.sops.yaml").replace("    age:", "    pgp:");
    let error = decrypt(&text, &classic()).unwrap_err();
    assert_has(
        &error,
        &["keys for pgp", "requires the sops binary", "install it"],
    );
}

#[test]
fn what_the_real_sops_encrypts_is_decrypted() {
    if !installed("sops") || !installed("age-keygen") {
        return;
    }
    let folder = Folder::new();
    folder.run("age-keygen -o one");
    folder.run("age-keygen -pq -o two");
    let [one, two] = ["one", "two"].map(|key| {
        folder
            .run(&format!("age-keygen -y {key}"))
            .trim()
            .to_owned()
    });
    let all_keys = folder.text("one") + &folder.text("two");
    folder
        .write("a.yaml", data("values.yaml"))
        .write("a.json", values()[0].to_string());
    let groups = format!("key_groups: [{{age: [{one}]}}, {{age: [{two}]}}]");
    for (file, rule, needs_program) in [
        (
            "a.yaml",
            format!(
                "age: '{one},{two}', mac_only_encrypted: true, encrypted_regex: '^(list|whole)$'"
            ),
            false,
        ),
        (
            "a.yaml",
            format!("age: {two}, unencrypted_regex: '^(t|r|data)'"),
            false,
        ),
        (
            "a.yaml",
            format!("key_groups: [{{age: [{two}]}}], encrypted_suffix: th"),
            false,
        ),
        ("a.json", format!("age: {two}"), false),
        ("a.yaml", groups.clone(), true),
        ("a.json", groups, true),
        (
            "a.yaml",
            format!("age: {one}, encrypted_comment_regex: 'in a list'"),
            true,
        ),
    ] {
        folder.write(".sops.yaml", format!("creation_rules: [{{{rule}}}]"));
        let text = folder.run(&format!("sops --encrypt {file}"));
        let keys = match needs_program {
            true => Keys::from_variables(&[("SOPS_AGE_KEY", &all_keys), ("PATH", &search_path())]),
            false => Keys::from_text(&folder.text("two")),
        };
        let expected = &values()[..if file == "a.json" { 1 } else { 2 }];
        assert_eq!(
            decrypt(&text, &keys).as_deref(),
            Ok(expected),
            "{}",
            rule.replace(&two, "two")
        );
        if needs_program && file == "a.json" {
            let half = Keys::from_variables(&[
                ("SOPS_AGE_KEY", &folder.text("one")),
                ("PATH", &search_path()),
            ]);
            assert_has(
                &decrypt(&text, &half).unwrap_err(),
                &["several key groups", "sops failed"],
            );
        }
    }
}
