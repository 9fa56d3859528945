//! The dates at which NixOS, Kubernetes and nixpkgs lose their support. They follow from the versions, so they need no network.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::civil::{Date, date};
use k8s_openapi::jiff::tz::TimeZone;
use k8s_openapi::jiff::{SignedDuration, Timestamp, ToSpan};
use nico_api::kubernetes_cluster::{Software, Support};
use nico_distribution::Distribution;

use super::version::Version;

const NOTICE: SignedDuration = SignedDuration::from_hours(30 * 24);
const NIXPKGS_DAYS: i64 = 90;
/// A minor version of Kubernetes with its end of life. There is one every four months.
const KUBERNETES: (i64, Date) = (34, date(2026, 10, 27));
const UPDATE: &str = "run `nix flake update`";

/// The end of support for one version, and the way to a newer one.
#[derive(Clone, Debug, PartialEq)]
pub struct End {
    /// The version and its date.
    pub support: Support,
    advice: String,
}

impl End {
    fn new(software: Software, version: String, day: Date, advice: String) -> Option<Self> {
        let ends_at = Time(day.to_zoned(TimeZone::UTC).ok()?.timestamp());
        let support = Support {
            software,
            version,
            ends_at,
        };
        Some(Self { support, advice })
    }

    /// For a release such as `26.05`. One from May ends with its year, and one from November in the next June.
    pub fn of_nixos(release: &str) -> Option<Self> {
        let (year, month) = read_release(release)?;
        let (end, next) = match month {
            5 => (date(year, 12, 31), format!("{}.11", year % 100)),
            _ => (date(year + 1, 6, 30), format!("{}.05", (year + 1) % 100)),
        };
        let advice = format!(
            "change the branch of nixpkgs in flake.nix to nixos-{next}, {UPDATE}, and push"
        );
        Self::new(Software::NixOS, release.to_owned(), end, advice)
    }

    /// For the store path of a system, whose name ends with a label such as `26.05.20260601.8f3cf34`.
    pub fn of_system(path: &str) -> Vec<Self> {
        let mut labels = path
            .rsplit('-')
            .filter_map(|it| it.split_at_checked("YY.MM".len()));
        let Some((release, rest)) = labels.find(|it| read_release(it.0).is_some()) else {
            return vec![];
        };
        // An input without a commit has the date 1970-01-01 or 1980-01-01.
        let day = rest
            .split('.')
            .nth(1)
            .and_then(|it| it.parse::<Date>().ok())
            .filter(|it| it.year() > 2000);
        let update = format!("{UPDATE}, and push");
        let mut nixos = Self::of_nixos(release);
        // The unstable branch has the number of the next release, and moves on by itself.
        let is_unstable =
            day.is_some_and(|it| Some((it.year(), it.month())) < read_release(release));
        if let Some(end) = nixos.as_mut().filter(|_| is_unstable) {
            end.advice.clone_from(&update);
        }
        let nixpkgs = day.and_then(|it| {
            Self::new(
                Software::Nixpkgs,
                it.to_string(),
                it.checked_add(NIXPKGS_DAYS.days()).ok()?,
                update,
            )
        });
        nixos.into_iter().chain(nixpkgs).collect()
    }

    pub(crate) fn of_kubernetes(
        version: Version,
        distribution: Option<Distribution>,
    ) -> Option<Self> {
        let (major, minor) = version.minor();
        let months = 4 * (i64::from(minor.min(1000)) - KUBERNETES.0);
        let next = minor.saturating_add(1);
        let how = match distribution {
            Some(Distribution::K3s) => format!("set `services.k3s.package = pkgs.k3s_1_{next}`"),
            Some(Distribution::Rke2) => format!("set `services.rke2.package = pkgs.rke2_1_{next}`"),
            Some(Distribution::K0s) => format!("change the package of k0s to 1.{next}"),
            _ => format!("change the flake's package of Kubernetes to 1.{next}"),
        };
        let end = KUBERNETES.1.checked_add(months.months()).ok()?;
        Self::new(
            Software::Kubernetes,
            format!("{major}.{minor}"),
            end,
            format!("{how}, and push"),
        )
    }

    /// The warning, from 30 days before the end. It changes only once, at the end.
    pub fn warning(&self, now: Timestamp) -> Option<String> {
        let Support {
            software,
            version,
            ends_at,
        } = &self.support;
        let (day, advice) = (ends_at.0.strftime("%F"), &self.advice);
        let verb = if now < ends_at.0 {
            "reaches"
        } else {
            "reached"
        };
        (ends_at.0.duration_since(now) <= NOTICE).then(|| match software {
            Software::Nixpkgs => format!("nixpkgs is from {version}; for security fixes, {advice}"),
            _ => format!("{software:?} {version} {verb} its end of life on {day}; {advice}"),
        })
    }
}

fn read_release(text: &str) -> Option<(i16, i8)> {
    let (year, month) = text
        .split_once('.')
        .filter(|it| it.0.len() == 2 && matches!(it.1, "05" | "11"))?;
    Some((
        2000 + i16::from(year.parse::<u8>().ok()?),
        month.parse().ok()?,
    ))
}

