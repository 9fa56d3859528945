//! Repairs what an earlier `nico` has written outside the template, whose files an upgrade does not merge. No I/O.

use crate::init::encryption;
use crate::init::server_module::input;
use crate::init::template::Files;

/// NixOS 26.11 rejects this setting, which is the default of 26.05.
const SYSTEMD_INITRD: &str = "boot.initrd.systemd.enable = true;";

/// Returns the new texts of the files that need a repair.
pub(super) fn of(files: &Files) -> Vec<(&'static str, String)> {
    let mut repaired = Vec::new();
    if let Some(module) = files.get(encryption::MODULE) {
        let kept = String::from_iter(
            module
                .split_inclusive('\n')
                .filter(|it| it.trim() != SYSTEMD_INITRD),
        );
        repaired.extend((kept != *module).then_some((encryption::MODULE, kept)));
    }
    let locked = files.get("flake.nix").zip(files.get("flake.lock"));
    if let Some((flake, lock)) = locked.and_then(|(flake, lock)| input::pin_to_lock(flake, lock)) {
        repaired.extend([("flake.nix", flake), ("flake.lock", lock)]);
        let renovate = files
            .get("renovate.json")
            .and_then(|it| input::with_renovate_rule(it));
        repaired.extend(renovate.map(|it| ("renovate.json", it)));
    }
    repaired
}
