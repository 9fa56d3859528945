//! A cache for the results of random and time-dependent template functions.
//!
//! One command generates a node's configuration several times: for the plan, before sending it, and to
//! verify the result. The cache makes functions such as `randAlpha` and `now` return the same values
//! each time, so the node receives what the plan showed.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde_json::Value;

/// The cached results and the template warnings of one repository.
#[derive(Default)]
pub struct Memory(Mutex<Kept>);

#[derive(Default)]
struct Kept {
    /// The key is a node's index in `nodes` and a description of the call. A call in a loop has one
    /// result per iteration.
    results: HashMap<(usize, String), Vec<Value>>,
    warnings: Vec<String>,
}

/// Access to the [`Memory`] while one configuration is generated.
pub struct Recall<'a> {
    memory: &'a Memory,
    /// The node's index in `nodes`.
    entry: usize,
    /// The number of times that each call has been made for this configuration.
    counts: HashMap<String, usize>,
}

impl Memory {
    /// Starts a new configuration for the node with this index in `nodes`.
    pub fn recall(&self, entry: usize) -> Recall<'_> {
        Recall {
            memory: self,
            entry,
            counts: HashMap::new(),
        }
    }

    /// Returns the warnings, oldest first.
    pub fn warnings(&self) -> Vec<String> {
        self.kept().warnings.clone()
    }

    fn kept(&self) -> MutexGuard<'_, Kept> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Recall<'_> {
    /// Returns the cached result of a call. If there is none, computes it and caches it.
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

    /// Adds a warning, unless the same one was added before.
    pub fn warn(&self, warning: String) {
        let mut kept = self.memory.kept();
        if !kept.warnings.contains(&warning) {
            kept.warnings.push(warning);
        }
    }
}
