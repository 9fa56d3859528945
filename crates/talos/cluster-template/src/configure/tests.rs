use std::os::unix::fs::symlink;

use nico_sops::{Identity, KeyKind, Rules};

use super::Status::*;
use super::*;
use crate::fixture::{Repository, STARTER};
use crate::folder::interruption;

const SETTINGS: &str = "[nico]\nstarter = 1\n[makejinja]\ninputs = ['template']\noutput = '.'\n\
                        data = ['cluster.toml', 'more.yaml']\njinja_suffix = '.j2'\nforce = true\n";
const PLAIN: &str = "apps/plain.yaml";
const SECRET: &str = "apps/secret.sops.yaml";

/// A template of three files, not yet rendered.
fn small() -> Repository {
    Repository::with(&[
        ("makejinja.toml", SETTINGS),
        ("cluster.toml", STARTER),
        ("more.yaml", "colour: red\ntoken: first-t0ken\n"),
        ("age.key", &Identity::generate(KeyKind::Classic).to_text()),
        (
            "template/.sops.yaml.j2",
            "creation_rules:\n  - age: {{ age_key('public') }}\n",
        ),
        (
            "template/apps/plain.yaml.j2",
            "size: 1\ncolour: {{ colour }}\n",
        ),
        (
            "template/apps/secret.sops.yaml.j2",
            "data:\n  user: admin\n  token: {{ token }}\n",
        ),
    ])
}

fn rendered() -> Repository {
    let repository = small();
    repository.plan().write(false).unwrap();
    repository
}

fn change_inputs(repository: &Repository, colour: &str) {
    repository.write(
        "more.yaml",
        format!("colour: {colour}\ntoken: {colour}-t0ken\n"),
    );
}

/// Of `.sops.yaml`, the plain file and the secret.
fn statuses(repository: &Repository) -> Vec<Status> {
    repository
        .plan()
        .files
        .iter()
        .map(|file| file.status)
        .collect()
}

fn diff(repository: &Repository, name: &str) -> String {
    let mut files = repository.plan().files.into_iter();
    files
        .find(|file| file.path.as_os_str() == name)
        .unwrap()
        .diff
}

fn edit_secret(repository: &Repository, text: &str) {
    let rules = Rules::find(repository.root()).unwrap().unwrap();
    repository.write(SECRET, rules.encrypt(SECRET.as_ref(), text).unwrap());
}

#[test]
fn untouched_files_follow_the_inputs_and_a_secret_shows_only_its_keys() {
    let repository = rendered();
    change_inputs(&repository, "blue");
    assert_eq!(statuses(&repository), [Same, Outdated, Outdated]);
    let expected = "--- a/apps/plain.yaml\n+++ b/apps/plain.yaml\n@@ -1,2 +1,2 @@\n size: 1\n-colour: red\n+colour: blue\n";
    assert_eq!(diff(&repository, PLAIN), expected);
    assert!(
        diff(&repository, SECRET).ends_with(" @@\n-data.token: (hidden)\n+data.token: (hidden)\n")
    );
    repository.plan().write(false).unwrap();
    assert_eq!(
        repository.decrypted(SECRET, &repository.read("age.key"))["data"]["token"],
        "blue-t0ken"
    );
}

#[test]
fn an_edit_is_kept_without_a_question_until_the_output_changes() {
    let repository = rendered();
    repository.replace(PLAIN, "size: 1", "size: 2");
    edit_secret(&repository, "data: {user: root}\n");
    let edited = repository.files();
    assert_eq!(statuses(&repository), [Same, Kept, Kept]);
    repository.plan().write(true).unwrap();
    assert_eq!(repository.files(), edited);

    change_inputs(&repository, "blue");
    assert_eq!(statuses(&repository), [Same, Edited, Edited]);
    repository.plan().write(false).unwrap();
    assert_eq!(
        [repository.read(PLAIN), repository.read(SECRET)],
        [&*edited[PLAIN], &*edited[SECRET]]
    );
    assert_eq!(statuses(&repository), [Same, Kept, Kept]);

    change_inputs(&repository, "green");
    assert_eq!(statuses(&repository), [Same, Edited, Edited]);
    repository.plan().write(true).unwrap();
    assert_eq!(statuses(&repository), [Same, Same, Same]);
}

#[test]
fn without_a_record_equal_files_are_adopted_and_others_are_edited() {
    let repository = rendered();
    repository.write(record::FILE, "<<<<<<< HEAD\nnot a record\n");
    repository.replace(PLAIN, "red", "pink");
    assert_eq!(statuses(&repository), [Same, Edited, Same]);
    repository.plan().write(false).unwrap();
    change_inputs(&repository, "blue");
    assert_eq!(statuses(&repository), [Same, Edited, Outdated]);
}

#[test]
fn a_stop_before_any_write_makes_no_file_look_edited() {
    for writes in 0..4 {
        let repository = rendered();
        for colour in ["blue", "green"] {
            change_inputs(&repository, colour);
            interruption::after(writes, || repository.plan().write(false)).unwrap_err();
            assert!(
                statuses(&repository)
                    .iter()
                    .all(|status| [Same, Outdated].contains(status)),
                "{writes}"
            );
        }
        change_inputs(&repository, "red");
        repository.plan().write(false).unwrap();
        assert_eq!(statuses(&repository), [Same, Same, Same], "{writes}");
        assert!(
            !repository
                .read(record::FILE)
                .lines()
                .skip(2)
                .any(|line| line.contains(','))
        );
    }
}

