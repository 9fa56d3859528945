//! Past events: the only place where a node says that it refused or failed a call that it had accepted.

use std::fmt;
use std::time::Duration;

use prost::Message;
use tokio::time::{Instant, timeout};

use super::{Client, succeeded};
use crate::error::{Error, ErrorKind, Failure};
use crate::messages::{
    self, Any, ErrorCode, EventsRequest, PhaseEvent, SequenceAction, SequenceEvent, StepAction,
    TaskEvent, event_types, paths,
};

/// Past events come in one go, and nothing marks their end but a silence this long.
const SILENCE: Duration = Duration::from_millis(300);
/// The longest time for which a node that is never silent is listened to.
const LISTENING: Duration = Duration::from_secs(3);

/// A step of a sequence, such as a reboot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The sequence of this name has begun.
    Started(String),
    /// Its phase of this name has begun.
    Phase(String),
    /// Its task of this name has begun.
    Task(String),
    /// The sequence of this name has ended, well or not.
    Stopped(String),
    /// A sequence was refused, or has failed.
    Failed(SequenceFailure),
}

/// The refusal or failure of a sequence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SequenceFailure {
    /// Such as `upgrade`.
    pub sequence: String,
    /// After [`ErrorCode::Locked`] nothing has happened; after [`ErrorCode::Fatal`] the node reboots.
    pub code: ErrorCode,
    /// The node's words.
    pub message: String,
}

impl fmt::Display for SequenceFailure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fate = match self.code {
            ErrorCode::Locked => "was rejected because another sequence is running",
            ErrorCode::Canceled => "was interrupted",
            ErrorCode::Fatal => "failed",
        };
        write!(formatter, "the {} {fate}: {}", self.sequence, self.message)
    }
}

impl Client {
    /// The steps so far of the call with this actor id, or of all calls if it is empty. It does not
    /// wait for more. A node forgets them when it reboots.
    pub async fn events(&self, actor_id: &str) -> Result<Vec<Event>, Error> {
        let events = self.past_events(actor_id).await;
        events.map_err(self.failed("read the events"))
    }

    /// The refusal or failure of the call with this actor id, if there was one so far.
    pub async fn sequence_failure(&self, actor_id: &str) -> Result<Option<SequenceFailure>, Error> {
        let mut events = self.events(actor_id).await?.into_iter();
        Ok(events.find_map(|event| match event {
            Event::Failed(failure) => Some(failure),
            _ => None,
        }))
    }

    async fn past_events(&self, actor_id: &str) -> Result<Vec<Event>, Failure> {
        let request = EventsRequest {
            tail_events: -1,
            with_actor_id: actor_id.to_owned(),
            ..EventsRequest::default()
        };
        let limit = self.timeout + LISTENING;
        let answers = self.open(paths::EVENTS, request.encode_to_vec(), limit);
        let (mut answers, mut events) = (answers.await?, Vec::new());
        // The node greets with an empty event; only the silence after that means anything.
        let mut next = answers.next().await?;
        let end = Instant::now() + LISTENING;
        while let Some(answer) = next.filter(|_| Instant::now() < end) {
            let event = messages::Event::decode(answer)?;
            succeeded(event.metadata.as_ref())?;
            events.extend(steps(&event.data.unwrap_or_default())?);
            next = match timeout(SILENCE, answers.next()).await {
                Err(_) => None,
                // The last words of a node that goes down are those that are wanted.
                Ok(Err(failure)) if failure.kind == ErrorKind::Unreachable => None,
                Ok(next) => next?,
            };
        }
        Ok(events)
    }
}

fn steps(data: &Any) -> Result<Vec<Event>, Failure> {
    let (bytes, mut steps) = (data.value.as_slice(), Vec::new());
    match data.type_url.as_str() {
        event_types::SEQUENCE => {
            let event = SequenceEvent::decode(bytes)?;
            steps.extend(event.error.as_ref().map(|error| {
                Event::Failed(SequenceFailure {
                    sequence: event.sequence.clone(),
                    code: error.code(),
                    message: error.message.clone(),
                })
            }));
            match event.action() {
                SequenceAction::Start => steps.push(Event::Started(event.sequence)),
                SequenceAction::Stop => steps.push(Event::Stopped(event.sequence)),
                SequenceAction::Noop => {}
            }
        }
        event_types::PHASE => {
            let event = PhaseEvent::decode(bytes)?;
            steps
                .extend((event.action() == StepAction::Start).then_some(Event::Phase(event.phase)));
        }
        event_types::TASK => {
            let event = TaskEvent::decode(bytes)?;
            steps.extend((event.action() == StepAction::Start).then_some(Event::Task(event.task)));
        }
        _ => {}
    }
    Ok(steps)
}
