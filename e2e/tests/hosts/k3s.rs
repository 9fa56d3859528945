//! The stand-in for k3s alone, without an operator: it refuses, keeps and forgets what k3s does.

use std::net::Ipv4Addr;

use anyhow::{Context, Result, ensure};
use nico_e2e::{eventually, nico_binary, skipped_without};
use nico_sandbox::host::Host;
use nico_sandbox::{Sandbox, flake};
use tokio::task::block_in_place;

const HOSTS: &[(&str, u8)] = &[("cp-01", 11), ("cp-02", 12), ("cp-03", 13), ("w-01", 21)];

const TOKEN: &str = "0123456789abcdef0123456789abcdef0123456789abcdef";

/// Has the form that kubeadm makes.
const BOOTSTRAP_TOKEN: &str = "abcdef.0123456789abcdef";

const KUBECTL: &str = "kubectl --kubeconfig /etc/rancher/k3s/k3s.yaml";

/// With what the tests ask a server.
const CURL: &[(&str, &str)] = &[("curl", "curl")];

/// Hosts with the flake of the sandbox.
struct Lab(Sandbox);

impl Lab {
    fn start(hosts: &[&str]) -> Result<Self> {
        let hosts: Vec<_> = HOSTS
            .iter()
            .copied()
            .filter(|(name, _)| hosts.contains(name))
            .collect();
        let sandbox = block_in_place(|| {
            let mut sandbox = Sandbox::create(&nico_binary()?)?;
            sandbox.add_hosts(&hosts)?;
            anyhow::Ok(sandbox)
        })?;
        let lab = Self(sandbox);
        for host in lab.0.hosts() {
            let repository = lab
                .0
                .directory()
                .join("repository")
                .join(flake::SUBDIRECTORY);
            let copied = std::process::Command::new("cp")
                .arg("-r")
                .arg(repository)
                .arg(host.disk().join("root/flake"))
                .status()?;
            ensure!(copied.success(), "cannot copy the flake");
        }
        Ok(lab)
    }

    fn host(&self, name: &str) -> Result<&Host> {
        self.0.host(name).context("no such host")
    }

    fn address(&self, name: &str) -> Result<Ipv4Addr> {
        Ok(self.host(name)?.address())
    }

