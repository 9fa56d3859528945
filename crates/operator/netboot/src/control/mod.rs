//! The controllers, which read and write the management cluster.

pub(crate) mod enrol;
pub(crate) mod follow;
pub(crate) mod machines;
pub(crate) mod status;
