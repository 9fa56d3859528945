//! Remembers the problems that were reported, until each has its all-clear. Outages have their own.

use std::collections::BTreeMap;

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use nico_api::explanation::Notice;
use serde::{Deserialize, Serialize};

use crate::message::{Kind, Message};
use crate::topics::{PROVIDER, Topics};

/// The time for which a problem has to stay away.
const CALM: SignedDuration = SignedDuration::from_secs(30);

/// The last message for each [`reason`], and the time since which its problem seems to be over.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Problems(BTreeMap<String, (Message, Option<Timestamp>)>);

/// A problem that moves to another commit or machine is not over.
fn reason(key: &str) -> &str {
    key.split_once(' ')
        .filter(|_| !key.starts_with(PROVIDER))
        .map_or(key, |it| it.0)
}

impl Problems {
    pub(crate) fn open(&mut self, key: &str, message: &Message) {
        use Kind::{ApprovalAwaited, BackupFailed, Problem, RolloutFailed, RolloutStuck};
        if matches!(
            message.event,
            RolloutFailed | RolloutStuck | BackupFailed | ApprovalAwaited | Problem
        ) {
            self.0
                .insert(reason(key).to_owned(), (message.clone(), None));
        }
    }

    /// Returns the all-clears that are due, each with its reason.
    pub(crate) fn close(&mut self, topics: &Topics, now: Timestamp) -> Vec<(String, Message)> {
        let ended = self.0.extract_if(.., |key, (message, since)| {
            let lasts = topics.is_incomplete
                || matches!(message.event, Kind::RolloutFailed | Kind::RolloutStuck)
                    && !topics.is_deployed
                || topics
                    .current
                    .iter()
                    .any(|it| !it.is_past && reason(&it.key) == key);
            *since = (!lasts).then(|| since.unwrap_or(now));
            since.is_some_and(|it| now.duration_since(it) >= CALM)
        });
        let all_clear = |message: Message| {
            let notice = Notice {
                what: format!("resolved: {}", message.what),
                cause: topics.service.clone(),
                commit: message.commit,
                machines: message.machines,
                ..Notice::default()
            };
            Message::of(Kind::Resolved, &notice)
        };
        ended
            .map(|(key, (message, _))| (key, all_clear(message)))
            .collect()
    }
}
