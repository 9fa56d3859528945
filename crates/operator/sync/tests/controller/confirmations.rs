//! Removals and erasures, which wait for a user.

use kube::api::{DeleteParams, Patch, PatchParams};
use nico_api::git_sync::Severity;
use nico_api::labels;
use nico_testbed::eventually;
use serde_json::json;

use crate::lab::{Lab, TIMEOUT, machine, secret};

#[tokio::test]
async fn only_an_unused_secret_is_deleted_without_a_confirmation() {
    let lab = Lab::start().await;
    let secrets = ["key", "unused"]
        .map(|name| secret(name, "stringData: {a: b}\n"))
        .join("---\n");
    let objects = [
        machine("cp-01", "  sshKeySecretRef: {name: key}\n"),
        lab.cluster(""),
        lab.configuration(""),
    ];
    let first = lab.push(&[
        ("all.yaml", &objects.join("---\n")),
        ("secrets.yaml", &lab.encrypted(&secrets).await),
    ]);
    lab.sync("Synced").await;
    nico_sync::prune(&lab.client, &lab.git_sync().await, "nixconf/web")
        .await
        .unwrap_err();

    lab.push(&[("all.yaml", "# Nothing.\n"), ("secrets.yaml", "")]);
    let pending = [
        "Secret/key",
        "Machine/cp-01",
        "NixosConfiguration/web",
        "KubernetesCluster/home",
    ];
    assert_eq!(lab.sync("Synced").await.pending_removals, pending);
    for object in pending {
        let metadata = lab.get(object).await["metadata"].take();
        assert!(
            metadata.is_object() && metadata["deletionTimestamp"].is_null(),
            "{object}"
        );
    }
    assert_eq!(lab.get("Secret/unused").await, json!(null));
    assert_eq!(
        lab.commit_of("KubernetesCluster/home").await,
        first,
        "a removed cluster gets no new flake"
    );
    lab.event("KubernetesCluster/home was removed from Git and is not deleted until you run `nico delete home`").await;
    let sync = lab.git_sync().await;
    assert!(sync.summary().severity == Severity::Warning && !sync.contains("Machine", "cp-01"));

    let refusal = nico_sync::prune(&lab.client, &sync, "Machine/cp-01")
        .await
        .unwrap_err();
    assert!(
        refusal
            .to_string()
            .ends_with("`nico machines remove cp-01`"),
        "{refusal}"
    );
    nico_sync::prune(&lab.client, &sync, "nixconf/web")
        .await
        .unwrap();
    nico_sync::release(&lab.client, &sync, "KubernetesCluster/home")
        .await
        .unwrap();
    let (api, name) = lab.api("Machine/cp-01");
    api.delete(name, &DeleteParams::default()).await.unwrap();
    eventually(TIMEOUT, "no removal is pending", async || {
        let summary = lab.git_sync().await.summary();
        if summary.severity == Severity::Ok {
            Ok(())
        } else {
            Err(summary)
        }
    })
    .await;
    assert_eq!(lab.get("Secret/key").await, json!(null));
    assert_eq!(
        lab.get("KubernetesCluster/home").await["metadata"]["labels"][labels::SYNC],
        json!(null)
    );
}

#[tokio::test]
async fn a_commit_that_erases_an_installed_system_waits_for_its_own_approval() {
    let lab = Lab::start().await;
    let machines = ["cp-01", "web", "new"]
        .map(|name| machine(name, ""))
        .join("---\n");
    let first = lab.push(&[
        ("machines.yaml", &machines),
        (
            "cluster.yaml",
            &lab.cluster("  dataPlane: {machines: [new]}\n"),
        ),
    ]);
    lab.sync("Synced").await;
    for (name, os) in [
        ("cp-01", json!({"id": "debian"})),
        ("web", json!({"id": "nixos"})),
        ("new", json!({"id": "nixos", "variantId": "installer"})),
    ] {
        let facts = Patch::Merge(json!({"status": {"hardwareFacts": {"os": os}}}));
        lab.api("Machine/")
            .0
            .patch_status(name, &PatchParams::default(), &facts)
            .await
            .unwrap();
    }
    let objects = lab.objects().await;

    let always = lab.cluster("  installMode: Always\n  dataPlane: {machines: [new, later]}\n");
    lab.push(&[
        ("cluster.yaml", &always),
        ("web.yaml", &lab.configuration("  fullInstall: true\n")),
    ]);
    let status = lab.sync("ErasureNotApproved").await;
    assert_eq!(status.pending_erasures, ["cp-01", "later", "web"]);
    assert_eq!(
        (status.last_applied_commit, lab.objects().await),
        (Some(first), objects.clone())
    );

    let seen = lab.git_sync().await;
    let newer = lab.push(&[]);
    nico_sync::approve(&lab.client, &seen).await.unwrap();
    lab.sync("ErasureNotApproved").await;
    assert_eq!(
        lab.objects().await,
        objects,
        "the approval is for an older commit"
    );

    nico_sync::approve(&lab.client, &lab.git_sync().await)
        .await
        .unwrap();
    assert_eq!(lab.sync("Synced").await.last_applied_commit, Some(newer));
    assert_eq!(
        lab.get("NixosConfiguration/web").await["spec"]["fullInstall"],
        true
    );
    lab.push(&[]);
    lab.sync("Synced").await;

    // Recreating the configuration would erase the machine a second time.
    let (api, name) = lab.api("NixosConfiguration/web");
    api.delete(name, &DeleteParams::default()).await.unwrap();
    assert_eq!(
        lab.sync("ErasureNotApproved").await.pending_erasures,
        ["web"]
    );
    nico_sync::approve(&lab.client, &lab.git_sync().await)
        .await
        .unwrap();
    lab.sync("Synced").await;
    api.delete(name, &DeleteParams::default()).await.unwrap();
    assert_eq!(
        lab.sync("ErasureNotApproved").await.pending_erasures,
        ["web"],
        "an approval is used once"
    );
}

#[tokio::test]
async fn git_neither_gives_nor_withdraws_the_confirmation_of_an_adoption() {
    let lab = Lab::start().await;
    let (object, key) = ("KubernetesCluster/home", labels::ADOPTION_CONFIRMED);
    let confirmation = async || lab.get(object).await["metadata"]["annotations"][key].take();
    let spec = "  adopted: true\n  installMode: Never\n";
    let annotated = format!("  name: home\n  annotations: {{{key}: from-git}}\n");
    let manifest = lab.cluster(spec).replace("  name: home\n", &annotated);
    lab.push(&[("cluster.yaml", &manifest)]);
    lab.sync("Synced").await;
    assert_eq!(confirmation().await, json!(null));

    let confirm = json!({"metadata": {"annotations": {key: "by-user"}}});
    lab.patch(object, confirm).await;
    lab.push(&[("cluster.yaml", &lab.cluster(spec))]);
    lab.sync("Synced").await;
    assert_eq!(confirmation().await, "by-user");

    // Without the field, the next deletion would reset the machines.
    lab.push(&[("cluster.yaml", &lab.cluster(""))]);
    let errors = lab.sync("InvalidManifests").await.errors.join("\n");
    assert!(errors.contains("adopted cannot be changed"), "{errors}");

    // A cluster that is deleted while it is still in Git comes back unconfirmed.
    lab.push(&[("cluster.yaml", &lab.cluster(spec))]);
    let (api, name) = lab.api(object);
    api.delete(name, &DeleteParams::default()).await.unwrap();
    lab.sync("Synced").await;
    assert_eq!(lab.get(object).await["spec"]["adopted"], true);
    assert_eq!(confirmation().await, json!(null));
}
