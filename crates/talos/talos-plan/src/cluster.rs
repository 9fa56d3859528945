//! One owned snapshot of a cluster: the repository, the machines and the Nodes side by side.

use std::collections::BTreeMap;

use nico_drain::DrainedPod;
use nico_etcd::{Alarm, MemberId, Report};
use nico_talos_config::{Component, Edit, Effect, Installer, Role, Version};

use crate::note::Note;

/// The id of the schematic without extensions.
const PLAIN_SCHEMATIC: &str = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba";

/// Everything that the decisions look at.
#[derive(Clone, Debug)]
pub struct Cluster {
    /// Its name in the repository.
    pub name: String,
    /// The repository's version of Talos.
    pub talos: Version,
    /// The repository's version of Kubernetes.
    pub kubernetes: Version,
    /// The nodes of the repository, in its order.
    pub nodes: Vec<Node>,
    /// Nodes of Kubernetes that the repository does not have.
    pub undeclared: Vec<NodeObject>,
    /// Why the Kubernetes API does not answer; then there are no Node objects.
    pub api_error: Option<String>,
    /// The objects of Flux that are not ready; `None` when they were not read.
    pub unready_flux: Option<Vec<String>>,
}

/// A node of the repository.
#[derive(Clone, Debug)]
pub struct Node {
    /// Its name in the repository.
    pub name: String,
    /// Its role in the repository.
    pub role: Role,
    /// The image that it is to run.
    pub installer: Installer,
    /// The Talos of that image.
    pub version: Version,
    /// The extensions of that image, where the repository spells them out.
    pub extensions: Option<Vec<String>>,
    /// What no other node may have, such as `MAC address 02:00:00:00:00:01`.
    pub identifiers: Vec<String>,
    /// What answers at its address.
    pub machine: Machine,
    /// Its Node in Kubernetes.
    pub object: Option<NodeObject>,
}

/// What answers at an address.
#[derive(Clone, Debug)]
pub enum Machine {
    /// A node of this cluster.
    Configured(Box<Host>),
    /// Talos without a configuration.
    Maintenance {
        /// The disk that an installation overwrites, in words, or why the repository's node is not
        /// this machine.
        disk: Result<String, String>,
    },
    /// A node with other secrets.
    Foreign,
    /// Nothing, for this reason.
    Off(String),
}

/// A configured node, as its Talos API describes it.
#[derive(Clone, Debug)]
pub struct Host {
    /// Its host name, under which etcd knows it.
    pub hostname: String,
    /// Its role.
    pub role: Role,
    /// The Talos that runs.
    pub version: Version,
    /// The schematic of the image that runs, if that is from an image factory.
    pub schematic: Option<String>,
    /// The names of the extensions that run.
    pub extensions: Vec<String>,
    /// Manufacturer and product.
    pub hardware: String,
    /// The platform, such as `metal`; empty if it is not known.
    pub platform: String,
    /// Whether it has booted with SecureBoot; `None` if it does not tell.
    pub secure_boot: Option<bool>,
    /// Whether its kernel arguments are part of its image, as they are unless it boots with GRUB.
    pub boots_uki: bool,
    /// Changes with each boot. `None` without the role `os:admin`.
    pub boot_id: Option<String>,
    /// Talos' stage: `booting`, `running`, `rebooting`, …
    pub stage: String,
    /// Why Talos does not call it ready; empty when it does.
    pub unmet: Vec<String>,
    /// Its etcd.
    pub etcd: Etcd,
    /// The versions of Kubernetes that it is configured for.
    pub components: BTreeMap<Component, Version>,
    /// Its configuration beside the repository's; `None` without the role `os:admin`.
    pub drift: Option<Drift>,
}

/// The etcd of one node.
#[derive(Clone, Debug)]
pub enum Etcd {
    /// A worker has none.
    Absent,
    /// It has no data, and waits to join or to be bootstrapped.
    Preparing,
    /// It does not answer, for this reason.
    Silent(String),
    /// It answers for itself.
    Answers(EtcdView),
}

/// The cluster as one member of etcd sees it.
#[derive(Clone, Debug)]
pub struct EtcdView {
    /// The id of this member.
    pub id: u64,
    /// The id of the leader; 0 for none.
    pub leader: u64,
    /// The Raft term.
    pub term: u64,
    /// The last entry that it has applied.
    pub applied_index: u64,
    /// All members.
    pub members: Vec<Member>,
    /// The alarms of all members: their id, and `NOSPACE` or `CORRUPT`.
    pub alarms: Vec<(u64, String)>,
}

