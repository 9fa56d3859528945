//! `nico init`: creates a flake repository for the enrolled machines, or adds machines to one. Existing manifests only
//! get additions. Other existing files are never changed, except by an [`Upgrade`].

mod credentials;
mod distribution;
mod encryption;
mod endpoint;
mod files;
mod host;
mod machines;
mod manifests;
mod repository;
mod roles;
pub mod server_module;
mod target;
mod template;
mod upgrade;
#[cfg(test)]
mod variants;

use std::path::Path;

use kube::ResourceExt;
use kube::api::{DynamicObject, ListParams};
use nico_api::KubernetesCluster;
use nico_api::names::GitUrl;

use crate::error::Error;
use crate::fleet::Fleet;
pub use credentials::{DeployKey, Login};
pub use distribution::Distribution;
pub use encryption::Encryption;
pub use endpoint::{Ask, EndpointChoice};
pub(crate) use files::lacks_virtual_ip;
pub(crate) use files::{DISKO, NIXPKGS};
pub use machines::NewMachine;
pub use manifests::DIRECTORY as MANIFESTS;
use manifests::{Manifests, listed_machines};
use repository::Repository;
pub use repository::RepositoryState;
use target::Target;
pub use upgrade::{Change, Plan, Upgrade, distribution_of, outdated};

/// Settings of the repository to create or extend.
pub struct Options {
    /// Name of the cluster. Defaults to the only cluster in the manifests, or else to `home`.
    pub cluster: Option<String>,
    /// The cluster that a new one follows.
    pub promote_from: Option<String>,
    /// The URL from which the operator will fetch a new cluster's flake. Defaults to the URL of another cluster in
    /// the manifests, or else to the directory itself.
    pub repository: Option<GitUrl>,
    /// The credentials to store for a private repository.
    pub login: Option<Login>,
    /// Hosts to enroll. If there are any, no other machine is added, and the result is committed.
    pub add: Vec<NewMachine>,
    /// Names of the control plane nodes. If empty, they are chosen automatically.
    pub control_plane: Vec<String>,
    /// The distribution of a new flake, by default k3s. An existing flake must have this one.
    pub distribution: Option<Distribution>,
    /// The encryption of the disks that NICO installs. A flake that has one keeps it.
    pub encryption: Option<Encryption>,
    /// The endpoint for a cluster that has none.
    pub endpoint: Option<EndpointChoice>,
    /// Asks the user for an endpoint if the control plane needs one and there is no choice yet.
    pub ask: Option<Ask>,
    /// SSH public keys of the users who may log in as root.
    pub authorized_keys: Vec<String>,
    /// Flake reference of nixpkgs.
    pub nixpkgs: String,
    /// Flake reference of disko.
    pub disko: String,
}

/// The result of [`create`].
pub struct Outcome {
    /// What was done and what remains to do, one note per line. The latter contain `TO DO`.
    pub notes: Vec<String>,
    /// The cluster as its manifest describes it now.
    pub cluster: KubernetesCluster,
    /// The distribution of the flake.
    pub distribution: Distribution,
    /// The machines that were added to an existing cluster's manifest.
    pub added: Vec<String>,
    /// The manifests of the cluster and of all Machines.
    pub objects: Vec<DynamicObject>,
    /// The key that the user has to authorize on the Git server.
    pub deploy_key: Option<DeployKey>,
    /// The branch that is deployed, unless the cluster names another one.
    pub branch: String,
    /// The state of the Git repository.
    pub repository: RepositoryState,
}

/// Returns the flake references of nixpkgs and disko: those in the environment, or else the current releases.
pub fn default_inputs() -> (String, String) {
    let input = |variable: &str, default: &str| {
        let given = std::env::var(variable).ok().filter(|it| !it.is_empty());
        given.unwrap_or(default.to_owned())
    };
    (
        input("NICO_INIT_NIXPKGS", NIXPKGS),
        input("NICO_INIT_DISKO", DISKO),
    )
}

/// Returns the URL with which the operator reads `directory` itself.
pub fn file_url(directory: &Path) -> String {
    let url = format!("file://{}", directory.display());
    url.replace('%', "%25").replace(' ', "%20")
}

/// Fails if `directory` has a flake that would not import the generated files.
fn refuse_own_flake(directory: &Path) -> Result<(), Error> {
    if !directory.join("flake.nix").exists() || Upgrade::of(directory)?.is_some() {
        return Ok(());
    }
    Err(Error::Refused(format!(
        "{} has a flake of your own, and `nico init` writes a new one; to let NICO manage the cluster that your flake runs, use \
         `nico adopt`; for a new cluster, name an empty directory",
        directory.display()
    )))
}

