//! ApplyConfiguration in its modes.
//!
//! After machined's `v1alpha1_server.go`, and `internal/app/maintenance/server.go` up to 1.12.

use std::sync::Arc;
use std::time::Duration;

use nico_talos_api::messages::{ApplyConfiguration, ApplyMode};
use tonic::Code;

use super::boot::START;
use super::configuration::{COMPONENTS, Configuration};
use super::machine::{Happening, Process};
use super::refusal::Refusal;
use super::world::World;
use super::{network, validation};

const TRY_TIME: Duration = Duration::from_secs(60);

fn answer(mode: ApplyMode, mode_details: String) -> ApplyConfiguration {
    ApplyConfiguration {
        mode: mode.into(),
        mode_details,
        ..ApplyConfiguration::default()
    }
}

/// A unified diff of the texts. As on a real node, it shows secrets.
fn diff(old: Option<&Configuration>, new: &Configuration) -> String {
    if old.is_some_and(|old| old.documents == new.documents) {
        return "No changes.".to_owned();
    }
    let old = old.map_or("", |old| &old.text);
    let diff = similar::TextDiff::from_lines(old, new.text.as_str());
    diff.unified_diff().header("a", "b").to_string()
}

impl World {
    pub(crate) fn apply(
        &mut self,
        index: usize,
        data: &[u8],
        mode: ApplyMode,
        dry_run: bool,
        try_time: Option<Duration>,
    ) -> Result<ApplyConfiguration, Refusal> {
        let minor = self.machines[index].system.version.minor;
        let boot = self.boot(index)?;
        let active = boot.active.clone();
        // Before anything is looked at: a dry run or a refused apply, too, keeps what is being
        // tried until the next boot.
        if mode != ApplyMode::Try {
            boot.revert = None;
        }
        if active.is_none() && minor <= 12 {
            return self.apply_in_old_maintenance(index, data, mode, dry_run);
        }
        if mode == ApplyMode::Reboot && minor >= 14 {
            let why = "reboot mode is no longer supported";
            return Err(Refusal::new(Code::Unimplemented, why));
        }
        let new = Configuration::parse(data).map_err(Refusal::invalid)?;
        self.check(index, &new).map_err(Refusal::invalid)?;
        let hindrance = match &active {
            Some(active) if minor <= 13 => validation::needing_reboot(active, &new),
            _ => Vec::new(),
        };
        let why = format!(
            "this config change can't be applied in immediate mode\ndiff:\n{}",
            hindrance.join("\n")
        );
        let (mode, reason) = match mode {
            ApplyMode::Auto if hindrance.is_empty() => (ApplyMode::NoReboot, String::new()),
            ApplyMode::Auto => (ApplyMode::Reboot, format!(": {why}")),
            ApplyMode::Reboot if active.is_none() => (ApplyMode::NoReboot, String::new()),
            ApplyMode::NoReboot | ApplyMode::Try if !hindrance.is_empty() => {
                return Err(Refusal::invalid(why));
            }
            mode => (mode, String::new()),
        };
        let mut details = match mode {
            ApplyMode::Reboot => "Applied configuration with a reboot",
            ApplyMode::Staged => "Staged configuration to be applied after the next reboot",
            _ => "Applied configuration without a reboot",
        }
        .to_owned();
        if dry_run {
            let diff = diff(active.as_deref(), &new);
            let summary = format!(
                "Dry run summary:\n{details} (skipped in dry-run).\nConfig diff:\n\n{diff}"
            );
            return Ok(answer(mode, summary));
        }
        let new = Arc::new(new);
        if mode == ApplyMode::Try {
            let time = try_time.unwrap_or(TRY_TIME);
            details += &format!(
                "\nThe config is applied in 'try' mode and will be automatically reverted back \
                 in {time:?}"
            );
            // A second try goes back to the first, not to what is on the disk.
            let deadline = self.now.saturating_add(time);
            self.boot(index)?.revert = active.map(|active| (deadline, active));
        } else {
            self.persist(index, new.clone());
        }
        match mode {
            ApplyMode::Reboot => self.take_over_and_reboot(index),
            ApplyMode::Staged => {}
            _ => self.activate(index, &new),
        }
        Ok(answer(mode, details + &reason))
    }

