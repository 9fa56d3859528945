//! YAML as Go's library reads and writes it, with the origin of each value.
//!
//! Documents that were [`read()`] may be decrypted or rearranged before they become a patch, a schematic or a
//! configuration. Their values still name the place to edit.

mod node;
mod read;
pub mod scalar;
mod write;

pub use node::{Node, Style, Value};
pub use read::{read, without_comments};
pub(crate) use write::{write, write_flow};
