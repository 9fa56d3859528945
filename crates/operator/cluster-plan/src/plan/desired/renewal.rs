//! Decides whether to replace the published kubeconfig, and with which one.
//!
//! The Secret is updated in place, and only with a kubeconfig that a request has just verified, so a
//! kubeconfig is always available. A working kubeconfig is replaced for three reasons:
//!
//! - its client certificate expires soon, and another one expires later
//! - the file on its source machine has changed
//! - its source machine is no longer a control plane node of the cluster
//!
//! Each machine has its own client certificate, so the files on other machines are expected to differ
//! from the published kubeconfig. Such a difference is no reason to replace it.

use k8s_openapi::jiff::Timestamp;
use nico_api::names::MachineName;

pub use crate::action::{Cause, Need};
use crate::kubeconfig::{Contents, Kubeconfig};
use crate::observed::{Published, Workload};

/// The current problem with the published kubeconfig, if any.
pub fn need(published: &Published, workload: &Workload, now: Timestamp) -> Option<Need> {
    let Ok(contents) = &published.contents else {
        return Some(Need::Unusable);
    };
    if let Workload::Unreachable { is_rejected, .. } = workload {
        match (is_rejected, workload.is_long_unreachable(now)) {
            (true, _) => return Some(Need::Refused),
            (false, true) => return Some(Need::Unreachable),
            (false, false) => {}
        }
    }
    let is_expiring = contents
        .validity()
        .is_some_and(|validity| validity.is_expiring(now));
    is_expiring.then_some(Need::Expiring)
}

/// Selects and orders the `machines` from which to read a kubeconfig. The machine that the published
/// kubeconfig came from is first, because its file may have changed. The other machines follow only if
/// the published kubeconfig has a problem, or if its source machine is not in `machines`.
pub fn sources(
    published: &Published,
    need: Option<Need>,
    machines: Vec<MachineName>,
) -> Vec<MachineName> {
    let (mut first, others): (Vec<_>, Vec<_>) = machines
        .into_iter()
        .partition(|machine| published.machine.as_ref() == Some(machine));
    if need.is_some() || first.is_empty() {
        first.extend(others);
    }
    first
}

/// Whether the search for a replacement can stop at `candidate`. The candidate must have the same CA as
/// the published kubeconfig, which rules out a second cluster that a reinstalled machine has initialized.
/// If the published client certificate is expiring, the candidate's certificate must also expire later.
pub fn is_best(published: &Published, need: Option<Need>, candidate: &Contents) -> bool {
    let Ok(known) = &published.contents else {
        return true;
    };
    let lasts = need != Some(Need::Expiring) || expires_later(candidate, known);
    candidate.ca() == known.ca() && lasts
}

/// The replacement for the published kubeconfig and the reason for it; `None` to keep the current one.
/// `control_plane` lists the cluster's control plane nodes.
pub fn replacement<'a>(
    published: &'a Published,
    workload: &Workload,
    control_plane: &[MachineName],
    now: Timestamp,
) -> Option<(&'a Kubeconfig, Cause)> {
    let found = published.found.as_ref()?;
    let need = need(published, workload, now);
    let cause = match (&published.contents, need) {
        (Err(_), _) => Cause::Need(Need::Unusable),
        (Ok(known), _) if known == found.contents() => {
            // The kubeconfig is the same, so at most the recorded source machine needs an update.
            let is_recorded = published.machine.as_ref() == Some(found.machine());
            return (!is_recorded && is_orphaned(published, control_plane))
                .then_some((found, Cause::MachineLeft));
        }
        (Ok(_), Some(need @ (Need::Refused | Need::Unreachable))) => Cause::Need(need),
        (Ok(known), Some(Need::Expiring)) if expires_later(found.contents(), known) => {
            Cause::Need(Need::Expiring)
        }
        _ if published.machine.as_ref() == Some(found.machine()) => Cause::Changed,
        _ if is_orphaned(published, control_plane) => Cause::MachineLeft,
        _ => return None,
    };
    Some((found, cause))
}

/// Whether the source machine is unknown or has left the control plane, so that changes to its file
/// would go unnoticed.
fn is_orphaned(published: &Published, control_plane: &[MachineName]) -> bool {
    published
        .machine
        .as_ref()
        .is_none_or(|machine| !control_plane.contains(machine))
}

