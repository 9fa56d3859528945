//! Events against the API server: repeated ones are counted, as long as they are remembered.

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

/// How often each Event about an object was seen.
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
async fn a_repeated_event_is_counted_until_hundreds_of_others_came() {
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
async fn a_warning_about_an_object_whose_namespace_goes_is_one_about_the_namespace() {
    let server = ControlPlane::start().await.unwrap();
    let client = server.client().await.unwrap();
    let namespaces: Api<Namespace> = Api::all(client.clone());
    let mut namespace = Namespace::default();
    namespace.metadata.name = Some("team".to_owned());
    let parameters = PostParams::default();
    namespaces.create(&parameters, &namespace).await.unwrap();
    // It stays as long as this does.
    let mut held = object("held");
    held.metadata.namespace = Some("team".to_owned());
    held.metadata.finalizers = Some(vec!["test/hold".to_owned()]);
    let objects: Api<ConfigMap> = Api::namespaced(client.clone(), "team");
    objects.create(&parameters, &held).await.unwrap();
    let deletion = DeleteParams::default();
    namespaces.delete("team", &deletion).await.unwrap();

    let events = Events::new(client.clone(), "tester");
    let warning = Event {
        kind: EventKind::Warning,
        ..event("left behind")
    };
    events.publish(&held, warning).await;
    events.publish(&held, event("all is well")).await;
    let published: Api<Published> = Api::namespaced(client, "default");
    assert_eq!(counts(&published, "team").await, [1]);
}
