//! The audit log: lines in the server's log, with the target `audit`, that say who did what.

use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use nico_terminal::text::abridge;

/// The `tracing` target of all audit lines.
pub(crate) const TARGET: &str = "audit";

/// The header with which the web UI tells the audit log on whose behalf it changes an object. It
/// counts only in requests of the server's own client.
pub(crate) const ON_BEHALF_OF: &str = "nico-on-behalf-of";

/// Anyone who reaches the port can be refused, so these lines must not be able to fill the disk.
const REFUSALS_PER_MINUTE: u32 = 60;

/// The start of the current minute, and the number of refusals in it.
static REFUSALS: Mutex<Option<(Instant, u32)>> = Mutex::new(None);

/// Logs a failed login, or a request with a credential that is not accepted.
pub(crate) fn refusal(message: &str, address: IpAddr, reason: &str) {
    let mut window = REFUSALS.lock().unwrap_or_else(PoisonError::into_inner);
    let (start, count) = window.get_or_insert_with(|| (Instant::now(), 0));
    if start.elapsed() >= Duration::from_mins(1) {
        (*start, *count) = (Instant::now(), 0);
    }
    *count = count.saturating_add(1);
    if *count <= REFUSALS_PER_MINUTE {
        tracing::warn!(target: TARGET, %address, reason = brief(reason), "{message}");
    } else if *count == REFUSALS_PER_MINUTE + 1 {
        tracing::warn!(target: TARGET, "too many refusals; further ones are not logged for up to a minute");
    }
}

/// Limits the length of text that a client has chosen.
pub(crate) fn brief(text: &str) -> String {
    abridge(text.to_owned(), 512)
}
