//! `nico status`, `nico machines`, `nico plan`, `nico health` and the web UI say the same about a cluster. The
//! objects are those that the planner writes.

mod causes;

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use nico_api::condition::{self, ConditionStatus};
use nico_api::kubernetes_cluster::Phase;
use nico_api::node_change::Drain;
use nico_api::{GitSync, labels, log};
use nico_cluster_plan::action::Action;
use nico_cluster_plan::fixtures::{World, at, named, reachable};
use nico_cluster_plan::observed::{GateResult, Node, Source, View, Workload};
use nico_cluster_plan::plan::Intervals;
use nico_clusters::report::plan_report::{self, PlanReport};
use nico_clusters::report::snapshot::{Known, Snapshot};
use nico_clusters::report::{inventory, status, text};
use nico_drain::DrainedPod;
use nico_health::diagnose::diagnose;
use nico_health::thresholds::Thresholds;
use nico_terminal::tree::Line;
use serde_json::json;

use super::fixtures::TYPO;
use super::{Visit, text_of};

const ALL: [&str; 5] = ["cp-01", "cp-02", "cp-03", "w-01", "w-02"];
const STORE: &str = "/nix/store/9f7mz2b0xxwk4nqg5d3y1lw9vcz4jp8s";

/// A cluster of five that has run commit `aaaaaaa`.
struct Case {
    world: World,
    logs: Vec<Secret>,
    sync: Option<GitSync>,
    has_quorum: bool,
}

impl Case {
    fn new() -> Self {
        let world = World::new(named(&ALL[..3]), Some(named(&ALL[3..])), &ALL);
        let mut world = world.applied().with_secrets();
        let node = |name: &str| Node {
            name: name.to_owned(),
            ready: true,
            ..Node::default()
        };
        world.observed.workload = reachable(ALL.map(node).to_vec());
        world.observed.cluster.spec.rollout =
            serde_json::from_value(json!({"drain": {"enabled": false}})).unwrap();
        world.step();
        Self {
            world,
            logs: vec![],
            sync: None,
            has_quorum: true,
        }
    }

    /// Pushes commit `bbbbbbb`, which the machines start to stage.
    fn push(&mut self) -> &mut Self {
        self.world.observed.source = Source::Resolved {
            repository: "https://git.example/clusters.git".parse().unwrap(),
            commit: "b".repeat(40).parse().unwrap(),
        };
        self.world.step();
        self
    }

    /// Lets the machines apply their configurations, and the planner react.
    fn advance(&mut self) -> &mut Self {
        self.world.apply_all();
        self.world.step();
        self
    }

    /// Lets the machines report on the last changes of their configurations.
    fn settle(&mut self) -> &mut Self {
        self.advance().world.apply_all();
        self
    }

    /// Lets an attempt fail. `NAME` in the message stands for each machine.
    fn fail(
        &mut self,
        machines: &[&str],
        [step, reason]: [&str; 2],
        message: &str,
        log: &str,
    ) -> &mut Self {
        for name in machines {
            let message = message.replace("NAME", name).replace('@', STORE);
            self.world.report_not_ready(name, reason, &message);
            let configuration = self.world.configuration(name);
            configuration.metadata.uid = Some((*name).to_owned());
            configuration.metadata.namespace = Some("default".to_owned());
            self.logs.push(log::secret(
                configuration,
                &message,
                &log.replace('@', STORE),
            ));
            let status = configuration.status.get_or_insert_default();
            let attempt = json!({"step": step, "outcome": "Failed", "message": message});
            status.last_attempt = serde_json::from_value(attempt).unwrap();
            if step != "Activate" {
                let (conditions, stalled) = (&mut status.conditions, ConditionStatus::True);
                condition::set(
                    conditions,
                    "Stalled",
                    stalled,
                    "WaitingForChange",
                    "",
                    None,
                    at(900),
                );
            }
        }
        self.world.step();
        self
    }

    fn fail_to_activate(&mut self) -> &mut Self {
        let message = "k3s.service failed\nthe host rolled back to its previous system";
        let log = "k3s.service logged:\nError: unknown flag: --max-pod";
        self.push().advance();
        self.fail(&["w-01"], ["Activate", "RolledBack"], message, log)
            .settle()
    }

    fn view(&mut self) -> &mut View {
        match &mut self.world.observed.workload {
            Workload::Reachable(view) => view,
            other => panic!("{other:?}"),
        }
    }

    fn stop_kubelet(&mut self) -> &mut Self {
        let node = &mut self.view().nodes[3];
        (node.ready, node.message) = (false, "Kubelet stopped posting node status.".to_owned());
        self
    }

