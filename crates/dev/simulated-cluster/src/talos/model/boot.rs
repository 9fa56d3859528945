//! Power, the choice of the boot slot, and the start of the API and of the kubelet.

use std::sync::Arc;

use nico_talos_api::messages::MachineStage;

use super::configuration::{COMPONENTS, Configuration};
use super::images::{Store, System};
use super::machine::{Api, Boot, Happening, Power, Process, Step, SystemDisk, Trust};
use super::record::{Defect, Point};
use super::validation;
use super::world::World;

/// The steps that the kubelet and a static Pod need to start.
pub(super) const START: u8 = 2;

impl World {
    /// Lets all machines do at once what they can do by themselves.
    pub(crate) fn run_until_still(&mut self) {
        while self.tick() {}
    }

    /// Makes a cluster of the machines; the first is a control plane, and is bootstrapped.
    pub(crate) fn form(&mut self, configurations: &[Arc<Configuration>]) {
        for (index, configuration) in configurations.iter().enumerate() {
            self.preinstall(index, configuration.clone());
        }
        self.run_until_still();
        if self.bootstrap(0, false, true).is_ok() {
            self.settle();
            self.run_until_still();
        }
    }

    /// Puts Talos and a configuration on the disk of a machine, and starts it anew.
    pub(crate) fn preinstall(&mut self, index: usize, configuration: Arc<Configuration>) {
        let machine = &mut self.machines[index];
        let system = System {
            arguments: machine.extra_kernel_arguments(&configuration),
            ..machine.system.clone()
        };
        machine.disk = SystemDisk {
            device: Some("sda"),
            slots: [Some(system), None],
            configuration: Some(configuration),
            ..SystemDisk::default()
        };
        self.go_down(index, Power::Kexec);
    }

    /// Gives a machine an empty disk, and starts it from its boot media.
    pub(crate) fn replace_disk(&mut self, index: usize) {
        self.machines[index].disk = SystemDisk::default();
        self.go_down(index, Power::Cycle);
    }

    pub(crate) fn power_off(&mut self, index: usize) {
        self.go_down(index, Power::Off);
    }

    pub(crate) fn power_on(&mut self, index: usize) {
        let machine = &mut self.machines[index];
        if machine.power == Power::Off {
            machine.power = Power::Cycle;
        }
    }

    pub(crate) fn cure(&mut self, index: usize, defect: &Defect) {
        let machine = &mut self.machines[index];
        machine.defects.retain(|(it, _)| it != defect);
        if *defect == Defect::IllAfterUpgrade {
            let slots = machine.disk.slots.iter_mut().flatten();
            for system in slots.chain([&mut machine.system]) {
                system.ill = false;
            }
        }
    }

    pub(super) fn go_down(&mut self, index: usize, power: Power) {
        let machine = &mut self.machines[index];
        (machine.boot, machine.power) = (None, power);
        let images = &mut machine.disk.images;
        images.retain(|(store, _)| *store != Store::System);
    }

    /// Boots a machine that is down, if nothing keeps it there.
    pub(super) fn power_up(&mut self, index: usize) -> bool {
        let machine = &mut self.machines[index];
        if machine.boot.is_some() || machine.power == Power::Off {
            return false;
        }
        let system = machine.disk.slots[machine.disk.default].as_ref();
        let is_new = system.is_some_and(|system| system.serial > 0);
        // No installer checks this, and the firmware starts nothing else.
        if machine.has_secure_boot && system.is_some_and(|system| !system.is_signed) {
            return false;
        }
        if machine.is_held(&Point::Down)
            || machine.has(&Defect::NeverReturns)
            || is_new && machine.power == Power::Cycle && machine.has(&Defect::NoColdBoot)
        {
            return false;
        }
        let mut boot = Boot {
            stage: MachineStage::Booting,
            ..Boot::default()
        };
        let mut slot = machine.disk.default;
        if std::mem::take(&mut machine.disk.untried) {
            if machine.disk.slots[1 - slot].is_some() && machine.suffers(&Defect::FallsBack) {
                slot = 1 - slot;
                machine.disk.default = slot;
                boot.log.push("reverted a failed upgrade".to_owned());
            } else {
                let ill = machine.suffers(&Defect::IllAfterUpgrade);
                if let Some(system) = &mut machine.disk.slots[slot] {
                    system.ill = ill;
                }
            }
        }
        let installed = machine.disk.slots[slot].as_ref();
        machine.system = installed.unwrap_or(&machine.media).clone();
        boot.log
            .push(format!("Talos {}", machine.system.version.tag()));
        machine.reboots += usize::from(!machine.boot_id.is_empty());
        machine.boot = Some(boot);
        self.machines[index].boot_id = self.uuid();
        self.initialize(index);
        true
    }

