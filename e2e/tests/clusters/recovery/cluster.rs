//! A cluster with backups, and what a user does with it.

use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use nico_api::condition;
use nico_api::kubernetes_cluster::conditions::{READY, ROLLING_OUT};
use nico_api::kubernetes_cluster::{KubernetesClusterStatus, Phase};
use nico_e2e::{Lab, kubeadm_or_skip, nico_binary, real, say, skipped_without};
use nico_sandbox::distribution::Distribution;
use nico_sandbox::flake::{Repository, SUBDIRECTORY};
use nico_sandbox::host::Host;
use nico_sandbox::stack::Stack;
use nico_sandbox::{Sandbox, manifests};
use nico_testbed::poll;
use serde_json::{Value, json};
use tokio::process::Command;
use tokio::task::block_in_place;

use crate::clusters::least_privilege::{NAMESPACE, RBAC};

pub(crate) const RESTORE: [&str; 4] = ["etcd", "restore", "home", "--yes"];

const TIMEOUT: Duration = Duration::from_secs(480);

const ENVIRONMENT: &[(&str, &str)] = &[
    ("NIO_MACHINE_DISCOVERY_INTERVAL", "5s"),
    ("NIO_RETRY_BASE_DELAY", "1s"),
    ("NICO_NAMESPACE", NAMESPACE),
];

/// The kubeconfig from when the cluster was first Ready.
const OLD_KUBECONFIG: &str = "old.kubeconfig";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Kubeadm,
    /// One control plane node, whose etcd has a small quota.
    SmallKubeadm,
    /// Three control plane nodes. This and the following are simulated, unless a [real release](real) is given.
    Three(Distribution),
    /// Three servers that do not encrypt Secrets.
    UnencryptedK3s,
    SingleK3s,
    SingleK0s,
}

impl Kind {
    pub(crate) fn distribution(self) -> Option<Distribution> {
        match self {
            Self::Kubeadm | Self::SmallKubeadm => None,
            Self::Three(distribution) => Some(distribution),
            Self::UnencryptedK3s | Self::SingleK3s => Some(Distribution::K3s),
            Self::SingleK0s => Some(Distribution::K0s),
        }
    }

    /// Whether a real release takes the place of a simulation.
    pub(crate) fn is_release(self) -> bool {
        self.distribution()
            .is_some_and(|it| real::binary(it, "").is_some())
    }
}

pub(crate) struct Cluster<'a> {
    pub lab: &'a mut Lab,
    pub kind: Kind,
    pub control_plane: Vec<&'static str>,
    pub workers: &'static [&'static str],
    started: Instant,
}

