//! The operator's liveness, derived from its leader election Lease.

use std::fmt;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;

use crate::labels::PAUSED_AFTER_RESTORE;

/// Name of the operator's leader election Lease.
pub const LEASE: &str = "nico-operator";

/// Annotation on the operator's Lease with the version and commit of the current leader.
pub const VERSION: &str = "nico.homystack.com/version";

/// Age at which a Lease counts as stale. This is several times the lease duration, to allow for
/// clock skew between the caller and the operator.
const STALE_AFTER: SignedDuration = SignedDuration::from_secs(60);

/// The reason why no operator is active.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Absence {
    /// No operator has ever acquired the Lease.
    NeverStarted,
    /// The Lease was last renewed at this time.
    Since(Timestamp),
    /// The operator is paused after a restore, because `nico server resume` has not been run yet.
    /// The value is the time at which the backup was taken.
    Held(String),
}

/// Determines why no operator is active, or returns `None` if an operator is active. `leases` are
/// the Leases named [`LEASE`] from all namespaces.
pub fn absence<'a>(leases: impl IntoIterator<Item = &'a Lease>, now: Timestamp) -> Option<Absence> {
    let (mut paused, mut last) = (None, None);
    for lease in leases {
        let spec = lease.spec.clone().unwrap_or_default();
        let renewed = spec.renew_time.map(|time| time.0);
        let has_holder = spec
            .holder_identity
            .is_some_and(|holder| !holder.is_empty());
        if has_holder && renewed.is_some_and(|renewed| now.duration_since(renewed) < STALE_AFTER) {
            return None;
        }
        paused = paused.or(lease.annotations().get(PAUSED_AFTER_RESTORE));
        last = last.max(renewed);
    }
    let paused = paused.cloned().map(Absence::Held);
    Some(
        paused
            .or(last.map(Absence::Since))
            .unwrap_or(Absence::NeverStarted),
    )
}

impl Absence {
    /// Returns advice on how to get an operator running.
    pub fn remedy(&self) -> &'static str {
        match self {
            Self::NeverStarted | Self::Since(_) => {
                "start `nico operator` or `nico server`, or check its log"
            }
            Self::Held(_) => {
                "make sure that the old server is stopped, then run `nico server resume`"
            }
        }
    }
}

impl fmt::Display for Absence {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NeverStarted => write!(formatter, "no operator is running"),
            Self::Since(last) => write!(formatter, "no operator has been running since {last:.0}"),
            Self::Held(backup) => write!(
                formatter,
                "the operator is paused after restoring the backup from {backup}"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_operator_is_active_while_any_lease_has_a_holder_and_is_fresh() {
        let time = |minute: u8| format!("2026-01-01T00:0{minute}:00.000000Z");
        let lease =
            |holder, minute| json!({"spec": {"holderIdentity": holder, "renewTime": time(minute)}});
        let since = |minute| Some(Absence::Since(time(minute).parse().unwrap()));
        let paused = json!({"metadata": {"annotations": {PAUSED_AFTER_RESTORE: "then"}}});
        for (leases, expected) in [
            (json!([]), Some(Absence::NeverStarted)),
            (json!([lease("a", 5)]), None),
            (json!([lease("a", 1), lease("b", 6)]), None),
            (json!([lease("a", 3), lease("b", 1)]), since(3)),
            (json!([lease("", 5)]), since(5)),
            (json!([paused]), Some(Absence::Held("then".to_owned()))),
        ] {
            let leases: Vec<Lease> = serde_json::from_value(leases).unwrap();
            assert_eq!(
                absence(&leases, time(5).parse().unwrap()),
                expected,
                "{leases:?}"
            );
        }
    }
}