fn expires_later(one: &Contents, other: &Contents) -> bool {
    match (one.validity(), other.validity()) {
        (None, Some(_)) => true,
        (Some(one), Some(other)) => one.until > other.until,
        (_, None) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{at, contents, kubeconfig, name};
    use crate::observed::{Problem, View};

    /// The current time in every test; see [`LONG`] and [`SHORT`].
    const NOW: i64 = 10_000;
    /// Certificate validity periods. The current time is in the first half of `LONG`, and in the last
    /// quarter of `SHORT`.
    const LONG: (i64, i64) = (9_000, 90_000);
    const SHORT: (i64, i64) = (1_000, 11_000);

    fn published(lifetime: (i64, i64)) -> Published {
        Published {
            uid: "uid".to_owned(),
            version: "1".to_owned(),
            machine: Some(name("cp-01")),
            contents: Ok(contents("ca", "key", Some(lifetime))),
            found: None,
            problem: None,
        }
    }

    fn unreachable(since: i64, is_rejected: bool) -> Workload {
        Workload::Unreachable {
            since: at(since),
            last_nodes: None,
            is_rejected,
            message: "connection timed out".to_owned(),
        }
    }

    fn reachable() -> Workload {
        Workload::Reachable(View::default())
    }

    #[test]
    fn a_replacement_is_needed_when_the_kubeconfig_is_expiring_or_broken() {
        let unusable = Published {
            contents: Err("it has no user".to_owned()),
            ..published(LONG)
        };
        for (published, workload, expected) in [
            (published(LONG), reachable(), None),
            (published(SHORT), reachable(), Some(Need::Expiring)),
            (published(LONG), unreachable(NOW - 59, false), None),
            (
                published(LONG),
                unreachable(NOW - 60, false),
                Some(Need::Unreachable),
            ),
            (published(LONG), unreachable(NOW, true), Some(Need::Refused)),
            (
                published(SHORT),
                unreachable(NOW - 60, true),
                Some(Need::Refused),
            ),
            (unusable, reachable(), Some(Need::Unusable)),
        ] {
            assert_eq!(
                need(&published, &workload, at(NOW)),
                expected,
                "{published:?} {workload:?}"
            );
        }
    }

    #[test]
    fn the_kubeconfig_is_replaced_only_for_a_known_cause() {
        const OTHER: (i64, i64) = (9_500, 80_000);
        let mut table: Vec<(&str, Published, Workload, Kubeconfig, Option<Cause>)> = vec![];
        let mut row = |what, published, workload, found, expected| {
            table.push((what, published, workload, found, expected));
        };
        let found =
            |machine, key, lifetime| kubeconfig(machine, contents("ca", key, Some(lifetime)));
        let same = || found("cp-01", "key", LONG);
        let of_another = || found("cp-02", "key2", OTHER);
        let need = |need| Some(Cause::Need(need));
        row("the same", published(LONG), reachable(), same(), None);
        row(
            "another machine's",
            published(LONG),
            reachable(),
            of_another(),
            None,
        );
        let changed = found("cp-01", "new", OTHER);
        row(
            "the file changed",
            published(LONG),
            reachable(),
            changed,
            Some(Cause::Changed),
        );
        let new_ca = kubeconfig("cp-01", contents("ca2", "new", Some(LONG)));
        row(
            "a new CA",
            published(LONG),
            reachable(),
            new_ca,
            Some(Cause::Changed),
        );
        row(
            "expiring",
            published(SHORT),
            reachable(),
            of_another(),
            need(Need::Expiring),
        );
        let no_better = found("cp-02", "key2", SHORT);
        row(
            "expiring, and no other expires later",
            published(SHORT),
            reachable(),
            no_better,
            None,
        );
        let endless = kubeconfig("cp-02", contents("ca", "token", None));
        row(
            "expiring, and a token never expires",
            published(SHORT),
            reachable(),
            endless,
            need(Need::Expiring),
        );
        let refused = unreachable(NOW, true);
        row(
            "rejected",
            published(LONG),
            refused.clone(),
            of_another(),
            need(Need::Refused),
        );
        row(
            "rejected, and all machines have the same one",
            published(LONG),
            refused,
            same(),
            None,
        );
        let long_outage = unreachable(NOW - 60, false);
        row(
            "unreachable for a minute",
            published(LONG),
            long_outage,
            of_another(),
            need(Need::Unreachable),
        );
        let short_outage = unreachable(NOW - 5, false);
        row(
            "briefly unreachable",
            published(LONG),
            short_outage,
            of_another(),
            None,
        );
        let unusable = Published {
            contents: Err("damaged".to_owned()),
            ..published(LONG)
        };
        row(
            "unusable",
            unusable,
            reachable(),
            of_another(),
            need(Need::Unusable),
        );
        let left = |machine: Option<&str>| Published {
            machine: machine.map(name),
            ..published(LONG)
        };
        let orphaned = || Some(Cause::MachineLeft);
        row(
            "the source machine has left",
            left(Some("cp-09")),
            reachable(),
            of_another(),
            orphaned(),
        );
        row(
            "unknown source",
            left(None),
            reachable(),
            same(),
            orphaned(),
        );

        let control_plane = ["cp-01", "cp-02"].map(name);
        for (what, mut published, workload, found, expected) in table {
            published.found = Some(found.clone());
            let given = replacement(&published, &workload, &control_plane, at(NOW));
            assert_eq!(given, expected.map(|cause| (&found, cause)), "{what}");
        }
    }

    #[test]
    fn the_kubeconfig_is_kept_without_a_verified_replacement() {
        let refused = Published {
            problem: Some(Problem {
                reason: nico_api::reason::ClusterReason::KubeconfigNotProven,
                message: "connection timed out".to_owned(),
                needs_change: false,
            }),
            ..published(SHORT)
        };
        let given = replacement(&refused, &unreachable(0, true), &[name("cp-01")], at(NOW));
        assert_eq!(given, None);
    }

    #[test]
    fn the_source_machine_is_tried_first_and_the_others_only_on_a_problem() {
        let machines = || ["cp-02", "cp-01", "cp-03"].map(name).to_vec();
        let asked = |need| sources(&published(LONG), need, machines());
        assert_eq!(asked(None), ["cp-01"].map(name));
        assert_eq!(
            asked(Some(Need::Expiring)),
            ["cp-01", "cp-02", "cp-03"].map(name)
        );
        let orphan = Published {
            machine: None,
            ..published(LONG)
        };
        assert_eq!(sources(&orphan, None, machines()), machines());
    }

    #[test]
    fn a_kubeconfig_with_the_known_ca_is_preferred() {
        let candidate = |ca, lifetime| contents(ca, "new", Some(lifetime));
        for (need, candidate, expected) in [
            (Some(Need::Refused), candidate("ca", SHORT), true),
            (Some(Need::Refused), candidate("ca2", LONG), false),
            (Some(Need::Expiring), candidate("ca", SHORT), false),
            (Some(Need::Expiring), candidate("ca", LONG), true),
        ] {
            let best = is_best(&published(SHORT), need, &candidate);
            assert_eq!(best, expected, "{need:?} {candidate:?}");
        }
    }
}