impl EtcdView {
    /// This view in the form that the shared health rule takes.
    pub(crate) fn report(&self) -> Report {
        let members = self.members.iter().map(|member| nico_etcd::Member {
            id: MemberId(member.id),
            name: member.hostname.clone(),
            peer_urls: Vec::new(),
            is_learner: member.is_learner,
        });
        let alarms = self.alarms.iter().map(|(member, name)| Alarm {
            member: MemberId(*member),
            name: name.clone(),
        });
        Report {
            space: nico_etcd::Space::default(),
            id: MemberId(self.id),
            leader: (self.leader != 0).then_some(MemberId(self.leader)),
            term: self.term,
            applied_index: self.applied_index,
            members: members.collect(),
            alarms: alarms.collect(),
        }
    }
}

/// A member of etcd.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Member {
    /// Its id.
    pub id: u64,
    /// The host name of its node; empty until it has started.
    pub hostname: String,
    /// Whether it does not vote yet.
    pub is_learner: bool,
}

/// The configuration of a node beside the repository's, with the versions of Kubernetes left as they are.
#[derive(Clone, Debug, Default)]
pub struct Drift {
    /// Everything that `apply` would change in the active configuration; empty if nothing is due.
    pub edits: Vec<Edit>,
    /// Whether links move between `machine.network.interfaces` and link documents.
    pub changes_link_form: bool,
    /// What the edits do to its network beyond what they say, one sentence each.
    pub network_notes: Vec<String>,
    /// The names of the kernel arguments in its active configuration.
    pub kernel_arguments: Vec<String>,
    /// The configuration of the next boot, where that is not the active one.
    pub next_boot: Option<NextBoot>,
    /// The host name that the repository would give it, if that is another one.
    pub new_hostname: Option<String>,
    /// Whether its dry run says that the change needs a reboot.
    pub needs_reboot: bool,
    /// Why the repository's configuration is not valid for it.
    pub errors: Vec<String>,
    /// Documents that only a newer Talos knows. With any, nothing can be applied.
    pub postponed: Vec<String>,
    /// Flags, feature gates and admission plugins that the repository's Kubernetes no longer has.
    pub removed: Vec<String>,
}

/// A configuration that waits for a boot: a staged one, or the one from before a change in try mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NextBoot {
    /// That of the repository.
    Wanted,
    /// Another one.
    Other,
}

/// A Node of Kubernetes.
#[derive(Clone, Debug, Default)]
pub struct NodeObject {
    /// Its name.
    pub name: String,
    /// Its condition `Ready`.
    pub is_ready: bool,
    /// Whether it is cordoned, by anybody.
    pub is_unschedulable: bool,
    /// The boot in which its kubelet last reported.
    pub boot_id: String,
    /// The versions of its kubelet, and of those static Pods that are ready with their latest configuration.
    pub components: BTreeMap<Component, Version>,
    /// Our work on it.
    pub note: Option<Note>,
    /// The Pods that a drain has to move; read only while there is a note.
    pub pods: Vec<DrainedPod>,
}

/// The components that run as static Pods, in the order of an upgrade.
pub const STATIC_PODS: [Component; 3] = [
    Component::ApiServer,
    Component::ControllerManager,
    Component::Scheduler,
];

impl Cluster {
    /// The node of that name.
    pub fn node(&self, name: &str) -> Option<&Node> {
        self.nodes.iter().find(|node| node.name == name)
    }

    /// The control planes of the repository.
    pub fn control_planes(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| node.is_control_plane())
    }

    /// The members of etcd, as the first control plane that answers lists them.
    pub fn members(&self) -> &[Member] {
        let view = self.control_planes().find_map(Node::etcd);
        view.map_or(&[], |view| &view.members)
    }

    /// Whether a node is drained before its reboot. The only control plane takes Kubernetes down
    /// with it, so its Pods have nowhere to go.
    pub(crate) fn drains(&self, node: &Node) -> bool {
        !node.is_control_plane() || self.control_planes().count() > 1
    }

    /// Whether every control plane answers, and none has data of etcd.
    pub(crate) fn has_no_etcd(&self) -> bool {
        self.control_planes().all(|node| match &node.machine {
            Machine::Configured(host) => matches!(host.etcd, Etcd::Preparing),
            Machine::Maintenance { .. } => true,
            Machine::Foreign | Machine::Off(_) => false,
        })
    }

    /// The versions of Kubernetes that the nodes are configured for.
    pub fn kubernetes_versions(&self) -> impl Iterator<Item = Version> {
        let hosts = self.nodes.iter().filter_map(Node::host);
        hosts.flat_map(|host| host.components.values().copied())
    }

    /// The extensions of a node's new image: from the repository, or from a node that runs it.
    pub(crate) fn extensions_of<'a>(&'a self, node: &'a Node) -> Option<&'a [String]> {
        let schematic = node.schematic();
        if schematic == Some(PLAIN_SCHEMATIC) {
            return Some(&[]);
        }
        let mut hosts = self.nodes.iter().filter_map(Node::host);
        let running = hosts.find(|host| Some(host.schematic()) == schematic);
        let running = running.map(|host| host.extensions.as_slice());
        running.or(node.extensions.as_deref())
    }
}