    fn annotate(&mut self, key: &str, value: &str) -> &mut Self {
        let annotations = self.world.observed.cluster.annotations_mut();
        annotations.insert(key.to_owned(), value.to_owned());
        self
    }

    fn set_rollout(&mut self, mut rollout: serde_json::Value) -> &mut Self {
        rollout["drain"] = json!({"enabled": false});
        self.world.observed.cluster.spec.rollout = serde_json::from_value(rollout).unwrap();
        self
    }

    fn gate(&mut self, expression: &str) -> &mut Self {
        let objects = json!({"apiVersion": "v1", "kind": "Pod", "expression": expression});
        let result = GateResult::Closed("no Pod matches".to_owned());
        self.view().gates.insert("shop".to_owned(), result);
        self.set_rollout(json!({"gates": [{"name": "shop", "objects": objects}]}))
    }

    fn cut_off(&mut self) -> &mut Self {
        self.world.observed.workload = Workload::Unreachable {
            is_rejected: false,
            since: at(100),
            last_nodes: Some(self.view().nodes.clone()),
            message:
                "the workload cluster is unreachable at https://10.0.0.10:6443: no route to host"
                    .to_owned(),
        };
        self
    }

    fn snapshot(&self) -> Snapshot {
        let observed = &self.world.observed;
        let (mut cluster, mut status) = (observed.cluster.clone(), self.world.plan().status);
        if !self.has_quorum {
            let message = "etcd has lost its quorum: 2 of 3 members are unreachable or have no data (cp-02, cp-03); \
                           if they are lost for good, run `nico etcd recover home`";
            for kind in ["EtcdHealthy", "ControlPlaneReady", "Ready"] {
                let (conditions, lost) = (&mut status.conditions, ConditionStatus::False);
                condition::set(
                    conditions,
                    kind,
                    lost,
                    "EtcdQuorumLost",
                    message,
                    None,
                    at(900),
                );
            }
            status.phase = Some(Phase::Failed);
            let members = Vec::from_iter(
                ALL[..3]
                    .iter()
                    .map(|it| json!({"id": "1", "name": it, "healthy": false})),
            );
            status.etcd = serde_json::from_value(json!({"members": members})).unwrap();
            status.outage =
                serde_json::from_value(json!({"cause": "QuorumLost", "lostMembers": ALL[1..3]}))
                    .unwrap();
        }
        cluster.status = Some(status);
        (cluster.labels_mut()).extend(
            self.sync
                .iter()
                .map(|it| (labels::SYNC.to_owned(), it.name_any())),
        );
        let machines = observed.machines.values().map(|machine| {
            let mut machine = machine.as_ref().clone();
            let conditions = &mut machine.status.get_or_insert_default().conditions;
            condition::set(
                conditions,
                "Ready",
                ConditionStatus::True,
                "Available",
                "",
                None,
                at(0),
            );
            machine
        });
        let configurations = observed.configurations.values().map(|it| {
            let mut configuration = it.clone();
            configuration.metadata.uid = Some(it.spec.machine_ref.name.clone());
            configuration.metadata.namespace = Some("default".to_owned());
            configuration
        });
        Snapshot {
            clusters: Known::of([cluster]),
            machines: Known::of(machines),
            configurations: Known::of(configurations),
            syncs: Known::of(self.sync.clone()),
            logs: Known::of(self.logs.clone()),
            ..Snapshot::default()
        }
    }

