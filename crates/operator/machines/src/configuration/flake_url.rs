//! Parses full flake references such as `github:owner/repo/ref` and `git+https://…?dir=…`.
//!
//! References to Git repositories are mirrored like `spec.gitRepo`. All other types are rejected,
//! because NICO deploys commits.

use nico_api::names::{CommitId, GitUrl};

/// A flake in a Git repository.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FlakeUrl {
    /// The repository.
    pub(super) repository: GitUrl,
    /// Branch, tag or commit; `HEAD` for the default branch.
    pub(super) reference: String,
    /// Directory of `flake.nix`, if the reference names one.
    pub(super) directory: Option<String>,
}

/// The supported query parameters of a flake reference.
#[derive(Default)]
struct Parameters {
    reference: Option<String>,
    commit: Option<String>,
    directory: Option<String>,
    host: Option<String>,
}

/// Parses the part of a flake reference before `#`.
///
/// # Errors
/// Returns a description of the problem without a subject, such as "has an invalid repository URL".
/// The caller puts the flake reference in front of it.
pub(super) fn read(flake: &str) -> Result<FlakeUrl, String> {
    let (place, query) = flake.split_once('?').unwrap_or((flake, ""));
    let parameters = parameters(query)?;
    let (scheme, rest) = place.split_once(':').unwrap_or(("", place));
    let (repository, in_path) = match scheme {
        "github" | "gitlab" | "sourcehut" => hosted(scheme, rest, parameters.host.as_deref())?,
        "git+https" | "git+http" | "git+ssh" | "git+file" => {
            let place = place.trim_start_matches("git+");
            (decode(place)?, None)
        }
        "path" | "file" => {
            return Err(
                "is a plain directory without commits; use a Git repository with git+file://, \
                 which must be enabled in the operator"
                    .to_owned(),
            );
        }
        "flake" | "" => {
            return Err(
                "is a flake registry name, whose target can change; specify the repository, as \
                 in github:owner/repo"
                    .to_owned(),
            );
        }
        _ => {
            return Err(format!(
                "has the unsupported type {scheme:?}; use github:, gitlab:, sourcehut:, \
                 git+https://, git+http://, git+ssh:// or git+file://"
            ));
        }
    };
    if parameters.host.is_some() && scheme.starts_with("git+") {
        return Err("has a host parameter, but its URL already includes the host".to_owned());
    }
    if in_path.is_some() && (parameters.reference.is_some() || parameters.commit.is_some()) {
        return Err("specifies a branch, tag or commit twice".to_owned());
    }
    if let Some(commit) = &parameters.commit
        && commit.parse::<CommitId>().is_err()
    {
        return Err(format!("has rev={commit}, which is not a full commit hash"));
    }
    let reference = parameters.commit.or(parameters.reference).or(in_path);
    let reference = reference.unwrap_or_else(|| "HEAD".to_owned());
    if reference.is_empty() || reference.starts_with('-') {
        return Err(format!(
            "refers to {reference:?}, which is not a valid branch, tag or commit"
        ));
    }
    Ok(FlakeUrl {
        repository: repository
            .parse()
            .map_err(|error| format!("has an invalid repository URL: {error}"))?,
        reference,
        directory: parameters.directory,
    })
}

/// Returns the clone URL of a repository on a hosting service, and the branch, tag or commit.
fn hosted(
    scheme: &str,
    path: &str,
    host: Option<&str>,
) -> Result<(String, Option<String>), String> {
    let mut parts = path.splitn(3, '/');
    let mut next = || parts.next().filter(|part| !part.is_empty());
    let (Some(owner), Some(name)) = (next(), next()) else {
        return Err(format!("is not of the form {scheme}:owner/repo"));
    };
    let reference = parts.next().map(decode).transpose()?;
    let (default, end) = match scheme {
        "github" => ("github.com", ".git"),
        "gitlab" => ("gitlab.com", ".git"),
        _ => ("git.sr.ht", ""),
    };
    let host = host.unwrap_or(default);
    let is_host = |letter: char| letter.is_ascii_alphanumeric() || ".-:".contains(letter);
    if host.is_empty() || !host.chars().all(is_host) {
        return Err(format!("has host={host}, which is not a valid host name"));
    }
    // GitLab subgroups are written with a percent-encoded slash.
    let (owner, name) = (decode(owner)?, decode(name)?);
    let name = name.trim_end_matches(".git");
    Ok((format!("https://{host}/{owner}/{name}{end}"), reference))
}

