//! The Talos cluster that a repository declares: talhelper, topf, SOPS.
//!
//! [`Repository::read`] reads `talconfig.yaml` or `topf.yaml`, and [`Repository::configuration`] generates from it
//! what the tool would. [`Repository::rendered`] takes finished machine configurations instead. A field that the
//! tool would ignore is a warning, and anything else that is not understood is an error. Secrets are decrypted in memory, and only
//! [`Repository::create_secrets`] stores anything.
//!
//! | Module | Job |
//! |---|---|
//! | `repository`, `node` | the result |
//! | `search`, `files`, `talosconfig` | finding and reading files |
//! | `talhelper`, `topf`, `rendered` | the three kinds of input |
//! | `lag` | comparison with the inputs of the cluster template |
//! | `secrets_file`, `bundle` | the cluster's secrets: their file, and new ones |
//! | `encryption` | encryption for the recipients of that file |
//! | `yaml`, `unknown`, `template` | checked access to YAML, ignored fields, the lines of templates |

mod bundle;
mod encryption;
mod error;
mod files;
mod lag;
mod node;
mod rendered;
mod repository;
mod search;
mod secrets_file;
mod talhelper;
mod talosconfig;
mod template;
mod topf;
mod unknown;
mod yaml;

pub use bundle::{ServiceAccountKey, generate_secrets};
pub use encryption::{Encrypting, Encryption};
pub use error::Error;
pub use node::{Disk, Node};
pub use repository::{Repository, Tool};
