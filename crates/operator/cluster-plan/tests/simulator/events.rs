//! The setups and events that a run consists of, and their random generators.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use nico_api::comparison::ChangedFiles;
use nico_api::machine_operation::OperationType;
use proptest::prelude::*;
use serde_json::json;

use crate::commits::Part;
use crate::world::PlugEvent;
use crate::world::Upkeep;

/// The maximum number of seconds for which a bad revision works before it breaks a component, if the health
/// check has to notice that.
pub(crate) const LATEST_BREAK: i64 = 12;

/// The clusters and machines of a run.
#[derive(Clone, Debug)]
pub(crate) struct Setup {
    /// Control planes and workers of each cluster.
    pub(crate) clusters: Vec<Shape>,
    /// The number of machines that no cluster requests initially.
    pub(crate) spare: usize,
    /// Whether the clusters are Ready before the first event.
    pub(crate) starts_ready: bool,
}

/// The size and settings of a cluster.
#[derive(Clone, Debug)]
pub(crate) struct Shape {
    pub(crate) control_planes: usize,
    pub(crate) workers: usize,
    /// The number of workers that may be down at once.
    pub(crate) budget: usize,
    pub(crate) distribution: Distribution,
    /// Whether machines join with a MachineOperation after their activation.
    pub(crate) needs_credentials: bool,
    pub(crate) taints_control_planes: bool,
    pub(crate) drains: bool,
    pub(crate) rolls_back: bool,
}

/// The Kubernetes distribution in the flake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Distribution {
    /// Runs as a single process. Deleting a Node also removes its etcd member.
    K3s,
    /// etcd and the API server outlive the kubelet. A member stays when its Node is deleted.
    Kubeadm,
    /// Runs as a single process. Controllers register no Node, and all machines need credentials.
    K0s,
    /// Behaves like k3s, but its etcd cannot be observed.
    Unknown,
}

impl Distribution {
    /// Whether a member is removed with its Node, and added again when its machine restarts.
    pub(crate) fn manages_members(self) -> bool {
        matches!(self, Self::K3s | Self::Unknown)
    }
}

impl Shape {
    /// Restricts the shape to what `nico init` generates.
    pub(crate) fn use_defaults(&mut self) {
        (self.drains, self.rolls_back) = (true, true);
        if self.distribution == Distribution::Unknown {
            self.distribution = Distribution::K3s;
        }
    }
}

