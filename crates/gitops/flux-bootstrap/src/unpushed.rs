//! Differences between the folder and the remote, which is all that Flux reads.

use std::path::Path;

use nico_process::{Command, Runner};

use crate::installation::Installation;
use crate::target::ANSWER;

impl Installation {
    /// Reasons why Flux will do something else than the folder says, a sentence each. Asks no server.
    pub async fn warnings(&self) -> Vec<String> {
        let mut warnings = self.notes.clone();
        warnings.extend(unpushed(self).await);
        warnings
    }
}

/// Files that are not committed, or commits that are not pushed, as far as Git knows here.
pub(crate) async fn unpushed(installation: &Installation) -> Option<String> {
    let root = installation.root.as_deref()?;
    let followed = installation.followed.as_ref();
    let path = followed.map_or("kubernetes", |it| it.path.trim_start_matches("./"));
    let folder = path
        .split('/')
        .next()
        .filter(|it| !it.is_empty())
        .unwrap_or(".");
    let branch = followed.and_then(|it| it.reference.strip_prefix("refs/heads/"));
    let remotes = branch.map_or_else(
        || "--remotes".to_owned(),
        |branch| format!("--remotes=*/{branch}"),
    );
    let problem = match git(root, &["status", "--porcelain", "--", folder]).await {
        None => "this directory is not a Git repository; commit and push it".to_owned(),
        Some(changed) if !changed.is_empty() => {
            format!("{folder}/ has uncommitted changes; commit and push them")
        }
        Some(_) => {
            let commits = git(
                root,
                &["rev-list", "-1", "HEAD", "--not", &remotes, "--", folder],
            )
            .await;
            commits.filter(|commits| !commits.is_empty())?;
            let to = branch.map_or_default(|branch| format!(" to {branch}"));
            format!("{folder}/ has commits that are not pushed{to}; push them")
        }
    };
    Some(format!(
        "Flux reads the remote repository, not this directory: {problem}"
    ))
}

async fn git(root: &Path, arguments: &[&str]) -> Option<String> {
    let mut command = Command::new("git");
    command
        .arg("--no-optional-locks")
        .args(arguments)
        .current_dir(root);
    let output = Runner::guarded()
        .timeout(ANSWER)
        .output(&mut command)
        .await
        .ok()?;
    output
        .status
        .success()
        .then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_step_from_a_folder_to_the_remote_is_asked_for() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().join("home");
        std::fs::create_dir_all(root.join("kubernetes")).unwrap();
        std::fs::write(root.join("kubernetes/a.yaml"), "a").unwrap();
        std::fs::write(root.join("notes"), "not for Flux").unwrap();
        let installation = Installation {
            root: Some(root.clone()),
            ..Installation::default()
        };
        for (commands, expected) in [
            ("", Some("not a Git repository")),
            ("init", Some("uncommitted changes")),
            (
                "add kubernetes;-c user.name=t -c user.email=t@example.org -c commit.gpgsign=false commit -m a",
                Some("not pushed"),
            ),
            (
                "init --bare ../remote;remote add origin ../remote;push origin HEAD",
                None,
            ),
        ] {
            for command in commands.split_terminator(';') {
                git(&root, &command.split(' ').collect::<Vec<_>>())
                    .await
                    .unwrap();
            }
            let said = unpushed(&installation).await;
            assert_eq!(said.is_some(), expected.is_some(), "{said:?}");
            assert!(
                said.unwrap_or_default()
                    .contains(expected.unwrap_or_default()),
                "{commands}"
            );
        }
    }
}
