//! Prepares the commit that removes a machine from the manifests of a GitSync.

use nico_api::GitSync;
use nico_git::{Branch, GitError, NewCommit};
use nico_runtime::causes::chain;

use super::Error;
use crate::manifests::{self, ENCRYPTED};

/// Commits the removal of a Machine's manifest, and of its name from the clusters, without pushing. The machine's
/// files in the flake stay, because its reset needs them.
///
/// # Errors
/// [`Error::Refused`] with the cause, if the sync would not apply the commit or a file cannot be edited safely.
pub async fn commit_removal(
    sync: &GitSync,
    branch: &Branch,
    machine: &str,
    message: &str,
) -> Result<NewCommit, Error> {
    let failed = |error: GitError| Error::Refused(chain(&error));
    let head = branch.fetch().await.map_err(|error| match error {
        GitError::ReferenceNotFound { .. } => Error::Refused(format!(
            "the Git sync follows {}, which is not a branch",
            sync.spec.reference
        )),
        other => failed(other),
    })?;
    if let Some(cause) = blocker(sync, head.id().as_str()) {
        return Err(Error::Refused(cause.to_owned()));
    }
    let path = manifests::normalize(&sync.spec.path);
    let mut entries = head.entries(&path).await.map_err(failed)?;
    entries.retain(|it| it.size.is_some() && manifests::is_manifest_in(&path, &it.path));
    let contents = head.contents(&entries).await.map_err(failed)?;
    let mut changes = Vec::new();
    for (entry, content) in entries.into_iter().zip(contents) {
        let edited = edit(&content, machine);
        let edited = edited.map_err(|why| Error::Refused(format!("{} {why}", entry.path)))?;
        if edited != content {
            changes.push((entry, Some(edited).filter(|it| !it.is_empty())));
        }
    }
    if changes.is_empty() {
        return Err(Error::Refused(format!("no manifest names {machine}")));
    }
    NewCommit::create(head, &changes, message)
        .await
        .map_err(failed)
}

/// Returns the reason why a commit on top of `head` must not be pushed.
fn blocker(sync: &GitSync, head: &str) -> Option<&'static str> {
    let applied = sync
        .status
        .as_ref()
        .and_then(|it| it.last_applied_commit.as_deref());
    if sync.spec.verify.is_some() {
        Some("commits must be signed, and the server has no signing key")
    } else if sync.spec.suspend {
        Some("the Git sync is suspended")
    } else if applied != Some(head) {
        // The removal was checked against the applied manifests.
        Some("the Git sync has not applied the latest commit")
    } else {
        None
    }
}

/// Returns the content of a file without `machine`, which is empty if no object remains.
fn edit(content: &[u8], machine: &str) -> Result<Vec<u8>, &'static str> {
    let text = nico_yaml::decode(content).map_err(|_| "is not valid UTF-8")?;
    if !text.contains(machine) {
        return Ok(content.to_vec());
    }
    match nico_enrolment::manifests::without_machine(&text, machine) {
        None => Err("has a layout that NICO cannot edit"),
        Some(edited) if edited == text => Ok(content.to_vec()),
        // The checksum of SOPS also covers the values that are not encrypted.
        Some(_) if text.contains(ENCRYPTED) => Err("is encrypted with SOPS"),
        Some(edited) if edited.is_empty() => Ok(Vec::new()),
        Some(edited) => Ok(nico_yaml::encode_like(&edited, content)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn machine(name: &str) -> String {
        format!("---\napiVersion: v1\nkind: Machine\nmetadata: {{name: {name}}}\n")
    }

    #[test]
    fn no_commit_is_pushed_that_the_sync_would_not_apply() {
        for (field, value, head, expected) in [
            ("suspend", json!(false), "a", None),
            ("suspend", json!(false), "b", Some("latest commit")),
            ("suspend", json!(true), "a", Some("suspended")),
            ("verify", json!({"publicKeys": ["k"]}), "a", Some("signed")),
        ] {
            let spec = json!({"gitRepo": "a@b:c", field: value});
            let sync = json!({"metadata": {}, "spec": spec, "status": {"lastAppliedCommit": "a"}});
            let cause = blocker(&serde_json::from_value(sync).unwrap(), head);
            assert_eq!(cause.is_some(), expected.is_some(), "{spec}");
            assert!(
                cause
                    .unwrap_or_default()
                    .contains(expected.unwrap_or_default())
            );
        }
    }

    #[test]
    fn a_file_keeps_its_encoding() {
        for mark in [&b""[..], b"\xef\xbb\xbf", b"\xff\xfe"] {
            let encode = |text: String| nico_yaml::encode_like(&text, mark);
            let both = encode(machine("w-1") + &machine("w-2"));
            assert_eq!(edit(&both, "w-1"), Ok(encode(machine("w-2"))));
            assert_eq!(edit(&encode(machine("w-1")), "w-1"), Ok(Vec::new()));
        }
    }

    #[test]
    fn an_encrypted_file_blocks_the_removal_only_if_it_must_change() {
        let secret = format!(
            "apiVersion: v1\nkind: Secret\nmetadata: {{name: w-1}}\ndata:\n  a: {ENCRYPTED}]\n"
        );
        assert_eq!(
            edit(secret.as_bytes(), "w-1"),
            Ok(secret.clone().into_bytes())
        );
        let both = secret + &machine("w-1");
        assert_eq!(edit(both.as_bytes(), "w-1"), Err("is encrypted with SOPS"));
    }
}
