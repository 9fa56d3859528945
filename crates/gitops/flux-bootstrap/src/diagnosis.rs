//! Root causes in a cluster that does not become ready, as `nico health` and `nico flux why` find them.

use jiff::Timestamp;
use nico_health::collect::{Scope, Wanted, collect};
use nico_health::diagnose::diagnose;
use nico_health::flux::why::{LinkState, why};
use nico_health::issue::ObjectRef;
use nico_health::report::Report;
use nico_health::report::redact::{rewrite, without_credentials};
use nico_health::thresholds::Thresholds;
use nico_health::world::World;

use crate::target::{ANSWER, Target};

/// Reads the cluster.
pub(crate) async fn world(target: &Target, wanted: Wanted) -> World {
    let scope = Scope {
        namespace: None,
        wanted,
        is_closer: false,
        timeout: ANSWER,
    };
    collect(&target.client, &scope).await.world
}

async fn report(target: &Target) -> (World, Report) {
    let world = world(target, Wanted::Layers(Vec::new())).await;
    let mut report = diagnose(&world, &[], &Thresholds::default(), Timestamp::now());
    rewrite(&mut report, without_credentials);
    (world, report)
}

/// The first issues in a namespace, a line each. Those that others explain are among them: until the CNI runs, no
/// Node is ready, and that seems to explain everything. So one such Node comes last.
pub(crate) async fn of_namespace(target: &Target, namespace: &str) -> Vec<String> {
    const MOST: usize = 5;
    let issues = report(target).await.1.issues;
    let own = issues.iter().filter(|it| it.object.namespace == namespace);
    let own = own.map(|it| format!("{}: {}; {}", it.object, it.message, it.fix));
    let node = issues.iter().find(|it| it.object.kind == "Node");
    let node = node.map(|it| format!("{}: {}", it.object, it.message));
    own.take(MOST).chain(node).collect()
}

/// The link in the chain of an object that must be put right, if that is another object, and what to do.
pub(crate) async fn of_object(target: &Target, object: &ObjectRef) -> Vec<String> {
    let (world, report) = report(target).await;
    let Some(chain) = why(&world, &report, &Thresholds::default(), object) else {
        return Vec::new();
    };
    let links = chain
        .links
        .iter()
        .filter(|it| it.object != *object && it.state != LinkState::Good);
    let causes = links.filter(|it| Some(&it.object) == chain.failing.as_ref());
    let causes = causes.map(|it| {
        format!(
            "caused by {}: {}",
            it.object,
            without_credentials(&it.message)
        )
    });
    causes
        .chain(chain.fix.iter().map(|fix| format!("fix: {fix}")))
        .collect()
}
