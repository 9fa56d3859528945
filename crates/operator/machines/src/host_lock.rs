//! Prevents activations and disruptive operations from running on the same machine concurrently.
//!
//! The locks are kept in the memory of the leading operator. They cover the period before an
//! activation is visible on the host, or an operation in its status. After an operator restart, the
//! locks are gone, and the activation guard on the host and the MachineOperation phase `Running`
//! prevent concurrent work instead.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use kube::ResourceExt;
use nico_api::Machine;

/// The kind of work that holds the lock of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Work {
    /// A configuration is being copied, installed or activated.
    Activation,
    /// A disruptive operation is about to start.
    Operation,
}

/// The namespace and the name of a Machine.
type Key = (Option<String>, String);

/// The locks of all hosts. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct HostLocks(Arc<Mutex<HashMap<Key, Work>>>);

/// The lock of one host, which is released when it is dropped.
#[derive(Debug)]
pub(crate) struct HostLock {
    locks: HostLocks,
    key: Key,
}

impl HostLocks {
    /// Locks the host of `machine`.
    ///
    /// # Errors
    /// If the host is already locked, returns the kind of work that holds the lock.
    pub(crate) fn try_lock(&self, machine: &Machine, work: Work) -> Result<HostLock, Work> {
        let key = (machine.namespace(), machine.name_any());
        let mut held = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(holder) = held.get(&key) {
            return Err(*holder);
        }
        held.insert(key.clone(), work);
        Ok(HostLock {
            locks: self.clone(),
            key,
        })
    }
}

impl Drop for HostLock {
    fn drop(&mut self) {
        let mut held = self.locks.0.lock().unwrap_or_else(PoisonError::into_inner);
        held.remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use nico_api::MachineSpec;

    #[test]
    fn a_host_has_one_holder_until_the_lock_is_dropped() {
        let locks = HostLocks::default();
        let [one, other] = ["one", "other"].map(|name| Machine::new(name, MachineSpec::default()));
        let lock = locks.try_lock(&one, Work::Activation).unwrap();
        let refused = locks.try_lock(&one, Work::Operation).unwrap_err();
        assert_eq!(refused, Work::Activation);
        assert!(locks.try_lock(&other, Work::Operation).is_ok());
        drop(lock);
        assert!(locks.try_lock(&one, Work::Operation).is_ok());
    }
}
