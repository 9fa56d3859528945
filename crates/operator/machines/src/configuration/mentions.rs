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
    /// `FILE:LINE`, relative to the root of the repository, or `FILE:LINE of the input NAME`.
    pub(super) place: String,
    /// Whether the name is written as a path in the flake, such as `./token` or `"${self}/token"`.
    pub(super) is_path: bool,
}

/// A file that only nixpkgs has. That input knows no file of a user, and is too large to search.
const NIXPKGS: &str = "nixos/lib/eval-config.nix";

/// Returns the mention of each of `names` that has one in the Nix files of `root`. `directory` has `flake.nix`. A name
/// that the repository does not have at all is looked for in `inputs`, which are names with their directories.
pub(super) fn find(
    root: &Path,
    directory: &str,
    inputs: &[(String, PathBuf)],
    names: Vec<String>,
) -> io::Result<Vec<(String, Mention)>> {
    let own = sources(root)?;
    let (named, others): (Vec<_>, Vec<_>) = names.into_iter().partition(|name| {
        let mut lines = own.iter().flat_map(|(_, text)| code(text));
        lines.any(|(line, _)| line.contains(name))
    });
    let mut found = Vec::new();
    for name in named {
        let is_in_git = root.join(directory).join(&name).exists();
        let all = own
            .iter()
            .flat_map(|(path, text)| mentions(path, text, &name, is_in_git));
        found.extend(all.min_by_key(|it| !it.is_path).map(|it| (name, it)));
    }
    for (input, root) in inputs {
        // Nix fetches no input that the evaluation does not need.
        if others.is_empty() || !root.is_dir() || root.join(NIXPKGS).exists() {
            continue;
        }
        let sources = sources(root)?;
        for name in &others {
            let all = sources.iter().flat_map(|(path, text)| {
                let has_self = text.contains("self");
                mentions(path, text, name, false)
                    .into_iter()
                    .map(move |it| Mention {
                        place: format!("{} of the input {input}", it.place),
                        is_path: it.is_path && has_self,
                    })
            });
            found.extend(
                all.min_by_key(|it| !it.is_path)
                    .map(|it| (name.clone(), it)),
            );
        }
    }
    Ok(found)
}

/// Returns the Nix files below a directory, with their texts.
fn sources(root: &Path) -> io::Result<Vec<(PathBuf, String)>> {
    let mut sources = Vec::new();
    read_sources(root, Path::new(""), &mut sources)?;
    sources.sort();
    Ok(sources)
}

/// Returns the lines that are not comments, with their numbers.
fn code(text: &str) -> impl Iterator<Item = (&str, usize)> + Clone {
    let lines = text.lines().zip(1..);
    lines.filter(|(line, _)| !line.trim_start().starts_with('#'))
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
    let code = code(text);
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
            let found = find(root.path(), "hosts", &[], vec!["token".to_owned()]).unwrap();
            let expected = expected.map(|(line, is_path)| {
                let place = format!("hosts/a.nix:{line}");
                ("token".to_owned(), Mention { place, is_path })
            });
            assert_eq!(found, Vec::from_iter(expected), "{text}");
        }
    }

    #[test]
    fn inputs_count_only_for_a_name_that_the_repository_lacks() {
        let on_host = format!("\"{HOST_FILES}/token\"");
        for (own, file, text, is_path) in [
            ("# token", "k3s.nix", "\"${self}/token\"", Some(true)),
            ("", "k3s.nix", "root + \"/token\"", Some(false)),
            (&*on_host, "k3s.nix", "\"${self}/token\"", None),
            ("", NIXPKGS, "\"${self}/token\"", None),
        ] {
            let [root, input] = [(); 2].map(|()| tempfile::tempdir().unwrap());
            fs::write(root.path().join("flake.nix"), own).unwrap();
            fs::create_dir_all(input.path().join("nixos/lib")).unwrap();
            fs::write(input.path().join(file), text).unwrap();
            let inputs = [
                ("unused".to_owned(), input.path().join("absent")),
                ("lib".to_owned(), input.path().to_owned()),
            ];
            let found = find(root.path(), "", &inputs, vec!["token".to_owned()]).unwrap();
            let expected = is_path.map(|is_path| {
                let place = "k3s.nix:1 of the input lib".to_owned();
                ("token".to_owned(), Mention { place, is_path })
            });
            assert_eq!(found, Vec::from_iter(expected), "{text}");
        }
    }
}
