//! Compares the flake source of a cluster or configuration with the repository and branch of a sync. No I/O.

use nico_api::GitSyncSpec;
use nico_api::names::CommitId;
use serde_json::Value;

/// The defaults that apply to a spec without `gitRepo` or `ref`.
#[derive(Clone, Copy, Default)]
pub(crate) struct Defaults<'a> {
    pub(crate) repository: Option<&'a str>,
    pub(crate) branch: Option<&'a str>,
}

/// Whether `spec.gitRepo` and `spec.ref` name the repository and branch of `sync`.
pub(crate) fn is_synced(spec: &Value, sync: &GitSyncSpec, defaults: Defaults<'_>) -> bool {
    let short = |name: &'_ str| {
        let short = name
            .strip_prefix("refs/heads/")
            .or(name.strip_prefix("refs/tags/"));
        short.unwrap_or(name).to_owned()
    };
    let branch = |name: Option<&str>| name.or(defaults.branch).map(short);
    is_same_repository(spec, sync, defaults.repository)
        && branch(reference(spec)) == branch(named(&sync.reference))
}

/// Whether [`is_synced`] depends on the repository's default branch.
pub(crate) fn needs_default_branch(
    spec: &Value,
    sync: &GitSyncSpec,
    repository: Option<&str>,
) -> bool {
    reference(spec).is_none() != named(&sync.reference).is_none()
        && is_same_repository(spec, sync, repository)
}

/// Returns the field through which a spec follows a branch or tag by itself, if any. `is_synced` tells whether the
/// object gets its commit from a sync.
pub(crate) fn moving_field(spec: &Value, is_synced: bool) -> Option<&'static str> {
    let is_commit = |text: &str| text.parse::<CommitId>().is_ok();
    let full_reference = |field: &str| {
        let (flake, _) = spec[field].as_str()?.split_once('#')?;
        Some(flake).filter(|it| !["", "."].contains(it))
    };
    let is_pinned = |flake: &str| {
        let (place, query) = flake.split_once('?').unwrap_or((flake, ""));
        let in_path = place
            .splitn(3, '/')
            .nth(2)
            .filter(|_| !place.starts_with("git+"));
        let mut revisions = query
            .split('&')
            .filter_map(|it| it.strip_prefix("rev="))
            .chain(in_path);
        revisions.any(is_commit)
    };
    match full_reference("flake") {
        Some(flake) if !is_pinned(flake) => return Some("spec.flake"),
        None if !is_synced && !reference(spec).is_some_and(is_commit) => return Some("spec.ref"),
        _ => {}
    }
    full_reference("onRemoveFlake")
        .filter(|flake| !is_pinned(flake))
        .map(|_| "spec.onRemoveFlake")
}

/// Returns the branch or tag that a spec follows, or `None` for the default branch.
pub(crate) fn reference(spec: &Value) -> Option<&str> {
    let is_configuration = !spec["machineRef"].is_null();
    spec["ref"]
        .as_str()
        .or(is_configuration.then_some("main"))
        .and_then(named)
}

/// Returns `None` for a reference that stands for the default branch.
pub(crate) fn named(reference: &str) -> Option<&str> {
    Some(reference).filter(|it| !["", "HEAD"].contains(it))
}

/// Compares URLs regardless of protocol, user and `.git`. Ports count only if the protocol is the same.
fn is_same_repository(spec: &Value, sync: &GitSyncSpec, default: Option<&str>) -> bool {
    let own = spec["gitRepo"].as_str().filter(|it| !it.is_empty());
    let parts = |url: &str| {
        let url = nico_api::names::git_location(url)?;
        let path = url
            .path()
            .trim_matches('/')
            .trim_end_matches(".git")
            .trim_end_matches('/');
        let place = (url.host_str().map(str::to_lowercase), path.to_owned());
        Some((
            place,
            url.scheme().to_owned(),
            url.port().filter(|it| *it != 22),
        ))
    };
    let both = own.or(default).and_then(parts).zip(parts(&sync.git_repo));
    both.is_some_and(
        |((place, scheme, port), (other_place, other_scheme, other_port))| {
            place == other_place && (scheme != other_scheme || port == other_port)
        },
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn other_spellings_of_the_repository_and_branch_are_recognized() {
        let sync = GitSyncSpec::new("git@git.example:me/clusters.git");
        let defaults = Defaults {
            repository: Some("https://git.example/me/clusters"),
            branch: Some("main"),
        };
        for (url, reference, expected) in [
            ("https://Git.Example/me/clusters/", "main", true),
            (
                "ssh://git@git.example:22/me/clusters.git",
                "refs/heads/main",
                true,
            ),
            ("https://me@git.example:3000/me/clusters.git", "", true),
            ("", "HEAD", true),
            ("ssh://git@git.example:2222/me/clusters.git", "main", false),
            ("git@git.example:me/clusters.git", "staging", false),
            ("git@git.example:me/other.git", "main", false),
            ("git@other.example:me/clusters.git", "main", false),
        ] {
            let spec = json!({"gitRepo": url, "ref": reference});
            assert_eq!(is_synced(&spec, &sync, defaults), expected, "{spec}");
        }
    }

    #[test]
    fn a_source_moves_unless_it_is_synced_or_names_a_commit() {
        let commit = "a".repeat(40);
        for (spec, is_synced, expected) in [
            (json!({"ref": "main"}), true, None),
            (json!({"ref": "main"}), false, Some("spec.ref")),
            (json!({}), false, Some("spec.ref")),
            (json!({"ref": commit, "flake": ".#a"}), false, None),
            (
                json!({"flake": "github:me/clusters#a"}),
                true,
                Some("spec.flake"),
            ),
            (
                json!({"flake": format!("github:me/clusters/{commit}#a")}),
                false,
                None,
            ),
            (
                json!({"flake": format!("git+https://h/r?dir=d&rev={commit}#a")}),
                false,
                None,
            ),
            (
                json!({"flake": format!("git+https://h/{commit}#a")}),
                false,
                Some("spec.flake"),
            ),
            (
                json!({"flake": "#a", "onRemoveFlake": "github:me/r#b"}),
                true,
                Some("spec.onRemoveFlake"),
            ),
        ] {
            assert_eq!(moving_field(&spec, is_synced), expected, "{spec}");
        }
    }
}
