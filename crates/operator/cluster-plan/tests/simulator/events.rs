//! Everything that can happen.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use nico_api::machine_operation::OperationType;
use proptest::prelude::*;
use serde_json::json;

/// The longest time for which a bad revision works, in seconds. No rollout can catch one that works
/// for longer than a node has to stay healthy.
const LATEST_BREAK: i64 = 12;

/// The clusters and machines of a run.
#[derive(Clone, Debug)]
pub(crate) struct Setup {
    /// Control planes and workers of each cluster.
    pub(crate) clusters: Vec<Shape>,
    /// Machines that nobody asked for at first.
    pub(crate) spare: usize,
    /// Whether the clusters are Ready before the first event.
    pub(crate) starts_ready: bool,
}

/// What a cluster asks for.
#[derive(Clone, Debug)]
pub(crate) struct Shape {
    pub(crate) control_planes: usize,
    pub(crate) workers: usize,
    /// Workers that may be down at once.
    pub(crate) budget: usize,
    pub(crate) distribution: Distribution,
    pub(crate) taints_control_planes: bool,
    pub(crate) drains: bool,
    pub(crate) rolls_back: bool,
}

/// The Kubernetes distribution in the flake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Distribution {
    /// One process. An etcd member leaves with its Node.
    K3s,
    /// etcd and the API server outlive the kubelet. A member stays when its Node is deleted.
    Kubeadm,
    /// Behaves like k3s, but its etcd cannot be observed.
    Unknown,
}

impl Setup {
    /// One Ready cluster and exactly its machines. The control planes have the first numbers.
    pub(crate) fn one_cluster(
        distribution: Distribution,
        control_planes: usize,
        workers: usize,
    ) -> Self {
        let shape = Shape {
            control_planes,
            workers,
            budget: 1.max(workers / 10),
            distribution,
            taints_control_planes: distribution == Distribution::Kubeadm,
            drains: true,
            rolls_back: true,
        };
        Self {
            clusters: vec![shape],
            spare: 0,
            starts_ready: true,
        }
    }
}

pub(crate) fn any_setup() -> impl Strategy<Value = Setup> {
    let distribution = prop_oneof![
        2 => Just(Distribution::K3s),
        2 => Just(Distribution::Kubeadm),
        1 => Just(Distribution::Unknown),
    ];
    let shape = (
        prop_oneof![Just(1_usize), Just(2), Just(3), Just(3), Just(5)],
        0..5_usize,
        1..3_usize,
        distribution,
        any::<[bool; 3]>(),
    )
        .prop_map(
            |(control_planes, workers, budget, distribution, [taints, drains, rolls_back])| Shape {
                control_planes,
                workers,
                budget,
                distribution,
                taints_control_planes: taints,
                drains,
                rolls_back,
            },
        );
    let clusters = prop::collection::vec(shape, 1..3);
    (clusters, 0..3_usize, any::<bool>()).prop_map(|(clusters, spare, starts_ready)| Setup {
        clusters,
        spare,
        starts_ready,
    })
}

