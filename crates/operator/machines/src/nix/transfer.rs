//! Measures the progress of a closure copy by querying the destination host.
//!
//! The output of `nix copy` is not sufficient: it does not report what a host downloads from its
//! own substituters, and in Nix 2.8 it reports no byte counts at all.

use std::collections::HashMap;
use std::convert::Infallible;
use std::time::Duration;

use nico_api::names::StorePath;
use nico_process::Redactor;
use nico_ssh::{Session, quote};
use nico_terminal::text::size;
use tokio::time::{Instant, sleep};

use super::local::{Nix, ProgressSender, StepProgress};

const MISSING: &str = include_str!("missing.sh");

/// Interval between measurements, and the delay before the first one. Shorter copies are therefore
/// never measured.
const INTERVAL: Duration = Duration::from_secs(3);

/// Timeout for one measurement.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The NAR size of each path of a closure, in bytes.
type Sizes = HashMap<String, u64>;

impl Nix {
    /// Reports how much of the closure of `path` has arrived, until the future is dropped. Reports
    /// nothing if the progress cannot be measured.
    pub(super) async fn measure_copy(
        &self,
        path: &StorePath,
        session: &Session,
        progress_sender: &ProgressSender,
    ) -> Infallible {
        let mut transfer = Transfer::default();
        let mut measured = Instant::now();
        sleep(INTERVAL).await;
        let Some(sizes) = self.sizes(path).await else {
            return std::future::pending().await;
        };
        loop {
            if let Some(missing) = list_missing(&sizes, session).await {
                progress_sender.send_replace(transfer.advance(
                    &sizes,
                    &missing,
                    measured.elapsed(),
                ));
                measured = Instant::now();
            }
            sleep(INTERVAL).await;
        }
    }

    /// Returns how many bytes of the closure of `path` the host lacks, or `None` if that cannot be
    /// measured.
    pub async fn missing_bytes(&self, path: &StorePath, session: &Session) -> Option<u64> {
        let sizes = self.sizes(path).await?;
        let (_, left) = count_missing(&sizes, &list_missing(&sizes, session).await?);
        Some(left)
    }

    async fn sizes(&self, path: &StorePath) -> Option<Sizes> {
        self.closure(path).await.map(Sizes::from_iter)
    }

    /// Lists a closure. Each path comes after those that it refers to.
    pub(super) async fn closure(&self, path: &StorePath) -> Option<Vec<(String, u64)>> {
        let paths = self.query("--requisites", path.as_str()).await?;
        let sizes = self.query("--size", &paths).await?;
        let pairs = paths.lines().zip(sizes.lines());
        pairs
            .map(|(path, size)| Some((path.to_owned(), size.parse().ok()?)))
            .collect()
    }

    /// Runs `nix-store --query` for `paths`, which has one path per line.
    async fn query(&self, option: &str, paths: &str) -> Option<String> {
        let mut command = self.command("nix-store");
        command.args(["--query", option]).args(paths.lines());
        let result = nico_process::run(command, TIMEOUT, &Redactor::default()).await;
        String::from_utf8(result.ok()?).ok()
    }
}

/// Runs `missing.sh` on the host for the paths of a closure, and returns its output.
async fn list_missing(sizes: &Sizes, session: &Session) -> Option<String> {
    let paths: String = sizes.keys().map(|path| format!("{path}\n")).collect();
    let command = format!("sh -c {}", quote(MISSING));
    let result = session.run_as_root(&command, paths.as_bytes(), TIMEOUT);
    let output = result.await.ok().filter(nico_ssh::Output::success)?;
    Some(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Returns the size of the paths in the output of `missing.sh`, and the part of that size that has
/// not arrived yet.
fn count_missing(sizes: &Sizes, missing: &str) -> (u64, u64) {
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
    /// Updates the counts from the output of `missing.sh`. `after` is the time since the last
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
