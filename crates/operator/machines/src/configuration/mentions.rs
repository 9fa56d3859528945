//! Finds the line in which a flake may expect a host file beside itself.
//!
//! A mention proves nothing. It only says that an evaluation with the file is worth its time, and which line to report.

use std::path::{Path, PathBuf};
use std::{fs, io};

/// The directory in which a system finds its host files.
pub(super) const HOST_FILES: &str = "/var/lib/nio/files";

/// A line that names a host file.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Mention {
    /// `FILE:LINE`, relative to the root of the repository.
    pub(super) place: String,
    /// Whether the name is written as a path in the flake, such as `./token` or `"${self}/token"`.
    pub(super) is_path: bool,
}

/// Returns the mention of each of `names` that has one in the Nix files of `root`. `directory` has `flake.nix`.
pub(super) fn find(
    root: &Path,
    directory: &str,
    names: Vec<String>,
) -> io::Result<Vec<(String, Mention)>> {
    let mut sources = Vec::new();
    read_sources(root, Path::new(""), &mut sources)?;
    sources.sort();
    let first = |name: String| {
        let is_in_git = root.join(directory).join(&name).exists();
        let all = sources
            .iter()
            .flat_map(|(path, text)| mentions(path, text, &name, is_in_git));
        let mention = all.min_by_key(|it| !it.is_path)?;
        Some((name, mention))
    };
    Ok(names.into_iter().filter_map(first).collect())
}

fn read_sources(
    root: &Path,
    directory: &Path,
    sources: &mut Vec<(PathBuf, String)>,
) -> io::Result<()> {
    for entry in fs::read_dir(root.join(directory))? {
        let entry = entry?;
        let (kind, path) = (entry.file_type()?, directory.join(entry.file_name()));
        if kind.is_dir() {
            read_sources(root, &path, sources)?;
        } else if kind.is_file() && path.extension().is_some_and(|it| it == "nix") {
            sources.push((
                path,
                String::from_utf8_lossy(&fs::read(entry.path())?).into_owned(),
            ));
        }
    }
    Ok(())
}

/// A source that also names the host's file falls back on it, unless Git has a stand-in for the file.
fn mentions(path: &Path, text: &str, name: &str, is_in_git: bool) -> Vec<Mention> {
    let on_host = format!("{HOST_FILES}/{name}");
    let lines = text.lines().zip(1..);
    let code = lines.filter(|(line, _)| !line.trim_start().starts_with('#'));
    let names_host = |line: &str| {
        let directory = ["\"", "/\"", "/${"].map(|end| format!("{HOST_FILES}{end}"));
        line.contains(&on_host) || directory.iter().any(|it| line.contains(it))
    };
    if !text.contains(name) || !is_in_git && code.clone().any(|(line, _)| names_host(line)) {
        return Vec::new();
    }
    let mention = |(line, number): (&str, usize)| {
        let line = line.replace(&on_host, "");
        line.contains(name).then(|| Mention {
            place: format!("{}:{number}", path.display()),
            is_path: ['.', '}', '"']
                .iter()
                .any(|before| line.contains(&format!("{before}/{name}"))),
        })
    };
    code.filter_map(mention).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_counts_unless_its_file_falls_back_on_the_host() {
        let guarded = "if pathExists ./token then ./token else";
        let fallback = format!("{guarded}\n\"{HOST_FILES}/token\"");
        for (text, is_in_git, expected) in [
            ("x = 1;\ntokenFile = ../token;", false, Some((2, true))),
            ("\"${self}/token\"", false, Some((1, true))),
            ("self + \"/token\"", false, Some((1, true))),
            ("injected \"token\"", false, Some((1, false))),
            ("a.token = 1;\nb = ./token;", false, Some((2, true))),
            ("  # ./token", false, None),
            (
                &*format!("# {HOST_FILES}/token\n{guarded} null"),
                false,
                Some((2, true)),
            ),
            (
                &*format!("{guarded} \"{HOST_FILES}/other\""),
                false,
                Some((1, true)),
            ),
            (
                &*format!("{guarded} \"{HOST_FILES}/${{name}}\""),
                false,
                None,
            ),
            (&*fallback, false, None),
            (&*fallback, true, Some((1, true))),
            (&*format!("\"{HOST_FILES}/token\""), true, None),
        ] {
            let root = tempfile::tempdir().unwrap();
            fs::create_dir(root.path().join("hosts")).unwrap();
            fs::write(root.path().join("hosts/a.nix"), text).unwrap();
            fs::write(root.path().join("README.md"), "./token").unwrap();
            if is_in_git {
                fs::write(root.path().join("hosts/token"), "").unwrap();
            }
            let found = find(root.path(), "hosts", vec!["token".to_owned()]).unwrap();
            let expected = expected.map(|(line, is_path)| {
                let place = format!("hosts/a.nix:{line}");
                ("token".to_owned(), Mention { place, is_path })
            });
            assert_eq!(found, Vec::from_iter(expected), "{text}");
        }
    }
}
