//! Finds the clusters to preview, and applies the manifests of the previewed revision to their state.

use std::collections::BTreeSet;
use std::path::Path;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use nico_api::git_sync::managed_by;
use nico_api::{GitSync, KubernetesCluster};
use nico_cluster_plan::observed::{Observed, Source};
use nico_clusters::Settings;
use nico_clusters::observe::ObserveError;
use nico_clusters::report::read;
use nico_sync::manifests::File;
use nico_yaml::Manifest;

use crate::cluster::{self, Context};
use crate::error::Error;
use crate::evaluate::Systems;
use crate::manifests;
use crate::report::{ClusterPreview, Outcome, Preview};
use crate::source::{Repository, Revision, Sources, Target, is_same_repository};

/// The clusters and the revision to preview.
pub struct Request {
    /// The files to preview.
    pub target: Target,
    /// The namespace; `None` for all namespaces.
    pub namespace: Option<String>,
    /// The name of the cluster; `None` for all clusters.
    pub cluster: Option<String>,
    /// The directory of the manifests in the repository, for clusters that no Git sync manages.
    pub manifests: String,
    /// The operator's settings.
    pub settings: Settings,
}

struct Previewer<'a> {
    client: &'a Client,
    request: &'a Request,
    syncs: Vec<GitSync>,
    context: Context<'a>,
}

/// Previews a revision. `progress` receives a line before each step that takes long.
///
/// # Errors
/// If a cluster, a commit or a manifest cannot be read, or Nix cannot be run.
pub async fn preview(
    client: &Client,
    request: &Request,
    progress: &dyn Fn(&str),
) -> Result<Preview, Error> {
    preview_with(Systems::new(), client, request, progress).await
}

/// Like [`preview`], for a server whose own work comes first.
pub async fn preview_in_background(client: &Client, request: &Request) -> Result<Preview, Error> {
    preview_with(Systems::in_background(), client, request, &|_| {}).await
}

async fn preview_with(
    systems: Systems,
    client: &Client,
    request: &Request,
    progress: &dyn Fn(&str),
) -> Result<Preview, Error> {
    let (now, parameters) = (Timestamp::now(), ListParams::default());
    let (clusters, syncs): (Api<KubernetesCluster>, Api<GitSync>) = match &request.namespace {
        Some(it) => (
            Api::namespaced(client.clone(), it),
            Api::namespaced(client.clone(), it),
        ),
        None => (Api::all(client.clone()), Api::all(client.clone())),
    };
    let unlisted = |kinds| move |source| Error::List { kinds, source };
    let clusters = clusters.list(&parameters).await;
    let clusters = clusters.map_err(unlisted("KubernetesClusters"))?.items;
    let syncs = match syncs.list(&parameters).await {
        Err(kube::Error::Api(status)) if matches!(status.code, 403 | 404) => Vec::new(),
        syncs => syncs.map_err(unlisted("GitSyncs"))?.items,
    };
    let mut previewer = Previewer {
        client,
        request,
        syncs,
        context: Context {
            sources: Sources::new(request.target.clone(), request.settings.allow_file_urls).await?,
            systems,
            progress,
            now,
        },
    };
    let is_requested = |name: &str| request.cluster.as_ref().is_none_or(|it| it == name);
    let mut previews = Vec::new();
    for cluster in clusters.iter().filter(|it| is_requested(&it.name_any())) {
        let sync = previewer.sync_of(cluster);
        let observed = previewer.observe(cluster).await?;
        previews.extend(previewer.preview(observed, sync.as_ref()).await?);
    }
    let may_be_new = request.cluster.is_none() || previews.is_empty();
    for sync in previewer.syncs.clone().iter().filter(|_| may_be_new) {
        for cluster in previewer.clusters_in_git(sync).await? {
            let name = cluster.name_any();
            let exists = |it: &KubernetesCluster| {
                it.name_any() == name && it.namespace() == sync.namespace()
            };
            if is_requested(&name) && !clusters.iter().any(exists) {
                let observed = read::without_secrets(client, cluster.clone()).await;
                let observed = observed.map_err(unobserved(&cluster))?;
                if let Some(mut preview) = previewer.preview(observed, Some(sync)).await? {
                    preview
                        .manifests
                        .insert(0, format!("KubernetesCluster {name}: added"));
                    previews.push(preview);
                }
            }
        }
    }
    if previews.is_empty() {
        let namespace = request.namespace.as_deref().unwrap_or_default();
        return Err(Error::Other(match &request.cluster {
            Some(name) => format!("KubernetesCluster {namespace}/{name} not found"),
            None if clusters.is_empty() => "there is no KubernetesCluster to preview".to_owned(),
            None => "cannot find a cluster that uses this repository; name the cluster".to_owned(),
        }));
    }
    clusters
        .iter()
        .for_each(|it| _ = remark_on_promotion(it, &mut previews));
    Ok(Preview {
        observed_at: Time(now),
        api: None,
        clusters: previews,
    })
}

