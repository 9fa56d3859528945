//! Decides when a topic becomes a message, and keeps each message until its providers have it.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use nico_api::explanation::{Level, Notice};
use nico_api::kubernetes_cluster::Provider;
use serde::{Deserialize, Serialize};

use crate::message::{Kind, Message};
use crate::problems::Problems;
use crate::response::Failure;
use crate::topics::{OUTAGE, PROVIDER, Topic, Topics};

/// A Secret holds 1 MiB.
const MAX_MESSAGES: usize = 100;
const MAX_AGE: SignedDuration = SignedDuration::from_hours(72);

/// The time after which a planned outage is reported.
const OVERDUE: SignedDuration = SignedDuration::from_mins(10);

/// The stored state of a cluster's notifications.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Outbox {
    has_begun: bool,
    topics: BTreeMap<String, State>,
    problems: Problems,
    /// The error of each provider that has accepted nothing since.
    pub(crate) errors: BTreeMap<String, String>,
    /// The time of the newest message that each provider has accepted.
    delivered: BTreeMap<String, Timestamp>,
    /// The messages, oldest first, each with the providers that do not have it yet.
    queue: Vec<(Message, BTreeSet<String>)>,
    /// The key of the last test, and its error for each provider that has been tried.
    pub(crate) test: (String, BTreeMap<String, Option<String>>),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum State {
    /// The topic has lasted since this time. A failure keeps its message, because the next commit takes its cause away.
    Waiting(Timestamp, Option<Box<Message>>),
    /// A change by NICO has accounted for the topic since this time.
    Planned(Timestamp),
    Reported,
    /// The topic is reported, and its end will be too.
    Down,
}

impl Outbox {
    /// Queues the messages that are due, and returns whether there are any.
    pub(crate) fn update(
        &mut self,
        topics: &Topics,
        providers: &[Provider],
        now: Timestamp,
    ) -> bool {
        let (mut before, mut due) = (std::mem::take(&mut self.topics), vec![]);
        for topic in &topics.current {
            if self.topics.contains_key(&topic.key) {
                continue;
            }
            let state = before
                .remove(&topic.key)
                .unwrap_or(State::Waiting(now, None));
            let state = self.without_message(&state, topic, now).unwrap_or_else(|| {
                let mut message = match state {
                    State::Waiting(_, Some(stored)) if topic.is_past => *stored,
                    _ => topic.message.clone(),
                };
                if message.severity > Level::Info {
                    message.service.clone_from(&topics.service);
                }
                if message.event == Kind::Test {
                    self.test = (topic.key.clone(), BTreeMap::new());
                }
                self.problems.open(&topic.key, &message);
                due.push((topic.key.clone(), message));
                if topics.members.contains(&topic.key) {
                    State::Down
                } else {
                    State::Reported
                }
            });
            self.topics.insert(topic.key.clone(), state);
        }
        // Hosts that fail together share their message.
        due.dedup_by(|one, other| one.1 == other.1);
        // An outage hides the notice about a host, which is not back for that.
        before.retain(|_, state| *state == State::Down);
        let ended = before.extract_if(.., |key, _| {
            topics.up.contains(key) || !topics.members.contains(key)
        });
        let recoveries = recoveries(ended.map(|it| it.0).collect(), topics);
        due.extend(recoveries.into_iter().map(|it| (String::new(), it)));
        due.extend(self.problems.close(topics, now));
        self.topics.append(&mut before);
        self.has_begun = true;
        let has_news = !due.is_empty();
        for (number, (key, message)) in due.into_iter().enumerate() {
            let id = format!("{}-{number}", now.as_nanosecond());
            let names = providers.iter().map(|it| it.name.clone());
            let others = names.filter(|it| key.strip_prefix(PROVIDER) != Some(it));
            self.queue.push((
                Message {
                    id,
                    timestamp: now,
                    ..message
                },
                others.collect(),
            ));
        }
        self.prune(providers, now);
        has_news
    }

    /// The next state of a topic, unless its message is due.
    fn without_message(&self, state: &State, topic: &Topic, now: Timestamp) -> Option<State> {
        match *state {
            _ if topic.is_past && !self.has_begun || topic.delay == i64::MAX => {
                Some(State::Reported)
            }
            State::Waiting(since, _) | State::Planned(since) if topic.is_planned => {
                (now.duration_since(since) < OVERDUE).then_some(State::Planned(since))
            }
            // The status of a host lags behind the end of its change.
            State::Planned(_) => Some(State::Waiting(now, None)),
            State::Waiting(since, _) => {
                let is_failure =
                    topic.message.event == Kind::RolloutFailed || topic.message.is_status();
                (now.duration_since(since).as_secs() < topic.delay).then(|| {
                    State::Waiting(since, is_failure.then(|| topic.message.clone().into()))
                })
            }
            State::Reported | State::Down => Some(state.clone()),
        }
    }

