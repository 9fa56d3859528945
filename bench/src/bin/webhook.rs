//! Measures the time from a webhook to the start of evaluation: `cargo run --profile published -p nico-bench --bin
//! webhook`.
//!
//! `nico server` syncs a cluster from a Git server on loopback. Each sample pushes a commit, sends the webhook as
//! GitHub would, and ends when the server starts `nix eval` for that commit. The machines are SSH test servers, and
//! the flake fails to evaluate, so that the server is idle between samples. Needs `git` and `nix`, and the binary
//! `nico` beside this program.

use std::fs::{self, Permissions};
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Parser;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{ListParams, PostParams};
use kube::config::{AuthInfo, KubeConfigOptions, Kubeconfig};
use kube::{Api, Client, Config};
use nico_api::{GitSyncSpec, NixosConfiguration};
use nico_bench::ending::until_signal;
use nico_bench::git;
use nico_bench::percentile::percentile;
use nico_bench::spawn::{self, PATIENCE};
use nico_bench::table::{Against, Table};
use nico_git_server::GitServer;
use nico_ssh::test_server::{Behaviour, Reply, TestServer, key, pem};
use ring::hmac;
use serde_json::json;
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::net::unix::pipe;
use tokio::process::Command;
use tokio::time::{sleep, timeout};

const FACTS: &str = include_str!("../../../crates/operator/machines/src/facts/fixtures/nixos.txt");

/// Replaces `nix`, and reports each evaluation of a flake on the pipe beside it.
const NIX: &str = r#"#!/bin/sh
case " $* " in *" eval "*"nixosConfigurations "*) echo >"${0%/*}/evaluations" ;; esac
PATH=${PATH#*:} exec nix "$@"
"#;

/// The seed of the user's SSH key. Hosts use their numbers.
const USER_KEY: u8 = 255;

/// Measure the time from a webhook to the start of evaluation, and print a table.
#[derive(Parser)]
struct Arguments {
    /// Machines in the cluster.
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..=200))]
    machines: u8,
    /// Commits to measure.
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..))]
    commits: u32,
    /// The binary to measure; by default the one beside this program.
    #[arg(long, value_name = "FILE")]
    nico: Option<PathBuf>,
}

fn main() -> Result<()> {
    tokio::runtime::Runtime::new()?.block_on(until_signal(measure(&Arguments::parse())))
}

#[expect(clippy::print_stdout, reason = "the table is the result")]
async fn measure(arguments: &Arguments) -> Result<()> {
    let directory = tempfile::tempdir()?;
    let root = directory.path();
    let mut evaluations = watch_evaluations(&root.join("bin")).await?;
    let mut server = Command::new(spawn::nico(arguments.nico.as_deref())?);
    server.args([
        "server",
        "--listen=127.0.0.1:0",
        "--metrics-port=0",
        "--health-check-port=0",
        "--data",
    ]);
    server.arg(root.join("data")).env(
        "PATH",
        format!("{}/bin:{}", root.display(), std::env::var("PATH")?),
    );
    let (_server, ()) = spawn::spawn(server, |line| line.starts_with("Next").then_some(())).await?;
    let kubeconfig = Kubeconfig::read_from(root.join("data/admin.kubeconfig"))?;
    let mut config =
        Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await?;
    config.proxy_url = None;
    let client = Client::try_from(config.clone())?;
    config.auth_info = AuthInfo::default();
    let anonymous = Client::try_from(config)?;

    let secret =
        json!({"metadata": {"name": "key"}, "stringData": {"ssh-privatekey": pem(&key(USER_KEY))}});
    let secrets: Api<Secret> = Api::default_namespaced(client.clone());
    secrets
        .create(&PostParams::default(), &serde_json::from_value(secret)?)
        .await?;
    let git_server = GitServer::start(root, None).await?;
    let (repository, url) = (root.join("clusters"), git_server.url("clusters"));
    git::init(&repository).await?;
    let _hosts = write_manifests(&repository, &url, arguments.machines).await?;
    let mut commit = push(&repository, 0).await?;
    let mut spec = GitSyncSpec::new(url);
    spec.interval = Duration::from_secs(3600).into();
    let sync = nico_sync::enable(&client, "default", "main", spec).await?;
    let key = hmac::Key::new(
        hmac::HMAC_SHA256,
        nico_sync::webhook_token(&client, &sync).await?.as_bytes(),
    );

    let mut samples = Vec::new();
    for number in 1..=arguments.commits {
        timeout(PATIENCE, evaluated(&client, &commit))
            .await
            .context("the server does not evaluate the commit")??;
        commit = push(&repository, number).await?;
        // Discards the reports of earlier commits, until the server has been quiet for a second.
        while timeout(Duration::from_secs(1), evaluations.next_line())
            .await
            .is_ok()
        {}
        let payload = json!({"ref": "refs/heads/main", "after": commit}).to_string();
        let signature = hmac::sign(&key, payload.as_bytes());
        let hex = hex::encode(signature);
        let request = http::Request::post("/hook/default/main")
            .header("X-Hub-Signature-256", format!("sha256={hex}"));
        let started = Instant::now();
        anonymous
            .request_text(request.body(payload.into_bytes())?)
            .await?;
        timeout(PATIENCE, evaluations.next_line())
            .await
            .context("the webhook starts no evaluation")??;
        samples.push(started.elapsed());
        ensure!(
            has_attempt(&client, &commit, false).await?,
            "the evaluation was not for {commit}"
        );
    }
    let mut table = Table::default();
    for (name, share) in [("median", 0.5), ("slowest", 1.0)] {
        let measure = format!(
            "webhook to `nix eval`, {} machines: {name} of {}",
            arguments.machines,
            samples.len()
        );
        table.add(
            measure,
            percentile(&mut samples, share).as_secs_f64(),
            "s",
            Against::AtMost(1.0),
        );
    }
    println!("{table}");
    Ok(())
}

