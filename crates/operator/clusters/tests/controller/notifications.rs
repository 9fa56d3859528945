//! Tests the notification controller beside the cluster controller, with a webhook on the loopback interface.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::body::Bytes;
use http::StatusCode;
use k8s_openapi::api::core::v1::Secret;
use kube::api::PostParams;
use nico_api::kubernetes_cluster::conditions::{READY, ROLLING_OUT};
use nico_apiserver::faults::{Refusal, Rule, Verb};
use nico_clock as clock;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::events::notes;
use crate::lab::{Lab, Operator, context, eventually};
use crate::machine_layer::set_node_ready;
use crate::versions::{change, commit};
use crate::writes::Side;

const MACHINES: [&str; 2] = ["cp-01", "w-01"];

/// The time for which a node has to be down before that is reported.
const DOWN: Duration = Duration::from_secs(30);

/// The `Retry-After` of a webhook that is overloaded.
const RETRY_AFTER: Duration = Duration::from_mins(20);

#[derive(Default)]
struct Webhook {
    is_overloaded: bool,
    /// Each accepted message, with the time of its arrival.
    accepted: Vec<(Value, k8s_openapi::jiff::Timestamp)>,
}

async fn notifying_cluster(mut lab: Lab) -> (Lab, Operator, Arc<Mutex<Webhook>>) {
    let webhook = Arc::new(Mutex::new(Webhook::default()));
    let state = webhook.clone();
    let receive = move |body: Bytes| {
        let mut state = state.lock().unwrap();
        let mut status = StatusCode::TOO_MANY_REQUESTS;
        if !state.is_overloaded {
            let message = serde_json::from_slice(&body).unwrap();
            state.accepted.push((message, clock::now()));
            status = StatusCode::OK;
        }
        std::future::ready((status, [("Retry-After", RETRY_AFTER.as_secs())]))
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(receive)).into_future());

    let secret =
        json!({"metadata": {"name": "hook"}, "stringData": {"address": address, "token": "key"}});
    let (secrets, secret) = (lab.api::<Secret>(), serde_json::from_value(secret).unwrap());
    let created = secrets.create(&PostParams::default(), &secret).await;
    created.unwrap();
    let spec = json!({
        "controlPlane": {"machines": ["cp-01"]}, "dataPlane": {"machines": ["w-01"]},
        "backup": {"interval": "0s"},
        "notifications": [{"name": "hook", "type": "generic-hmac", "secretRef": {"name": "hook"}}],
    });
    let operator = lab.form(spec).await;
    let context = context(lab.client.clone(), CancellationToken::new());
    tokio::spawn(nico_notifications::run(context, false, None));
    (lab, operator, webhook)
}

/// Lets time pass in steps until a message has arrived. Returns it, and the time that this took.
async fn arrival(webhook: &Mutex<Webhook>, event: &str, step: Duration) -> (Value, Duration) {
    let start = clock::now();
    let (message, time) = eventually(event, async || {
        let accepted = webhook.lock().unwrap().accepted.clone();
        clock::advance(step);
        accepted.into_iter().find(|it| it.0["event"] == event)
    })
    .await;
    (message, time.duration_since(start).unsigned_abs())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_node_is_reported_once_after_30_seconds_and_so_is_its_return() {
    let (lab, operator, webhook) = notifying_cluster(Lab::start(&MACHINES).await).await;
    set_node_ready(&lab.nodes(), "w-01", false).await.unwrap();
    let (message, delay) = arrival(&webhook, "HostDown", Duration::from_millis(500)).await;
    assert!(delay >= DOWN, "{delay:?}");
    assert_eq!(message["machines"], json!(["w-01"]));

    operator.skip(Duration::from_hours(2)).await;
    set_node_ready(&lab.nodes(), "w-01", true).await.unwrap();
    operator.until(&lab, READY, "True").await;
    arrival(&webhook, "HostBack", Duration::ZERO).await;
    let accepted = webhook.lock().unwrap().accepted.clone();
    let events = Vec::from_iter(accepted.iter().map(|it| &it.0["event"]));
    assert_eq!(events, ["HostDown", "HostBack"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_message_is_sent_again_when_the_provider_has_asked_for_it() {
    let (lab, _operator, webhook) = notifying_cluster(Lab::start(&MACHINES).await).await;
    webhook.lock().unwrap().is_overloaded = true;
    set_node_ready(&lab.nodes(), "w-01", false).await.unwrap();
    let start = clock::now();
    eventually("the provider fails", async || {
        clock::advance(Duration::from_secs(1));
        lab.status("home").await.failing_providers.remove("hook")
    })
    .await;
    notes(&lab, "NotificationFailed", 1).await;

    webhook.lock().unwrap().is_overloaded = false;
    let waited = clock::now().duration_since(start).unsigned_abs();
    let (_, delay) = arrival(&webhook, "HostDown", Duration::from_secs(20)).await;
    assert!(waited + delay >= DOWN + RETRY_AFTER, "{waited:?} {delay:?}");
    eventually("the provider works", async || {
        let failing = lab.status("home").await.failing_providers;
        failing.is_empty().then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_cannot_be_uncordoned_is_reported_with_the_cause() {
    let (lab, _operator, webhook) = notifying_cluster(Lab::start_embedded(&MACHINES).await).await;
    lab.run_broker().await;
    change(&lab, json!({"ref": commit('2')})).await;
    lab.reason("home", ROLLING_OUT, "DrainBlocked").await;
    let refusal = Rule::refuse(Refusal::InternalError).verbs([Verb::Patch]);
    let faults = lab.server(Side::WorkloadCluster).faults();
    let fault = faults.add(refusal.resource("nodes").user(crate::writes::USER));
    lab.move_broker().await;

    let failing = eventually("the request fails", async || {
        clock::advance(Duration::from_nanos(1));
        lab.status("home").await.failing_request
    });
    let failing = failing.await;
    assert_eq!(failing.request, "uncordon Node w-01");
    assert_eq!(failing.cordoned, ["w-01"]);
    let message = eventually("the failure is reported", async || {
        clock::advance(Duration::from_secs(1));
        let accepted = webhook.lock().unwrap().accepted.clone();
        let mut messages = accepted.into_iter().map(|it| it.0.to_string());
        messages.find(|it| it.contains("cannot uncordon Node w-01"))
    });
    assert!(message.await.contains(&failing.cause));

    fault.remove();
    eventually("the Node is uncordoned", async || {
        clock::advance(Duration::from_nanos(1));
        let status = lab.status("home").await;
        status.failing_request.is_none().then_some(())
    })
    .await;
    let node = lab.nodes().get("w-01").await.unwrap();
    assert_ne!(node.spec.unwrap().unschedulable, Some(true));
}
