//! Tests of `nico gitops check` and `nico gitops build` through the public API of the crate.

mod builds;
mod cases;
mod crds;
mod diffs;
mod helm;
mod malformed;
mod mutations;
mod parsers;
mod preset;
mod reference;
mod reports;
mod rules;
mod tree;
