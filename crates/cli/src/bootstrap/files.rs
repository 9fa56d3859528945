//! The steps that write the repository of a Talos cluster: `init` and `configure`.

use std::path::{Path, PathBuf};

use anyhow::bail;
use nico_cluster_template::configure::{self, Status};
use nico_cluster_template::{State as Folder, init, survey};
use nico_sops::Keys;
use nico_terminal::text::count;

use super::progress::{Progress, State};
use super::step::Step;

const PUT_AWAY: &str = "the repository has no template";

pub(super) fn initialise(progress: &mut Progress<'_>, root: &Path) -> anyhow::Result<()> {
    if survey(root)? == Folder::PutAway {
        progress.end(State::Skipped, PUT_AWAY);
        return Ok(());
    }
    let made = init(root)?;
    let (template, others): (Vec<_>, Vec<_>) =
        (made.created.iter()).partition(|path| path.starts_with("template"));
    if !others.is_empty() {
        progress.tell(&format!("created {}", names(others)));
    }
    if !template.is_empty() {
        progress.tell(&format!(
            "created {} in template/",
            count(template.len(), "file")
        ));
    }
    if made.extended_gitignore {
        progress.tell("added the keys to .gitignore");
    }
    if made.created.iter().any(|path| path.ends_with("age.key")) {
        progress.tell("Back up age.key: it is the only key that decrypts this cluster's secrets.");
    }
    let state = State::of(!made.created.is_empty());
    if made.needs_editing.is_empty() {
        progress.end(state, "keys and inputs exist");
        return Ok(());
    }
    let task = format!(
        "fill in {}; `nico talos inventory ADDRESS…` shows disks and MAC addresses",
        names(&made.needs_editing)
    );
    if progress.reaches(Step::Configure) {
        bail!(task);
    }
    progress.end(state, task);
    Ok(())
}

pub(super) fn configure(
    progress: &mut Progress<'_>,
    root: &Path,
    keys: &Keys,
) -> anyhow::Result<()> {
    let plan = configure::plan(root, keys)?;
    if plan.files.is_empty() {
        progress.end(State::Skipped, PUT_AWAY);
        return Ok(());
    }
    for file in &plan.files {
        let path = file.path.display();
        let told = match file.status {
            Status::Same | Status::Kept => continue,
            Status::New => format!("new: {path}"),
            Status::Outdated => format!("changed: {path}\n{}", file.diff),
            Status::Edited => format!(
                "edited locally, would be overwritten: {path}\n{}",
                file.diff
            ),
            Status::NoLongerRendered => format!("no longer rendered, left in place: {path}"),
        };
        progress.tell(&told);
    }
    let edited = Vec::from_iter(plan.with(Status::Edited).map(|file| &file.path));
    let overwrites = !edited.is_empty() && progress.may_overwrite(&names(edited.clone()))?;
    let written = plan.write(overwrites)?;
    if !edited.is_empty() && !overwrites {
        progress.tell(
            "Kept your edits and skipped these changes. To apply them later, delete the file.",
        );
    }
    let kept = plan.with(Status::Kept).count() + if overwrites { 0 } else { edited.len() };
    let rendered = plan.files.len() - plan.with(Status::NoLongerRendered).count();
    let mut summary = format!(
        "{} up to date with the template",
        count(rendered - kept, "file")
    );
    if kept > 0 {
        summary += &format!(", {kept} with your edits");
    }
    progress.end(State::of(!written.is_empty()), summary);
    Ok(())
}

fn names<'a>(paths: impl IntoIterator<Item = &'a PathBuf>) -> String {
    Vec::from_iter(paths.into_iter().map(|path| path.to_string_lossy())).join(", ")
}
