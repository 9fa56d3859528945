//! Process groups of child processes. The implementation is in [`nico_process`].

pub use nico_process::ProcessGroup;
