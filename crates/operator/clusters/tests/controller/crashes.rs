//! Crashes the operator after its 1st, 2nd, … nth write to each API server, then starts a new operator.
//! Every run must reach the same final state as a run without a crash.
//!
//! Only some writes are crash points, with a different offset in each scenario. Set
//! `NICO_CRASH_EVERY=1` to test all writes.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use k8s_openapi::api::core::v1::{Node, Pod, Secret};
use kube::ResourceExt;
use kube::api::{Api, DeleteParams, ListParams, Patch, PatchParams};
use nico_api::kubernetes_cluster::{Phase, conditions as kind};
use nico_api::{KubernetesCluster, Machine, NixosConfiguration, NixosConfigurationSpec, condition};
use nico_cluster_plan::plan::Intervals;
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::lab::{COMMIT, Lab};
use crate::writes::{CrashPoint, Side, Writes};

/// Timeout for a run to settle. A run takes a few seconds on its own, but much longer alongside the
/// other tests.
const TIMEOUT: Duration = Duration::from_secs(240);

/// Number of concurrent runs. A run polls until it ends, so more runs than the cores can serve only add
/// CPU time.
const CONCURRENT_RUNS: usize = 4;

/// Distance between the writes that are tested as crash points.
const EVERY: u64 = 42;

/// Interval between checks of whether a run has finished.
const POLL: Duration = Duration::from_millis(300);

/// The operator's requeue intervals. They are longer than in other tests, because the runs are
/// concurrent: frequent reconciles in one run would take CPU time from the others.
const INTERVALS: Intervals = Intervals {
    starting: Duration::from_millis(300),
    unready: Duration::from_secs(1),
    ready: Duration::from_secs(1),
};

/// A different commit from the one that [`Lab::create`] uses.
const NEXT: &str = "2222222222222222222222222222222222222222";

/// A change to a cluster, with the machines that the cluster has before and after.
struct Scenario {
    name: &'static str,
    machines: &'static [&'static str],
    spec: Value,
    change: Change,
    /// The claimed machines before the change, control plane nodes first.
    before: &'static [&'static str],
    after: &'static [&'static str],
}

