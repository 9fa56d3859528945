//! Everyday mistakes, each of which is undone.

use anyhow::{Context, Result, ensure};
use nico_e2e::{say, skipped_without};
use nico_sandbox::tutorial::PROGRAMS;
use serde_json::{Value, json};

use super::home::{Home, MANIFEST, VOLUME};

const APPROVE: &str = "`nico approve home --namespace lab`";
const DELETE: &str = "`nico delete home --namespace lab`";

enum Mistake {
    /// A command that the server refuses.
    Refused(String),
    /// A pushed merge patch of the cluster's manifest.
    Edit(Value),
    /// A pushed change that a script has made in the repository.
    Script(&'static str),
    /// A deletion that no admission check sees.
    DeletedCollection,
    DeletedNamespace,
}

/// Each mistake, with the phrases that the refusal or `nico status` has for it.
fn mistakes() -> Vec<(&'static str, Mistake, Vec<&'static str>)> {
    use Mistake::{DeletedCollection, DeletedNamespace, Edit, Refused, Script};
    let workers = |plane: Value| Edit(json!({"spec": {"dataPlane": plane}}));
    let waits = || vec!["waits for approval", VOLUME, APPROVE];
    let prune = format!(
        "kubectl apply -f {MANIFEST}; kubectl create configmap other --dry-run=client -o yaml |
        kubectl apply --prune --all --prune-allowlist nico.homystack.com/v1alpha1/KubernetesCluster -f -"
    );
    let swap =
        json!({"spec": {"controlPlane": {"machines": ["w"]}, "dataPlane": {"machines": ["cp"]}}});
    vec![
        (
            "forced apply",
            Refused(format!(
                "sed s/6h/daily/ {MANIFEST} | kubectl apply --force -f -"
            )),
            vec![DELETE],
        ),
        (
            "forced replace",
            Refused(format!("kubectl replace --force -f {MANIFEST}")),
            vec![DELETE],
        ),
        ("prune", Refused(prune), vec![DELETE]),
        ("count: 0", workers(json!({"count": 0})), waits()),
        ("lost block", workers(Value::Null), waits()),
        (
            "lost end of the file",
            Edit(json!({"spec": {"dataPlane": null, "deletionProtection": null}})),
            waits(),
        ),
        ("swapped roles", Edit(swap), waits()),
        (
            "changed label",
            Script("sed -i 's/pool: a/pool: c/; s/pool: b/pool: a/' manifests/machines.yaml"),
            waits(),
        ),
        (
            "renamed Machine",
            Script(r"sed -i 's/ cp$/ nuc/' manifests/*.yaml"),
            waits(),
        ),
        (
            "renamed cluster",
            Edit(json!({"metadata": {"name": "prod"}})),
            vec!["cannot be renamed", "would erase"],
        ),
        (
            "moved directory",
            Script("git mv manifests k8s"),
            vec!["nico sync enable --path"],
        ),
        ("deleted collection", DeletedCollection, vec![]),
        ("deleted namespace", DeletedNamespace, vec![]),
    ]
}

async fn make_and_undo(home: &Home, mistake: Mistake, phrases: &[&str]) -> Result<()> {
    match mistake {
        Mistake::Refused(command) => return home.says(&command, phrases).await,
        Mistake::DeletedCollection => {
            home.run("nico sync pause; kubectl delete --raw /apis/nico.homystack.com/v1alpha1/namespaces/lab/kubernetesclusters")?;
            home.says("kubectl get kcluster,nixconf", &["No resources"])
                .await?;
            return home.run("nico sync resume").map(drop);
        }
        Mistake::DeletedNamespace => {
            home.run("kubectl delete namespace lab --timeout 3m")?;
            home.enroll()?;
            return home
                .run("nico machines accept --all; nico init clusters --deploy-key --sync")
                .map(drop);
        }
        Mistake::Edit(patch) => home.edit(&patch)?,
        Mistake::Script(script) => drop(home.run(&format!("cd clusters; {script}"))?),
    }
    home.push()?;
    home.says("nico status", phrases).await?;
    if phrases.contains(&APPROVE) {
        home.says("nico plan home", phrases).await?;
    }
    home.is_untouched()?;
    home.run("git -C clusters revert --no-commit HEAD")?;
    home.push()?;
    // The objects with the new names remain.
    home.run(
        "! kubectl get kcluster prod || nico delete prod --yes --wait
        ! kubectl get machine nuc || nico machines remove nuc --yes",
    )
    .map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn every_mistake_can_be_undone() -> Result<()> {
    if skipped_without(PROGRAMS) {
        return Ok(());
    }
    let (mut home, _server) = Home::create("lab", &[("spare", 22)]).await?;
    home.edit(&json!({"spec": {"backup": {"interval": "6h"}}}))?;
    home.push()?;
    home.settle().await?;
    for (name, mistake, phrases) in mistakes() {
        say(name);
        if let Mistake::DeletedNamespace = mistake {
            home.expect_new_keys()?;
        }
        make_and_undo(&home, mistake, &phrases)
            .await
            .context(name)?;
        home.settle().await.context(name)?;
        home.is_untouched().context(name)?;
    }
    for (value, advice) in [
        ("3600", "one of the units"),
        ("\"0 3 * * *\"", "cron"),
        ("99999999999999999999h", "290 years"),
    ] {
        home.run(&format!(
            "sed -i 's/interval: .*/interval: {value}/' {MANIFEST}"
        ))?;
        home.push()?;
        home.says("nico status", &[advice]).await?;
        for apply in [
            "nico apply",
            "kubectl apply -f",
            "kubectl apply --server-side --force-conflicts -f",
        ] {
            home.says(&format!("{apply} {MANIFEST}"), &[advice]).await?;
        }
    }
    home.edit(&json!({"spec": {"backup": {"interval": "1d"}}}))?;
    home.push()?;
    home.settle().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_pause_stops_a_deletion_and_a_control_plane_shrinks_after_its_backup() -> Result<()> {
    if skipped_without(PROGRAMS) {
        return Ok(());
    }
    let (home, _server) = Home::create("default", &[("spare", 22)]).await?;
    // The maintenance makes sure that the pause arrives between the approval of the worker's reset and its start.
    home.run(
        r#"nico sync pause; nico machines maintenance w
        kubectl patch kcluster home --type merge -p '{"spec": {"deletionProtection": false}}'
        kubectl delete kcluster home --wait=false"#,
    )?;
    home.says("nico status", &["resetting w"]).await?;
    home.says("nico pause home", &["`nico release home`"])
        .await?;
    home.says(
        "kubectl describe kcluster home",
        &["no host is reset while"],
    )
    .await?;
    home.run("nico machines maintenance w --off")?;
    home.says("nico resume home", &["it was deleted"]).await?;
    home.run("nico release home; nico sync resume")?;
    home.settle().await?;
    home.is_untouched()?;

    let control_plane =
        |machines: &[&str]| json!({"spec": {"controlPlane": {"machines": machines}}});
    home.edit(&control_plane(&["cp", "spare"]))?;
    home.push()?;
    home.settle().await?;
    let on_spare = json!({"key": "metadata.name", "operator": "In", "values": ["spare"]});
    let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "orders"}, "spec": {
        "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": "/srv/orders"},
        "claimRef": {"namespace": "shop", "name": "orders"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchFields": [on_spare]}]}},
    }});
    home.run(&format!("echo '{volume}' | workload create -f -"))?;
    home.edit(&control_plane(&["cp"]))?;
    home.says(
        "cd clusters; nico plan --working-tree",
        &["shop/orders", "nico approve home"],
    )
    .await?;
    home.push()?;
    home.says(
        "nico approve home --yes",
        &["local volume shop/orders", "Approved"],
    )
    .await?;
    home.says("nico machines | grep ^spare", &["Available"])
        .await?;
    let backups = home.run("nico etcd backups")?;
    ensure!(
        backups
            .lines()
            .any(|it| it.contains("Removal") && it.contains("Succeeded")),
        "{backups}"
    );
    ensure!(
        !home
            .run("kubectl get kcluster home -o yaml")?
            .contains("approved-removals")
    );
    Ok(())
}
