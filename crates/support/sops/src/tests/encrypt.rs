//! Encryption, its rules, and new keys.

use std::collections::BTreeSet;
use std::path::Path;

use regex::Regex;
use serde_json::Value;

use super::{Folder, assert_has, data, installed, search_path};
use crate::{Identity, KeyKind, Keys, Rules, decrypt, documents, is_encrypted};

/// A third document for `values.yaml`.
const ODD: &str = r#"---
odd: &odd
  floats: [1e3, .inf, -.inf, 1_000.5, 0x1f, 089]
  texts: ["yes", "1:20", "2024-01-02", " a", "a: b", '#', "a\n\n", "b\tc \n", "\u0085", "~"]
  "a: b": {}
  "1": [[], [null, ""]]
  block: |
    # no comment
data:
  again: *odd
"#;

fn identity(file: &str) -> Identity {
    Identity::parse(&data(file)).unwrap()
}

/// The settings with the recipients of the test data for `CLASSIC` and `QUANTUM`.
fn filled(settings: &str) -> String {
    let mut settings = settings.to_owned();
    for (word, file) in [("CLASSIC", "classic.key"), ("QUANTUM", "post-quantum.key")] {
        if settings.contains(word) {
            settings = settings.replace(word, identity(file).recipient());
        }
    }
    settings
}

fn encrypt(settings: &str, file: &str, text: &str) -> Result<String, String> {
    let rules = Rules::parse(&filled(settings), "/repository");
    let encrypted = rules.and_then(|rules| rules.encrypt(Path::new(file), text));
    encrypted.map_err(|error| error.to_string())
}

fn plain(text: &str) -> Vec<Value> {
    documents(text, "").unwrap()
}

fn opened(text: &str) -> Vec<Value> {
    let keys = Keys::from_text(&data("classic.key"));
    decrypt(text, "", &keys).unwrap().unwrap()
}

/// The documents without all that differs from run to run. Encrypted values keep their type.
fn shape(text: &str) -> Vec<Value> {
    let changing = r"(?m)^.*type:comment\]$|data:[^,]*,iv:[^,]*,tag:[^,]*,|^ +[A-Za-z0-9+/=]+\n|^ +(lastmodified|version): .*";
    // sops keeps a comment on the line of its value.
    let text = Regex::new(" #ENC.*").unwrap().replace_all(text, "");
    plain(&Regex::new(changing).unwrap().replace_all(&text, ""))
}