    /// Loads the configuration (`controllers/config/acquire.go`). One from the disk is not written
    /// back, so that there is no resource `persistent` until the next apply.
    fn initialize(&mut self, index: usize) {
        let machine = &mut self.machines[index];
        let Some(configuration) = machine.disk.configuration.clone() else {
            self.begin(index, "initialize", "", vec![Step::AwaitConfiguration]);
            return;
        };
        if let Some(image) = machine.disk.staged_upgrade.take() {
            let steps = vec![Step::Upgrade(image), Step::End(Power::Kexec)];
            self.begin(index, "install", "", steps);
        } else if let Err(why) = validation::validate(&configuration, machine.system.version) {
            // An older Talos that cannot read it tries for ever, without any API.
            machine.log(format!("failed to load config from STATE: {why}"));
        } else {
            self.activate(index, &configuration);
            self.begin_boot(index);
        }
    }

    pub(super) fn begin_boot(&mut self, index: usize) {
        let steps = vec![
            Step::Pass(Point::Booting),
            Step::StartServices,
            Step::AwaitServices,
        ];
        self.begin(index, "boot", "", steps);
        if let Some(boot) = &mut self.machines[index].boot {
            boot.wants_api = true;
        }
        self.serve_api(index);
    }

    /// Starts apid, or gives it the certificates of a changed configuration.
    pub(super) fn serve_api(&mut self, index: usize) -> bool {
        let machine = &self.machines[index];
        let Some(boot) = machine.boot.as_ref().filter(|boot| boot.wants_api) else {
            return false;
        };
        let configuration = boot.active.as_ref();
        let trust = configuration.and_then(|configuration| self.trust(index, configuration));
        if configuration.is_some() && trust.is_none() {
            let boot = self.machines[index].boot.as_mut();
            return boot.and_then(|boot| boot.api.take()).is_some();
        }
        let serial = match &boot.api {
            Some(api) if api.trust == trust => return false,
            // New certificates break no connection.
            Some(api) if api.trust.is_some() => api.serial,
            _ => self.id(),
        };
        if let Some(boot) = &mut self.machines[index].boot {
            boot.api = Some(Api { serial, trust });
        }
        true
    }

    /// A worker has no key of the CA: at each boot it needs the trustd of a control plane.
    fn trust(&self, index: usize, configuration: &Configuration) -> Option<Trust> {
        let machine = &self.machines[index];
        let own = configuration.authority();
        let mut accepted = configuration.accepted_authorities();
        accepted.push(own.certificate.clone());
        let issuer = if own.key.is_empty() {
            let known = machine.api().and_then(|api| api.trust.as_ref());
            let peers = self.machines.iter().filter(|peer| peer.api().is_some());
            let peers = peers.filter_map(|peer| peer.active()).filter(|peer| {
                peer.is_control_plane() && peer.machine_token() == configuration.machine_token()
            });
            let known = known.map(|trust| trust.issuer.clone()).into_iter();
            known
                .chain(peers.map(|peer| peer.authority()))
                .chain(self.other_authorities.iter().cloned())
                .find(|issuer| accepted.contains(&issuer.certificate))?
        } else {
            own
        };
        let mut names = configuration.certificate_names();
        names.extend([machine.address.to_string(), machine.hostname().0]);
        Some(Trust {
            issuer,
            accepted,
            names,
        })
    }

    pub(super) fn start_services(&mut self, index: usize) {
        let machine = &mut self.machines[index];
        let talos = machine.system.version;
        let Some(boot) = &mut machine.boot else {
            return;
        };
        let Some(configuration) = boot.active.clone() else {
            return;
        };
        let process = |image| Process {
            image,
            revision: 1,
            starting: START,
        };
        boot.control_plane = configuration.is_control_plane();
        (boot.cri, boot.etcd) = (true, boot.control_plane);
        boot.kubelet = Some(process(configuration.kubelet_image(talos)));
        if boot.control_plane {
            let image = |component| configuration.component_image(component, talos);
            boot.static_pods = COMPONENTS.iter().map(image).map(process).collect();
        }
        self.publish(index, "", Happening::Service("cri", true));
    }

    /// Brings the kubelet and the static Pods one step nearer to running, if their images are to
    /// be had.
    pub(super) fn start_processes(&mut self, index: usize) -> bool {
        let machine = &mut self.machines[index];
        let Some(mut boot) = machine.boot.take() else {
            return false;
        };
        let was_starting = boot.kubelet.as_ref().is_some_and(|it| it.starting > 0);
        let mut moved = false;
        for process in boot.kubelet.iter_mut().chain(&mut boot.static_pods) {
            let mut images = machine.disk.images.iter();
            if process.starting > 0
                && (machine.missing(&process.image).is_none()
                    || images.any(|(_, image)| *image == process.image))
            {
                process.starting -= 1;
                moved = true;
            }
        }
        let started = was_starting && boot.kubelet.as_ref().is_some_and(|it| it.starting == 0);
        machine.boot = Some(boot);
        if started {
            self.publish(index, "", Happening::Service("kubelet", true));
        }
        moved
    }
}
