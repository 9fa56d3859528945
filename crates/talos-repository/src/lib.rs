//! The Talos cluster that a repository declares: talhelper, topf, SOPS.
//!
//! [`Repository::read`] reads `talconfig.yaml` or `topf.yaml`, and [`Repository::configuration`] generates from it
//! what the tool would. [`Repository::rendered`] takes finished machine configurations instead. A field or a
//! template that is not understood is an error. Nothing is written, and secrets are decrypted in memory.
//!
//! | Module | Job |
//! |---|---|
//! | `repository`, `node` | the result |
//! | `search`, `files`, `encoding` | finding and reading files |
//! | `talhelper`, `topf`, `rendered` | the three kinds of input |
//! | `lag` | comparison with the inputs of the cluster template |
//! | [`sops`], `encryption` | decryption of files, encryption for the same recipients |
//! | `yaml`, `template` | checked access to YAML, Go templates |

mod encoding;
mod encryption;
mod error;
mod files;
mod lag;
mod node;
mod rendered;
mod repository;
mod search;
pub mod sops;
mod talhelper;
mod template;
mod topf;
mod yaml;

pub use encryption::{Encrypting, Encryption};
pub use error::Error;
pub use node::{Disk, Node};
pub use repository::{Repository, Tool};
pub use sops::Keys;