fn parameters(query: &str) -> Result<Parameters, String> {
    let mut found = Parameters::default();
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        let value = decode(value)?;
        match name {
            "ref" => found.reference = Some(value),
            "rev" => found.commit = Some(value),
            "dir" => found.directory = Some(value),
            "host" => found.host = Some(value),
            // Ignored: `spec.recurseSubmodules` decides on submodules, and mirrors are shallow if the
            // server allows it.
            "submodules" | "shallow" | "allRefs" => {}
            _ => {
                return Err(format!(
                    "has the unsupported parameter {name:?}; use ref, rev, dir, host, \
                     submodules, shallow or allRefs"
                ));
            }
        }
    }
    Ok(found)
}

fn decode(text: &str) -> Result<String, String> {
    let decoded = percent_encoding::percent_decode_str(text).decode_utf8();
    Ok(decoded
        .map_err(|_| format!("has an invalid percent-encoding in {text:?}"))?
        .into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn git_references_are_converted_to_clone_urls() {
        let commit = "a1".repeat(20);
        let pinned = format!("github:owner/repo/{commit}");
        let by_parameter = format!("git+https://g.example/a?rev={commit}");
        for (flake, repository, reference, directory) in [
            (
                "github:owner/repo",
                "https://github.com/owner/repo.git",
                "HEAD",
                None,
            ),
            (
                "github:owner/repo/v1/x",
                "https://github.com/owner/repo.git",
                "v1/x",
                None,
            ),
            (&pinned, "https://github.com/owner/repo.git", &commit, None),
            (
                "github:owner/repo?host=git.example&dir=a/b&ref=main",
                "https://git.example/owner/repo.git",
                "main",
                Some("a/b"),
            ),
            (
                "gitlab:group%2Fsub/repo/main",
                "https://gitlab.com/group/sub/repo.git",
                "main",
                None,
            ),
            (
                "sourcehut:~me/repo",
                "https://git.sr.ht/~me/repo",
                "HEAD",
                None,
            ),
            (
                "git+ssh://git@g.example:2222/a.git?ref=b%2Fc&dir=hosts",
                "ssh://git@g.example:2222/a.git",
                "b/c",
                Some("hosts"),
            ),
            (&by_parameter, "https://g.example/a", &commit, None),
            (
                "git+file:///srv/a?submodules=1",
                "file:///srv/a",
                "HEAD",
                None,
            ),
        ] {
            let read = read(flake).unwrap();
            assert_eq!(read.repository.as_str(), repository, "{flake}");
            assert_eq!(read.reference, reference, "{flake}");
            assert_eq!(read.directory.as_deref(), directory, "{flake}");
        }
    }

    #[test]
    fn other_references_are_rejected_with_a_hint() {
        for (flake, expected) in [
            ("path:/srv/a", "git+file://"),
            ("flake:nixpkgs", "github:owner/repo"),
            ("tarball+https://e.example/a.tar.gz", "use github:"),
            ("https://e.example/a.tar.gz", "use github:"),
            ("hg+https://e.example/a", "use github:"),
            ("github:owner", "github:owner/repo"),
            ("github:/repo", "github:owner/repo"),
            ("github:o/r/main?ref=other", "twice"),
            ("git+https://e.example/a?rev=abc", "not a full commit"),
            ("git+https://e.example/a?narHash=x", "use ref"),
            ("git+https://e.example/a?host=b", "already"),
            ("github:o/r?host=evil.example/x", "not a valid host"),
            ("github:o/r/--upload-pack=x", "not a valid branch"),
            ("git+https://-x", "a Git URL"),
            ("github:o/r?dir=%ff", "invalid percent-encoding"),
        ] {
            let error = read(flake).unwrap_err();
            assert!(error.contains(expected), "{flake}: {error}");
        }
    }

    proptest! {
        #[test]
        fn the_parser_never_panics(text in "(github|git\\+https|path)?:?.*") {
            let _ = read(&text);
        }
    }
}
