//! A call as its handler sees it, and the forms of an answer.

use std::time::Duration;

use bytes::Bytes;
use jiff::Timestamp;
use nico_talos_api::messages;
use prost::Message;
use tonic::Code;

use crate::talos::model::{Machine, Refusal, World};
use crate::talos::shared::Follow;

/// A call at the node that it means.
pub(super) struct Request<'a> {
    pub world: &'a mut World,
    pub index: usize,
    pub is_admin: bool,
    pub messages: &'a [Bytes],
    /// The time at which `World::now` was zero.
    pub start_time: Timestamp,
}

/// What a handler has to say.
pub(super) enum Answer {
    Messages(Vec<Vec<u8>>),
    Stream(Follow),
    /// Nothing, ever.
    Silence,
}

pub(super) type Answered = Result<Answer, Refusal>;

pub(super) fn one(message: &impl Message) -> Answered {
    Ok(Answer::Messages(vec![message.encode_to_vec()]))
}

/// A message without fields.
pub(super) fn done() -> Answered {
    Ok(Answer::Messages(vec![Vec::new()]))
}

/// A stream of `Data`, in pieces.
pub(super) fn data(content: &[u8]) -> Answered {
    let pieces = content.chunks(8192).map(|it| super::grpc::field(2, it));
    Ok(Answer::Messages(pieces.collect()))
}

pub(super) fn decode<M: Message + Default>(message: Option<&Bytes>) -> Result<M, Refusal> {
    let failed = |why: &dyn std::fmt::Display| {
        Refusal::new(
            Code::Internal,
            format!("grpc: error unmarshalling request: {why}"),
        )
    };
    let message = message.ok_or_else(|| failed(&"there is none"))?;
    M::decode(message.clone()).map_err(|error| failed(&error))
}

/// A negative one is none.
pub(super) fn duration(duration: &messages::Duration) -> Duration {
    let seconds = duration.seconds.try_into().unwrap_or_default();
    Duration::new(seconds, duration.nanos.try_into().unwrap_or_default())
}

pub(super) fn timestamp(time: Timestamp) -> Option<messages::Timestamp> {
    Some(messages::Timestamp {
        seconds: time.as_second(),
        nanos: time.subsec_nanosecond(),
    })
}

impl Request<'_> {
    pub(super) fn decode<M: Message + Default>(&self) -> Result<M, Refusal> {
        decode(self.messages.first())
    }

    pub(super) fn machine(&self) -> &Machine {
        &self.world.machines[self.index]
    }

    /// Refuses `what` on a worker.
    pub(super) fn on_control_plane(&self, what: &str) -> Result<(), Refusal> {
        if self
            .machine()
            .active()
            .is_some_and(|it| it.is_control_plane())
        {
            return Ok(());
        }
        let why = format!("{what} is only available on control plane nodes");
        Err(Refusal::new(Code::Unimplemented, why))
    }
}
