//! Kubernetes behind the nodes.

use std::net::Ipv4Addr;
use std::time::Duration;

use kube::config::{KubeConfigOptions, Kubeconfig};
use nico_simulated_cluster::talos::{Cluster, Options, Point, Violation};
use nico_talos_api::{ApplyMode, RebootMode};
use serde_json::{Value, json};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;

use crate::{admin, installer, start};

pub(crate) async fn get(client: &kube::Client, path: &str) -> Value {
    let request = http::Request::get(path).body(Vec::new()).unwrap();
    client.request(request).await.unwrap()
}

/// A client of the kubeconfig that cp-1 hands out; for another server than the VIP if one is given.
async fn client(cluster: &Cluster, server: Option<Ipv4Addr>) -> kube::Client {
    let mut text = admin(cluster, "cp-1")
        .await
        .kubeconfig()
        .await
        .unwrap()
        .to_string();
    if let Some(server) = server {
        text = text.replace(&cluster.vip().to_string(), &server.to_string());
    }
    connect(&text).await
}

pub(crate) async fn connect(kubeconfig: &str) -> kube::Client {
    let (kubeconfig, options) = (
        Kubeconfig::from_yaml(kubeconfig).unwrap(),
        KubeConfigOptions::default(),
    );
    let mut config = kube::Config::from_custom_kubeconfig(kubeconfig, &options)
        .await
        .unwrap();
    config.proxy_url = None;
    config.try_into().unwrap()
}

#[tokio::test]
async fn the_vip_moves_with_its_connections_broken_and_is_gone_without_a_quorum() {
    let (cluster, _folder) = start(Options::new("1.13", 3, 0)).await;
    let through_vip = client(&cluster, None).await;
    let direct = client(&cluster, Some(cluster.address("cp-3"))).await;
    let pods = get(&direct, "/api/v1/pods?labelSelector=tier%3Dcontrol-plane").await;
    assert_eq!(pods["items"].as_array().unwrap().len(), 9);
    assert_eq!(cluster.vip_holder().unwrap(), "cp-1");
    let mut open = TcpStream::connect((cluster.vip(), 6443)).await.unwrap();
    get(&through_vip, "/version").await;
    cluster.power_off("cp-1").await;
    assert_eq!(open.read(&mut [0]).await.unwrap_or_default(), 0);
    assert_eq!(cluster.vip_holder().unwrap(), "cp-2");
    TcpStream::connect((cluster.vip(), 6443)).await.unwrap();

    let down = cluster.hold("cp-2", Point::Down);
    admin(&cluster, "cp-2")
        .await
        .reboot(RebootMode::Default)
        .await
        .unwrap();
    down.reached().await;
    for address in [cluster.vip(), cluster.address("cp-3")] {
        assert!(TcpStream::connect((address, 6443)).await.is_err());
    }
    let node = "cp-2".to_owned();
    assert_eq!(cluster.violations(), [Violation::QuorumLost { node }]);
}

#[tokio::test]
async fn the_old_upgrade_drains_and_overrides_a_budget_when_its_time_is_up() {
    let options = Options {
        drain_time: Duration::from_millis(500),
        ..Options::new("1.12", 1, 2)
    };
    let (cluster, _folder) = start(options).await;
    cluster.deploy("web", &["worker-1"]).await.unwrap();
    cluster.deploy("database", &["worker-1"]).await.unwrap();
    cluster.add_budget("database").await.unwrap();
    let note = json!({"metadata": {"annotations": {"note": "kept"}}}).to_string();
    let note = http::Request::patch("/api/v1/nodes/worker-1")
        .header("content-type", "application/merge-patch+json")
        .body(note.into_bytes());
    cluster
        .client()
        .request::<Value>(note.unwrap())
        .await
        .unwrap();

    let client = admin(&cluster, "worker-1").await;
    client
        .upgrade(&installer("1.13.9"), RebootMode::Default, false)
        .await
        .unwrap();
    cluster.until_ready().await;
    let [Violation::RebootWithPods { pods, .. }] = &cluster.violations()[..] else {
        panic!("{:?}", cluster.violations());
    };
    assert!(
        pods.iter().any(|pod| pod.starts_with("default/database-")),
        "{pods:?}"
    );
    let node = get(&cluster.client(), "/api/v1/nodes/worker-1").await;
    let information = &node["status"]["nodeInfo"];
    assert_eq!(information["osImage"], "Talos (v1.13.9)");
    assert_eq!(information["bootID"], cluster.node("worker-1").boot_id);
    assert_eq!(node["metadata"]["annotations"]["note"], "kept");
    assert_eq!(node["spec"]["unschedulable"], Value::Null);
    let web = get(&cluster.client(), "/api/v1/pods?labelSelector=app%3Dweb").await;
    assert_eq!(web["items"][0]["spec"]["nodeName"], "worker-2");
}

