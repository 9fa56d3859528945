//! Deletions that must not change any host of the cluster `home`.

use anyhow::{Context, Result, ensure};
use kube::api::ListParams;
use nico_api::condition::is_true;
use tokio::task::block_in_place;

use crate::{Lab, eventually, say};

/// A mistake, and the manifests that its author has to apply again afterwards.
pub struct Accident {
    /// The arguments of `kubectl delete`, beginning with the kind.
    deletes: &'static str,
    reapplied: &'static [Manifest],
}

enum Manifest {
    Definitions,
    Machines,
    Cluster,
}

/// The everyday habit of deleting owned objects, so that their controller recreates them.
pub const CONFIGURATIONS: Accident = accident("nixconf --all", &[]);

/// The cluster is deleted last, when the kinds that it reads may be gone.
pub const DEFINITIONS: Accident = accident(
    "crd machines.nio.homystack.com nixosconfigurations.nio.homystack.com kubernetesclusters.nico.homystack.com",
    &[Manifest::Definitions, Manifest::Machines, Manifest::Cluster],
);

/// Every kind of object that the operator owns or reads.
pub const ALL: &[Accident] = {
    use Manifest::{Cluster, Definitions, Machines};
    &[
        CONFIGURATIONS,
        accident("nixconf --all --cascade=foreground", &[]),
        accident("secret home-kubeconfig", &[]),
        accident("secret home-join-token", &[]),
        accident(
            "secret -A --field-selector=metadata.name!=home-join-token",
            &[Machines],
        ),
        accident("machop --all", &[]),
        accident(
            "lease -A --field-selector=metadata.namespace!=kube-system",
            &[],
        ),
        accident("machines --all", &[Machines]),
        accident("crd machineoperations.nio.homystack.com", &[Definitions]),
        accident(
            "crd etcdbackups.nico.homystack.com etcdrestores.nico.homystack.com",
            &[Definitions],
        ),
        accident("crd nixosconfigurations.nio.homystack.com", &[Definitions]),
        accident("crd machines.nio.homystack.com", &[Definitions, Machines]),
        accident(
            "crd kubernetesclusters.nico.homystack.com",
            &[Definitions, Cluster],
        ),
    ]
};

const fn accident(deletes: &'static str, reapplied: &'static [Manifest]) -> Accident {
    Accident { deletes, reapplied }
}

/// Checks that the cluster is Ready again after an accident, and that no host has activated a system or
/// restarted Kubernetes.
///
/// # Errors
/// If it is not, or one has.
pub async fn survives(lab: &Lab, accident: &Accident) -> Result<()> {
    let before = hosts(lab)?;
    delete(lab, accident.deletes).await?;
    for manifest in accident.reapplied {
        match manifest {
            Manifest::Definitions => {
                let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../crds");
                lab.kubectl(&[
                    "apply",
                    "--server-side",
                    "--force-conflicts",
                    "-f",
                    directory,
                ])
                .await?;
                lab.kubectl(&["wait", "--for=condition=Established", "crd", "--all"])
                    .await?;
            }
            Manifest::Machines => lab.create_machines().await?,
            Manifest::Cluster => drop(lab.apply(&lab.cluster("home")).await?),
        }
    }
    // A new generation tells a current status from one that was written before the accident.
    let generation = lab.clusters().get("home").await?.metadata.generation;
    let patch = serde_json::json!({"spec": {"rollout": {"minHealthyTime": format!("{}ms", generation.unwrap_or(0))}}});
    lab.kubectl(&[
        "patch",
        "kcluster",
        "home",
        "--type=merge",
        "-p",
        &patch.to_string(),
    ])
    .await?;
    eventually("the cluster is Ready again", async || {
        is_ready(lab).await.map(Some)
    })
    .await?;
    let after = hosts(lab)?;
    ensure!(after == before, "{before:#?} became {after:#?}");
    Ok(())
}

/// Runs `kubectl delete`, which has to find something, and waits until that is gone.
///
/// kubectl 1.32 cannot do the waiting: it can take a recreated object for the deleted one, and then times out.
async fn delete(lab: &Lab, arguments: &str) -> Result<()> {
    let command = format!("delete {arguments} --wait=false");
    say(&command);
    let words = Vec::from_iter(command.split(' '));
    let output = lab.kubectl(&words).await?;
    ensure!(output.contains("deleted"), "nothing was deleted: {output}");

    let terminating = "jsonpath={.items[?(@.metadata.deletionTimestamp)].metadata.name}";
    let list = ["get", words[1], "-A", "-o", terminating];
    eventually("the deleted objects are gone", async || {
        let names = lab.kubectl(&list).await?;
        ensure!(names.trim().is_empty(), "still terminating: {names}");
        Ok(Some(()))
    })
    .await
}

async fn is_ready(lab: &Lab) -> Result<()> {
    let cluster = lab.clusters().get("home").await?;
    let status = cluster.status.context("the cluster has no status")?;
    ensure!(
        status.observed_generation == cluster.metadata.generation
            && is_true(&status.conditions, "Ready"),
        "{:#?}",
        status.conditions
    );
    for configuration in lab.configurations().list(&ListParams::default()).await? {
        let conditions = configuration.status.unwrap_or_default().conditions;
        ensure!(
            configuration.metadata.deletion_timestamp.is_none() && is_true(&conditions, "Ready"),
            "{conditions:#?}"
        );
    }
    Ok(())
}

/// The activations and the process of Kubernetes on each host.
///
/// # Errors
/// If Kubernetes does not run on a host.
pub fn hosts(lab: &Lab) -> Result<Vec<String>> {
    let command = "grep -c ^begin /var/log/activations && systemctl is-active k3s && systemctl show --property=MainPID k3s";
    let mut states = vec![];
    for host in lab.stack.sandbox().hosts() {
        let output = block_in_place(|| host.run(command))?;
        ensure!(output.status.success(), "{}: {output:?}", host.name());
        states.push(format!(
            "{}: {}",
            host.name(),
            String::from_utf8(output.stdout)?
        ));
    }
    Ok(states)
}
