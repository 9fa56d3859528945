//! Commands of `nico` as people and scripts run them.

mod changes;
mod check;
mod talos;
mod token_file;