/// One thing that happens. Numbers pick a cluster, a machine or a Node, modulo how many there are.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Event {
    /// The operator does its next action for a cluster, or looks at it.
    Operate(usize),
    /// The operator does all that it wants to do for every cluster.
    OperateAll,
    /// The machine layer takes up the configuration of a machine.
    Apply(usize),
    /// The machine layer advances one MachineOperation.
    RunOperation(usize),
    /// The machine layer reconciles all configurations and operations.
    ApplyAll,
    /// The machine layer probes every host.
    Probe,
    /// Time passes, in seconds.
    Pass(i64),
    /// All controllers work undisturbed.
    Run {
        rounds: usize,
        /// The time between two rounds.
        seconds: i64,
    },
    /// Power, SSH, API servers and Git come back; pauses, maintenance and alarms end.
    Recover,
    /// The operator stops in the middle, and another one starts.
    Crash(usize),
    /// The next action is refused.
    Conflict(usize),
    PowerOff(usize),
    PowerOn(usize),
    /// SSH stops or starts to answer; the Node goes on.
    ToggleSsh(usize),
    /// An API server fails or recovers, while its kubelet and etcd member go on.
    ToggleApiServer(usize),
    /// A person sets or clears `spec.maintenance` of a Machine.
    ToggleMaintenance(usize),
    /// A person sets `spec.maintenance` and switches the machine off.
    ShutDownForMaintenance(usize),
    /// The etcd of a cluster elects one of its voters.
    Elect(usize, usize),
    /// An etcd member of a cluster raises an alarm, or a person disarms it.
    ToggleAlarm(usize, usize),
    /// A user requests a reboot or a restart of a machine.
    Request(usize, OperationType),
    /// The next command of a MachineOperation fails.
    FailOperation,
    /// The condition `Ready` of a Node flips, until its kubelet or the node controller corrects it.
    Lie(usize),
    /// A commit for a cluster.
    Push(usize, Quality),
    /// The cluster goes back to its first commit.
    Revert(usize),
    TogglePause(usize),
    /// The Git server stops or starts to answer.
    ToggleGit,
    /// The number of workers changes.
    Scale(usize, usize),
    /// A plane of a cluster selects other machines.
    Select(usize, Plane, Choice),
    /// A person puts a machine into the other pool.
    ToggleLabel(usize),
    /// A Machine object is deleted, and made again later.
    ToggleMachine(usize),
    /// The disk of a machine is replaced, and NixOS installed on it by hand.
    Reinstall(usize),
    /// A person cordons or uncordons a Node.
    ToggleCordon(usize),
    /// A PodDisruptionBudget holds the Pods of a Node, or lets them go.
    ToggleBudget(usize),
    /// A person puts another token into the Secret, which the cluster was told of.
    ChangeToken(usize),
    /// The Secret with the join token is deleted.
    LoseToken(usize),
    /// The copies of it are deleted.
    LoseCopies(usize),
    /// The management cluster is restored from a backup, without any status.
    Restore {
        /// Whether objects name the owners that they had, which are no more.
        with_owners: bool,
    },
    DeleteCluster(usize),
}

/// A plane of a cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Plane {
    Control,
    Data,
}

/// Which machines a plane selects.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Choice {
    Every,
    Even,
    Odd,
}

impl Choice {
    pub(crate) fn selector(self) -> LabelSelector {
        let labels = match self {
            Self::Every => json!({"pool": "all"}),
            Self::Even => json!({"number": "even"}),
            Self::Odd => json!({"number": "odd"}),
        };
        serde_json::from_value(json!({"matchLabels": labels})).unwrap()
    }
}

impl Event {
    /// Whether it happens all the time and explains nothing.
    pub(crate) fn is_routine(self) -> bool {
        matches!(
            self,
            Self::Operate(_)
                | Self::OperateAll
                | Self::Apply(_)
                | Self::RunOperation(_)
                | Self::ApplyAll
                | Self::Probe
                | Self::Pass(_)
        )
    }
}

/// What a commit is worth. The number picks the machine that it is bad for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Quality {
    Good,
    /// With the next minor version of Kubernetes.
    Upgrade,
    DoesNotEvaluate(usize),
    /// The activation fails before Kubernetes starts.
    DoesNotActivate(usize),
    /// An unrelated unit fails the activation after a new control plane has become a voter.
    FailsAfterJoining(usize),
    /// The activation succeeds, and a component does not work.
    Breaks {
        component: Component,
        /// `None` for every machine.
        machine: Option<usize>,
        /// Seconds for which the component works after each start.
        after: i64,
    },
}

/// A part of Kubernetes that a commit can break.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Component {
    Kubelet,
    ApiServer,
}

impl Quality {
    /// The same quality with a machine number below `machines`.
    pub(crate) fn among(mut self, machines: usize) -> Self {
        if let Self::DoesNotEvaluate(machine)
        | Self::DoesNotActivate(machine)
        | Self::FailsAfterJoining(machine)
        | Self::Breaks {
            machine: Some(machine),
            ..
        } = &mut self
        {
            *machine %= machines;
        }
        self
    }
}

