//! Refuses a flake that expects a secret beside itself.
//!
//! Leaving the file out is not enough: a flake may test for it with `builtins.pathExists`, or Git may have a stand-in.
//! Either gives a system without the secret. So the flake is also evaluated with a placeholder.

use kube::ResourceExt;
use nico_api::kubernetes_cluster::SecretFile;
use nico_api::labels::{ADOPTED, CLUSTER};
use nico_api::names::StorePath;
use nico_api::nixos_configuration::ValueType;
use nico_runtime::category::{Categorized, Category};

use super::super::desired::Purpose;
use super::super::files::File;
use super::super::mentions::{self, Mention};
use super::super::workspace::{Workspace, WorkspaceError};
use super::{Run, StepError};
use crate::nix::Evaluated;

/// A file that no flake reads. If it changes a system, that system contains the whole source tree.
const UNREAD: &str = ".nico-placeholder";

impl Run<'_> {
    /// Evaluates the system, and fails if one of the host's secrets would change it by lying beside the flake.
    pub(super) async fn evaluate_without_secrets(
        &self,
        workspace: &Workspace,
    ) -> Result<Evaluated, StepError> {
        let evaluated = self.evaluate(&self.attempt.desired, workspace).await;
        let without = match &evaluated {
            Ok(evaluated) => Some(evaluated.derivation.clone()),
            Err(error) if error.category() == Category::InvalidInput => None,
            Err(_) => return evaluated,
        };
        for (file, mention) in self.mentioned_secrets(workspace).await? {
            match self.derivation_with(&file, workspace).await {
                // The tree has no room for such a file, so the flake cannot expect it there.
                Err(StepError::Workspace(WorkspaceError::Occupied { .. })) => continue,
                Ok(with) if with == without => continue,
                with => with?,
            };
            if mention.is_path || self.derivation_with(UNREAD, workspace).await? == without {
                let is_member = self.configuration.labels().contains_key(CLUSTER);
                return Err(StepError::NeedsSecret {
                    place: mention.place,
                    unsafe_setting: unsafe_setting(&file, is_member),
                    file,
                });
            }
        }
        evaluated
    }

    async fn mentioned_secrets(
        &self,
        workspace: &Workspace,
    ) -> Result<Vec<(String, Mention)>, StepError> {
        let request = &self.attempt.desired.request;
        let files = &self.configuration.spec.additional_files;
        let is_in_flake = |path: &str| files.iter().any(|it| it.path == path && !it.is_for_host());
        let secrets = files
            .iter()
            .filter(|it| it.value_type == ValueType::SecretRef && !is_in_flake(&it.path));
        let names = Vec::from_iter(secrets.map(|it| it.path.clone()));
        // The flake of an adopted cluster was written without NICO, and a reset has no secrets.
        let is_adopted = self.configuration.annotations().contains_key(ADOPTED);
        if names.is_empty() || is_adopted || request.purpose == Purpose::Remove {
            return Ok(Vec::new());
        }
        let (path, directory) = (workspace.tree(), request.directory.clone());
        let inputs = self.inputs(workspace).await?;
        let find = move || {
            mentions::find(&path, &directory, &inputs, names)
                .map_err(|source| WorkspaceError::Storage { path, source })
        };
        let found = tokio::task::spawn_blocking(find).await;
        Ok(found.unwrap_or(Err(WorkspaceError::Interrupted))?)
    }

    /// Returns the system's derivation with a placeholder at `path`, or `None` if the flake then fails to evaluate.
    async fn derivation_with(
        &self,
        path: &str,
        workspace: &Workspace,
    ) -> Result<Option<StorePath>, StepError> {
        let placeholder = File {
            path: path.to_owned(),
            content: b"placeholder".to_vec(),
        };
        let mut desired = self.attempt.desired.clone();
        desired.files.files.push(placeholder.clone());
        let (all, tree) = (&self.reconciler.workspaces, workspace.tree());
        let workspace = all
            .create(&tree, &desired.request.directory, vec![placeholder])
            .await?;
        match self.evaluate(&desired, &workspace).await {
            Ok(evaluated) => Ok(Some(evaluated.derivation)),
            Err(error) if error.category() == Category::InvalidInput => Ok(None),
            Err(error) => Err(error),
        }
    }
}

/// The setting that puts `file` into the Nix store. A cluster has none for the public half of a machine's key.
fn unsafe_setting(file: &str, is_member: bool) -> Option<String> {
    if !is_member {
        return Some("`unsafeInNixStore: true` for that file".to_owned());
    }
    serde_json::from_value::<SecretFile>(file.into()).ok()?;
    Some(format!(
        "`unsafeSecretsInNixStore: [{file}]` in the KubernetesCluster"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_names_only_a_setting_that_the_api_accepts() {
        for (file, is_member, ending) in [
            ("token", false, "`unsafeInNixStore: true` for that file"),
            ("join-token", true, "[join-token]` in the KubernetesCluster"),
            ("machine-ssh-key.pub", true, "there instead, and push"),
        ] {
            let refusal = StepError::NeedsSecret {
                place: "flake.nix:1".to_owned(),
                file: file.to_owned(),
                unsafe_setting: unsafe_setting(file, is_member),
            };
            assert!(refusal.to_string().ends_with(ending), "{refusal}");
        }
    }
}