#[tokio::test]
async fn images_follow_the_configuration_but_the_daemon_set_of_the_proxy_does_not() {
    let (cluster, _folder) = start(Options::new("1.13", 1, 0)).await;
    let talos = admin(&cluster, "cp-1").await;
    let newer = cluster
        .first_configuration("cp-1")
        .replace(":v1.35.4", ":v1.36.1");
    talos
        .apply_configuration(newer.as_bytes(), ApplyMode::NoReboot, false, None)
        .await
        .unwrap();
    cluster.until_ready().await;
    let client = cluster.client();
    let pod = get(
        &client,
        "/api/v1/namespaces/kube-system/pods/kube-apiserver-cp-1",
    )
    .await;
    assert_eq!(
        pod["spec"]["containers"][0]["image"],
        "registry.k8s.io/kube-apiserver:v1.36.1"
    );
    let [revision, ..] = talos.control_plane_revisions().await.unwrap();
    assert_eq!(revision.as_deref(), Some("2"));
    assert_eq!(
        pod["metadata"]["annotations"]["talos.dev/config-version"],
        "2"
    );
    let node = get(&client, "/api/v1/nodes/cp-1").await;
    assert_eq!(node["status"]["nodeInfo"]["kubeletVersion"], "v1.36.1");
    let proxy = get(
        &client,
        "/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy",
    )
    .await;
    assert!(proxy.to_string().contains("kube-proxy:v1.35.4"));
    let manifests = talos
        .resources("controlplane", "Manifests.kubernetes.talos.dev")
        .await
        .unwrap();
    assert!(
        manifests
            .iter()
            .any(|it| it.1.to_string().contains("kube-proxy:v1.36.1"))
    );
}

#[tokio::test]
async fn a_new_bootstrap_begins_with_an_empty_kubernetes() {
    let (cluster, _folder) = start(Options::new("1.13", 1, 0)).await;
    cluster.deploy("web", &["cp-1"]).await.unwrap();
    cluster.replace_disk("cp-1").await;
    let booting = cluster.hold("cp-1", Point::Booting);
    let (client, text) = (
        admin(&cluster, "cp-1").await,
        cluster.first_configuration("cp-1"),
    );
    client
        .apply_configuration(text.as_bytes(), ApplyMode::Auto, false, None)
        .await
        .unwrap();
    booting.reached().await;
    let client = admin(&cluster, "cp-1").await;
    assert!(client.bootstrap(false).await.is_err());
    booting.release();
    while client.bootstrap(false).await.is_err() {
        assert!(cluster.calls().len() < 10_000);
    }
    cluster.until_ready().await;
    let deployments = get(&cluster.client(), "/apis/apps/v1/deployments").await;
    assert_eq!(deployments["items"], json!([]));
}

#[tokio::test]
async fn a_snapshot_brings_the_objects_of_an_earlier_cluster_back() {
    let (cluster, _folder) = start(Options::new("1.13", 1, 0)).await;
    cluster.deploy("web", &["cp-1"]).await.unwrap();
    let mut snapshot = Vec::new();
    admin(&cluster, "cp-1")
        .await
        .etcd_snapshot(&mut snapshot)
        .await
        .unwrap();
    cluster.replace_disk("cp-1").await;
    let (client, text) = (
        admin(&cluster, "cp-1").await,
        cluster.first_configuration("cp-1"),
    );
    let booting = cluster.hold("cp-1", Point::Booting);
    client
        .apply_configuration(text.as_bytes(), ApplyMode::Auto, false, None)
        .await
        .unwrap();
    booting.reached().await;
    booting.release();
    let client = admin(&cluster, "cp-1").await;
    while client.etcd_recover(&snapshot).await.is_err() {
        assert!(cluster.calls().len() < 10_000);
    }
    client.bootstrap(true).await.unwrap();
    cluster.until_ready().await;
    let deployments = get(&cluster.client(), "/apis/apps/v1/deployments").await;
    assert_eq!(deployments["items"][0]["metadata"]["name"], "web");
    let history = cluster.history();
    assert_eq!(
        (history.clusters, history.secrets, history.restored.len()),
        (2, 1, 1)
    );
}

