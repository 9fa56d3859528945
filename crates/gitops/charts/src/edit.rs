//! The edits that move a pin, and the bytes of the files after them. Pure.

use nico_chart_registry::Source;
use nico_gitops::Repository;
use nico_gitops::graph::Clusters;
use nico_gitops::load::RawFile;
use nico_gitops::rules::bootstrap::helmfiles;
use nico_gitops::source::{FileId, Location};
use nico_versions::{Listed, Version};

use crate::pins::{self, Pin, Wanted};
use crate::spot::{self, Written};

/// A text in place of another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Edit {
    pub(crate) at: Location,
    pub(crate) text: String,
}

/// The move of one pin.
#[derive(Debug)]
pub(crate) struct Move {
    pub(crate) edits: Vec<Edit>,
    /// The pin's reference afterwards.
    pub(crate) reference: String,
}

/// A file before and after.
#[derive(Debug)]
pub(crate) struct Changed {
    pub(crate) path: String,
    pub(crate) before: Vec<u8>,
    pub(crate) after: Vec<u8>,
}

impl Move {
    /// The move to a version and its digest. `is_offline` if these do not come from the pin's source. The error is the
    /// reason why there is none.
    pub(crate) fn of(
        repository: &Repository,
        clusters: &Clusters,
        pin: &Pin<'_>,
        (to, digest): (&Listed, Option<&str>),
        is_offline: bool,
    ) -> Result<Self, String> {
        let mut texts = Vec::new();
        match (&pin.wanted, &pin.version) {
            (Wanted::Range(..), _) => {
                return Err(
                    "version ranges are not changed automatically; widen the range manually"
                        .to_owned(),
                );
            }
            (Wanted::Opaque, None) if pin.digest.is_some() => {}
            (Wanted::Exact(_), Some(written)) => {
                // A registry knows a tag only as it is spelled there.
                let text = match pin.source {
                    Source::Oci { .. } if !is_offline => to.tag.clone(),
                    _ => spelled_like(&written.text, &to.version),
                };
                let (from, with) = if pin.is_tag { ('+', "_") } else { ('_', "+") };
                texts.push((written, text.replace(from, with)));
            }
            _ => return Err("its tag is not a version".to_owned()),
        }
        if let Some(written) = &pin.digest {
            let digest = digest.ok_or(
                "its digest must be updated too, and the new digest is only available from \
                     the registry",
            )?;
            texts.push((written, digest.to_owned()));
        }
        let edits = texts
            .iter()
            .map(|(written, text)| edit(repository, written, text));
        let mut edits = edits.collect::<Result<Vec<_>, _>>()?;
        if let (Wanted::Exact(from), Some((ours, text))) = (&pin.wanted, texts.first()) {
            for written in in_helmfiles(repository, clusters, pin, from) {
                let text = match written.text == ours.text {
                    true => text.replace('_', "+"),
                    false => spelled_like(&written.text, &to.version),
                };
                edits.push(
                    edit(repository, &written, &text)
                        .map_err(|why| format!("in the helmfile, {why}"))?,
                );
            }
        }
        edits.sort();
        edits.dedup();
        let reference = Vec::from_iter(texts.into_iter().map(|(_, text)| text)).join("@");
        Ok(Self { edits, reference })
    }
}

fn spelled_like(old: &str, new: &Version) -> String {
    let prefix = if old.starts_with('v') { "v" } else { "" };
    format!("{prefix}{}", new.as_str().trim_start_matches('v'))
}

fn edit(repository: &Repository, written: &Written, text: &str) -> Result<Edit, String> {
    let at = written.spot.clone()?.at;
    let documents = repository.documents_of(at.file);
    if documents
        .iter()
        .any(|document| document.root.get("sops").is_some())
    {
        return Err(format!(
            "{} is encrypted, and has to be edited with sops",
            repository.path(at.file)
        ));
    }
    let text = match spot::source(&repository.sources, at) == written.text {
        true => text,
        false => text.strip_prefix('v').ok_or(
            "the `v` prefix is written separately from the version, but the new tag has no `v`",
        )?,
    };
    let text = text.to_owned();
    Ok(Edit { at, text })
}

/// The same version of the same releases in the helmfiles that start their clusters.
fn in_helmfiles(
    repository: &Repository,
    clusters: &Clusters,
    pin: &Pin<'_>,
    version: &Version,
) -> Vec<Written> {
    let entries = helmfiles(repository)
        .flat_map(|(path, entries)| entries.iter().map(move |entry| (path, entry)));
    let found = entries.filter_map(|(path, entry)| {
        pin.releases.iter().find(|release| {
            clusters
                .owner(path)
                .is_none_or(|owner| owner == release.cluster)
                && entry.text_of("name") == Some(release.object.name())
                && entry
                    .text_of("namespace")
                    .is_none_or(|namespace| namespace == release.object.namespace())
        })?;
        let node = entry.get("version")?;
        let text = node
            .text()
            .filter(|text| Version::parse(text).is_ok_and(|told| told == *version))?;
        Some(Written::find(&repository.sources, None, node.at, text))
    });
    found.collect()
}

/// The files after some edits, in the encoding that they had.
pub(crate) fn apply(repository: &Repository, mut edits: Vec<&Edit>) -> Vec<Changed> {
    edits.sort();
    edits.dedup_by_key(|edit| edit.at);
    let files = edits.chunk_by(|a, b| a.at.file == b.at.file).map(|edits| {
        let file = repository.sources.get(edits[0].at.file);
        let mut text = file.text.clone();
        for edit in edits.iter().rev() {
            text.replace_range(edit.at.start as usize..edit.at.end as usize, &edit.text);
        }
        let before = repository.bytes(&file.path).unwrap_or_default();
        let after = nico_yaml::encode_like(&text, &before);
        let path = file.path.clone();
        Changed {
            path,
            before,
            after,
        }
    });
    files.collect()
}

/// Builds the repository with the changed files, and gives a release whose pin is then not the `expected` one.
pub(crate) fn surprise(
    repository: &Repository,
    files: &[Changed],
    expected: &[(&Pin<'_>, String)],
) -> Option<String> {
    let mut changed: Option<Repository> = None;
    for file in files {
        changed = Some(changed.as_ref().unwrap_or(repository).with(RawFile {
            path: file.path.clone(),
            content: Ok(file.after.clone()),
        }));
    }
    let changed = changed?;
    let clusters = Clusters::of(&changed);
    let followers = |pin: &Pin<'_>, reference: &str| -> Vec<(String, FileId, String)> {
        let releases = pin.releases.iter();
        releases
            .map(|release| {
                (
                    release.name(),
                    release.object.node.at.file,
                    reference.to_owned(),
                )
            })
            .collect()
    };
    let (pins, _) = pins::all(&changed, &clusters);
    let found: Vec<_> = pins
        .iter()
        .flat_map(|pin| followers(pin, &pin.reference()))
        .collect();
    let mut expected = expected
        .iter()
        .flat_map(|(pin, reference)| followers(pin, reference));
    expected
        .find(|one| !found.contains(one))
        .map(|(name, ..)| name)
}
