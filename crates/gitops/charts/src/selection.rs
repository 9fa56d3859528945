//! The pins that somebody means by the names of apps.

use std::cmp::Reverse;

use crate::cluster;
use crate::pins::{Pin, Unjudged};

/// No HelmRelease and no chart has a name.
#[derive(Debug, thiserror::Error)]
#[error("there is no HelmRelease or chart {name:?}; closest matches: {}", .nearest.join(", "))]
pub struct UnknownApp {
    name: String,
    nearest: Vec<String>,
}

/// The indexes of the pins, and the releases without one, that the names mean; all without a name. A name is that of a
/// HelmRelease, with or without its namespace, or else that of a chart.
pub(crate) fn select(
    pins: &[Pin<'_>],
    unjudged: &[Unjudged],
    names: &[String],
) -> Result<(Vec<usize>, Vec<Unjudged>), UnknownApp> {
    let releases = |pin: &Pin<'_>| {
        Vec::from_iter(
            pin.releases
                .iter()
                .map(|release| cluster::full_name(release.object)),
        )
    };
    let mut all: Vec<String> = pins.iter().flat_map(releases).collect();
    all.extend(
        unjudged
            .iter()
            .map(|one| without_cluster(&one.release).to_owned()),
    );
    let is_of_chart = |pin: &Pin<'_>, name: &str| {
        means(name, pin.source.chart()) && !all.iter().any(|release| means(name, release))
    };
    let is_meant = |pin: &Pin<'_>, name: &str| {
        releases(pin).iter().any(|release| means(name, release)) || is_of_chart(pin, name)
    };
    for name in names {
        if !all.iter().any(|release| means(name, release))
            && !pins.iter().any(|pin| is_meant(pin, name))
        {
            let (name, nearest) = (name.clone(), nearest(name, all));
            return Err(UnknownApp { name, nearest });
        }
    }
    let chosen = (0..pins.len())
        .filter(|index| names.is_empty() || names.iter().any(|name| is_meant(&pins[*index], name)));
    let others = unjudged.iter().filter(|one| {
        names.is_empty()
            || names
                .iter()
                .any(|name| means(name, without_cluster(&one.release)))
    });
    Ok((chosen.collect(), others.cloned().collect()))
}

fn without_cluster(release: &str) -> &str {
    release.split(' ').next().unwrap_or(release)
}

fn means(name: &str, release: &str) -> bool {
    let short = release.rsplit('/').next().unwrap_or(release);
    name.eq_ignore_ascii_case(release) || name.eq_ignore_ascii_case(short)
}

/// The three names that share the most pairs of letters with one.
fn nearest(name: &str, mut all: Vec<String>) -> Vec<String> {
    let wanted = name.to_lowercase();
    all.sort();
    all.dedup();
    all.sort_by_cached_key(|full| {
        let short = full.rsplit('/').next().filter(|_| !name.contains('/'));
        let other = short.unwrap_or(full).as_bytes();
        let shared = wanted
            .as_bytes()
            .windows(2)
            .filter(|pair| other.windows(2).any(|own| own == *pair));
        (Reverse(shared.count()), other.len().abs_diff(wanted.len()))
    });
    all.truncate(3);
    all
}
