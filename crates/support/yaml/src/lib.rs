//! YAML as Go's library reads and writes it, with the origin of each value. Nothing here does I/O.
//!
//! Documents that were [`read()`] may be decrypted or rearranged before they are used or [written](write()). Their
//! values still name the place to edit. [`read_manifests`] reads Kubernetes objects as `kubectl apply` does.

mod dialect;
mod encoding;
mod error;
mod manifests;
mod node;
mod read;
pub mod scalar;
mod spaces;
mod write;

pub use dialect::Normalized;
pub use encoding::{NotText, decode, encode_like};
pub use error::{Error, Origin};
pub use manifests::{Manifest, read_manifests};
pub use node::{Node, Style, Value};
pub use read::{Comment, comments, read, without_comments};
pub use spaces::special_space;
pub use write::{write, write_flow, write_indented};
