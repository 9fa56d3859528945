//! The evidence that the workloads are healthy after a node's change: all gates stay open for the soak time.
//!
//! The time for which a gate is closed adds up, so one that keeps opening and closing fails too.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::action::Failure;
use crate::observed::GateResult;

use super::health_check::has_elapsed;

/// The progress of the check, stored with the node's health check.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct GateCheck {
    /// The time at which the node returned to service.
    pub began: Option<Timestamp>,
    /// The time since which all gates have been open.
    pub open_since: Option<Timestamp>,
    /// The gates that are or were closed, by name.
    pub closed: BTreeMap<String, Closed>,
    /// The failure, once a gate has exceeded its timeout.
    pub failure: Option<Failure>,
}

/// The time for which a gate has been closed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Closed {
    /// The start of the current period.
    pub since: Option<Timestamp>,
    /// The seconds of earlier periods.
    pub seconds: u64,
}

/// One observation of one gate.
#[derive(Clone, Debug)]
pub(super) struct Sample<'a> {
    pub(super) name: &'a str,
    pub(super) timeout: Duration,
    pub(super) result: &'a GateResult,
}

/// The result of the check after an observation.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict<'a> {
    Pending,
    Passed,
    Failed {
        name: &'a str,
        timeout: Duration,
        cause: &'a str,
    },
}

impl GateCheck {
    /// Adds an observation of all gates.
    pub(super) fn observe<'a>(
        &mut self,
        samples: &[Sample<'a>],
        soak: Duration,
        now: Timestamp,
    ) -> Verdict<'a> {
        let was_open = self.open_since.is_some();
        // A Job that runs again during the soak time does not interrupt it.
        let is_closed = |it: &Sample<'_>| match it.result {
            GateResult::Open => false,
            GateResult::Running => !was_open,
            GateResult::Closed(_) => true,
        };
        let mut verdict = Verdict::Pending;
        for sample in samples {
            let Sample {
                name,
                timeout,
                result,
            } = *sample;
            if !is_closed(sample) {
                self.closed
                    .get_mut(name)
                    .into_iter()
                    .for_each(|it| it.end(now));
                continue;
            }
            let closed = self.closed.entry(name.to_owned()).or_default();
            let left = timeout.saturating_sub(Duration::from_secs(closed.seconds));
            if let (true, GateResult::Closed(cause)) = (
                has_elapsed(*closed.since.get_or_insert(now), left, now),
                result,
            ) {
                verdict = Verdict::Failed {
                    name,
                    timeout,
                    cause,
                };
            }
        }
        self.open_since = (!samples.iter().any(is_closed)).then(|| self.open_since.unwrap_or(now));
        let are_open = samples.iter().all(|it| *it.result == GateResult::Open);
        match self.open_since {
            Some(since) if are_open && has_elapsed(since, soak, now) => Verdict::Passed,
            _ => verdict,
        }
    }

    /// Stops the timeouts, and restarts the soak time, because the gates cannot be observed.
    pub(super) fn interrupt(&mut self, now: Timestamp) {
        self.open_since = None;
        self.closed.values_mut().for_each(|it| it.end(now));
    }
}

impl Closed {
    fn end(&mut self, now: Timestamp) {
        let period = self
            .since
            .take()
            .map(|since| now.duration_since(since).as_secs());
        self.seconds += u64::try_from(period.unwrap_or(0)).unwrap_or(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::at;

    /// Observes two gates once a minute, with a soak time of two minutes. The first gate has a timeout of three
    /// minutes, and the second of ten. Returns the minute and the verdict that end the check.
    fn play(first: &str, second: &str) -> Option<(i64, String)> {
        let mut check = GateCheck::default();
        let result = |letter| match letter {
            'o' => GateResult::Open,
            'r' => GateResult::Running,
            _ => GateResult::Closed(String::new()),
        };
        (0..)
            .zip(first.chars().map(result).zip(second.chars().map(result)))
            .find_map(|(minute, (first, second))| {
                let sample = |name, minutes, result| Sample {
                    name,
                    timeout: Duration::from_mins(minutes),
                    result,
                };
                let samples = [sample("first", 3, &first), sample("second", 10, &second)];
                match check.observe(&samples, Duration::from_mins(2), at(60 * minute)) {
                    Verdict::Pending => None,
                    Verdict::Passed => Some((minute, "passed".to_owned())),
                    Verdict::Failed { name, .. } => Some((minute, name.to_owned())),
                }
            })
    }

    #[test]
    fn gates_have_to_stay_open_and_each_has_its_own_timeout() {
        for (first, second, expected) in [
            ("ooo", "ooo", Some((2, "passed"))),
            ("ooxooo", "oooooo", Some((5, "passed"))),
            ("xxxx", "oooo", Some((3, "first"))),
            ("xoxoxox", "ooooooo", Some((6, "first"))),
            ("ooooooxooo", "xxxxxxoooo", Some((9, "passed"))),
            ("rrrrrr", "oooooo", None),
            ("rrrx", "oooo", Some((3, "first"))),
            ("orrrro", "oooooo", Some((5, "passed"))),
            ("orrrrxooo", "ooooooooo", Some((8, "passed"))),
        ] {
            let expected = expected.map(|(minute, it)| (minute, it.to_owned()));
            assert_eq!(play(first, second), expected, "{first} {second}");
        }
    }
}
