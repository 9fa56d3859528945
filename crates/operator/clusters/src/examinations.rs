//! Reads the components of the nodes that are being updated, which the health check compares, and tests new nodes.
//!
//! - [`units`]: systemd units, over SSH; [`pods`]: static Pods and those of DaemonSets
//! - [`tests_on_node`]: starts a Pod, and connects to the kubelet; [`pod_network`]: connects to that Pod
//! - [`dependents`]: the workers and add-ons, for a control plane node; [`k0s_leader`]: whether k0s has applied a change

mod dependents;
mod k0s_leader;
mod pod_network;
mod pods;
mod tests_on_node;
mod units;

use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use futures::future::join_all;
use kube::Client;
use nico_api::names::MachineName;
use nico_clock as clock;
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::observed::components::{
    Component, Examination, Kind, POD_ADMISSION, POD_START, State,
};
use nico_cluster_plan::plan::queries::Subject;
use nico_runtime::causes::chain;

use crate::kubeconfig::Hosts;

use tests_on_node::Tests;
pub(crate) use tests_on_node::{SANDBOX_FAILURES, is_test_pod};

/// Time for which the units of a host are reused. Reading them costs an SSH session.
const MAX_UNITS_AGE: Duration = Duration::from_secs(3);

/// Timeout for the requests to the workload cluster that one examination makes.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Time after which a node that has not started the test Pod counts as unable to, before its update.
const BASELINE_TIMEOUT: Duration = Duration::from_secs(30);

/// The longest pause between two attempts at the tests of a new node.
const MAX_TEST_PAUSE: Duration = Duration::from_mins(2);

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The results that are reused for one machine.
#[derive(Default)]
struct Entry {
    version: String,
    units: Option<(Instant, Examination)>,
    tests: Tests,
    /// For a new node: the times of the first attempt and of the next one, and the last result.
    attempts: Option<(Instant, Instant, Examination)>,
    heartbeats: dependents::Heartbeats,
    leader: k0s_leader::Leader,
}

/// The sources from which components are read.
#[derive(Clone, Copy)]
pub(crate) struct Sources<'a> {
    pub(crate) observed: &'a Observed,
    pub(crate) hosts: &'a dyn Hosts,
    pub(crate) workload_cluster: &'a Client,
}

/// The examinations in progress, by the cluster's UID.
#[derive(Default)]
pub struct Examinations(Mutex<HashMap<String, BTreeMap<MachineName, Entry>>>);

impl Examinations {
    /// Examines these machines, and deletes the test Pods of all others. With `is_baseline`, the machines are
    /// examined in addition to the others, and their tests are waited for.
    pub(crate) async fn run(
        &self,
        sources: Sources<'_>,
        subjects: &[Subject],
        is_baseline: bool,
    ) -> BTreeMap<MachineName, Examination> {
        let uid = sources.observed.uid();
        let known = self.lock().remove(uid);
        // An earlier process may have left Pods behind.
        let mut has_leftovers = known.is_none();
        let mut known = known.unwrap_or_default();
        let mut take = |subject: &Subject| match known.remove(&subject.machine) {
            Some(entry) if entry.version == subject.version => entry,
            outdated => {
                has_leftovers |= outdated.is_some();
                Entry {
                    version: subject.version.clone(),
                    ..Entry::default()
                }
            }
        };
        let mut entries: Vec<_> = subjects.iter().map(|it| (it, take(it))).collect();
        if !is_baseline {
            has_leftovers |= !std::mem::take(&mut known).is_empty();
        }
        let examinations = entries.iter_mut().map(async |(subject, entry)| {
            let examination = match subject.is_new {
                true => test_new_node(sources, subject, entry).await,
                false => examine(sources, subject, entry, is_baseline).await,
            };
            (subject.machine.clone(), examination)
        });
        let examinations = join_all(examinations).await;
        known.extend(
            entries
                .into_iter()
                .map(|(it, entry)| (it.machine.clone(), entry)),
        );
        let versions: Vec<&str> = known.values().map(|it| it.version.as_str()).collect();
        if has_leftovers {
            let deletion = tests_on_node::delete_other_pods(sources.workload_cluster, &versions);
            if let Err(error) = limited(deletion).await {
                tracing::warn!(
                    error,
                    "cannot delete the test Pods of earlier health checks"
                );
            }
        }
        self.lock().insert(uid.to_owned(), known);
        examinations.into_iter().collect()
    }

