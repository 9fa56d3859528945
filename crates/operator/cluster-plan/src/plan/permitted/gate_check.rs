//! The evidence that the workloads are healthy after a node's change: all gates stay open for the soak time.
//!
//! The time for which a gate is closed adds up, so one that keeps opening and closing fails too.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use nico_api::duration::has_elapsed;
use nico_api::node_change::health_check::{Closed, GateCheck};

use crate::observed::GateResult;

/// One observation of one gate.
#[derive(Clone, Debug)]
pub(crate) struct Sample<'a> {
    pub(crate) name: &'a str,
    pub(crate) timeout: Duration,
    pub(crate) result: &'a GateResult,
}

/// The result of the check after an observation.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Verdict<'a> {
    Pending,
    Passed,
    Failed {
        name: &'a str,
        timeout: Duration,
        cause: &'a str,
    },
}

/// Adds an observation of all gates.
pub(crate) fn observe<'a>(
    check: &mut GateCheck,
    samples: &[Sample<'a>],
    soak: Duration,
    now: Timestamp,
) -> Verdict<'a> {
    let was_open = check.open_since.is_some();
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
            check
                .closed
                .get_mut(name)
                .into_iter()
                .for_each(|it| end(it, now));
            continue;
        }
        let closed = check.closed.entry(name.to_owned()).or_default();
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
    check.open_since = (!samples.iter().any(is_closed)).then(|| check.open_since.unwrap_or(now));
    let are_open = samples.iter().all(|it| *it.result == GateResult::Open);
    match check.open_since {
        Some(since) if are_open && has_elapsed(since, soak, now) => Verdict::Passed,
        _ => verdict,
    }
}

/// Stops the timeouts, and restarts the soak time, because the gates cannot be observed.
pub(crate) fn interrupt(check: &mut GateCheck, now: Timestamp) {
    check.open_since = None;
    check.closed.values_mut().for_each(|it| end(it, now));
}

fn end(closed: &mut Closed, now: Timestamp) {
    let period = closed
        .since
        .take()
        .map(|since| now.duration_since(since).as_secs());
    closed.seconds += u64::try_from(period.unwrap_or(0)).unwrap_or(0);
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
                match observe(
                    &mut check,
                    &samples,
                    Duration::from_mins(2),
                    at(60 * minute),
                ) {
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