enum Change {
    Create,
    Spec(Value),
    DeleteMachine(&'static str),
    Delete,
}

fn scenarios() -> Vec<Scenario> {
    let workers =
        |count| json!({"machineSelector": {"matchLabels": {"role": "w"}}, "count": count});
    let spec = |control_plane: &[&str], count: usize| {
        json!({
            "controlPlane": {"machines": control_plane},
            "dataPlane": workers(count),
        })
    };
    let three = ["cp-01", "cp-02", "cp-03"];
    vec![
        Scenario {
            name: "creation",
            machines: &["cp-01", "cp-02", "cp-03", "w-01", "w-02"],
            spec: spec(&three, 2),
            change: Change::Create,
            before: &[],
            after: &["cp-01", "cp-02", "cp-03", "w-01", "w-02"],
        },
        Scenario {
            name: "rollout",
            machines: &["cp-01", "cp-02", "cp-03", "w-01"],
            spec: spec(&three, 1),
            // The final state is the one after the watch. The runs share a clock, so none of them can advance it.
            change: Change::Spec(json!({"ref": NEXT, "rollout": {"watchTime": "1s"}})),
            before: &["cp-01", "cp-02", "cp-03", "w-01"],
            after: &["cp-01", "cp-02", "cp-03", "w-01"],
        },
        Scenario {
            name: "scale-down of workers",
            machines: &["cp-01", "w-01", "w-02"],
            spec: spec(&three[..1], 2),
            change: Change::Spec(json!({"dataPlane": {"count": 1}})),
            before: &["cp-01", "w-01", "w-02"],
            after: &["cp-01", "w-01"],
        },
        Scenario {
            name: "scale-down of control planes",
            machines: &["cp-01", "cp-02", "cp-03"],
            spec: spec(&three, 0),
            change: Change::Spec(json!({"controlPlane": {"machines": ["cp-01"]}})),
            before: &["cp-01", "cp-02", "cp-03"],
            after: &["cp-01"],
        },
        Scenario {
            name: "replacement of a control plane",
            machines: &["cp-01", "cp-02", "cp-03", "cp-04"],
            spec: spec(&three, 0),
            change: Change::Spec(
                json!({"controlPlane": {"machines": ["cp-01", "cp-02", "cp-04"]}}),
            ),
            before: &["cp-01", "cp-02", "cp-03"],
            after: &["cp-01", "cp-02", "cp-04"],
        },
        Scenario {
            name: "deletion of a Machine",
            machines: &["cp-01", "w-01", "w-02"],
            spec: spec(&three[..1], 1),
            change: Change::DeleteMachine("w-01"),
            before: &["cp-01", "w-01"],
            after: &["cp-01", "w-02"],
        },
        Scenario {
            name: "deletion",
            machines: &["cp-01", "cp-02", "cp-03", "w-01", "w-02"],
            spec: spec(&three, 2),
            change: Change::Delete,
            before: &["cp-01", "cp-02", "cp-03", "w-01", "w-02"],
            after: &[],
        },
    ]
}

/// The spec and annotations of each NixosConfiguration.
type Configurations = BTreeMap<String, (NixosConfigurationSpec, BTreeMap<String, String>)>;

/// The final state of a run, without the values that differ between runs.
#[derive(Debug, PartialEq)]
struct FinalState {
    claims: BTreeMap<String, (String, String)>,
    configurations: Configurations,
    secrets: Vec<String>,
    phase: Option<Phase>,
    selected: Vec<String>,
    /// Whether each Node is cordoned, and its annotations.
    nodes: BTreeMap<String, (bool, BTreeMap<String, String>)>,
    pods: Vec<String>,
}

async fn configurations(lab: &Lab) -> Configurations {
    let configurations: Api<NixosConfiguration> = lab.api();
    let configurations = configurations.list(&ListParams::default()).await.unwrap();
    configurations
        .items
        .into_iter()
        .map(|mut configuration| {
            // A settled configuration has no annotations but the join target, the generation that set it, its last
            // permit and its durations. The spec also names the join target, and the others differ between runs.
            let mut annotations = configuration.annotations().clone();
            annotations.remove(nico_api::labels::JOIN_TARGET);
            annotations.remove(nico_api::labels::NONDISRUPTIVE_GENERATION);
            annotations.remove(nico_api::labels::PERMIT_EXPIRES);
            annotations.remove(nico_api::labels::UPDATE_SECONDS);
            for file in &mut configuration.spec.additional_files {
                if let Some(reference) = &mut file.secret_ref {
                    reference.name = without_hash(&reference.name);
                }
            }
            (configuration.name_any(), (configuration.spec, annotations))
        })
        .collect()
}

/// Strips the content hash from the name of a Secret copy, because each run has its own join token.
fn without_hash(secret: &str) -> String {
    match secret.split_once(".home.") {
        Some((of, _)) => format!("{of}.home"),
        None => secret.to_owned(),
    }
}

async fn final_state(lab: &Lab) -> FinalState {
    let status = lab.status("home").await;
    let is_deleted = lab.names::<KubernetesCluster>().await.is_empty();
    let nodes = lab.nodes().list(&ListParams::default()).await.unwrap();
    let pods: Api<Pod> = Api::all(lab.workload_client.clone());
    let pods = pods.list(&ListParams::default()).await.unwrap();
    FinalState {
        claims: lab.claims().await,
        configurations: configurations(lab).await,
        secrets: lab
            .names::<Secret>()
            .await
            .iter()
            .map(|name| without_hash(name))
            .collect(),
        phase: status.phase,
        selected: [
            status.selected_control_plane_machines,
            status.selected_data_plane_machines,
        ]
        .concat(),
        // Nodes and Pods are irrelevant once the cluster has been deleted.
        nodes: nodes
            .items
            .into_iter()
            .filter(|_| !is_deleted)
            .map(|node: Node| {
                let is_cordoned = node.spec.as_ref().and_then(|spec| spec.unschedulable);
                let annotations = node.annotations().clone();
                (node.name_any(), (is_cordoned == Some(true), annotations))
            })
            .collect(),
        pods: pods
            .items
            .iter()
            .filter(|_| !is_deleted)
            .map(ResourceExt::name_any)
            .collect(),
    }
}

/// Whether the parts of the state that take longest to converge match `desired`. This is a cheap
/// check that needs only two API requests.
async fn may_have_converged(lab: &Lab, desired: &FinalState) -> bool {
    lab.status("home").await.phase == desired.phase
        && configurations(lab).await == desired.configurations
}

impl Scenario {
    /// Runs the scenario with an operator that crashes at `at`, and then with its successor.
    /// Returns the first operator's writes, whether it crashed, and the final state. `baseline` is
    /// the final state of a run without a crash. If this run never reaches it, the state at the
    /// timeout is returned.
    async fn run(&self, at: CrashPoint, baseline: Option<&FinalState>) -> Run {
        let mut lab = Lab::start_embedded(self.machines).await;
        lab.intervals = INTERVALS;
        if !self.before.is_empty() {
            let operator = lab.operator().await;
            lab.create("home", self.spec.clone()).await;
            let is_ready = self.settled(&lab, self.before, None).await;
            assert!(is_ready, "{}: {:#?}", self.name, final_state(&lab).await);
            drop(operator);
        }
        let (first, writes) = lab.operator_that_crashes(at).await;
        self.change(&lab).await;
        let stopped = {
            let settled = self.settled(&lab, self.after, baseline);
            tokio::pin!(settled);
            tokio::select! {
                _ = &mut settled => false,
                () = writes.stopped() => {
                    drop(first);
                    writes.lift();
                    let _second = lab.operator().await;
                    settled.await;
                    true
                }
            }
        };
        lab.layer.assert_no_violations();
        if baseline.is_none() {
            let is_settled = self.settled(&lab, self.after, None).await;
            assert!(is_settled, "{}: {:#?}", self.name, final_state(&lab).await);
        }
        Run {
            final_state: final_state(&lab).await,
            stopped,
            writes,
        }
    }

