//! Git repositories from outside: references resolved to commits, credentials handed over
//! without a trace.
//!
//! Both layers need this: the cluster layer pins `spec.ref` to a commit, the machine layer
//! fetches that commit. The mirror and its exports belong to the machine layer alone.
//!
//! - [`Credentials`]: what a Secret says about how to log in
//! - [`Git`]: the `git` program, ready to talk to one repository with one set of credentials
//! - [`ServerAccess`]: the same credentials for a program that starts `git` by itself
//! - [`Memory`]: a secret for a program that reads it from a file
//! - [`LargeFileError`]: why the content of files in Git LFS cannot be had
//! - [`resolve()`]: a branch, a tag or the default branch as a commit
//! - [`FetchedCommit`]: the files and the signature of one commit
//! - [`NewCommit`], [`Branch`]: changes to those files, and their push
//!
//! Credentials reach `git` through memory that only this user's processes can open, or through an
//! SSH agent on a private socket; never through an argument, a variable, a URL or a file.

mod command;
mod commit;
mod credentials;
mod error;
mod large_files;
mod login;
mod memory;
mod push;
mod resolve;
mod server_access;
mod signature;

pub use command::Git;
pub use commit::{FetchedCommit, TreeEntry};
pub use credentials::{Credentials, CredentialsError};
pub use error::{GitError, without_user_information};
pub use large_files::LargeFileError;
pub use memory::Memory;
pub use push::{Branch, NewCommit, PushError};
pub use resolve::branches;
pub use resolve::{default_branch, resolve};
pub use server_access::ServerAccess;
pub use signature::{SignatureError, SigningKey};
