//! Generates and writes the files of the flake.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self};
use std::path::Path;

use futures::{StreamExt, TryStreamExt, stream};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::Machine;
use nico_cluster_plan::plan::support::End;
use nico_cluster_plan::plan::topology::quote;

use super::encryption::{self, Encryption};
use super::template::{self, Files};
use super::{Distribution, Options, host, outdated};
use crate::error::Error;
use crate::fleet::Fleet;

/// The flake reference of the `nixpkgs` input in `examples/flake`.
pub(crate) const NIXPKGS: &str = concat!("github:NixOS/nixpkgs/nixos-", nico_api::nixos_release!());

/// The flake reference of the `disko` input in `examples/flake`.
pub(crate) const DISKO: &str = "github:nix-community/disko";

const ENCRYPT_SECRETS: &str = "\
# Whether k3s encrypts Secrets in etcd. Before you change this for a running cluster, read
# \"Critical settings\" in NICO's manual.
true
";

/// The places in which Renovate looks for its configuration, without the extensions `json` and `json5`.
const RENOVATE: [&str; 4] = [
    "renovate",
    ".github/renovate",
    ".gitlab/renovate",
    ".renovaterc",
];

/// The number of hosts that are surveyed concurrently.
const CONCURRENCY: usize = 16;

/// The generated files of a flake.
pub(super) struct Flake {
    pub(super) files: Files,
    /// Whether no machine waits for a person when it boots.
    pub(super) boots_unattended: bool,
    /// The copies of `/etc/nixos` to keep, by machine.
    pub(super) originals: Vec<(String, Vec<(String, String)>)>,
}

/// Returns the example flake, the authorized keys, and the files of the machines that have none in `directory`.
pub(super) async fn generate(
    fleet: &Fleet,
    directory: &Path,
    options: &Options,
    distribution: &Distribution,
    encryption: Option<&Encryption>,
    machines: &[Machine],
    notes: &mut Vec<String>,
) -> Result<Flake, Error> {
    let with_inputs = |(path, text): (String, String)| {
        let text = text.replace(&quote(NIXPKGS), &quote(&options.nixpkgs));
        (path, text.replace(&quote(DISKO), &quote(&options.disko)))
    };
    let mut files: Files = template::current(distribution)
        .into_iter()
        .map(with_inputs)
        .collect();
    if !directory.join("flake.nix").exists() {
        add_first_files(directory, options, &mut files, notes);
    }
    let has_file = |it: &Machine| {
        directory
            .join(format!("hosts/{}.nix", it.name_any()))
            .exists()
    };
    let (script, mut originals) = (host::survey(), Vec::new());
    let surveys = stream::iter(machines.iter().filter(|it| !has_file(it)))
        .map(async |it| Ok::<_, Error>((it, fleet.run(it, &script).await?)));
    let surveys: Vec<_> = surveys.buffered(CONCURRENCY).try_collect().await?;
    if let Some(encryption) = encryption {
        let new = surveys.iter().map(|it| it.0);
        let (erased, kept): (Vec<_>, Vec<_>) = new.partition(|it| host::is_erased(it));
        let (module, servers) = encryption.module(fleet, &erased).await?;
        notes.extend(kept.iter().map(|it| format!("warning: {} keeps its disks, so NICO does not encrypt them; boot it from an installer first", it.name_any())));
        if !erased.is_empty() && !directory.join(encryption::MODULE).exists() {
            files.insert(encryption::MODULE.to_owned(), module);
            notes.extend(servers.iter().map(|it| {
                format!(
                    "Tang at {} has the key {}; compare it with `tang-show-keys` there",
                    it.url, it.thp
                )
            }));
        }
    }
    let may_prompt = |machine: &Machine, files: &str, survey: &str| {
        let facts = machine.facts();
        host::may_prompt(files, survey)
            && !(facts.unlocks_itself() && facts.attended_boot().is_none())
    };
    let mut boots_unattended = !machines.iter().any(|it| {
        fs::read_to_string(directory.join(format!("hosts/{}.nix", it.name_any())))
            .is_ok_and(|file| may_prompt(it, &file, ""))
    });
    for (machine, survey) in surveys {
        let (name, host) = (
            machine.name_any(),
            host::describe(machine, &survey, distribution, encryption),
        );
        boots_unattended &= !may_prompt(
            machine,
            &[&host.module, host.hardware.as_deref().unwrap_or_default()].concat(),
            &survey,
        );
        files.insert(format!("hosts/{name}.nix"), host.module);
        files.extend((host.hardware).map(|text| (format!("hosts/hardware/{name}.nix"), text)));
        notes.push(format!("{name}: {}", host.note));
        originals.push((name, host.originals));
    }
    let mut keys = BTreeSet::from_iter(options.authorized_keys.iter().cloned());
    for machine in machines {
        let own = fleet.public_keys(machine).await?;
        keys.extend(own.iter().map(|key| format!("{key} nico")));
    }
    let keys = keys.iter().map(|key| format!("{key}\n"));
    files.insert("authorized_keys".to_owned(), keys.collect());
    Ok(Flake {
        files,
        boots_unattended,
        originals,
    })
}