pub(crate) fn any_event() -> impl Strategy<Value = Event> {
    let which = 0..16_usize;
    let component = prop_oneof![Just(Component::Kubelet), Just(Component::ApiServer)];
    let after = prop_oneof![Just(0), 1..=LATEST_BREAK];
    let breaks = (component, prop::option::weighted(0.3, which.clone()), after);
    let quality = prop_oneof![
        4 => Just(Quality::Good),
        1 => Just(Quality::Upgrade),
        1 => which.clone().prop_map(Quality::DoesNotEvaluate),
        1 => which.clone().prop_map(Quality::DoesNotActivate),
        2 => which.clone().prop_map(Quality::FailsAfterJoining),
        4 => breaks.prop_map(|(component, machine, after)| Quality::Breaks { component, machine, after }),
    ];
    let plane = prop_oneof![Just(Plane::Control), Just(Plane::Data)];
    let choice = prop_oneof![Just(Choice::Every), Just(Choice::Even), Just(Choice::Odd)];
    let select = (which.clone(), plane, choice);
    prop_oneof![
        40 => which.clone().prop_map(Event::Operate),
        10 => Just(Event::OperateAll),
        20 => which.clone().prop_map(Event::Apply),
        10 => Just(Event::ApplyAll),
        8 => Just(Event::Probe),
        15 => (1..20_i64).prop_map(Event::Pass),
        6 => (1..700_i64).prop_map(Event::Pass),
        10 => (1..12_usize, 1..20_i64).prop_map(|(rounds, seconds)| Event::Run { rounds, seconds }),
        4 => Just(Event::Recover),
        1 => which.clone().prop_map(Event::ToggleApiServer),
        1 => which.clone().prop_map(Event::ToggleMaintenance),
        1 => which.clone().prop_map(Event::ShutDownForMaintenance),
        1 => (which.clone(), which.clone()).prop_map(|(cluster, voter)| Event::Elect(cluster, voter)),
        1 => (which.clone(), which.clone()).prop_map(|(cluster, member)| Event::ToggleAlarm(cluster, member)),
        5 => which.clone().prop_map(Event::RunOperation),
        2 => which.clone().prop_map(|machine| Event::Request(machine, OperationType::Reboot)),
        1 => which.clone().prop_map(|machine| Event::Request(machine, OperationType::RestartKubernetes)),
        1 => Just(Event::FailOperation),
        3 => which.clone().prop_map(Event::Crash),
        3 => which.clone().prop_map(Event::Conflict),
        2 => which.clone().prop_map(Event::PowerOff),
        3 => which.clone().prop_map(Event::PowerOn),
        2 => which.clone().prop_map(Event::ToggleSsh),
        2 => which.clone().prop_map(Event::Lie),
        5 => (which.clone(), quality).prop_map(|(cluster, quality)| Event::Push(cluster, quality)),
        1 => which.clone().prop_map(Event::Revert),
        1 => which.clone().prop_map(Event::TogglePause),
        1 => Just(Event::ToggleGit),
        1 => (which.clone(), 0..5_usize).prop_map(|(cluster, workers)| Event::Scale(cluster, workers)),
        1 => select.prop_map(|(cluster, plane, choice)| Event::Select(cluster, plane, choice)),
        1 => which.clone().prop_map(Event::ToggleLabel),
        1 => which.clone().prop_map(Event::ToggleMachine),
        1 => which.clone().prop_map(Event::Reinstall),
        1 => which.clone().prop_map(Event::ToggleCordon),
        1 => which.clone().prop_map(Event::ToggleBudget),
        1 => which.clone().prop_map(Event::ChangeToken),
        1 => which.clone().prop_map(Event::LoseToken),
        1 => which.clone().prop_map(Event::LoseCopies),
        1 => any::<bool>().prop_map(|with_owners| Event::Restore { with_owners }),
        1 => which.prop_map(Event::DeleteCluster),
    ]
}
