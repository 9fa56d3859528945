//! `FLX` rules: Flux Kustomizations, their dependencies and sources.

pub(crate) mod applying;
pub(crate) mod components;
pub(crate) mod dependencies;
pub mod files;
pub mod health;
pub(crate) mod namespaces;
pub(crate) mod ownership;
pub(crate) mod providers;
mod scope;
pub(crate) mod sources;
pub(crate) mod timing;
