//! The API server says that a part of it is not ready.

use crate::detect::{Context, Detector, Found, talos};
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "api-server-not-ready",
    layer: Layer::ApiServer,
    finds: "The API server's readiness checks (`/readyz`), which include etcd, are failing.",
    severity: "critical",
    fix: "check the API server's log; for etcd, check its members, disk and alarms",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let Some(Ok(checks)) = &context.world.checks else {
        return;
    };
    for check in checks {
        let Some(check) = check.strip_prefix("[-]") else {
            continue;
        };
        let name = check.split_whitespace().next().unwrap_or(check);
        let object = ObjectRef::new("APIServer", "", name);
        let issue = found.critical(object, format!("the API server is not ready: {check}"));
        if name.starts_with("etcd") {
            issue.suspects(talos::behind_etcd());
        }
    }
}
