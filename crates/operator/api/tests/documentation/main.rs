//! The pages of the documentation: their links lead somewhere, and troubleshooting explains every reason
//! of every kind once, and no other. And the layers of modules, which the architecture promises.

mod imports;
mod layers;
mod links;

use std::collections::BTreeSet;

const PAGE: &str = include_str!("../../../../../docs/guide/troubleshooting.md");

/// The words that stand in backticks in the first column of the tables of a section.
fn explained(title: &str) -> BTreeSet<&'static str> {
    let mut section = PAGE
        .lines()
        .skip_while(|line| *line != format!("## {title}"))
        .skip(1)
        .take_while(|line| !line.starts_with("## "))
        .peekable();
    assert!(section.peek().is_some(), "there is no section {title}");
    section
        .filter_map(|line| line.strip_prefix("| `"))
        .filter_map(|line| line.split(" | ").next())
        .flat_map(|cell| cell.split(['`', ',', ' ']))
        .filter(|word| !word.is_empty())
        .collect()
}

/// In the section of its kind, or in the one for several kinds.
#[test]
fn every_reason_is_explained_once_and_no_other() {
    let shared = explained("Several kinds");
    let mut unused = shared.clone();
    for (kind, title) in [
        ("Machine", "Machines"),
        ("NixosConfiguration", "Configurations"),
        ("KubernetesCluster", "Clusters"),
        ("Blocker", "Blockers"),
    ] {
        let reasons: BTreeSet<_> = nico_api::reason::all()
            .into_iter()
            .filter(|(of, _, _)| *of == kind)
            .map(|(_, reason, _)| reason)
            .collect();
        let own = explained(title);
        let missing: Vec<_> = reasons.difference(&(&own | &shared)).copied().collect();
        let unknown: Vec<_> = own.difference(&reasons).collect();
        let twice: Vec<_> = own.intersection(&shared).collect();
        assert!(
            missing.is_empty() && unknown.is_empty() && twice.is_empty(),
            "{title}: missing {missing:?}, unknown {unknown:?}, twice {twice:?}"
        );
        unused.retain(|reason| !reasons.contains(reason));
    }
    assert!(unused.is_empty(), "no kind has {unused:?}");
}
