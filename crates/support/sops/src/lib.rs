//! Files encrypted and decrypted as SOPS does it, with age keys. No plain text is written to a file.
//!
//! [`decrypt()`] opens YAML and JSON with the user's [`Keys`], and verifies the MAC. [`Rules::encrypt`] encrypts by
//! a `.sops.yaml`. [`Identity`] makes a key.
//!
//! Age keys, classic or post-quantum, need no program. For KMS, PGP, Vault, SSH keys, age plugins, key groups that
//! must be combined, selection by comments, and to write JSON, the program `sops` is run.
//!
//! | Module | Job |
//! |---|---|
//! | `keys`, `identity`, `recipient` | the search for keys, secret ones, public ones |
//! | `rules`, `metadata`, `fields` | `.sops.yaml`, the field `sops` of a file, checked access to both |
//! | `encrypt`, `comments`, `decrypt` | whole files |
//! | `cipher` | single values and the MAC |
//! | `program` | the program `sops` |

mod cipher;
mod comments;
mod decrypt;
mod encrypt;
mod error;
mod fields;
mod identity;
mod keys;
mod metadata;
mod program;
mod recipient;
mod rules;

pub use decrypt::{Decrypted, decrypt, documents, is_encrypted, open, recipients};
pub use error::Error;
pub use identity::{Identity, KeyKind};
pub use keys::Keys;
pub use recipient::{Recipient, Recipients};
pub use rules::Rules;

#[cfg(test)]
mod tests;
