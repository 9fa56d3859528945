//! Paths from the repository's root, with `/`, and patterns of them. The root is the empty path.

use crate::request::AppName;

/// Stands for the name of an app in a pattern.
pub(crate) const NAME: &str = "{name}";
/// Stands for its namespace.
pub(crate) const NAMESPACE: &str = "{namespace}";

/// A pattern with the names of this app.
pub(crate) fn fill(pattern: &str, app: &AppName) -> String {
    pattern
        .replace(NAMESPACE, &app.namespace)
        .replace(NAME, &app.name)
}

/// The folder of a path, and its last part.
pub(crate) fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap_or(("", path))
}

/// A path that is written relative to a folder.
pub(crate) fn join(folder: &str, relative: &str) -> String {
    let mut parts = Vec::new();
    for part in folder.split('/').chain(relative.split('/')) {
        match part {
            "" | "." => {}
            ".." if parts.last().is_some_and(|last| *last != "..") => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    parts.join("/")
}

/// The way from a folder to a path.
pub(crate) fn relative(folder: &str, path: &str) -> String {
    let from: Vec<_> = folder.split('/').filter(|it| !it.is_empty()).collect();
    let to: Vec<_> = path.split('/').collect();
    let same = from.iter().zip(&to).take_while(|(a, b)| a == b).count();
    "../".repeat(from.len() - same) + &to[same..].join("/")
}

/// True if a path is this folder, or below it.
pub(crate) fn is_within(path: &str, folder: &str) -> bool {
    let rest = path.strip_prefix(folder);
    folder.is_empty() || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// True if a folder on the way, or the file without its extensions, has this name.
pub(crate) fn mentions(path: &str, name: &str) -> bool {
    path.split('/').any(|part| stem(part) == name)
}

fn stem(part: &str) -> &str {
    part.split('.').next().unwrap_or(part)
}

/// The pattern of a path that belongs to an app.
///
/// `home` is the app's main file or folder. It tells the two apart where the namespace has the name of the app: of
/// two folders with that name, the first is that of the namespace.
pub(crate) fn pattern(path: &str, app: &AppName, home: &str) -> String {
    let home: Vec<_> = home.split('/').collect();
    let parts: Vec<_> = path.split('/').collect();
    let general = parts.iter().enumerate().map(|(index, part)| {
        let is_on_the_way = home.get(..=index) == Some(&parts[..=index]);
        let comes_again = is_on_the_way && home[index + 1..].contains(part);
        let rest = &part[stem(part).len()..];
        match stem(part) {
            word if word == app.namespace && (word != app.name || comes_again) => {
                format!("{NAMESPACE}{rest}")
            }
            word if word == app.name && !comes_again => format!("{NAME}{rest}"),
            word if !rest.is_empty() => word_pattern(word, &app.name) + rest,
            _ => (*part).to_owned(),
        }
    });
    general.collect::<Vec<_>>().join("/")
}

/// The pattern of a name such as `web-values`.
pub(crate) fn word_pattern(word: &str, name: &str) -> String {
    match word.strip_prefix(name) {
        Some(rest) if rest.is_empty() || rest.starts_with('-') => format!("{NAME}{rest}"),
        _ => word.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_tells_the_namespace_from_the_name() {
        for (app, home, path, expected) in [
            (
                "a/b",
                "x/a/b/r.yaml",
                "x/a/b/ks.yaml",
                "x/{namespace}/{name}/ks.yaml",
            ),
            (
                "a/a",
                "x/a/a/r.yaml",
                "x/a/a/ks.yaml",
                "x/{namespace}/{name}/ks.yaml",
            ),
            ("a/a", "x/a/a/r.yaml", "x/a", "x/{namespace}"),
            (
                "a/a",
                "x/a/r.yaml",
                "x/a/a-repo.yaml",
                "x/{name}/{name}-repo.yaml",
            ),
            ("a/b", "x/b/r.yaml", "c/b.sops.yaml", "c/{name}.sops.yaml"),
            ("a/b", "x/b/r.yaml", "ab/ba.yaml", "ab/ba.yaml"),
        ] {
            assert_eq!(pattern(path, &app.parse().unwrap(), home), expected);
        }
    }

    #[test]
    fn a_relative_path_leads_back_to_the_path() {
        for (folder, path, way) in [
            ("a/b", "a/c/d", "../c/d"),
            ("", "a", "a"),
            ("a", "a/b", "b"),
        ] {
            assert_eq!(relative(folder, path), way);
            assert_eq!(join(folder, way), path);
        }
    }
}
