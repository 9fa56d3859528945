//! Pulls, the installer, and the two boot slots.

use std::time::Duration;

use tonic::Code;

use super::images::{Store, System};
use super::machine::Installer;
use super::record::{Defect, Point, Violation};
use super::refusal::Refusal;
use super::validation;
use super::world::World;

/// The earliest time after which Talos removes an unused image (`ImageGCGracePeriod`).
const IMAGE_LIFE: Duration = Duration::from_secs(3600);

impl World {
    /// Removes the unused images that are old enough (`controllers/cri/image_gc.go`), after they have
    /// aged by this much more.
    pub(crate) fn collect_images(&mut self, index: usize, age: Duration) {
        let machine = &mut self.machines[index];
        let Some(boot) = &mut machine.boot else {
            return;
        };
        machine.disk.images.retain(|(store, image)| {
            let is_used = boot.kubelet.as_ref().is_some_and(|it| it.image == *image);
            if *store == Store::CriKubernetes || is_used {
                return true;
            }
            let expiry = boot
                .expiries
                .entry(image.clone())
                .or_insert(self.now + IMAGE_LIFE);
            *expiry = expiry.saturating_sub(age);
            *expiry > self.now
        });
        boot.expiries.retain(|_, expiry| *expiry > self.now);
    }

    pub(crate) fn pull(&mut self, index: usize, store: Store, image: &str) -> Result<(), Refusal> {
        if store != Store::System && !self.boot(index)?.cri {
            let why = "error connecting to containerd: dial unix /run/containerd/containerd.sock";
            return Err(Refusal::new(Code::Unavailable, why));
        }
        self.collect_images(index, Duration::ZERO);
        let machine = &mut self.machines[index];
        let entry = (store, image.to_owned());
        if !machine.disk.images.contains(&entry) {
            let defect = machine.missing(image).cloned();
            if defect.is_some_and(|it| machine.suffers(&it)) || !self.registry.has(image) {
                let why = format!(
                    "error pulling image: failed to resolve reference {image:?}: {image}: not found"
                );
                return Err(Refusal::new(Code::NotFound, why));
            }
            machine.disk.images.push(entry);
        }
        machine.pulled.push(image.to_owned());
        self.collect_images(index, Duration::ZERO);
        Ok(())
    }

    /// The pull that the old upgrade and the first installation do by themselves.
    pub(super) fn pull_installer(&mut self, index: usize, image: &str) -> Result<System, String> {
        self.pull(index, Store::System, image)
            .map_err(|refusal| refusal.message)?;
        self.installer(image)
    }

    fn installer(&self, image: &str) -> Result<System, String> {
        let missing = || "exec: \"/bin/installer\": no such file or directory".to_owned();
        self.registry.installer(image).ok_or_else(missing)
    }

    /// `LifecycleService/Upgrade` (`internal/app/lifecycle`): it pulls nothing, asks neither etcd
    /// nor Kubernetes, and goes on when its client is gone. Returns the number of the run.
    pub(crate) fn start_installer(
        &mut self,
        index: usize,
        store: Store,
        image: &str,
    ) -> Result<usize, Refusal> {
        self.collect_images(index, Duration::ZERO);
        let disk = &self.machines[index].disk;
        let is_pulled = disk.images.contains(&(store, image.to_owned()));
        let installers = &mut self.boot(index)?.installers;
        if installers.iter().any(|run| run.exit_code.is_none()) {
            return Err(Refusal::precondition(
                "another installation/upgrade is already in progress",
            ));
        }
        if image.is_empty() {
            return Err(Refusal::invalid("installer image name is required"));
        }
        if !is_pulled {
            let why = format!(
                "upgrade failed: installer image {image:?} not found in containerd store: \
                 image {image:?}: not found"
            );
            return Err(Refusal::new(Code::Internal, why));
        }
        installers.push(Installer {
            image: image.to_owned(),
            output: vec!["running pre-flight checks\n".to_owned()],
            exit_code: None,
        });
        Ok(installers.len() - 1)
    }

    fn running_installer(&mut self, index: usize) -> Option<&mut Installer> {
        let last = self.machines[index].boot.as_mut()?.installers.last_mut();
        last.filter(|run| run.exit_code.is_none())
    }

