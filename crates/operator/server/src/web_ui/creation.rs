//! Creates the first repository as `nico init` does, and keeps it in memory for the user to download and push.

use std::path::Path;
use std::sync::Arc;

use kube::Client;
use nico_api::GitSyncSpec;
use nico_api::git_sync::DEFAULT_NAME;
use nico_api::names::GitUrl;
use nico_clusters::report::snapshot::Snapshot;
use nico_enrolment::init::{self, EndpointChoice, Login, Options};
use nico_enrolment::{Error, Fleet, erasure};
use nico_runtime::causes::chain;
use tempfile::TempDir;

use super::draft::Draft;
use super::error::explain;
use super::state::WebUi;

/// The namespace of the machines, and of everything that is created for them.
pub(super) const NAMESPACE: &str = "default";

/// The directory in the archive.
pub(super) const DIRECTORY: &str = "clusters";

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
    pub(super) archive: Vec<u8>,
    pub(super) notes: Vec<String>,
    pub(super) deploy_key: Option<String>,
    /// Describes the disks that the push erases.
    pub(super) erased: Vec<String>,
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
        ask: None,
        authorized_keys: Vec::from_iter(key.map(str::to_owned)),
        nixpkgs,
        disko,
    })
}

async fn create(client: &Client, fleet: &Fleet, options: &Options) -> Result<Created, Error> {
    let unwritable = |error| refused(&format!("cannot write the repository: {error}"));
    let parent = TempDir::new().map_err(unwritable)?;
    let directory = parent.path().join(DIRECTORY);
    let mut outcome = init::create(fleet, &directory, options).await?;
    let erasures = erasure::predict(client, NAMESPACE, &outcome.objects).await?;
    let layouts = erasure::layouts_in(&directory, &erasures).await;
    let erased = (erasures.iter().zip(&layouts)).flat_map(|(it, disks)| it.describe(disks));
    let archive = pack(&directory).map_err(unwritable)?;

    let cluster = outcome.cluster.spec;
    let mut spec = GitSyncSpec::new(cluster.git_repo.unwrap_or_default());
    (spec.reference, spec.credentials_ref) = (outcome.branch, cluster.credentials_ref);
    let enabled = nico_sync::enable(client, NAMESPACE, DEFAULT_NAME, spec).await;
    enabled.map_err(|it| refused(&format!("cannot set up the Git sync: {}", chain(&it))))?;
    let own = directory.display().to_string();
    for note in &mut outcome.notes {
        *note = note.replace(&own, DIRECTORY);
    }
    Ok(Created {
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

fn refused(why: &str) -> Error {
    Error::Refused(why.to_owned())
}
