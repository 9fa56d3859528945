//! The watch cache from which gauges are computed at each scrape.

use std::sync::{Arc, PoisonError, RwLock};

use kube::Resource;
use kube::runtime::reflector::Store;

/// The watch cache of the running controller. It is replaced each time this process becomes leader.
#[derive(Clone, Debug)]
pub(crate) struct Cache<K: Resource<DynamicType = ()> + 'static>(Arc<RwLock<Option<Store<K>>>>);

impl<K: Resource<DynamicType = ()>> Default for Cache<K> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<K: Resource<DynamicType = ()>> Cache<K> {
    pub(super) fn set(&self, store: Store<K>) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = Some(store);
    }

    pub(super) fn get(&self) -> Option<Store<K>> {
        self.0
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}
