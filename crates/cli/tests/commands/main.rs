//! Commands of `nico` as people and scripts run them.

mod changes;
mod check;
mod token_file;
