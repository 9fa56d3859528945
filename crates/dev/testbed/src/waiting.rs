//! Waiting for a condition, with a deadline.

use std::fmt::Debug;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout_at};

/// The shortest pause between two checks.
const MIN_PAUSE: Duration = Duration::from_millis(20);

/// The longest pause between two checks. A wait misses a condition that comes true during the last pause before its
/// deadline, so the pause must stay short even if a check takes seconds on a busy machine.
const MAX_PAUSE: Duration = Duration::from_secs(2);

/// Looks until `look` succeeds. What takes long to ask is asked less often, so that the question does not hold
/// up what it waits for.
///
/// # Errors
/// The last result of `look` when the deadline has passed; `None` if there was none.
pub async fn within<T, S>(
    deadline: Duration,
    look: impl AsyncFnMut() -> Result<T, S>,
) -> Result<T, Option<S>> {
    poll(deadline, pause_after, look).await
}

fn pause_after(took: Duration) -> Duration {
    (took * 10).clamp(MIN_PAUSE, MAX_PAUSE)
}

/// As [`within`]; `pause` makes the time until the next look of the time that the last one took.
///
/// # Errors
/// As [`within`].
pub async fn poll<T, S>(
    deadline: Duration,
    pause: fn(Duration) -> Duration,
    mut look: impl AsyncFnMut() -> Result<T, S>,
) -> Result<T, Option<S>> {
    let end = Instant::now() + deadline;
    let mut last = None;
    loop {
        let asked = Instant::now();
        match timeout_at(end, look()).await {
            Ok(Ok(found)) => return Ok(found),
            Ok(Err(seen)) => last = Some(seen),
            Err(_) => return Err(last),
        }
        if Instant::now() >= end {
            return Err(last);
        }
        sleep(pause(asked.elapsed())).await;
    }
}

/// As [`within`], for tests that cannot go on without.
///
/// # Panics
/// When the deadline has passed, with `what` was waited for and the last result of `look`.
pub async fn eventually<T, S: Debug>(
    deadline: Duration,
    what: &str,
    look: impl AsyncFnMut() -> Result<T, S>,
) -> T {
    match within(deadline, look).await {
        Ok(found) => found,
        Err(last) => panic!("not within {deadline:?}: {what}; the last look found {last:#?}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_check_is_repeated_less_often_but_within_seconds() {
        for (took, pause) in [(0, 20), (50, 500), (4000, 2000)] {
            let [took, pause] = [took, pause].map(Duration::from_millis);
            assert_eq!(pause_after(took), pause, "{took:?}");
        }
    }

    #[tokio::test]
    async fn the_first_success_ends_the_wait() {
        let mut looks = 0;
        let found = eventually(Duration::from_secs(60), "three looks", async || {
            looks += 1;
            if looks == 3 { Ok(looks) } else { Err(looks) }
        });
        assert_eq!(found.await, 3);
    }

    #[tokio::test]
    async fn the_deadline_ends_looks_that_fail_and_looks_that_hang() {
        let soon = Duration::from_millis(50);
        let failed = within(soon, async || Err::<(), _>("not yet")).await;
        assert_eq!(failed, Err(Some("not yet")));
        let hung = within(soon, std::future::pending::<Result<(), ()>>).await;
        assert_eq!(hung, Err(None));
    }
}
