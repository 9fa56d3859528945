//! Finds out whether NICO has stopped a replica that its service could not spare.
//!
//! The evidence is the listening sockets of the hosts, so it depends neither on NICO nor on Kubernetes.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader};

use nico_sandbox::host::Host;

pub(super) const DATABASE_PORT: u16 = 8080;
pub(super) const ETCD_PORT: u16 = 2380;

pub(super) struct Replicas {
    pub name: &'static str,
    pub port: u16,
    needed: usize,
    /// The seconds for which an accident can go unnoticed.
    detection: u64,
    serving: Vec<String>,
    /// The time at which each host has lost its replica by accident.
    accidents: BTreeMap<String, u64>,
}

impl Replicas {
    pub(super) fn all() -> [Self; 2] {
        [
            ("etcd's quorum", ETCD_PORT, 2, 30),
            ("the budget of web", 8081, 1, 75),
        ]
        .map(|(name, port, needed, detection)| Self {
            name,
            port,
            needed,
            detection,
            serving: vec![],
            accidents: BTreeMap::new(),
        })
    }

    pub(super) fn is_complete(&self) -> bool {
        self.serving.len() > self.needed
    }

    /// Returns the host whose loss was one too many, unless an accident explains that.
    pub(super) fn update(
        &mut self,
        serving: Vec<String>,
        now: u64,
        is_accident: impl Fn(&str) -> bool,
    ) -> Option<String> {
        let before = std::mem::replace(&mut self.serving, serving);
        let is_broken = before.len() >= self.needed && self.serving.len() < self.needed;
        let (accidents, mut stopped): (Vec<_>, _) = before
            .into_iter()
            .filter(|it| !self.serving.contains(it))
            .partition(|it| is_accident(it));
        self.accidents
            .extend(accidents.into_iter().map(|it| (it, now)));
        self.accidents
            .retain(|host, time| !self.serving.contains(host) && now < *time + self.detection);
        stopped
            .pop()
            .filter(|_| is_broken && self.accidents.is_empty())
    }
}

/// The TCP ports on which a host listens, even if it is frozen.
pub(super) fn ports(host: &Host) -> Vec<u16> {
    let tables =
        ["tcp", "tcp6"].map(|it| File::open(format!("/proc/{}/net/{it}", host.init().ok()?)).ok());
    let port = |line: String| match Vec::from_iter(line.split_whitespace())[..] {
        [_, local, _, "0A", ..] => u16::from_str_radix(local.split_once(':')?.1, 16).ok(),
        _ => None,
    };
    // The kernel lists the listening sockets first.
    tables
        .into_iter()
        .flatten()
        .flat_map(|it| {
            BufReader::new(it)
                .lines()
                .skip(1)
                .map_while(|line| port(line.ok()?))
        })
        .collect()
}

#[test]
fn only_a_loss_that_no_accident_explains_counts() {
    for (accident, second, expected) in [
        ("", 1, Some("b")),
        ("a", 1, None),
        ("a", 30, Some("b")),
        ("b", 30, None),
    ] {
        let [mut etcd, _] = Replicas::all();
        let [.., spared, last] = [("abc", 0), ("bc", 0), ("c", second)].map(|(hosts, now)| {
            etcd.update(hosts.chars().map(String::from).collect(), now, |it| {
                it == accident
            })
        });
        assert_eq!((spared, last.as_deref()), (None, expected));
    }
}
