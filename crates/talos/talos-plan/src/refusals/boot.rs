//! Upgrades after which a node would boot differently, or not at all. Talos checks none of this.

use crate::cluster::{Host, Node};
use crate::request::{Goal, Request};

pub(super) fn of_upgrade(request: &Request, node: &Node, host: &Host) -> Vec<String> {
    let mut reasons = Vec::new();
    if node.is_upgraded() || !request.goal.covers(Goal::Upgrade) || !request.selects(node) {
        return reasons;
    }
    let running = &host.platform;
    if let Some(wanted) = node.installer.platform()
        && !running.is_empty()
        && !wanted.eq_ignore_ascii_case(running)
    {
        reasons.push(format!(
            "the new image is for the platform {wanted}, but the node runs on {running}; use the \
             {running}-installer image (`machineSpec.mode` in talhelper, `platform` in topf)"
        ));
    }
    // The name of a custom image does not say whether it is signed.
    let is_signed = node.installer.is_secure_boot();
    let is_known = is_signed || node.schematic().is_some();
    if is_known && host.secure_boot == Some(!is_signed) {
        let (image, machine) = if is_signed {
            ("for", "without")
        } else {
            ("not for", "with")
        };
        reasons.push(format!(
            "the new image is {image} SecureBoot, but the node boots {machine} it, and an upgrade \
             cannot change that; correct the image in the repository, or reinstall the node"
        ));
    }
    // `Lifecycle.Upgrade` does not pass them to the installer, as the older call does.
    let lost = host
        .drift
        .as_ref()
        .map_or(&[][..], |it| &it.kernel_arguments);
    if host.has_lifecycle_service()
        && !host.boots_uki
        && !lost.is_empty()
        && !request.drops_kernel_arguments
    {
        reasons.push(format!(
            "the upgrade would lose the kernel arguments in machine.install.extraKernelArgs ({}); \
             move them into the schematic, set machine.install.grubUseUKICmdline to true and run \
             `nico talos apply` first, or pass --drop-kernel-args",
            lost.join(", ")
        ));
    }
    reasons
}