    fn prune(&mut self, providers: &[Provider], now: Timestamp) {
        let exists = |name: &String| providers.iter().any(|it| it.name == *name);
        self.errors.retain(|name, _| exists(name));
        self.delivered.retain(|name, _| exists(name));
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

    /// The next message for a provider. A test goes first. The statuses of one commit keep their order.
    pub(crate) fn next(&self, provider: &str, skipped: &[Message]) -> Option<&Message> {
        let waits = |message: &Message| {
            skipped.iter().any(|it| {
                it.id == message.id
                    || it.is_status() && message.is_status() && it.commit == message.commit
            })
        };
        let own = self
            .queue
            .iter()
            .filter(|it| it.1.contains(provider) && !waits(&it.0));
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
        }
        let delivered = self.delivered.entry(provider.to_owned()).or_default();
        match failure {
            None => {
                *delivered = message.timestamp.max(*delivered);
                self.errors.remove(provider);
            }
            // The provider has accepted a later message, so the fault is in this one.
            Some(it) if !it.affects_all && *delivered >= message.timestamp => {}
            Some(it) => drop(self.errors.insert(provider.to_owned(), it.cause.clone())),
        }
    }
}

fn recoveries(mut machines: Vec<String>, topics: &Topics) -> Vec<Message> {
    let message = |kind, what, machines| {
        Message::of(
            kind,
            &Notice {
                what,
                machines,
                cause: topics.service.clone(),
                ..Notice::default()
            },
        )
    };
    let outage = machines.extract_if(.., |it| it == OUTAGE).next();
    let cluster =
        outage.map(|_| message(Kind::ClusterBack, "the cluster is back".to_owned(), vec![]));
    let left = machines.extract_if(.., |it| !topics.members.contains(it));
    let left = Vec::from_iter(left.map(|it| {
        message(
            Kind::Resolved,
            format!("{it} has left the cluster"),
            vec![it],
        )
    }));
    let hosts = match &machines[..] {
        [] => None,
        [one] => Some(format!("{one} is back")),
        all => Some(format!("{} are back", all.join(", "))),
    };
    Vec::from_iter(
        cluster
            .into_iter()
            .chain(left)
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
        while let Some(message) = outbox.next("chat", &[]).cloned() {
            outbox.settle("chat", &message, Some(&String::new().into()));
            assert_eq!(outbox.next("chat", &[]), Some(&message));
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
    fn a_planned_outage_is_silent_until_it_is_overdue_or_its_change_has_ended() {
        for steps in [
            [(0, true, ""), (599, true, ""), (600, true, "down")],
            [(0, true, ""), (100, false, ""), (130, false, "down")],
        ] {
            let mut outbox = Outbox::default();
            for (second, is_planned, expected) in steps {
                let mut topics = Topics::default();
                topics
                    .add(OUTAGE.to_owned(), Kind::ClusterDown, &notice("down"), 30)
                    .is_planned = is_planned;
                assert_eq!(deliver(&mut outbox, &topics, second), expected);
            }
        }
    }

    #[test]
    fn a_problem_gets_one_all_clear_when_it_is_seen_to_be_over() {
        let mut outbox = Outbox::default();
        for (minute, (key, state, expected)) in (0..).zip([
            ("Rejected a", "", "Rejected a"),
            ("Rejected b", "", "Rejected b"),
            ("", "", ""),
            ("", "", ""),
            ("", "hidden", ""),
            ("", "hidden", ""),
            ("", "deployed", ""),
            ("", "deployed", "resolved: Rejected b"),
            ("provider:chat", "deployed", ""),
        ]) {
            let mut topics = Topics {
                is_deployed: !state.is_empty(),
                is_incomplete: state == "hidden",
                ..Topics::default()
            };
            if !key.is_empty() {
                topics.add(key.to_owned(), Kind::RolloutFailed, &notice(key), 0);
            }
            assert_eq!(
                deliver(&mut outbox, &topics, minute * 60),
                expected,
                "{minute}"
            );
        }
    }

    #[test]
    fn an_undeliverable_message_holds_up_no_other_and_is_no_fault_of_the_provider() {
        let [lost, other] = [1, 2].map(|it| Message {
            id: it.to_string(),
            timestamp: Timestamp::from_second(it).unwrap(),
            ..Message::of(Kind::Problem, &notice(""))
        });
        let queue = [&lost, &other]
            .map(|it| (it.clone(), ["chat".to_owned()].into()))
            .into();
        let (mut outbox, failure) = (
            Outbox {
                queue,
                ..Outbox::default()
            },
            Failure {
                affects_all: false,
                ..String::new().into()
            },
        );
        outbox.settle("chat", &lost, Some(&failure));
        assert_eq!(
            (
                outbox.next("chat", std::slice::from_ref(&lost)),
                outbox.errors.len()
            ),
            (Some(&other), 1)
        );
        outbox.settle("chat", &other, None);
        outbox.settle("chat", &lost, Some(&failure));
        assert_eq!(
            (outbox.next("chat", &[]), outbox.errors.len()),
            (Some(&lost), 0)
        );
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
