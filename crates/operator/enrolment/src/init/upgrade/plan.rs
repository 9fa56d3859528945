//! Decides how to bring a user's files to the current version. No I/O.

use similar::TextDiff;

use super::merge::{has_conflict, merge};
use super::origin::{Origin, Origins, UserFile, recognize};
use super::repairs;
use crate::error::Error;
use crate::init::Distribution;
use crate::init::template::{Files, stamped};

/// Settings whose values an upgrade never changes: it must not switch the NixOS release or the format of stored data.
const PRESERVED: [&str; 3] = ["nixpkgs.url =", "disko.url =", "system.stateVersion ="];

/// The file with the version and the hashes of k0s, which an upgrade never changes either.
const K0S_RELEASE: &str = "modules/k0s/package.nix";

const DEFAULT_HOST: &str = "hosts/default.nix";

/// The changes that bring a flake to the current version.
#[derive(Debug, Default)]
pub struct Plan {
    /// The files to write or delete. New files come first, so that no file refers to one that does not exist yet.
    pub changes: Vec<Change>,
    /// The files that have conflict markers after the changes.
    pub conflicts: Vec<String>,
    /// Describes the files that are not upgraded, and why.
    pub notes: Vec<String>,
    /// Whether a file other than the README has a newer version.
    pub(super) is_outdated: bool,
}

/// A change to one file.
#[derive(Debug)]
pub struct Change {
    /// The path, relative to the flake.
    pub path: String,
    /// The current content, or `None` if the file is new.
    pub before: Option<String>,
    /// The upgraded content, or `None` if the file is deleted.
    pub after: Option<String>,
}

impl Change {
    /// Returns the change as a unified diff.
    pub fn diff(&self) -> String {
        let [(old_name, old), (new_name, new)] =
            [("a", &self.before), ("b", &self.after)].map(|(side, text)| match text {
                Some(text) => (format!("{side}/{}", self.path), text.as_str()),
                None => ("/dev/null".to_owned(), ""),
            });
        let diff = TextDiff::from_lines(old, new);
        diff.unified_diff().header(&old_name, &new_name).to_string()
    }
}

/// Plans the upgrade of `contents` to the last of `versions`. Returns `None` if the flake was not generated.
pub(super) fn plan(versions: &[Files], contents: &Files) -> Result<Option<Plan>, Error> {
    let files = contents.iter();
    let files: Vec<_> = files.map(|(path, it)| UserFile::new(path, it)).collect();
    let origins = recognize(versions, &files);
    if let Some(newer) = origins.values().find(|it| it.version > versions.len()) {
        return Err(Error::Refused(format!(
            "cannot upgrade {}: it has version {}, and this release of NICO knows only versions up to {}; use a newer `nico`",
            newer.file.path,
            newer.version,
            versions.len()
        )));
    }
    // flake.nix imports the modules, so its version tells whether a missing module is new or was deleted.
    let oldest = || origins.values().min_by_key(|it| it.version);
    let (Some(anchor), Some(current)) = (origins.get("flake.nix").or_else(oldest), versions.last())
    else {
        return Ok(None);
    };
    let mut planner = Planner {
        versions,
        contents,
        distribution: Distribution::of(contents).unwrap_or_default(),
        plan: Plan::default(),
    };
    if anchor.version == 1 && !contents.contains_key(DEFAULT_HOST) {
        planner.change(DEFAULT_HOST, Some(default_host(&origins)));
    }
    for (path, new) in current {
        if origins.contains_key(path.as_str()) || !planner.distribution.has(path) {
            continue;
        }
        let users = files.iter().find(|file| file.path == path);
        match (versions[anchor.version - 1].get(path), users) {
            (Some(base), _) if base == new => {}
            (Some(_), None) => planner.note(path, "you deleted it"),
            (None, None) => planner.create(path, new),
            (None, Some(file)) if !is_readme(path) => planner.upgrade(path, file, "", new),
            (_, Some(_)) => planner.note(path, "you replaced it with your own file"),
        }
    }
    for (path, origin) in &origins {
        planner.visit(path, origin);
    }
    planner.repair();
    let mut plan = planner.plan;
    if !origins.contains_key("flake.nix") && plan.changes.iter().any(|it| it.before.is_none()) {
        let advice = "TO DO: import the new modules in your flake.nix, as NICO's examples/flake/flake.nix does";
        plan.notes.push(advice.to_owned());
    }
    plan.changes.sort_by_key(|change| change.before.is_some());
    Ok(Some(plan))
}

struct Planner<'a> {
    versions: &'a [Files],
    contents: &'a Files,
    distribution: Distribution,
    plan: Plan,
}

