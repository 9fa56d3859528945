//! The events and the kernel's log of a machine. Both begin anew with each boot.

use std::time::Duration;

use nico_talos_api::messages::{self as m, ServiceAction, StepAction, event_types};
use prost::Message;

use super::grpc::field;
use super::request::{Answer, Answered, Request};
use crate::talos::model::{Happening, World};

fn id(position: usize) -> String {
    format!("{position:020}")
}

fn encode(happening: &Happening) -> m::Any {
    let action = |start: bool| {
        i32::from(if start {
            StepAction::Start
        } else {
            StepAction::Stop
        })
    };
    let (type_url, value) = match happening {
        Happening::Sequence(sequence, action, error) => {
            let event = m::SequenceEvent {
                sequence: (*sequence).to_owned(),
                action: (*action).into(),
                error: error.clone().map(|(code, message)| m::Error {
                    code: code.into(),
                    message,
                }),
            };
            (event_types::SEQUENCE, event.encode_to_vec())
        }
        Happening::Phase(phase, start) => {
            let (phase, action) = ((*phase).to_owned(), action(*start));
            (
                event_types::PHASE,
                m::PhaseEvent { phase, action }.encode_to_vec(),
            )
        }
        Happening::Task(task, start) => {
            let (task, action) = ((*task).to_owned(), action(*start));
            (
                event_types::TASK,
                m::TaskEvent { task, action }.encode_to_vec(),
            )
        }
        Happening::Service(service, start) => {
            let (action, message) = match start {
                true => (ServiceAction::Running, "Started task"),
                false => (ServiceAction::Finished, "Service finished successfully"),
            };
            let event = m::ServiceStateEvent {
                service: (*service).to_owned(),
                action: action.into(),
                message: message.to_owned(),
                health: None,
            };
            (event_types::SERVICE_STATE, event.encode_to_vec())
        }
        Happening::Status(stage, unmet) => {
            let conditions = unmet.iter().map(|(name, reason)| m::UnmetCondition {
                name: (*name).to_owned(),
                reason: reason.clone(),
            });
            let event = m::MachineStatusEvent {
                stage: (*stage).into(),
                status: Some(m::Readiness {
                    ready: unmet.is_empty(),
                    unmet_conditions: conditions.collect(),
                }),
            };
            (event_types::MACHINE_STATUS, event.encode_to_vec())
        }
    };
    let type_url = type_url.to_owned();
    m::Any { type_url, value }
}

/// The first message is empty, and tells that the stream is there.
pub(super) fn events(call: &mut Request<'_>) -> Answered {
    let request: m::EventsRequest = call.decode()?;
    let (index, now) = (call.index, call.world.now);
    let events = &call.world.boot(index)?.events;
    let age = Duration::from_secs(request.tail_seconds.unsigned_abs().into());
    let mut next = match usize::try_from(request.tail_events) {
        Err(_) => 0,
        Ok(0) if !request.tail_id.is_empty() => {
            let known = (0..events.len()).find(|&position| id(position) == request.tail_id);
            known.map_or(0, |position| position + 1)
        }
        Ok(0) if !age.is_zero() => events.partition_point(|event| event.at + age < now),
        Ok(count) => events.len().saturating_sub(count),
    };
    let mut hello = Some(Vec::new());
    Ok(Answer::Stream(Box::new(move |world: &mut World| {
        let mut messages: Vec<Vec<u8>> = hello.take().into_iter().collect();
        let boot = world.boot(index).ok().filter(|boot| !boot.mute);
        for event in boot.iter().flat_map(|boot| &boot.events).skip(next) {
            if request.with_actor_id.is_empty() || request.with_actor_id == event.actor {
                let event = m::Event {
                    metadata: None,
                    data: Some(encode(&event.happening)),
                    id: id(next),
                    actor_id: event.actor.clone(),
                };
                messages.push(event.encode_to_vec());
            }
            next += 1;
        }
        (messages, false)
    })))
}

pub(super) fn dmesg(call: &mut Request<'_>) -> Answered {
    let request: m::DmesgRequest = call.decode()?;
    let (index, time) = (call.index, call.start_time);
    let mut next = usize::from(request.tail) * call.world.boot(index)?.log.len();
    Ok(Answer::Stream(Box::new(move |world: &mut World| {
        let log = world.boot(index).map_or(&[][..], |boot| &boot.log[next..]);
        next += log.len();
        let line = |line| field(2, format!("user: warning: [{time}]: [talos] {line}\n"));
        (log.iter().map(line).collect(), !request.follow)
    })))
}
