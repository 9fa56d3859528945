//! Checks that the cluster has every write that `client.sh` has recorded.

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Result, ensure};

use super::workstation::Workstation;

/// Returns a summary.
pub(super) fn verify(workstation: &Workstation) -> Result<String> {
    let disks = workstation
        .tutorial
        .sandbox()
        .directory()
        .join("hosts/*/disk");
    let mut summary = vec![];
    for (name, command) in [
        (
            "api",
            "kubectl get configmaps --output custom-columns=:metadata.name",
        ),
        (
            "db",
            &format!("cat {}/var/lib/kubelet/db/writes", disks.display()),
        ),
    ] {
        let acknowledged = fs::read_to_string(workstation.path(&format!("acknowledged-{name}")))?;
        let stored = workstation.run(command)?;
        let [acknowledged, stored] =
            [&acknowledged, &stored].map(|it| BTreeSet::from_iter(it.split_whitespace()));
        ensure!(
            acknowledged.is_subset(&stored),
            "{name} has lost the writes {:?}",
            &acknowledged - &stored
        );
        summary.push(format!("{name} has all {} writes", acknowledged.len()));
    }
    Ok(summary.join(", and "))
}
