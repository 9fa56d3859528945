//! Runs the operator until it has evaluated the system of every machine.

use std::fs::{self, Permissions};
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use futures::future::try_join_all;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::PostParams;
use kube::core::NamespaceResourceScope;
use kube::runtime::conditions::is_crd_established;
use kube::runtime::wait::await_condition;
use kube::{Api, Client, Resource, ResourceExt};
use nico_api::nixos_configuration::Step;
use nico_api::{Machine, NixosConfiguration};
use nico_bench::api_server::ApiServer;
use nico_bench::metrics;
use nico_bench::spawn::PATIENCE;
use nico_ssh::test_server::{Behaviour, Reply, TestServer, key, pem};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tokio::process::Child;
use tokio::time::timeout;

use crate::flake::{Nix, Repository};
use crate::memory_limit::MemoryLimit;
use crate::usage::{self, Usage};

const FACTS: &str =
    include_str!("../../../../crates/operator/machines/src/facts/fixtures/nixos.txt");

/// Replaces `nix-store`, and makes builds wait for as long as the operator runs.
const NIX_STORE: &str = r#"#!/bin/sh
case "$1 $2" in "--realise "*.drv) exec tail --pid="$PPID" -f /dev/null ;; esac
PATH=${PATH#*:} exec nix-store "$@"
"#;

/// The seed of the user's SSH key. Hosts use their numbers.
const USER_KEY: u8 = 255;

const DEADLINE: Duration = Duration::from_secs(3600);

pub(crate) struct Run<'a> {
    pub nico: &'a Path,
    pub nix: &'a Nix,
    pub repository: &'a Repository,
    /// The operator's work directory.
    pub work: PathBuf,
    pub limit: Option<&'a MemoryLimit>,
}

impl Run<'_> {
    /// Measures from the creation of the configurations until the last one is evaluated. Also returns
    /// the number of processes that evaluated systems.
    pub(crate) async fn measure(&self) -> Result<(Usage, f64)> {
        let server = ApiServer::start(self.nico).await?;
        let client = server.client();
        let _hosts = self.create_machines(&client).await?;
        let port = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?
            .local_addr()?
            .port();
        let mut operator = self.start_operator(&server, port)?;
        let pid = operator.id().context("the operator has exited")?;
        let machines: Api<Machine> = Api::default_namespaced(client.clone());
        for name in &self.repository.machines {
            let is_reached = |it: Option<&Machine>| it.is_some_and(Machine::is_discoverable);
            let reached = timeout(
                PATIENCE,
                await_condition(machines.clone(), name, is_reached),
            );
            reached.await.context("the operator does not probe")??;
        }

        let all = self.repository.machines.iter();
        let evaluated = try_join_all(all.map(|name| self.evaluate(&client, name)));
        let (usage, evaluated) = usage::during(pid, timeout(DEADLINE, evaluated)).await;
        let page = metrics::page(port).await;
        // Unlike SIGKILL, this lets the operator end its child processes.
        let pid = Pid::from_raw(pid.try_into()?).context("the operator has no process ID")?;
        kill_process(pid, Signal::TERM)?;
        timeout(PATIENCE, operator.wait()).await??;
        evaluated??;
        let processes = metrics::sum(&page?, "nio_nixos_builds_total{build_type=\"evaluate\"");
        Ok((usage, processes as f64))
    }

    async fn create_machines(&self, client: &Client) -> Result<Vec<TestServer>> {
        let crds: Api<CustomResourceDefinition> = Api::all(client.clone());
        for (_, crd) in nico_api::crds::all() {
            let name = crds.create(&PostParams::default(), &crd).await?.name_any();
            let established = await_condition(crds.clone(), &name, is_crd_established());
            timeout(PATIENCE, established).await??;
        }
        let data = json!({"ssh-privatekey": pem(&key(USER_KEY))});
        create::<Secret>(client, "key", json!({"stringData": data})).await?;
        let mut hosts = Vec::new();
        for (name, number) in self.repository.machines.iter().zip(1..) {
            let behaviour = Behaviour::new(key(number)).authorize(&key(USER_KEY));
            let behaviour = behaviour.on_command(|_| Reply::stdout(FACTS));
            let host = TestServer::start_at((Ipv4Addr::LOCALHOST, 0).into(), behaviour).await?;
            let spec = json!({
                "ipAddress": "127.0.0.1", "sshPort": host.address().port(),
                "sshKeySecretRef": {"name": "key"},
            });
            create::<Machine>(client, name, json!({"spec": spec})).await?;
            hosts.push(host);
        }
        Ok(hosts)
    }

    fn start_operator(&self, server: &ApiServer, metrics_port: u16) -> Result<Child> {
        // All runs share Nix's caches, so that none of them fetches nixpkgs.
        let cache = self.work.join("home/.cache");
        if !cache.exists() {
            fs::create_dir_all(self.work.join("home"))?;
            symlink(self.nix.home.join(".cache"), cache)?;
        }
        let nix_store = server.folder().join("nix-store");
        fs::write(&nix_store, NIX_STORE)?;
        fs::set_permissions(nix_store, Permissions::from_mode(0o755))?;
        let path = format!("{}:{}", server.folder().display(), std::env::var("PATH")?);
        let mut command = self.nix.command(self.nico);
        command
            .args([
                "operator",
                "--allow-file-urls=true",
                "--health-check-port=0",
            ])
            .arg(format!("--metrics-port={metrics_port}"))
            .env("PATH", path)
            .env("KUBECONFIG", server.kubeconfig())
            .env("NIO_BASE_CONFIG_PATH", &self.work)
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        let operator = command.spawn()?;
        if let Some((limit, pid)) = self.limit.zip(operator.id()) {
            fs::write(limit.directory.join("cgroup.procs"), pid.to_string())?;
        }
        Ok(operator)
    }

    /// Creates the configuration of a machine, and waits until its attempt has passed the evaluation.
    async fn evaluate(&self, client: &Client, name: &str) -> Result<()> {
        let spec = json!({
            "gitRepo": format!("file://{}", self.repository.directory.display()), "ref": "main",
            "flake": format!("#{name}"), "machineRef": {"name": name},
        });
        create::<NixosConfiguration>(client, name, json!({"spec": spec})).await?;
        let attempt = |it: &NixosConfiguration| it.status.as_ref()?.last_attempt.clone();
        let is_evaluated =
            |it: &NixosConfiguration| attempt(it).is_some_and(|it| it.step >= Some(Step::Build));
        let has_ended =
            |it: &NixosConfiguration| attempt(it).is_some_and(|it| it.outcome.is_some());
        let is_done = |it: Option<&NixosConfiguration>| {
            it.is_some_and(|it| is_evaluated(it) || has_ended(it))
        };
        let api: Api<NixosConfiguration> = Api::default_namespaced(client.clone());
        match await_condition(api, name, is_done).await? {
            Some(it) if !is_evaluated(&it) => bail!("{name} failed: {}", json!(it.status)),
            _ => Ok(()),
        }
    }
}

async fn create<K>(client: &Client, name: &str, mut object: Value) -> Result<()>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Clone + std::fmt::Debug,
    K: serde::Serialize + serde::de::DeserializeOwned,
{
    object["metadata"] = json!({"name": name});
    let object: K = serde_json::from_value(object)?;
    let api: Api<K> = Api::default_namespaced(client.clone());
    api.create(&PostParams::default(), &object).await?;
    Ok(())
}
