//! Checks that the initrd can bring up each device below a file system.

use crate::declared::Declared;
use crate::facts::{Device, Facts, Layer, STORAGE_MODULES, series};
use crate::problem::{Kind, Problem, Severity};
use crate::settings;

/// The devices below the file system that is mounted at `path`.
pub(super) struct Stack<'a> {
    pub(super) facts: &'a Facts,
    pub(super) declared: &'a Declared,
    pub(super) path: &'a str,
}

impl Stack<'_> {
    /// Checks devices and everything below them. If they are `redundant`, one working device may be enough to boot.
    pub(super) fn check_all(&self, names: &[&str], redundant: bool) -> Vec<Problem> {
        let each: Vec<Vec<Problem>> = names.iter().map(|name| self.check(name)).collect();
        let works =
            |problems: &Vec<Problem>| problems.iter().all(|it| it.severity == Severity::Warning);
        let may_boot = redundant && each.iter().any(works);
        let mut problems = each.concat();
        for problem in problems.iter_mut().filter(|_| may_boot) {
            problem.severity = Severity::Warning;
        }
        problems
    }

    fn check(&self, name: &str) -> Vec<Problem> {
        let Some(device) = self.facts.devices.get(name) else {
            return Vec::new();
        };
        let mut problems = Vec::from_iter(self.check_layer(name, device));
        problems.extend(self.check_token(name, device));
        for driver in device
            .drivers
            .iter()
            .filter(|it| it.is_module && !it.is_supplier)
        {
            problems.extend(self.check_module(&driver.name));
        }
        if let Layer::Lvm {
            module: Some(module),
        } = device.layer
        {
            problems.extend(self.check_module(module));
        }
        let lower = Vec::from_iter(device.lower.iter().map(String::as_str));
        let redundant = matches!(
            device.layer,
            Layer::Raid { is_redundant: true } | Layer::Other(_)
        );
        problems.extend(self.check_all(&lower, redundant));
        problems
    }

    fn check_layer(&self, name: &str, device: &Device) -> Option<Problem> {
        let (declared, path) = (self.declared, self.path);
        let (kind, message, is_proven) = match &device.layer {
            Layer::Luks { name, .. } => {
                let volumes = declared.luks.as_ref()?;
                if volumes.values().any(|it| self.is_below(it, device)) {
                    return None;
                }
                // A path that does not resolve now may still name this device under the new system's udev rules.
                let is_another =
                    |it: &String| self.facts.resolve(it).is_some() || self.facts.lacks(it);
                let opens_by_hand = volumes.is_empty() && self.lists("dm_crypt");
                let message =
                    format!("{path} is on the LUKS volume {name}, which the initrd does not open");
                (
                    Kind::Luks,
                    message,
                    volumes.values().all(is_another) && !opens_by_hand,
                )
            }
            Layer::Lvm { .. } if declared.lvm == Some(false) => (
                Kind::Lvm,
                format!("{path} is on LVM, which the initrd does not activate"),
                true,
            ),
            Layer::Raid { .. } if declared.raid == Some(false) => {
                let message = format!(
                    "{path} is on the RAID array {name}, which the initrd does not assemble"
                );
                // A kernel with built-in RAID support can assemble arrays without mdadm.
                (
                    Kind::Raid,
                    message,
                    declared.has_standard_kernel == Some(true),
                )
            }
            _ => return None,
        };
        let fix = settings::layer(self.facts, name)?;
        Some(Problem::warning(kind, message, fix).proven_if(is_proven && !self.may_open_anything()))
    }

    /// NICO reboots a host with a token unattended, so a system that does not use it would wait for a passphrase.
    fn check_token(&self, name: &str, device: &Device) -> Option<Problem> {
        let declared = self.declared;
        let (token, fix) = match device.token.as_deref()? {
            "clevis" if !declared.has_clevis? && declared.runs_clevis != Some(true) => {
                ("Clevis", "boot.initrd.clevisLuksAskpass.enable = true;")
            }
            "tpm" if !declared.has_tpm? => ("TPM", "boot.initrd.systemd.tpm2.enable = true;"),
            _ => return None,
        };
        let message = format!(
            "{} is on {name}, whose {token} token the initrd does not use; to type a passphrase, remove the token",
            self.path
        );
        Some(
            Problem::warning(Kind::Luks, message, fix.to_owned())
                .proven_if(!self.may_open_anything()),
        )
    }

    /// Checks that a file system on `/dev/mapper/<volume>` uses the name under which the initrd opens the volume.
    pub(super) fn check_luks_name(&self, path: &str, name: &str) -> Option<Problem> {
        let (volume, volumes) = (
            path.strip_prefix("/dev/mapper/")?,
            self.declared.luks.as_ref()?,
        );
        let device = self
            .facts
            .devices
            .get(name)
            .filter(|it| matches!(it.layer, Layer::Luks { .. }))?;
        let (opened, _) = volumes.iter().find(|(_, it)| self.is_below(it, device))?;
        (!volumes.contains_key(volume)).then(|| {
            let message = format!(
                "{} is declared on {path}, but the initrd opens that volume as {opened}",
                self.path
            );
            let device = settings::string(&format!("/dev/mapper/{opened}"));
            let fix = format!(
                "fileSystems.{}.device = {device};",
                settings::string(self.path)
            );
            Problem::warning(Kind::Luks, message, fix).proven_if(!self.may_open_anything())
        })
    }

    fn check_module(&self, module: &str) -> Option<Problem> {
        let (facts, declared) = (self.facts, self.declared);
        declared.modules.as_ref()?;
        let dependents = facts.dependents.get(module);
        if self.lists(module) || dependents.into_iter().flatten().any(|it| self.lists(it)) {
            return None;
        }
        // Another kernel may have the driver built in, or under another name. The standard kernel for PCs has had the
        // common storage drivers as modules in every version.
        let is_same_series =
            declared.kernel_version.as_deref().and_then(series) == series(&facts.kernel.release);
        let is_still_module = declared.has_standard_kernel == Some(true)
            && facts.kernel.package == "linux"
            && (is_same_series
                || facts.architecture == "x86_64" && STORAGE_MODULES.contains(&module));
        let message = format!(
            "{} needs the kernel module {module}, which the initrd lacks",
            self.path
        );
        let problem = Problem::warning(
            Kind::Driver,
            message,
            settings::modules(&[module]).join(" "),
        );
        Some(problem.proven_if(is_still_module && dependents.is_some()))
    }

    /// Returns whether the initrd may bring up devices that its options do not name.
    pub(super) fn may_open_anything(&self) -> bool {
        let mut parameters = self.declared.kernel_parameters.iter().flatten();
        self.declared.opens_devices != Some(false) || parameters.any(|it| it.contains("luks."))
    }

    /// Returns whether `path` is the encrypted device of a LUKS volume, which may have an integrity layer in between.
    fn is_below(&self, path: &str, volume: &Device) -> bool {
        // udev may not have created the link for a volume that was formatted since the last boot.
        if matches!(&volume.layer, Layer::Luks { uuid, .. } if path.replace('-', "").ends_with(&format!("/{uuid}")))
        {
            return true;
        }
        let name = self.facts.resolve(path);
        let is_it = |lower: &String| Some(lower.as_str()) == name;
        let hidden = volume.lower.iter().filter(|it| it.starts_with("dm-"));
        let mut hidden = hidden.filter_map(|it| self.facts.devices.get(it));
        volume.lower.iter().any(is_it)
            || hidden.any(|it| it.layer == Layer::Plain && it.lower.iter().any(is_it))
    }

    fn lists(&self, module: &str) -> bool {
        let mut modules = self.declared.modules.iter().flatten();
        modules.any(|it| it.replace('-', "_") == module)
    }
}