    async fn change(&self, lab: &Lab) {
        match &self.change {
            Change::Create => lab.create("home", self.spec.clone()).await,
            Change::Delete => lab.delete("home").await,
            Change::Spec(spec) => {
                let clusters: Api<KubernetesCluster> = lab.api();
                let patch = Patch::Merge(json!({"spec": spec}));
                let parameters = PatchParams::default();
                clusters.patch("home", &parameters, &patch).await.unwrap();
            }
            Change::DeleteMachine(machine) => {
                let machines: Api<Machine> = lab.api();
                let parameters = DeleteParams::default();
                machines.delete(machine, &parameters).await.unwrap();
            }
        }
    }

    /// Waits until the state equals `baseline`, or, without a baseline, until the cluster has
    /// settled with `machines`. Returns `false` on timeout.
    async fn settled(&self, lab: &Lab, machines: &[&str], baseline: Option<&FinalState>) -> bool {
        let deadline = Instant::now() + TIMEOUT;
        let mut interval = tokio::time::interval(POLL);
        loop {
            interval.tick().await;
            lab.approve_removals("home").await;
            let is_done = match baseline {
                Some(baseline) => {
                    // The cheap check fails on most polls, which saves the full comparison.
                    may_have_converged(lab, baseline).await && final_state(lab).await == *baseline
                }
                None => self.is_settled(lab, machines).await,
            };
            if is_done || Instant::now() > deadline {
                return is_done;
            }
        }
    }

