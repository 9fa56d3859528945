//! Messages of `MachineService/Events`, after Talos' `api/machine/machine.proto`.

use prost::{Enumeration, Message};

use super::common::{Any, Error, Metadata};
use super::machine::ServiceHealth;

/// The request for events. The stream stays open for those to come.
#[derive(Clone, PartialEq, Message)]
pub struct EventsRequest {
    /// How many past events; -1 for all.
    #[prost(int32, tag = "1")]
    pub tail_events: i32,
    /// The past events after this one.
    #[prost(string, tag = "2")]
    pub tail_id: String,
    /// The past events of so many seconds.
    #[prost(int32, tag = "3")]
    pub tail_seconds: i32,
    /// Only the events with this mark.
    #[prost(string, tag = "4")]
    pub with_actor_id: String,
}

/// An event. The first of a stream is empty.
#[derive(Clone, PartialEq, Message)]
pub struct Event {
    /// Its origin, if it was passed on.
    #[prost(message, optional, tag = "1")]
    pub metadata: Option<Metadata>,
    /// What happened; the type is one of [`event_types`](super::event_types).
    #[prost(message, optional, tag = "2")]
    pub data: Option<Any>,
    /// Its id.
    #[prost(string, tag = "3")]
    pub id: String,
    /// The mark of the call that caused it.
    #[prost(string, tag = "4")]
    pub actor_id: String,
}

/// The beginning, end or refusal of a sequence.
#[derive(Clone, PartialEq, Message)]
pub struct SequenceEvent {
    /// Such as `reboot`.
    #[prost(string, tag = "1")]
    pub sequence: String,
    /// Which of them.
    #[prost(enumeration = "SequenceAction", tag = "2")]
    pub action: i32,
    /// Why it failed or was refused.
    #[prost(message, optional, tag = "3")]
    pub error: Option<Error>,
}

/// The steps of a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum SequenceAction {
    /// Neither beginning nor end: the event carries an error.
    Noop = 0,
    /// It begins.
    Start = 1,
    /// It ends.
    Stop = 2,
}

/// The beginning or end of a phase of a sequence.
#[derive(Clone, PartialEq, Message)]
pub struct PhaseEvent {
    /// Such as `drain`.
    #[prost(string, tag = "1")]
    pub phase: String,
    /// Which of them.
    #[prost(enumeration = "StepAction", tag = "2")]
    pub action: i32,
}

/// The beginning or end of a task of a phase.
#[derive(Clone, PartialEq, Message)]
pub struct TaskEvent {
    /// Such as `stopAllPods`.
    #[prost(string, tag = "1")]
    pub task: String,
    /// Which of them.
    #[prost(enumeration = "StepAction", tag = "2")]
    pub action: i32,
}

/// The steps of a phase or a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum StepAction {
    /// It begins.
    Start = 0,
    /// It ends.
    Stop = 1,
}

/// A new state of a service.
#[derive(Clone, PartialEq, Message)]
pub struct ServiceStateEvent {
    /// Such as `etcd`.
    #[prost(string, tag = "1")]
    pub service: String,
    /// The state.
    #[prost(enumeration = "ServiceAction", tag = "2")]
    pub action: i32,
    /// The reason.
    #[prost(string, tag = "3")]
    pub message: String,
    /// Its last check.
    #[prost(message, optional, tag = "4")]
    pub health: Option<ServiceHealth>,
}

/// The states of a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum ServiceAction {
    /// It is known.
    Initialized = 0,
    /// It gets what it needs; etcd waits here for a cluster.
    Preparing = 1,
    /// It waits for other services.
    Waiting = 2,
    /// It runs.
    Running = 3,
    /// It is being stopped.
    Stopping = 4,
    /// It has ended.
    Finished = 5,
    /// It has ended with an error.
    Failed = 6,
    /// It is not needed.
    Skipped = 7,
    /// It is being started.
    Starting = 8,
}

/// A new stage or readiness of the machine.
#[derive(Clone, PartialEq, Message)]
pub struct MachineStatusEvent {
    /// The stage.
    #[prost(enumeration = "MachineStage", tag = "1")]
    pub stage: i32,
    /// The readiness.
    #[prost(message, optional, tag = "2")]
    pub status: Option<Readiness>,
}

/// The stages of a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum MachineStage {
    /// Not known yet.
    Unknown = 0,
    /// Its services start.
    Booting = 1,
    /// It writes its disk for the first time.
    Installing = 2,
    /// It waits for a configuration.
    Maintenance = 3,
    /// It has booted.
    Running = 4,
    /// It reboots.
    Rebooting = 5,
    /// It powers off.
    ShuttingDown = 6,
    /// It is wiped.
    Resetting = 7,
    /// It is upgraded by the old call.
    Upgrading = 8,
}

/// The readiness of a machine (`MachineStatusEvent.MachineStatus`).
#[derive(Clone, PartialEq, Message)]
pub struct Readiness {
    /// All conditions are met.
    #[prost(bool, tag = "1")]
    pub ready: bool,
    /// Those that are not.
    #[prost(message, repeated, tag = "2")]
    pub unmet_conditions: Vec<UnmetCondition>,
}

/// A condition of readiness that is not met.
#[derive(Clone, PartialEq, Message)]
pub struct UnmetCondition {
    /// Such as `nodeReady`.
    #[prost(string, tag = "1")]
    pub name: String,
    /// Why not.
    #[prost(string, tag = "2")]
    pub reason: String,
}