impl Node {
    /// Whether the repository makes it a control plane.
    pub fn is_control_plane(&self) -> bool {
        self.role == Role::ControlPlane
    }

    /// The machine, if it is one of this cluster and answers.
    pub fn host(&self) -> Option<&Host> {
        match &self.machine {
            Machine::Configured(host) => Some(host),
            _ => None,
        }
    }

    /// Whether nothing answers at its address.
    pub fn is_off(&self) -> bool {
        matches!(self.machine, Machine::Off(_))
    }

    /// Its etcd, if that answers.
    pub fn etcd(&self) -> Option<&EtcdView> {
        match &self.host()?.etcd {
            Etcd::Answers(view) => Some(view),
            _ => None,
        }
    }

    /// Whether it leads etcd.
    pub fn is_leader(&self) -> bool {
        self.etcd().is_some_and(|view| view.leader == view.id)
    }

    /// Whether it is this member of etcd.
    pub fn is(&self, member: &Member) -> bool {
        let hostname = self.host().map_or(&self.name, |host| &host.hostname);
        match self.etcd() {
            Some(view) => view.id == member.id,
            None => is_same_host(hostname, &member.hostname),
        }
    }

    /// Our work on it.
    pub fn note(&self) -> Option<&Note> {
        self.object.as_ref()?.note.as_ref()
    }

    /// Its configuration beside the repository's.
    pub fn drift(&self) -> Option<&Drift> {
        self.host()?.drift.as_ref()
    }

    /// The schematic that it is to run; `None` for an image of one's own.
    pub fn schematic(&self) -> Option<&str> {
        schematic_of(&self.installer)
    }

    /// Whether it runs the image of the repository.
    pub(crate) fn is_upgraded(&self) -> bool {
        self.host().is_some_and(|host| host.runs(&self.installer))
    }

    /// Whether it has booted since its note was written.
    pub(crate) fn has_rebooted(&self) -> bool {
        let both = self.host().zip(self.note());
        both.is_some_and(|(host, note)| host.has_rebooted_since(note))
    }

    /// Whether a noted installation or reboot may still lie ahead of it.
    pub(crate) fn awaits_reboot(&self) -> bool {
        let Some(note) = self.note().filter(|note| note.is_committed()) else {
            return false;
        };
        match &self.machine {
            Machine::Configured(host) => !host.has_rebooted_since(note),
            Machine::Off(_) => true,
            Machine::Maintenance { .. } | Machine::Foreign => false,
        }
    }
}

impl Host {
    /// The schematic that runs. Sidero's own installer has none, and no extensions.
    pub fn schematic(&self) -> &str {
        self.schematic.as_deref().unwrap_or(PLAIN_SCHEMATIC)
    }

    /// Whether it runs the system of that installer.
    pub fn runs(&self, installer: &Installer) -> bool {
        installer.version() == Some(self.version)
            && schematic_of(installer).is_none_or(|id| id == self.schematic())
    }

    /// Whether it has booted since the note was written.
    pub fn has_rebooted_since(&self, note: &Note) -> bool {
        self.boot_id.as_ref().is_some_and(|id| *id != note.boot_id)
    }

    /// Whether a sequence runs that ends this boot.
    pub fn is_going_down(&self) -> bool {
        !matches!(self.stage.as_str(), "running" | "booting")
    }

    /// Whether it installs without rebooting, by the LifecycleService.
    pub fn has_lifecycle_service(&self) -> bool {
        (self.version.major, self.version.minor) >= (1, 13)
    }
}

impl Drift {
    /// Whether the repository's configuration waits for the next boot.
    pub fn is_staged(&self) -> bool {
        self.next_boot == Some(NextBoot::Wanted)
    }

    /// Whether a difference has this effect.
    pub fn has(&self, effect: Effect) -> bool {
        self.edits.iter().any(|it| it.difference.effect == effect)
    }
}

fn schematic_of(installer: &Installer) -> Option<&str> {
    let is_stock = || installer.repository().ends_with("/siderolabs/installer");
    let schematic = installer.schematic();
    schematic.or_else(|| is_stock().then_some(PLAIN_SCHEMATIC))
}

/// Whether two names are those of one host, with or without its domain.
pub fn is_same_host(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|name| name.split('.').next().unwrap_or(name));
    one.eq_ignore_ascii_case(other)
}
