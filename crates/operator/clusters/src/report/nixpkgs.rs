//! The warning about an old nixpkgs. NixOS puts the date of its commit into the name of each system.

use k8s_openapi::jiff::Timestamp;
use k8s_openapi::jiff::civil::Date;
use k8s_openapi::jiff::tz::TimeZone;

const MAX_DAYS: i32 = 60;

/// The warning for the oldest of these store paths.
pub(super) fn warning<'a>(
    systems: impl Iterator<Item = &'a str>,
    now: Timestamp,
) -> Option<String> {
    let parts = systems
        .flat_map(|it| it.split('.'))
        .filter(|it| it.len() == 8);
    // An input without a commit has the date 1970-01-01 or 1980-01-01.
    let dates = parts
        .filter(|it| it.starts_with('2'))
        .filter_map(|it| it.parse::<Date>().ok());
    let days = (now.to_zoned(TimeZone::UTC).date() - dates.min()?).get_days();
    (days > MAX_DAYS).then(|| {
        format!("nixpkgs is {days} days old; for security fixes, run `nix flake update` and push")
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_a_known_and_old_date_is_reported() {
        for (label, is_old) in [
            ("26.05.20260101.8f3cf34", true),
            ("26.05.20260301.8f3cf34", false),
            ("26.05.19700101.dirty", false),
            ("custom", false),
        ] {
            let path = format!("/nix/store/hash-nixos-system-w-01-{label}");
            let warning = super::warning(
                [&*path].into_iter(),
                "2026-04-01T12:00:00Z".parse().unwrap(),
            );
            assert_eq!(
                warning.map(|it| it.contains("90 days")),
                is_old.then_some(true),
                "{label}"
            );
        }
    }
}
