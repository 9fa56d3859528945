//! Evaluates flake outputs to derivations. `nico_evaluation` groups, limits and caches the work.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::LazyLock;

use nico_api::names::{FlakeAttribute, StorePath};
use nico_boot::Declared;
use nico_evaluation::{Error, Flake, Request};
use nico_process::{Command, Redactor};

use super::anywhere::layout::{self, Layout};
use super::error::NixError;
use super::inputs::InputAccess;
use super::local::{Nix, store_path, unexpected};
use super::sources::Tree;

/// The Nix function that reads the settings of a system that are checked against its host.
static DETAILS: LazyLock<String> = LazyLock::new(|| {
    format!(
        "name: system: {{\nboot = (\n{}\n) system.config;\ninstallation = (\n{}\n) system;\n}}",
        nico_boot::DECLARED,
        layout::FUNCTION
    )
});

/// An evaluated NixOS system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Evaluated {
    /// The derivation of the system.
    pub derivation: StorePath,
    /// The derivation of the disko script, if it was requested.
    pub disk_layout: Option<StorePath>,
    /// The settings that decide whether the system can boot on a host.
    pub boot: Declared,
    /// The settings that matter for a full installation.
    pub installation: Layout,
}

impl Nix {
    /// Evaluates `nixosConfigurations.<attribute>` of a flake, with its disko script if
    /// `disk_layout` is set. `others` are the outputs of the same tree that are expected to be
    /// requested soon.
    ///
    /// # Errors
    /// [`NixError::Evaluate`], [`NixError::EvaluationMemory`], [`NixError::EvaluationKilled`],
    /// [`NixError::NoDiskLayout`], [`NixError::DiskLayout`], or [`NixError::UnexpectedOutput`] if
    /// the result is not a derivation.
    pub(crate) async fn evaluate(
        &self,
        tree: &Tree<'_>,
        attribute: &FlakeAttribute,
        disk_layout: bool,
        others: &BTreeSet<FlakeAttribute>,
        redactor: &Redactor,
    ) -> Result<Evaluated, NixError> {
        let request = Request {
            output: attribute.to_string(),
            disk_layout,
            expected: others.iter().map(ToString::to_string).collect(),
        };
        let output = format!("nixosConfigurations.{attribute}");
        let (url, access) = open(tree).await?;
        let authorize = |command: &mut Command| access.apply_to(command, redactor);
        let flake = flake(tree, &url, &authorize);
        let evaluated = self.evaluator.evaluate(&flake, request).await;
        let evaluated = evaluated.map_err(|error| self.evaluation_error(&output, error))?;
        if disk_layout && evaluated.disk_layout.is_none() {
            return Err(NixError::NoDiskLayout { output });
        }
        let parse = |path: &str| store_path("eval", path.as_bytes());
        Ok(Evaluated {
            derivation: parse(&evaluated.derivation)?,
            disk_layout: evaluated.disk_layout.as_deref().map(parse).transpose()?,
            boot: Declared::read(&evaluated.details["boot"]),
            installation: Layout::read(&evaluated.details["installation"]),
        })
    }

    /// Returns the reset configuration for a machine: `<attribute>-<machine>` if the flake has that
    /// output, otherwise `attribute`. A machine may need its own reset configuration because disks
    /// and boot loaders differ.
    ///
    /// # Errors
    /// The same as for [`evaluate`](Self::evaluate).
    pub(crate) async fn output_for_machine(
        &self,
        tree: &Tree<'_>,
        attribute: &FlakeAttribute,
        machine: &str,
        redactor: &Redactor,
    ) -> Result<FlakeAttribute, NixError> {
        let (url, access) = open(tree).await?;
        let authorize = |command: &mut Command| access.apply_to(command, redactor);
        let flake = flake(tree, &url, &authorize);
        let names = self.evaluator.outputs(&flake).await;
        let names = names.map_err(|error| self.evaluation_error("nixosConfigurations.*", error))?;
        let own = names.get(&format!("{attribute}-{machine}"));
        let own = own.and_then(|own| own.parse().ok());
        Ok(own.unwrap_or_else(|| attribute.clone()))
    }

    /// Returns the name and the directory of each input of a flake.
    ///
    /// # Errors
    /// The same as for [`evaluate`](Self::evaluate).
    pub(crate) async fn inputs(
        &self,
        tree: &Tree<'_>,
        redactor: &Redactor,
    ) -> Result<Vec<(String, PathBuf)>, NixError> {
        let (url, access) = open(tree).await?;
        let authorize = |command: &mut Command| access.apply_to(command, redactor);
        let names = self.evaluator.inputs(&flake(tree, &url, &authorize)).await;
        let mut inputs = Vec::new();
        for (path, name) in names.map_err(|error| self.evaluation_error("inputs", error))? {
            inputs.push((name, self.store.real(&path).await));
        }
        Ok(inputs)
    }

    fn evaluation_error(&self, output: &str, error: Error) -> NixError {
        let (output, limit) = (output.to_owned(), self.settings.evaluate_memory);
        match error {
            Error::Failed(source) => NixError::Evaluate { output, source },
            Error::DiskLayout(source) => NixError::DiskLayout(Box::new(NixError::Evaluate {
                output: format!("{output}.config.system.build.diskoScript"),
                source,
            })),
            Error::OutOfMemory(source) => NixError::EvaluationMemory {
                output,
                limit,
                source,
            },
            Error::Killed(source) => NixError::EvaluationKilled {
                output,
                limit,
                source,
            },
            Error::UnexpectedOutput(stdout) => {
                unexpected("eval", stdout.as_bytes(), "the description of a system")
            }
        }
    }
}

/// Returns the flake reference of a tree, and the credentials for its inputs.
async fn open(tree: &Tree<'_>) -> Result<(String, InputAccess), NixError> {
    let url = tree.flake_url().await?;
    Ok((url, InputAccess::of(tree.provenance).await?))
}

fn flake<'a>(
    tree: &Tree<'a>,
    url: &'a str,
    authorize: &'a (dyn Fn(&mut Command) -> Redactor + Sync),
) -> Flake<'a> {
    Flake {
        url,
        digest: &tree.provenance.digest,
        details: &DETAILS,
        authorize,
    }
}