impl Setup {
    /// One Ready cluster without spare machines. The control plane nodes have the lowest numbers.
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
            needs_credentials: distribution == Distribution::K0s,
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
        4 => Just((Distribution::K3s, false)),
        2 => Just((Distribution::Kubeadm, false)),
        3 => Just((Distribution::Kubeadm, true)),
        3 => Just((Distribution::K0s, true)),
        2 => Just((Distribution::Unknown, false)),
    ];
    let shape = (
        prop_oneof![Just(1_usize), Just(2), Just(3), Just(3), Just(5)],
        0..5_usize,
        1..3_usize,
        distribution,
        any::<[bool; 3]>(),
    )
        .prop_map(
            |(control_planes, workers, budget, flake, [taints, drains, rolls_back])| Shape {
                control_planes,
                workers,
                budget,
                distribution: flake.0,
                needs_credentials: flake.1,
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

/// One event. The numbers select a cluster, a machine or a Node, modulo their count.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Event {
    /// The operator executes its next action for a cluster, or plans again.
    Operate(usize),
    /// The operator reconciles every cluster until no work is left.
    OperateAll,
    /// The machine controllers reconcile one NixosConfiguration.
    Apply(usize),
    /// The machine controllers advance one MachineOperation.
    RunOperation(usize),
    /// The machine controllers reconcile all configurations and operations.
    ApplyAll,
    /// The machine controllers probe every host.
    Probe,
    /// Time passes, in seconds.
    Pass(i64),
    /// All controllers work undisturbed.
    Run {
        rounds: usize,
        /// The time between two rounds.
        seconds: i64,
    },
    /// Power, SSH, networks, API servers and Git recover; pauses, maintenance and alarms are cleared.
    Recover,
    /// The operator crashes between two actions and restarts.
    Crash(usize),
    /// The next action fails with a conflict.
    Conflict(usize),
    PowerOff(usize),
    PowerOn(usize),
    /// SSH becomes unreachable or reachable, while the Node keeps running.
    ToggleSsh(usize),
    /// An API server fails or recovers, while its kubelet and etcd member keep running.
    ToggleApiServer(usize),
    /// A user sets or clears `spec.maintenance` of a Machine.
    ToggleMaintenance(usize),
    /// A user sets `spec.maintenance` and powers the machine off.
    ShutDownForMaintenance(usize),
    /// The etcd of a cluster elects one of its voters.
    Elect(usize, usize),
    /// An etcd member of a cluster raises an alarm, or a user disarms it.
    ToggleAlarm(usize, usize),
    /// A user requests a reboot or a restart of a machine.
    Request(usize, OperationType),
    /// The next command of a MachineOperation fails.
    FailOperation,
    /// The condition `Ready` of a Node flips, until its kubelet or the node controller corrects it.
    FlipNodeReady(usize),
    /// A user pushes a commit for a cluster.
    Push(usize, Quality),
    /// Like [`Event::Push`], for a commit that changes this part.
    Change(usize, Part, Quality),
    /// A bot pushes a commit that changes these files, and no system.
    PushUnrelated(usize, ChangedFiles),
    /// Comparisons of commits stop or resume to finish.
    ToggleSlowEvaluation,
    /// A user reverts a cluster to the first commit.
    Revert(usize),
    /// A user runs `nico rollback`, with or without `--allow-downgrade`.
    RollBack(usize, bool),
    /// A user runs `nico reconcile`.
    Retry(usize),
    TogglePause(usize),
    /// The Git server becomes unreachable or reachable.
    ToggleGit,
    /// The number of workers changes.
    Scale(usize, usize),
    /// A user changes the machine selector of a cluster's control plane or workers.
    Select(usize, Plane, Choice),
    /// A user moves a machine to the other pool by changing its label.
    ToggleLabel(usize),
    /// A Machine object is deleted or recreated.
    ToggleMachine(usize),
    /// The disk of a machine is replaced, and NixOS is installed on it manually.
    Reinstall(usize),
    /// A user switches a host to another system by hand, which restarts Kubernetes.
    Drift(usize),
    /// A host boots with a new `/etc/machine-id` and all its data.
    RenewMachineId(usize),
    /// A user adds a second Machine for a host. If there is one already and the host is in no cluster,
    /// the user deletes the first Machine, which completes the renaming.
    Rename(usize),
    /// Kubernetes stops on a host, for example after a change of address. Only a new commit repairs it.
    Strand(usize),
    /// [`Event::Strand`] on all control plane nodes of a cluster, whose API then stays down.
    StrandControlPlane(usize),
    /// The operator loses or regains its connection to the endpoint of a cluster that keeps running.
    TogglePartition(usize),
    /// A user cordons or uncordons a Node.
    ToggleCordon(usize),
    /// A PodDisruptionBudget starts or stops blocking the eviction of a Node's Pods.
    ToggleBudget(usize),
    /// A user writes a new token, which the workload cluster already accepts, to the join token Secret.
    ChangeToken(usize),
    /// The Secret with the join token is deleted.
    LoseToken(usize),
    /// The copies of the join token Secret are deleted.
    LoseCopies(usize),
    /// A user deletes one NixosConfiguration, or all of them.
    DeleteConfigurations(Option<usize>),
    /// The CRD of NixosConfigurations is deleted, so that the cluster cannot replace the deleted objects with copies.
    /// It is back once they are gone.
    DeleteDefinition,
    /// A user deletes the kubeconfig Secret of a cluster.
    DeleteKubeconfig(usize),
    /// A user deletes the Node of a worker, whose kubelet registers only when it starts.
    DeleteNode(usize),
    /// A user deletes all MachineOperations.
    DeleteOperations,
    /// A user asks a machine to remove a member of its etcd.
    RequestRemoval(usize, usize),
    /// The management cluster is restored from a backup, without any status.
    Restore {
        /// Whether the restored objects keep their owner references, which are now dangling.
        with_owners: bool,
    },
    DeleteCluster(usize),
    Upkeep(usize, Upkeep),
    /// A user approves the removals, taints and deletions that wait for that.
    ApproveLosses,
    /// All clusters get failure domains.
    UseRacks,
    /// All clusters get the settings that `nico init` writes.
    UseDefaults,
    /// The workers with even numbers become a group that goes first, with a budget of 1 if this is set.
    UseCanaries(bool),
    /// A user declares a `NoExecute` taint for all machines.
    TaintAll,
    /// A user declares or removes a label for the Node of a machine.
    ToggleNodeLabel(usize),
    /// A user overwrites the labels of a Node by hand, and adds one.
    EditNode(usize),
    /// A user declares or removes a `NoExecute` taint.
    ToggleTaint(usize),
    /// All machines get power control, and all clusters remediation.
    UseRemediation,
    DropRemediation(usize),
    Plug(usize, PlugEvent),
    /// A host stops, while its plug stays on.
    Freeze(usize),
    RunNicoOn(usize),
    /// Tang, with which all hosts unlock their disks from now on, is up or down.
    Tang(bool),
    Stop(usize),
    Start(usize),
    CancelStop(usize),
    /// A user requests a reboot or a maintenance, with a drain.
    Drain(usize, OperationType),
}

/// The control plane or the data plane (the workers) of a cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Plane {
    Control,
    Data,
}

