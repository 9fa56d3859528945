//! Named kubeconfigs, their revocation, and the audit log.

use std::fs;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use nico_e2e::{Process, eventually, output, skipped_without};

use crate::server::backups::unpack_format_2;
use crate::server::browser::CURL;
use crate::server::laptop::{Laptop, machine};

/// Requests a page with the cookies in the file `jar`, checks the status code, and returns the body.
pub(crate) fn browse(
    laptop: &Laptop,
    jar: &str,
    url: &str,
    form: Option<&str>,
    code: u16,
) -> Result<String> {
    let (mut curl, jar) = (Command::new("curl"), laptop.path(jar));
    curl.args(CURL)
        .args(["--insecure", "--include", "--cookie"]);
    curl.arg(&jar).arg("--cookie-jar").arg(&jar);
    curl.args(form.iter().flat_map(|form| ["--data", form]));
    let answer = output(curl.arg(url.trim()))?;
    ensure!(
        answer.starts_with(&format!("HTTP/2 {code}")),
        "{url}: {answer}"
    );
    Ok(answer)
}

/// Starts the server, points these kubeconfigs at its new port, and returns its URL.
async fn serve(laptop: &Laptop, kubeconfigs: &[&str]) -> Result<(Process, String)> {
    let (server, link) = laptop.serve().await?;
    let url: String = link.split("/ui/").take(1).collect();
    for file in kubeconfigs {
        let text = fs::read_to_string(laptop.path(file))?;
        let old = text
            .split_whitespace()
            .find(|it| it.starts_with("https://"));
        fs::write(laptop.path(file), text.replace(old.context("a URL")?, &url))?;
    }
    Ok((server, url))
}

fn kubectl(laptop: &Laptop, arguments: &str) -> Result<String> {
    output(&mut laptop.shell(&format!("kubectl {arguments}"))?)
}

/// Starts a watch, and waits until it is open. The process prints `ended` when the server closes it.
async fn watch(laptop: &Laptop, credential: &str) -> Result<Process> {
    let script =
        format!("kubectl {credential} get --raw '/api/v1/namespaces?watch=1' || true; echo ended");
    let log = laptop.path(&format!("{}.log", rand::random::<u64>()));
    let watch = Process::start(laptop.shell(&script)?, log)?;
    watch.says("ADDED").await?;
    Ok(watch)
}

