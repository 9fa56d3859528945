//! Detects problems of the NICO server and of its Git syncs.

use nico_api::explanation::Level;
use nico_api::git_sync::Severity;

use super::clusters::describe;
use crate::detect::{Context, Detector, Found};
use crate::issue::{Layer, ObjectRef};

pub(super) static SERVER: Detector = Detector {
    id: "server-unhealthy",
    layer: Layer::Nico,
    finds: "The NICO server cannot store changes, for example because its disk is full, or it has \
         warnings, such as a missing tool or a failed backup.",
    severity: "critical if it cannot store changes, otherwise warning",
    fix: "follow the advice in the message on the server's host",
    detect: detect_server,
};

pub(super) static SYNC: Detector = Detector {
    id: "git-sync",
    layer: Layer::Nico,
    finds: "The NICO server cannot fetch or apply the latest commit, or waits for a confirmation.",
    severity: "critical if the commit cannot be fetched or was rejected, otherwise warning",
    fix: "run `nico sync status`",
    detect: detect_sync,
};

fn detect_server(context: &Context<'_>, found: &mut Found) {
    let server = &context.world.server;
    if let Some(failure) = &server.failure {
        found.critical(ObjectRef::new("Server", "", "storage"), failure.clone());
    }
    if !server.warnings.is_empty() {
        let host = ObjectRef::new("Server", "", "host");
        found.warning(host, server.warnings.join(". "));
    }
}

fn detect_sync(context: &Context<'_>, found: &mut Found) {
    for sync in &context.world.server.syncs {
        let object = ObjectRef::new("GitSync", &sync.namespace, &sync.name);
        let details: String = sync.details.iter().map(|it| format!("; {it}")).collect();
        let message = format!("{}{details}", sync.headline);
        let clusters = context.world.server.clusters.iter();
        let mut notices = clusters
            .filter(|it| it.namespace == sync.namespace)
            .flat_map(|cluster| {
                let of_sync = cluster
                    .notices
                    .iter()
                    .filter(|it| it.sync.as_ref() == Some(&sync.name));
                of_sync.map(move |it| (cluster, it))
            });
        match (
            sync.severity,
            notices.find(|(_, it)| it.level == Level::Error),
        ) {
            (_, Some((cluster, notice))) => found
                .critical(object, describe(cluster, notice))
                .fix(&notice.next_step),
            (Severity::Error, None) => found.critical(object, message),
            (Severity::Warning, None) => found.warning(object, message),
            (Severity::Ok | Severity::Waiting, None) => continue,
        };
    }
}
