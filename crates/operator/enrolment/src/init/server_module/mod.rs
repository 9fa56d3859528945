//! Adds the NixOS module of the NICO server to a generated flake, for `nico server move`.

pub(super) mod input;
pub(super) mod text;

use std::fs;
use std::path::Path;

use super::files;
use super::repository::Repository;
use crate::error::Error;
use crate::programs::{git, nix};
pub use input::is_pinned;

const FLAKE: &str = "flake.nix";
const LOCK: &str = "flake.lock";
pub(super) const MODULE: &str = "modules/nico-server.nix";
const RENOVATE: &str = "renovate.json";

/// The settings of the server on a machine.
pub struct Settings<'a> {
    /// The name of the Machine.
    pub machine: &'a str,
    /// The flags of `nico server`, by their long names.
    pub flags: &'a [(String, String)],
    /// The path of the age key on the machine, unless the module names one already.
    pub age_key_file: Option<&'a str>,
}

/// The place from which the flake takes NICO.
pub struct Source<'a> {
    /// NICO's repository. Defaults to that of the flake's input. If it names a commit, it is used as it is.
    pub repository: Option<&'a str>,
    /// The commit of the running server.
    pub commit: &'a str,
}

fn read(directory: &Path, name: &str) -> Option<String> {
    nico_yaml::decode(&fs::read(directory.join(name)).ok()?).ok()
}

/// Returns the path of the age key that the module in `directory` names.
pub fn age_key_file(directory: &Path) -> Option<String> {
    text::age_key_file(&read(directory, MODULE)?).map(str::to_owned)
}

/// Enables the server for a machine, and commits whatever that changes. Returns the last commit.
///
/// # Errors
/// If the flake was not generated, has uncommitted changes, or cannot be locked. Its files are then as they were.
pub async fn enable(
    directory: &Path,
    settings: &Settings<'_>,
    source: &Source<'_>,
) -> Result<String, Error> {
    let (machine, shown) = (settings.machine, directory.display());
    let mut repository = Repository::open(directory).await;
    let Some(flake) = read(directory, FLAKE).filter(|_| repository.has_commits()) else {
        return Err(Error::Refused(format!(
            "{machine} does not have this NICO server yet, and {shown} has no {FLAKE} in Git; name the cluster's checkout with --flake"
        )));
    };
    let by_hand = || {
        let flags = settings
            .flags
            .iter()
            .map(|(name, value)| format!(" \"--{name}={value}\""));
        Error::Refused(format!(
            "cannot add the server to the flake in {shown}, because it differs from a generated one; add NICO's commit {:.7} as the \
             input `nico`, import `nico.nixosModules.default` for {machine}, set `services.nico-server = {{ enable = true; \
             onNode = true; extraArgs = [{} ]; }}`, push, and run this command again",
            source.commit,
            String::from_iter(flags),
        ))
    };
    let module = read(directory, MODULE).unwrap_or(text::NEW_MODULE.to_owned());
    let module = text::with_settings(&module, settings).ok_or_else(by_hand)?;
    text::with_module(&flake, "").ok_or_else(by_hand)?;
    let edited_flake =
        text::with_module(&flake, &reference(&flake, source)?).ok_or_else(by_hand)?;
    // The changes of an interrupted run are committed, but not those of the user.
    if edited_flake != flake && repository.has_changes(&[FLAKE, LOCK]).await {
        return Err(Error::Refused(format!(
            "{FLAKE} or {LOCK} in {shown} has uncommitted changes; commit them first"
        )));
    }
    let mut edits = vec![(MODULE, module), (FLAKE, edited_flake)];
    if let Some(renovate) = read(directory, RENOVATE) {
        edits.extend(input::with_renovate_rule(&renovate).map(|it| (RENOVATE, it)));
    }
    let paths = Vec::from_iter(edits.iter().map(|it| it.0));
    let before = Vec::from_iter(paths.iter().map(|it| fs::read(directory.join(it)).ok()));
    for ((name, text), previous) in edits.iter().zip(&before) {
        let (file, previous) = (
            directory.join(name),
            previous.as_deref().unwrap_or_default(),
        );
        files::write(&file, nico_yaml::encode_like(text, previous)).map_err(Error::file(&file))?;
    }
    if repository.has_changes(&paths).await {
        if let Err(error) = nix(directory, &["flake", "lock"]).await {
            for (name, previous) in paths.iter().zip(before) {
                let file = directory.join(name);
                let restored =
                    previous.map_or_else(|| fs::remove_file(&file), |it| files::write(&file, it));
                restored.map_err(Error::file(&file))?;
            }
            return Err(Error::Refused(format!(
                "cannot lock the input `nico`, so the flake stays as it was; check --nico, and that commit {:.7} is pushed there: {error}",
                source.commit
            )));
        }
        let message = format!("Let {machine} run the NICO server");
        repository.record(&paths, "", Some(&message)).await?;
    }
    git(directory, &["rev-parse", "HEAD"]).await
}

/// Returns the flake reference of the commit that the machine is to run.
fn reference(flake: &str, source: &Source<'_>) -> Result<String, Error> {
    match source.repository.map(str::trim) {
        Some(given) if is_pinned(given) => Ok(given.to_owned()),
        given => {
            let missing = || {
                format!(
                    "the node builds NICO from source; name a Git repository that has commit {:.7} with --nico",
                    source.commit
                )
            };
            let repository = given.or(input::of(flake)).ok_or_else(missing);
            repository
                .and_then(|it| input::pin(it, source.commit))
                .map_err(Error::Refused)
        }
    }
}

/// Pushes the current branch.
///
/// # Errors
/// If Git fails.
pub async fn push(directory: &Path) -> Result<(), Error> {
    git(directory, &["push"]).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_move_without_a_usable_source_leaves_the_flake_as_it_was() {
        if nico_requirements::find("nix").is_none() {
            return nico_requirements::skip("nix is not installed");
        }
        let directory = tempfile::tempdir().unwrap();
        let (directory, commit) = (directory.path(), "1".repeat(40));
        let flake = "{\n  inputs = {\n    nixpkgs.url = \"path:/nonexistent\";\n  };\n  outputs = { ... }: [\n    ./modules/base.nix\n  ];\n}\n";
        for (name, text) in [(FLAKE, flake), (RENOVATE, "{\"packageRules\": []}")] {
            fs::write(directory.join(name), text).unwrap();
        }
        let commit_all = [
            &crate::programs::AUTHOR[..],
            &["commit", "--message", "First"],
        ]
        .concat();
        for arguments in [&["init"][..], &["add", "."], &commit_all] {
            git(directory, arguments).await.unwrap();
        }
        let settings = Settings {
            machine: "cp-01",
            flags: &[],
            age_key_file: None,
        };
        let unreachable = format!("git+file:///nonexistent?rev={commit}");
        for (repository, expected) in [
            (
                None,
                "name a Git repository that has commit 1111111 with --nico",
            ),
            (Some("/home/you/nico"), "a node cannot fetch"),
            (Some(&*unreachable), "cannot lock the input"),
        ] {
            let source = Source {
                repository,
                commit: &commit,
            };
            let error = enable(directory, &settings, &source)
                .await
                .unwrap_err()
                .to_string();
            assert!(error.contains(expected), "{error}");
            assert_eq!(
                git(directory, &["status", "--porcelain"]).await.unwrap(),
                ""
            );
        }
    }
}