/// The machines that a plane selects.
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
    /// Whether the event is too frequent and uninformative to be logged.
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

/// The effect of a commit. The number selects the machine on which the commit fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Quality {
    Good,
    /// A good commit with the next minor version of Kubernetes.
    Upgrade,
    DoesNotEvaluate(usize),
    /// The activation fails before Kubernetes starts.
    DoesNotActivate(usize),
    /// An unrelated unit fails the activation after a new control plane node has become a voter.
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
    /// A DaemonSet's Pod, which only the comparison with the baseline covers.
    Daemon,
    /// The volumes of Pods, which no health check covers.
    Mounts,
    /// An application, which only a gate covers.
    Workload,
}

impl Quality {
    /// Returns this quality with its machine number reduced modulo `machines`.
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

/// The events that matter most with the settings of `nico init`.
pub(crate) fn any_everyday_event() -> impl Strategy<Value = Event> {
    let which = 0..16_usize;
    let breaks = |after| Quality::Breaks {
        component: Component::Kubelet,
        machine: None,
        after,
    };
    let quality = prop_oneof![
        4 => Just(Quality::Good),
        1 => which.clone().prop_map(Quality::DoesNotActivate),
        1 => (0..=LATEST_BREAK).prop_map(breaks),
        2 => (60..150_i64).prop_map(breaks),
    ];
    let files = prop::sample::select(&[
        ChangedFiles::Ignored,
        ChangedFiles::Other,
        ChangedFiles::Nix,
    ]);
    let part = prop_oneof![2 => Just(Part::Motd), 1 => Just(Part::Units), 1 => Just(Part::Kernel)];
    prop_oneof![
        12 => (1..10_usize, 5..25_i64).prop_map(|(rounds, seconds)| Event::Run { rounds, seconds }),
        8 => (which.clone(), files).prop_map(|(cluster, files)| Event::PushUnrelated(cluster, files)),
        1 => which.clone().prop_map(Event::Retry),
        1 => Just(Event::ToggleSlowEvaluation),
        6 => (which.clone(), part, quality).prop_map(|(cluster, part, quality)| Event::Change(cluster, part, quality)),
        1 => prop_oneof![Just(Event::TaintAll), which.clone().prop_map(Event::ToggleTaint)],
        1 => prop_oneof![which.clone().prop_map(Event::ToggleNodeLabel), which.prop_map(Event::EditNode)],
    ]
}

/// The events that concern power control.
pub(crate) fn any_power_event() -> impl Strategy<Value = Event> {
    let which = 0..16_usize;
    let plug = prop_oneof![
        4 => Just(PlugEvent::LoseRequests),
        1 => Just(PlugEvent::ToggleSilence),
        2 => any::<bool>().prop_map(PlugEvent::Bypass),
        2 => which.clone().prop_map(PlugEvent::Swap),
        1 => Just(PlugEvent::ToggleSpec),
    ];
    let drain = prop::sample::select(&[
        OperationType::Reboot,
        OperationType::Maintenance,
        OperationType::PowerCycle,
    ]);
    prop_oneof![
        20 => (2..20_usize, 5..25_i64).prop_map(|(rounds, seconds)| Event::Run { rounds, seconds }),
        12 => (which.clone(), plug).prop_map(|(host, event)| Event::Plug(host, event)),
        6 => which.clone().prop_map(Event::Freeze),
        4 => (which.clone(), drain).prop_map(|(host, type_)| Event::Drain(host, type_)),
        2 => prop_oneof![which.clone().prop_map(Event::Stop), which.clone().prop_map(Event::Start), which.clone().prop_map(Event::CancelStop)],
        1 => prop_oneof![which.clone().prop_map(Event::Strand), which.prop_map(Event::DropRemediation)],
    ]
}

pub(crate) fn any_event() -> impl Strategy<Value = Event> {
    let which = 0..16_usize;
    let component = prop_oneof![2 => Just(Component::Kubelet), 2 => Just(Component::ApiServer), 1 => Just(Component::Daemon), 1 => Just(Component::Mounts)];
    let after = prop_oneof![Just(0), 1..=LATEST_BREAK];
    let breaks = (component, prop::option::weighted(0.3, which.clone()), after);
    let quality = prop_oneof![
        4 => Just(Quality::Good),
        1 => Just(Quality::Upgrade),
        1 => which.clone().prop_map(Quality::DoesNotEvaluate),
        1 => which.clone().prop_map(Quality::DoesNotActivate),
        2 => which.clone().prop_map(Quality::FailsAfterJoining),
        6 => breaks.prop_map(|(component, machine, after)| Quality::Breaks { component, machine, after }),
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
        3 => Just(Event::FailOperation),
        3 => which.clone().prop_map(Event::Crash),
        3 => which.clone().prop_map(Event::Conflict),
        2 => which.clone().prop_map(Event::PowerOff),
        3 => which.clone().prop_map(Event::PowerOn),
        2 => which.clone().prop_map(Event::ToggleSsh),
        2 => which.clone().prop_map(Event::FlipNodeReady),
        5 => (which.clone(), quality).prop_map(|(cluster, quality)| Event::Push(cluster, quality)),
        1 => which.clone().prop_map(|number| match number {
            0..6 => Event::Revert(number),
            _ => Event::RollBack(number, number >= 12),
        }),
        1 => which.clone().prop_map(Event::TogglePause),
        1 => Just(Event::ToggleGit),
        1 => (which.clone(), 0..5_usize).prop_map(|(cluster, workers)| Event::Scale(cluster, workers)),
        1 => select.prop_map(|(cluster, plane, choice)| Event::Select(cluster, plane, choice)),
        1 => which.clone().prop_map(Event::ToggleLabel),
        1 => which.clone().prop_map(Event::ToggleMachine),
        1 => which.clone().prop_map(Event::Reinstall),
        3 => which.clone().prop_map(Event::Drift),
        1 => which.clone().prop_map(Event::RenewMachineId),
        2 => which.clone().prop_map(Event::Rename),
        1 => prop_oneof![
            which.clone().prop_map(Event::Strand),
            which.clone().prop_map(Event::StrandControlPlane),
        ],
        1 => which.clone().prop_map(Event::TogglePartition),
        1 => which.clone().prop_map(Event::ToggleCordon),
        1 => which.clone().prop_map(Event::ToggleBudget),
        1 => which.clone().prop_map(Event::ChangeToken),
        1 => which.clone().prop_map(Event::LoseToken),
        1 => which.clone().prop_map(Event::LoseCopies),
        1 => any::<bool>().prop_map(|with_owners| Event::Restore { with_owners }),
        2 => prop::option::of(which.clone()).prop_map(Event::DeleteConfigurations),
        1 => Just(Event::DeleteDefinition),
        1 => which.clone().prop_map(Event::DeleteKubeconfig),
        1 => which.clone().prop_map(Event::DeleteNode),
        1 => Just(Event::DeleteOperations),
        1 => (which.clone(), which.clone()).prop_map(|(machine, member)| Event::RequestRemoval(machine, member)),
        1 => which.prop_map(Event::DeleteCluster),
    ]
}
