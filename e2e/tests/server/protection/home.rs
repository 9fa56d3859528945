//! The cluster `home`, with a ConfigMap and with a file in a local volume of each node.

use std::fs;

use anyhow::{Context, Result, ensure};
use kube::Api;
use nico_api::KubernetesCluster;
use nico_api::condition::is_true;
use nico_e2e::{Process, commit_runs, eventually, output};
use nico_sandbox::tutorial::REPOSITORY;
use serde_json::{Value, json};

use crate::server::first_cluster::{KUBECTL, shell};
use crate::server::laptop::Laptop;

pub(super) const VOLUME: &str = "/var/lib/rancher/k3s/storage/photos";
pub(super) const MANIFEST: &str = "clusters/manifests/cluster.yaml";

pub(super) struct Home {
    pub(super) laptop: Laptop,
    namespace: &'static str,
    /// The state of the nodes after the cluster was created.
    nodes: Vec<String>,
}

impl Home {
    /// Creates the cluster on `cp` and `w`. Any further host has the label `pool=b`, and stays free.
    pub(super) async fn create(
        namespace: &'static str,
        spares: &[(&str, u8)],
    ) -> Result<(Self, Process)> {
        let laptop = Laptop::for_tutorial(&[&[("cp", 11), ("w", 21)], spares].concat())?;
        let (server, _) = laptop.serve().await?;
        let mut home = Self {
            laptop,
            namespace,
            nodes: vec![],
        };
        home.enroll()?;
        home.run(&format!(
            "nico machines accept cp; nico machines accept w --label pool=a
            nico init clusters --repository {REPOSITORY} --deploy-key --control-plane cp"
        ))?;
        for (name, _) in spares {
            home.run(&format!(
                "nico machines accept {name} --label pool=b; nico init clusters"
            ))?;
        }
        home.edit(&json!({"spec": {
            "dataPlane": {"machines": null, "machineSelector": {"matchLabels": {"pool": "a"}}, "count": 1},
            "rollout": {"minHealthyTime": "0s"},
        }}))?;
        home.push()?;
        home.settle().await?;
        for host in ["cp", "w"] {
            home.on(
                host,
                &format!("mkdir -p {VOLUME} && echo precious >{VOLUME}/file"),
            )?;
        }
        home.run("nico kubeconfig home; workload create configmap precious")?;
        home.nodes = home.nodes()?;
        Ok((home, server))
    }

    /// Lets the server reach every host, as pending Machines.
    pub(super) fn enroll(&self) -> Result<()> {
        let hosts = self.laptop.sandbox()?.hosts().iter();
        let addresses = Vec::from_iter(hosts.map(|it| it.address().to_string())).join(" ");
        let namespace = self.namespace;
        self.run(&format!("kubectl get namespace {namespace} || kubectl create namespace {namespace}; nico machines add {addresses}")).map(drop)
    }

    /// Runs a script, and returns both of its outputs. `kubectl` is for the server, and `workload` for the cluster.
    pub(super) fn run(&self, script: &str) -> Result<String> {
        let namespace = self.namespace;
        let option = if namespace == "default" {
            String::new()
        } else {
            format!("--namespace {namespace}")
        };
        shell(&self.laptop, &format!(
            "exec 2>&1; nico() {{ command nico \"$@\" {option}; }}; workload() {{ command kubectl \"$@\"; }}
            kubectl() {{ command {KUBECTL} {option} \"$@\"; }}\n{script}"
        ))
    }

    /// Repeats a command until it prints all phrases, with any exit code.
    pub(super) async fn says(&self, command: &str, phrases: &[&str]) -> Result<()> {
        eventually(&format!("`{command}` prints {phrases:?}"), async || {
            let printed = self.run(&format!("{command} || true"))?;
            ensure!(phrases.iter().all(|it| printed.contains(it)), "{printed}");
            Ok(Some(()))
        })
        .await
    }

    pub(super) fn on(&self, host: &str, command: &str) -> Result<String> {
        let ended = self
            .laptop
            .sandbox()?
            .host(host)
            .context("no such host")?
            .run(command)?;
        ensure!(ended.status.success(), "{host}: {command}: {ended:?}");
        Ok(String::from_utf8(ended.stdout)?)
    }

    /// Applies a merge patch to the cluster's manifest.
    pub(super) fn edit(&self, patch: &Value) -> Result<()> {
        let script =
            format!("kubectl patch --local -f {MANIFEST} --type merge -p '{patch}' -o yaml");
        Ok(fs::write(
            self.laptop.path(MANIFEST),
            output(&mut self.laptop.shell(&script)?)?,
        )?)
    }

    pub(super) fn push(&self) -> Result<()> {
        self.run("cd clusters; git add --all; git commit --allow-empty -qm Change; git push -q; nico sync || true").map(drop)
    }

    /// Waits until the cluster is Ready with the last commit.
    pub(super) async fn settle(&self) -> Result<()> {
        let commit = self.run("git -C clusters rev-parse origin/main")?;
        let clusters =
            Api::<KubernetesCluster>::namespaced(self.laptop.client().await?, self.namespace);
        let is_ready = async || {
            let cluster = clusters.get("home").await?;
            let status = cluster.status.unwrap_or_default();
            let is_current = status.observed_generation == cluster.metadata.generation;
            Ok(
                (is_current && is_true(&status.conditions, "Ready") && status.blockers.is_empty())
                    .then_some(()),
            )
        };
        let settled = async {
            commit_runs(&clusters, "home", commit.trim()).await?;
            eventually("the cluster is Ready", is_ready).await
        };
        settled
            .await
            .with_context(|| self.run("nico status || true").unwrap_or_default())
    }

    fn nodes(&self) -> Result<Vec<String>> {
        let command = format!(
            "cat {VOLUME}/file && grep -c ^begin /var/log/activations && systemctl show --property=MainPID k3s"
        );
        ["cp", "w"].iter().map(|it| self.on(it, &command)).collect()
    }

    /// Expects the one activation, without a restart, that gives each machine the key that follows from a new login.
    pub(super) fn expect_new_keys(&mut self) -> Result<()> {
        for node in &mut self.nodes {
            let [data, activations, process] = Vec::from_iter(node.lines())[..] else {
                anyhow::bail!("{node}");
            };
            *node = format!("{data}\n{}\n{process}\n", activations.parse::<u32>()? + 1);
        }
        Ok(())
    }

    /// Checks that the data is there, and that no node has activated a system or restarted Kubernetes.
    pub(super) fn is_untouched(&self) -> Result<()> {
        let nodes = self.nodes()?;
        ensure!(nodes == self.nodes, "{:?} became {nodes:?}", self.nodes);
        let listed = self
            .run("workload get configmap precious >/dev/null; workload get nodes --no-headers")?;
        ensure!(
            listed.lines().count() == 2 && listed.matches(" Ready ").count() == 2,
            "{listed}"
        );
        Ok(())
    }
}
