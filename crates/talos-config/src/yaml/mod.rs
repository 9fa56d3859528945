//! YAML as Go's library reads and writes it, with the origin of each value.

mod node;
mod read;
pub(crate) mod scalar;
mod write;

pub(crate) use node::{Node, Value};
pub(crate) use read::read;
pub(crate) use write::{write, write_flow};
