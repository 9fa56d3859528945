//! Durations in the format of Flux, a subset of Go's: `1h30m`, `1.5s`.

use std::sync::LazyLock;
use std::time::Duration;

use regex::Regex;

/// The pattern in Flux's CRDs.
static FORM: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^([0-9]+(\.[0-9]+)?(ms|s|m|h))+$").expect("the pattern is valid")
});

/// Parses a duration; none if Flux refuses it.
pub fn parse(text: &str) -> Option<Duration> {
    let duration = text.parse::<kube_core::Duration>().ok();
    duration.filter(|_| FORM.is_match(text)).map(Duration::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_add_up_and_everything_else_is_refused() {
        for (text, seconds) in [
            ("1h", Some(3600.0)),
            ("1h30m", Some(5400.0)),
            ("90s", Some(90.0)),
            ("1.5m", Some(90.0)),
            ("250ms", Some(0.25)),
            ("", None),
            ("5", None),
            ("1d", None),
            ("-1m", None),
            ("1 m", None),
            (".5m", None),
            ("m", None),
            ("1m5", None),
        ] {
            let expected = seconds.map(Duration::from_secs_f64);
            assert_eq!(parse(text), expected, "{text}");
        }
    }
}