    pub(super) fn run_installer(&mut self, index: usize) -> bool {
        let Some(image) = self.running_installer(index).map(|run| run.image.clone()) else {
            return false;
        };
        if self.machines[index].is_held(&Point::Installing) {
            return false;
        }
        let (line, exit_code) = match self.install(index, &image, false) {
            Ok(()) => (format!("installation of {image} complete\n"), 0),
            Err(why) => (format!("Error: {why}\n"), 1),
        };
        if let Some(run) = self.running_installer(index) {
            run.output.push(line);
            run.exit_code = Some(exit_code);
        }
        true
    }

    /// The installer in an upgrade. It takes the default slot for the one that runs, and writes the
    /// other: a second run before the reboot overwrites the running system. Only the old
    /// upgrade call passes the configured kernel arguments to it.
    pub(super) fn install(
        &mut self,
        index: usize,
        image: &str,
        gets_arguments: bool,
    ) -> Result<(), String> {
        let mut system = self.installer(image)?;
        let machine = &self.machines[index];
        if let Some(configuration) = machine.active() {
            validation::validate(configuration, system.version)
                .map_err(|why| format!("machine configuration is invalid: {why}"))?;
            if gets_arguments {
                system.arguments = machine.extra_kernel_arguments(configuration);
            }
        }
        (system.version.installs_over(machine.system.version))
            .map_err(|why| format!("pre-flight checks failed: {why}"))?;
        let slot = 1 - machine.disk.default;
        let is_running = |slot: &Option<System>| {
            slot.as_ref()
                .is_some_and(|it| it.serial == machine.system.serial)
        };
        let overwrites = is_running(&machine.disk.slots[slot]);
        let keeps = is_running(&machine.disk.slots[1 - slot]);
        self.write_slot(index, slot, image, system)?;
        let machine = &mut self.machines[index];
        (machine.has_way_back, machine.disk.untried) = (keeps, true);
        if overwrites {
            let node = machine.name.clone();
            self.violations
                .push(Violation::RunningSystemOverwritten { node });
        }
        Ok(())
    }

    /// The installation on an empty disk. If it fails, the configuration is lost with the reboot.
    pub(super) fn install_first(&mut self, index: usize) -> Result<(), String> {
        let machine = &self.machines[index];
        let configuration = machine.active().cloned().ok_or("no configuration")?;
        let device = validation::install_disk(&configuration, machine.address)?
            .ok_or("error opening the install disk: no such file or directory")?;
        let image = match configuration.install_image() {
            "" => {
                let schematic = machine.media.schematic.as_deref().unwrap_or_default();
                let tag = machine.media.version.tag();
                format!("factory.talos.dev/metal-installer/{schematic}:{tag}")
            }
            image => image.to_owned(),
        };
        let arguments = machine.extra_kernel_arguments(&configuration);
        let system = System {
            arguments,
            ..self.pull_installer(index, &image)?
        };
        validation::validate(&configuration, system.version)?;
        self.write_slot(index, 0, &image, system)?;
        let disk = &mut self.machines[index].disk;
        (disk.device, disk.configuration) = (Some(device), Some(configuration));
        Ok(())
    }

    fn write_slot(
        &mut self,
        index: usize,
        slot: usize,
        image: &str,
        system: System,
    ) -> Result<(), String> {
        let machine = &mut self.machines[index];
        if machine.suffers(&Defect::DiskFull) {
            return Err("failed to install bootloader: no space left on device".to_owned());
        }
        machine.installations.push(image.to_owned());
        let serial = machine.installations.len();
        machine.disk.slots[slot] = Some(System { serial, ..system });
        machine.disk.default = slot;
        machine.log(format!("installation of {image} complete"));
        Ok(())
    }

    /// Makes the other slot the default, whichever runs, and reboots.
    pub(crate) fn rollback(&mut self, index: usize) -> Result<(), Refusal> {
        let disk = &mut self.machines[index].disk;
        let other = 1 - disk.default;
        if disk.slots[other].is_none() {
            return Err(Refusal::plain("previous UKI not found"));
        }
        (disk.default, disk.untried) = (other, false);
        self.take_over_and_reboot(index);
        Ok(())
    }
}
