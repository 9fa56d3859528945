//! `FLX` rules: Flux Kustomizations, their dependencies and sources.

pub mod applying;
pub mod components;
pub mod dependencies;
pub mod files;
pub mod health;
pub mod namespaces;
pub mod ownership;
pub mod providers;
mod scope;
pub mod sources;
pub mod timing;
