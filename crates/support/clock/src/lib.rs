//! The clock of the controllers: the system's time, plus the time that a test has skipped.
//!
//! Decisions, caches and intervals use this clock. Timeouts of I/O and leader election use the real time, so
//! that [`advance`] breaks no request in progress. Pausing Tokio's clock would, because the tests use real sockets.
//!
//! Each Tokio runtime has its own clock, so the tests of one process do not affect each other.

use std::collections::HashMap;
use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::{Duration, Instant};

use futures::Stream;
use jiff::Timestamp;
use rustix::time::{ClockId, clock_gettime};
use tokio::runtime::{Handle, Id};
use tokio::sync::watch;

/// The time that each runtime has skipped. The map is empty outside tests.
static SKIPPED: LazyLock<watch::Sender<HashMap<Id, Duration>>> = LazyLock::new(Default::default);

fn skipped() -> Duration {
    let runtime = Handle::try_current().ok();
    let skipped = runtime.and_then(|runtime| SKIPPED.borrow().get(&runtime.id()).copied());
    skipped.unwrap_or_default()
}

/// Returns the date and time.
pub fn now() -> Timestamp {
    Timestamp::now() + skipped()
}

/// Returns the time at which a call last found that the system's clock had been set. A suspend is no such jump.
pub fn last_jump() -> Option<Timestamp> {
    static JUMPS: Mutex<Jumps> = Mutex::new(Jumps {
        boot: None,
        last: None,
    });
    let uptime = Duration::try_from(clock_gettime(UPTIME)).unwrap_or_default();
    let mut jumps = JUMPS.lock().unwrap_or_else(PoisonError::into_inner);
    jumps.observe(Timestamp::now(), uptime)
}

#[cfg(target_os = "linux")]
const UPTIME: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const UPTIME: ClockId = ClockId::Monotonic;

#[derive(Default)]
struct Jumps {
    /// The time of the boot, according to the clock at the last call.
    boot: Option<Timestamp>,
    last: Option<Timestamp>,
}

impl Jumps {
    fn observe(&mut self, now: Timestamp, uptime: Duration) -> Option<Timestamp> {
        let boot = now - uptime;
        let before = self.boot.replace(boot);
        if before.is_some_and(|it| boot.duration_since(it).as_secs().abs() > 30) {
            self.last = Some(now);
        }
        self.last
    }
}

/// Returns the monotonic time.
pub fn instant() -> Instant {
    tokio::time::Instant::now().into_std() + skipped()
}

/// Returns the time that has passed since a result of [`instant`].
pub fn since(earlier: Instant) -> Duration {
    instant().saturating_duration_since(earlier)
}

/// Waits until `duration` has passed or was skipped.
pub fn sleep(duration: Duration) -> impl Future<Output = ()> {
    sleep_until(instant() + duration)
}

/// Waits until [`instant`] has reached `deadline`.
pub async fn sleep_until(deadline: Instant) {
    let mut changes = SKIPPED.subscribe();
    loop {
        let left = deadline.saturating_duration_since(instant());
        if tokio::time::timeout(left, changes.changed()).await.is_err() {
            return;
        }
    }
}

/// Yields after the clock was advanced. A controller then reconciles all its objects, because kube schedules
/// requeues in real time.
pub fn advances() -> impl Stream<Item = ()> + Send + 'static {
    let start = (SKIPPED.subscribe(), skipped());
    futures::stream::unfold(start, |(mut changes, seen)| async move {
        while skipped() == seen {
            changes.changed().await.ok()?;
        }
        Some(((), (changes, skipped())))
    })
}

/// Skips `duration` in the current runtime. Only tests call this.
///
/// # Panics
/// Outside a Tokio runtime.
pub fn advance(duration: Duration) {
    let runtime = Handle::current().id();
    SKIPPED.send_modify(|skipped| *skipped.entry(runtime).or_default() += duration);
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures::{FutureExt, StreamExt};

    use super::*;

    const HOUR: Duration = Duration::from_hours(1);

    #[tokio::test]
    async fn an_advance_moves_both_times_and_ends_only_the_sleeps_that_are_due() {
        let (date, start) = (now(), instant());
        let (short, mut long) = (tokio::spawn(sleep(HOUR)), pin!(sleep(HOUR * 2)));
        let mut advances = pin!(advances());
        assert_eq!(advances.next().now_or_never(), None);
        tokio::task::yield_now().await;

        advance(HOUR);
        short.await.unwrap();
        assert_eq!(long.as_mut().now_or_never(), None);
        assert!(now() >= date + HOUR && since(start) >= HOUR);
        assert_eq!(advances.next().now_or_never(), Some(Some(())));
        assert_eq!(advances.next().now_or_never(), None);
    }

    #[test]
    fn a_clock_jumps_when_it_leaves_the_uptime() {
        let (mut jumps, at) = (Jumps::default(), |hours| {
            Timestamp::UNIX_EPOCH + HOUR * hours
        });
        for (clock, uptime, last) in [
            (5, 1, None),
            (9, 5, None),
            (20, 6, Some(20)),
            (21, 7, Some(20)),
            (12, 8, Some(12)),
        ] {
            assert_eq!(jumps.observe(at(clock), HOUR * uptime), last.map(at));
        }
    }

    #[tokio::test]
    async fn another_runtime_keeps_its_time() {
        let mut advances = pin!(advances());
        let other = std::thread::spawn(|| {
            let runtime = tokio::runtime::Builder::new_current_thread().build();
            runtime.unwrap().block_on(async { advance(HOUR) });
        });
        other.join().unwrap();
        assert_eq!(skipped(), Duration::ZERO);
        assert_eq!(advances.next().now_or_never(), None);
    }
}
