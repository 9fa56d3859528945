//! The packages on a running host, for `nico machines packages`. No I/O.

use std::collections::BTreeSet;

use serde::Serialize;

use crate::compare::order;

/// Prints the version of the booted kernel, the path of the installed one, and the closure of the running system.
pub const SCRIPT: &str = "set -e
[ -e /run/current-system ] || { echo 'it does not run NixOS' >&2; exit 1; }
PATH=$PATH:/run/current-system/sw/bin
uname -r
readlink -f /run/current-system/kernel || echo
nix-store --query --requisites /run/current-system";

/// The name of the booted kernel, whichever package it has come from.
pub const KERNEL: &str = "linux";

/// A package on a host.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Package {
    /// The name in its store path.
    pub name: String,
    /// The version in its store path; empty if no path of that name has one.
    pub version: String,
    /// For the kernel, the version that waits for a reboot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after_reboot: Option<String>,
}

impl Package {
    /// Compares as Nix does. A version that is unknown is below every other.
    pub fn is_below(&self, version: &str) -> bool {
        order(
            self.version.trim_start_matches('v'),
            version.trim().trim_start_matches('v'),
        )
        .is_lt()
    }
}

/// Splits a store path at the first dash that no letter follows, and drops the name of its output.
fn split(path: &str) -> Option<(&str, &str)> {
    let (_, name) = path
        .strip_prefix("/nix/store/")?
        .split('/')
        .next()?
        .split_once('-')?;
    let mut dashes = name.match_indices('-').map(|it| it.0);
    let Some(dash) = dashes.find(|at| name[at + 1..].starts_with(|it: char| it.is_ascii_digit()))
    else {
        return Some((name, ""));
    };
    let mut version = &name[dash + 1..];
    while let Some((rest, _)) = version
        .rsplit_once('-')
        .filter(|it| it.1 != "pre" && it.1.chars().all(char::is_alphabetic))
    {
        version = rest;
    }
    Some((&name[..dash], version))
}

/// Reads the output of [`SCRIPT`]. Returns `None` if it is incomplete.
pub fn parse(output: &str) -> Option<Vec<Package>> {
    // A login script may have printed something first.
    let lines = Vec::from_iter(output.lines());
    let start = lines.iter().position(|it| split(it).is_some())?;
    let booted = lines[..start].iter().rfind(|it| !it.is_empty())?;
    let (installed, next) = split(lines[start])?;
    let all = BTreeSet::from_iter(lines[start + 1..].iter().copied().filter_map(split));
    all.first()?;
    let versioned = BTreeSet::from_iter(all.iter().filter(|it| !it.1.is_empty()).map(|it| it.0));
    let others = all.iter().filter(|(name, version)| {
        ![KERNEL, installed].contains(name)
            && !name.starts_with("nixos-system-")
            && (!version.is_empty() || !versioned.contains(name))
    });
    let package = |name: &str, version: &str, after_reboot| Package {
        name: name.to_owned(),
        version: version.to_owned(),
        after_reboot,
    };
    // The package 6.19 calls itself 6.19.0.
    let number = |it: &str| {
        Some(
            it.split(['-', '+'])
                .next()?
                .trim_end_matches(".0")
                .to_owned(),
        )
    };
    let is_booted = next.is_empty() || number(booted) == number(next);
    let kernel = package(KERNEL, booted, (!is_booted).then(|| next.to_owned()));
    Some(
        others
            .map(|it| package(it.0, it.1, None))
            .chain([kernel])
            .collect(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_booted_kernel_replaces_the_installed_one_and_outputs_are_one_package() {
        let names = "linux-zen-6.12.31/bzImage linux-zen-6.12.31 linux-zen-6.12.31-modules-shrunk openssl-3.0.14-bin openssl-3.0.14 openssl \
                     openssl-1.1.1w k3s-1.33.4+k3s1 util-linux-minimal-2.39-lib motd nixos-system-cp-01-26.11";
        let paths = String::from_iter(names.split(' ').map(|it| format!("/nix/store/hash-{it}\n")));
        let found = parse(&format!("Welcome\n6.12.3-zen1\n{paths}")).unwrap();
        let listed = Vec::from_iter(found.iter().map(|it| format!("{} {}", it.name, it.version)));
        let expected = "k3s 1.33.4+k3s1, motd , openssl 1.1.1w, openssl 3.0.14, util-linux-minimal 2.39, linux 6.12.3-zen1";
        assert_eq!(listed.join(", "), expected);
        assert_eq!(found[5].after_reboot.as_deref(), Some("6.12.31"));
        let first =
            parse("6.19.0\n/nix/store/a-linux-6.19/bzImage\n/nix/store/b-k3s-1.35.1\n").unwrap();
        assert_eq!(first[1].after_reboot, None);
        for (index, version, is_below) in [
            (5, "6.12.31", true),
            (5, "6.12.3", false),
            (0, "v1.33.10", true),
            (0, "1.33.4", false),
            (1, "0.1", true),
        ] {
            assert_eq!(found[index].is_below(version), is_below, "{version}");
        }
        assert_eq!(
            parse("6.12.3\n/nix/store/hash-linux-6.12.3/bzImage\n"),
            None
        );
    }
}
