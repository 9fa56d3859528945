//! Tests Event publishing against the embedded API server.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use k8s_openapi::api::core::v1::{ConfigMap, Namespace};
use k8s_openapi::api::events::v1::Event as Published;
use kube::api::{Api, DeleteParams, ListParams, ObjectMeta, PostParams};
use nico_runtime::events::{Event, EventKind, Events};
use nico_testbed::ControlPlane;

fn event(note: &str) -> Event {
    Event {
        kind: EventKind::Normal,
        reason: "Tried",
        action: "Try",
        note: note.to_owned(),
    }
}

fn object(name: &str) -> ConfigMap {
    ConfigMap {
        metadata: ObjectMeta {
            name: Some(name.to_owned()),
            namespace: Some("default".to_owned()),
            uid: Some(name.to_owned()),
            ..ObjectMeta::default()
        },
        ..ConfigMap::default()
    }
}

/// Returns the count of each Event about an object, sorted.
async fn counts(events: &Api<Published>, name: &str) -> Vec<i32> {
    let about = ListParams::default().fields(&format!("regarding.name={name}"));
    let mut counts: Vec<i32> = events
        .list(&about)
        .await
        .unwrap()
        .items
        .into_iter()
        .map(|event| event.series.map_or(1, |series| series.count))
        .collect();
    counts.sort_unstable();
    counts
}

#[tokio::test]
async fn a_repeated_event_is_aggregated_until_500_other_events_reset_the_cache() {
    let server = ControlPlane::start().await.unwrap();
    let client = server.client().await.unwrap();
    let events = Events::new(client.clone(), "tester");
    let published: Api<Published> = Api::namespaced(client, "default");

    for _ in 0..3 {
        events.publish(&object("watched"), event("again")).await;
    }
    assert_eq!(counts(&published, "watched").await, [3]);

    for number in 0..500 {
        let other = object(&format!("other-{number}"));
        events.publish(&other, event("once")).await;
    }
    events.publish(&object("watched"), event("again")).await;
    assert_eq!(counts(&published, "watched").await, [1, 3]);
}

#[tokio::test]
async fn a_warning_in_a_terminating_namespace_is_published_on_the_namespace() {
    let server = ControlPlane::start().await.unwrap();
    let client = server.client().await.unwrap();
    let namespaces: Api<Namespace> = Api::all(client.clone());
    let mut namespace = Namespace::default();
    namespace.metadata.name = Some("team".to_owned());
    let parameters = PostParams::default();
    namespaces.create(&parameters, &namespace).await.unwrap();
    // The finalizer on this object keeps the namespace terminating.
    let mut blocking = object("blocking");
    blocking.metadata.namespace = Some("team".to_owned());
    blocking.metadata.finalizers = Some(vec!["test/hold".to_owned()]);
    let objects: Api<ConfigMap> = Api::namespaced(client.clone(), "team");
    objects.create(&parameters, &blocking).await.unwrap();
    let deletion = DeleteParams::default();
    namespaces.delete("team", &deletion).await.unwrap();

    let events = Events::new(client.clone(), "tester");
    let warning = Event {
        kind: EventKind::Warning,
        ..event("left behind")
    };
    events.publish(&blocking, warning).await;
    events.publish(&blocking, event("informational")).await;
    let published: Api<Published> = Api::namespaced(client, "default");
    assert_eq!(counts(&published, "team").await, [1]);
}