    fn on(&self, name: &str, command: &str) -> Result<String> {
        let output = block_in_place(|| self.host(name)?.run(command).map_err(anyhow::Error::from))?;
        ensure!(
            output.status.success(),
            "{name}: {command}: {}{}",
            String::from_utf8_lossy(&output.stdout),
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
    }

    /// Activates the system of a machine that joins through `join`, and starts its k3s anew without
    /// waiting for it.
    fn run(&self, name: &str, join: &str, token: &str) -> Result<()> {
        let entry = |name: &str| {
            let ip = self.address(name)?;
            anyhow::Ok(format!(
                "{{ name = \"{name}\"; ip = \"{ip}\"; hostname = \"{name}\"; }}"
            ))
        };
        let (mut planes, mut workers) = (String::new(), String::new());
        for host in self.0.hosts() {
            let list = if host.name().starts_with("cp-") {
                &mut planes
            } else {
                &mut workers
            };
            list.push_str(&entry(host.name())?);
        }
        let cluster = format!(
            "{{ name = \"home\"; controlPlane = [ {planes} ]; workers = [ {workers} ]; join = {}; }}",
            entry(join)?
        );
        let flake = self.host(name)?.disk().join("root/flake");
        std::fs::write(flake.join("cluster.nix"), cluster)?;
        std::fs::write(flake.join("join-token"), token)?;
        let output =
            format!("path:/root/flake#nixosConfigurations.{name}.config.system.build.toplevel");
        self.on(
            name,
            &format!(
                "nix build --out-link /root/system '{output}' && /root/system/activate &&
                systemctl daemon-reload && systemctl restart --no-block k3s"
            ),
        )?;
        Ok(())
    }

    /// Empties a machine as the system `minimal` does.
    fn empty(&self, name: &str) -> Result<()> {
        let output = "path:/root/flake#nixosConfigurations.minimal.config.system.build.toplevel";
        self.on(
            name,
            &format!(
                "nix build --out-link /root/minimal '{output}' && systemctl stop k3s;
                /root/minimal/activate && systemctl daemon-reload && systemctl reset-failed"
            ),
        )?;
        Ok(())
    }

    async fn ready(&self, name: &str) -> Result<()> {
        let waited = eventually("k3s is up and running", async || {
            let state = self.on(name, "systemctl is-active k3s || true")?;
            Ok((state == "active").then_some(()))
        });
        let said = |_| self.on(name, "journalctl --unit=k3s --output=cat | tail -n 40");
        match waited.await {
            Ok(()) => Ok(()),
            Err(error) => Err(error.context(said(())?)),
        }
    }

    /// Waits until k3s says something.
    async fn says(&self, name: &str, words: &str) -> Result<()> {
        let journal = || self.on(name, "journalctl --unit=k3s --output=cat");
        let waited = eventually(words, async || Ok(journal()?.contains(words).then_some(())));
        match waited.await {
            Ok(()) => Ok(()),
            Err(error) => Err(error.context(journal()?)),
        }
    }

    /// Waits until k3s has said something and ended with a status.
    async fn ends(&self, name: &str, status: u8, words: &str) -> Result<()> {
        self.says(name, words).await?;
        eventually("it has ended", async || {
            let show = "systemctl show --property=ExecMainStatus --value k3s";
            Ok((self.on(name, show)? == status.to_string()).then_some(()))
        })
        .await
    }

    /// The name of each member of etcd, as a server lists them.
    fn members(&self, name: &str) -> Result<Vec<String>> {
        let list = self.etcd(name, "cluster/member/list", "{}")?;
        let list: serde_json::Value = serde_json::from_str(&list)?;
        let members = list["members"].as_array().into_iter().flatten();
        Ok(members
            .map(|member| member["name"].as_str().unwrap_or_default().to_owned())
            .collect())
    }

    fn etcd(&self, name: &str, what: &str, request: &str) -> Result<String> {
        let url = format!("http://127.0.0.1:2379/v3/{what}");
        self.on(name, &format!("curl -sS -d '{request}' {url}"))
    }

    fn kubectl(&self, name: &str, arguments: &str) -> Result<String> {
        self.on(name, &format!("{KUBECTL} {arguments}"))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_ends_when_the_one_that_it_is_to_join_does_not_let_it_in() -> Result<()> {
    if skipped_without(CURL) {
        return Ok(());
    }
    let lab = Lab::start(&["cp-01", "cp-02", "cp-03"])?;
    lab.run("cp-02", "cp-01", TOKEN)?;
    lab.ends("cp-02", 1, "failed to get CA certs: Get").await?;
    lab.says("cp-02", "connection refused").await?;
    lab.run("cp-01", "cp-01", BOOTSTRAP_TOKEN)?;
    lab.ends("cp-01", 1, "failed to normalize server token")
        .await?;

    lab.run("cp-01", "cp-01", TOKEN)?;
    lab.ready("cp-01").await?;
    lab.run("cp-02", "cp-01", "another")?;
    lab.ends("cp-02", 1, "/v1-k3s/server-bootstrap: 401 Unauthorized")
        .await?;
    let long = lab.on("cp-01", "cat /var/lib/rancher/k3s/server/token")?;
    let (digest, _) = long.split_once("::").context("no long form")?;
    let foreign = long.replace(digest, &format!("K10{}", "0".repeat(64)));
    lab.run("cp-02", "cp-01", &foreign)?;
    lab.ends("cp-02", 1, "token CA hash does not match").await?;

    // A learner that does not come keeps out every other.
    let added = lab.etcd(
        "cp-01",
        "cluster/member/add",
        r#"{"peerURLs": ["http://10.77.255.254:2380"], "isLearner": true}"#,
    )?;
    let added: serde_json::Value = serde_json::from_str(&added)?;
    lab.run("cp-02", "cp-01", &long)?;
    lab.ends("cp-02", 1, "too many learner members in cluster")
        .await?;
    let learner = added["member"]["ID"].as_str().context("no member")?;
    lab.etcd(
        "cp-01",
        "cluster/member/remove",
        &format!("{{\"ID\": \"{learner}\"}}"),
    )?;
    // systemd starts it again after five seconds, and then it gets in.
    lab.ready("cp-02").await?;

    // One of two is no quorum: the server starts, and says so to whoever wants to join.
    lab.on("cp-02", "systemctl stop k3s || true")?;
    lab.on("cp-01", "systemctl restart --no-block k3s")?;
    lab.run("cp-03", "cp-01", TOKEN)?;
    lab.ends("cp-03", 1, "/cacerts: 503 Service Unavailable")
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_shows_what_k3s_shows() -> Result<()> {
    if skipped_without(CURL) {
        return Ok(());
    }
    let lab = Lab::start(&["cp-01"])?;
    lab.run("cp-01", "cp-01", TOKEN)?;
    let config = "/etc/rancher/k3s/k3s.yaml";
    eventually("the kubeconfig is there", async || {
        Ok(lab.on("cp-01", &format!("test -s {config}")).ok())
    })
    .await?;
    let state = lab.on("cp-01", "systemctl is-active k3s || true")?;
    ensure!(state == "activating", "the kubeconfig came last: {state}");
    ensure!(lab.on("cp-01", &format!("stat -c %a {config}"))? == "600");
    let server = lab.on("cp-01", &format!("grep server: {config}"))?;
    ensure!(server.ends_with("https://127.0.0.1:6443"), "{server}");

    lab.ready("cp-01").await?;
    let address = lab.address("cp-01")?;
    for (path, wanted) in [
        ("readyz", "401"),
        ("livez", "401"),
        ("healthz", "401"),
        ("version", "401"),
        ("api", "401"),
        ("cacerts", "200"),
        ("ping", "200"),
    ] {
        let curl =
            format!("curl -sk -o /dev/null -w '%{{http_code}}' https://{address}:6443/{path}");
        let status = lab.on("cp-01", &curl)?;
        ensure!(status == wanted, "/{path}: {status}");
    }
    // With the authority of the cluster, by the address of the host.
    let check = format!(
        "curl -sk https://{address}:6443/cacerts >/tmp/ca && curl -s --cacert /tmp/ca https://{address}:6443/ping"
    );
    ensure!(lab.on("cp-01", &check)? == "pong");

    let node = eventually("the member votes", async || {
        let node: serde_json::Value =
            serde_json::from_str(&lab.kubectl("cp-01", "get node cp-01 -o json")?)?;
        let mut conditions = node["status"]["conditions"]
            .as_array()
            .into_iter()
            .flatten();
        let votes = conditions.any(|it| it["type"] == "EtcdIsVoter" && it["status"] == "True");
        Ok(votes.then_some(node))
    })
    .await?;
    let member = lab.on("cp-01", "cat /var/lib/rancher/k3s/server/db/etcd/name")?;
    ensure!(member.starts_with("cp-01-") && lab.members("cp-01")? == [member.clone()]);
    let metadata = &node["metadata"];
    ensure!(metadata["annotations"]["etcd.k3s.cattle.io/node-name"] == member.as_str());
    ensure!(metadata["annotations"]["etcd.k3s.cattle.io/node-address"] == address.to_string());
    let finalizer = "wrangler.cattle.io/managed-etcd-controller";
    ensure!(metadata["finalizers"][0] == finalizer, "{metadata:#}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn what_k3s_made_stays_when_it_stops_and_its_data_know_their_cluster() -> Result<()> {
    if skipped_without(CURL) {
        return Ok(());
    }
    let lab = Lab::start(&["cp-01"])?;
    lab.run("cp-01", "cp-01", TOKEN)?;
    lab.ready("cp-01").await?;
    lab.kubectl("cp-01", "create namespace mine")?;

    lab.on("cp-01", "systemctl stop k3s || true")?;
    let result = lab.on(
        "cp-01",
        "systemctl show --property=ExecMainStatus --value k3s",
    )?;
    ensure!(result == "1", "a stop by SIGTERM ended with {result}");
    let rest = "grep -q containerd-shi[m] /proc/[0-9]*/cmdline && ip link show cni0 && ip link show flannel.1 &&
        iptables-save | grep -q KUBE- && grep -q /var/lib/kubelet/pods /proc/self/mounts";
    let data =
        "test -s /etc/rancher/k3s/k3s.yaml && test -d /var/lib/rancher/k3s/server/db/etcd/member";
    lab.on("cp-01", rest)?;
    lab.on("cp-01", data)?;

    lab.run("cp-01", "cp-01", "another")?;
    lab.ends(
        "cp-01",
        2,
        "bootstrap data already found and encrypted with different token",
    )
    .await?;
    // With its own token it goes on, whatever it is told to join.
    lab.run("cp-01", "cp-01", TOKEN)?;
    lab.ready("cp-01").await?;
    lab.kubectl("cp-01", "get namespace mine")?;

    lab.on("cp-01", "/nix/store/*-k3s-*/bin/k3s-killall.sh")?;
    for trace in [
        "grep -q containerd-shi[m] /proc/[0-9]*/cmdline",
        "ip link show cni0",
        "ip link show flannel.1",
        "iptables-save | grep KUBE-",
        "grep /var/lib/kubelet/pods /proc/self/mounts",
    ] {
        ensure!(lab.on("cp-01", trace).is_err(), "after killall: {trace}");
    }
    lab.on("cp-01", data)?;

    lab.empty("cp-01")?;
    ensure!(lab.on("cp-01", "ls /var/lib/rancher /etc/rancher").is_err());
    // Nobody asks whether there was a cluster: this is another one.
    lab.run("cp-01", "cp-01", "another")?;
    lab.ready("cp-01").await?;
    ensure!(lab.kubectl("cp-01", "get namespace mine").is_err());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_leaves_with_its_node_and_comes_back_only_with_an_empty_disk() -> Result<()> {
    if skipped_without(CURL) {
        return Ok(());
    }
    let lab = Lab::start(&["cp-01", "cp-02", "cp-03"])?;
    lab.run("cp-01", "cp-01", TOKEN)?;
    lab.ready("cp-01").await?;
    for name in ["cp-02", "cp-03"] {
        lab.run(name, "cp-01", TOKEN)?;
        lab.ready(name).await?;
    }
    eventually("three Nodes", async || {
        let nodes = lab.kubectl("cp-02", "get nodes --no-headers")?;
        Ok((nodes.lines().count() == 3).then_some(()))
    })
    .await?;

    // A new disk under the name of a Node that is there.
    lab.empty("cp-03")?;
    lab.run("cp-03", "cp-01", TOKEN)?;
    lab.ends("cp-03", 1, "duplicate node name found").await?;
    lab.kubectl("cp-01", "delete node cp-03 --timeout=60s")?;
    lab.ready("cp-03").await?;
    ensure!(lab.members("cp-01")?.len() == 3);

    // It was off when its Node went, which said by then that it had a member.
    lab.kubectl(
        "cp-01",
        "wait --for=condition=EtcdIsVoter node/cp-03 --timeout=60s",
    )?;
    lab.on("cp-03", "systemctl stop k3s || true")?;
    lab.kubectl("cp-01", "delete node cp-03 --timeout=60s")?;
    eventually("its member goes", async || {
        Ok((lab.members("cp-01")?.len() == 2).then_some(()))
    })
    .await?;
    lab.on("cp-03", "systemctl start --no-block k3s")?;
    lab.says("cp-03", "this node has been removed from the cluster")
        .await?;
    let state = lab.on("cp-03", "systemctl is-active k3s || true")?;
    ensure!(state != "active", "{state}");
    ensure!(lab.members("cp-01")?.len() == 2);

    lab.empty("cp-03")?;
    lab.run("cp-03", "cp-02", TOKEN)?;
    lab.ready("cp-03").await?;
    ensure!(lab.members("cp-01")?.len() == 3);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_waits_for_its_server_and_is_known_by_its_password() -> Result<()> {
    if skipped_without(CURL) {
        return Ok(());
    }
    let lab = Lab::start(&["cp-01", "w-01"])?;
    lab.run("w-01", "cp-01", TOKEN)?;
    lab.says("w-01", "Failed to validate connection to cluster")
        .await?;
    ensure!(lab.on("w-01", "systemctl is-active k3s")? == "active");
    lab.run("cp-01", "cp-01", TOKEN)?;
    lab.ready("cp-01").await?;
    let is_there = async || {
        eventually("the Node of the agent", async || {
            Ok(lab.kubectl("cp-01", "get node w-01").ok())
        })
        .await
    };
    is_there().await?;
    // A password outlives a Node that is deleted before it has become the owner.
    let secret = "get secret w-01.node-password.k3s --namespace kube-system --output yaml";
    eventually("the Node owns its password", async || {
        let secret = lab.kubectl("cp-01", secret)?;
        Ok(secret.contains("kind: Node").then_some(()))
    })
    .await?;

    lab.empty("w-01")?;
    lab.run("w-01", "cp-01", TOKEN)?;
    lab.says("w-01", "Node password rejected").await?;
    lab.kubectl("cp-01", "delete node w-01 --timeout=60s")?;
    is_there().await?;

    // A Node that is deleted comes back with the next start of its agent, and not before.
    lab.kubectl("cp-01", "delete node w-01 --timeout=60s")?;
    lab.says("w-01", "Error updating node status").await?;
    ensure!(lab.kubectl("cp-01", "get node w-01").is_err());
    lab.on("w-01", "systemctl restart k3s")?;
    is_there().await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_called_as_the_kernel_calls_its_host() -> Result<()> {
    if skipped_without(CURL) {
        return Ok(());
    }
    let lab = Lab::start(&["cp-01"])?;
    lab.on("cp-01", "hostname NixOS")?;
    let address = lab.address("cp-01")?;
    lab.on(
        "cp-01",
        &format!(
            "systemd-run --unit=k3s --service-type=notify /opt/nico/bin/nico sandbox k3s --release 1.32.4+k3s1 -- \
             server --cluster-init --token={TOKEN} --node-ip {address}"
        ),
    )?;
    eventually("the Node", async || {
        Ok(lab.kubectl("cp-01", "get node nixos").ok())
    })
    .await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn another_token_is_taken_once_the_cluster_was_told_of_it() -> Result<()> {
    if skipped_without(CURL) {
        return Ok(());
    }
    let lab = Lab::start(&["cp-01", "cp-02"])?;
    for name in ["cp-01", "cp-02"] {
        lab.run(name, "cp-01", TOKEN)?;
        lab.ready(name).await?;
    }
    let key = "cat /var/lib/rancher/k3s/server/db/bootstrap-key";
    let before = lab.on("cp-02", key)?;
    lab.on(
        "cp-01",
        &format!("/nix/store/*-k3s-*/bin/k3s token rotate --token {TOKEN} --new-token another"),
    )?;
    let token = lab.on("cp-01", "cat /var/lib/rancher/k3s/server/token")?;
    ensure!(token.ends_with("::server:another"), "{token}");
    // Every server has the data, and none of them opens them with the old token any more.
    eventually("the data are closed anew", async || {
        Ok((lab.on("cp-02", key)? != before).then_some(()))
    })
    .await?;
    lab.run("cp-02", "cp-01", TOKEN)?;
    lab.ends("cp-02", 2, "encrypted with different token")
        .await?;
    for name in ["cp-02", "cp-01"] {
        lab.run(name, "cp-01", "another")?;
        lab.ready(name).await?;
    }
    Ok(())
}
