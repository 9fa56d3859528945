//! Evaluates flake outputs to derivations, sharing the work among configurations with the same
//! tree.
//!
//! Many machines use outputs of one flake, and most of the evaluation cost is common to all of
//! them. Outputs of the same tree that are queued or expected soon are therefore evaluated as a
//! batch in one process, and the results are cached. If a process exceeds its memory limit or is
//! killed, it is retried with a smaller batch.

use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use nico_api::names::{FlakeAttribute, StorePath};
use nico_process::{ProgramError, Redactor};

use super::error::NixError;
use super::inputs::InputAccess;
use super::local::{Nix, acquire, store_path, unexpected};
use super::sources::{Tree, nix_string};
use crate::metrics::configurations::BuildType;

/// Time for which results are cached. Unlocked flake inputs can change during this time, which is
/// acceptable because Nix itself caches them for just as long.
const CACHE_TTL: Duration = Duration::from_secs(3600);

/// Maximum number of outputs that are evaluated in one process.
const MAX_BATCH_SIZE: usize = 64;

/// The queued evaluations and cached results of all trees.
pub(super) struct Evaluations {
    trees: Mutex<HashMap<String, Arc<Outputs>>>,
    /// The current batch size limit. It shrinks when a process runs out of memory.
    batch: AtomicUsize,
}

/// The evaluation state of one tree.
struct Outputs {
    /// Locked while this tree is being evaluated.
    evaluating: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

struct State {
    /// Outputs that a caller is waiting for.
    waiting: BTreeSet<String>,
    /// Outputs that are expected to be requested soon.
    expected: BTreeSet<String>,
    /// Whether expected outputs are added to batches.
    batches_expected: bool,
    known: HashMap<String, StorePath>,
    /// The names of all outputs, once they have been listed.
    names: Option<BTreeSet<String>>,
    /// Whether outputs of this tree may be batched.
    may_batch: bool,
    used: Instant,
}

impl Default for Evaluations {
    fn default() -> Self {
        Self {
            trees: Mutex::default(),
            batch: AtomicUsize::new(MAX_BATCH_SIZE),
        }
    }
}

impl Evaluations {
    fn outputs(&self, tree: &str) -> Arc<Outputs> {
        let mut trees = self.trees.lock().unwrap_or_else(PoisonError::into_inner);
        trees.retain(|_, outputs| {
            Arc::strong_count(outputs) > 1 || outputs.state().used.elapsed() < CACHE_TTL
        });
        let outputs = trees.entry(tree.to_owned()).or_insert_with(|| {
            Arc::new(Outputs {
                evaluating: tokio::sync::Mutex::default(),
                state: Mutex::new(State {
                    waiting: BTreeSet::new(),
                    expected: BTreeSet::new(),
                    batches_expected: true,
                    known: HashMap::new(),
                    names: None,
                    may_batch: true,
                    used: Instant::now(),
                }),
            })
        });
        Arc::clone(outputs)
    }

    /// Evicts a derivation from the cache, because it was garbage-collected or failed to build.
    pub(super) fn forget(&self, derivation: &StorePath) {
        let trees = self.trees.lock().unwrap_or_else(PoisonError::into_inner);
        for outputs in trees.values() {
            outputs.state().known.retain(|_, known| known != derivation);
        }
    }
}

impl Outputs {
    fn state(&self) -> std::sync::MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Selects the next batch: `attribute`, then waiting outputs, then expected outputs, up to
    /// `largest` in total.
    fn next_batch(&self, attribute: &str, largest: usize) -> Vec<String> {
        let state = self.state();
        let mut batch = vec![attribute.to_owned()];
        if state.may_batch {
            let expected = state.expected.difference(&state.waiting);
            let others = state.waiting.iter().chain(expected);
            let others = others.filter(|other| *other != attribute);
            batch.extend(others.take(largest.saturating_sub(1)).cloned());
        }
        batch
    }

    /// Makes later batches smaller after a batch failed. First, the outputs that are only expected
    /// are dropped, since the error may be in one of them. After another failure, each output is
    /// evaluated alone.
    fn split_batch(&self) {
        let mut state = self.state();
        if state.expected.is_empty() {
            state.may_batch = false;
        }
        state.expected.clear();
        state.batches_expected = false;
    }

    /// Removes an output from the queue.
    fn dequeue(&self, attribute: &str) {
        self.state().waiting.remove(attribute);
    }

