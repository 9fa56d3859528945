//! Capped exponential backoff with jitter.

use std::time::Duration;

/// The initial and the maximum delay between attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    /// Delay after the first failure.
    pub base: Duration,
    /// Maximum delay.
    pub max: Duration,
}

impl Backoff {
    /// Backoff for failed reconciles: 5 s to 10 min.
    pub const RECONCILE: Self = Self {
        base: Duration::from_secs(5),
        max: Duration::from_secs(600),
    };

    /// Returns the delay after `failures` consecutive failures, or zero if there were none. The
    /// delay doubles with each failure, and `jitter` (0 to 1) scales it to between 50% and 100%.
    pub fn delay(&self, failures: u32, jitter: f64) -> Duration {
        let Some(doublings) = failures.checked_sub(1) else {
            return Duration::ZERO;
        };
        let factor = 2_u32.saturating_pow(doublings);
        let longest = self.base.saturating_mul(factor).min(self.max);
        longest.mul_f64(0.5 + jitter.clamp(0.0, 1.0) / 2.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_doubles_up_to_the_limit() {
        let seconds = |failures| Backoff::RECONCILE.delay(failures, 1.0).as_secs();
        assert_eq!([0, 1, 2, 3, 4].map(seconds), [0, 5, 10, 20, 40]);
        assert_eq!([8, 9, 100, u32::MAX].map(seconds), [600; 4]);
    }

    #[test]
    fn jitter_shortens_the_delay_by_up_to_half() {
        let delay = |jitter| Backoff::RECONCILE.delay(2, jitter);
        assert_eq!(delay(0.0), Duration::from_secs(5));
        assert_eq!(delay(0.5), Duration::from_millis(7500));
        assert_eq!(delay(7.0), Duration::from_secs(10));
    }
}
