//! Times as arguments.

use std::time::Duration;

/// Whole seconds, as the reference writes them, or a duration such as `90s`, `5m` or `1h30m`.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    let seconds = text.parse().map(Duration::from_secs).ok();
    let parsed = seconds.or_else(|| nico_api::duration::parse(text).ok().map(Duration::from));
    parsed
        .filter(|duration| !duration.is_zero())
        .ok_or_else(|| {
            "expected a positive number of seconds or a duration such as 90s, 5m or 1h30m"
                .to_owned()
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_seconds_or_durations() {
        assert_eq!(duration("60"), Ok(Duration::from_secs(60)));
        assert_eq!(duration("90s"), Ok(Duration::from_secs(90)));
        assert_eq!(duration("1h30m"), Ok(Duration::from_secs(5400)));
        for bad in [
            "",
            "0",
            "-5",
            "-5s",
            "soon",
            "5 minutes",
            "99999999999999999999h",
        ] {
            assert!(duration(bad).is_err(), "{bad}");
        }
    }
}
