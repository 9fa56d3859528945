//! Repositories on real servers: `git http-backend` behind TLS and a login, and `sshd`; and what
//! else a flake needs from there.

use anyhow::{Context, Result, ensure};
use nico_e2e::{OneHost, skipped};
use nico_git_server::GitServer;
use russh::keys::{Algorithm, PrivateKey};
use serde_json::json;
use tempfile::TempDir;

const TOKEN: &str = "t0ken-of-the-server";

async fn secret(one: &OneHost, data: serde_json::Value) -> Result<()> {
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "git"}, "stringData": data,
    });
    one.lab.apply(&secret.to_string()).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_whose_authority_is_our_own_is_trusted_when_that_is_named() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let directory = TempDir::new()?;
    let authority = directory.path().join("authority.pem");
    let named = authority.display().to_string();
    let one = OneHost::start(&[("GIT_SSL_CAINFO", &named)]).await?;
    let gateway = one.lab.stack.sandbox().network().gateway();
    let login = Some(("x-access-token", TOKEN));
    let (server, own) = GitServer::start_tls_at(gateway, one.repository(), login).await?;
    let (_, stranger) = GitServer::start_tls_at(gateway, one.repository(), login).await?;

    std::fs::write(&authority, stranger)?;
    secret(&one, json!({"token": TOKEN})).await?;
    let first = one.push("first", "")?;
    let private = json!({"gitRepo": server.url(".git"), "credentialsRef": {"name": "git"}});
    one.configure(private).await?;
    let message = one.reason("GitAuthenticationFailed").await?;
    ensure!(message.contains("GIT_SSL_CAINFO"), "{message}");
    ensure!(
        server.lookups() == 0,
        "it talked to a server that it does not trust"
    );

    std::fs::write(&authority, own)?;
    let wish = [
        "annotate",
        "nixconf",
        "web",
        "nio.homystack.com/reconcile-at=now",
    ];
    one.lab.kubectl(&wish).await?;
    one.applied(&first).await?;
    // A push is followed there, too.
    let second = one.push("second", "")?;
    one.applied(&second).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repository_over_ssh_needs_the_key_and_the_right_host_key() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let one = OneHost::start(&[]).await?;
    // The host is the Git server as well: it has an `sshd` and a `git`.
    let host = one.host()?;
    let address = host.address();
    let url = format!("ssh://root@{address}/root/configurations.git");
    read_input(&one, &url)?;
    let first = one.push("first", "")?;
    let cloned = std::process::Command::new("git")
        .args(["clone", "--quiet", "--bare"])
        .arg(one.repository())
        .arg(host.disk().join("root/configurations.git"))
        .status()?;
    ensure!(cloned.success());
    let key = one.lab.stack.sandbox().private_key()?;
    let right = format!("{address} {}", host.public_key());
    let other = PrivateKey::random(&mut rand::rng(), Algorithm::Ed25519)?;
    let wrong = format!("{address} {}", other.public_key().to_openssh()?);
    let stranger = other.to_openssh(russh::keys::ssh_key::LineEnding::LF)?;

    secret(&one, json!({"ssh-privatekey": key, "known_hosts": wrong})).await?;
    one.configure(json!({"gitRepo": url, "credentialsRef": {"name": "git"}}))
        .await?;
    let message = one.reason("GitAuthenticationFailed").await?;
    ensure!(message.contains("host key"), "{message}");
    ensure!(message.contains("known_hosts"), "{message}");

    // A key that the server does not know is something else.
    let strange = json!({"ssh-privatekey": stranger.as_str(), "known_hosts": right});
    secret(&one, strange).await?;
    one.web("the key is refused", |web| {
        let status = web.status.clone().unwrap_or_default();
        let ready = nico_api::condition::find(&status.conditions, "Ready");
        ready.is_some_and(|it| it.message.contains("cannot authenticate to"))
    })
    .await?;
    ensure!(one.switches()?.is_empty());

    secret(&one, json!({"ssh-privatekey": key, "known_hosts": right})).await?;
    let web = one.applied(&first).await?;
    let commit = web.status.context("a status")?.applied_commit;
    ensure!(commit.as_ref() == Some(&first));
    // The key opens the private input as well.
    let content = one.on_host("cat /etc/content")?;
    ensure!(content == "private first", "{content}");
    Ok(())
}

/// Lets the flake read a file of another repository, which is a branch of its own as it is now, and
/// say what is in there and what is in its own.
fn read_input(one: &OneHost, url: &str) -> Result<()> {
    one.push("private", "")?;
    let branched = std::process::Command::new("git")
        .args(["branch", "inputs"])
        .current_dir(one.repository())
        .status()?;
    ensure!(branched.success());
    let flake = std::fs::read_to_string(one.repository().join("flake.nix"))?;
    let input = format!("inputs.it = {{ url = \"git+{url}?ref=inputs\"; flake = false; }};");
    let content = r#""${builtins.readFile "${it}/content"} ${builtins.readFile ./content}""#;
    let flake = flake
        .replace(
            "outputs = { self }:",
            &format!("{input} outputs = {{ self, it }}:"),
        )
        .replace("(builtins.readFile ./content)", content);
    one.write("flake.nix", &flake)
}

/// SHA-256 of the text `large`.
const LARGE: &str = "d35c416a85b807e9b5384915d6ebb4a9f7352713efd89857b45a242f473728a9";

#[tokio::test(flavor = "multi_thread")]
async fn a_flake_has_its_large_files_and_its_private_inputs() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let one = OneHost::start(&[]).await?;
    let gateway = one.lab.stack.sandbox().network().gateway();
    let login = Some(("x-access-token", TOKEN));
    let server = GitServer::start_at(gateway, one.repository(), login).await?;
    let url = server.url(".git");
    read_input(&one, &url)?;
    let pointer =
        format!("version https://git-lfs.github.com/spec/v1\noid sha256:{LARGE}\nsize 5\n");
    let commit = one.push(&pointer, "")?;
    secret(&one, json!({"token": TOKEN})).await?;
    one.configure(json!({"gitRepo": url, "credentialsRef": {"name": "git"}}))
        .await?;
    let message = one.reason("GitFailed").await?;
    ensure!(message.contains("cannot fetch content of"), "{message}");

    let objects = ".git/lfs/objects/d3/5c";
    std::fs::create_dir_all(one.repository().join(objects))?;
    one.write(&format!("{objects}/{LARGE}"), "large")?;
    one.applied(&commit).await?;
    let content = one.on_host("cat /etc/content")?;
    ensure!(content == "private large", "{content}");
    Ok(())
}
