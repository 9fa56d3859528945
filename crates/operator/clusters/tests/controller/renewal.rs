//! Tests that the published kubeconfig is replaced when it changes on its machine, nears expiry or
//! stops working, and that a working kubeconfig is published at all times.

use std::ops::Range;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::jiff::civil::Date;
use k8s_openapi::jiff::{Timestamp, ToSpan, tz::TimeZone};
use kube::api::{Api, Patch, PatchParams, WatchEvent, WatchParams};
use kube::config::Kubeconfig;
use kube::{Client, ResourceExt};
use nico_api::kubernetes_cluster::conditions as kind;
use nico_api::labels;
use nico_clock as clock;
use nico_testbed::ControlPlane;
use serde_json::json;

use crate::events::notes;
use crate::lab::{Lab, Operator, eventually};
use crate::outages::UNREACHABLE;
use crate::time::MARGIN;
use crate::writes::Side;

const SECRET: &str = "home-kubeconfig";
const MASTERS: [&str; 1] = ["system:masters"];

/// Returns a Ready single-node cluster and an operator that checks the machine's kubeconfig
/// frequently. `first` can supply the initial kubeconfig.
async fn ready(first: impl FnOnce(&Lab) -> Option<String>) -> (Lab, Operator) {
    let mut lab = Lab::start_embedded(&["cp-01"]).await;
    lab.kubeconfig_interval = Duration::from_millis(100);
    if let Some(text) = first(&lab) {
        lab.kubeconfigs.replace(text);
    }
    let operator = lab.operator().await;
    lab.create("home", json!({"controlPlane": {"machines": ["cp-01"]}}))
        .await;
    lab.condition("home", kind::READY, "True").await;
    (lab, operator)
}

/// Returns the kubeconfig of another administrator of the workload cluster.
fn other_admin_kubeconfig(lab: &Lab) -> String {
    let server = lab.server(Side::WorkloadCluster);
    server.kubeconfig_for("somebody-else", &MASTERS).unwrap()
}

/// Returns a kubeconfig whose client certificate became valid `ago` days ago and expires in `left`
/// days.
fn valid_for_days(lab: &Lab, ago: i64, left: i64) -> String {
    let server = lab.server(Side::WorkloadCluster);
    let today = Timestamp::now().to_zoned(TimeZone::UTC).date();
    let days: Range<Date> = today.saturating_sub(ago.days())..today.saturating_add(left.days());
    server
        .kubeconfig_during("short-lived", &MASTERS, &days)
        .unwrap()
}

fn certificate_in(kubeconfig: &str) -> String {
    let document = Kubeconfig::from_yaml(kubeconfig).unwrap();
    let user = document.auth_infos[0].auth_info.clone().unwrap();
    user.client_certificate_data.unwrap()
}

fn text_in(secret: &Secret, key: &str) -> String {
    let data = secret.data.as_ref().unwrap();
    String::from_utf8(data[key].0.clone()).unwrap()
}

async fn secret(lab: &Lab) -> Secret {
    lab.api::<Secret>().get(SECRET).await.unwrap()
}

async fn is_published(lab: &Lab, kubeconfig: &str) {
    let certificate = certificate_in(kubeconfig);
    eventually("the other kubeconfig is published", async || {
        let published = text_in(&secret(lab).await, "kubeconfig");
        (certificate_in(&published) == certificate).then_some(())
    })
    .await;
}

async fn event(lab: &Lab, reason: &str) -> String {
    let mut notes = notes(lab, reason, 1).await;
    assert_eq!(notes.len(), 1, "{notes:#?}");
    notes.remove(0)
}

async fn damage(lab: &Lab, text: &str) {
    let text = ByteString(text.as_bytes().to_vec());
    let patch = json!({"data": {"kubeconfig": text, "value": text}});
    let secrets: Api<Secret> = lab.api();
    secrets
        .patch(SECRET, &PatchParams::default(), &Patch::Merge(patch))
        .await
        .unwrap();
}