/// Says which ends the name of one of these systems does not tell, unless they are `exempt`.
pub fn unknown<'a>(
    systems: impl IntoIterator<Item = &'a str>,
    exempt: &[Software],
) -> Option<String> {
    systems.into_iter().find_map(|path| {
        let ends = End::of_system(path);
        let is_unknown = |it: &Software| !exempt.contains(it) && ends.iter().all(|end| end.support.software != *it);
        let unknown = [Software::NixOS, Software::Nixpkgs].into_iter().filter(is_unknown);
        let list = Vec::from_iter(unknown.map(|it| format!("{it:?}"))).join(", ");
        let name = path.split_once('-').map_or(path, |it| it.1).trim_end_matches(".drv");
        (!list.is_empty()).then(|| format!(
            "the age of nixpkgs is unknown, because {name} has no date; set `system.nixos.versionSuffix` to \
             `.DATE.COMMIT` of that input, or `exemptFromSupportCheck: [{list}]`"
        ))
    })
}

/// Keeps the earliest end of each software.
pub fn earliest(mut ends: Vec<End>) -> Vec<End> {
    ends.sort_by_key(|it| (it.support.software, it.support.ends_at.0));
    ends.dedup_by_key(|it| it.support.software);
    ends
}

/// The warnings, the gravest first. A new release of NixOS brings a new nixpkgs, which its old branch may not have.
pub fn warnings(ends: &[End], now: Timestamp) -> Vec<(Software, String)> {
    let mut found = Vec::from_iter(
        ends.iter()
            .filter_map(|it| Some((it.support.software, it.warning(now)?))),
    );
    if found.iter().any(|it| it.0 == Software::NixOS) {
        found.retain(|it| it.0 != Software::Nixpkgs);
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn on(day: &str) -> Timestamp {
        format!("{day}T12:00:00Z").parse().unwrap()
    }

    #[test]
    fn a_system_gets_the_advice_that_works_for_its_branch() {
        for (label, today, expected) in [
            ("26.05.20261101.8f3cf34", "2026-11-30", ""),
            (
                "26.05.20261101.8f3cf34",
                "2026-12-01",
                "NixOS 26.05 reaches its end of life on 2026-12-31; change the branch of nixpkgs in flake.nix to nixos-26.11,",
            ),
            (
                "26.05.20260601.8f3cf34",
                "2027-01-04",
                "NixOS 26.05 reached its end of life on 2026-12-31; change",
            ),
            (
                "26.11.20270601.8f3cf34",
                "2027-07-01",
                "NixOS 26.11 reached its end of life on 2027-06-30; change the branch of nixpkgs in flake.nix to nixos-27.05,",
            ),
            (
                "26.05.20260201.8f3cf34",
                "2027-01-04",
                "NixOS 26.05 reached its end of life on 2026-12-31; run",
            ),
            (
                "tag-26.05.20260601.8f3cf34.drv",
                "2026-08-01",
                "nixpkgs is from 2026-06-01; for security fixes, run",
            ),
            ("26.05.20260601.8f3cf34", "2026-07-30", ""),
            ("26.05.19700101.dirty", "2026-08-01", ""),
            ("26.05pre-git", "2027-01-04", "NixOS 26.05 reached"),
            ("custom", "2030-01-01", ""),
        ] {
            let ends = End::of_system(&format!("/nix/store/hash-nixos-system-w-01-{label}"));
            let found = warnings(&ends, on(today));
            assert_eq!(
                found.len(),
                usize::from(!expected.is_empty()),
                "{label} {today}"
            );
            assert!(
                found.iter().all(|it| it.1.starts_with(expected)),
                "{found:?}"
            );
        }
        assert_eq!(
            End::of_system("/nix/store/hash-nixos-system-rack-10-05-custom"),
            []
        );
    }

    #[test]
    fn the_oldest_kubernetes_counts_and_is_upgraded_by_one_minor_version() {
        let of =
            |it| End::of_kubernetes(Version::read(it).unwrap(), Some(Distribution::K3s)).unwrap();
        let ends = earliest(vec![of("v1.36.1+k3s1"), of("v1.35.4+k3s1")]);
        assert_eq!(warnings(&ends, on("2027-01-04")), []);
        let expected = "Kubernetes 1.35 reaches its end of life on 2027-02-27; set `services.k3s.package = pkgs.k3s_1_36`, and push";
        assert_eq!(
            warnings(&ends, on("2027-02-01")),
            [(Software::Kubernetes, expected.to_owned())]
        );
    }

    #[test]
    fn a_name_without_a_date_is_unknown_unless_that_is_accepted() {
        let (nixos, nixpkgs) = (Software::NixOS, Software::Nixpkgs);
        for (label, exempt, expected) in [
            ("26.11.20261220.0123abc", vec![], None),
            ("26.11pre-git", vec![], Some("[Nixpkgs]`")),
            ("26.11.19700101.dirty", vec![], Some("[Nixpkgs]`")),
            ("26.11pre-git", vec![nixpkgs], None),
            ("mine", vec![], Some("[NixOS, Nixpkgs]`")),
            ("mine", vec![nixos, nixpkgs], None),
        ] {
            let found = unknown([&*format!("/nix/store/a-nixos-system-w-{label}")], &exempt);
            let advice = found.as_ref().and_then(|it| it.rsplit(": ").next());
            assert_eq!(advice, expected, "{label}");
        }
    }
}