/// Says that a cluster gets its changes late, and whether the one that it follows tries them.
fn remark_on_promotion(cluster: &KubernetesCluster, previews: &mut [ClusterPreview]) -> Option<()> {
    let from = &cluster.spec.promotion.as_ref()?.from;
    let find = |name: &str| {
        previews.iter().position(|it| {
            it.name == name && Some(&it.namespace) == cluster.metadata.namespace.as_ref()
        })
    };
    let changes = |index: usize| {
        previews[index]
            .machines
            .iter()
            .any(|it| it.outcome != Outcome::Unchanged)
    };
    let own = find(&cluster.name_any()).filter(|it| changes(*it))?;
    let remark = match find(from).map(changes) {
        Some(true) => format!("the cluster gets this commit after its soak on {from}"),
        Some(false) => {
            format!("{from} does not test this commit, which changes none of its systems")
        }
        None => format!(
            "the cluster gets this commit through {from}, which does not test it unless its own systems change"
        ),
    };
    previews[own].remarks.push(remark);
    Some(())
}

fn unobserved(cluster: &KubernetesCluster) -> impl FnOnce(ObserveError) -> Error {
    let cluster = format!(
        "{}/{}",
        cluster.namespace().unwrap_or_default(),
        cluster.name_any()
    );
    |source| Error::Observe { cluster, source }
}