    fn apply_in_old_maintenance(
        &mut self,
        index: usize,
        data: &[u8],
        mode: ApplyMode,
        dry_run: bool,
    ) -> Result<ApplyConfiguration, Refusal> {
        let refused = match mode {
            ApplyMode::NoReboot => Some("no-reboot"),
            ApplyMode::Staged => Some("staged"),
            ApplyMode::Auto | ApplyMode::Reboot | ApplyMode::Try => None,
        };
        if let Some(mode) = refused {
            let why =
                format!("apply configuration --mode='{mode}' is not supported in maintenance mode");
            return Err(Refusal::new(Code::Unimplemented, why));
        }
        let new = Configuration::parse(data)
            .map_err(|why| Refusal::plain(why).within("failed to parse config"))?;
        self.check(index, &new)
            .map_err(|why| Refusal::invalid(why).within("configuration validation failed"))?;
        let mut details = String::new();
        if dry_run {
            details += "Dry run summary:\n\
                        Node is running in maintenance mode and does not have a config yet.";
        } else {
            let new = Arc::new(new);
            self.persist(index, new.clone());
            self.activate(index, &new);
        }
        Ok(answer(ApplyMode::Reboot, details))
    }

    /// Whether a machine takes a configuration.
    pub(crate) fn check(&self, index: usize, configuration: &Configuration) -> Result<(), String> {
        let machine = &self.machines[index];
        if configuration.main().is_null() {
            return Err(
                "the applied machine configuration doesn't contain v1alpha1 config, did you mean \
                 to patch the machine config instead?"
                    .to_owned(),
            );
        }
        let empty = machine.disk.device.is_none().then_some(machine.address);
        validation::validate(configuration, machine.system.version)?;
        validation::validate_applied(configuration, machine.system.version, empty)
    }

    fn persist(&mut self, index: usize, configuration: Arc<Configuration>) {
        let machine = &mut self.machines[index];
        if machine.disk.device.is_some() {
            machine.disk.configuration = Some(configuration.clone());
        }
        if let Some(boot) = &mut machine.boot {
            boot.persistent = Some(configuration);
            boot.revisions[1] += 1;
        }
    }

    /// Makes a configuration the active one, and restarts what it changes.
    pub(super) fn activate(&mut self, index: usize, new: &Arc<Configuration>) {
        self.secrets.insert(new.shared_secrets());
        self.history.secrets = self.secrets.len();
        let machine = &mut self.machines[index];
        let talos = machine.system.version;
        let Some(boot) = &mut machine.boot else {
            return;
        };
        boot.revisions[0] += 1;
        boot.is_cut_off = !network::has_address(new, machine.address, &mut boot.log);
        let Some(old) = boot.active.replace(new.clone()) else {
            return;
        };
        let restart = |process: &mut Process, image| {
            (process.image, process.starting) = (image, START);
            process.revision += 1;
        };
        for (component, pod) in COMPONENTS.iter().zip(&mut boot.static_pods) {
            if old.component(component) != new.component(component) {
                restart(pod, new.component_image(component, talos));
            }
        }
        if let Some(kubelet) = &mut boot.kubelet
            && (old.kubelet() != new.kubelet() || old.hostname() != new.hostname())
        {
            restart(kubelet, new.kubelet_image(talos));
            self.publish(index, "", Happening::Service("kubelet", false));
        }
    }

    pub(super) fn revert_tried(&mut self, index: usize) -> bool {
        let now = self.now;
        let boot = self.machines[index].boot.as_mut();
        let due = boot.and_then(|boot| boot.revert.take_if(|(deadline, _)| *deadline <= now));
        let Some((_, configuration)) = due else {
            return false;
        };
        self.machines[index].log("rolling back the configuration");
        self.activate(index, &configuration);
        true
    }
}
