//! Creates the first repository as `nico init` does, and keeps it in memory until the user pushes or downloads it.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use kube::{Client, ResourceExt};
use nico_api::git_sync::DEFAULT_NAME;
use nico_api::names::GitUrl;
use nico_api::{GitSync, GitSyncSpec};
use nico_clusters::report::snapshot::Snapshot;
use nico_enrolment::init::{self, EndpointChoice, Login, Options};
use nico_enrolment::{Error, Fleet, erasure};
use nico_runtime::causes::chain;
use tempfile::TempDir;

use super::draft::Draft;
use super::error::explain;
use super::push;
use super::session::Session;
use super::state::WebUi;

/// The namespace of the machines, and of everything that is created for them.
pub(super) const NAMESPACE: &str = "default";

/// The directory in the archive.
pub(super) const DIRECTORY: &str = "clusters";

/// Maximum time to wait for the first sync before the overview is shown.
const SYNC_TIMEOUT: Duration = Duration::from_secs(20);

/// The state of the last request to create a repository.
#[derive(Clone, Default)]
pub(super) enum Creation {
    #[default]
    None,
    Running,
    /// The error, and the input of the form.
    Failed(String, Draft),
    Done(Arc<Created>),
}

pub(super) struct Created {
    /// Distinguishes this repository from those of other attempts, so that a push sends what the user has seen.
    pub(super) id: String,
    pub(super) cluster: String,
    /// The Git sync as it was set up for the repository.
    pub(super) sync: GitSync,
    pub(super) archive: Vec<u8>,
    pub(super) notes: Vec<String>,
    pub(super) deploy_key: Option<String>,
    /// Describes the disks that the push erases.
    pub(super) erased: Vec<String>,
}

impl Created {
    /// Whether the user has to edit the files before the push.
    pub(super) fn is_incomplete(&self) -> bool {
        self.notes.iter().any(|it| it.contains("TO DO"))
    }

    /// Checks that the form was for this repository, and confirms its erasures.
    fn check_push(&self, fields: &Draft) -> Result<(), Error> {
        if self.id != fields.field("repository") || self.is_incomplete() {
            return Err(refused(
                "nothing was changed: the repository was created again; review it first",
            ));
        }
        if !self.erased.is_empty() {
            fields.confirm(&self.cluster)?;
        }
        Ok(())
    }
}

/// Whether the server has nothing yet that a new repository would replace.
pub(super) fn is_possible(snapshot: &Snapshot) -> bool {
    let mut statuses = snapshot.syncs.iter().flat_map(|it| &it.status);
    snapshot.clusters.iter().next().is_none()
        && statuses.all(|it| it.last_attempted_commit.is_none())
}

/// Checks the form, and starts the creation. It continues if the browser disconnects, because locking the flake's
/// inputs can take minutes.
pub(super) async fn start(ui: &Arc<WebUi>, fleet: Fleet, fields: &Draft) -> Result<(), Error> {
    if !is_possible(&ui.snapshot().await) {
        return Err(refused("the server already has a repository or a cluster"));
    }
    let options = options(fields).await?;
    let begin =
        |it: &mut Creation| !matches!(std::mem::replace(it, Creation::Running), Creation::Running);
    if !ui.creation.send_if_modified(begin) {
        return Err(refused("a repository is already being created"));
    }
    let (ui, mut fields) = (ui.clone(), fields.clone());
    fields.0.remove("token");
    // A thread, because the compiler cannot prove that the future of `init::create` is `Send`.
    let runtime = tokio::runtime::Handle::current();
    std::thread::spawn(move || {
        let creation = match runtime.block_on(create(&ui.client, &fleet, &options)) {
            Ok(created) => Creation::Done(Arc::new(created)),
            Err(error) => Creation::Failed(explain(&error), fields),
        };
        ui.creation.send_replace(creation);
    });
    Ok(())
}

/// Returns the repository that was created last.
pub(super) fn result(ui: &WebUi) -> Result<Arc<Created>, Error> {
    match &*ui.creation.borrow() {
        Creation::Done(created) => Ok(created.clone()),
        _ => Err(refused(
            "the server no longer has the repository; create it again",
        )),
    }
}

/// Pushes the repository, and starts the sync.
pub(super) async fn push(ui: &WebUi, session: &Session, fields: &Draft) -> Result<(), Error> {
    let created = result(ui)?;
    if !is_possible(&ui.snapshot().await) {
        return Err(refused("the server already has a repository or a cluster"));
    }
    created.check_push(fields)?;
    let unpacked = TempDir::new().and_then(|parent| {
        let unpacked = tar::Archive::new(&created.archive[..]).unpack(parent.path());
        unpacked.map(|()| parent)
    });
    let parent = unpacked.map_err(unwritable)?;
    let branch = push::authorize(push::branch(ui, &created.sync).await?, fields);
    let pushed = branch.create(&parent.path().join(DIRECTORY)).await;
    let if_outdated = "start again with an empty repository";
    pushed.map_err(|error| push::advise(&branch, &error, if_outdated))?;
    // The overview shows the result of the sync, whatever it is.
    let client = session.client(ui);
    let synced = nico_sync::sync_now(&client, NAMESPACE, DEFAULT_NAME, SYNC_TIMEOUT).await;
    if synced.is_ok_and(|it| it.contains("KubernetesCluster", &created.cluster)) {
        ui.catch_up(|cache| cache.clusters.get(NAMESPACE, &created.cluster).is_some())
            .await;
    }
    Ok(())
}