impl Cluster<'_> {
    /// Forms a cluster, and runs a scenario on it.
    pub(crate) async fn run(
        kind: Kind,
        workers: &'static [&'static str],
        scenario: impl AsyncFnOnce(&mut Cluster<'_>) -> Result<()>,
    ) -> Result<()> {
        let kubeadm = matches!(kind, Kind::Kubeadm | Kind::SmallKubeadm).then(kubeadm_or_skip);
        if matches!(kubeadm, Some(None))
            || skipped_without(&[("pgrep", "procps"), ("etcdctl", "etcd-client")])
        {
            return Ok(());
        }
        let control_plane = match kind {
            Kind::SingleK3s | Kind::SingleK0s | Kind::SmallKubeadm => vec!["cp-01"],
            Kind::Kubeadm | Kind::Three(_) | Kind::UnencryptedK3s => {
                vec!["cp-01", "cp-02", "cp-03"]
            }
        };
        let stack = block_in_place(|| {
            let mut sandbox = Sandbox::create(&nico_binary()?)?;
            match (kubeadm.flatten(), kind.distribution()) {
                (Some(kubeadm), _) => kubeadm.install(&mut sandbox)?,
                (None, Some(distribution)) => real::or_simulated(distribution, &mut sandbox)?,
                (None, _) => {}
            }
            let repository = sandbox.repository();
            if kind == Kind::SmallKubeadm {
                insert(
                    repository,
                    "configuration.nix",
                    r#"heartbeat-interval = "250";"#,
                    r#"quota-backend-bytes = "20000000";"#,
                )?;
            } else if matches!(kind, Kind::SingleK3s | Kind::Three(Distribution::K3s)) {
                repository.write("k3s-flags.nix", super::k3s::FLAGS)?;
                // k3s renews only the certificates that expire within 120 days.
                insert(
                    repository,
                    "k3s.nix",
                    "NICO_LEASE_RENEW_SECONDS=2",
                    "CATTLE_NEW_SIGNED_CERT_EXPIRATION_DAYS=60",
                )?;
            }
            anyhow::Ok(Stack::start_with(
                sandbox,
                ENVIRONMENT,
                &["--authorization-mode", "RBAC"],
            )?)
        })?;
        let mut lab = Lab::on(stack).await?;
        lab.apply(RBAC).await?;
        lab.use_service_account(NAMESPACE).await?;
        lab.restart_operator()?;
        lab.run(async |lab| {
            lab.create_key().await?;
            let mut cluster = Cluster {
                lab,
                kind,
                control_plane,
                workers,
                started: Instant::now(),
            };
            let hosts = cluster
                .control_plane
                .iter()
                .copied()
                .zip(11..)
                .chain(workers.iter().copied().zip(21..));
            cluster.add_machines(&Vec::from_iter(hosts)).await?;
            cluster.apply().await?;
            cluster.settle("formed").await?;
            cluster
                .nico(&["kubeconfig", "home", "--file", OLD_KUBECONFIG])
                .await?;
            scenario(&mut cluster).await
        })
        .await
    }

    pub(crate) async fn add_machines(&mut self, hosts: &[(&str, u8)]) -> Result<()> {
        block_in_place(|| self.lab.stack.sandbox_mut().add_hosts(hosts))?;
        for (name, _) in hosts {
            let machine = json!({
                "apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine", "metadata": {"name": name},
                "spec": {"ipAddress": self.host(name)?.address(), "sshKeySecretRef": {"name": manifests::KEY_SECRET}},
            });
            self.lab.apply(&machine.to_string()).await?;
        }
        Ok(())
    }

    pub(crate) async fn apply(&self) -> Result<()> {
        let sandbox = self.lab.stack.sandbox();
        let mut cluster = json!({
            "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster", "metadata": {"name": "home"},
            "spec": {
                "gitRepo": sandbox.repository().url(), "configurationSubdir": SUBDIRECTORY,
                "controlPlane": {"machines": self.control_plane}, "dataPlane": {"machines": self.workers},
                "rollout": {"minHealthyTime": "1s"},
            },
        });
        if matches!(self.kind, Kind::Kubeadm | Kind::SingleK0s) {
            cluster["spec"]["controlPlaneEndpoint"] =
                json!({"host": sandbox.network().virtual_ip(), "virtualIP": true});
        }
        self.lab.apply(&cluster.to_string()).await.map(drop)
    }

    pub(crate) async fn patch(&self, spec: Value) -> Result<()> {
        let patch = format!("--patch={}", json!({"spec": spec}));
        self.lab
            .kubectl(&["patch", "kubernetescluster/home", "--type=merge", &patch])
            .await
            .map(drop)
    }

    pub(crate) async fn patch_machine(&self, name: &str, patch: Value) -> Result<()> {
        self.lab
            .kubectl(&[
                "patch",
                "machine",
                name,
                "--type=merge",
                &format!("--patch={patch}"),
            ])
            .await
            .map(drop)
    }

    /// Rolls out a commit that inserts `text` into a file of the flake.
    pub(crate) async fn push(&self, file: &str, after: &str, text: &str) -> Result<()> {
        let commit = insert(self.lab.stack.sandbox().repository(), file, after, text)?;
        self.patch(json!({"ref": commit})).await
    }

    /// Rolls out a commit that replaces a text in a file of the flake.
    pub(crate) async fn edit(&self, file: &str, old: &str, new: &str) -> Result<()> {
        let commit = replace(self.lab.stack.sandbox().repository(), file, old, new)?;
        self.patch(json!({"ref": commit})).await
    }

    /// Restarts Kubernetes on every node.
    pub(crate) async fn restart(&self) -> Result<()> {
        self.nico(&["restart", "home", "--yes"]).await?;
        self.wait_for("the restart", async |it| {
            ensure!(
                it.restart.iter().any(|it| it.pending.is_empty()),
                "{:?}",
                it.restart
            );
            Ok(())
        })
        .await?;
        self.settle("restarted").await
    }

    pub(crate) fn say(&self, event: &str) {
        say(&format!(
            "{:4} s  {event}",
            self.started.elapsed().as_secs()
        ));
    }

    pub(crate) fn host(&mut self, name: &str) -> Result<&mut Host> {
        self.lab
            .stack
            .sandbox_mut()
            .host_mut(name)
            .context("no such host")
    }

    /// The output of a shell command that succeeds on a host.
    pub(crate) fn on(&self, name: &str, command: &str) -> Result<String> {
        let host = self
            .lab
            .stack
            .sandbox()
            .host(name)
            .context("no such host")?;
        let output = block_in_place(|| host.run(command))?;
        ensure!(
            output.status.success(),
            "{name}: {command}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
    }

    /// Starts `nico`, and returns a future of its output, which is also shown. The error has both streams.
    pub(crate) fn nico(&self, arguments: &[&str]) -> impl Future<Output = Result<String>> + use<> {
        let started = nico_binary().and_then(|binary| {
            let mut command = Command::new(binary);
            command
                .args(arguments)
                .arg("--kubeconfig")
                .arg(self.lab.stack.kubeconfig());
            command
                .current_dir(self.lab.kubectl.directory())
                .kill_on_drop(true);
            Ok(command
                .stdout(Stdio::piped())
                .stderr(Stdio::piped())
                .spawn()?)
        });
        let line = arguments.join(" ");
        async move {
            let output = tokio::time::timeout(TIMEOUT, started?.wait_with_output()).await;
            let output = output.with_context(|| format!("nico {line}"))??;
            let text = String::from_utf8([output.stdout, output.stderr].concat())?;
            say(&format!("$ nico {line}\n{text}"));
            ensure!(output.status.success(), "nico {line}: {text}");
            Ok(text)
        }
    }

    pub(crate) async fn is_refused(&self, arguments: &[&str], expected: &str) -> Result<()> {
        let error = self.nico(arguments).await.err();
        let error = error.context("the command has succeeded")?;
        ensure!(error.to_string().contains(expected), "{error}");
        Ok(())
    }

    /// Asks the API server on a host, with the old kubeconfig.
    pub(crate) async fn kubectl(&self, host: &str, arguments: &str) -> Result<String> {
        let address = self
            .lab
            .stack
            .sandbox()
            .host(host)
            .context("no such host")?
            .address();
        let line =
            format!("--kubeconfig={OLD_KUBECONFIG} --server=https://{address}:6443 {arguments}");
        self.lab.kubectl(&Vec::from_iter(line.split(' '))).await
    }

    pub(crate) async fn write(&self, host: &str, name: &str) -> Result<()> {
        self.kubectl(host, &format!("create configmap {name}"))
            .await
            .map(drop)
    }

    pub(crate) async fn has(&self, host: &str, name: &str) -> Result<bool> {
        let found = self
            .kubectl(host, &format!("get configmap {name} --ignore-not-found"))
            .await?;
        Ok(found.contains(name))
    }

    pub(crate) async fn wait_for<T>(
        &self,
        what: &str,
        look: impl AsyncFn(&KubernetesClusterStatus) -> Result<T>,
    ) -> Result<T> {
        let look = async || {
            let cluster = self.lab.clusters().get("home").await?;
            let status = cluster.status.context("there is no status")?;
            ensure!(
                status.observed_generation == cluster.metadata.generation,
                "the status is outdated"
            );
            look(&status).await
        };
        let found = poll(
            TIMEOUT,
            |took| (took * 3).clamp(Duration::from_millis(500), Duration::from_secs(2)),
            look,
        )
        .await;
        found.map_err(|last| anyhow!("waited for {what}: {last:?}"))
    }

    pub(crate) async fn wait_for_phase(&self, phase: Phase) -> Result<()> {
        self.wait_for("a phase", async |it| {
            ensure!(it.phase == Some(phase), "{:?}", it.conditions);
            Ok(())
        })
        .await
    }

    /// Waits until the first notice of `nico status` has this text.
    pub(crate) async fn wait_for_notice(&self, text: &str) -> Result<()> {
        self.wait_for(text, async |_| {
            let status: Value = self
                .lab
                .nico(&["status", "home", "--output=json"])
                .await?
                .parse()?;
            let notice = status["clusters"][0]["explanation"]["notices"][0].to_string();
            ensure!(notice.contains(text), "{status}");
            self.say(&notice);
            Ok(())
        })
        .await
    }

    pub(crate) async fn wait_for_members(&self) -> Result<()> {
        self.wait_for("all members", async |it| self.has_all_members(it).await)
            .await
    }

    /// Checks that etcd has exactly the control plane nodes, and that no restore has work left.
    async fn has_all_members(&self, status: &KubernetesClusterStatus) -> Result<()> {
        let members = status.etcd.iter().flat_map(|it| &it.members);
        let mut members = Vec::from_iter(
            members.map(|it| it.machine.as_deref().filter(|_| it.healthy).unwrap_or("?")),
        );
        members.sort_unstable();
        ensure!(
            members == self.control_plane,
            "{members:?} {:?}",
            status.blockers
        );
        for name in self.control_plane.iter().chain(self.workers) {
            let machine = self.lab.machines().get(name).await?;
            ensure!(
                machine.label(nico_api::labels::RESTORE).is_none(),
                "{name} is still marked"
            );
        }
        Ok(())
    }

    /// Waits until every machine is ready, and etcd has all its members.
    pub(crate) async fn settle(&self, event: &str) -> Result<()> {
        self.wait_for(event, async |status| {
            let is_ready = condition::is_true(&status.conditions, READY)
                && !condition::is_true(&status.conditions, ROLLING_OUT);
            ensure!(is_ready, "{:?}", status.conditions);
            self.has_all_members(status).await
        })
        .await?;
        self.say(event);
        Ok(())
    }

    /// Checks through every control plane node that one ConfigMap exists, and another does not.
    pub(crate) async fn expect(&self, present: &str, absent: &str) -> Result<()> {
        for host in &self.control_plane {
            let found = self
                .wait_for(host, async |_| {
                    Ok((
                        self.has(host, present).await?,
                        self.has(host, absent).await?,
                    ))
                })
                .await?;
            ensure!(
                found == (true, false),
                "{host} has {present} and {absent}: {found:?}"
            );
        }
        Ok(())
    }
}

fn insert(repository: &Repository, file: &str, after: &str, text: &str) -> Result<String> {
    replace(repository, file, after, &format!("{after} {text}"))
}

fn replace(repository: &Repository, file: &str, old: &str, new: &str) -> Result<String> {
    let text = repository.read(file)?;
    ensure!(text.contains(old), "{file} has no {old}");
    repository.write(file, &text.replacen(old, new, 1))?;
    Ok(repository.commit("Change the flake")?)
}