/// Adds what only a new flake gets. An older one may be that of a running cluster, so these are no part of the template, which upgrades merge.
fn add_first_files(
    directory: &Path,
    options: &Options,
    files: &mut Files,
    notes: &mut Vec<String>,
) {
    if files.contains_key("modules/k3s.nix") {
        files.insert("encrypt-secrets.nix".to_owned(), ENCRYPT_SECRETS.to_owned());
    }
    let exists = |name: &&str| {
        ["", ".json", ".json5"]
            .iter()
            .any(|it| directory.join(format!("{name}{it}")).is_file())
    };
    if !RENOVATE.iter().any(exists) {
        files.insert(
            "renovate.json".to_owned(),
            include_str!("renovate.json").to_owned(),
        );
    }
    let release = options
        .nixpkgs
        .split_once("nixos-")
        .and_then(|it| End::of_nixos(it.1.get(.."YY.MM".len())?));
    notes.extend(release.and_then(|it| Some(format!("TO DO: {}", it.warning(Timestamp::now())?))));
}

/// Lets the controllers of a new k0s flake keep their Pods when the cluster gets its first worker. Returns a note if it did.
pub(super) fn run_pods_on_controllers(directory: &Path, files: &mut Files) -> Option<String> {
    const MODULE: &str = "modules/k0s.nix";
    let text = (files.get_mut(MODULE)).filter(|_| !directory.join(MODULE).exists())?;
    *text = text.replace("controllersRunPods = false;", "controllersRunPods = true;");
    Some(format!(
        "set controllersRunPods in {MODULE}, because the cluster has no workers"
    ))
}

/// Returns advice for the user if `directory` has a flake that does not import the module for a virtual IP.
pub(crate) fn lacks_virtual_ip(directory: &Path) -> Option<&'static str> {
    let flake = fs::read_to_string(directory.join("flake.nix")).ok()?;
    (!flake.contains("virtual-ip.nix")).then_some(
        "flake.nix does not import modules/virtual-ip.nix; unless your own modules provide the virtual IP, no node can \
         join through it",
    )
}

/// Writes the files that do not exist yet, and returns their paths. `notes_edits` adds a note for each existing file
/// that differs.
pub(super) fn write_missing<'a>(
    directory: &Path,
    files: &'a Files,
    distribution: &Distribution,
    notes_edits: bool,
    notes: &mut Vec<String>,
) -> Result<Vec<&'a str>, Error> {
    // In an outdated flake, every generated file differs, and one note says why.
    let (outdated, generated) = (outdated(directory), template::current(distribution));
    let mut written = Vec::new();
    for (path, content) in files {
        let file = directory.join(path);
        if !file.exists() {
            write(&file, content).map_err(Error::file(&file))?;
            written.push(path.as_str());
        } else if notes_edits
            && !(outdated.is_some() && generated.contains_key(path))
            && fs::read(&file).map_err(Error::file(&file))? != content.as_bytes()
        {
            notes.push(format!(
                "kept {path}, which already exists with different content"
            ));
        }
    }
    notes.extend(outdated.map(|advice| format!("TO DO: {advice}")));
    Ok(written)
}

/// Writes a file atomically, and creates its directory.
pub(super) fn write(file: &Path, content: impl AsRef<[u8]>) -> io::Result<()> {
    fs::create_dir_all(file.parent().unwrap_or(file))?;
    nico_files::write(file, content)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_earlier_flake_lacks_the_virtual_ip() {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(lacks_virtual_ip(directory.path()), None);
        for (version, is_lacking) in [(9, true), (template::VERSIONS.len(), false)] {
            let flake = &template::VERSIONS[version - 1]["flake.nix"];
            write(&directory.path().join("flake.nix"), flake).unwrap();
            assert_eq!(lacks_virtual_ip(directory.path()).is_some(), is_lacking);
        }
    }

    #[test]
    fn only_a_new_k0s_module_is_changed_for_a_cluster_without_workers() {
        let directory = tempfile::tempdir().unwrap();
        let is_changed = |name: &str| {
            let generated = template::current(&name.parse().unwrap());
            let mut files = generated.clone();
            let note = run_pods_on_controllers(directory.path(), &mut files);
            assert_eq!(note.is_some(), files != generated);
            note.is_some()
        };
        assert!(is_changed("k0s") && !is_changed("k3s"));
        write(&directory.path().join("modules/k0s.nix"), "{ }").unwrap();
        assert!(!is_changed("k0s"));
    }
}