async fn options(fields: &Draft) -> Result<Options, Error> {
    let given = |name| Some(fields.field(name)).filter(|it| !it.is_empty());
    let url: GitUrl = fields
        .field("url")
        .parse()
        .map_err(|it| refused(&chain(&it)))?;
    if url.is_file() {
        return Err(refused("the repository needs an SSH or HTTPS URL"));
    }
    let key = given("key");
    if key.is_some_and(|it| it.contains('\n') || it.parse::<nico_ssh::PublicKey>().is_err()) {
        return Err(refused(
            "cannot read your SSH key: paste the line in a file such as ~/.ssh/id_ed25519.pub",
        ));
    }
    let login = match given("token").map(str::to_owned) {
        Some(token) => Some(Login::Token {
            username: None,
            token,
        }),
        None => Login::deploy_key(&url, given("host-key")).await?,
    };
    let distribution = given("distribution").map(str::parse).transpose();
    let endpoint = given("virtual-ip")
        .map(EndpointChoice::virtual_ip)
        .transpose();
    let (nixpkgs, disko) = init::default_inputs();
    Ok(Options {
        cluster: None,
        repository: Some(url),
        login,
        add: vec![],
        control_plane: vec![],
        distribution: distribution.map_err(Error::Refused)?,
        endpoint: endpoint.map_err(Error::Refused)?,
        promote_from: None,
        encryption: None,
        ask: None,
        authorized_keys: Vec::from_iter(key.map(str::to_owned)),
        nixpkgs,
        disko,
    })
}

async fn create(client: &Client, fleet: &Fleet, options: &Options) -> Result<Created, Error> {
    let parent = TempDir::new().map_err(unwritable)?;
    let directory = parent.path().join(DIRECTORY);
    let mut outcome = init::create(fleet, &directory, options).await?;
    let erasures = erasure::predict(client, NAMESPACE, &outcome.objects).await?;
    let layouts = erasure::layouts_in(&directory, &erasures).await;
    let erased = (erasures.iter().zip(&layouts)).flat_map(|(it, disks)| it.describe(disks));
    let archive = pack(&directory).map_err(unwritable)?;

    let (name, cluster) = (outcome.cluster.name_any(), outcome.cluster.spec);
    let mut spec = GitSyncSpec::new(cluster.git_repo.unwrap_or_default());
    (spec.reference, spec.credentials_ref) = (outcome.branch, cluster.credentials_ref);
    let enabled = nico_sync::enable(client, NAMESPACE, DEFAULT_NAME, spec).await;
    let sync =
        enabled.map_err(|it| refused(&format!("cannot set up the Git sync: {}", chain(&it))))?;
    let own = directory.display().to_string();
    for note in &mut outcome.notes {
        *note = note.replace(&own, DIRECTORY);
    }
    Ok(Created {
        id: uuid::Uuid::new_v4().to_string(),
        cluster: name,
        sync,
        archive,
        notes: outcome.notes,
        deploy_key: outcome.deploy_key.map(|it| it.public_key),
        erased: erased.collect(),
    })
}

fn pack(directory: &Path) -> std::io::Result<Vec<u8>> {
    let mut archive = tar::Builder::new(vec![]);
    archive.follow_symlinks(false);
    archive.append_dir_all(DIRECTORY, directory)?;
    archive.into_inner()
}

fn unwritable(error: impl std::fmt::Display) -> Error {
    refused(&format!("cannot write the repository: {error}"))
}

fn refused(why: &str) -> Error {
    Error::Refused(why.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_complete_repository_that_the_user_has_seen_and_confirmed_is_pushed() {
        for (note, erased, form, is_pushed) in [
            ("created", None, "repository=1", true),
            ("created", None, "repository=2", false),
            ("TO DO: lock", None, "repository=1", false),
            (
                "created",
                Some("/dev/sda"),
                "repository=1&confirm=hom",
                false,
            ),
            (
                "created",
                Some("/dev/sda"),
                "repository=1&confirm=home",
                true,
            ),
        ] {
            let created = Created {
                id: "1".to_owned(),
                cluster: "home".to_owned(),
                sync: GitSync::new(DEFAULT_NAME, GitSyncSpec::new("a@b:c")),
                archive: vec![],
                notes: vec![note.to_owned()],
                deploy_key: None,
                erased: Vec::from_iter(erased.map(str::to_owned)),
            };
            let checked = created.check_push(&Draft::parse(form));
            assert_eq!(checked.is_ok(), is_pushed, "{note} {form}");
        }
    }
}
