//! Rolls out a commit that drains every node of a kubeadm cluster with many Pods.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures::{StreamExt, TryStreamExt, stream};
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::api::{ListParams, PostParams};
use kube::runtime::wait::await_condition;
use kube::{Api, Client};
use nico_bench::table::{Against, Table};
use nico_sandbox::stack;
use serde_json::{Value, from_value, json};

use crate::lab::Lab;
use crate::rollout::roll_out;
use crate::{Arguments, medians};

const DEPLOYMENTS: u32 = 4;
const REPLICAS: u32 = 2;

/// The Pods that drains move. The others stand for the rest of a large cluster, and have no Node.
pub(crate) const RUNNING_PODS: i64 = (DEPLOYMENTS * REPLICAS) as i64;

const CONCURRENT_CREATIONS: usize = 16;
const START_TIMEOUT: Duration = Duration::from_mins(1);

struct Figures {
    seconds: f64,
    /// The megabytes that the operator has read from the workload cluster.
    read: f64,
    /// The megabytes of one list of all Pods.
    list: f64,
}

pub(crate) async fn measure(arguments: &Arguments, pods: u32) -> Result<Table> {
    let figures = run(arguments, pods, None).await?;
    let previous = match &arguments.previous {
        Some(binary) => Against::Peer(
            "previous",
            run(arguments, pods, Some(binary)).await?.seconds,
        ),
        None => Against::Nothing,
    };
    let mut table = Table::default();
    table.add("time", figures.seconds, "s", previous);
    table.add(
        "read from the workload cluster, for each node",
        figures.read / f64::from(arguments.hosts),
        "MB",
        Against::Peer("a list of all Pods", figures.list),
    );
    Ok(table)
}

async fn run(arguments: &Arguments, pods: u32, operator: Option<&Path>) -> Result<Figures> {
    let lab = Lab::start(arguments, operator).await?;
    let repository = lab.stack.sandbox().repository();
    repository.write("README", "")?;
    roll_out(&lab).await?;
    let client = workload_client(&lab).await?;
    populate(&client, pods).await?;
    let all = Api::<Pod>::all(client).list(&ListParams::default()).await?;
    ensure!(all.items.len() >= pods as usize, "Pods are missing");

    let management = lab.stack.sandbox().network().management();
    iptables(
        &lab,
        &format!("--append INPUT ! --source {management} --protocol tcp --sport 6443"),
    )?;
    let mut settings = lab.kubeadm.as_ref().context("no kubeadm")?.settings();
    let mut runs = vec![];
    for run in 0..arguments.runs {
        settings.kubelet_flags = vec![["--max-pods=100", "--max-pods=101"][usize::from(run % 2)]];
        repository.write("settings.nix", &settings.to_nix())?;
        iptables(&lab, "--zero INPUT")?;
        let [seconds, ..] = roll_out(&lab).await?;
        runs.push([seconds, megabytes_read(&lab)?]);
    }
    let [seconds, read] = medians(&runs);
    let list = serde_json::to_vec(&all)?.len() as f64 / 1e6;
    Ok(Figures {
        seconds,
        read,
        list,
    })
}

async fn workload_client(lab: &Lab) -> Result<Client> {
    let name = "home-kubeconfig";
    lab.wait_for(name, |_: &Secret| Some(true)).await?;
    let secret = Api::<Secret>::default_namespaced(lab.client.clone())
        .get(name)
        .await?;
    let kubeconfig = secret.data.and_then(|mut data| data.remove("kubeconfig"));
    let path = lab.stack.sandbox().directory().join("workload.kubeconfig");
    std::fs::write(&path, kubeconfig.context("the Secret has no kubeconfig")?.0)?;
    Ok(stack::client(&path).await?)
}

async fn populate(client: &Client, pods: u32) -> Result<()> {
    let containers = json!([{"name": "app", "image": "localhost/sandbox/busybox:1", "command": ["sh", "-c", "trap exit TERM; sleep 1d & wait"]}]);
    let deployments = Api::<Deployment>::default_namespaced(client.clone());
    for name in (0..DEPLOYMENTS).map(|it| format!("app-{it}")) {
        let deployment = from_value(json!({"metadata": {"name": name}, "spec": {
            "replicas": REPLICAS, "selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": {"app": name}}, "spec": {"containers": containers}},
        }}))?;
        deployments
            .create(&PostParams::default(), &deployment)
            .await?;
        let is_ready = await_condition(deployments.clone(), &name, |found: Option<&Deployment>| {
            found.and_then(|it| it.status.as_ref()?.ready_replicas) == Some(REPLICAS.cast_signed())
        });
        tokio::time::timeout(START_TIMEOUT, is_ready)
            .await
            .with_context(|| format!("waited for {name}"))??;
    }
    let spec = json!({"containers": containers, "schedulerName": "absent", "nodeSelector": {"rack": "absent"}});
    stream::iter(DEPLOYMENTS * REPLICAS..pods)
        .map(|number| create_pod(client, number, &spec))
        .buffer_unordered(CONCURRENT_CREATIONS)
        .try_collect()
        .await
}

async fn create_pod(client: &Client, number: u32, spec: &Value) -> Result<()> {
    let pod = from_value(json!({"metadata": {"name": format!("other-{number}")}, "spec": spec}))?;
    Api::<Pod>::default_namespaced(client.clone())
        .create(&PostParams::default(), &pod)
        .await?;
    Ok(())
}

/// Reads the counter of the only rule.
fn megabytes_read(lab: &Lab) -> Result<f64> {
    let rule = iptables(lab, "--list INPUT 1 --numeric --verbose --exact")?;
    let bytes = rule
        .split_whitespace()
        .nth(1)
        .context("the rule has no counter")?;
    Ok(bytes.parse::<f64>()? / 1e6)
}

/// Runs `iptables` in the network of the operator.
fn iptables(lab: &Lab, arguments: &str) -> Result<String> {
    let mut command = stack::in_network(lab.stack.sandbox());
    let output = command
        .arg("iptables")
        .args(arguments.split(' '))
        .output()?;
    ensure!(
        output.status.success(),
        "iptables {arguments}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(String::from_utf8(output.stdout)?)
}
