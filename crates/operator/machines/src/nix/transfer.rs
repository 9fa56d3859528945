//! Measures the progress of a closure copy by querying the destination host.
//!
//! The output of `nix copy` is not sufficient: it does not report what a host downloads from its
//! own substituters, and in Nix 2.8 it reports no byte counts at all.

use std::collections::HashMap;
use std::convert::Infallible;
use std::time::Duration;

use nico_terminal::text::size;
use tokio::time::{Instant, sleep};

use super::local::{ProgressSender, StepProgress};

/// Interval between measurements, and the delay before the first one. Shorter copies are therefore
/// never measured.
const INTERVAL: Duration = Duration::from_secs(3);

/// The NAR sizes of store paths, in bytes.
pub(super) type Sizes = HashMap<String, u64>;

/// Reports how much of the paths has arrived, until the future is dropped. `list_missing` asks the host.
pub(super) async fn measure<F: Future<Output = Option<String>>>(
    sizes: &Sizes,
    list_missing: impl Fn() -> F,
    progress: &ProgressSender,
) -> Infallible {
    let (mut transfer, mut measured) = (Transfer::default(), Instant::now());
    loop {
        sleep(INTERVAL).await;
        if let Some(missing) = list_missing().await {
            progress.send_replace(transfer.advance(sizes, &missing, measured.elapsed()));
            measured = Instant::now();
        }
    }
}

/// Returns the size of the paths in the output of `copy.sh missing`, and the part of that size that has
/// not arrived yet.
pub(super) fn count_missing(sizes: &Sizes, missing: &str) -> (u64, u64) {
    let (mut whole, mut left) = (0, 0);
    for (path, arrived) in missing.lines().filter_map(|line| line.split_once(' ')) {
        let size = sizes.get(path).copied().unwrap_or_default();
        let arrived = arrived
            .parse::<u64>()
            .unwrap_or_default()
            .saturating_mul(1024);
        whole += size;
        left += size.saturating_sub(arrived);
    }
    (whole, left)
}

/// Byte counts for the paths that were missing at the first measurement.
#[derive(Default)]
struct Transfer {
    total: u64,
    done: u64,
}

impl Transfer {
    /// Updates the counts from the output of `copy.sh missing`. `after` is the time since the last
    /// update.
    fn advance(&mut self, sizes: &Sizes, missing: &str, after: Duration) -> Option<StepProgress> {
        let (whole, left) = count_missing(sizes, missing);
        self.total = self.total.max(whole);
        let done = self.done.max(self.total - left);
        let speed = (done - self.done) as f64 / after.as_secs_f64();
        self.done = done;
        let share = (done * 100).checked_div(self.total)?;
        Some(StepProgress {
            text: format!("{share}% of {}, {}/s", size(self.total), size(speed as u64)),
            percent: share.try_into().ok(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_counts_only_missing_paths_including_partial_ones() {
        let sizes = [
            ("there", 900_000_000),
            ("a", 102_400_000),
            ("b", 102_400_000),
        ];
        let sizes = sizes.map(|(path, size)| (path.to_owned(), size)).into();
        let mut transfer = Transfer::default();
        let mut advance = |missing| transfer.advance(&sizes, missing, Duration::from_secs(2));
        assert_eq!(advance(""), None);
        assert_eq!(
            advance("a 50000\nb 0").unwrap().text,
            "25% of 205 MB, 26 MB/s"
        );
        assert_eq!(advance("b 50000").unwrap().text, "75% of 205 MB, 51 MB/s");
        assert_eq!(advance("b 50000").unwrap().text, "75% of 205 MB, 0 B/s");
        assert_eq!(advance("b 999999").unwrap().text, "100% of 205 MB, 26 MB/s");
    }
}
