//! The life of a cluster, the same for k3s, RKE2 and k0s: it forms, is upgraded, has its init node
//! replaced, and is deleted.
//!
//! With a [real release](real), the upgrade needs a second binary: the variable with `_PREVIOUS`.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use nico_api::condition;
use nico_api::kubernetes_cluster::conditions::{READY, ROLLING_OUT};
use nico_e2e::{Lab, eventually, nico_binary, real, say, skipped_without};
use nico_sandbox::distribution::Distribution::{self, K0s, K3s, Rke2};
use nico_sandbox::distribution::{Release, set_version};
use nico_sandbox::flake::SUBDIRECTORY;
use nico_sandbox::stack::Stack;
use nico_sandbox::{Sandbox, manifests};
use nico_testbed::poll;
use serde_json::{Value, json};
use tokio::task::block_in_place;

const HOSTS: &[(&str, u8)] = &[
    ("cp-01", 11),
    ("cp-02", 12),
    ("cp-03", 13),
    ("cp-04", 14),
    (WORKER, 21),
];
const WORKER: &str = "w-01";
const FIRST: [&str; 3] = ["cp-01", "cp-02", "cp-03"];
const REPLACED: [&str; 3] = ["cp-02", "cp-03", "cp-04"];

const ENVIRONMENT: &[(&str, &str)] = &[
    ("NIO_MACHINE_DISCOVERY_INTERVAL", "2s"),
    ("NIO_RETRY_BASE_DELAY", "1s"),
];

