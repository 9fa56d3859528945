//! Inspects hosts over SSH: their distribution, their Kubernetes service, their API server and their
//! etcd member. Workers are inspected only when the workload cluster cannot tell their state.

use std::collections::{BTreeMap, HashMap};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use k8s_openapi::jiff::Timestamp;
use nico_api::Machine;
use nico_api::machine_operation::OperationType::{DefragmentEtcd, Join};
use nico_api::names::MachineName;
use nico_boot::encryption;
use nico_clock as clock;
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::plan::{queries, readiness};
use nico_distribution::{EarlierCluster, Inspection, script};
use nico_runtime::causes::chain;
use nico_terminal::text::{abridge, printable};

use crate::kubeconfig::{Hosts, Script};

/// Time for which an error is cached. Each attempt on a powered-off host costs a full timeout.
const MAX_ERROR_AGE: Duration = Duration::from_secs(15);

/// Time for which a part of the control plane must keep failing before its machine is treated as needing repair.
const FAILURE_THRESHOLD: Duration = Duration::from_secs(30);

/// Time for which the inspection of a worker is reused. A cluster may have hundreds of workers.
const MAX_WORKER_AGE: Duration = Duration::from_secs(15);

/// Time for which the test of a host's disks is reused. The host repeats it just before its reboot.
const MAX_UNLOCK_AGE: Duration = Duration::from_mins(1);

static INSPECT: LazyLock<String> = LazyLock::new(script::inspect);
static SURVEY: LazyLock<String> = LazyLock::new(script::read_earlier_cluster);

type Outcome = Result<Inspection, String>;
type Cache = BTreeMap<MachineName, Entry>;

/// The work on a host whose end makes an earlier inspection obsolete.
#[derive(Clone, PartialEq, Eq)]
struct Progress {
    /// Whether the machine's configuration is applied.
    is_applied: bool,
    /// The uid of the last join or defragmentation that has finished.
    last_operation: Option<String>,
}

impl Progress {
    fn of(observed: &Observed, name: &MachineName) -> Self {
        let mut operations = observed.operations.iter();
        let last_operation = operations.rfind(|it| {
            matches!(it.spec.type_, Join | DefragmentEtcd)
                && it.is_finished()
                && it.spec.machine_ref.name == name.as_str()
        });
        Self {
            is_applied: (observed.configuration_of(name)).is_some_and(readiness::is_applied),
            last_operation: last_operation.and_then(|it| it.metadata.uid.clone()),
        }
    }

    fn has_advanced(&self, before: &Self) -> bool {
        self.is_applied && !before.is_applied
            || self.last_operation.is_some() && self.last_operation != before.last_operation
    }
}

#[derive(Clone)]
struct Entry {
    outcome: Outcome,
    /// The time of the inspection; `None` after `Inspections::expire` has marked the result as stale.
    inspected_at: Option<Instant>,
    /// The machine's progress in the last snapshot.
    progress: Progress,
    /// When an inspection first found the control plane failing. Any other result resets it to `None`.
    failing_since: Option<Instant>,
}

impl Entry {
    fn is_recent(&self, max_age: Duration) -> bool {
        let limit = match self.outcome {
            Ok(_) => max_age,
            Err(_) => MAX_ERROR_AGE,
        };
        self.inspected_at
            .is_some_and(|inspected_at| clock::since(inspected_at) < limit)
    }

    fn new(outcome: Outcome, progress: Progress, previous: Option<&Self>) -> Self {
        let now = clock::instant();
        let is_failing = outcome
            .as_ref()
            .is_ok_and(Inspection::has_failing_control_plane);
        let since = previous.and_then(|previous| previous.failing_since);
        Self {
            outcome,
            inspected_at: Some(now),
            progress,
            failing_since: is_failing.then(|| since.unwrap_or(now)),
        }
    }
}

#[derive(Default)]
struct Caches {
    control_plane: Cache,
    workers: Cache,
    /// The time of each test of the disks, and its output, which is empty after a success.
    unlocks: BTreeMap<MachineName, (Instant, String)>,
}

/// The latest inspections of each cluster's hosts, by the cluster's UID.
#[derive(Default)]
pub struct Inspections(Mutex<HashMap<String, Caches>>);

impl Inspections {
    /// Adds the inspections to a snapshot. The hosts are inspected again when the results are stale
    /// or a machine has finished an activation or a join. They are inspected together, so that their etcd
    /// indexes are comparable.
    pub(crate) async fn add_to(&self, observed: &mut Observed, hosts: &dyn Hosts) {
        let cached = &self.with(observed.uid(), |it| std::mem::take(&mut it.control_plane));
        let (machines, snapshot) = (&observed.machines, &*observed);
        let has_advanced = cached
            .iter()
            .any(|(name, entry)| Progress::of(snapshot, name).has_advanced(&entry.progress));
        let max_age = match has_advanced {
            true => Duration::ZERO,
            false => queries::inspection_interval(observed),
        };
        let names = queries::hosts_to_inspect(observed);
        let entries = names.into_iter().map(|name| async move {
            let progress = Progress::of(snapshot, &name);
            let entry = match cached.get(&name) {
                Some(entry) if entry.is_recent(max_age) => Entry {
                    progress,
                    ..entry.clone()
                },
                previous => Entry::new(inspect(hosts, &machines[&name]).await, progress, previous),
            };
            (name, entry)
        });
        let cache = Cache::from_iter(futures::future::join_all(entries).await);
        self.with(observed.uid(), |it| it.control_plane.clone_from(&cache));
        for (name, entry) in cache {
            if entry
                .failing_since
                .is_some_and(|since| clock::since(since) < FAILURE_THRESHOLD)
            {
                observed.just_failed.insert(name.clone());
            }
            observed.inspections.insert(name, entry.outcome);
        }
    }

