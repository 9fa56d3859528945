//! Parses the submodules of a commit from its tree and `.gitmodules`. Performs no I/O.

use nico_api::names::{CommitId, GitUrl};
use nico_git::Credentials;

/// A submodule of a commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Submodule {
    /// The path in the tree.
    pub(super) path: String,
    /// The URL from `.gitmodules`, which may be relative to the parent repository's URL.
    pub(super) url: String,
    /// The commit to which the submodule is pinned.
    pub(super) commit: CommitId,
}

/// Parses the submodules of a tree.
///
/// `entries` is the output of `git ls-tree -r -z`, and `settings` is the output of `git config -z
/// --get-regexp` for `.gitmodules`. If a submodule has no URL, its path is returned as the error.
pub(super) fn read(entries: &str, settings: &str) -> Result<Vec<Submodule>, String> {
    let settings: Vec<(&str, &str)> = settings
        .split('\0')
        .filter_map(|setting| setting.split_once('\n'))
        .collect();
    let url_of = |path: &str| {
        let (key, _) = settings
            .iter()
            .find(|(key, value)| key.ends_with(".path") && *value == path)?;
        let key = format!("{}.url", key.trim_end_matches(".path"));
        let (_, url) = settings.iter().find(|(other, _)| *other == key)?;
        Some((*url).to_owned())
    };
    entries
        .split('\0')
        .filter_map(|entry| entry.split_once('\t'))
        .filter(|(about, _)| about.starts_with("160000 "))
        .map(|(about, path)| {
            let commit = about.split(' ').nth(2).and_then(|id| id.parse().ok());
            match (commit, url_of(path)) {
                (Some(commit), Some(url)) => Ok(Submodule {
                    path: path.to_owned(),
                    url,
                    commit,
                }),
                _ => Err(path.to_owned()),
            }
        })
        .collect()
}

/// Resolves a submodule's URL relative to the URL of the parent repository.
pub(super) fn absolute(parent: &GitUrl, url: &str) -> String {
    if !(url.starts_with("./") || url.starts_with("../")) {
        return url.to_owned();
    }
    let mut base = parent.as_str().trim_end_matches('/');
    let mut rest = url;
    let mut separator = '/';
    loop {
        if let Some(after) = rest.strip_prefix("./") {
            rest = after;
        } else if let Some(after) = rest.strip_prefix("../") {
            rest = after;
            let end = base.rfind(['/', ':']).unwrap_or_default();
            separator = if base[end..].starts_with(':') {
                ':'
            } else {
                '/'
            };
            base = &base[..end];
        } else {
            return format!("{base}{separator}{rest}");
        }
    }
}

/// Returns the credentials for a submodule. The parent repository's credentials are used only for
/// the same scheme, host and port, so that they never reach another server.
pub(crate) fn credentials(parent: &GitUrl, url: &GitUrl, credentials: &Credentials) -> Credentials {
    let server = |url: &GitUrl| {
        let url = url.location()?;
        Some((url.scheme().to_owned(), url.host()?.to_owned(), url.port()))
    };
    if server(parent).is_some() && server(parent) == server(url) {
        credentials.clone()
    } else {
        Credentials::Anonymous
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(text: &str) -> GitUrl {
        text.parse().unwrap()
    }

    #[test]
    fn submodules_are_read_from_the_tree_and_gitmodules() {
        let commit = "a1".repeat(20);
        let entries = format!(
            "100644 blob {commit}\tflake.nix\0160000 commit {commit}\tlib/one\0\
             160000 commit {commit}\tlib two\0"
        );
        let settings = "submodule.one.path\nlib/one\0submodule.one.url\n../one.git\0\
                        submodule.b.url\nhttps://b.example/two\0submodule.b.path\nlib two\0";
        let found = read(&entries, settings).unwrap();
        let shown: Vec<(&str, &str)> = found
            .iter()
            .map(|it| (it.path.as_str(), it.url.as_str()))
            .collect();
        let expected = [
            ("lib/one", "../one.git"),
            ("lib two", "https://b.example/two"),
        ];
        assert_eq!(shown, expected);
        assert_eq!(read(&entries, ""), Err("lib/one".to_owned()));
        assert_eq!(read("", ""), Ok(Vec::new()));
    }

    #[test]
    fn relative_urls_are_resolved_against_the_parent_repository() {
        for (parent, relative, expected) in [
            (
                "https://g.example/t/a.git",
                "../b.git",
                "https://g.example/t/b.git",
            ),
            (
                "https://g.example/t/a.git/",
                "../../u/b",
                "https://g.example/u/b",
            ),
            ("https://g.example/t/a", "./b", "https://g.example/t/a/b"),
            ("git@g.example:a.git", "../b.git", "git@g.example:b.git"),
            ("git@g.example:t/a.git", "../b.git", "git@g.example:t/b.git"),
            (
                "https://g.example/a",
                "https://h.example/b",
                "https://h.example/b",
            ),
        ] {
            assert_eq!(absolute(&url(parent), relative), expected);
        }
    }

    #[test]
    fn credentials_are_sent_only_to_their_own_server() {
        let token = Credentials::Token("t".to_owned());
        for (parent, other, same) in [
            ("https://g.example/a", "https://g.example/b", true),
            ("https://me@g.example/a", "https://g.example/b", true),
            ("https://g.example/a", "https://g.example:8443/b", false),
            ("https://g.example/a", "http://g.example/b", false),
            ("https://g.example/a", "https://evil.example/b", false),
            ("git@g.example:a", "ssh://git@g.example/b", true),
            ("git@g.example:a", "git@evil.example:b", false),
        ] {
            let given = credentials(&url(parent), &url(other), &token);
            assert_eq!(given == token, same, "{parent} {other}");
        }
    }
}