/// The leave script of the example flake needs it.
const PGREP: (&str, &str) = ("pgrep", "procps");

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn k0s() -> Result<()> {
    live(K0s).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn k3s() -> Result<()> {
    live(K3s).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn rke2() -> Result<()> {
    live(Rke2).await
}

async fn live(distribution: Distribution) -> Result<()> {
    if skipped_without(&[PGREP]) {
        return Ok(());
    }
    let (mut previous, binary) = (None, real::binary(distribution, ""));
    let upgrade = match (&binary, real::binary(distribution, "_PREVIOUS")) {
        (Some(binary), Some(older)) => Some(
            previous
                .insert(Release::detect(distribution, &older)?)
                .add_upgrade(binary)?,
        ),
        (Some(_), None) => None,
        (None, _) => Some(distribution.version_with(if distribution == K0s {
            "1.36.1"
        } else {
            "1.33.1"
        })),
    };
    let scenario = Scenario {
        distribution,
        upgrade,
        patience: Duration::from_secs(if binary.is_some() { 1200 } else { 240 }),
    };
    let install = |sandbox: &mut Sandbox| match previous {
        Some(release) => {
            release.install(sandbox)?;
            Ok(sandbox
                .repository()
                .commit("Use the previous release")
                .map(drop)?)
        }
        None => real::or_simulated(distribution, sandbox),
    };
    scenario.run(install).await
}

struct Scenario {
    distribution: Distribution,
    /// The version to upgrade to.
    upgrade: Option<String>,
    /// How long each step may take.
    patience: Duration,
}

impl Scenario {
    async fn run(&self, install: impl FnOnce(&mut Sandbox) -> Result<()>) -> Result<()> {
        let stack = block_in_place(|| {
            let mut sandbox = Sandbox::create(&nico_binary()?)?;
            install(&mut sandbox)?;
            sandbox.add_hosts(HOSTS)?;
            anyhow::Ok(Stack::start(sandbox, ENVIRONMENT)?)
        })?;
        let mut lab = Lab::on(stack).await?;
        lab.restart_operator()?;
        lab.run(async |lab| {
            let ended = self.steps(lab).await;
            ended.map_err(|error| anyhow!("{error:?}\n{}", self.journals(lab)))
        })
        .await
    }

    async fn steps(&self, lab: &Lab) -> Result<()> {
        let started = Instant::now();
        let done = |step: &str| say(&format!("{step} after {:.0?}", started.elapsed()));
        create_machines(lab).await?;
        apply_cluster(lab, FIRST).await?;
        self.settles(lab, FIRST, None).await?;
        self.kubectl(lab, "cp-01", "create namespace from-the-start")?;
        done("formed");

        if let Some(upgrade) = &self.upgrade {
            set_version(lab.stack.sandbox().repository(), upgrade)?;
            let commit = lab.push("home", "Upgrade").await?;
            self.settles(lab, FIRST, Some(&commit)).await?;
            done("upgraded");
        } else {
            say("no upgrade is tested, because there is no second binary");
        }

        // The worker and the other control planes have joined through cp-01.
        apply_cluster(lab, REPLACED).await?;
        self.settles(lab, REPLACED, None).await?;
        self.kubectl(lab, "cp-04", "get namespace from-the-start")?;
        self.upgrade
            .iter()
            .try_for_each(|it| self.check_version(lab, it))?;
        self.check_worker_heartbeat(lab).await?;
        done("replaced cp-01");

        let timeout = format!("--timeout={}s", self.patience.as_secs());
        lab.kubectl(&["delete", "kcluster", "home", &timeout])
            .await?;
        lab.assert_nothing_is_left().await?;
        done("deleted");
        Ok(())
    }

    /// Waits until NICO reports a Ready cluster without a rollout, and the hosts agree.
    async fn settles(&self, lab: &Lab, planes: [&str; 3], commit: Option<&str>) -> Result<()> {
        let look = async || {
            let cluster = lab.clusters().get("home").await?;
            let status = cluster.status.context("there is no status")?;
            let revision = status.revision.as_ref().map(|it| it.commit.as_str());
            ensure!(
                status.observed_generation == cluster.metadata.generation
                    && commit.is_none_or(|commit| revision == Some(commit))
                    && condition::is_true(&status.conditions, READY)
                    && !condition::is_true(&status.conditions, ROLLING_OUT)
                    && status.blockers.is_empty(),
                "{:?}, {:?}",
                status.conditions,
                status.blockers
            );
            let detected = status.distribution.as_deref();
            ensure!(detected == Some(self.distribution.name()), "{detected:?}");
            self.check_members(lab, planes)
        };
        let settled = poll(self.patience, |_| Duration::from_millis(500), look).await;
        settled.map_err(|last| anyhow!("the cluster of {planes:?} did not settle: {last:?}"))
    }

    /// Checks that etcd has exactly these voters, and Kubernetes no object of another machine.
    fn check_members(&self, lab: &Lab, planes: [&str; 3]) -> Result<()> {
        let members = self.etcd_members(lab, planes[0])?;
        let votes = |plane: &&str| {
            let is_own = |it: &&Value| it["name"].as_str().is_some_and(|it| it.starts_with(plane));
            members
                .iter()
                .filter(is_own)
                .any(|it| it["isLearner"] != true)
        };
        ensure!(
            members.len() == 3 && planes.iter().all(votes),
            "{members:?}"
        );

        let names = |kind: &str| {
            let get = format!("get {kind} -o jsonpath={{.items[*].metadata.name}}");
            self.kubectl(lab, planes[0], &get)
        };
        let (nodes, planes) = (names("nodes")?, planes.join(" "));
        if self.distribution == K0s {
            let objects = names("etcdmembers")?;
            ensure!(objects == planes, "the EtcdMembers are {objects}");
            ensure!(nodes == WORKER, "the Nodes are {nodes}");
        } else {
            ensure!(
                nodes == format!("{planes} {WORKER}"),
                "the Nodes are {nodes}"
            );
        }
        Ok(())
    }

    /// Asks the peer port, which answers in JSON whether or not etcd has its gateway.
    fn etcd_members(&self, lab: &Lab, machine: &str) -> Result<Vec<Value>> {
        let (directory, authority, peer) = match self.distribution {
            K0s => ("k0s/pki".to_owned(), "ca", "peer"),
            other => (
                format!("rancher/{other}/server/tls"),
                "peer-ca",
                "peer-server-client",
            ),
        };
        let host = lab.stack.sandbox().host(machine).context("no such host")?;
        let command = format!(
            "cd /var/lib/{directory}/etcd && curl -fsS --http1.1 --max-time 5 --cacert {authority}.crt \
             --cert {peer}.crt --key {peer}.key https://{}:2380/members",
            host.address()
        );
        Ok(serde_json::from_str(&on(lab, machine, &command)?)?)
    }

    /// Checks the kubelets, and the API servers of k0s, whose controllers have no kubelet.
    fn check_version(&self, lab: &Lab, release: &str) -> Result<()> {
        let (version, _) = release.split_once('+').context("no distribution")?;
        let prefix = format!("v{version}");
        let get = "get nodes -o jsonpath={.items[*].status.nodeInfo.kubeletVersion}";
        let kubelets = self.kubectl(lab, REPLACED[0], get)?;
        let are_upgraded = kubelets.split(' ').all(|it| it.starts_with(&prefix));
        ensure!(are_upgraded, "the kubelets have {kubelets}");
        if self.distribution == K0s {
            for plane in REPLACED {
                let server = self.kubectl(lab, plane, "get --raw /version")?;
                ensure!(server.contains(&prefix), "{plane} has {server}");
            }
        }
        Ok(())
    }

    /// A Node stays Ready for a while after its kubelet has lost the API.
    async fn check_worker_heartbeat(&self, lab: &Lab) -> Result<()> {
        let get = format!("get lease {WORKER} -n kube-node-lease -o jsonpath={{.spec.renewTime}}");
        let before = self.kubectl(lab, REPLACED[0], &get)?;
        eventually("the worker renews its Lease", async || {
            Ok((self.kubectl(lab, REPLACED[0], &get)? != before).then_some(()))
        })
        .await
    }

    fn kubectl(&self, lab: &Lab, machine: &str, arguments: &str) -> Result<String> {
        let file = match self.distribution {
            K0s => "/var/lib/k0s/pki/admin.conf".to_owned(),
            other => format!("/etc/rancher/{other}/{other}.yaml"),
        };
        let command = format!("kubectl --kubeconfig {file} --request-timeout 10s {arguments}");
        on(lab, machine, &command)
    }

    fn journals(&self, lab: &Lab) -> String {
        let unit = self.distribution;
        let command = format!("journalctl --unit='{unit}*' --output=cat --lines=20 | cut -c -300");
        let journal = |(host, _): &(&str, u8)| {
            let lines = on(lab, host, &command).unwrap_or_else(|error| error.to_string());
            format!("the end of the journal of {host}:\n{lines}\n")
        };
        HOSTS.iter().map(journal).collect()
    }
}

async fn create_machines(lab: &Lab) -> Result<()> {
    lab.create_key().await?;
    for host in lab.stack.sandbox().hosts() {
        let machine = json!({
            "apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine",
            "metadata": {"name": host.name()},
            "spec": {"ipAddress": host.address(), "sshKeySecretRef": {"name": manifests::KEY_SECRET}},
        });
        lab.apply(&machine.to_string()).await?;
    }
    Ok(())
}

async fn apply_cluster(lab: &Lab, planes: [&str; 3]) -> Result<()> {
    let cluster = json!({
        "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster",
        "metadata": {"name": "home"},
        "spec": {
            "gitRepo": lab.stack.sandbox().repository().url(), "configurationSubdir": SUBDIRECTORY,
            "controlPlane": {"machines": planes}, "dataPlane": {"machines": [WORKER]},
            "rollout": {"minHealthyTime": "1s"},
        },
    });
    lab.apply(&cluster.to_string()).await?;
    Ok(())
}

/// The output of a shell command that succeeds on a host.
fn on(lab: &Lab, machine: &str, command: &str) -> Result<String> {
    let host = lab.stack.sandbox().host(machine).context("no such host")?;
    let output = block_in_place(|| host.run(command))?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{machine}: {command}: {errors}");
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
