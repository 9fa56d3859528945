//! The simulated k3s alone, without an operator: it refuses, keeps and forgets what k3s does.

pub(crate) mod lab;

use anyhow::{Context, Result, ensure};
use nico_e2e::{eventually, skipped};

use lab::{ETCD_CURL, Lab};

const TOKEN: &str = "0123456789abcdef0123456789abcdef0123456789abcdef";

/// Has the form that kubeadm makes.
const BOOTSTRAP_TOKEN: &str = "abcdef.0123456789abcdef";

#[tokio::test(flavor = "multi_thread")]
async fn a_server_ends_when_the_one_that_it_is_to_join_does_not_let_it_in() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let lab = Lab::start(&["cp-01", "cp-02", "cp-03"])?;
    // systemd keeps restarting cp-02, so with the right token it would join as soon as cp-01 is ready.
    lab.run("cp-02", "cp-01", "another")?;
    lab.ends("cp-02", 1, "failed to get CA certs: Get").await?;
    lab.says("cp-02", "connection refused").await?;
    lab.run("cp-01", "cp-01", BOOTSTRAP_TOKEN)?;
    lab.ends("cp-01", 1, "failed to normalize server token")
        .await?;

    lab.run("cp-01", "cp-01", TOKEN)?;
    lab.ready("cp-01").await?;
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
        r#"{"peerURLs": ["https://127.0.0.1:1"], "isLearner": true}"#,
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
    if skipped() {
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
        ("db/info", "401"),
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

    let info = lab.on("cp-01", "curl -fsk https://127.0.0.1:6443/db/info")?;
    let info: serde_json::Value = serde_json::from_str(&info)?;
    let listed = &info["members"][0];
    ensure!(listed["ID"].is_u64() && listed["name"] == *member, "{info}");
    ensure!(listed["peerURLs"][0] == format!("https://{address}:2380"));
    let readyz = "cd /var/lib/rancher/k3s/server/tls && curl -sS --cacert server-ca.crt \
        --cert client-admin.crt --key client-admin.key https://127.0.0.1:6443/readyz";
    ensure!(lab.on("cp-01", readyz)? == "ok");
    let grpc = format!(
        "head -c 5 /dev/zero | ({ETCD_CURL} --http2 -H 'content-type: application/grpc' \
        --data-binary @- https://127.0.0.1:2379/etcdserverpb.Cluster/MemberList)"
    );
    ensure!(lab.on("cp-01", &grpc)?.contains(&member));
    let anonymous = lab.on("cp-01", "curl -sk https://127.0.0.1:2379/version");
    ensure!(anonymous.is_err(), "etcd asks for no certificate");
    lab.renews_lease("cp-01").await
}