#[test]
fn a_stop_does_not_settle_the_question_about_an_edited_file() {
    let repository = rendered();
    repository.replace(PLAIN, "size: 1", "size: 2");
    change_inputs(&repository, "blue");
    interruption::after(1, || repository.plan().write(true)).unwrap_err();
    assert_eq!(statuses(&repository), [Same, Edited, Outdated]);
}

#[test]
fn a_token_in_a_plain_file_shows_neither_in_diffs_nor_in_the_record() {
    let repository = small();
    repository.write(
        "template/apps/plain.yaml.j2",
        "size: 1\nurl: https://{{ token }}@example.com\n",
    );
    assert!(diff(&repository, PLAIN).ends_with("+url: https://(hidden)@example.com\n"));
    repository.plan().write(false).unwrap();
    for text in [
        repository.read(PLAIN),
        "data:\n  user: admin\n  token: first-t0ken\n".to_owned(),
    ] {
        assert!(
            !repository
                .read(record::FILE)
                .contains(&record::plain_digest(text.as_bytes()))
        );
    }
    change_inputs(&repository, "blue");
    assert_eq!(statuses(&repository), [Same, Outdated, Outdated]);
    assert!(!format!("{:?}", repository.plan()).contains("t0ken"));
    repository.write("template/apps/plain.yaml.j2", "size: 1\n");
    assert!(diff(&repository, PLAIN).ends_with(" size: 1\n-(hidden)\n"));
}

#[test]
fn a_secret_that_makejinja_left_in_plain_text_is_encrypted() {
    let repository = small();
    repository.write(SECRET, "data: {user: admin, token: first-t0ken}\n");
    assert_eq!(statuses(&repository), [New, New, Outdated]);
    repository.plan().write(false).unwrap();
    assert!(nico_sops::is_encrypted(&repository.read(SECRET)));
}

#[test]
fn secrets_follow_a_recipient_that_a_person_added_to_the_rules() {
    let (repository, colleague) = (rendered(), Identity::generate(KeyKind::Classic));
    repository.replace(
        ".sops.yaml",
        "age: ",
        &format!("age: {},", colleague.recipient()),
    );
    assert_eq!(statuses(&repository), [Kept, Same, Outdated]);
    repository.plan().write(false).unwrap();
    assert_eq!(
        repository.decrypted(SECRET, colleague.secret())["data"]["user"],
        "admin"
    );
    assert!(repository.plan().is_done());
}

#[test]
fn another_age_key_replaces_nothing() {
    let repository = rendered();
    repository.write("age.key", Identity::generate(KeyKind::Classic).to_text());
    assert!(
        repository
            .refusal()
            .starts_with("cannot decrypt apps/secret.sops.yaml")
    );
}

#[test]
fn a_secret_without_a_rule_stops_the_step_before_any_write() {
    let repository = small();
    repository.replace(
        "template/.sops.yaml.j2",
        "- age",
        "- path_regex: talos/\n    age",
    );
    let before = repository.files();
    assert!(
        repository
            .plan()
            .write(false)
            .unwrap_err()
            .to_string()
            .contains("has no rule for it")
    );
    assert_eq!(repository.files(), before);
}

#[test]
fn a_file_that_is_no_longer_rendered_stays_and_is_named_once() {
    let repository = rendered();
    repository.remove("template/apps/plain.yaml.j2");
    assert_eq!(statuses(&repository), [Same, NoLongerRendered, Same]);
    repository.plan().write(true).unwrap();
    assert_eq!(statuses(&repository), [Same, Same]);
    assert!(repository.folder().has(PLAIN));
}

#[test]
fn a_checkout_with_crlf_is_no_edit_and_a_removed_file_comes_back() {
    let repository = rendered();
    for name in [PLAIN, record::FILE] {
        repository.write(name, repository.read(name).replace('\n', "\r\n"));
    }
    repository.remove(SECRET);
    assert_eq!(statuses(&repository), [Same, Same, New]);
    change_inputs(&repository, "blue");
    assert_eq!(statuses(&repository), [Same, Outdated, New]);
    repository.replace("makejinja.toml", "force = true", "");
    assert_eq!(statuses(&repository), [Same, Kept, New]);
}

#[test]
fn nothing_is_written_through_a_link_or_over_a_change_after_the_plan() {
    let (repository, outside) = (small(), Repository::with(&[]));
    symlink(outside.root(), repository.root().join("apps")).unwrap();
    let refusal = |plan: Plan| plan.write(true).unwrap_err().to_string();
    assert!(refusal(repository.plan()).contains("apps is a symbolic link"));
    repository.remove("apps");
    let plan = repository.plan();
    repository.write(PLAIN, "mine");
    assert!(refusal(plan).starts_with("apps/plain.yaml was modified in the meantime"));
    assert!(outside.files().is_empty() && !repository.folder().has(".sops.yaml"));
}
