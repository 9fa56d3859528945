//! Timestamps in the format of object metadata.

/// The present time.
pub(crate) fn now() -> String {
    time_text(nico_clock::now())
}

/// A time: RFC 3339, to the second.
pub(crate) fn time_text(time: jiff::Timestamp) -> String {
    format!("{time:.0}")
}
