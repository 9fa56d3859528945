//! A cluster that follows another on the same branch, and what that other one has really run.

use std::collections::{BTreeMap, BTreeSet};

use kube::ResourceExt;
use nico_api::labels::PROMOTE;
use nico_cluster_plan::observed::{Observed, Source};
use nico_cluster_plan::plan::promotion;
use serde_json::json;

use super::{World, at};
use crate::commits::{self, systems};
use crate::configuration::machine_of;
use crate::events::Quality;

pub(crate) const STAGING: usize = 0;
pub(crate) const PRODUCTION: usize = 1;
pub(crate) const SOAK: i64 = 600;

/// The evidence for the invariant.
#[derive(Default)]
pub(crate) struct Soaks {
    /// The time since which every host of staging has run these systems.
    since: BTreeMap<usize, i64>,
    /// The systems that staging has run for the soak time, that production had at first, or that a user has promoted.
    allowed: BTreeSet<usize>,
}

impl World {
    pub(crate) fn use_promotion(&mut self) {
        let spec = json!({"from": self.clusters[STAGING].object.name_any(), "soakTime": format!("{SOAK}s")});
        self.clusters[PRODUCTION].object.spec.promotion = serde_json::from_value(spec).unwrap();
        self.soaks = Some(Soaks {
            allowed: [self.clusters[PRODUCTION].head].into(),
            ..Soaks::default()
        });
    }

    /// Sets the clock ahead. No system has run for longer because of that.
    pub(crate) fn set_clock(&mut self, seconds: i64) {
        self.now += seconds;
        for since in self.soaks.as_mut().unwrap().since.values_mut() {
            *since += seconds;
        }
        for cluster in &mut self.clusters {
            cluster.operator.clock_jumped_at = Some(self.now);
        }
    }

    /// Does what `nico override --promote` does.
    pub(crate) fn promote(&mut self, commit: usize) {
        self.soaks.as_mut().unwrap().allowed.insert(commit);
        let id = commits::id(self.clusters[STAGING].unrelated, commit);
        let request = format!("{id} {}", self.now);
        (self.clusters[PRODUCTION].object.annotations_mut()).insert(PROMOTE.to_owned(), request);
    }

    /// Production has the branch of staging. For the other invariants, its head is the commit that is promoted.
    pub(crate) fn add_promotion(&mut self, number: usize, observed: &mut Observed) {
        if self.soaks.is_none() {
            return;
        }
        self.record_soak();
        let staging = &self.clusters[STAGING];
        if let Source::Resolved { commit, .. } = &mut observed.source {
            *commit = commits::id(staging.unrelated, staging.head)
                .parse()
                .unwrap();
        }
        promotion::apply(observed, &[&self.clusters[1 - number].object], at(self.now));
        if let Some(commit) = observed
            .promotion
            .as_ref()
            .and_then(|it| it.commit.as_ref())
        {
            self.clusters[number].head = systems(commit);
        }
    }

    fn record_soak(&mut self) {
        let running = self.clusters[STAGING].configurations.values().map(|it| {
            Some(systems(
                &self.hosts[&machine_of(it)].system.as_ref()?.spec.reference,
            ))
        });
        let running = BTreeSet::from_iter(running);
        let common = running
            .first()
            .copied()
            .flatten()
            .filter(|_| running.len() == 1);
        let soaks = self.soaks.as_mut().unwrap();
        soaks.since.retain(|it, _| Some(*it) == common);
        if let Some(common) = common
            && self.now - *soaks.since.entry(common).or_insert(self.now) >= SOAK
            && !matches!(self.commits[common].quality, Quality::Breaks { after, .. } if after < SOAK / 2)
        {
            soaks.allowed.insert(common);
        }
    }

    /// The invariant: production is never given systems that staging has not passed, unless a user asks.
    pub(crate) fn check_promotion(&self) -> Result<(), String> {
        let Some(soaks) = &self.soaks else {
            return Ok(());
        };
        let mut given = self.clusters[PRODUCTION]
            .configurations
            .values()
            .map(|it| systems(&it.spec.reference));
        match given.find(|it| !soaks.allowed.contains(it)) {
            Some(commit) => Err(format!(
                "production gets commit {commit}, which staging has not passed"
            )),
            None => Ok(()),
        }
    }
}
