//! Evaluates the systems that NixosConfigurations specify.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use nico_api::NixosConfigurationSpec;
use nico_api::nixos_configuration::AdditionalFile;
use nico_evaluation::{Environment, Evaluator, Flake, Limits, Request};
use nico_machines::configuration::checkout::{Checkout, Checkouts};
use nico_process::{Command, ProgramError, Runner};

use crate::derivations::Graph;
use crate::error::Error;
use crate::system::{DETAILS, System};

/// The number of derivations that are passed to one command.
const ARGUMENTS: usize = 50;

const BACKGROUND_LIMITS: Limits = Limits {
    memory: 4 << 30,
    timeout: Duration::from_mins(15),
};

struct LowPriority;

impl Environment for LowPriority {
    fn command(&self, program: &str) -> Command {
        let mut command = Command::new("nice");
        command.args(["-n", "19", program]);
        command
    }
}

/// A system to evaluate.
pub(crate) struct Job<'a> {
    pub(crate) spec: &'a NixosConfigurationSpec,
    pub(crate) checkout: Rc<Checkout>,
}

/// Returns the files that the operator adds to the flake. A Secret is never read: its file has a placeholder that
/// changes with the name of the Secret's copy, and so with its content.
fn files(spec: &NixosConfigurationSpec) -> Vec<(String, String)> {
    let content = |file: &AdditionalFile| match &file.secret_ref {
        Some(secret) => format!("placeholder for {}", secret.name),
        None => file.inline.clone().unwrap_or_default(),
    };
    let files = spec.additional_files.iter();
    let files = files.filter(|file| !file.is_for_host());
    files.map(|it| (it.path.clone(), content(it))).collect()
}

/// Whether the evaluated store paths can differ from the real ones because of a placeholder.
pub(crate) fn has_placeholders(spec: &NixosConfigurationSpec) -> bool {
    let mut files = spec.additional_files.iter();
    files.any(|file| !file.is_for_host() && file.inline.is_none())
}

/// Evaluates systems, and remembers their derivations.
pub(crate) struct Systems {
    evaluator: Evaluator,
    graph: Graph,
}

impl Systems {
    pub(crate) fn new() -> Self {
        Self {
            evaluator: Evaluator::interactive(),
            graph: Graph::default(),
        }
    }

    /// Uses one process at a time, with the lowest priority and the operator's default limits.
    pub(crate) fn in_background() -> Self {
        let evaluator = Evaluator::new(nico_evaluation::Settings {
            cores: 1,
            limits: Some(BACKGROUND_LIMITS),
            cache: None,
            environment: Arc::new(LowPriority),
        });
        Self {
            evaluator,
            graph: Graph::default(),
        }
    }

    /// Returns the system or the evaluation error of each job.
    pub(crate) async fn evaluate<K: Ord + Clone>(
        &mut self,
        checkouts: &Checkouts,
        jobs: &BTreeMap<K, Job<'_>>,
    ) -> Result<BTreeMap<K, Result<System, String>>, Error> {
        // Machines with the same files share a flake, so that one process can evaluate several of them.
        let tree = |job: &Job<'_>| {
            let directory = job.spec.configuration_subdir.clone();
            (job.checkout.commit.clone(), directory, files(job.spec))
        };
        let mut flakes = HashMap::new();
        for job in jobs.values() {
            if let Entry::Vacant(entry) = flakes.entry(tree(job)) {
                let flake = checkouts
                    .assemble(&job.checkout, job.spec, &entry.key().2)
                    .await;
                entry.insert(flake);
            }
        }
        let evaluator = &self.evaluator;
        let results = jobs.values().map(async |job| {
            let url = match &flakes[&tree(job)] {
                Ok(flake) => &flake.url,
                Err(error) => return Ok(Err(error.to_string())),
            };
            let request = Request::new(job.spec.flake.trim_start_matches('#'));
            match evaluator.evaluate(&Flake::new(url, DETAILS), request).await {
                Ok(evaluated) => Ok(Ok(evaluated)),
                Err(nico_evaluation::Error::Failed(ProgramError::Failed { tail, .. })) => {
                    Ok(Err(message_first(&tail, &job.checkout.path)))
                }
                // These failures say nothing about the revision.
                Err(error) => Err(Error::Other(format!("cannot evaluate the flake: {error}"))),
            }
        });
        let results: Vec<_> = Result::from_iter(join_all(results).await)?;
        let derivations = Vec::from_iter(results.iter().flatten().map(|it| &*it.derivation));
        for chunk in derivations.chunks(ARGUMENTS) {
            let added = self.graph.add(&show_derivations(chunk).await?);
            added
                .map_err(|error| Error::Other(format!("cannot parse the derivations: {error}")))?;
        }
        let systems = results.into_iter().map(|result| {
            let evaluated = result?;
            let mut system: System = serde_json::from_value(evaluated.details)
                .map_err(|error| format!("the output is not a NixOS system: {error}"))?;
            system.complete_texts(&self.graph);
            Ok(System {
                packages: self.graph.packages(&evaluated.derivation),
                ..system
            })
        });
        Ok(jobs.keys().cloned().zip(systems).collect())
    }
}

