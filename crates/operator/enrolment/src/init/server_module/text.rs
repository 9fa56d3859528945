//! Edits the texts of `flake.nix` and of the server's module. Each edit can be repeated. No I/O.

use nico_cluster_plan::plan::topology::quote;

use super::{MODULE, Settings, input};

pub(in crate::init) const NEW_MODULE: &str = include_str!("module.nix");
const MACHINES: &str = "node.name [";
const ARGUMENTS: &str = "extraArgs = [";
const KEY_FILE: &str = "ageKeyFile = \"";

/// Returns the module with the settings, or `None` if it differs too much from a generated one.
pub(in crate::init) fn with_settings(module: &str, settings: &Settings<'_>) -> Option<String> {
    let mut module = with_machine(module, settings.machine)?;
    for (name, value) in settings.flags {
        module = with_flag(&module, name, value)?;
    }
    match settings
        .age_key_file
        .filter(|_| !module.contains("ageKeyFile"))
    {
        Some(file) => add_line_after(&module, "onNode", &format!("ageKeyFile = {};", quote(file))),
        None => Some(module),
    }
}

/// Returns the path of the age key that a module names.
pub(super) fn age_key_file(module: &str) -> Option<&str> {
    Some(module.split_once(KEY_FILE)?.1.split_once('"')?.0)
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

/// Sets the value of a flag, unless the user has written it as two arguments, or has chosen an interface for network boot.
fn with_flag(module: &str, name: &str, value: &str) -> Option<String> {
    let (start, is_netboot) = (format!("\"--{name}="), name == "netboot");
    if module.contains(&format!("\"--{name}\"")) || (is_netboot && module.contains(&start)) {
        return Some(module.to_owned());
    }
    // The interface of the old host has another name on each node.
    let argument = match is_netboot {
        true => r#""--netboot=${node.ip}""#.to_owned(),
        false => quote(&format!("--{name}={value}")),
    };
    if module.contains(&argument) {
        return Some(module.to_owned());
    }
    if let Some((before, rest)) = module.split_once(&start) {
        return Some(format!("{before}{argument}{}", rest.split_once('"')?.1));
    }
    let module = match module.contains(ARGUMENTS) {
        true => module.to_owned(),
        false if module.contains("extraArgs") => return None,
        false => add_line_after(module, "onNode", &format!("{ARGUMENTS}\n    ];"))?,
    };
    Some(module.replacen(ARGUMENTS, &format!("{ARGUMENTS}\n      {argument}"), 1))
}

/// Returns the flake with the module and the input `nico`, or `None` if it differs too much from a generated one.
pub(in crate::init) fn with_module(flake: &str, nico: &str) -> Option<String> {
    let flake = input::replace(flake, nico);
    if flake.contains(MODULE) {
        return Some(flake);
    }
    let import = format!("import ./{MODULE} nico");
    // A machine that has left its cluster gets no server.
    let import = match flake.contains("module == kubernetes") {
        true => format!("(if module == kubernetes then {import} else {{ }})"),
        false => format!("({import})"),
    };
    let flake = add_line_after(&flake, "./modules/base.nix", &import)?;
    if input::of(&flake).is_some() {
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

    const EXAMPLE: &str = include_str!("../../../../../../examples/flake/flake.nix");

    #[test]
    fn a_flake_gets_the_module_once_and_the_last_input() {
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
            with_module(&edited, "github:b/nico"),
            with_module(EXAMPLE, "github:b/nico")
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

    fn moved(module: &str, machine: &str, flags: &[(&str, &str)]) -> String {
        let flags = Vec::from_iter(flags.iter().map(|it| (it.0.to_owned(), it.1.to_owned())));
        let settings = Settings {
            machine,
            flags: &flags,
            age_key_file: Some("/key"),
        };
        with_settings(module, &settings).unwrap()
    }

    #[test]
    fn each_machine_and_flag_is_listed_once_with_its_last_value() {
        let module = moved(
            NEW_MODULE,
            "cp-01",
            &[("netboot", "wlan0"), ("eval-memory", "2Gi")],
        );
        let module = moved(
            &module,
            "cp-0",
            &[("netboot", "10.0.0.11"), ("eval-memory", "1Gi")],
        );
        let module = moved(&module, "cp-01", &[("backup-to", "${a}")]);
        let expected = r#"
    enable = builtins.elem node.name [ "cp-01" "cp-0" ];
    onNode = true;
    ageKeyFile = "/key";
    extraArgs = [
      "--backup-to=\${a}"
      "--eval-memory=1Gi"
      "--netboot=${node.ip}"
    ];
"#;
        assert!(module.contains(expected), "{module}");
        assert_eq!(age_key_file(&module), Some("/key"));
    }

    #[test]
    fn the_users_own_choices_stay() {
        let own = "onNode = true; ageKeyFile = config.sops.secrets.key.path; extraArgs = [ \"--netboot\" \"eno2\" ];";
        let module = NEW_MODULE.replace("onNode = true;", own);
        assert!(moved(&module, "cp-01", &[("netboot", "eth0")]).contains(own));
    }
}
