//! Evaluates the `nixosConfigurations` of flakes on all cores, within the available memory.
//!
//! Call [`Evaluator::evaluate`] for all outputs concurrently. The evaluator forms small groups, runs one `nix`
//! process for each, and reuses the results.
//!
//! - `evaluator`: runs the groups
//! - `queue`: decides which outputs form the next group; no I/O
//! - `capacity`: decides how many processes and outputs fit into memory; no I/O
//! - `memory`: reads the available memory of the host and the control group
//! - `expression`: the Nix function that evaluates a group
//! - `program`: runs Nix, Lix or Determinate Nix
//! - `cache`: keeps results across restarts

mod cache;
mod capacity;
mod error;
mod evaluator;
mod expression;
mod memory;
mod program;
mod queue;
mod request;

pub use error::Error;
pub use evaluator::{Evaluator, Settings};
pub use expression::nix_string;
pub use program::{Environment, Limits, Writing};
pub use request::{Evaluated, Flake, Request};
