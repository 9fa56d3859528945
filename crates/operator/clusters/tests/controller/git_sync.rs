//! Tests the cluster controller together with the Git sync of `nico server`.

use std::fs;
use std::path::Path;
use std::process::Command;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{ListParams, PostParams};
use kube::runtime::conditions::is_crd_established;
use kube::runtime::wait::await_condition;
use kube::{Api, Client, ResourceExt};
use nico_api::git_sync::SyncedCommit;
use nico_api::kubernetes_cluster::conditions as kind;
use nico_api::{GitSyncSpec, KubernetesCluster, NixosConfiguration};
use nico_runtime::context::Context;
use nico_runtime::events::Events;
use nico_runtime::leader::Fence;
use nico_runtime::namespaces::Namespaces;
use prometheus_client::registry::Registry;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use crate::creation::{FIVE, home};
use crate::lab::{Lab, TIMEOUT, eventually};
use crate::versions::change;

/// Commits all files, and returns the commit.
fn commit(repository: &Path) -> String {
    let script = "git init -qb main; git add --all
        git -c user.name=Test -c user.email=test@example.org commit -q --allow-empty -m Change
        git rev-parse HEAD";
    let mut shell = Command::new("sh");
    shell.args(["-ec", script]).current_dir(repository);
    let output = shell
        .env("GIT_CONFIG_GLOBAL", "/dev/null")
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

async fn start_sync(client: &Client, url: &str, directory: &Path) -> AbortOnDropHandle<()> {
    let definitions: Api<CustomResourceDefinition> = Api::all(client.clone());
    for (_, definition) in nico_api::crds::server_only() {
        let parameters = PostParams::default();
        let created = definitions.create(&parameters, &definition).await.unwrap();
        await_condition(
            definitions.clone(),
            &created.name_any(),
            is_crd_established(),
        )
        .await
        .unwrap();
    }
    nico_sync::enable(client, "default", "main", GitSyncSpec::new(url))
        .await
        .unwrap();
    let context = Context {
        events: Events::new(client.clone(), "test"),
        client: client.clone(),
        shutdown: CancellationToken::new(),
        namespace: "default".to_owned(),
        fence: Fence::open(),
        namespaces: Namespaces::ALL,
    };
    let settings = nico_sync::Settings {
        directory: directory.to_owned(),
        allow_file_urls: true,
        default_git_repo: None,
    };
    let metrics = nico_sync::Metrics::register(&mut Registry::default());
    AbortOnDropHandle::new(tokio::spawn(nico_sync::run(context, settings, metrics)))
}

/// Returns the identity and the generation of each configuration.
async fn configurations(lab: &Lab) -> Vec<Value> {
    let all = lab.api::<NixosConfiguration>();
    let all = all.list(&ListParams::default()).await.unwrap().into_iter();
    all.map(|it| json!([it.metadata.uid, it.metadata.generation]))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn taking_over_a_running_cluster_starts_no_rollout_and_the_next_push_does() {
    let directory = tempfile::tempdir().unwrap();
    let repository = directory.path().join("repository");
    let url = format!("file://{}", repository.display());
    let mut spec = home();
    (spec["gitRepo"], spec["ref"]) = (json!(url), json!("main"));
    spec["rollout"]["minHealthyTime"] = json!("0s");
    let cluster = json!({
        "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster",
        "metadata": {"name": "home"}, "spec": spec,
    });
    let machines = FIVE.map(|name| {
        json!({
            "apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine",
            "metadata": {"name": name, "labels": {"role": name.split('-').next()}},
            "spec": {"ipAddress": "127.0.0.1", "hostname": format!("{name}.lan")},
        })
    });
    fs::create_dir_all(repository.join("manifests")).unwrap();
    for (number, object) in machines.iter().chain([&cluster]).enumerate() {
        let path = repository.join(format!("manifests/{number}.json"));
        fs::write(path, object.to_string()).unwrap();
    }
    let first = commit(&repository);

    let lab = Lab::start(&FIVE).await;
    let _operator = lab.operator().await;
    lab.create("home", spec).await;
    lab.condition("home", kind::READY, "True").await;
    let before = (configurations(&lab).await, lab.claims().await);
    let activations = lab.layer.log().len();

    let _sync = start_sync(&lab.client, &url, &directory.path().join("sync")).await;
    let sync = async || {
        let synced = nico_sync::sync_now(&lab.client, "default", "main", TIMEOUT).await;
        synced.unwrap().status.unwrap()
    };
    let status = sync().await;
    assert_eq!(
        status.last_applied_commit.as_ref(),
        Some(&first),
        "{status:#?}"
    );
    let cluster = lab.api::<KubernetesCluster>().get("home").await.unwrap();
    let synced = SyncedCommit::Known(first.parse().unwrap());
    assert_eq!(SyncedCommit::of(&cluster.metadata), Some(synced));
    // The condition proves that the controller has reconciled the cluster since the takeover.
    for (paused, status) in [(true, "True"), (false, "False")] {
        change(&lab, json!({"paused": paused})).await;
        lab.condition("home", kind::PAUSED, status).await;
    }
    assert_eq!((configurations(&lab).await, lab.claims().await), before);

    let second = commit(&repository);
    sync().await;
    let commits = lab.layer.commits();
    eventually("all machines run the next commit", async || {
        let is_updated = |machine: &&str| commits(machine).as_ref() == Some(&second);
        FIVE.iter().all(is_updated).then_some(())
    })
    .await;
    let mut updates = lab.layer.log().split_off(activations);
    updates.sort();
    assert_eq!(updates, FIVE.map(|it| (it.to_owned(), second.clone())));

    // Deleting the GitSync deletes nothing that it has applied.
    let before = (lab.layer.log(), lab.claims().await);
    let syncs = lab.api::<nico_api::GitSync>();
    syncs
        .delete("main", &kube::api::DeleteParams::foreground())
        .await
        .unwrap();
    eventually("the GitSync is gone", async || {
        syncs.get_opt("main").await.unwrap().is_none().then_some(())
    })
    .await;
    change(&lab, json!({"paused": true})).await;
    lab.condition("home", kind::PAUSED, "True").await;
    assert_eq!((lab.layer.log(), lab.claims().await), before);
    lab.layer.assert_no_violations();
}
