//! An empty crate that depends on every third-party crate of the workspace, with every feature that is in use.
//!
//! Cargo enables only the features that the selected packages ask for, so testing one crate would compile `tokio` and
//! `kube` again. Every crate therefore has this one as a dev-dependency, which released binaries ignore. The tests
//! of this crate name what is missing here.
