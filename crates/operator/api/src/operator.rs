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

/// Name of the Lease with which an operator that is limited to namespaces claims each of them. Its holder is the
/// operator's own namespace.
pub const CLAIM: &str = "nico-namespace";

/// Annotation on the operator's Lease: the namespaces to which the operator is limited, separated by commas.
pub const NAMESPACES: &str = "nico.homystack.com/namespaces";

/// The advice for whatever would take NICO's own host away from it.
pub const MOVE_ADVICE: &str = "move the server first, with `nico server move`";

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

/// Returns those of the Leases named [`LEASE`] whose operators may manage `namespace`: the ones that are limited to it,
/// or else the ones for all namespaces.
pub fn responsible<'a>(
    leases: impl IntoIterator<Item = &'a Lease>,
    namespace: &str,
) -> Vec<&'a Lease> {
    let (mut limited, mut unlimited) = (vec![], vec![]);
    for lease in leases {
        match lease.annotations().get(NAMESPACES) {
            None => unlimited.push(lease),
            Some(names) if names.split(',').any(|name| name == namespace) => limited.push(lease),
            Some(_) => {}
        }
    }
    if limited.is_empty() {
        unlimited
    } else {
        limited
    }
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
    fn an_operator_that_is_limited_to_a_namespace_is_responsible_for_it_and_for_no_other() {
        let limited = json!({"namespace": "teams", "annotations": {NAMESPACES: "a,b"}});
        let leases = json!([{"metadata": limited}, {"metadata": {"namespace": "system"}}]);
        let leases: Vec<Lease> = serde_json::from_value(leases).unwrap();
        assert_eq!(responsible(&leases, "b"), [&leases[0]]);
        assert_eq!(responsible(&leases, "ab"), [&leases[1]]);
        assert!(responsible(&leases[..1], "c").is_empty());
    }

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
