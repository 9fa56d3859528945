//! Compares the systems of two commits. Staging finds the results in the evaluation cache, so no system is evaluated twice.

use std::collections::BTreeMap;

use kube::{Api, ResourceExt};
use nico_api::comparison::{ChangedFiles, Request, Verdict};
use nico_api::{Machine, NixosConfiguration};
use nico_runtime::category::{Categorized, Category};
use nico_runtime::causes::chain;

use super::controller::Reconciler;
use super::desired::{Desired, Purpose};
use super::evaluator::{Evaluator, Outputs, evaluate};
use crate::git::MirrorError;
use crate::nix::Evaluated;

impl Evaluator {
    /// Finds out whether a commit changes the system of any machine.
    pub async fn compare(&self, request: &Request) -> Verdict {
        let compared = compare(self.0.wait().await, request).await;
        compared.unwrap_or_else(Verdict::Unknown)
    }
}

async fn compare(reconciler: &Reconciler, request: &Request) -> Result<Verdict, String> {
    let Request {
        configurations,
        from,
        to,
        ignored_paths,
    } = request;
    let Some(first) = configurations.first() else {
        return Ok(Verdict::Different(to.clone()));
    };
    // The files do not matter for the repository, and their Secrets may not exist yet.
    let mut first = first.clone();
    first.spec.additional_files.clear();
    let first = desired(reconciler, &first, Purpose::Install).await?;
    let mirror = reconciler
        .observer
        .mirrors
        .get(&first.request.repository, &first.credentials)
        .map_err(|it| chain(&it))?;
    let files = match mirror.changed_files(from, to, ignored_paths).await {
        Err(MirrorError::CommitNotFound { commit, .. }) if commit == from.as_str() => {
            return Ok(Verdict::Different(to.clone()));
        }
        files => files.map_err(|it| chain(&it))?,
    };
    // Without the field, even an empty commit is evaluated, because a flake may use `self.rev`.
    let is_ignored = files == ChangedFiles::Ignored && !ignored_paths.is_empty();
    if is_ignored || has_same_systems(reconciler, request, files, Purpose::Install).await? {
        // The machines need this commit only for a new reset system.
        let keeps_resets = files == ChangedFiles::Nix
            && has_same_systems(reconciler, request, files, Purpose::Remove).await == Ok(true);
        return Ok(Verdict::Same(if keeps_resets {
            ChangedFiles::Other
        } else {
            files
        }));
    }
    let origin = mirror.origin(from, to, ignored_paths).await;
    Ok(Verdict::Different(origin.unwrap_or_else(|_| to.clone())))
}

async fn has_same_systems(
    reconciler: &Reconciler,
    request: &Request,
    files: ChangedFiles,
    purpose: Purpose,
) -> Result<bool, String> {
    let mut trees = BTreeMap::new();
    for configuration in &request.configurations {
        let desired = desired(reconciler, configuration, purpose).await?;
        let output = match purpose {
            Purpose::Install => desired.request.attribute.clone(),
            Purpose::Remove => configuration
                .spec
                .machine_ref
                .name
                .parse()
                .map_err(|it| chain(&it))?,
        };
        let (_, outputs) = trees
            .entry(desired.provenance(None).digest)
            .or_insert((desired, Outputs::new()));
        outputs.insert(
            output,
            configuration.spec.full_install && purpose == Purpose::Install,
        );
    }
    for (old, outputs) in trees.into_values() {
        let new = Desired {
            commit: request.to.clone(),
            ..old.clone()
        };
        let (new, old) = (
            systems(reconciler, &new, &outputs).await?,
            systems(reconciler, &old, &outputs).await?,
        );
        // An edit of a Nix file may have replaced one error with another.
        if new != old || new.is_none() && files == ChangedFiles::Nix {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns `None` if the flake has an error.
async fn systems(
    reconciler: &Reconciler,
    desired: &Desired,
    outputs: &Outputs,
) -> Result<Option<Vec<Evaluated>>, String> {
    match evaluate(reconciler, desired, outputs).await {
        Err(error) if error.category() != Category::InvalidInput => Err(chain(&error)),
        evaluated => Ok(evaluated.ok()),
    }
}

async fn desired(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    purpose: Purpose,
) -> Result<Desired, String> {
    let (observer, namespace) = (
        &reconciler.observer,
        configuration.namespace().unwrap_or_default(),
    );
    let machines = Api::<Machine>::namespaced(observer.client.clone(), &namespace);
    let machine = machines
        .get(&configuration.spec.machine_ref.name)
        .await
        .map_err(|it| chain(&it))?;
    let desired = observer.desired(configuration, &machine, purpose).await;
    desired.map_err(|it| chain(&it))?.map_err(|it| it.message)
}