    /// Forgets a cluster.
    pub fn forget(&self, uid: &str) {
        self.lock().remove(uid);
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, BTreeMap<MachineName, Entry>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Repeats the tests ever more rarely, because each that fails may cost logins and timeouts.
async fn test_new_node(sources: Sources<'_>, subject: &Subject, entry: &mut Entry) -> Examination {
    let first = match &entry.attempts {
        Some((_, next, result)) if clock::instant() < *next => return result.clone(),
        Some((first, ..)) => *first,
        None => clock::instant(),
    };
    let mut result = of_node(sources, subject, &mut entry.tests, false).await;
    for test in result
        .iter_mut()
        .flatten()
        .filter(|it| it.name == POD_START && entry.tests.is_refused())
    {
        POD_ADMISSION.clone_into(&mut test.name);
    }
    entry.attempts = Some((
        first,
        clock::instant() + (clock::since(first) / 4).min(MAX_TEST_PAUSE),
        result.clone(),
    ));
    result
}

async fn examine(
    sources: Sources<'_>,
    subject: &Subject,
    entry: &mut Entry,
    is_baseline: bool,
) -> Examination {
    let Entry {
        units,
        tests,
        heartbeats,
        leader,
        ..
    } = entry;
    let of_host = async {
        if let Some((_, known)) = units
            .as_ref()
            .filter(|(at, _)| clock::since(*at) < MAX_UNITS_AGE)
        {
            return known.clone();
        }
        let machine = sources.observed.machines.get(&subject.machine);
        let read = units::read(sources.hosts, machine.ok_or("its Machine does not exist")?).await;
        units.insert((clock::instant(), read)).1.clone()
    };
    let of_node = of_node(sources, subject, tests, is_baseline);
    let of_cluster = limited(async {
        let (client, Some(others)) = (sources.workload_cluster, &subject.dependents) else {
            return Ok(vec![]);
        };
        let mut components = dependents::addons(client, others).await?;
        components.extend(heartbeats.test(others, is_baseline));
        components.extend(
            leader
                .test(client, subject.machine.as_str(), others, is_baseline)
                .await?,
        );
        Ok(components)
    });
    let (units, pods, others) = tokio::join!(of_host, of_node, of_cluster);
    let others =
        others.map_err(|cause| format!("the cluster's add-ons cannot be read: {cause}"))?;
    let units = units.map_err(|cause| format!("its systemd units cannot be read: {cause}"))?;
    let pods = pods.map_err(|cause| format!("its Pods cannot be read: {cause}"))?;
    let mut components = [units, pods, others].concat();
    let refused = components.iter().position(|it| it.name == POD_START);
    if let Some(index) = refused.filter(|_| tests.is_refused() && !is_baseline) {
        // A policy's decision says nothing about the node, so the test is skipped.
        let mut test = match tests.is_unanswered() {
            true => components[index].clone(),
            false => components.remove(index),
        };
        POD_ADMISSION.clone_into(&mut test.name);
        components.push(test);
    }
    Ok(components)
}

async fn of_node(
    sources: Sources<'_>,
    subject: &Subject,
    tests: &mut Tests,
    is_baseline: bool,
) -> Result<Vec<Component>, String> {
    let Some(node) = &subject.node else {
        return Ok(vec![]);
    };
    let started = clock::instant();
    let mut is_awaited = node.has_runtime;
    while is_awaited {
        tests.advance(sources, subject, &node.name).await?;
        is_awaited = is_baseline && tests.is_pending() && clock::since(started) < BASELINE_TIMEOUT;
        if is_awaited {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
    let tests = tests.components();
    for test in tests.iter().filter(|_| is_baseline) {
        if let State::Down(cause) = &test.state {
            tracing::warn!(
                node = node.name,
                test = test.name,
                cause,
                "the health check skips a test that fails before the update"
            );
        }
    }
    let pods = limited(pods::read(sources.workload_cluster, node)).await?;
    Ok([tests, pods].concat())
}

fn test_result(name: &str, outcome: Result<(), String>) -> Component {
    Component {
        kind: Kind::Test,
        name: name.to_owned(),
        state: outcome.map_or_else(State::Down, |()| State::Up(String::new())),
        restarted: None,
    }
}

async fn limited<T>(requests: impl Future<Output = Result<T, kube::Error>>) -> Result<T, String> {
    match tokio::time::timeout(TIMEOUT, requests).await {
        Ok(result) => result.map_err(|error| chain(&error)),
        Err(_) => Err(format!("no response within {} s", TIMEOUT.as_secs())),
    }
}
