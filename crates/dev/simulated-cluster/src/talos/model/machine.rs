//! One machine: what is on its disk, and what lasts for one boot.

use std::collections::{BTreeMap, VecDeque};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use nico_talos_api::messages::{ErrorCode, MachineStage, SequenceAction};

use super::configuration::{Authority, COMPONENTS, Configuration, items, text};
use super::images::{Store, System};
use super::record::{Defect, Point};

/// A machine.
pub(crate) struct Machine {
    pub name: String,
    pub address: Ipv4Addr,
    /// What it boots when nothing is installed.
    pub media: System,
    /// What runs, or ran last.
    pub system: System,
    pub disk: SystemDisk,
    /// Its firmware boots only signed systems.
    pub has_secure_boot: bool,
    /// It boots with GRUB, which can have kernel arguments that are not in the image.
    pub has_grub: bool,
    /// None while it is down.
    pub boot: Option<Boot>,
    pub power: Power,
    pub boot_id: String,
    pub reboots: usize,
    pub installations: Vec<String>,
    pub has_way_back: bool,
    pub pulled: Vec<String>,
    /// Each with whether it is gone once it has struck.
    pub defects: Vec<(Defect, bool)>,
    /// The places at which it is held, each with whether it has come there.
    pub holds: Vec<(Point, bool)>,
    /// What its Node says.
    pub reported: Option<NodeReport>,
    pub unschedulable: bool,
    /// The Pods on its Node that a drain would evict, when it was last looked.
    pub evictable: Vec<String>,
}

/// What outlasts a boot.
#[derive(Default)]
pub(crate) struct SystemDisk {
    /// The device; none if nothing is installed.
    pub device: Option<&'static str>,
    pub slots: [Option<System>; 2],
    /// The slot that boots.
    pub default: usize,
    /// The default slot was written and has not booted yet.
    pub untried: bool,
    /// The image of an old upgrade with `stage`, in META.
    pub staged_upgrade: Option<String>,
    /// In STATE.
    pub configuration: Option<Arc<Configuration>>,
    /// The ids of cluster and member, in EPHEMERAL.
    pub etcd: Option<(u64, u64)>,
    /// A snapshot that was uploaded, in EPHEMERAL.
    pub snapshot: Option<Vec<u8>>,
    pub images: Vec<(Store, String)>,
}

/// Whether a machine that is down comes up by itself.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Power {
    Kexec,
    /// Through the firmware.
    Cycle,
    Off,
}

/// What is lost at a reboot.
#[derive(Default)]
pub(crate) struct Boot {
    pub stage: MachineStage,
    pub sequence: Option<Sequence>,
    /// apid is started; `api` follows as soon as there is a certificate.
    pub wants_api: bool,
    pub api: Option<Api>,
    pub active: Option<Arc<Configuration>>,
    /// The active configuration gives it no address, so nothing reaches it.
    pub is_cut_off: bool,
    /// When each unused image is removed.
    pub expiries: BTreeMap<String, Duration>,
    /// What was written to STATE during this boot.
    pub persistent: Option<Arc<Configuration>>,
    /// How often `active` and `persistent` were set.
    pub revisions: [u64; 2],
    /// When a tried configuration is taken back, and for which.
    pub revert: Option<(Duration, Arc<Configuration>)>,
    /// The role, which is fixed when the services start.
    pub control_plane: bool,
    pub cri: bool,
    /// The service is started, whatever becomes of it.
    pub etcd: bool,
    /// Why the service has failed before it ran; only another Bootstrap starts it again.
    pub etcd_failure: Option<&'static str>,
    pub kubelet: Option<Process>,
    /// In the order of `COMPONENTS`; empty on a worker.
    pub static_pods: Vec<Process>,
    pub drain: Drain,
    /// The runs of the installer by LifecycleService.
    pub installers: Vec<Installer>,
    pub events: Vec<Event>,
    /// No event reaches a client any more.
    pub mute: bool,
    pub log: Vec<String>,
    /// The status of the last MachineStatusEvent.
    pub announced: Option<Happening>,
    /// Content and version of the resources that were read.
    pub versions: BTreeMap<String, (String, u64)>,
}

/// The kubelet or a static Pod.
pub(crate) struct Process {
    pub image: String,
    /// Counts the changes of its settings, from 1 at each boot.
    pub revision: u64,
    /// The steps until it runs.
    pub starting: u8,
}

/// An API that listens.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Api {
    /// Differs for each start.
    pub serial: u64,
    /// None in maintenance mode.
    pub trust: Option<Trust>,
}

/// The certificates of an API.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Trust {
    pub issuer: Authority,
    /// The CAs of clients, as base64 of PEM.
    pub accepted: Vec<String>,
    pub names: Vec<String>,
}

/// The progress of Talos' own drain.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Drain {
    #[default]
    Idle,
    Until(Duration),
    Done,
}

/// A run of the installer.
pub(crate) struct Installer {
    pub image: String,
    pub output: Vec<String>,
    pub exit_code: Option<i32>,
}

/// The sequence that holds the lock.
pub(crate) struct Sequence {
    pub name: &'static str,
    pub actor: String,
    pub steps: VecDeque<Step>,
    /// The events that begin the first step are out.
    pub announced: bool,
}

/// A phase of a sequence.
#[derive(Clone)]
pub(crate) enum Step {
    Pass(Point),
    AwaitConfiguration,
    InstallFirst,
    StartServices,
    AwaitServices,
    Drain,
    LeaveEtcd,
    StopPods,
    StopServices,
    Upgrade(String),
    Wipe(Wipe),
    StopEverything,
    End(Power),
}