    async fn is_settled(&self, lab: &Lab, machines: &[&str]) -> bool {
        let clusters: Api<KubernetesCluster> = lab.api();
        let Some(cluster) = clusters.get_opt("home").await.unwrap() else {
            return machines.is_empty();
        };
        let status = cluster.status.unwrap_or_default();
        if status.observed_generation != cluster.metadata.generation
            || status.phase != Some(Phase::Ready)
        {
            return false;
        }
        let rolls = condition::is_true(&status.conditions, kind::ROLLING_OUT);
        let runs = status.revision.map(|revision| revision.commit);
        let final_state = final_state(lab).await;
        let configured: Vec<String> = final_state
            .configurations
            .values()
            .map(|(spec, _)| spec.machine_ref.name.clone())
            .collect();
        let matches_spec =
            |(spec, annotations): &(NixosConfigurationSpec, BTreeMap<String, String>)| {
                let desired = cluster.spec.reference.as_deref().unwrap_or(COMMIT);
                spec.reference == desired && !spec.hold && annotations.is_empty()
            };
        runs == cluster.spec.reference
            && !rolls
            && final_state.claims.keys().eq(machines)
            && configured == machines
            && final_state.nodes.keys().eq(machines)
            && final_state.configurations.values().all(matches_spec)
    }
}

struct Run {
    final_state: FinalState,
    stopped: bool,
    writes: Writes,
}

/// A row of the summary table: the number of crashes, and the runs that did not converge.
struct Row {
    name: &'static str,
    stops: BTreeMap<&'static str, u64>,
    diverged: Vec<String>,
}

/// Runs a scenario with a crash at every `every`th write, starting at `first`.
async fn crash_at_writes(
    scenario: &Scenario,
    (first, every): (u64, u64),
    permits: &Semaphore,
) -> Row {
    let run = async |at, baseline| {
        let _permit = permits.acquire().await.unwrap();
        scenario.run(at, baseline).await
    };
    let baseline = run(CrashPoint::NEVER, None).await;
    let mut row = Row {
        name: scenario.name,
        stops: BTreeMap::new(),
        diverged: vec![],
    };
    let sides = [
        (Side::Management, "management cluster"),
        (Side::WorkloadCluster, "workload cluster"),
    ];
    for (side, label) in sides {
        let seen = baseline.writes.seen(side);
        let at = |write| run(CrashPoint { side, write }, Some(&baseline.final_state));
        let mut runs: FuturesUnordered<_> = (1..=seen)
            .filter(|write| write % every == first % every)
            .map(|write| {
                let run = at(write);
                async move { (write, run.await) }
            })
            .collect();
        let mut stops = 0;
        let mut count = |write, run: &Run| {
            stops += u64::from(run.stopped);
            if run.final_state != baseline.final_state {
                let differs = format!("{label}, write {write}: {:#?}", run.final_state);
                row.diverged.push(differs);
            }
        };
        while let Some((write, run)) = runs.next().await {
            count(write, &run);
        }
        drop(runs);
        // Some runs write more often than the baseline run. When every write is tested, keep trying
        // later crash points until a run finishes without crashing.
        for write in (seen + 1..).take_while(|_| every == 1) {
            let run = at(write).await;
            count(write, &run);
            if !run.stopped {
                break;
            }
        }
        row.stops.insert(label, stops);
    }
    if !row.diverged.is_empty() {
        row.diverged
            .insert(0, format!("baseline: {:#?}", baseline.final_state));
    }
    row
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_at_any_write_converges_to_the_same_state() {
    let every = std::env::var("NICO_CRASH_EVERY").map_or(EVERY, |text| text.parse().unwrap());
    crash_in_each_scenario(every).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_crash_at_every_seventh_write_converges_to_the_same_state() {
    crash_in_each_scenario(7).await;
}

async fn crash_in_each_scenario(every: u64) {
    let scenarios = scenarios();
    let permits = Semaphore::new(CONCURRENT_RUNS);
    let rows = (1..)
        .zip(&scenarios)
        .map(|(number, scenario)| crash_at_writes(scenario, (number, every), &permits));
    let rows = futures::future::join_all(rows).await;
    let mut table = format!(
        "crash points tested (1 write in {every}), by API server\n\
         {:36} | management cluster | workload cluster | diverged\n",
        ""
    );
    for Row {
        name,
        stops,
        diverged,
    } in &rows
    {
        let stops = |label| stops[label];
        writeln!(
            table,
            "{name:36} | {:18} | {:16} | {}",
            stops("management cluster"),
            stops("workload cluster"),
            diverged.len().saturating_sub(1)
        )
        .unwrap();
    }
    println!("{table}");
    let diverged: Vec<&String> = rows.iter().flat_map(|row| &row.diverged).collect();
    assert!(diverged.is_empty(), "{table}\n{diverged:#?}");
    assert!(
        rows.iter().all(|row| row.stops["management cluster"] > 0),
        "{table}"
    );
}