impl Previewer<'_> {
    fn sync_of(&self, cluster: &KubernetesCluster) -> Option<GitSync> {
        let name = managed_by(&cluster.metadata)?;
        let mut syncs = self.syncs.iter();
        let sync = syncs.find(|it| it.name_any() == name && it.namespace() == cluster.namespace());
        sync.cloned()
    }

    async fn observe(&self, cluster: &KubernetesCluster) -> Result<Observed, Error> {
        let (namespace, name) = (cluster.namespace().unwrap_or_default(), cluster.name_any());
        let (settings, now) = (&self.request.settings, self.context.now);
        let observed = match read::read(self.client, settings, &namespace, &name, now).await {
            Ok(Some(observed)) => Ok(observed),
            Ok(None) => read::without_secrets(self.client, cluster.clone()).await,
            Err(ObserveError::Read {
                source: kube::Error::Api(status),
                ..
            }) if status.code == 403 => read::without_secrets(self.client, cluster.clone()).await,
            Err(error) => Err(error),
        };
        observed.map_err(unobserved(cluster))
    }

    /// Returns the repository that the cluster's spec names.
    async fn repository(&self, observed: &Observed) -> Result<Repository, Error> {
        let (spec, configurations) = (&observed.cluster.spec, observed.configurations.values());
        // The configurations show the operator's default repository.
        let used = configurations.clone().map(|it| &it.spec.git_repo);
        let urls = [&spec.git_repo, &self.request.settings.default_git_repo].into_iter();
        let url = urls.chain(used).flatten().find(|it| !it.is_empty());
        let url = url.ok_or_else(|| {
            Error::Other(format!(
                "cannot preview cluster {}: spec.gitRepo is empty; set it, or use --default-git-repo",
                observed.name()
            ))
        })?;
        let deployed = configurations.filter(|it| it.spec.git_repo.as_ref() == Some(url));
        let deployed = deployed.filter_map(|it| it.status.as_ref()?.applied_commit.clone());
        let synced = self.syncs.iter().filter(|it| it.spec.git_repo == *url);
        let deployed = deployed.chain(synced.filter_map(synced_commit)).collect();
        let namespace = observed.cluster.namespace().unwrap_or_default();
        let secrets = Api::namespaced(self.client.clone(), &namespace);
        let mut repository =
            Repository::new(&secrets, url, spec.credentials_ref.as_ref(), deployed).await?;
        repository.recurse_submodules = spec.recurse_submodules;
        Ok(repository)
    }

    /// Returns the clusters in the previewed manifests of a sync.
    async fn clusters_in_git(&mut self, sync: &GitSync) -> Result<Vec<KubernetesCluster>, Error> {
        let (spec, namespace) = (&sync.spec, sync.namespace().unwrap_or_default());
        let secrets = Api::namespaced(self.client.clone(), &namespace);
        let (credentials, deployed) = (spec.credentials_ref.as_ref(), synced_commit(sync));
        let deployed = BTreeSet::from_iter(deployed);
        let repository = Repository::new(&secrets, &spec.git_repo, credentials, deployed).await?;
        let sources = &mut self.context.sources;
        if sources.is_unrelated(&repository).await {
            return Ok(Vec::new());
        }
        // The reference may exist only in the repository of a flake.
        let Ok(revision) = sources.target(&repository).await else {
            return Ok(Vec::new());
        };
        let manifests = parse_synced(&files(&revision.checkout.path, &spec.path)?)?;
        let clusters = manifests::of_kind(&manifests, "KubernetesCluster", &namespace);
        let clusters = clusters
            .into_values()
            .map(|it| manifests::new_cluster(it, &namespace));
        let mut clusters: Vec<_> = Result::from_iter(clusters)?;
        let is_here = |url: &String| is_same_repository(url, &spec.git_repo);
        clusters.retain(|it| it.spec.git_repo.as_ref().is_none_or(is_here));
        Ok(clusters)
    }

    /// Returns `None` for a cluster that was not named, and to which the revision does not apply.
    async fn preview(
        &mut self,
        mut observed: Observed,
        sync: Option<&GitSync>,
    ) -> Result<Option<ClusterPreview>, Error> {
        let (name, is_named) = (observed.name(), self.request.cluster.is_some());
        if observed.cluster.metadata.deletion_timestamp.is_some() {
            let message = format!("cannot preview cluster {name}: it is being deleted");
            return if is_named {
                Err(Error::Other(message))
            } else {
                Ok(None)
            };
        }
        let running = self.repository(&observed).await?;
        let is_unrelated = self.context.sources.is_unrelated(&running).await;
        if is_unrelated && !is_named {
            return Ok(None);
        }
        let mut revision = self.context.sources.target(&running).await?;
        if is_unrelated {
            let remark = format!(
                "the working tree does not seem to be a clone of {}",
                running.url
            );
            revision.remarks.push(remark);
        }
        let before = observed.cluster.spec.clone();
        let applied = self
            .apply_manifests(&mut observed, sync, &running, &mut revision)
            .await?;

        let (after, mut commit) = (&observed.cluster.spec, revision.checkout.commit.clone());
        let repository = self.repository(&observed).await?;
        let reference = after.reference.as_deref().filter(|it| !it.is_empty());
        if after.reference != before.reference || repository.url != running.url {
            commit = self.context.sources.resolve(&repository, reference).await?;
            revision.remarks.push(format!(
                "the manifest selects another source, so the systems are those of commit {}",
                commit.short()
            ));
        } else if let Some((sync, reference)) = sync.zip(reference)
            && sync.spec.reference != reference
        {
            revision.remarks.push(format!(
                "the cluster follows {reference}, so a merge into {} changes only its manifests",
                sync.spec.reference
            ));
        }
        observed.source = Source::Resolved {
            repository: repository.url.clone(),
            commit,
        };
        let mut preview =
            cluster::preview(&mut self.context, &observed, [&running, &repository]).await?;
        preview.revision = revision.report;
        preview.remarks.splice(..0, revision.remarks);
        preview.manifests.extend(applied.cluster);
        for machine in &mut preview.machines {
            let Ok(name) = machine.name.parse() else {
                continue;
            };
            preview
                .manifests
                .extend(applied.machines.get(&name).cloned());
            if applied.added.contains(&name) && machine.outcome == Outcome::Join {
                let remark = "assumed to run NixOS already; with installMode: Auto, a machine that has booted the \
                              NixOS installer has its disks erased";
                machine.changes.remarks.push(remark.to_owned());
            }
        }
        Ok(Some(preview))
    }

    /// Applies the changes to the manifests since the deployed commit.
    async fn apply_manifests(
        &mut self,
        observed: &mut Observed,
        sync: Option<&GitSync>,
        repository: &Repository,
        revision: &mut Revision,
    ) -> Result<manifests::Applied, Error> {
        let status = observed.cluster.status.as_ref();
        let (directory, deployed) = match sync {
            Some(sync) if !is_same_repository(&sync.spec.git_repo, repository.url.as_str()) => {
                return Ok(manifests::Applied::default());
            }
            Some(sync) => (&sync.spec.path, synced_commit(sync)),
            None => {
                let revision = status.and_then(|it| it.revision.as_ref());
                (
                    &self.request.manifests,
                    revision.map(|it| it.commit.clone()),
                )
            }
        };
        let new = files(&revision.checkout.path, directory)?;
        if new.is_empty() {
            return Ok(manifests::Applied::default());
        }
        let old = match deployed.and_then(|it| it.parse().ok()) {
            Some(commit) => files(
                &self.context.sources.fetch(repository, &commit).await?.path,
                directory,
            )?,
            None => Vec::new(),
        };
        let is_changed = |file: &&File| !old.iter().any(|it| it.content == file.content);
        for file in new.iter().filter(is_changed) {
            let path = &file.path;
            if String::from_utf8_lossy(&file.content).contains("ENC[AES256_GCM,") {
                let remark =
                    format!("{path} changes, but is encrypted, so its effects are not included");
                revision.remarks.push(remark);
            } else if let (None, Err(error)) =
                (sync, nico_yaml::read_manifests(&file.content, path))
            {
                return Err(Error::Other(error.to_string()));
            }
        }
        let new = match sync {
            Some(_) => parse_synced(&new)?,
            // Another tool applies these manifests, and may merge them with others first.
            None => {
                let manifests = parse_readable(&new);
                let errors = nico_sync::unknown_fields(&new, &manifests);
                refuse(&errors, "the API server would reject this revision")?;
                manifests
            }
        };
        let applied = manifests::apply(observed, &parse_readable(&old), &new)?;
        if applied.is_removed {
            revision.remarks.push(match sync {
                Some(_) => "the cluster's manifest is removed; the cluster stays until you run `nico delete`",
                None => "the cluster's manifest is removed; the preview assumes that the cluster stays",
            }.to_owned());
        }
        Ok(applied)
    }
}