/// What a reset wipes.
#[derive(Clone, Copy, Default)]
pub(crate) struct Wipe {
    pub state: bool,
    pub ephemeral: bool,
    pub whole_disk: bool,
}

/// An event, with the id of the call that caused it.
pub(crate) struct Event {
    pub actor: String,
    pub at: Duration,
    pub happening: Happening,
}

/// The content of an event. `true` is START.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Happening {
    Sequence(&'static str, SequenceAction, Option<(ErrorCode, String)>),
    Phase(&'static str, bool),
    Task(&'static str, bool),
    Service(&'static str, bool),
    Status(MachineStage, Vec<(&'static str, String)>),
}

/// What a kubelet and Talos write about a Node.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct NodeReport {
    pub name: String,
    /// The status of the condition Ready, if there is a network.
    pub ready: &'static str,
    pub has_network: bool,
    pub boot_id: String,
    pub talos: String,
    pub kubelet: String,
    pub labels: Vec<(String, String)>,
    pub annotations: Vec<(String, String)>,
    pub tainted: bool,
    /// Those that run.
    pub pods: Vec<StaticPod>,
}

impl NodeReport {
    pub(crate) fn is_ready(&self) -> bool {
        self.ready == "True" && self.has_network
    }
}

/// A component of the control plane.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct StaticPod {
    pub component: &'static str,
    pub image: String,
    pub command: Vec<String>,
    /// The version of its settings.
    pub revision: u64,
    pub runs: bool,
}

impl Machine {
    pub(crate) fn new(name: String, address: Ipv4Addr, media: System) -> Self {
        Self {
            name,
            address,
            system: media.clone(),
            media,
            disk: SystemDisk::default(),
            has_secure_boot: false,
            has_grub: false,
            boot: None,
            power: Power::Kexec,
            boot_id: String::new(),
            reboots: 0,
            installations: Vec::new(),
            has_way_back: true,
            pulled: Vec::new(),
            defects: Vec::new(),
            holds: Vec::new(),
            reported: None,
            unschedulable: false,
            evictable: Vec::new(),
        }
    }

    pub(crate) fn api(&self) -> Option<&Api> {
        self.boot.as_ref()?.api.as_ref()
    }

    /// Whether its configuration has left it without its address.
    pub(crate) fn is_cut_off(&self) -> bool {
        self.boot.as_ref().is_some_and(|boot| boot.is_cut_off)
    }

    /// The kernel arguments that an installer adds to those of its image, if it is given them.
    pub(crate) fn extra_kernel_arguments(&self, configuration: &Configuration) -> Vec<String> {
        let install = &configuration.machine()["install"];
        let arguments = items(&install["extraKernelArgs"]).iter();
        let arguments = arguments.filter(|_| self.has_grub && install["grubUseUKICmdline"] != true);
        arguments.map(|it| text(it).to_owned()).collect()
    }

    pub(crate) fn active(&self) -> Option<&Arc<Configuration>> {
        self.boot.as_ref()?.active.as_ref()
    }

    /// Host name and domain. Without a name in the configuration, it is made of the address.
    pub(crate) fn hostname(&self) -> (String, String) {
        let configuration = self.active().or(self.disk.configuration.as_ref());
        let name = configuration.and_then(|it| it.hostname()).map_or_else(
            || format!("talos-{}", self.address).replace('.', "-"),
            str::to_owned,
        );
        let (host, domain) = name.split_once('.').unwrap_or((&name, ""));
        (host.to_owned(), domain.to_owned())
    }

    /// In the order of `COMPONENTS`; none on a worker.
    pub(crate) fn static_pods(&self) -> Vec<StaticPod> {
        let Some((boot, configuration)) = self.boot.as_ref().zip(self.active()) else {
            return Vec::new();
        };
        let pods = COMPONENTS.iter().zip(&boot.static_pods);
        pods.map(|(component, pod)| StaticPod {
            component: component.name,
            image: pod.image.clone(),
            command: configuration.component_command(component),
            revision: pod.revision,
            runs: pod.starting == 0,
        })
        .collect()
    }

    pub(crate) fn has(&self, defect: &Defect) -> bool {
        self.defects.iter().any(|(it, _)| it == defect)
    }

    /// As [`Self::has`], and uses up a defect that strikes once.
    pub(crate) fn suffers(&mut self, defect: &Defect) -> bool {
        let found = self.defects.iter().position(|(it, _)| it == defect);
        if let Some(index) = found.filter(|&index| self.defects[index].1) {
            self.defects.remove(index);
        }
        found.is_some()
    }

    /// The defect that keeps an image from being pulled.
    pub(crate) fn missing(&self, image: &str) -> Option<&Defect> {
        let mut defects = self.defects.iter().map(|(defect, _)| defect);
        defects.find(|defect| matches!(defect, Defect::ImageMissing(part) if image.contains(part)))
    }

    /// Whether it must stay at a place that it has come to.
    pub(crate) fn is_held(&mut self, point: &Point) -> bool {
        let mut held = false;
        for (_, reached) in self.holds.iter_mut().filter(|(it, _)| it == point) {
            (*reached, held) = (true, true);
        }
        held
    }

    /// Adds a line to the kernel's log.
    pub(crate) fn log(&mut self, line: impl Into<String>) {
        if let Some(boot) = &mut self.boot {
            boot.log.push(line.into());
        }
    }
}
