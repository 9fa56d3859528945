//! Decides when a topic becomes a message, and keeps each message until its providers have it.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use nico_api::explanation::Notice;
use nico_api::kubernetes_cluster::Provider;
use serde::{Deserialize, Serialize};

use crate::message::{Kind, Message};
use crate::response::Failure;
use crate::topics::{OUTAGE, Topics};

/// A Secret holds 1 MiB.
const MAX_MESSAGES: usize = 100;
const MAX_AGE: SignedDuration = SignedDuration::from_hours(72);

/// The stored state of a cluster's notifications.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Outbox {
    has_begun: bool,
    topics: BTreeMap<String, State>,
    /// The messages, oldest first, each with the providers that do not have it yet.
    queue: Vec<(Message, BTreeSet<String>)>,
    /// The key of the last test, and its error for each provider that has been tried.
    pub(crate) test: (String, BTreeMap<String, Option<String>>),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum State {
    /// The topic has lasted since this time. A failure keeps its message, because the next commit takes its cause away.
    Waiting(Timestamp, Option<Box<Message>>),
    Reported,
    /// The topic is reported, and its end will be too.
    Down,
}

impl Outbox {
    /// Queues the messages that are due.
    pub(crate) fn update(&mut self, topics: &Topics, providers: &[Provider], now: Timestamp) {
        let (mut before, mut due) = (std::mem::take(&mut self.topics), vec![]);
        for topic in &topics.current {
            if self.topics.contains_key(&topic.key) {
                continue;
            }
            let state = match before
                .remove(&topic.key)
                .unwrap_or(State::Waiting(now, None))
            {
                _ if topic.is_past && !self.has_begun || topic.delay == i64::MAX => State::Reported,
                State::Waiting(since, _) if now.duration_since(since).as_secs() < topic.delay => {
                    let is_failure =
                        topic.message.event == Kind::RolloutFailed || topic.message.is_status();
                    State::Waiting(since, is_failure.then(|| topic.message.clone().into()))
                }
                State::Waiting(_, stored) => {
                    due.push(
                        stored
                            .filter(|_| topic.is_past)
                            .map_or_else(|| topic.message.clone(), |it| *it),
                    );
                    if topic.message.event == Kind::Test {
                        self.test = (topic.key.clone(), BTreeMap::new());
                    }
                    if topics.members.contains(&topic.key) {
                        State::Down
                    } else {
                        State::Reported
                    }
                }
                state => state,
            };
            self.topics.insert(topic.key.clone(), state);
        }
        // Hosts that fail together share their message.
        due.dedup();
        // An outage hides the notice about a host, which is not back for that.
        before.retain(|key, state| *state == State::Down && topics.members.contains(key));
        let back = before.extract_if(.., |key, _| topics.up.contains(key));
        due.extend(recoveries(back.map(|it| it.0).collect(), &topics.service));
        self.topics.append(&mut before);
        self.has_begun = true;
        for (number, message) in due.into_iter().enumerate() {
            let id = format!("{}-{number}", now.as_nanosecond());
            self.queue.push((
                Message {
                    id,
                    timestamp: now,
                    ..message
                },
                providers.iter().map(|it| it.name.clone()).collect(),
            ));
        }
        self.queue.retain_mut(|(message, names)| {
            names.retain(|name| {
                providers
                    .iter()
                    .any(|it| it.name == *name && message.is_for(it.type_))
            });
            !names.is_empty() && now.duration_since(message.timestamp) < MAX_AGE
        });
        self.queue
            .drain(..self.queue.len().saturating_sub(MAX_MESSAGES));
    }

    /// The next message for a provider. A test goes first.
    pub(crate) fn next(&self, provider: &str) -> Option<&Message> {
        let own = self.queue.iter().filter(|it| it.1.contains(provider));
        own.map(|it| &it.0).min_by_key(|it| it.event != Kind::Test)
    }

