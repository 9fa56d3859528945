//! Liveness of the operator, as its Lease tells it.

use std::fmt;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;

use crate::labels::HELD;

/// Name of the Lease that the leading operator holds.
pub const LEASE: &str = "nico-operator";

/// Annotation of that Lease: version and commit of its holder.
pub const VERSION: &str = "nico.homystack.com/version";

/// Several times the duration of the Lease: the clock of whoever asks is not that of the operator.
const SILENCE: SignedDuration = SignedDuration::from_secs(60);

/// Why no operator works.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Absence {
    /// None ever led.
    NeverStarted,
    /// The last one led until then.
    Since(Timestamp),
    /// The objects were restored from a backup of this time, and nobody has resumed.
    Held(String),
}

/// Judges the Leases named [`LEASE`] of all namespaces; `None` when an operator leads.
pub fn absence<'a>(leases: impl IntoIterator<Item = &'a Lease>, now: Timestamp) -> Option<Absence> {
    let (mut held, mut last) = (None, None);
    for lease in leases {
        let spec = lease.spec.clone().unwrap_or_default();
        let renewed = spec.renew_time.map(|time| time.0);
        let has_holder = spec
            .holder_identity
            .is_some_and(|holder| !holder.is_empty());
        if has_holder && renewed.is_some_and(|renewed| now.duration_since(renewed) < SILENCE) {
            return None;
        }
        held = held.or(lease.annotations().get(HELD));
        last = last.max(renewed);
    }
    let held = held.cloned().map(Absence::Held);
    Some(
        held.or(last.map(Absence::Since))
            .unwrap_or(Absence::NeverStarted),
    )
}

impl Absence {
    /// What to do about it.
    pub fn remedy(&self) -> &'static str {
        match self {
            Self::NeverStarted | Self::Since(_) => {
                "start `nico operator` or `nico server`, or look into its log"
            }
            Self::Held(_) => "see that the old server is off, then run `nico server resume`",
        }
    }
}

impl fmt::Display for Absence {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NeverStarted => write!(formatter, "no operator runs"),
            Self::Since(last) => write!(formatter, "no operator runs since {last:.0}"),
            Self::Held(backup) => write!(
                formatter,
                "the operator is held after a restore of the backup of {backup}"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_operator_leads_while_any_lease_has_a_holder_and_is_fresh() {
        let time = |minute: u8| format!("2026-01-01T00:0{minute}:00.000000Z");
        let lease =
            |holder, minute| json!({"spec": {"holderIdentity": holder, "renewTime": time(minute)}});
        let since = |minute| Some(Absence::Since(time(minute).parse().unwrap()));
        let held = json!({"metadata": {"annotations": {HELD: "then"}}});
        for (leases, expected) in [
            (json!([]), Some(Absence::NeverStarted)),
            (json!([lease("a", 5)]), None),
            (json!([lease("a", 1), lease("b", 6)]), None),
            (json!([lease("a", 3), lease("b", 1)]), since(3)),
            (json!([lease("", 5)]), since(5)),
            (json!([held]), Some(Absence::Held("then".to_owned()))),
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
