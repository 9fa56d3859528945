//! The server on a disk that fills up.

use std::fs;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use nico_e2e::{Process, eventually, output, skipped_without};

use crate::server::access::browse;
use crate::server::browser::CURL;
use crate::server::laptop::{Laptop, machine};

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_is_reported_everywhere_and_writes_resume_without_a_restart() -> Result<()> {
    if skipped_without(&[("curl", "curl")]) {
        return Ok(());
    }
    let laptop = Laptop::new()?;
    fs::remove_file(laptop.path("bin/git"))?;
    // The tmpfs exists only in the mount namespace of this process, and disappears with it.
    let script = "mkdir data; exec unshare --mount sh -c 'mount -t tmpfs -o size=16m none data && echo mounted $$ && exec sleep 600'";
    let namespace = Process::start(laptop.shell(script)?, laptop.path("namespace.log"))?;
    let process = namespace.says("mounted").await?.replace("mounted ", "");
    let disk = std::path::PathBuf::from(format!(
        "/proc/{process}/root{}",
        laptop.path("data").display()
    ));
    let serve = async || {
        let command = laptop.command(
            &format!("nsenter --mount --target {process}"),
            "server --listen 127.0.0.1:0",
        )?;
        let server = Process::start(command, laptop.path("server.log"))?;
        let link = server.says("/ui/login/").await?;
        fs::copy(
            disk.join("admin.kubeconfig"),
            laptop.path("data/admin.kubeconfig"),
        )?;
        anyhow::Ok((server, link.split("/ui/").take(1).collect::<String>()))
    };
    let (server, url) = serve().await?;
    server.says("leading").await?;
    server.says("backup written").await?;
    let started = server.says("probes_address=").await?;
    ensure!(started.contains("metrics_address=127.0.0.1:"), "{started}");
    let probes = started
        .split_whitespace()
        .find_map(|it| it.strip_prefix("probes_address="));
    let probes = format!("http://{}", probes.context("an address")?);
    let wait_for_readiness = async |expected: &str| {
        eventually(expected, async || {
            let mut curl = Command::new("curl");
            curl.args(CURL)
                .args(["--insecure", "--write-out", "%{http_code} "]);
            for url in [
                format!("{url}/readyz"),
                format!("{probes}/readyz"),
                format!("{url}/livez"),
            ] {
                curl.args(["--output", "/dev/null", &url]);
            }
            Ok((output(&mut curl)?.trim() == expected).then_some(()))
        })
        .await
    };
    wait_for_readiness("200 200 200").await?;
    laptop.expect("status", 0, "is not in PATH")?;
    laptop.apply(&machine("before"))?;
    laptop.nico("server kubeconfig create lost --role admin --file lost")?;

    ensure!(fs::write(disk.join("filler"), vec![1; 16 << 20]).is_err());
    let mut large = machine("refused");
    large["metadata"]["annotations"]["text"] = "x".repeat(200_000).into();
    // The database may have room for a few more writes.
    let mut refusals = (0..20).filter_map(|number| {
        large["metadata"]["name"] = format!("large-{number}").into();
        Some((number, laptop.apply(&large).err()?))
    });
    let (accepted, error) = refusals.next().context("a refused write")?;
    ensure!(format!("{error:#}").contains("No space left"), "{error:#}");
    wait_for_readiness("500 503 200").await?;
    for command in ["status", "health"] {
        let ended = laptop.command("", command)?.output()?;
        let said = String::from_utf8([ended.stdout, ended.stderr].concat())?;
        ensure!(
            !ended.status.success() && said.contains("is full"),
            "{command}: {said}"
        );
    }
    laptop.expect("server kubeconfig revoke lost", 1, "it is in effect")?;
    laptop.expect("status --kubeconfig lost", 1, "was revoked")?;
    let link = laptop.nico("server login")?;
    browse(&laptop, "jar", &link, Some(""), 303)?;
    browse(&laptop, "other", &link, Some(""), 401)?;
    let page = browse(&laptop, "jar", &format!("{url}/ui/"), None, 200)?;
    for words in ["is full", "is not in PATH", "before"] {
        ensure!(page.contains(words), "{words} in {page}");
    }
    laptop.nico("server backup full.jsonl")?;

    fs::remove_file(disk.join("filler"))?;
    wait_for_readiness("200 200 200").await?;
    laptop.apply(&machine("latest"))?;
    eventually("a reconcile", async || {
        let script = "kubectl get mach latest -o jsonpath={.status.conditions}";
        Ok(output(&mut laptop.shell(script)?)?
            .contains("MissingCredentials")
            .then_some(()))
    })
    .await?;
    eventually("no warning", async || {
        Ok((!laptop.nico("status")?.contains("not stored")).then_some(()))
    })
    .await?;
    drop(server);

    let (_server, url) = serve().await?;
    let names = output(&mut laptop.shell("kubectl get mach -o name")?)?;
    ensure!(
        names.lines().count() == 2 + accepted && names.contains("latest"),
        "{names}"
    );
    laptop.expect("server kubeconfig list", 0, "lost   admin  Revoked")?;
    browse(&laptop, "jar", &format!("{url}/ui/"), None, 200).map(drop)
}
