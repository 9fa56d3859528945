//! Tests of clusters that race for the same machines, with their steps interleaved at random.
//!
//! Each cluster plans from a possibly stale snapshot and executes its actions one at a time, while the
//! others execute theirs. As in the Kubernetes API, a write succeeds only on the version that was read.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::Plane;
use nico_api::names::MachineName;
use nico_api::{Machine, NixosConfiguration, labels};
use proptest::prelude::*;

use super::select;
use crate::action::Action;
use crate::fixtures::{World, at, by_label, cluster, machine, name, named};
use crate::observed::{Observed, OtherCluster, OwnedSecret, claimant_uid};
use crate::plan::known::inventory::Inventory;

/// The objects in the management cluster.
#[derive(Clone, Debug)]
struct Store {
    machines: BTreeMap<MachineName, Arc<Machine>>,
    configurations: BTreeMap<String, (usize, NixosConfiguration)>,
}

#[derive(Clone, Debug)]
struct Contender {
    control_plane: Plane,
    data_plane: Option<Plane>,
    created: i64,
    pending: VecDeque<Action>,
}

#[derive(Clone, Debug)]
struct Race {
    contenders: Vec<Contender>,
    history: Vec<Store>,
    writes: u64,
}

impl Race {
    fn new(machines: usize, contenders: Vec<Contender>) -> Self {
        let machines = (0..machines).map(|number| {
            let text = format!("m-{number}");
            (name(&text), Arc::new(machine(&text)))
        });
        Self {
            contenders,
            history: vec![Store {
                machines: machines.collect(),
                configurations: BTreeMap::new(),
            }],
            writes: 1,
        }
    }

    fn now(&self) -> &Store {
        self.history.last().unwrap()
    }

    /// The state that contender `index` observes. The Machines that it has claimed are up to date, and its
    /// view of the other Machines is `age` writes behind.
    fn observe(&self, index: usize, age: usize) -> Observed {
        let contender = &self.contenders[index];
        let uid = uid(index);
        let past = &self.history[self.history.len().saturating_sub(age + 1)];
        let mut observed = World::new(
            contender.control_plane.clone(),
            contender.data_plane.clone(),
            &[],
        )
        .observed;
        observed.cluster.metadata = cluster(&label(index)).metadata;
        observed.cluster.metadata.creation_timestamp = Some(Time(at(contender.created)));
        observed.join_token = OwnedSecret::Foreign;
        observed.machines = past
            .machines
            .iter()
            .filter(|(_, machine)| claimant_uid(machine) != Some(&uid))
            .chain(
                self.now()
                    .machines
                    .iter()
                    .filter(|(_, machine)| claimant_uid(machine) == Some(&uid)),
            )
            .map(|(name, machine)| (name.clone(), machine.clone()))
            .collect();
        for (name, machine) in &self.now().machines {
            observed
                .machines
                .entry(name.clone())
                .or_insert_with(|| machine.clone());
        }
        observed.configurations = self
            .now()
            .configurations
            .iter()
            .filter(|(_, (owner, _))| *owner == index)
            .map(|(name, (_, configuration))| (name.clone(), configuration.clone()))
            .collect();
        observed.other_clusters = (0..self.contenders.len())
            .filter(|other| *other != index)
            .map(|other| OtherCluster {
                name: format!("other-{other}"),
                uid: self::uid(other),
                created: at(self.contenders[other].created),
                control_plane: self.contenders[other].control_plane.clone(),
                data_plane: self.contenders[other]
                    .data_plane
                    .clone()
                    .unwrap_or_default(),
                started: past
                    .configurations
                    .values()
                    .any(|(owner, _)| *owner == other),
            })
            .collect();
        observed
    }

    /// Executes the next action of contender `index`, or plans again if it has none. Returns whether
    /// there was any work.
    fn step(&mut self, index: usize, age: usize) -> bool {
        if let Some(action) = self.contenders[index].pending.pop_front() {
            if !self.perform(index, &action) {
                self.contenders[index].pending.clear();
            }
            return true;
        }
        let mut world = World {
            observed: self.observe(index, age),
        };
        world.observed.cluster.status = None;
        let actions = world.plan().actions;
        let has_work = !actions.is_empty();
        self.contenders[index].pending = actions.into();
        has_work
    }

    fn perform(&mut self, index: usize, action: &Action) -> bool {
        let mut store = self.now().clone();
        self.writes += 1;
        let version = self.writes.to_string();
        let done = match action {
            Action::Claim {
                machine,
                role,
                version: read,
            } => store.write(machine, read, &version, |machine| {
                machine
                    .labels_mut()
                    .insert(labels::CLUSTER.to_owned(), label(index));
                machine
                    .labels_mut()
                    .insert(labels::ROLE.to_owned(), role.as_str().to_owned());
                machine
                    .annotations_mut()
                    .insert(labels::CLUSTER_UID.to_owned(), uid(index));
            }),
            Action::Release {
                machine,
                version: read,
            } => store.write(machine, read, &version, |machine| {
                machine.labels_mut().remove(labels::CLUSTER);
                machine.labels_mut().remove(labels::ROLE);
                machine.annotations_mut().remove(labels::CLUSTER_UID);
            }),
            Action::CreateConfiguration(configuration)
            | Action::StageConfiguration(configuration)
            | Action::UpdateConfiguration(configuration) => {
                let target = name(&configuration.spec.machine_ref.name);
                let holder = claimant_uid(&store.machines[&target]).map(ToOwned::to_owned);
                assert_eq!(holder, Some(uid(index)), "no configuration without a claim");
                store
                    .configurations
                    .insert(configuration.name_any(), (index, (**configuration).clone()));
                true
            }
            other => panic!("not expected here: {other:?}"),
        };
        self.history.push(store);
        self.check();
        done
    }

