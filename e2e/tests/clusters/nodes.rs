//! The labels and taints of real Nodes follow their Machines.

use anyhow::{Result, ensure};
use nico_e2e::eventually;
use serde_json::json;

use crate::clusters::recovery::cluster::{Cluster, Kind};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn kubeadm_nodes_follow_their_machines_and_register_with_a_taint() -> Result<()> {
    Cluster::run(Kind::SmallKubeadm, &["w-01"], async |it| {
        declare(it, "NoExecute").await
    })
    .await
}

async fn expect(cluster: &Cluster<'_>, present: &[&str], absent: &[&str]) -> Result<()> {
    eventually("the Node", async || {
        let node = cluster
            .kubectl(
                "cp-01",
                "get node w-01 -o jsonpath={.metadata.labels}{.spec.taints}",
            )
            .await?;
        ensure!(
            present.iter().all(|it| node.contains(it))
                && !absent.iter().any(|it| node.contains(it)),
            "{node}"
        );
        Ok(Some(()))
    })
    .await?;
    cluster.say(&format!("the Node has {present:?}"));
    Ok(())
}

pub(super) async fn declare(cluster: &mut Cluster<'_>, effect: &str) -> Result<()> {
    // The simulated kubelet registers without taints.
    let is_real = cluster.kind == Kind::SmallKubeadm;
    cluster
        .patch(json!({"startupTaint": is_real, "failureDomainLabel": "rack"}))
        .await?;
    cluster.settle("switched on").await?;
    let generation = cluster
        .lab
        .configurations()
        .get("home-w-01")
        .await?
        .metadata
        .generation;
    let node = json!({"labels": {"node-role.kubernetes.io/storage": ""}, "taints": [{"key": "disks", "effect": effect}]});
    cluster
        .patch_machine(
            "w-01",
            json!({"metadata": {"labels": {"rack": "cellar"}}, "spec": {"node": node}}),
        )
        .await?;
    let declared = ["storage", "disks", "cellar"];
    expect(cluster, &declared, &["unschedulable"]).await?;

    if is_real {
        cluster.lab.stack.stop_operator();
        cluster.kubectl("cp-01", "delete node w-01").await?;
        cluster.on("w-01", "systemctl restart kubelet")?;
        expect(cluster, &["uninitialized"], &declared).await?;
        cluster.lab.restart_operator()?;
        expect(cluster, &declared, &["uninitialized"]).await?;
    }

    cluster
        .kubectl("cp-01", "label node w-01 own-label=1")
        .await?;
    cluster
        .kubectl("cp-01", "taint node w-01 own-taint:NoSchedule")
        .await?;
    cluster
        .patch_machine("w-01", json!({"spec": {"node": null}}))
        .await?;
    expect(
        cluster,
        &["own-label", "own-taint", "cellar"],
        &declared[..2],
    )
    .await?;
    ensure!(
        cluster
            .lab
            .configurations()
            .get("home-w-01")
            .await?
            .metadata
            .generation
            == generation
    );
    Ok(())
}
