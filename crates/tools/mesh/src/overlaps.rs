//! Warnings about ranges that belong to our Pods and to somebody else too, and how often they are
//! repeated.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

use crate::names::{NetworkName, NodeName};
use crate::plan::Overlap;

/// Kubernetes forgets an Event after an hour.
const AGAIN_AFTER: SignedDuration = SignedDuration::from_hours(1);

/// Who has the other rules, and in which network: one thing to tell, however many rules it is.
type Subject = (Option<Box<str>>, NetworkName);

/// What was told, and when.
#[derive(Debug, Default)]
pub(crate) struct Told(BTreeMap<Subject, Timestamp>);

/// One thing to tell.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Notice {
    /// The text.
    pub(crate) note: String,
    /// Our Nodes whose Pods it is about.
    pub(crate) nodes: Vec<NodeName>,
}

impl Told {
    /// What is to be told now: what is new, and what still holds after an hour.
    pub(crate) fn news(&mut self, overlaps: &[Overlap], now: Timestamp) -> Vec<Notice> {
        let mut found: BTreeMap<Subject, Vec<&Overlap>> = BTreeMap::new();
        for overlap in overlaps.iter().filter(|overlap| overlap.is_harmful()) {
            let subject = (overlap.cluster.clone(), overlap.network.clone());
            found.entry(subject).or_default().push(overlap);
        }
        self.0.retain(|subject, told| {
            found.contains_key(subject) && now.duration_since(*told) < AGAIN_AFTER
        });
        let news = found
            .into_iter()
            .filter(|(subject, _)| !self.0.contains_key(subject));
        let news: Vec<_> = news.collect();
        self.0
            .extend(news.iter().map(|(subject, _)| (subject.clone(), now)));
        news.into_iter()
            .map(|(subject, overlaps)| notice(&subject, &overlaps))
            .collect()
    }
}

fn notice((cluster, network): &Subject, overlaps: &[&Overlap]) -> Notice {
    let mut nodes: Vec<_> = overlaps
        .iter()
        .map(|overlap| overlap.node.clone())
        .collect();
    nodes.sort();
    nodes.dedup();
    let example = overlaps[0];
    let more = match overlaps.len() - 1 {
        0 => String::new(),
        more => format!(", and {more} more"),
    };
    let both = format!(
        "{} ({:?}) and {} of Node {}{more}",
        example.range, example.name, example.ours, example.node
    );
    let note = match cluster {
        Some(cluster) => {
            let cluster = match &**cluster {
                "" => "another cluster".to_owned(),
                name => format!("cluster {name}"),
            };
            format!(
                "the pod ranges of {cluster} overlap this cluster's in network {network}, so no \
                 new rule is written for them: {both}; give one of the clusters another \
                 pod range (k3s: --cluster-cidr)"
            )
        }
        None => format!(
            "an unmanaged rule captures packets for Pods in network {network}: {both}; remove \
             that rule, or give it another range"
        ),
    };
    Notice { note, nodes }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::Uuid;

    fn overlap(cluster: Option<&str>, node: &str, range: &str, ours: &str) -> Overlap {
        Overlap {
            rule: Uuid::nil(),
            name: "b-1 pods (1/1)".into(),
            cluster: cluster.map(Into::into),
            network: "net".into(),
            range: range.parse().unwrap(),
            ours: ours.parse().unwrap(),
            node: node.into(),
        }
    }

    fn at(minutes: i64) -> Timestamp {
        Timestamp::from_second(minutes * 60).unwrap()
    }

    #[test]
    fn the_same_ranges_in_two_clusters_are_told_at_once_and_every_hour() {
        let same = |node| overlap(Some("b"), node, "10.42.0.0/24", "10.42.0.0/24");
        let mut told = Told::default();
        let news = told.news(&[same("a-1"), same("a-2")], at(0));
        let [notice] = &news[..] else {
            panic!("{news:?}");
        };
        assert_eq!(notice.nodes, ["a-1".into(), "a-2".into()]);
        for words in ["cluster b", "10.42.0.0/24", "and 1 more", "--cluster-cidr"] {
            assert!(notice.note.contains(words), "{}", notice.note);
        }
        for (minutes, overlaps, expected) in [
            (10, vec![same("a-1"), same("a-2"), same("a-3")], 0),
            (59, vec![same("a-1")], 0),
            (60, vec![same("a-1")], 1),
            (61, vec![same("a-1")], 0),
            (62, vec![], 0),
            (63, vec![same("a-1")], 1),
        ] {
            let news = told.news(&overlaps, at(minutes));
            assert_eq!(news.len(), expected, "after {minutes} minutes");
        }
    }

    #[test]
    fn a_wider_range_of_somebody_else_does_no_harm() {
        for (cluster, range, expected) in [
            (None, "10.0.0.0/8", 0),
            (None, "10.42.0.0/24", 1),
            (None, "10.42.0.128/25", 1),
            (Some(""), "10.42.0.0/16", 1),
        ] {
            let overlaps = [overlap(cluster, "a-1", range, "10.42.0.0/24")];
            let news = Told::default().news(&overlaps, at(0));
            assert_eq!(news.len(), expected, "{cluster:?} {range}");
        }
    }
}
