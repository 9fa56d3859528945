//! The flake input `nico`. It names one commit, so that no routine update upgrades the server. No I/O.

use nico_cluster_plan::plan::topology::quote;
use serde_json::Value;

const URL: &str = "nico.url = \"";
const RULES: &str = "\"packageRules\": [";
const RULE: &str = r#"{"description": "NICO is upgraded by a person.", "matchManagers": ["nix"], "matchDepNames": ["nico"], "enabled": false}"#;

/// The schemes whose references have the form `SCHEME:OWNER/REPOSITORY/REVISION`.
const FORGES: [&str; 3] = ["github", "gitlab", "sourcehut"];

fn is_commit(text: &str) -> bool {
    text.len() == 40 && text.bytes().all(|it| it.is_ascii_hexdigit())
}

/// Whether a flake reference names a commit.
pub fn is_pinned(reference: &str) -> bool {
    let (location, query) = reference.split_once('?').unwrap_or((reference, ""));
    let is_forge = location
        .split_once(':')
        .is_some_and(|it| FORGES.contains(&it.0));
    (is_forge && location.split('/').nth(2).is_some_and(is_commit))
        || query
            .split('&')
            .any(|it| it.strip_prefix("rev=").is_some_and(is_commit))
}

/// Returns the reference to a commit of a repository, which is a flake reference or a URL for `git clone`.
pub(super) fn pin(repository: &str, commit: &str) -> Result<String, String> {
    if !is_commit(commit) {
        return Err("the server does not know the commit from which it was built; name it with --nico 'URL?rev=COMMIT'".to_owned());
    }
    let (location, query) = repository.split_once('?').unwrap_or((repository, ""));
    let mut parameters = Vec::from_iter(
        query
            .split('&')
            .filter(|it| !it.is_empty() && !it.starts_with("rev=")),
    );
    let revision = format!("rev={commit}");
    let (scheme, path) = location.split_once(':').unwrap_or_default();
    let location = match scheme.trim_start_matches("git+") {
        forge if FORGES.contains(&forge) => {
            parameters.retain(|it| !it.starts_with("ref="));
            let repository = Vec::from_iter(path.split('/').take(2)).join("/");
            format!("{forge}:{repository}/{commit}")
        }
        transport @ ("http" | "https" | "ssh") => {
            parameters.push(&revision);
            format!("git+{transport}:{path}")
        }
        login if login.contains('@') && !login.contains('/') => {
            parameters.push(&revision);
            format!("git+ssh://{login}/{}", path.trim_start_matches('/'))
        }
        _ => {
            return Err(format!(
                "a node cannot fetch NICO from {repository}; push NICO's repository to a Git server, and name it with --nico"
            ));
        }
    };
    Ok(match parameters.is_empty() {
        true => location,
        false => format!("{location}?{}", parameters.join("&")),
    })
}

/// Returns the reference of the input in the text of `flake.nix`.
pub(super) fn of(flake: &str) -> Option<&str> {
    let line = flake
        .lines()
        .find(|it| !it.trim_start().starts_with('#') && it.contains(URL))?;
    Some(line.split_once(URL)?.1.split_once('"')?.0)
}

/// Replaces the reference of the input, if the flake has one.
pub(super) fn replace(flake: &str, reference: &str) -> String {
    let replace = |old| {
        flake.replace(
            &format!("{URL}{old}\""),
            &format!("nico.url = {}", quote(reference)),
        )
    };
    of(flake).map_or_else(|| flake.to_owned(), replace)
}

/// Pins an input that follows a branch to the commit in `lock`. Returns the new texts of `flake.nix` and `flake.lock`.
pub(in crate::init) fn pin_to_lock(flake: &str, lock: &str) -> Option<(String, String)> {
    let reference = of(flake).filter(|it| !is_pinned(it))?;
    let mut lock: Value = serde_json::from_str(lock).ok()?;
    let name = lock["nodes"]["root"]["inputs"]["nico"].as_str()?.to_owned();
    let node = lock["nodes"].get_mut(name)?;
    let commit = node["locked"]["rev"].as_str()?.to_owned();
    let pinned = pin(reference, &commit).ok()?;
    let original = node.get_mut("original")?.as_object_mut()?;
    if !pinned.contains("ref=") {
        original.remove("ref");
    }
    original.insert("rev".to_owned(), commit.into());
    original.sort_keys();
    Some((replace(flake, &pinned), format!("{lock:#}\n")))
}

/// Adds the rule that keeps Renovate from changing the commit, unless the configuration mentions the input or has no rules.
pub(in crate::init) fn with_renovate_rule(configuration: &str) -> Option<String> {
    let (before, rules) = configuration
        .split_once(RULES)
        .filter(|_| !configuration.contains("\"nico\""))?;
    let comma = if rules.trim_start().starts_with(']') {
        ""
    } else {
        ","
    };
    Some(format!("{before}{RULES}\n    {RULE}{comma}{rules}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const COMMIT: &str = "0123456789abcdef0123456789abcdef01234567";

    #[test]
    fn a_repository_is_pinned_as_people_type_it() {
        for (repository, expected) in [
            ("github:a/nico", Some("github:a/nico/C")),
            (
                "gitlab:a/nico/main?host=git.example&ref=b",
                Some("gitlab:a/nico/C?host=git.example"),
            ),
            (
                "https://git.example/nico.git",
                Some("git+https://git.example/nico.git?rev=C"),
            ),
            (
                "git+ssh://git@git.example/nico?ref=main&rev=abc",
                Some("git+ssh://git@git.example/nico?ref=main&rev=C"),
            ),
            (
                "git@git.example:a/nico.git",
                Some("git+ssh://git@git.example/a/nico.git?rev=C"),
            ),
            ("/home/you/nico", None),
            ("git+file:///home/you/nico", None),
            ("path:.", None),
        ] {
            let pinned = pin(repository, COMMIT).ok();
            assert_eq!(pinned, expected.map(|it| it.replace('C', COMMIT)));
            assert!(
                !is_pinned(repository) && pinned.is_none_or(|it| is_pinned(&it)),
                "{repository}"
            );
        }
        assert!(pin("github:a/nico", "unknown").is_err());
    }

    #[test]
    fn an_input_that_follows_a_branch_stays_at_its_locked_commit() {
        let lock = |original| {
            let node = json!({"locked": {"rev": COMMIT}, "original": original});
            json!({"nodes": {"nico": node, "root": {"inputs": {"nico": "nico"}}}})
        };
        let before = lock(json!({"owner": "a", "ref": "main", "repo": "nico", "type": "github"}));
        let (flake, after) =
            pin_to_lock("nico.url = \"github:a/nico/main\";", &before.to_string()).unwrap();
        assert_eq!(flake, format!("nico.url = \"github:a/nico/{COMMIT}\";"));
        let expected = lock(json!({"owner": "a", "repo": "nico", "rev": COMMIT, "type": "github"}));
        assert_eq!(after, format!("{expected:#}\n"));
        assert_eq!(pin_to_lock(&flake, &after), None);
    }

    #[test]
    fn an_earlier_configuration_of_renovate_gets_the_rule_of_a_new_one() {
        let current = include_str!("../renovate.json");
        let earlier = current.replace(&format!("\n    {RULE},"), "");
        assert_eq!(with_renovate_rule(&earlier).as_deref(), Some(current));
        assert_eq!(with_renovate_rule(current), None);
        let empty = with_renovate_rule("{\"packageRules\": []}").unwrap();
        assert!(empty.parse::<Value>().is_ok(), "{empty}");
    }
}
