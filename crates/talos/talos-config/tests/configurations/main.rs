//! Configurations against Talos' expected files and the real `talosctl`, and the rules of comparing them.

#![allow(clippy::unwrap_used, reason = "tests")]

mod comparing;
mod fields;
mod fixtures;
mod forms;
mod generating;
mod patching;
mod properties;
mod talosctl;