/// Watches all subsequent changes to the Secret.
async fn states(client: Client) -> impl futures::Stream<Item = WatchEvent<Secret>> {
    let secrets: Api<Secret> = Api::namespaced(client, "default");
    let now = secrets.get(SECRET).await.unwrap();
    let only = WatchParams::default().fields(&format!("metadata.name={SECRET}"));
    let events = secrets.watch(&only, &now.resource_version().unwrap()).await;
    events
        .unwrap()
        .map_err(|error| panic!("{error}"))
        .map(|event: Result<_, ()>| event.unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kubeconfig_that_changes_on_the_machine_is_replaced_in_place() {
    let (lab, operator) = ready(|_| None).await;
    let before = secret(&lab).await;
    assert_eq!(before.annotations()[labels::KUBECONFIG_MACHINE], "cp-01");
    let states = states(lab.client.clone()).await;
    let other = other_admin_kubeconfig(&lab);
    lab.kubeconfigs.replace(other.clone());
    is_published(&lab, &other).await;

    let mut states = states.boxed();
    let first = states.next().await.unwrap();
    let WatchEvent::Modified(state) = first else {
        panic!("the Secret was not updated in place: {first:?}");
    };
    assert_eq!(state.uid(), before.uid());
    assert_eq!(text_in(&state, "kubeconfig"), text_in(&state, "value"));
    assert_eq!(
        certificate_in(&text_in(&state, "value")),
        certificate_in(&other)
    );
    let note = event(&lab, "KubeconfigRenewed").await;
    assert!(
        note.contains("the kubeconfig file on the machine has changed"),
        "{note}"
    );
    eventually("the renewal is counted", async || {
        let counted =
            "nico_kubeconfig_generation_success_total{namespace=\"default\",cluster=\"home\"} 2";
        operator.metrics().contains(counted).then_some(())
    })
    .await;
    lab.condition("home", kind::READY, "True").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broken_kubeconfig_never_replaces_a_working_one() {
    let (lab, operator) = ready(|_| None).await;
    let before = secret(&lab).await;
    let elsewhere = ControlPlane::start_embedded().await.unwrap();
    let here = lab.server(Side::WorkloadCluster).url();
    let misleading = elsewhere.kubeconfig().replace(elsewhere.url(), here);
    lab.kubeconfigs.replace(misleading);
    eventually("the broken kubeconfig was tried", async || {
        let counted =
            "nico_kubeconfig_generation_errors_total{namespace=\"default\",cluster=\"home\"}";
        operator.metrics().contains(counted).then_some(())
    })
    .await;
    assert_eq!(
        secret(&lab).await.resource_version(),
        before.resource_version()
    );
    lab.condition("home", kind::KUBECONFIG_AVAILABLE, "True")
        .await;
    lab.condition("home", kind::READY, "True").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_in_the_last_quarter_of_its_lifetime_is_reported_and_replaced() {
    let (lab, operator) = ready(|lab| Some(valid_for_days(lab, 90, 10))).await;
    let message = lab
        .reason("home", kind::KUBECONFIG_AVAILABLE, "KubeconfigEnding")
        .await;
    assert!(
        message.contains("no control plane node has one that expires later"),
        "{message}"
    );
    lab.condition("home", kind::KUBECONFIG_AVAILABLE, "True")
        .await;
    event(&lab, "KubeconfigEnding").await;

    let longer = valid_for_days(&lab, 1, 300);
    lab.kubeconfigs.replace(longer.clone());
    is_published(&lab, &longer).await;
    lab.reason("home", kind::KUBECONFIG_AVAILABLE, "Published")
        .await;
    let note = event(&lab, "KubeconfigRenewed").await;
    assert!(note.contains("expires soon"), "{note}");
    let today = Timestamp::now().as_second();
    eventually("the metric has the new expiry", async || {
        let metrics = operator.metrics();
        let line = metrics
            .lines()
            .find(|line| line.starts_with("nico_kubeconfig_expiry_timestamp_seconds{"))?;
        let expiry: i64 = line.rsplit(' ').next()?.parse().ok()?;
        (expiry > today + 200 * 86_400).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_or_corrupt_kubeconfig_is_replaced_immediately() {
    let (lab, _operator) = ready(|_| None).await;
    let good = text_in(&secret(&lab).await, "kubeconfig");
    let elsewhere = ControlPlane::start_embedded().await.unwrap();
    let here = lab.server(Side::WorkloadCluster).url();
    let refused = elsewhere.kubeconfig().replace(elsewhere.url(), here);
    for damaged in [refused.as_str(), "no kubeconfig"] {
        damage(&lab, damaged).await;
        eventually("the working kubeconfig is restored", async || {
            let now = secret(&lab).await;
            let is_back = text_in(&now, "kubeconfig") == good && text_in(&now, "value") == good;
            is_back.then_some(())
        })
        .await;
    }
    lab.condition("home", kind::READY, "True").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kubeconfig_that_is_rejected_for_a_minute_without_a_replacement_is_reported() {
    let (lab, operator) = ready(|_| None).await;
    let elsewhere = ControlPlane::start_embedded().await.unwrap();
    let refused = elsewhere
        .kubeconfig()
        .replace(elsewhere.url(), lab.server(Side::WorkloadCluster).url());
    lab.kubeconfigs.replace(refused.clone());
    // Overwrite the Secret on every poll, because a renewal in progress can restore the working
    // kubeconfig.
    let start = clock::instant();
    eventually("the rejection is reported", async || {
        damage(&lab, &refused).await;
        operator.skip(MARGIN).await;
        let conditions = lab.status("home").await.conditions;
        conditions
            .into_iter()
            .find(|it| it.reason == "KubeconfigRefused")
    })
    .await;
    assert!(clock::since(start) >= UNREACHABLE);
    event(&lab, "KubeconfigRefused").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exec_plugin_in_the_secret_never_runs_and_is_reported_until_it_is_replaced() {
    let (lab, _operator) = ready(|_| None).await;
    let good = text_in(&secret(&lab).await, "kubeconfig");
    let directory = tempfile::tempdir().unwrap();
    let proof = directory.path().join("has-run");
    let mut document: serde_json::Value = json!(Kubeconfig::from_yaml(&good).unwrap());
    document["users"][0]["user"]["exec"] = json!({
        "apiVersion": "client.authentication.k8s.io/v1", "interactiveMode": "Never",
        "command": "touch", "args": [proof],
    });
    lab.kubeconfigs.replace("no kubeconfig".to_owned());
    let refusal = eventually("the refusal is reported", async || {
        damage(&lab, &document.to_string()).await;
        let mut conditions = lab.status("home").await.conditions.into_iter();
        conditions.find(|it| it.type_ == kind::KUBECONFIG_AVAILABLE && it.status == "False")
    })
    .await;
    assert!(
        refusal.message.contains("exec would run a program"),
        "{refusal:?}"
    );

    lab.kubeconfigs.replace(good.clone());
    eventually("the working kubeconfig is restored", async || {
        (text_in(&secret(&lab).await, "kubeconfig") == good).then_some(())
    })
    .await;
    assert!(!proof.exists());
}
