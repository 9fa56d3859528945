use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use nico_git_server::GitServer;
use tempfile::TempDir;

use super::*;

/// A checkout `work` with two commits, and an empty repository `remote` behind the login `me` with `secret`.
struct Fixture {
    root: TempDir,
    server: GitServer,
}

impl Fixture {
    async fn new() -> Self {
        let root = TempDir::new().unwrap();
        let server = GitServer::start(root.path(), Some(("me", "secret"))).await;
        let server = server.unwrap();
        let fixture = Self { root, server };
        fixture.shell(
            "git init -q --bare remote && git init -q -b main work && cd work
             git commit -q --allow-empty -m one
             echo a >'a b' && chmod +x 'a b' && echo b >b && echo c >c && git add . && git commit -qm two",
        );
        fixture
    }

    fn shell(&self, script: &str) -> String {
        let git = "git() { command git -c user.name=t -c user.email=t@example.org \"$@\"; }";
        let output = Command::new("sh")
            .args(["-ec", &format!("{git}\n{script}")])
            .current_dir(self.root.path())
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    fn branch(&self, name: &str, password: &str) -> Branch {
        let credentials = Credentials::Password {
            username: "me".to_owned(),
            password: password.to_owned(),
        };
        let url = self.server.url("remote").parse().unwrap();
        Branch::new(url, name, credentials, Duration::from_secs(60))
    }

    async fn create(&self, branch: &Branch) -> Result<(), PushError> {
        branch.create(&self.root.path().join("work")).await
    }

    /// Pushes `work`, and returns a commit that changes `a b` and deletes `b`.
    async fn change(&self) -> (Branch, NewCommit) {
        let branch = self.branch("refs/heads/main", "secret");
        self.create(&branch).await.unwrap();
        let head = branch.fetch().await.unwrap();
        let entries = head.entries("").await.unwrap().into_iter();
        let changes = Vec::from_iter(entries.zip([Some(b"new\n".to_vec()), None]));
        let commit = NewCommit::create(head, &changes, "three").await.unwrap();
        (branch, commit)
    }

    fn subjects(&self) -> String {
        self.shell("git -C remote log --format=%s main")
    }
}

#[tokio::test]
async fn a_commit_changes_only_its_files_and_keeps_modes_and_history() {
    let fixture = Fixture::new().await;
    let (branch, commit) = fixture.change().await;
    assert!(commit.diff().await.unwrap().contains("-a\n+new\n"));
    // The second push repeats one whose response was lost.
    for _ in 0..2 {
        branch.advance(&commit).await.unwrap();
    }
    assert_eq!(fixture.subjects(), "three\ntwo\none\n");
    let files = "git clone -q -b main remote clone && cd clone && test -x 'a b' && grep . *";
    assert_eq!(fixture.shell(files), "a b:new\nc:c\n");
}

#[tokio::test]
async fn a_branch_that_has_moved_in_either_direction_is_not_overwritten() {
    for (script, expected) in [
        ("commit -q --allow-empty -m other", "other\ntwo\none\n"),
        ("reset -q --hard HEAD~", "one\n"),
    ] {
        let fixture = Fixture::new().await;
        let (branch, commit) = fixture.change().await;
        fixture.shell(&format!(
            "cd work; git {script}; git push -qf ../remote main"
        ));
        let advanced = branch.advance(&commit).await;
        assert!(
            matches!(advanced, Err(PushError::Outdated { .. })),
            "{advanced:?}"
        );
        fixture.shell("git -C work commit -q --allow-empty -m mine");
        let created = fixture.create(&branch).await;
        assert!(
            matches!(created, Err(PushError::Outdated { .. })),
            "{created:?}"
        );
        assert_eq!(fixture.subjects(), expected);
    }
}

#[tokio::test]
async fn a_rejected_push_quotes_the_server_and_a_token_replaces_the_password() {
    let fixture = Fixture::new().await;
    let branch = fixture.branch("main", "read-only");
    let error = fixture.create(&branch).await.unwrap_err().to_string();
    assert!(
        error.contains("rejected the push (fatal: Authentication failed"),
        "{error}"
    );

    let (branch, hook) = (branch.with_token("secret"), "remote/hooks/pre-receive");
    let hook = fixture.root.path().join(hook);
    fs::write(&hook, "#!/bin/sh\necho main is protected\nexit 1\n").unwrap();
    fs::set_permissions(&hook, fs::Permissions::from_mode(0o755)).unwrap();
    let error = fixture.create(&branch).await.unwrap_err().to_string();
    assert!(
        error.contains("rejected the push (main is protected)"),
        "{error}"
    );

    fs::remove_file(hook).unwrap();
    fixture.create(&branch).await.unwrap();
    assert_eq!(fixture.subjects(), "two\none\n");
}

#[tokio::test]
async fn a_tag_is_not_a_branch() {
    let fixture = Fixture::new().await;
    fixture.shell("git -C work push -q ../remote HEAD:refs/tags/v1");
    let error = fixture.branch("v1", "secret").fetch().await.err();
    assert!(
        matches!(error, Some(GitError::ReferenceNotFound { .. })),
        "{error:?}"
    );
}

#[tokio::test]
async fn the_ssh_keys_of_the_user_are_never_used() {
    let url = "ssh://git@127.0.0.1:1/remote".parse().unwrap();
    let branch = Branch::new(url, "main", Credentials::Anonymous, Duration::from_secs(60));
    let pushed = Fixture::new().await.create(&branch).await;
    assert!(matches!(pushed, Err(PushError::NoKey { .. })), "{pushed:?}");
}
