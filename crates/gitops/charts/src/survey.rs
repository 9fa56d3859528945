//! A whole run: find the pins, ask their sources side by side, judge, and write.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::thread;

use futures::future::join_all;
use nico_chart_registry::Client;
use nico_gitops::Repository;
use nico_gitops::graph::Clusters;

use crate::compare::Kubernetes;
use crate::edit::Move;
use crate::fetch::Fetched;
use crate::finding::some_of;
use crate::judge::Judge;
use crate::logins::Logins;
use crate::pins::{self, Pin};
use crate::render::render;
use crate::report::{Judged, Report};
use crate::selection::{UnknownApp, select};
use crate::versions::Target;
use crate::write::{WriteError, write};

/// The options of a run.
#[derive(Debug, Default)]
pub struct Survey<'a> {
    /// Names of HelmReleases or charts; none for all.
    pub apps: &'a [String],
    /// The version to propose.
    pub target: Target,
    /// A folder that stands in for all registries.
    pub offline: Option<&'a Path>,
    /// The version of the cluster, if it is known.
    pub kubernetes: Option<Kubernetes>,
    /// True if pins without errors are edited.
    pub write: bool,
    /// True if those with errors are edited too.
    pub force: bool,
    /// True if the Secrets that sources refer to are used.
    pub use_secrets: bool,
}

/// Errors of a run. A source that fails is none: it is in the report.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The repository has nothing to compare.
    #[error("there is no HelmRelease under {0}")]
    NoRelease(String),
    /// An app does not exist.
    #[error(transparent)]
    UnknownApp(#[from] UnknownApp),
    /// One of these two, while parts of the repository cannot be read.
    #[error("{0}; it may be hidden by errors in {1}, which `nico gitops check` reports")]
    Hidden(Box<Error>, String),
    /// The files cannot be edited.
    #[error(transparent)]
    Write(#[from] WriteError),
}

impl Survey<'_> {
    /// Judges the pins of a repository that was loaded from `root`. It blocks while it compares.
    ///
    /// # Errors
    /// If there is no HelmRelease or none of a name, or the files cannot be written.
    pub async fn run(
        &self,
        root: &Path,
        repository: &Repository,
        client: &Client,
    ) -> Result<Report, Error> {
        let clusters = Clusters::of(repository);
        let (all, unjudged) = pins::all(repository, &clusters);
        let unread = unread(repository, &clusters);
        let selected = match all.is_empty() && unjudged.is_empty() {
            true => Err(Error::NoRelease(root.display().to_string())),
            false => select(&all, &unjudged, self.apps).map_err(Error::from),
        };
        let (chosen, not_judged) = selected.map_err(|error| match unread.is_empty() {
            true => error,
            false => Error::Hidden(error.into(), some_of(&Vec::from_iter(unread.clone()))),
        })?;
        let pins: Vec<&Pin<'_>> = chosen.iter().map(|index| &all[*index]).collect();
        if self.offline.is_none() {
            let logins = Logins::new(root, self.use_secrets);
            for pin in &pins {
                if let Some((secrets, release)) = pin.secrets.as_ref().zip(pin.releases.first()) {
                    logins.offer(client, repository, release.graph, &pin.source, secrets);
                }
            }
        }
        let fetched = join_all(
            pins.iter()
                .map(|pin| Fetched::of(client, pin, &self.target, self.offline)),
        )
        .await;

        let has_helm = AtomicBool::new(true);
        let kubernetes = self.kubernetes.as_ref();
        let judge = Judge {
            repository,
            kubernetes,
            render: &|release, chart, values| {
                let rendered = render(repository, release, chart, values, kubernetes);
                has_helm.fetch_and(rendered.is_some(), Relaxed);
                rendered
            },
        };
        let mut judged = on_all_cores(pins.len(), &|index| judge.pin(pins[index], &fetched[index]));

        if self.write {
            let all_three = chosen.iter().zip(&mut judged).zip(&fetched);
            let candidates = all_three.filter_map(|((index, judged), fetched)| {
                let to = (
                    fetched.proposed.as_ref()?,
                    fetched.new.as_ref()?.digest.as_deref(),
                );
                let planned = Move::of(
                    repository,
                    &clusters,
                    &all[*index],
                    to,
                    self.offline.is_some(),
                );
                Some((*index, judged, planned))
            });
            write(root, repository, &all, candidates.collect(), self.force)?;
        }
        Ok(Report {
            kubernetes: self.kubernetes.clone(),
            has_helm: has_helm.load(Relaxed),
            pins: judged,
            not_judged,
            unread,
        })
    }
}

fn unread(repository: &Repository, clusters: &Clusters) -> BTreeSet<String> {
    // Templates of charts are no YAML, and no part of a build.
    let files = repository
        .findings
        .iter()
        .map(|finding| finding.location.file);
    let files = files.filter(|file| {
        clusters.taken_in.contains(file)
            || repository
                .sources
                .get(*file)
                .text
                .contains("kind: HelmRelease")
    });
    let kustomizations = clusters
        .iter()
        .flat_map(|graph| graph.kustomizations.values());
    let failed = kustomizations
        .filter(|one| one.has_failed)
        .map(|one| one.object.display_name().to_string());
    files
        .map(|file| repository.path(file).to_owned())
        .chain(failed)
        .collect()
}

fn on_all_cores(count: usize, judge: &(dyn Fn(usize) -> Judged + Sync)) -> Vec<Judged> {
    let results: Vec<OnceLock<Judged>> = (0..count).map(|_| OnceLock::new()).collect();
    let next = AtomicUsize::new(0);
    let work = || {
        let indexes = std::iter::repeat_with(|| next.fetch_add(1, Relaxed));
        for index in indexes.take_while(|index| *index < count) {
            results[index].get_or_init(|| judge(index));
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism()
            .map_or(1, NonZeroUsize::get)
            .min(count)
        {
            scope.spawn(work);
        }
    });
    results
        .into_iter()
        .filter_map(OnceLock::into_inner)
        .collect()
}