impl Planner<'_> {
    fn visit(&mut self, path: &str, origin: &Origin<'_>) {
        let (file, current) = (origin.file, self.versions.len());
        let text = |version: usize| self.versions[version - 1].get(path);
        match (text(origin.version), text(current)) {
            _ if file.stamp == Some((path, current)) && !has_conflict(&file.text) => {}
            (Some(base), Some(_)) if path == K0S_RELEASE => self.upgrade(path, file, base, base),
            (base, Some(new)) => self.upgrade(path, file, base.map_or("", String::as_str), new),
            (Some(base), None) if *base == file.text => self.change(file.path, None),
            (_, None) => self.note(file.path, "it is no longer generated, but you edited it"),
        }
    }

    fn repair(&mut self) {
        let mut files = self.contents.clone();
        let changed = self.plan.changes.iter();
        files.extend(changed.filter_map(|it| Some((it.path.clone(), it.after.clone()?))));
        for (path, text) in repairs::of(&files) {
            self.plan.is_outdated = true;
            self.plan.changes.retain(|it| it.path != path);
            self.change(path, Some(text));
        }
    }

    fn create(&mut self, path: &str, text: &str) {
        self.plan.is_outdated |= !is_readme(path);
        let text = self.distribution.adapt(path, text);
        self.change(path, Some(stamped(&text, path, self.versions.len())));
    }

    fn upgrade(&mut self, path: &str, file: &UserFile<'_>, base: &str, new: &str) {
        let [base, new] = [base, new].map(|text| self.distribution.adapt(path, text));
        let [base, new] = [base, new].map(|text| with_preserved_values(&text, &file.text));
        self.plan.is_outdated |= base != new && !is_readme(path);
        if has_conflict(&file.text) {
            // Another merge would nest the markers. The file keeps its version until the user resolves them.
            self.plan.conflicts.push(file.path.to_owned());
            return;
        }
        let mut text = stamped(&merge(&base, &file.text, &new), path, self.versions.len());
        if has_conflict(&text) {
            self.plan.conflicts.push(file.path.to_owned());
        }
        if file.uses_crlf {
            text = text.replace('\n', "\r\n");
        }
        self.change(file.path, Some(text));
    }

    fn change(&mut self, path: &str, after: Option<String>) {
        self.plan.changes.push(Change {
            path: path.to_owned(),
            before: self.contents.get(path).cloned(),
            after,
        });
    }

    fn note(&mut self, path: &str, reason: &str) {
        self.plan.notes.push(format!("skipped {path}: {reason}"));
    }
}

fn is_readme(path: &str) -> bool {
    path == "README.md"
}

/// Copies the user's values of the [`PRESERVED`] settings into `generated`.
fn with_preserved_values(generated: &str, users: &str) -> String {
    /// Returns the line that has the setting, and the string in it.
    fn find<'a>(text: &'a str, setting: &str) -> Option<(&'a str, &'a str)> {
        let mut lines = text.lines();
        let line = lines.find(|line| line.trim_start().starts_with(setting))?;
        Some((line, line.split('"').nth(1)?))
    }
    let mut text = generated.to_owned();
    for setting in PRESERVED {
        if let (Some((line, value)), Some((_, chosen))) =
            (find(generated, setting), find(users, setting))
        {
            text = text.replacen(line, &line.replacen(value, chosen, 1), 1);
        }
    }
    text
}

/// Version 1 had no `hosts/`: its modules gave all machines the same disk and boot loader. Returns a host file with
/// those settings, so that the machines still boot.
fn default_host(origins: &Origins<'_>) -> String {
    let lines = |path: &str| {
        let lines = origins.get(path).map(|it| it.file.text.lines());
        lines.into_iter().flatten().map(str::trim)
    };
    let mut settings = Vec::new();
    if let Some(disk) = origins.get("modules/disk.nix") {
        settings.push(format!("imports = [ ../{} ];", disk.file.path));
        let device = lines("modules/disk.nix").find(|line| line.starts_with("device ="));
        settings.extend(device.map(|line| format!("disko.devices.disk.main.{line}")));
    }
    // A setting of several lines is an edit, which stays in base.nix as a conflict.
    let loader = lines("modules/base.nix")
        .filter(|line| line.starts_with("boot.loader.") && line.contains(';'));
    settings.extend(loader.map(str::to_owned));
    let body: String = settings.iter().map(|it| format!("  {it}\n")).collect();
    format!(
        "# The disk and boot loader of every machine that has no file of its own in this directory.\n{{ lib, ... }}:\n{{\n{body}}}\n"
    )
}