/// Puts a `nix` into `directory` that yields a line whenever it starts to evaluate a flake.
async fn watch_evaluations(directory: &Path) -> Result<Lines<BufReader<pipe::Receiver>>> {
    fs::create_dir(directory)?;
    fs::write(directory.join("nix"), NIX)?;
    fs::set_permissions(directory.join("nix"), Permissions::from_mode(0o755))?;
    let path = directory.join("evaluations");
    ensure!(
        Command::new("mkfifo").arg(&path).status().await?.success(),
        "mkfifo failed"
    );
    Ok(BufReader::new(
        pipe::OpenOptions::new()
            .read_write(true)
            .open_receiver(path)?,
    )
    .lines())
}

/// Starts the hosts, and writes their Machines and the cluster.
async fn write_manifests(repository: &Path, url: &str, count: u8) -> Result<Vec<TestServer>> {
    let (mut hosts, mut names, mut text) = (Vec::new(), Vec::new(), String::new());
    for number in 1..=count {
        let behaviour = Behaviour::new(key(number)).authorize(&key(USER_KEY));
        let behaviour = behaviour.on_command(|_| Reply::stdout(FACTS));
        let host = TestServer::start_at((Ipv4Addr::LOCALHOST, 0).into(), behaviour).await?;
        let name = format!("m-{number:03}");
        let machine = json!({
            "apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine", "metadata": {"name": name},
            "spec": {"ipAddress": "127.0.0.1", "sshPort": host.address().port(), "sshKeySecretRef": {"name": "key"}},
        });
        text += &format!("{machine}\n");
        names.push(name);
        hosts.push(host);
    }
    let cluster = json!({
        "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster", "metadata": {"name": "home"},
        "spec": {
            "gitRepo": url, "ref": "main",
            "controlPlane": {"machines": names[..1]}, "dataPlane": {"machines": names[1..]},
        },
    });
    fs::write(
        repository.join("manifests/cluster.json"),
        format!("{text}{cluster}\n"),
    )?;
    Ok(hosts)
}

/// Commits a new flake and returns the commit.
async fn push(repository: &Path, number: u32) -> Result<String> {
    let flake =
        format!("{{ outputs = _: {{ nixosConfigurations = throw \"commit {number}\"; }}; }}\n");
    fs::write(repository.join("flake.nix"), flake)?;
    git::commit(repository).await
}

async fn evaluated(client: &Client, commit: &str) -> Result<()> {
    while !has_attempt(client, commit, true).await? {
        sleep(Duration::from_millis(200)).await;
    }
    Ok(())
}

/// Whether a configuration has started an attempt for `commit`, or with `is_finished`, has finished one.
async fn has_attempt(client: &Client, commit: &str, is_finished: bool) -> Result<bool> {
    let api: Api<NixosConfiguration> = Api::default_namespaced(client.clone());
    let configurations = api.list(&ListParams::default()).await?.into_iter();
    let mut attempts = configurations.filter_map(|it| it.status?.last_attempt);
    Ok(attempts
        .any(|it| it.commit.as_deref() == Some(commit) && (!is_finished || it.outcome.is_some())))
}
