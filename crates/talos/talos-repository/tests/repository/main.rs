//! Small repositories, read and compared with what talhelper, topf, sops, age and talosctl make of them.

#![allow(clippy::unwrap_used, reason = "these are tests")]

mod encryption;
mod folder;
mod lag;
mod links;
mod reference;
mod rendered;
mod search;
mod secrets;
mod sops;
mod talhelper;
mod templates;
mod topf;
