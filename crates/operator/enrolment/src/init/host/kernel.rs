//! Keeps a host's choice of kernel and its kernel parameters.

use nico_boot::facts::series;
use nico_boot::{Facts, settings};

use super::Draft;

/// The NixOS releases that changed the default kernel, with that kernel. The newest is first.
const DEFAULTS: [((u32, u32), (u32, u32)); 5] = [
    ((26, 5), (6, 18)),
    ((25, 5), (6, 12)),
    ((24, 5), (6, 6)),
    ((23, 5), (6, 1)),
    ((22, 5), (5, 15)),
];

pub(super) fn add(draft: &mut Draft, facts: &Facts) {
    let (kernel, release) = (&facts.kernel, series(&facts.release));
    let default = DEFAULTS
        .iter()
        .find(|(since, _)| release >= Some(*since))
        .map(|it| it.1);
    let is_long_term = |running| DEFAULTS.iter().any(|(_, it)| *it == running);
    let package = match (kernel.package.as_str(), series(&kernel.release)) {
        ("linux", running) if running == default => None,
        ("linux", Some(running @ (major, minor)))
            if Some(running) < default && is_long_term(running) =>
        {
            Some(format!("pkgs.linuxPackages_{major}_{minor}"))
        }
        // nixpkgs drops non-LTS kernels within months, so use the latest kernel until the default is at least as new
        // as the host's.
        ("linux", Some((major, minor))) => Some(format!(
            "lib.mkIf (lib.versionOlder pkgs.linux.version \"{major}.{minor}\") pkgs.linuxPackages_latest"
        )),
        ("linux-zen", _) => Some("pkgs.linuxPackages_zen".to_owned()),
        ("linux-xanmod", _) => Some("pkgs.linuxPackages_xanmod".to_owned()),
        (other, _) => {
            let running = format!("{other} {}", kernel.release);
            draft.to_do.push(format!(
                "set boot.kernelPackages; the host runs {}",
                running.trim()
            ));
            None
        }
    };
    let package = package.map(|it| format!("boot.kernelPackages = {it};"));
    draft.section(&format!("The host ran Linux {}.", kernel.release), package);
    let has_parameters = !kernel.parameters.is_empty();
    draft.section(
        "",
        has_parameters.then(|| settings::kernel_parameters(&kernel.parameters)),
    );
}