/// Returns the derivations and all their inputs as JSON.
async fn show_derivations(paths: &[&str]) -> Result<Vec<u8>, Error> {
    let mut cause = String::new();
    // Nix 2.15 renamed the command.
    for name in [&["derivation", "show"][..], &["show-derivation"]] {
        let mut command = Command::new("nix");
        command.args(["--extra-experimental-features", "nix-command"]);
        command.args(name).arg("--recursive").args(paths);
        cause = match Runner::foreground().output(&mut command).await {
            Ok(output) if output.status.success() => return Ok(output.stdout),
            Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
            Err(error) => error.to_string(),
        };
    }
    Err(Error::Other(format!(
        "cannot read the derivations: {cause}"
    )))
}

/// Returns Nix's message without the trace that precedes it, and with the paths of files relative to `root`.
fn message_first(output: &str, root: &Path) -> String {
    let lines = Vec::from_iter(output.lines());
    let start = lines
        .iter()
        .rposition(|it| it.trim_start().starts_with("error:"));
    let lines = &lines[start.unwrap_or_default()..];
    // Nix indents a message by the width of "error: ".
    let lines = lines
        .iter()
        .map(|it| it.strip_prefix("       ").unwrap_or(it));
    let text = Vec::from_iter(lines).join("\n");
    let text = text.strip_prefix("error:").unwrap_or(&text).trim_start();
    let mut parts = text.split("/nix/store/");
    let mut message = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let relative = part.get(32..).and_then(|it| it.strip_prefix("-source/"));
        let is_own = |rest: &&str| {
            let file = rest
                .split([':', '\'', '"', ' ', '\n'])
                .next()
                .map(Path::new);
            // A missing file is recognized by its directory.
            let directory = file.and_then(Path::parent);
            directory.is_some_and(|it| root.join(it).is_dir())
        };
        match relative.filter(is_own) {
            Some(rest) => {
                // A store that is not at the root directory adds its own location.
                let start = message.rfind([' ', '\'', '"', '\n']);
                message.truncate(start.map_or(0, |at| at + 1));
                message.push_str(rest);
            }
            None => message.extend(["/nix/store/", part]),
        }
    }
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_starts_with_the_message_and_names_files_as_the_repository_does() {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir(root.path().join("hosts")).unwrap();
        let source = format!("/nix/store/{}-source", "a".repeat(32));
        let output = format!(
            "warning: x\nerror:\n       … while calling 'head'\n       error: undefined variable 'htp'\n       \
             at /home/store{source}/hosts/a.nix:3:9:\n       from {source}/lib/modules.nix"
        );
        assert_eq!(
            message_first(&output, root.path()),
            format!("undefined variable 'htp'\nat hosts/a.nix:3:9:\nfrom {source}/lib/modules.nix")
        );
    }

    #[test]
    fn a_secret_is_replaced_by_a_placeholder_or_omitted() {
        let spec = serde_json::json!({
            "flake": "#a", "machineRef": {"name": "a"},
            "additionalFiles": [
                {"path": "cluster.nix", "valueType": "Inline", "inline": "{ }"},
                {"path": "token", "valueType": "SecretRef", "secretRef": {"name": "one"}, "unsafeInNixStore": true},
                {"path": "key", "valueType": "SecretRef", "secretRef": {"name": "two"}},
            ],
        });
        let files = files(&serde_json::from_value(spec).unwrap());
        assert_eq!(
            format!("{files:?}"),
            r#"[("cluster.nix", "{ }"), ("token", "placeholder for one")]"#
        );
    }
}