    /// Adds the workers' inspections to a snapshot. Call this after querying the workload cluster, because
    /// the state of its Nodes determines which workers are inspected.
    pub(crate) async fn add_workers_to(
        &self,
        observed: &mut Observed,
        hosts: &dyn Hosts,
        now: Timestamp,
    ) {
        let cached = &self.with(observed.uid(), |it| std::mem::take(&mut it.workers));
        let snapshot = &*observed;
        let names = queries::workers_to_inspect(snapshot, now);
        let entries = names.into_iter().map(|name| async move {
            let progress = Progress::of(snapshot, &name);
            let entry = match cached.get(&name) {
                Some(it) if it.is_recent(MAX_WORKER_AGE) && it.progress == progress => it.clone(),
                _ => Entry::new(
                    inspect(hosts, &snapshot.machines[&name]).await,
                    progress,
                    None,
                ),
            };
            (name, entry)
        });
        let cache = Cache::from_iter(futures::future::join_all(entries).await);
        self.with(observed.uid(), |it| it.workers.clone_from(&cache));
        let responses = cache.into_iter();
        let responses = responses.filter_map(|(name, entry)| Some((name, entry.outcome.ok()?)));
        observed.worker_inspections = responses.collect();
    }

    /// Adds to a snapshot which hosts cannot unlock their disks.
    pub(crate) async fn add_unlocks_to(
        &self,
        observed: &mut Observed,
        hosts: &dyn Hosts,
        now: Timestamp,
    ) {
        let cached = &self.with(observed.uid(), |it| std::mem::take(&mut it.unlocks));
        let machines = &observed.machines;
        let tests = queries::unlocks_to_test(observed, now)
            .into_iter()
            .map(|name| async move {
                let result = match cached.get(&name) {
                    Some(result) if clock::since(result.0) < MAX_UNLOCK_AGE => result.clone(),
                    _ => {
                        let problem = test_unlock(hosts, &machines[&name]).await;
                        (clock::instant(), problem)
                    }
                };
                (name, result)
            });
        let results = BTreeMap::from_iter(futures::future::join_all(tests).await);
        self.with(observed.uid(), |it| it.unlocks.clone_from(&results));
        let problems = results.into_iter().map(|(name, it)| (name, it.1));
        observed.unlock_problems = problems.filter(|it| !it.1.is_empty()).collect();
    }

    /// Expires the successful inspections from before `time`. Returns whether there were any.
    pub(crate) fn expire(&self, uid: &str, time: Instant) -> bool {
        let mut clusters = self.lock();
        let entries = clusters
            .get_mut(uid)
            .into_iter()
            .flat_map(|it| it.control_plane.values_mut().chain(it.workers.values_mut()));
        let mut has_expired = false;
        for entry in entries.filter(|entry| entry.outcome.is_ok()) {
            has_expired |= entry
                .inspected_at
                .take_if(|inspected_at| *inspected_at < time)
                .is_some();
        }
        has_expired
    }

    /// Forgets a cluster.
    pub fn forget(&self, uid: &str) {
        self.lock().remove(uid);
    }

    fn with<T>(&self, uid: &str, access: impl FnOnce(&mut Caches) -> T) -> T {
        access(self.lock().entry(uid.to_owned()).or_default())
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, Caches>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Adds the traces of an earlier cluster to a snapshot. They contain tokens, and are not cached.
pub(crate) async fn survey(observed: &mut Observed, hosts: &dyn Hosts) {
    let machines = &observed.machines;
    let surveys = queries::hosts_to_survey(observed)
        .into_iter()
        .map(|name| async move {
            let output = run(hosts, &machines[&name], Script(&SURVEY)).await;
            (name, output.map(|it| EarlierCluster::parse(&it)))
        });
    observed.surveys = BTreeMap::from_iter(futures::future::join_all(surveys).await);
}

async fn test_unlock(hosts: &dyn Hosts, machine: &Machine) -> String {
    match hosts
        .run_slow(machine, Script(&encryption::test_script()))
        .await
    {
        Ok(output) if output.success() => abridge(
            printable(String::from_utf8_lossy(&output.stdout).trim()),
            300,
        ),
        Ok(output) => format!(
            "the test of its encrypted disks exited with code {}",
            output.status
        ),
        Err(error) => format!("cannot test its encrypted disks: {}", chain(&error)),
    }
}

async fn inspect(hosts: &dyn Hosts, machine: &Machine) -> Outcome {
    Inspection::parse(&run(hosts, machine, Script(&INSPECT)).await?).map_err(|error| chain(&error))
}

async fn run(hosts: &dyn Hosts, machine: &Machine, script: Script<'_>) -> Result<String, String> {
    let output = hosts.run(machine, script).await;
    let output = output.map_err(|error| chain(&error))?;
    if output.status != 0 {
        let stderr = String::from_utf8_lossy(&output.stderr);
        return Err(format!(
            "the script that inspects the host exited with code {}: {}",
            output.status,
            stderr.trim()
        ));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
