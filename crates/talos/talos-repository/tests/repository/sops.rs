//! Encrypted files of a repository, and its own keys.

use crate::folder::{Folder, assert_has, data, differences, document, installed, recipient};

#[test]
fn without_a_key_the_error_names_the_recipients_and_the_places() {
    let folder = Folder::with_node("");
    folder.write("age.key", data("post-quantum.key"));
    assert_has(
        &folder.error(),
        &[
            "cannot decrypt talos/talsecret.sops.yaml",
            &recipient("classic.key"),
            "talos/age.key (missing)",
            "age.key (no matching key)",
        ],
    );
}

#[test]
fn an_encrypted_file_can_be_the_content_of_a_machine_file() {
    if !installed("sops") || !installed("age-keygen") {
        return;
    }
    let file =
        "{content: '@a.conf', skipEnvsubst: true, permissions: 0o600, path: /var/a, op: create}";
    let folder = Folder::with_node(&format!("    machineFiles: [{file}]"));
    let running = folder.write("talos/a.conf", "old").configuration("1.12.6");
    let recipient = folder.run("age-keygen -y age.key");
    folder.write("talos/a.conf", "[a]\npassword = hunter2\n");
    folder.run(&format!(
        "sops --encrypt --in-place --age {} talos/a.conf",
        recipient.trim()
    ));
    let wanted = folder.configuration("1.12.6");
    let files = &document(&wanted, "v1alpha1")["machine"]["files"];
    assert_eq!(files[0]["content"], "[a]\npassword = hunter2\n");
    assert_has(
        &differences(&running, &wanted, "1.12.6")[0],
        &["talconfig.yaml:10 secret"],
    );
}
