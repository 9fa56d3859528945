//! Generates a machine's files in `hosts/` from the output of [`survey`].
//!
//! A value that cannot be derived, or where a wrong guess could destroy data, becomes a TO DO that fails the evaluation.

mod from_scratch;
mod hardware;
mod installed;
mod kernel;
mod network;
mod options;
mod originals;
#[cfg(test)]
mod tests;

use kube::ResourceExt;
use nico_api::Machine;
use nico_api::machine::OperatingSystem;
use nico_boot::Facts;
use nico_boot::settings::string;
use nico_terminal::text::printable;
use serde_json::Value;

use super::Distribution;
use super::encryption::Encryption;

pub(super) use originals::keep_originals;

/// The files of a machine.
pub(super) struct Host {
    /// `hosts/<name>.nix`.
    pub(super) module: String,
    /// `hosts/hardware/<name>.nix`.
    pub(super) hardware: Option<String>,
    /// Describes what will happen to the host, and on further lines what the user still has to configure.
    pub(super) note: String,
    /// The path and text of the Nix files in the host's `/etc/nixos`, if there is a TO DO. They may contain secrets.
    pub(super) originals: Vec<(String, String)>,
}

/// Returns the script whose output [`describe`] reads.
pub(super) fn survey() -> String {
    format!("{}\n{}", nico_boot::SCRIPT, include_str!("survey.sh"))
}

/// Whether a host with these files may wait for a passphrase when it boots.
pub(super) fn may_prompt(files: &str, survey: &str) -> bool {
    files.to_lowercase().contains("luks") || rows(survey, "prompt").next().is_some()
}

/// Whether NICO installs the machine, instead of keeping its disks.
pub(super) fn is_erased(machine: &Machine) -> bool {
    machine.facts().operating_system() != Some(OperatingSystem::Nixos)
}

/// Generates the files of a machine.
pub(super) fn describe(
    machine: &Machine,
    survey: &str,
    distribution: &Distribution,
    encryption: Option<&Encryption>,
) -> Host {
    let (name, facts) = (machine.name_any(), Facts::parse(survey));
    let mut originals = originals::read(survey);
    let mut draft = match is_erased(machine) {
        true => from_scratch::draft(machine, survey, &facts, encryption),
        false => installed::draft(&name, survey, &facts, &originals),
    };
    if facts.is_installed
        && facts
            .fstab
            .iter()
            .any(|it| it.mount_point == "/" && it.fs_type == "tmpfs")
    {
        let paths = distribution.persistent_paths().join(", ");
        draft.to_do.push(format!(
            "its root is a tmpfs, so make sure that {paths} and its SSH host keys survive a reboot"
        ));
    }
    let watchdog = draft.extend_list(
        "boot.initrd.availableKernelModules",
        &Vec::from_iter(rows(survey, "watchdog")),
    );
    draft.section(
        "The watchdog also resets a host that freezes in its initrd.",
        watchdog,
    );
    let platform = format!(
        "{}-linux",
        machine.facts().architecture().unwrap_or_default()
    );
    draft.section(
        "",
        [format!("nixpkgs.hostPlatform = {};", string(&platform))],
    );
    let mut notes = vec![printable(&draft.note)];
    if draft.to_do.is_empty() {
        originals.clear();
    } else {
        let to_do = std::mem::take(&mut draft.to_do);
        let entries = to_do.iter().map(|it| {
            let message = string(&format!("TO DO in hosts/{name}.nix: {it}"));
            format!("  {{ assertion = false; message = {message}; }}")
        });
        draft.section(
            "The system does not evaluate until you have completed and removed each of these.",
            [
                vec!["assertions = [".to_owned()],
                entries.collect(),
                vec!["];".to_owned()],
            ]
            .concat(),
        );
        notes.extend(
            to_do
                .iter()
                .map(|it| printable(&format!("  TO DO in hosts/{name}.nix: {it}"))),
        );
        if !originals.is_empty() {
            let copy = format!("{}/{name}", originals::DIRECTORY);
            notes.push(format!(
                "  A copy of its /etc/nixos is in {copy}, where Git and Nix ignore it."
            ));
        }
    }
    let model = ["system.vendor", "system.product", "cpu.model"]
        .map(|it| machine.fact(it).and_then(Value::as_str).unwrap_or_default())
        .join(" ");
    Host {
        module: module(&format!("{name}: {}", model.trim()), &draft.lines),
        hardware: draft.hardware,
        note: notes.join("\n"),
        originals,
    }
}

/// A host file that is being written.
#[derive(Default)]
struct Draft {
    lines: Vec<String>,
    hardware: Option<String>,
    note: String,
    to_do: Vec<String>,
}

impl Draft {
    /// Adds items to the list of an option, which Nix allows only once in a set. Returns a new line if there is none yet.
    fn extend_list(&mut self, path: &str, items: &[impl AsRef<str>]) -> Option<String> {
        let start = format!("{path} = [ ");
        let items = items.iter().map(|it| string(it.as_ref()) + " ");
        let Some(line) = self.lines.iter_mut().find(|it| it.starts_with(&start)) else {
            return (items.len() > 0).then(|| format!("{start}{}];", String::from_iter(items)));
        };
        let new = String::from_iter(items.filter(|it| !line.contains(it)));
        line.insert_str(start.len(), &new);
        None
    }

    /// Adds a paragraph of settings below a comment, unless it is empty.
    fn section(&mut self, comment: &str, lines: impl IntoIterator<Item = String>) {
        let mut lines = lines.into_iter().peekable();
        if lines.peek().is_some() {
            self.lines
                .extend((!self.lines.is_empty()).then(String::new));
            self.lines
                .extend((!comment.is_empty()).then(|| format!("# {comment}")));
            self.lines.extend(lines);
        }
    }
}

/// Formats a NixOS module with the arguments that its lines use.
fn module(heading: &str, lines: &[String]) -> String {
    let used = [" lib.", "(modulesPath ", " pkgs."]
        .into_iter()
        .filter(|it| lines.iter().any(|line| line.contains(it)));
    let arguments: String = used
        .map(|it| format!("{}, ", it.trim_matches(['(', '.', ' '])))
        .collect();
    let mut text = format!("# {}\n", printable(heading));
    if !arguments.is_empty() {
        text += &format!("{{ {arguments}... }}:\n");
    }
    text += "{\n";
    for line in lines {
        text += format!("  {}", printable(line)).trim_end();
        text.push('\n');
    }
    text + "}\n"
}

fn rows<'a>(survey: &'a str, word: &'a str) -> impl Iterator<Item = &'a str> {
    survey
        .lines()
        .filter_map(move |line| line.strip_prefix(word)?.strip_prefix(' '))
}

/// Removes repeated items, keeping the first of each.
fn unique<T: PartialEq>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut kept = Vec::new();
    for item in items {
        if !kept.contains(&item) {
            kept.push(item);
        }
    }
    kept
}
