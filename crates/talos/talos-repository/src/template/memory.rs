//! What templates keep between the generations of one run.
//!
//! A configuration is generated several times: for the plan, before it is sent, and to check the result.
//! Random values and times are therefore computed once, so that all of these are the same.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde_json::Value;

/// The changing values of a repository's templates, and the warnings about these templates.
#[derive(Default)]
pub(crate) struct Memory(Mutex<Kept>);

#[derive(Default)]
struct Kept {
    /// By the entry of the node and the call, the results in the order of the calls.
    results: HashMap<(usize, String), Vec<Value>>,
    warnings: Vec<String>,
}

/// One generation's view of a [`Memory`].
pub(crate) struct Recall<'a> {
    memory: &'a Memory,
    entry: usize,
    /// How often this generation has made each call.
    counts: HashMap<String, usize>,
}

impl Memory {
    /// Begins a generation for an entry of `nodes`.
    pub(crate) fn recall(&self, entry: usize) -> Recall<'_> {
        Recall {
            memory: self,
            entry,
            counts: HashMap::new(),
        }
    }

    /// The warnings so far, oldest first.
    pub(crate) fn warnings(&self) -> Vec<String> {
        self.kept().warnings.clone()
    }

    fn kept(&self) -> MutexGuard<'_, Kept> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Recall<'_> {
    /// The result that this call had in an earlier generation, or else a new one.
    pub(super) fn once(
        &mut self,
        call: String,
        compute: impl FnOnce() -> Result<Value, String>,
    ) -> Result<Value, String> {
        let mut kept = self.memory.kept();
        let results = kept.results.entry((self.entry, call.clone())).or_default();
        let count = self.counts.entry(call).or_default();
        if *count == results.len() {
            results.push(compute()?);
        }
        *count += 1;
        Ok(results[*count - 1].clone())
    }

    pub(super) fn warn(&self, warning: String) {
        let mut kept = self.memory.kept();
        if !kept.warnings.contains(&warning) {
            kept.warnings.push(warning);
        }
    }
}