#[tokio::test(flavor = "multi_thread")]
async fn what_k3s_made_stays_when_it_stops_and_its_data_know_their_cluster() -> Result<()> {
    if skipped() {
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
async fn api_server_etcd_member_and_node_fail_independently() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let lab = Lab::start(&["cp-01", "cp-02", "cp-03"])?;
    lab.run("cp-01", "cp-01", TOKEN)?;
    lab.ready("cp-01").await?;
    lab.run("cp-02", "cp-01", TOKEN)?;
    lab.ready("cp-02").await?;

    // A server whose kubelet does not start leaves a voting member without a Node.
    lab.set_flags("cp-03", "--kubelet-arg=no-such-flag=1")?;
    lab.run("cp-03", "cp-01", TOKEN)?;
    lab.ends("cp-03", 1, "unknown flag: --no-such-flag").await?;
    lab.empty("cp-03")?;
    ensure!(lab.kubectl("cp-01", "get node cp-03").is_err());
    let list = lab.etcd("cp-01", "cluster/member/list", "{}")?;
    ensure!(!list.contains("isLearner"), "{list}");
    lab.set_flags("cp-03", "")?;
    lab.run("cp-03", "cp-01", TOKEN)?;
    lab.ends("cp-03", 1, "duplicate node name found").await?;
    let list: serde_json::Value = serde_json::from_str(&list)?;
    let mut members = list["members"].as_array().into_iter().flatten();
    let orphan = members.find(|it| {
        it["name"]
            .as_str()
            .is_some_and(|it| it.starts_with("cp-03-"))
    });
    let orphan = format!(
        "{{\"ID\": {}}}",
        orphan.context("no member of cp-03")?["ID"]
    );
    // etcd refuses changes of membership until its members have been connected for five seconds.
    eventually("the member is removed", async || {
        lab.etcd("cp-01", "cluster/member/remove", &orphan)?;
        Ok((lab.members("cp-01")?.len() == 2).then_some(()))
    })
    .await?;
    lab.ready("cp-03").await?;

    // The API server of cp-02 is down, and its unit, its member and its Node look healthy.
    lab.set_flags("cp-02", "--kube-apiserver-arg=audit-log-maxagee=30")?;
    lab.run("cp-02", "cp-01", TOKEN)?;
    lab.says("cp-02", "unknown flag: --audit-log-maxagee")
        .await?;
    lab.ready("cp-02").await?;
    lab.renews_lease("cp-02").await?;
    lab.kubectl(
        "cp-01",
        "wait --for=condition=Ready node/cp-02 --timeout=60s",
    )?;
    ensure!(lab.members("cp-02")?.len() == 3);
    ensure!(lab.kubectl("cp-02", "get --raw /readyz").is_err());

    // A member leaves with its Node. Its server learns that at the next start, and rejoins at the one after.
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
    lab.says("cp-03", "This node has been removed from the cluster")
        .await?;
    let state = lab.on("cp-03", "systemctl is-active k3s || true")?;
    ensure!(state != "active", "{state}");
    ensure!(lab.members("cp-01")?.len() == 2);

    lab.on("cp-03", "systemctl restart --no-block k3s")?;
    lab.says("cp-03", "tombstone file has been detected")
        .await?;
    lab.ready("cp-03").await?;
    ensure!(lab.members("cp-01")?.len() == 3);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_waits_for_its_server_and_is_known_by_its_password() -> Result<()> {
    if skipped() {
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

    // An agent remembers its servers, until `--server` changes.
    let known = "cat /var/lib/rancher/k3s/agent/etc/k3s-agent-load-balancer.json";
    let server = format!("[\"{}:6443\"]", lab.address("cp-01")?);
    lab.renews_lease("w-01").await?;
    ensure!(lab.on("w-01", known)?.contains(&server));
    lab.set_flags("w-01", "--server=https://127.0.0.1:1")?;
    lab.run("w-01", "cp-01", TOKEN)?;
    lab.says("w-01", "cluster at https://127.0.0.1:1").await?;
    ensure!(!lab.on("w-01", known)?.contains(&server));

    // An agent that never had a Node leaves its password behind, which locks out the emptied host.
    let delete_password = "delete secret w-01.node-password.k3s --namespace kube-system";
    lab.kubectl("cp-01", "delete node w-01 --timeout=60s")?;
    lab.kubectl("cp-01", &format!("{delete_password} --ignore-not-found"))?;
    lab.set_flags("w-01", "--kubelet-arg=no-such-flag=1")?;
    lab.run("w-01", "cp-01", TOKEN)?;
    lab.ends("w-01", 1, "unknown flag: --no-such-flag").await?;
    lab.empty("w-01")?;
    lab.on("w-01", "journalctl --rotate && journalctl --vacuum-size=1")?;
    lab.set_flags("w-01", "")?;
    lab.run("w-01", "cp-01", TOKEN)?;
    lab.says("w-01", "Node password rejected").await?;
    lab.kubectl("cp-01", delete_password)?;
    is_there().await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_called_as_the_kernel_calls_its_host() -> Result<()> {
    if skipped() {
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
    if skipped() {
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
    // That start has rewritten `cred/passwd`, so the new token alone does not help.
    lab.run("cp-02", "cp-01", "another")?;
    lab.ends("cp-02", 1, "cred/passwd newer than datastore")
        .await?;
    lab.on("cp-02", "rm /var/lib/rancher/k3s/server/cred/passwd")?;
    // The server that rotated the token accepts only the old one until it restarts.
    let ask = |password: &str| {
        let url = "https://127.0.0.1:6443/v1-k3s/apiservers";
        lab.on(
            "cp-01",
            &format!("curl -sk -o /dev/null -w '%{{http_code}}' -u node:{password} {url}"),
        )
    };
    ensure!(ask("another")? == "401");
    for name in ["cp-02", "cp-01"] {
        lab.run(name, "cp-01", "another")?;
        lab.ready(name).await?;
    }
    eventually("cp-01 accepts the new token", async || {
        Ok((ask("another")? == "200").then_some(()))
    })
    .await
}