/// Writes the files that are missing in `directory`, adds new machines to its manifests, and stores the Git
/// credentials. If the repository has no commits yet, also commits.
///
/// # Errors
/// If the directory has a flake of the user's own, no accepted and inspected machine is available, a host cannot be surveyed, the credentials do not fit the URL,
/// the distribution or the endpoint cannot be used, a manifest is invalid, or a file cannot be written.
pub async fn create(fleet: &Fleet, directory: &Path, options: &Options) -> Result<Outcome, Error> {
    let (mut notes, mut repository) = (Vec::new(), Repository::open(directory).await);
    let mut manifests = Manifests::read(directory)?;
    if manifests.clusters()?.is_empty() {
        refuse_own_flake(directory)?;
    }
    let distribution = distribution_of(directory, options.distribution.as_ref())?;
    let target = Target::choose(
        &manifests,
        directory,
        options,
        fleet.namespace(),
        &mut notes,
    )?;
    if target.existing.is_none() && repository.is_subdirectory() {
        return Err(Error::Refused(format!(
            "cannot add the cluster {}: {} is not the top of its Git repository; write its manifest, with configurationSubdir",
            target.name,
            directory.display()
        )));
    }
    credentials::check_url(&target.url).await?;
    if options.login.is_some() && target.credentials.is_none() {
        credentials::check_unused(fleet, &target.secret(), &target.url).await?;
    }
    let secret = match &options.login {
        Some(login) => {
            Some(credentials::prepare(fleet, &target.secret(), &target.url, login).await?)
        }
        None => None,
    };
    let mut enrolled = Vec::new();
    for new in &options.add {
        enrolled.push(machines::enroll(fleet, new).await?);
    }
    let is_considered = |name: &str| {
        let is_in = |names: &[String]| names.iter().any(|it| it == name);
        !is_in(&target.taken) && (enrolled.is_empty() || is_in(&enrolled))
    };
    let machines = machines::candidates(fleet, &target.name, is_considered, &mut notes).await?;
    roles::check_names(&enrolled, &machines)?;
    let branch = repository.branch().await;
    notes.extend(target.edit(&mut manifests, options, &machines, &branch)?);
    let edited_cluster = |manifests: &Manifests| {
        let cluster = manifests.cluster(&target.name);
        cluster.map(|it| it.expect("the cluster was read or added"))
    };
    let (previous, planned) = (target.existing.as_ref(), edited_cluster(&manifests)?);
    let previous = previous.map(|(_, it)| it);
    let endpoint = endpoint::choose(
        fleet,
        options,
        &distribution,
        previous,
        &planned.1,
        &manifests,
        &mut notes,
    )
    .await?;
    if endpoint.as_ref().is_some_and(|it| it.virtual_ip) {
        notes.extend(lacks_virtual_ip(directory).map(|advice| format!("TO DO: {advice}")));
    }
    let encryption = Encryption::choose(directory, options.encryption.as_ref())?;
    if let Some(encryption) = &encryption {
        let (members, all) = (
            listed_machines(&planned.1),
            fleet.machines().list(&ListParams::default()).await?,
        );
        let members = machines
            .iter()
            .chain(all.iter().filter(|it| members.contains(&it.name_any())));
        let endpoints = endpoint
            .iter()
            .chain(&planned.1.spec.control_plane_endpoint)
            .filter(|it| it.virtual_ip);
        let own = members.filter_map(|it| it.spec.ip_address.as_deref());
        encryption.check_outside(&Vec::from_iter(
            own.chain(endpoints.map(|it| it.host.as_str())),
        ))?;
    }
    notes.extend(endpoint.and_then(|it| manifests.add_endpoint(&planned, &it)));

    let mut flake = files::generate(
        fleet,
        directory,
        options,
        &distribution,
        encryption.as_ref(),
        &machines,
        &mut notes,
    )
    .await?;
    if previous.is_none() {
        manifests.add_rollout(&planned.0, flake.boots_unattended);
    }
    let (_, cluster) = edited_cluster(&manifests)?;
    if cluster.spec.data_plane().size() == 0 {
        notes.extend(files::run_pods_on_controllers(directory, &mut flake.files));
    }

    let deploy_key = match secret {
        Some(secret) => secret.store(fleet).await?,
        None => None,
    };
    let edited = Vec::from_iter(manifests.changes().map(|(path, _)| path));
    // A commit would include the user's unfinished edits of these files.
    let may_commit = !enrolled.is_empty() && !repository.has_changes(&edited).await;
    let mut paths = files::write_missing(
        directory,
        &flake.files,
        &distribution,
        enrolled.is_empty(),
        &mut notes,
    )?;
    for (path, text) in manifests.changes() {
        let file = directory.join(path);
        let previous = std::fs::read(&file).ok();
        notes.extend(previous.is_some().then(|| format!("updated {path}")));
        files::write(
            &file,
            nico_yaml::encode_like(text, &previous.unwrap_or_default()),
        )
        .map_err(Error::file(&file))?;
    }
    if !repository.has_commits() {
        paths = flake.files.keys().map(String::as_str).collect();
    }
    paths.extend(edited);
    let message = may_commit.then(|| format!("Add {}", enrolled.join(", ")));
    notes.extend(
        repository
            .record(&paths, target.url.as_str(), message.as_deref())
            .await?,
    );
    for (name, originals) in &flake.originals {
        host::keep_originals(directory, name, originals)?;
    }

    let mut added = listed_machines(&cluster);
    added.retain(|name| previous.is_some_and(|it| !listed_machines(it).contains(name)));
    let mut objects = manifests.objects("KubernetesCluster");
    objects.retain(|(_, it)| it.name_any() == target.name);
    objects.extend(manifests.objects("Machine"));
    Ok(Outcome {
        notes,
        cluster,
        distribution,
        added,
        objects: objects.into_iter().map(|(_, it)| it).collect(),
        deploy_key,
        branch,
        repository: repository.state().await,
    })
}
