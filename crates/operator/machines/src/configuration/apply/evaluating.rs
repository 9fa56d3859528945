//! Exports the source tree of an attempt and evaluates its flake output.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use kube::ResourceExt;

use super::super::desired::{Desired, Purpose};
use super::super::install::Installation;
use super::super::related;
use super::super::workspace::Workspace;
use super::{Run, StepError};
use crate::git::Export;
use crate::nix::{Evaluated, Tree};

impl Run<'_> {
    pub(super) async fn export(&self) -> Result<Arc<Export>, StepError> {
        let mirrors = &self.reconciler.observer.mirrors;
        Ok(self.attempt.desired.export(mirrors).await?)
    }

    pub(super) async fn create_workspace(&self, export: &Path) -> Result<Workspace, StepError> {
        let desired = &self.attempt.desired;
        let directory = &desired.request.directory;
        let files = desired.files.files.clone();
        let workspaces = &self.reconciler.workspaces;
        Ok(workspaces.create(export, directory, files).await?)
    }

    /// Returns the name and the directory of each input of the flake.
    pub(super) async fn inputs(
        &self,
        workspace: &Workspace,
    ) -> Result<Vec<(String, PathBuf)>, StepError> {
        let desired = &self.attempt.desired;
        let tree = Tree {
            root: &workspace.tree(),
            directory: &desired.request.directory,
            entry: &workspace.path().join("entry"),
            provenance: &desired.provenance(self.revisions),
        };
        Ok(self.reconciler.nix.inputs(&tree, &self.redactor).await?)
    }

    /// Evaluates the system, and its disk layout if the machine is about to be installed.
    pub(super) async fn evaluate(
        &self,
        desired: &Desired,
        workspace: &Workspace,
    ) -> Result<Evaluated, StepError> {
        let request = &desired.request;
        let (root, entry) = (workspace.tree(), workspace.path().join("entry"));
        let tree = Tree {
            root: &root,
            directory: &request.directory,
            entry: &entry,
            provenance: &desired.provenance(self.revisions),
        };
        let (nix, cached) = (&self.reconciler.nix, self.reconciler.store.state());
        let cached = cached.iter().filter_map(|object| object.0.as_ref().ok());
        let others = related::outputs(self.configuration, desired, cached);
        let machine = self.attempt.machine.name_any();
        let attribute = match request.purpose {
            Purpose::Install => request.attribute.clone(),
            Purpose::Remove => {
                nix.output_for_machine(&tree, &request.attribute, &machine, &self.redactor)
                    .await?
            }
        };
        let disk_layout = self.installation() == Installation::Start;
        Ok(nix
            .evaluate(&tree, &attribute, disk_layout, &others, &self.redactor)
            .await?)
    }
}