    /// Queues `attribute` and records `others` as expected.
    fn enqueue(&self, attribute: &str, others: &BTreeSet<FlakeAttribute>) {
        let mut state = self.state();
        state.waiting.insert(attribute.to_owned());
        let others = others.iter().map(FlakeAttribute::as_str);
        let unknown: Vec<_> = others
            .filter(|other| !state.known.contains_key(*other))
            .map(str::to_owned)
            .collect();
        if state.batches_expected {
            state.expected.extend(unknown);
        }
    }
}

impl Nix {
    /// Evaluates `nixosConfigurations.<attribute>` of a flake to the derivation of its system.
    /// `others` are the outputs of the same tree that are expected to be requested soon.
    ///
    /// # Errors
    /// [`NixError::Evaluate`], [`NixError::EvaluationMemory`], [`NixError::EvaluationKilled`],
    /// or [`NixError::UnexpectedOutput`] if the result is not a derivation.
    pub async fn evaluate(
        &self,
        tree: &Tree<'_>,
        attribute: &FlakeAttribute,
        others: &BTreeSet<FlakeAttribute>,
        redactor: &Redactor,
    ) -> Result<StorePath, NixError> {
        let outputs = self.evaluations.outputs(&tree.provenance.digest);
        let name = attribute.as_str();
        outputs.enqueue(name, others);
        let _lock = outputs.evaluating.lock().await;
        let known = outputs.state().known.get(name).cloned();
        if let Some(known) = known {
            return Ok(known);
        }
        let flake = tree.flake_url().await?;
        let access = InputAccess::of(tree.provenance).await?;
        let _permit = acquire(&self.evaluating).await;
        loop {
            let largest = self.evaluations.batch.load(Ordering::Relaxed);
            let batch = outputs.next_batch(name, largest);
            if let [only] = batch.as_slice() {
                let evaluated = self.evaluate_one(&flake, only, &access, redactor).await;
                outputs.dequeue(only);
                let derivation = evaluated?;
                cache_results(&outputs, [(only.clone(), derivation.clone())]);
                return Ok(derivation);
            }
            match self.evaluate_batch(&flake, &batch, &access, redactor).await {
                Ok(derivations) => {
                    cache_results(&outputs, derivations);
                    let known = outputs.state().known.get(name).cloned();
                    if let Some(derivation) = known {
                        return Ok(derivation);
                    }
                    outputs.split_batch();
                }
                Err(NixError::EvaluationMemory { .. } | NixError::EvaluationKilled { .. }) => {
                    let smaller = (batch.len() / 2).max(1);
                    tracing::info!(outputs = smaller, "evaluating fewer outputs in one process");
                    self.evaluations.batch.fetch_min(smaller, Ordering::Relaxed);
                }
                // One output has an error. Split the batch, so that only that output fails.
                Err(NixError::Evaluate { .. } | NixError::UnexpectedOutput { .. }) => {
                    outputs.split_batch();
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Returns the reset configuration for a machine: `<attribute>-<machine>` if the flake has that
    /// output, otherwise `attribute`. A machine may need its own reset configuration because disks
    /// and boot loaders differ.
    ///
    /// # Errors
    /// The same as for [`evaluate`](Self::evaluate).
    pub async fn output_for_machine(
        &self,
        tree: &Tree<'_>,
        attribute: &FlakeAttribute,
        machine: &str,
        redactor: &Redactor,
    ) -> Result<FlakeAttribute, NixError> {
        let own = format!("{attribute}-{machine}");
        let names = self.outputs_of(tree, redactor).await?;
        let own = names.get(&own).and_then(|own| own.parse().ok());
        Ok(own.unwrap_or_else(|| attribute.clone()))
    }

    /// Lists the names of all outputs without evaluating them.
    async fn outputs_of(
        &self,
        tree: &Tree<'_>,
        redactor: &Redactor,
    ) -> Result<BTreeSet<String>, NixError> {
        let outputs = self.evaluations.outputs(&tree.provenance.digest);
        let _lock = outputs.evaluating.lock().await;
        let known = outputs.state().names.clone();
        if let Some(known) = known {
            return Ok(known);
        }
        let output = format!("{}#nixosConfigurations", tree.flake_url().await?);
        let access = InputAccess::of(tree.provenance).await?;
        let _permit = acquire(&self.evaluating).await;
        let arguments = ["--json", "--apply", "builtins.attrNames", "--", &output];
        let stdout = self.evaluate_to(&arguments, "*", &access, redactor).await?;
        let names: BTreeSet<String> = serde_json::from_slice(&stdout)
            .map_err(|_| unexpected("eval", &stdout, "a list of names"))?;
        outputs.state().names = Some(names.clone());
        Ok(names)
    }

    async fn evaluate_one(
        &self,
        flake: &str,
        attribute: &str,
        access: &InputAccess,
        redactor: &Redactor,
    ) -> Result<StorePath, NixError> {
        let output = format!(
            "{flake}#nixosConfigurations.\"{attribute}\".config.system.build.toplevel.drvPath"
        );
        let arguments = ["--raw", "--", &output];
        let stdout = self
            .evaluate_to(&arguments, attribute, access, redactor)
            .await?;
        store_path("eval", &stdout)
    }

    async fn evaluate_batch(
        &self,
        flake: &str,
        attributes: &[String],
        access: &InputAccess,
        redactor: &Redactor,
    ) -> Result<HashMap<String, StorePath>, NixError> {
        let bindings: String = attributes
            .iter()
            .map(|name| {
                let name = nix_string(name);
                format!("{name} = all.{name}.config.system.build.toplevel.drvPath; ")
            })
            .collect();
        let function = format!("all: {{ {bindings}}}");
        let output = format!("{flake}#nixosConfigurations");
        let shown = attributes.join(", ");
        let arguments = ["--json", "--apply", &function, "--", &output];
        let stdout = self
            .evaluate_to(&arguments, &shown, access, redactor)
            .await?;
        let unexpected = || {
            unexpected(
                "eval",
                &stdout,
                "an object with a derivation for each output",
            )
        };
        let paths: HashMap<String, String> =
            serde_json::from_slice(&stdout).map_err(|_| unexpected())?;
        paths
            .into_iter()
            .map(|(name, path)| Ok((name, path.parse().map_err(|_| unexpected())?)))
            .collect()
    }

    async fn evaluate_to(
        &self,
        arguments: &[&str],
        shown: &str,
        access: &InputAccess,
        redactor: &Redactor,
    ) -> Result<Vec<u8>, NixError> {
        let started = Instant::now();
        let mut command = self.nix(&["eval", "--no-write-lock-file"]);
        command.args(arguments);
        let redactor = access.apply_to(&mut command, redactor);
        let memory = self.settings.evaluate_memory;
        let timeout = self.settings.evaluate_timeout;
        let stdout = nico_process::run_within(command, timeout, Some(memory), &redactor).await;
        self.metrics
            .built(BuildType::Evaluate, stdout.is_ok(), started.elapsed());
        let output = format!("nixosConfigurations.{shown}");
        stdout.map_err(|source| evaluation_error(output, memory, source))
    }
}

fn evaluation_error(output: String, limit: u64, source: ProgramError) -> NixError {
    if source.says_out_of_memory() {
        NixError::EvaluationMemory {
            output,
            limit,
            source,
        }
    } else if source.was_killed() {
        NixError::EvaluationKilled {
            output,
            limit,
            source,
        }
    } else {
        NixError::Evaluate { output, source }
    }
}

fn cache_results(outputs: &Outputs, derivations: impl IntoIterator<Item = (String, StorePath)>) {
    let mut state = outputs.state();
    for (name, derivation) in derivations {
        state.waiting.remove(&name);
        state.expected.remove(&name);
        state.known.insert(name, derivation);
    }
    state.used = Instant::now();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiting_outputs_are_batched() {
        let evaluations = Evaluations::default();
        let outputs = evaluations.outputs("tree");
        for name in ["a", "b", "c", "d"] {
            outputs.enqueue(name, &BTreeSet::new());
        }
        assert_eq!(outputs.next_batch("c", 3), ["c", "a", "b"]);
        assert_eq!(outputs.next_batch("a", 9), ["a", "b", "c", "d"]);
        cache_results(
            &outputs,
            ["a", "b", "c"].map(|name| (name.to_owned(), derivation())),
        );
        assert_eq!(outputs.next_batch("d", 9), ["d"], "none is evaluated twice");
        let other = evaluations.outputs("another tree");
        assert!(other.state().waiting.is_empty(), "trees are never mixed");
    }

    #[test]
    fn expected_outputs_are_batched_after_waiting_ones() {
        let evaluations = Evaluations::default();
        let outputs = evaluations.outputs("tree");
        let others = ["a", "b", "d", "e"]
            .map(|name| name.parse().unwrap())
            .into();
        cache_results(&outputs, [("a".to_owned(), derivation())]);
        outputs.enqueue("c", &others);
        outputs.enqueue("e", &BTreeSet::new());
        assert_eq!(outputs.next_batch("c", 3), ["c", "e", "b"]);
        assert_eq!(outputs.next_batch("c", 9), ["c", "e", "b", "d"]);
        // After a failure, the expected outputs are dropped first.
        outputs.split_batch();
        outputs.enqueue("c", &others);
        assert_eq!(outputs.next_batch("c", 9), ["c", "e"]);
        outputs.split_batch();
        assert_eq!(outputs.next_batch("c", 9), ["c"]);
    }

    fn derivation() -> StorePath {
        let path = "/nix/store/6la6ykn8z7mkn8sd123pkfp93mvka13h-system.drv";
        path.parse().unwrap()
    }
}