    /// The text of each view, in lowercase and without markup.
    fn views(&self) -> [(&'static str, String); 6] {
        let snapshot = self.snapshot();
        let status = status::report(&snapshot, at(1000));
        let explanation = &status.clusters[0].explanation;
        let plan = PlanReport {
            explanation: Some(explanation.clone()),
            ..plan_report::of(&self.world.observed, &Intervals::default(), at(1000))
        };
        let mut objects = Vec::from_iter(snapshot.clusters.iter().map(|it| json!(it)));
        objects.extend(snapshot.machines.iter().map(|it| json!(it)));
        objects.extend(snapshot.configurations.iter().map(|it| json!(it)));
        let (mut world, _) = nico_health::world::World::default().with_objects(objects);
        world.server.clusters = vec![explanation.clone()];
        world.server.syncs.clone_from(&status.syncs);
        let health = diagnose(
            &world,
            &[nico_health::issue::Layer::Nico],
            &Thresholds::default(),
            at(1000),
        );
        let printed = |lines: Vec<Line>| Vec::from_iter(lines.iter().map(Line::plain)).join("\n");
        let machines = inventory::report(&snapshot, &status);
        let visit = Visit {
            snapshot,
            ..Visit::of(&[])
        };
        [
            ("status", printed(text::of_status(&status, 500))),
            (
                "machines",
                printed(text::of_inventory(&machines, false, 500)),
            ),
            ("plan", printed(text::of_plan(&plan, 500))),
            (
                "health",
                printed(nico_health::report::text::of(&health, 500)),
            ),
            (
                "overview",
                text_of(&visit.page("scratch", |it| it.overview())),
            ),
            (
                "cluster page",
                text_of(&visit.cluster("scratch", |it| it.rollout())),
            ),
        ]
        .map(|(name, text)| (name, text.replace('`', "").to_lowercase()))
    }
}

/// What happened and why, whether the cluster serves, and a part of the next step.
type Expected = [&'static str; 3];

const UNHARMED: &str = "the cluster still runs aaaaaaa, and 5 of 5 nodes are ready";

type Situation = fn(&mut Case);

const NOTICES: [(Situation, Expected); 13] = [
    (
        |it| {
            it.push()
                .fail(&ALL, ["Evaluate", "EvaluationFailed"], TYPO, "");
        },
        [
            "commit bbbbbbb failed to evaluate for 5 machines: undefined variable 'pkg'",
            UNHARMED,
            "push a fix",
        ],
    ),
    (
        |it| {
            let error = "error: builder for '@-probe.drv' failed with exit code 1";
            let message = format!(
                "cannot build @-nixos-system-NAME.drv: nix-store failed with exit status: 100:\n{error}"
            );
            it.push().fail(
                &ALL,
                ["Build", "BuildFailed"],
                &message,
                &format!("compile error\n{error}"),
            );
        },
        [
            "commit bbbbbbb failed to build for 5 machines: builder for 'probe' failed with exit code 1: compile error",
            UNHARMED,
            "nico reconcile home",
        ],
    ),
    (
        |it| _ = it.fail_to_activate(),
        [
            "commit bbbbbbb failed to activate on w-01, which was rolled back: k3s.service failed: error: unknown flag: --max-pod",
            UNHARMED,
            "nico rollback home",
        ],
    ),
    (
        |it| {
            it.push().advance().stop_kubelet().settle();
            let annotations = it.world.configuration("w-01").annotations_mut();
            annotations.insert(labels::CHANGING_SINCE.to_owned(), at(0).to_string());
            it.world.step();
            it.view().nodes[3].ready = true;
            it.settle();
        },
        [
            "commit bbbbbbb failed the health check on w-01, which was rolled back: not ready after 600 s: node is not ready: kubelet stopped",
            UNHARMED,
            "nico rollback home",
        ],
    ),
    (
        |it| {
            it.world.observed.cluster.spec.rollout = None;
            it.push().world.apply_all();
            let drain = it
                .world
                .plan()
                .actions
                .into_iter()
                .find_map(|action| match action {
                    Action::DrainNode { attempt, since, .. } => Some(Drain {
                        since,
                        attempt,
                        cordoned: true,
                    }),
                    _ => None,
                });
            it.view().nodes[3].drain = drain;
            let pod = DrainedPod {
                namespace: "shop".to_owned(),
                name: "db-0".to_owned(),
                uid: "1".to_owned(),
                is_leaving: false,
                has_empty_dir: false,
                has_controller: true,
                held_by: Some("db".to_owned()),
            };
            it.view().draining.insert("w-01".to_owned(), vec![pod]);
        },
        [
            "the drain of w-01 is blocked: shop/db-0 is blocked by poddisruptionbudget db",
            UNHARMED,
            "add replicas",
        ],
    ),
    (
        |it| {
            let ready = json!({"type": "Ready", "status": "False", "reason": "InvalidManifests",
                "message": "commit bbbbbbb was not applied", "lastTransitionTime": at(900)});
            let status = json!({"lastAttemptedCommit": "b".repeat(40), "conditions": [ready],
                "errors": ["cluster.yaml:9: unknown field spec.rolout"]});
            let metadata = json!({"name": "main", "namespace": "default"});
            let sync = json!({"metadata": metadata, "spec": {"gitRepo": "a"}, "status": status});
            it.sync = serde_json::from_value(sync).unwrap();
        },
        [
            "commit bbbbbbb was rejected: cluster.yaml:9: unknown field spec.rolout",
            "the cluster runs aaaaaaa, and 5 of 5 nodes are ready",
            "fix the manifest",
        ],
    ),
    (
        |it| {
            let pin = json!({"commit": "a".repeat(40), "insteadOf": "b".repeat(40)});
            it.fail_to_activate()
                .annotate(labels::ROLLBACK, &pin.to_string());
            it.advance().advance().settle();
        },
        [
            "the cluster is pinned to aaaaaaa instead of bbbbbbb",
            "",
            "nico rollback home --cancel",
        ],
    ),
    (
        |it| _ = it.annotate(labels::PAUSED, "true").push(),
        ["the cluster is paused", "", "nico resume home"],
    ),
    (
        |it| _ = it.gate("true").push().advance(),
        [
            "the update of w-01 is waiting: the gate shop is closed: no pod matches",
            UNHARMED,
            "repair the cause",
        ],
    ),
    (
        |it| _ = it.gate("stat.ok").push().advance(),
        [
            "the rollout settings are invalid: spec.rollout.gates[0].objects.expression is invalid: line 1, column 1: undeclared reference to 'stat'",
            UNHARMED,
            "correct the cluster's manifest",
        ],
    ),
    (
        |it| {
            let window = json!({"days": ["Saturday"], "start": "22:00", "end": "04:00"});
            it.set_rollout(json!({"maintenance": {"timeZone": "UTC", "windows": [window]}}))
                .push()
                .advance();
        },
        [
            "the update of w-01 is waiting: the next maintenance window opens on saturday, 1970-01-03, at 22:00 (utc)",
            "",
            "nico override home",
        ],
    ),
    (
        |it| _ = it.cut_off(),
        [
            "the workload cluster is unreachable at https://10.0.0.10:6443: no route to host",
            "nico cannot tell whether the cluster serves",
            "check the control plane nodes",
        ],
    ),
    (
        |it| it.cut_off().has_quorum = false,
        [
            "etcd has lost its quorum: 2 of 3 members are unreachable",
            "the cluster's api is down",
            "nico etcd recover home",
        ],
    ),
];

#[test]
fn every_view_gives_the_same_cause_once_and_the_same_next_step() {
    for (prepare, [headline, service, next_step]) in NOTICES {
        let mut case = Case::new();
        prepare(&mut case);
        let notices = &status::report(&case.snapshot(), at(1000)).clusters[0]
            .explanation
            .notices;
        assert_eq!(notices.len(), 1, "{notices:#?}");
        for (name, text) in case.views() {
            let context = format!("{name}, {headline}:\n{text}");
            assert_eq!(text.matches(headline).count(), 1, "{context}");
            assert!(
                text.contains(service) && text.contains(next_step),
                "{context}"
            );
            assert!(!text.contains("/nix/store"), "{context}");
            // A failure is over once the rollback has replaced its commit.
            assert!(!service.is_empty() || !text.contains("failed"), "{context}");
        }
    }
}

#[test]
fn no_view_finds_fault_with_a_healthy_cluster_or_a_commit_without_changes() {
    let mut unchanged = Case::new();
    unchanged.push().world.apply_all();
    for name in ALL {
        let status = unchanged
            .world
            .configuration(name)
            .status
            .get_or_insert_default();
        status.system_path = Some("same".to_owned());
        status.staged =
            serde_json::from_value(json!({"commit": "b".repeat(40), "systemPath": "same"}))
                .unwrap();
    }
    unchanged.world.step();
    (unchanged.world).report_not_ready("w-01", "InProgress", "activating the system");
    for (case, activity) in [
        (Case::new(), ""),
        (unchanged, "commit bbbbbbb changes no system"),
    ] {
        let report = status::report(&case.snapshot(), at(1000));
        let explanation = &report.clusters[0].explanation;
        assert!(
            explanation.healthy && explanation.notices.is_empty(),
            "{explanation:#?}"
        );
        for (name, text) in case.views() {
            let context = format!("{name}:\n{text}");
            assert!(
                !["●", "failed", "notready", "4 of 5 ready", "1/2 ready"]
                    .iter()
                    .any(|it| text.contains(it)),
                "{context}"
            );
            assert!(text.contains(activity), "{context}");
        }
    }
}

#[test]
fn a_node_that_is_down_has_a_next_step() {
    let mut case = Case::new();
    case.stop_kubelet();
    // `nico health` has its own detector for Nodes.
    for (name, text) in case.views().into_iter().filter(|it| it.0 != "health") {
        for words in [
            "w-01 is not ready: kubelet stopped",
            "4 of 5 nodes are ready",
            "nico machines logs w-01",
        ] {
            assert!(
                text.contains(words) && !text.contains("controlplaneready"),
                "{name}, {words}:\n{text}"
            );
        }
    }
}
