//! Results that are fetched once, however many tasks ask for them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::OnceCell;

pub(crate) struct Memo<T>(Mutex<BTreeMap<String, Arc<OnceCell<T>>>>);

impl<T> Memo<T> {
    pub(crate) fn new() -> Self {
        Self(Mutex::default())
    }

    /// The place of a result. The first who finds it empty fills it, and the others wait.
    pub(crate) fn cell(&self, key: &str) -> Arc<OnceCell<T>> {
        let mut cells = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(cells.entry(key.to_owned()).or_default())
    }
}
