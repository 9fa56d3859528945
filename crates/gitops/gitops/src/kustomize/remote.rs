//! Remote resources: URLs in `resources`, `components`, patches and generators. They are never fetched.

use crate::catalogue::FLX022;
use crate::finding::Finding;
use crate::source::Location;

/// True if a path is a URL.
pub(super) fn is_one(path: &str) -> bool {
    let is_shorthand = || {
        let host = path.split('/').next().unwrap_or_default();
        ["github.com", "gitlab.com", "bitbucket.org"].contains(&host)
    };
    path.contains("://") || path.starts_with("git@") || path.contains("?ref=") || is_shorthand()
}

/// Reports a remote resource.
pub(super) fn finding(url: &str, at: Location) -> Finding {
    let message = format!("{url} is fetched over the network at every build");
    let finding = Finding::new(&FLX022, at, message);
    if is_pinned(url) {
        return finding;
    }
    finding
        .consequence("what is applied changes whenever that branch changes, without a commit here")
        .fix("name a release or a commit in the URL, or keep a copy in the repository")
}

/// True if a URL pins a commit or a release, whose content should not change.
fn is_pinned(url: &str) -> bool {
    let reference = url.split_once("ref=").map(|(_, rest)| {
        let end = rest.find('&').unwrap_or(rest.len());
        &rest[..end]
    });
    let is_fixed = |part: &str| {
        let is_commit = part.len() == 40 && part.chars().all(|letter| letter.is_ascii_hexdigit());
        let version = part.rsplit(['-', '@']).next().unwrap_or(part);
        let version = version.strip_prefix('v').unwrap_or(version);
        let numbers = version
            .split('.')
            .take_while(|part| part.starts_with(|letter: char| letter.is_ascii_digit()));
        is_commit || numbers.count() >= 2
    };
    match reference {
        Some(reference) => is_fixed(reference),
        // Digits and dots may be part of the host.
        None => url
            .split_once("://")
            .map_or(url, |(_, rest)| rest)
            .split('/')
            .skip(1)
            .any(is_fixed),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_is_pinned_by_a_release_or_a_commit() {
        for (url, expected) in [
            ("https://raw.example/o/r/v0.0.30/deploy/a.yaml", true),
            (
                "https://host.example/o/r/releases/download/1.2/install.yaml",
                true,
            ),
            ("https://raw.example/o/r/main/a.yaml", false),
            ("https://10.0.0.1/main/a.yaml", false),
            ("https://host.example/o/r//base?ref=v1.2.3", true),
            (
                "https://host.example/o/r//base?ref=chart-1.2.3&timeout=9s",
                true,
            ),
            ("https://host.example/o/r//base?ref=main", false),
            ("https://host.example/o/v1.2/r//base?ref=main", false),
            (
                "github.com/o/r?ref=0123456789012345678901234567890123456789",
                true,
            ),
            ("github.com/o/r", false),
        ] {
            assert_eq!(is_pinned(url), expected, "{url}");
        }
    }
}