#[test]
fn sops_encrypts_the_same_values_and_opens_and_edits_ours() {
    let text = data("values.yaml") + ODD;
    let has_sops = installed("sops");
    for rule in [
        "age: 'CLASSIC, QUANTUM'",
        "age: [CLASSIC], encrypted_regex: '^(data|stringData)$', mac_only_encrypted: true",
        "key_groups: [{age: [CLASSIC]}], age: ignored, unencrypted_regex: '^(odd|list|t)'",
        "age: CLASSIC, encrypted_suffix: th, pgp: ''",
        "age: CLASSIC, unencrypted_suffix: ata, mac_only_encrypted: true",
    ] {
        let settings = format!("creation_rules: [{{{rule}}}]");
        let ours = encrypt(&settings, "a.yaml", &text).unwrap();
        assert!(is_encrypted(&ours) && !is_encrypted(&text));
        assert_eq!(opened(&ours), plain(&text), "{rule}");
        if !has_sops {
            continue;
        }
        let folder = Folder::new();
        folder.write(".sops.yaml", filled(&settings));
        folder.write("age.key", data("classic.key"));
        folder.write("a.yaml", &text).write("ours.yaml", &ours);
        let theirs = folder.run("sops --encrypt a.yaml");
        assert_eq!(shape(&ours), shape(&theirs), "{rule}");
        assert_eq!(opened(&theirs), plain(&text), "{rule}");

        let back = folder.run("sops --decrypt ours.yaml");
        assert_eq!(plain(&back), plain(&text), "{rule}");
        for comment in ["at the top.", "after a value.", "in a list."] {
            assert!(back.contains(&format!("# A comment {comment}")), "{back}");
        }
        folder.run(r#"sops set ours.yaml ["data"]["password"] "new""#);
        let mut expected = plain(&text);
        expected[0]["data"]["password"] = "new".into();
        assert_eq!(opened(&folder.text("ours.yaml"))[0], expected[0], "{rule}");
    }
}

#[test]
fn no_comment_is_plain_that_sops_encrypts() {
    if !installed("sops") {
        return;
    }
    let lines = "a: 1|data:|  b: 1|  c:|    - d: 1|      e: 1|f:|  data:|  - 1|  g: {}|  h: {data: [1]}|i:|  data: []|j:|  data: x|k:|  data:|    l: 1";
    let lines: Vec<&str> = lines.split('|').collect();
    let mut text = String::new();
    for at in 1..=lines.len() {
        let (before, after) = (lines[..at].join("\n"), lines[at..].join("\n"));
        let mut forms = vec![" #?\n".to_owned()];
        for margin in ["", " ", "  ", "    ", "      "] {
            let around = [("", ""), ("\n", ""), ("", "\n")];
            forms.extend(around.map(|(above, below)| format!("\n{above}{margin}#?\n{below}")));
        }
        for (index, form) in forms.iter().enumerate() {
            let comment = form.replace('?', &format!(" note-{at}-{index}"));
            text += &format!("---\n{before}{comment}{after}\n");
        }
    }
    let notes = |text: &str| -> BTreeSet<String> {
        let words = text.split_whitespace().filter(|it| it.starts_with("note-"));
        words.map(str::to_owned).collect()
    };
    for selection in ["encrypted_regex", "unencrypted_regex"] {
        let settings = format!("creation_rules: [{{age: CLASSIC, {selection}: ^data$}}]");
        let folder = Folder::new();
        folder.write(".sops.yaml", filled(&settings));
        let theirs = notes(&folder.write("a.yaml", &text).run("sops --encrypt a.yaml"));
        let ours = encrypt(&settings, "a.yaml", &text).unwrap();
        folder.write("age.key", data("classic.key"));
        folder.write("a.yaml", &ours).run("sops --decrypt a.yaml");
        let ours = notes(&ours);
        let exposed: Vec<_> = ours.difference(&theirs).collect();
        assert!(exposed.is_empty(), "{selection}: {exposed:?}");
        assert!(ours.len() > theirs.len() / 2, "{selection}: {ours:?}");
    }
}

#[test]
fn a_secret_is_written_as_flux_and_editors_expect_it() {
    let settings = "creation_rules: [{age: CLASSIC, encrypted_regex: ^stringData$}]\nstores: {yaml: {indent: 2}}";
    let text = "\u{feff}---\r\n# schema\r\nkind: Secret\r\nstringData:\r\n  a: hunter2 # hunter2\r\n  # b: hunter2\r\n\
                # last\r\n---\r\n# second\r\nlist: [a]\r\n";
    let ours = encrypt(settings, "a.yml", text).unwrap();
    let short = Regex::new(r"(?s)\[AES[^\]]*\]|sops:.*?version: \S+").unwrap();
    assert_eq!(
        short.replace_all(&ours, "…"),
        "# schema\nkind: Secret\nstringData:\n  #ENC…\n  a: ENC…\n  #ENC…\n# last\n…\n---\n# second\nlist:\n  - a\n…\n"
    );
    let nonces = ours.split(",iv:").skip(1).map(|rest| &rest[..44]);
    assert_eq!(nonces.collect::<BTreeSet<_>>().len(), 4);
}

#[test]
fn the_first_rule_for_the_path_from_the_nearest_file_counts() {
    let folder = Folder::new();
    let settings = "\u{feff}creation_rules: [{path_regex: ^talos/a, age: a}, {path_regex: ^talos/, age: 'b,c, b'}]";
    let utf_16: Vec<u8> = settings.encode_utf16().flat_map(u16::to_le_bytes).collect();
    folder.write(".sops.yaml", "creation_rules: [{age: far}]");
    folder.write("top/.sops.yaml", utf_16);
    let rules = Rules::find(folder.path("top/talos/new")).unwrap().unwrap();
    let age = |path: &Path| rules.recipients(path).unwrap().map(|it| it.age.join(" "));
    assert_eq!(age(Path::new("talos/a.yaml")).unwrap(), "a");
    assert_eq!(age(&folder.path("top/x/../talos/b.yaml")).unwrap(), "b c");
    assert_eq!(age(Path::new("other/talos/a.yaml")), None);

    let relative = Rules::parse(settings, "top").unwrap();
    for path in ["top/talos/a.yaml", "talos/a.yaml"] {
        assert!(relative.recipients(Path::new(path)).unwrap().is_some());
    }
}

#[test]
fn mistakes_are_named_without_secrets() {
    let secret = format!("age: {}", data("classic.key").trim());
    let good = "a: hunter2";
    for (rule, text, expected) in [
        ("path_regex: b", good, r"add `- {path_regex: 'a\.yaml', age"),
        ("path_regex: (", good, ".sops.yaml:1: `path_regex` is not"),
        ("path_regex: a", good, "has no key"),
        ("age: age1qq", good, "age1qq is not an age recipient"),
        (&secret, good, "a secret key is among"),
        ("encrypted_regex: a, encrypted_suffix: b", good, "keep one"),
        ("age: CLASSIC", "# hunter2", "it is empty"),
        ("age: CLASSIC", "hunter2", "a.yaml:1: only a mapping"),
        ("age: CLASSIC", "a: 1\nb: \"hunter2", "invalid YAML"),
        ("age: CLASSIC", "a: 18446744073709551615", "quote the value"),
        ("age: CLASSIC", &data("patch.sops.yaml"), "decrypt the file"),
    ] {
        let error = encrypt(&format!("creation_rules: [{{{rule}}}]"), "a.yaml", text);
        assert_has(&error.unwrap_err(), &[expected]);
    }
    let error = encrypt("creation_rules: [{age: CLASSIC}]", "a.env", good);
    assert_has(&error.unwrap_err(), &["encrypt it with sops"]);
}

#[test]
fn other_rules_and_json_go_to_the_program() {
    if !installed("sops") {
        return;
    }
    let both = data("classic.key") + &data("post-quantum.key");
    let keys = Keys::from_variables(&[("SOPS_AGE_KEY", &both), ("PATH", &search_path())]);
    let text = r#"{"a": "hunter2"}"#;
    let groups = "key_groups: [{age: [CLASSIC]}, {age: [QUANTUM]}]";
    for (file, rule, expected) in [
        ("in/a.yaml", groups, "shamir_threshold: 2"),
        ("in/a.json", "age: CLASSIC", "\"sops\": {"),
    ] {
        let settings = format!("creation_rules: [{{path_regex: ^in/, {rule}}}]");
        let ours = encrypt(&settings, file, text).unwrap();
        assert_has(&ours, &[expected]);
        assert_eq!(decrypt(&ours, file, &keys).unwrap().unwrap(), plain(text));
    }
    let error = encrypt("creation_rules: [{age: 'ssh-ed25519 A'}]", "a.yaml", text);
    assert_has(
        &error.unwrap_err(),
        &["not an `age-keygen` key", "sops failed"],
    );
}

#[test]
fn new_keys_are_those_of_age_keygen() {
    for (kind, start) in [
        (KeyKind::Classic, "age1"),
        (KeyKind::PostQuantum, "age1pq1"),
    ] {
        let new = Identity::generate(kind);
        let read = Identity::parse(&new.to_text().replace('\n', "\r\n")).unwrap();
        assert_eq!((read.kind(), read.secret()), (kind, new.secret()));
        assert!(new.recipient().starts_with(start));
        assert_has(&format!("{new:?}"), &[]);
        let cut = Identity::parse(&new.secret()[..40]).unwrap_err();
        assert_has(&cut.to_string(), &["no age key"]);
        if installed("age-keygen") && installed("sops") {
            let folder = Folder::new();
            folder.write("age.key", new.to_text());
            assert_eq!(folder.run("age-keygen -y age.key").trim(), new.recipient());
            let settings = format!("creation_rules: [{{age: {}}}]", new.recipient());
            let ours = encrypt(&settings, "a.yaml", "a: b").unwrap();
            let back = folder.write("a.yaml", &ours).run("sops --decrypt a.yaml");
            assert_eq!(back, "a: b\n");
            let keys = Keys::for_repository(folder.path(""));
            assert_eq!(decrypt(&ours, "", &keys).unwrap().unwrap(), plain(&back));
        }
    }
}
