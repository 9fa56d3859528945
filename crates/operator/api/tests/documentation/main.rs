//! Checks the documentation: links resolve, troubleshooting covers exactly the reasons that exist,
//! and the module layers match the architecture.

mod boundaries;
mod clock;
mod imports;
mod kubeconfigs;
mod layers;
mod links;
mod test_lists;

use std::collections::BTreeSet;

const PAGE: &str = include_str!("../../../../../docs/guide/troubleshooting.md");

/// The (kind, reason) pairs of all table rows of the form `| reasons | kinds | advice |`.
fn documented(page: &str) -> Vec<(&str, &str)> {
    let mut pairs = Vec::new();
    for row in page.lines().filter(|line| line.starts_with("| `")) {
        let cells = Vec::from_iter(row.trim_matches('|').split('|').map(str::trim));
        let [reasons, kinds, advice] = cells[..] else {
            panic!("expected three cells: {row}");
        };
        assert!(!advice.is_empty(), "no advice: {row}");
        for kind in kinds.split(", ") {
            let kind = match kind {
                "Configuration" => "NixosConfiguration",
                "Cluster" => "KubernetesCluster",
                other => other,
            };
            pairs.extend(reasons.split(", ").map(|it| (kind, it.trim_matches('`'))));
        }
    }
    pairs
}

/// Lists the reasons that the page omits or repeats, and those that it documents but that do not exist.
fn problems(page: &str) -> Vec<String> {
    let all = nico_api::reason::all().into_iter();
    let known = BTreeSet::from_iter(all.map(|(kind, reason, _)| (kind, reason)));
    let (mut seen, mut problems) = (BTreeSet::new(), Vec::new());
    for pair @ (kind, reason) in documented(page) {
        if !known.contains(&pair) {
            problems.push(format!("unknown: {kind} {reason}"));
        } else if !seen.insert(pair) {
            problems.push(format!("repeated: {kind} {reason}"));
        }
    }
    let missing = known.difference(&seen);
    problems.extend(missing.map(|(kind, reason)| format!("missing: {kind} {reason}")));
    problems
}

#[test]
fn troubleshooting_has_advice_for_every_reason_exactly_once() {
    assert_eq!(problems(PAGE), [""; 0]);
}

#[test]
fn a_missing_repeated_or_unknown_reason_is_reported() {
    let row = "| `Paused` | Cluster, Blocker |";
    for (replacement, expected) in [
        ("| `Paused` | Cluster |", "missing: Blocker Paused"),
        (
            "| `Paused` | Cluster, Blocker, Blocker |",
            "repeated: Blocker Paused",
        ),
        (
            "| `Paused` | Cluster, Blocker, Machine |",
            "unknown: Machine Paused",
        ),
    ] {
        assert_eq!(problems(&PAGE.replace(row, replacement)), [expected]);
    }
}
