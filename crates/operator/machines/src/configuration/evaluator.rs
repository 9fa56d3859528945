//! Evaluates configurations that do not exist yet, with the credentials, caches and limits of the controller.

use std::collections::BTreeMap;
use std::sync::Arc;

use nico_api::NixosConfiguration;
use nico_api::names::FlakeAttribute;
use nico_runtime::causes::chain;
use tokio::sync::SetOnce;

use super::controller::Reconciler;
use super::desired::{Desired, Purpose, Request};
use super::files::Files;
use super::step_error::StepError;
use crate::nix::{Evaluated, Tree};

/// Fetches and evaluates flakes for the cluster controller. No host is contacted.
#[derive(Clone, Default)]
pub struct Evaluator(pub(super) Arc<SetOnce<Arc<Reconciler>>>);

impl Evaluator {
    /// Evaluates outputs of one source tree, without additional files. Each `spec.ref` must be a commit.
    ///
    /// # Errors
    /// The message that the first of them to fail would have in its status.
    pub async fn evaluate(&self, configurations: &[NixosConfiguration]) -> Result<(), String> {
        let reconciler = self.0.wait().await;
        let read = |it| Request::read(it, Purpose::Install).map_err(|blocker| blocker.message);
        let requests: Vec<Request> = configurations.iter().map(read).collect::<Result<_, _>>()?;
        let (Some(first), Some(request)) = (configurations.first(), requests.first()) else {
            return Ok(());
        };
        let credentials = reconciler.observer.credentials(first).await;
        let credentials = (credentials.map_err(|error| chain(&error))?).map_err(|it| it.message)?;
        let commit = request.reference.parse().map_err(|error| chain(&error))?;
        let desired = Desired::new(
            first,
            request.clone(),
            credentials,
            commit,
            Files::default(),
        );
        let outputs = requests
            .into_iter()
            .map(|it| (it.attribute, false))
            .collect();
        let evaluated = evaluate(reconciler, &desired, &outputs).await;
        evaluated.map(drop).map_err(|error| chain(&error))
    }
}

/// Flake outputs, each with whether its disk layout is needed. For reset systems, the names are those of their machines.
pub(super) type Outputs = BTreeMap<FlakeAttribute, bool>;

pub(super) async fn evaluate(
    reconciler: &Reconciler,
    desired: &Desired,
    outputs: &Outputs,
) -> Result<Vec<Evaluated>, StepError> {
    let export = desired.export(&reconciler.observer.mirrors).await?;
    let directory = &desired.request.directory;
    let workspace =
        reconciler
            .workspaces
            .create(export.path(), directory, desired.files.files.clone());
    let workspace = workspace.await?;
    let tree = Tree {
        root: &workspace.tree(),
        directory,
        entry: &workspace.path().join("entry"),
        provenance: &desired.provenance(export.revisions()),
    };
    let (request, redactor) = (&desired.request, &desired.files.redactor);
    let mut found = Outputs::new();
    for (name, disk_layout) in outputs {
        let output = match request.purpose {
            Purpose::Install => name.clone(),
            Purpose::Remove => {
                reconciler
                    .nix
                    .output_for_machine(&tree, &request.attribute, name.as_str(), redactor)
                    .await?
            }
        };
        found.insert(output, *disk_layout);
    }
    let (all, mut systems) = (found.keys().cloned().collect(), vec![]);
    for (output, disk_layout) in &found {
        systems.push(
            reconciler
                .nix
                .evaluate(&tree, output, *disk_layout, &all, redactor)
                .await?,
        );
    }
    Ok(systems)
}
