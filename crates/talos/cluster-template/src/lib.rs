//! The first two steps of `nico bootstrap`: [`init()`] and [`configure`]. Nothing here prints or asks.
//!
//! They do what the tasks of these names do in onedr0p/cluster-template, without Python or CUE. A folder without a
//! template gets NICO's own starter. [`survey()`] tells which case it is.
//!
//! | Module | Job |
//! |---|---|
//! | `survey`, `generation`, `settings` | the state of a folder, the kinds of templates, `makejinja.toml` |
//! | `init`, `starter`, `ignore` | keys and samples, NICO's template, `.gitignore` |
//! | `inputs`, `tree` | `cluster.toml` or `cluster.yaml` and `nodes.yaml`, validated |
//! | `render`, `secrets` | the output in memory, and the texts in it that must not be shown |
//! | `configure` | comparison, record, writing |
//! | `folder` | all reading and writing of files |

pub mod configure;
mod error;
#[cfg(test)]
mod fixture;
mod folder;
mod generation;
mod ignore;
mod init;
mod inputs;
mod render;
mod secrets;
mod settings;
mod starter;
mod survey;
mod tree;

pub use error::{Error, Mistake};
pub use generation::Generation;
pub use init::{Initialised, init};
pub use survey::{State, survey};