#[tokio::test(flavor = "multi_thread")]
async fn roles_and_expiries_are_enforced_and_changes_are_logged_with_their_author() -> Result<()> {
    if skipped_without(&[("curl", "curl")]) {
        return Ok(());
    }
    let laptop = Laptop::new()?;
    let (server, url) = serve(&laptop, &[]).await?;
    server.says("leading").await?;
    laptop.nico("server kubeconfig create brief --role view --expires 6s --file brief")?;
    let expiring = watch(&laptop, "--kubeconfig brief").await?;
    laptop.nico("server kubeconfig create alice --role admin --file alice")?;
    let viewer = laptop.nico("server kubeconfig create viewer --role view")?;
    fs::write(laptop.path("viewer"), viewer)?;
    laptop.expect(
        "server kubeconfig create alice --role view",
        1,
        "revoke it first",
    )?;
    laptop.expect("server kubeconfig revoke nobody", 1, "none with this name")?;

    laptop.apply(&machine("m"))?;
    kubectl(
        &laptop,
        "--kubeconfig alice create secret generic s --from-literal=a=swordfish",
    )?;
    laptop
        .until("machines --kubeconfig viewer", 3, "MissingCredentials")
        .await?;
    laptop.nico("status --kubeconfig viewer")?;
    for forbidden in [
        "get secrets",
        "delete mach m",
        "--as kubernetes-admin get mach",
    ] {
        let error = kubectl(&laptop, &format!("--kubeconfig viewer {forbidden}")).err();
        ensure!(
            error.is_some_and(|it| it.to_string().contains("Forbidden")),
            "{forbidden}"
        );
    }
    for forbidden in [
        "server backup -",
        "server login",
        "server logout",
        "server kubeconfig create x --role view",
        "server kubeconfig revoke alice",
    ] {
        laptop.expect(&format!("{forbidden} --kubeconfig viewer"), 1, "role admin")?;
    }

    let link = laptop.nico("server login --kubeconfig alice")?;
    browse(&laptop, "jar", &link, Some(""), 303)?;
    browse(&laptop, "other", &link, Some(""), 401)?;
    let page = format!("{url}/ui/machines/default/m");
    let html = browse(&laptop, "jar", &page, None, 200)?;
    let csrf = &html
        .split("name=\"csrf\" value=\"")
        .nth(1)
        .context("a form")?[..64];
    browse(
        &laptop,
        "jar",
        &page,
        Some(&format!("action=begin-maintenance&csrf={csrf}")),
        303,
    )?;
    browse(
        &laptop,
        "jar",
        &format!("{url}/ui/logout"),
        Some(&format!("csrf={csrf}")),
        303,
    )?;

    expiring.says("ended").await?;
    laptop.expect("status --kubeconfig brief", 1, "expired at")?;
    laptop.expect("server kubeconfig list", 0, "brief   view   Expired")?;

    let log = server.log();
    let audit = Vec::from_iter(log.lines().filter(|line| line.contains("audit")));
    for words in [
        &["kubeconfig created", r#"user="admin""#, r#"name="alice""#][..],
        &[
            "object changed",
            r#"user="alice""#,
            r#"verb="create""#,
            r#"name="s""#,
        ],
        &["change refused", "viewer may not delete machines default/m"],
        &["logged in", "of alice"],
        &["login failed", "address=127.0.0.1"],
        &["web UI action", "of alice", "begin-maintenance"],
        &["object changed", "of alice", r#"resource="machines""#],
        &["logged out", "of alice"],
        &["request refused", "expired at"],
    ] {
        let has_all = |line: &&str| words.iter().all(|it| line.contains(it));
        ensure!(audit.iter().any(has_all), "{words:?} in {audit:#?}");
    }
    let token = link.trim().rsplit('/').next().context("a token")?;
    for absent in ["swordfish", token, csrf, "leases", "/status"] {
        ensure!(!audit.concat().contains(absent), "{absent} in {audit:#?}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_kubeconfig_of_an_earlier_release_is_revoked_for_good_with_all_it_created() -> Result<()>
{
    if skipped_without(&[("curl", "curl")]) {
        return Ok(());
    }
    let laptop = Laptop::new()?;
    unpack_format_2(&laptop)?;
    fs::copy(laptop.path("data/admin.kubeconfig"), laptop.path("lost"))?;
    let (server, url) = serve(&laptop, &["lost"]).await?;
    laptop.nico("server kubeconfig create second --role admin --file second --kubeconfig lost")?;
    laptop.nico("server kubeconfig create third --role admin --file third --kubeconfig second")?;
    browse(
        &laptop,
        "jar",
        &laptop.nico("server login --kubeconfig lost")?,
        Some(""),
        303,
    )?;
    let script = r#"kubectl create clusterrolebinding robot --clusterrole cluster-admin --serviceaccount default:default >&2
        echo '{"spec": {}}' | kubectl create --raw /api/v1/namespaces/default/serviceaccounts/default/token -f -"#;
    let request: serde_json::Value = serde_json::from_str(&output(&mut laptop.shell(script)?)?)?;
    let token = request["status"]["token"].as_str().context("a token")?;
    let robot =
        format!("--kubeconfig /dev/null --server {url} --insecure-skip-tls-verify --token {token}");
    laptop.nico("server backup before.jsonl")?;

    let (of_lost, of_robot) = (
        watch(&laptop, "--kubeconfig lost").await?,
        watch(&laptop, &robot).await?,
    );
    laptop.expect(
        "server kubeconfig revoke admin",
        0,
        "still valid: second, third",
    )?;
    of_lost.says("ended").await?;
    laptop.expect("status --kubeconfig lost", 1, "was revoked at")?;
    browse(&laptop, "jar", &format!("{url}/ui/"), None, 401)?;
    laptop.nico("status --kubeconfig third")?;
    ensure!(!of_robot.log().contains("ended"));
    laptop.expect(
        "server kubeconfig revoke admin --cascade",
        0,
        "Revoked admin, second, third",
    )?;
    of_robot.says("ended").await?;
    ensure!(kubectl(&laptop, &format!("{robot} get namespaces")).is_err());
    fs::remove_file(laptop.path("data/admin.kubeconfig"))?;
    eventually("a new kubeconfig", async || {
        laptop.nico("server kubeconfig list").map(Some)
    })
    .await?;
    drop(server);

    let kubeconfigs = ["lost", "third"];
    for (restore, removed, is_revoked) in [
        (None, None, true),
        (Some("before.jsonl --force"), None, true),
        (
            Some("before.jsonl --force"),
            Some("data/objects/certificates"),
            true,
        ),
        (Some("before.jsonl --keep-kubeconfigs"), Some("data"), false),
        (
            Some("before.jsonl --force --revoke-kubeconfigs"),
            None,
            true,
        ),
        (Some("before.jsonl"), Some("data"), true),
    ] {
        if let Some(directory) = removed {
            fs::remove_dir_all(laptop.path(directory))?;
        }
        if let Some(arguments) = restore {
            let said = laptop.nico(&format!("server restore {arguments}"))?;
            ensure!(said.contains("are valid again") != is_revoked, "{said}");
        }
        let _server = serve(&laptop, &kubeconfigs).await?;
        laptop.nico("server kubeconfig list")?;
        let (code, words) = if is_revoked {
            (1, "was revoked at")
        } else {
            (0, "Valid")
        };
        for file in kubeconfigs {
            let listed = laptop.expect(
                &format!("server kubeconfig list --kubeconfig {file}"),
                code,
                words,
            );
            listed.with_context(|| format!("after restoring {restore:?}"))?;
        }
    }
    Ok(())
}