#[tokio::test]
async fn without_a_cni_only_workloads_on_the_network_of_the_host_become_ready() {
    // The configuration comes from a repository that this cluster knows nothing of.
    let patches = vec!["cluster: {network: {cni: {name: none}}}".to_owned()];
    let (other, _folder) = start(Options {
        maintenance: true,
        patches,
        ..Options::new("1.13", 1, 0)
    })
    .await;
    let (cluster, folder) = start(Options::empty("1.13", 1, 0)).await;
    let [theirs, ours] = [&other, &cluster].map(|it| it.address("cp-1").to_string());
    let text = other.first_configuration("cp-1").replace(&theirs, &ours);
    let text = text.replace(&other.vip().to_string(), &cluster.vip().to_string());
    let address = cluster.address("cp-1").to_string().parse().unwrap();
    let dial = async || crate::dialer(&other, "os:admin").dial(&address).await;
    let talos = dial().await.client().unwrap().clone();
    talos
        .apply_configuration(text.as_bytes(), ApplyMode::Auto, false, None)
        .await
        .unwrap();
    cluster
        .until("it boots", |it| {
            it.node("cp-1").reboots == 1 && it.node("cp-1").up
        })
        .await;
    assert!(TcpStream::connect((cluster.vip(), 6443)).await.is_err());
    let talos = dial().await.client().unwrap().clone();
    while talos.bootstrap(false).await.is_err() {
        assert!(cluster.calls().len() < 10_000);
    }
    let client = cluster.client();
    let until = async |path: &str, pointer: &str, wanted: Value| {
        let end = std::time::Instant::now() + std::time::Duration::from_secs(60);
        while get(&client, path).await.pointer(pointer) != Some(&wanted) {
            assert!(
                std::time::Instant::now() < end,
                "{path}: {pointer} is not {wanted}"
            );
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
    };
    let ready = "/items/0/status/conditions/0/status";
    until("/api/v1/nodes", ready, "False".into()).await;

    // The kubeconfig of the repository fits, since the CA is that of the configuration.
    let text = std::fs::read_to_string(other.kubeconfig_path()).unwrap();
    let outside =
        connect(&text.replace(&other.vip().to_string(), &cluster.vip().to_string())).await;
    let create = async |path: &str, object: Value| {
        let request = http::Request::post(path).header("content-type", "application/json");
        outside
            .request::<Value>(request.body(object.to_string().into_bytes()).unwrap())
            .await
            .unwrap();
    };
    let workload = |name: &str, on_host: bool, volume: Value| {
        let labels = json!({"app": name});
        json!({"metadata": {"name": name}, "spec": {"selector": {"matchLabels": labels}, "template": {
            "metadata": {"labels": labels},
            "spec": {"hostNetwork": on_host, "tolerations": [{"operator": "Exists"}], "volumes": [volume],
                "containers": [{"name": name, "image": name}]}}}})
    };
    let deployments = "/apis/apps/v1/namespaces/default/deployments";
    for (name, on_host, is_optional) in [("a", true, true), ("b", false, true), ("c", true, false)]
    {
        let volume = json!({"name": "v", "secret": {"secretName": "s", "optional": is_optional}});
        create(deployments, workload(name, on_host, volume)).await;
    }
    let available = async |name: &str, status: &str| {
        until(
            &format!("{deployments}/{name}"),
            "/status/conditions/0/status",
            status.into(),
        )
        .await;
    };
    for (name, status) in [("a", "True"), ("b", "False"), ("c", "False")] {
        available(name, status).await;
    }
    let settings = json!({"name": "v", "hostPath": {"path": "/etc/cni/net.d"}});
    create(
        "/apis/apps/v1/namespaces/default/daemonsets",
        workload("cni", true, settings),
    )
    .await;
    available("b", "True").await;
    available("c", "False").await;
    create(
        "/api/v1/namespaces/default/secrets",
        json!({"metadata": {"name": "s"}}),
    )
    .await;
    available("c", "True").await;
    cluster.until_ready().await;
    assert_eq!(
        (cluster.history().clusters, cluster.history().secrets),
        (1, 1)
    );
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0);
}

#[tokio::test]
async fn a_renamed_node_leaves_its_old_node_behind() {
    let (cluster, _folder) = start(Options::new("1.13", 1, 1)).await;
    let renamed = cluster
        .first_configuration("worker-1")
        .replace("worker-1", "other");
    let talos = admin(&cluster, "worker-1").await;
    talos
        .apply_configuration(renamed.as_bytes(), ApplyMode::NoReboot, false, None)
        .await
        .unwrap();
    cluster.until_ready().await;
    for (name, ready) in [("worker-1", "Unknown"), ("other", "True")] {
        let node = get(&cluster.client(), &format!("/api/v1/nodes/{name}")).await;
        assert_eq!(node["status"]["conditions"][0]["status"], ready, "{name}");
    }
}
