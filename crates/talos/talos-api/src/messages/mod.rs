//! Messages of the Talos API, for clients and servers, with the fields that are used.
//!
//! They are written out because generating them needs `protoc` wherever NICO is built. [`paths`]
//! says which call takes and gives which. Messages that are the same on the wire share a type.

mod common;
mod cosi;
mod etcd;
mod events;
mod images;
mod machine;
pub(crate) mod paths;
mod storage;

pub use common::*;
pub use cosi::*;
pub use etcd::*;
pub use events::*;
pub use images::*;
pub use machine::*;
pub use storage::*;

/// The type URLs in [`Event::data`].
pub mod event_types {
    /// [`SequenceEvent`](super::SequenceEvent).
    pub const SEQUENCE: &str = "talos/runtime/machine.SequenceEvent";
    /// [`PhaseEvent`](super::PhaseEvent).
    pub const PHASE: &str = "talos/runtime/machine.PhaseEvent";
    /// [`TaskEvent`](super::TaskEvent).
    pub const TASK: &str = "talos/runtime/machine.TaskEvent";
    /// [`ServiceStateEvent`](super::ServiceStateEvent).
    pub const SERVICE_STATE: &str = "talos/runtime/machine.ServiceStateEvent";
    /// [`MachineStatusEvent`](super::MachineStatusEvent).
    pub const MACHINE_STATUS: &str = "talos/runtime/machine.MachineStatusEvent";
}

/// `Debug` for messages that hold secrets: the name alone.
macro_rules! opaque {
    ($($message:ident),*) => {$(
        impl std::fmt::Debug for $message {
            fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.debug_struct(stringify!($message)).finish_non_exhaustive()
            }
        }
    )*};
}

opaque!(
    ApplyConfiguration,
    ApplyConfigurationRequest,
    GenerateClientConfiguration,
    MachineConfigSpec,
    Spec
);
