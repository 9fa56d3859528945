//! Opens a backup with the user's SSH key, which never leaves this host.

use std::path::Path;

use anyhow::{Context, ensure};
use k8s_openapi::api::core::v1::Secret;
use kube::Resource;
use kube::api::{ObjectMeta, Patch, PatchParams};
use nico_api::EtcdBackup;
use nico_backups::SshKey;
use nico_terminal::text::printable;

use crate::connection::Management;

/// Reads a private key, and asks on the terminal for its passphrase.
pub(super) fn read(file: &Path) -> anyhow::Result<SshKey> {
    // The error omits the path, in whose place a user may have given the key itself.
    let text = std::fs::read_to_string(file).context("cannot read the file in --ssh-key")?;
    let passphrase = || rpassword::prompt_password(format!("Passphrase of {}: ", file.display()));
    SshKey::parse(&text, passphrase).with_context(|| format!("cannot use {}", file.display()))
}

/// Gives the operator the key that opens only this backup, in a Secret that is deleted with it.
pub(super) async fn unseal(management: &Management, name: &str, file: &Path) -> anyhow::Result<()> {
    let backup = management.api::<EtcdBackup>().get_opt(name).await?;
    let backup =
        backup.with_context(|| format!("there is no backup {name}; see `nico etcd backups`"))?;
    let status = backup.status.clone().unwrap_or_default();
    ensure!(
        !status.ssh_keys.is_empty(),
        "no SSH key opens backup {name}"
    );
    let key = read(file)?.unseal(&status.sealed_key.unwrap_or_default());
    let key = key.with_context(|| {
        let fingerprints = printable(&status.ssh_keys.join(", "));
        format!(
            "{} does not open backup {name}; these keys do: {fingerprints}",
            file.display()
        )
    })?;
    let secret = Secret {
        metadata: ObjectMeta {
            name: Some(backup.key_secret()),
            owner_references: backup.owner_ref(&()).map(|it| vec![it]),
            ..ObjectMeta::default()
        },
        string_data: Some([("backup.agekey".to_owned(), key.to_text())].into()),
        ..Secret::default()
    };
    let (secrets, parameters) = (
        management.api::<Secret>(),
        PatchParams::apply("nico").force(),
    );
    let stored = secrets
        .patch(&backup.key_secret(), &parameters, &Patch::Apply(secret))
        .await;
    stored
        .map(drop)
        .context("cannot store the key of the backup")
}
