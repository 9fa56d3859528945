//! Adds the NixOS module of the NICO server to a generated flake, for `nico server move`.

use std::fs;
use std::path::Path;

use nico_cluster_plan::plan::topology::quote;

use super::files;
use super::repository::Repository;
use crate::error::Error;
use crate::programs::{git, nix};

const FLAKE: &str = "flake.nix";
const MODULE: &str = "modules/nico-server.nix";
const NEW_MODULE: &str = include_str!("server_module.nix");
const MACHINES: &str = "node.name [";

/// Enables the server for a machine, with the input `nico`, and commits whatever that changes. Returns the last commit.
///
/// # Errors
/// If the flake was not generated, has uncommitted changes, or cannot be locked.
pub async fn enable(directory: &Path, machine: &str, nico: &str) -> Result<String, Error> {
    let read = |name| nico_yaml::decode(fs::read(directory.join(name)).ok()?);
    let shown = directory.display();
    let mut repository = Repository::open(directory).await;
    let Some(flake) = read(FLAKE).filter(|_| repository.has_commits()) else {
        return Err(Error::Refused(format!(
            "{machine} does not have the NICO server yet, and {shown} is not the top of a Git repository with a {FLAKE}; name the cluster's checkout with --flake"
        )));
    };
    let by_hand = || {
        Error::Refused(format!(
            "cannot add the server to the flake in {shown}, because it differs from a generated one; import `nico.nixosModules.default` for \
             {machine}, set `services.nico-server = {{ enable = true; onNode = true; }}`, push, and run this command again"
        ))
    };
    let module = read(MODULE).unwrap_or(NEW_MODULE.to_owned());
    let edited_module = with_machine(&module, machine).ok_or_else(by_hand)?;
    let edited_flake = with_module(&flake, nico).ok_or_else(by_hand)?;
    // The changes of an interrupted run are committed, but not those of the user.
    if edited_flake != flake && repository.has_changes(&[FLAKE, "flake.lock"]).await {
        return Err(Error::Refused(format!(
            "{FLAKE} or flake.lock in {shown} has uncommitted changes; commit them first"
        )));
    }
    for (name, text) in [(MODULE, edited_module), (FLAKE, edited_flake)] {
        let file = directory.join(name);
        let previous = fs::read(&file).unwrap_or_default();
        files::write(&file, nico_yaml::encode_like(&text, &previous))
            .map_err(Error::file(&file))?;
    }
    if repository.has_changes(&[FLAKE, MODULE]).await {
        nix(directory, &["flake", "lock"]).await?;
        let message = format!("Let {machine} run the NICO server");
        repository
            .record(&[FLAKE, MODULE], "", Some(&message))
            .await?;
    }
    git(directory, &["rev-parse", "HEAD"]).await
}

/// Pushes the current branch.
///
/// # Errors
/// If Git fails.
pub async fn push(directory: &Path) -> Result<(), Error> {
    git(directory, &["push"]).await.map(drop)
}

fn with_machine(module: &str, machine: &str) -> Option<String> {
    let (before, rest) = module.split_once(MACHINES)?;
    let (names, after) = rest.split_once(']')?;
    Some(match names.contains(&quote(machine)) {
        true => module.to_owned(),
        false => format!(
            "{before}{MACHINES}{} {} ]{after}",
            names.trim_end(),
            quote(machine)
        ),
    })
}

fn with_module(flake: &str, nico: &str) -> Option<String> {
    if flake.contains(MODULE) {
        return Some(flake.to_owned());
    }
    let import = format!("import ./{MODULE} nico");
    // A machine that has left its cluster gets no server.
    let import = match flake.contains("module == kubernetes") {
        true => format!("(if module == kubernetes then {import} else {{ }})"),
        false => format!("({import})"),
    };
    let flake = add_line_after(flake, "./modules/base.nix", &import)?;
    if flake.contains("nico.url") {
        return Some(flake);
    }
    let flake = add_line_after(
        &flake,
        "nixpkgs.url",
        &format!("nico.url = {};", quote(nico)),
    )?;
    let (before, outputs) = flake.split_once("outputs =")?;
    let (arguments, after) = outputs.split_once("...").filter(|it| !it.0.contains('}'))?;
    Some(format!("{before}outputs ={arguments}nico, ...{after}"))
}

/// Adds a line, with the same indentation, after the first one that begins with `start`.
fn add_line_after(text: &str, start: &str, new: &str) -> Option<String> {
    let line = text
        .split_inclusive('\n')
        .find(|it| it.trim_start().starts_with(start))?;
    let indentation = &line[..line.len() - line.trim_start().len()];
    Some(text.replacen(line, &format!("{line}{indentation}{new}\n"), 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXAMPLE: &str = include_str!("../../../../../examples/flake/flake.nix");

    #[test]
    fn a_flake_gets_the_input_and_the_module_once() {
        let edited = with_module(EXAMPLE, "github:a/nico").unwrap();
        let added = Vec::from_iter(
            edited
                .lines()
                .filter(|line| !EXAMPLE.lines().any(|it| it == *line)),
        );
        let expected = [
            "    nico.url = \"github:a/nico\";",
            "    { nixpkgs, disko, nico, ... }:",
            "            (if module == kubernetes then import ./modules/nico-server.nix nico else { })",
        ];
        assert_eq!(added, expected);
        assert_eq!(
            with_module(&edited, "github:b/nico").as_ref(),
            Some(&edited)
        );
        assert_eq!(
            with_module(
                &EXAMPLE.replace("{ nixpkgs, disko, ... }", "{ nixpkgs, disko }"),
                "a"
            ),
            None
        );
        assert_eq!(with_module("{ outputs = _: { }; }", "a"), None);
    }

    #[test]
    fn a_machine_is_listed_once() {
        let names = ["cp-01", "cp-0", "cp-01"].into_iter();
        let module = names.fold(NEW_MODULE.to_owned(), |module, name| {
            with_machine(&module, name).unwrap()
        });
        assert!(
            module.contains(r#"node.name [ "cp-01" "cp-0" ];"#),
            "{module}"
        );
    }
}