    /// Records the result of an attempt.
    pub(crate) fn settle(&mut self, provider: &str, message: &Message, failure: Option<&Failure>) {
        let is_test = message.event == Kind::Test;
        if is_test {
            self.test
                .1
                .insert(provider.to_owned(), failure.map(|it| it.cause.clone()));
        }
        let is_retried = failure.is_some_and(|it| it.retry_after.is_some()) && !is_test;
        if !is_retried {
            for (_, providers) in self.queue.iter_mut().filter(|it| it.0.id == message.id) {
                providers.remove(provider);
            }
        } else if message.is_status() {
            // A commit that the forge has lost must not hold back the others.
            self.queue
                .sort_by_key(|(it, _)| it.is_status() && it.commit == message.commit);
        }
    }
}

fn recoveries(mut machines: Vec<String>, service: &str) -> Vec<Message> {
    let message = |kind, what, machines| {
        Message::of(
            kind,
            &Notice {
                what,
                machines,
                cause: service.to_owned(),
                ..Notice::default()
            },
        )
    };
    let outage = machines.extract_if(.., |it| it == OUTAGE).next();
    let cluster =
        outage.map(|_| message(Kind::ClusterBack, "the cluster is back".to_owned(), vec![]));
    let hosts = match &machines[..] {
        [] => None,
        [one] => Some(format!("{one} is back")),
        all => Some(format!("{} are back", all.join(", "))),
    };
    Vec::from_iter(
        cluster
            .into_iter()
            .chain(hosts.map(|it| message(Kind::HostBack, it, machines))),
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Updates the outbox, restarts, and returns the texts that a provider receives.
    fn deliver(outbox: &mut Outbox, topics: &Topics, second: i64) -> String {
        let provider = json!({"name": "chat", "type": "slack", "secretRef": {"name": "chat"}});
        outbox.update(
            topics,
            &[serde_json::from_value(provider).unwrap()],
            Timestamp::from_second(second).unwrap(),
        );
        *outbox = serde_json::from_value(json!(outbox)).unwrap();
        let mut texts = vec![];
        while let Some(message) = outbox.next("chat").cloned() {
            outbox.settle("chat", &message, Some(&String::new().into()));
            assert_eq!(outbox.next("chat"), Some(&message));
            outbox.settle("chat", &message, None);
            texts.push(message.what);
        }
        texts.join("; ")
    }

    fn notice(what: &str) -> Notice {
        Notice {
            what: what.to_owned(),
            ..Notice::default()
        }
    }

    #[test]
    fn hosts_are_reported_once_when_they_stay_down_and_once_when_they_are_seen_again() {
        let (mut outbox, names) = (Outbox::default(), |text: &str| {
            BTreeSet::from_iter(text.chars().map(String::from))
        });
        for (second, down, up, expected) in [
            (0, "a", "b", ""),
            (20, "", "ab", ""),
            (40, "ab", "", ""),
            (70, "ab", "", "ab"),
            (80, "", "", ""),
            (200, "ab", "", ""),
            (300, "b", "a", "a is back"),
            (400, "b", "a", ""),
        ] {
            let mut topics = Topics {
                up: names(up),
                members: names("ab"),
                ..Topics::default()
            };
            for name in names(down) {
                topics.add(name, Kind::HostDown, &notice(down), 30);
            }
            assert_eq!(deliver(&mut outbox, &topics, second), expected, "{second}");
        }
    }

    #[test]
    fn a_failure_keeps_its_cause_after_the_next_push_and_old_ones_are_no_news() {
        let mut outbox = Outbox::default();
        for (key, text, is_past, expected) in [
            ("1", "old", true, ""),
            ("2", "cause", false, ""),
            ("2", "failed", true, "cause"),
            ("2", "failed", true, ""),
            ("3", "unseen", true, "unseen"),
        ] {
            let mut topics = Topics::default();
            topics
                .add(
                    key.to_owned(),
                    Kind::RolloutFailed,
                    &notice(text),
                    i64::from(!is_past),
                )
                .is_past = is_past;
            assert_eq!(deliver(&mut outbox, &topics, 0), expected);
        }
    }
}
