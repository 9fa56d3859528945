//! Tests the GitSync controller with the embedded API server and the real `git`, `ssh-keygen` and `gpg`.

#![allow(clippy::unwrap_used, reason = "a failed step should fail the test")]

mod commits;
mod confirmations;
mod crashes;
mod lab;
mod rejections;
mod signatures;
