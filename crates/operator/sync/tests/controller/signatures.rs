//! Signed commits.

use std::fs;
use std::process::Command;

use serde_json::json;

use crate::lab::Lab;

/// Stops the agent that `gpg` starts for a test's keys.
struct Agent<'a>(&'a Lab);

impl Drop for Agent<'_> {
    fn drop(&mut self) {
        let mut stop = Command::new("gpgconf");
        stop.args(["--kill", "gpg-agent"])
            .env("GNUPGHOME", self.0.directory.path());
        stop.status().ok();
    }
}

#[tokio::test]
async fn only_commits_that_a_listed_key_has_signed_are_deployed() {
    let lab = Lab::start().await;
    let _agent = Agent(&lab);
    for name in ["listed", "other"] {
        lab.run(
            "ssh-keygen",
            &["-q", "-t", "ed25519", "-N", "", "-f", &format!("../{name}")],
        );
        lab.run(
            "gpg",
            &[
                "--batch",
                "--passphrase",
                "",
                "--quick-generate-key",
                &format!("{name}@example.org"),
                "ed25519",
            ],
        );
    }
    let ssh = fs::read_to_string(lab.directory.path().join("listed.pub")).unwrap();
    let openpgp = lab.run("gpg", &["--armor", "--export", "listed@example.org"]);
    lab.patch(
        "GitSync/main",
        json!({"spec": {"verify": {"publicKeys": [ssh, "AAAA"]}}}),
    )
    .await;
    lab.sync("InvalidSpec").await;
    lab.patch(
        "GitSync/main",
        json!({"spec": {"verify": {"publicKeys": [ssh, openpgp]}}}),
    )
    .await;
    // The signed commit is made on another branch, so that the controller never sees it without its signature.
    let push = |files: &[(&str, &str)], format: &str, key: &str| {
        lab.git(&["checkout", "--quiet", "-B", "work"]);
        lab.push(files);
        if !key.is_empty() {
            let format = format!("gpg.format={format}");
            lab.git(&[
                "-c",
                &format,
                "commit",
                "--amend",
                "--allow-empty",
                "--no-edit",
                &format!("-S{key}"),
            ]);
        }
        lab.git(&["branch", "--force", "main"]);
        lab.git(&["rev-parse", "HEAD"])
    };

    let mut deployed = json!(null);
    for (format, key, is_accepted) in [
        ("", "", false),
        ("ssh", "../listed", true),
        ("ssh", "../other", false),
        ("openpgp", "listed@example.org", true),
        ("openpgp", "other@example.org", false),
        ("", "", false),
    ] {
        let commit = push(
            &[("cluster.yaml", &lab.cluster("  ref: main\n"))],
            format,
            key,
        );
        lab.sync(if is_accepted {
            "Synced"
        } else {
            "VerificationFailed"
        })
        .await;
        if is_accepted {
            deployed = json!(commit);
        }
        assert_eq!(
            lab.commit_of("KubernetesCluster/home").await,
            deployed,
            "{format} {key}"
        );
    }

    // A valid signature on other content.
    push(&[], "ssh", "../listed");
    let altered = lab
        .git(&["cat-file", "commit", "HEAD"])
        .replace("Change the", "Alter the")
        + "\n";
    fs::write(lab.directory.path().join("altered"), altered).unwrap();
    lab.git(&[
        "branch",
        "--force",
        "main",
        &lab.git(&["hash-object", "-t", "commit", "-w", "../altered"]),
    ]);
    lab.sync("VerificationFailed").await;

    push(
        &[("cluster.yaml", &lab.cluster("  ref: staging\n"))],
        "ssh",
        "../listed",
    );
    lab.apply(&lab.configuration("")).await;
    let status = lab.sync("InvalidManifests").await;
    assert_eq!(status.unverified, ["NixosConfiguration/web"]);
    let errors = status.errors;
    assert!(
        errors[0].starts_with(
            "manifests/cluster.yaml:8: KubernetesCluster/home: commits must be signed"
        ),
        "{errors:?}"
    );

    push(
        &[(
            "cluster.yaml",
            &lab.cluster(&format!("  ref: '{}'\n", deployed.as_str().unwrap())),
        )],
        "ssh",
        "../listed",
    );
    assert_eq!(
        lab.sync("Synced").await.unverified,
        ["NixosConfiguration/web"]
    );
    assert_eq!(
        lab.commit_of("KubernetesCluster/home").await,
        json!(null),
        "the commit in spec.ref applies"
    );
}