fn synced_commit(sync: &GitSync) -> Option<String> {
    sync.status.as_ref()?.last_applied_commit.clone()
}

fn files(root: &Path, directory: &str) -> Result<Vec<File>, Error> {
    nico_sync::manifests::files_in(root, directory).map_err(Error::file(Path::new(directory)))
}

/// Reads manifests as a Git sync does, which applies none of them if one is invalid.
fn parse_synced(files: &[File]) -> Result<Vec<Manifest>, Error> {
    const REJECTED: &str = "the Git sync would reject this revision";
    let manifests = nico_sync::manifests::read(files, None).map_err(|errors| {
        let errors = Vec::from_iter(errors.iter().map(ToString::to_string)).join("\n");
        Error::Other(format!("{REJECTED}:\n{errors}"))
    })?;
    refuse(&nico_sync::schema_errors(files, &manifests), REJECTED)?;
    Ok(manifests)
}

/// Fails if there are any errors.
fn refuse(errors: &[String], consequence: &str) -> Result<(), Error> {
    match errors.join("\n").as_str() {
        "" => Ok(()),
        errors => Err(Error::Other(format!("{consequence}:\n{errors}"))),
    }
}

fn parse_readable(files: &[File]) -> Vec<Manifest> {
    let read = |file: &File| nico_yaml::read_manifests(&file.content, &file.path).ok();
    files.iter().filter_map(read).flatten().collect()
}