    /// Asserts that no machine is in two clusters.
    fn check(&self) {
        let mut owners: BTreeMap<&str, usize> = BTreeMap::new();
        for (owner, configuration) in self.now().configurations.values() {
            let machine = configuration.spec.machine_ref.name.as_str();
            let first = *owners.entry(machine).or_insert(*owner);
            assert_eq!(first, *owner, "{machine} is in two clusters");
        }
    }

    /// Runs all contenders in turn, with fresh snapshots, until none has any work.
    fn converge(&mut self) {
        for _ in 0..200 {
            let mut busy = false;
            for index in 0..self.contenders.len() {
                busy |= self.step(index, 0);
            }
            if !busy {
                return;
            }
        }
        panic!("the clusters never converge: {:?}", self.contenders);
    }

    fn claimed_by(&self, index: usize) -> usize {
        let uid = uid(index);
        self.now()
            .machines
            .values()
            .filter(|machine| claimant_uid(machine) == Some(&uid))
            .count()
    }

    fn has_started(&self, index: usize) -> bool {
        self.now()
            .configurations
            .values()
            .any(|(owner, _)| *owner == index)
    }
}

impl Store {
    fn write(
        &mut self,
        name: &MachineName,
        read: &str,
        version: &str,
        change: impl FnOnce(&mut Machine),
    ) -> bool {
        let machine = Arc::make_mut(self.machines.get_mut(name).unwrap());
        if machine.resource_version().as_deref() != Some(read) {
            return false;
        }
        change(machine);
        machine.metadata.resource_version = Some(version.to_owned());
        true
    }
}

fn label(index: usize) -> String {
    format!("c-{index}")
}

fn uid(index: usize) -> String {
    format!("c-{index}-uid")
}

fn contender(control_plane: Plane, data_plane: Option<Plane>) -> Contender {
    Contender {
        control_plane,
        data_plane,
        created: 100,
        pending: VecDeque::new(),
    }
}

fn any_contender() -> impl Strategy<Value = Contender> {
    let numbers = prop::sample::subsequence((0..6).collect::<Vec<usize>>(), 1..=5);
    let by_name = numbers.prop_shuffle().prop_map(|numbers| {
        let names: Vec<String> = numbers.iter().map(|number| format!("m-{number}")).collect();
        named(&names.iter().map(String::as_str).collect::<Vec<_>>())
    });
    let by_selector = (1..6).prop_map(|count| by_label("m", count));
    (
        prop_oneof![by_name, by_selector],
        prop::option::of((0..4).prop_map(|count| by_label("m", count))),
        100..103_i64,
    )
        .prop_map(|(control_plane, data_plane, created)| Contender {
            created,
            ..contender(control_plane, data_plane)
        })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]
    #[test]
    fn clusters_never_share_a_machine_and_no_partial_claim_lasts(
        contenders in prop::collection::vec(any_contender(), 2..6),
        schedule in prop::collection::vec((any::<prop::sample::Index>(), 0..4_usize), 0..200),
    ) {
        let count = contenders.len();
        let mut race = Race::new(6, contenders);
        for (index, age) in schedule {
            race.step(index.index(count), age);
        }
        race.converge();
        for index in 0..count {
            let selection = select(&Inventory::of(&race.observe(index, 0)));
            if race.has_started(index) {
                prop_assert!(selection.control_plane.is_complete());
            } else {
                prop_assert_eq!(race.claimed_by(index), 0, "c-{} has claimed machines that it cannot use", index);
                prop_assert!(selection.control_plane.shortage.is_some(), "c-{} does not report its shortage", index);
            }
        }
    }
}

#[test]
fn of_two_clusters_that_want_the_same_machines_one_gets_all_and_the_other_none() {
    let five = || contender(named(&["m-0", "m-1", "m-2"]), Some(by_label("m", 2)));
    let mut backwards = five();
    backwards.control_plane = named(&["m-2", "m-1", "m-0"]);
    let mut race = Race::new(5, vec![five(), backwards]);
    // Both plan before either writes, and then they write alternately.
    for _ in 0..3 {
        race.step(0, 0);
        race.step(1, 0);
    }
    race.converge();
    assert_eq!((race.claimed_by(0), race.claimed_by(1)), (5, 0));
    let loser = select(&Inventory::of(&race.observe(1, 0)))
        .control_plane
        .shortage
        .unwrap();
    assert!(
        loser.message.contains("m-0 is claimed by cluster c-0"),
        "{}",
        loser.message
    );
}

#[test]
fn a_hundred_clusters_that_start_together_share_nothing() {
    let contenders = (0..100)
        .map(|_| contender(by_label("m", 3), None))
        .collect();
    let mut race = Race::new(30, contenders);
    for index in 0..100 {
        race.step(index, 0);
    }
    race.converge();
    let started = (0..100).filter(|index| race.has_started(*index)).count();
    assert_eq!(started, 10, "thirty machines are ten clusters of three");
    let workers = |index: &usize| {
        select(&Inventory::of(&race.observe(*index, 0)))
            .workers
            .members
            .len()
    };
    assert_eq!((0..100).map(|index| workers(&index)).sum::<usize>(), 0);
    assert!(
        (0..100).all(|index| matches!(race.claimed_by(index), 0 | 3)),
        "a cluster has claimed only a part of its control plane"
    );
}
