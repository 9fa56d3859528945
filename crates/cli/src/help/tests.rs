//! Help texts and documentation name only commands, options and variables that exist.

use std::ffi::OsString;

use clap::error::ErrorKind;
use nico_testbed::manual::{self, Code};

use super::*;
use crate::{Arguments, command, invocation};

/// The visible commands, with their paths.
fn commands() -> Vec<(String, Command)> {
    let mut root = command().bin_name("nico").disable_help_subcommand(true);
    root.build();
    let visible = all(&root).into_iter().filter(|it| !it.is_hide_set());
    visible
        .map(|it| {
            (
                it.get_bin_name().expect("it is built").to_owned(),
                it.clone(),
            )
        })
        .collect()
}

/// A sentence may name a command without its arguments; a block has to be complete.
fn mistakes(root: &mut Command, code: &Code) -> Vec<String> {
    let refused = code.calls("nico").into_iter().filter_map(|words| {
        let line = Vec::from_iter(words.iter().map(OsString::from));
        let error = invocation::parse::<Arguments>(root, &line).err()?;
        let is_unknown = matches!(
            error.kind(),
            ErrorKind::UnknownArgument | ErrorKind::InvalidSubcommand
        );
        let is_wrong = is_unknown || (code.language.is_some() && error.use_stderr());
        is_wrong.then(|| format!("{}: {}: {}", code.page, words.join(" "), error.kind()))
    });
    refused.collect()
}

/// The examples of the help texts are among them, in the reference.
#[test]
fn every_command_line_of_the_documentation_parses() {
    let mut root = command();
    let wrong = Vec::from_iter(
        manual::all()
            .iter()
            .flat_map(|code| mistakes(&mut root, code)),
    );
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_wrong_command_line_in_a_page_is_found() {
    for page in [
        "Run `nico stats`.",
        "`nico status --wach`",
        "    true && A=b nico pause",
        "```\n$ nico health \\\n -o xml\n```",
    ] {
        let code = &manual::parse("page", page)[0];
        assert_eq!(mistakes(&mut command(), code).len(), 1, "{page}");
    }
}

fn is_for_users(page: &str) -> bool {
    let sections = ["getting-started", "gitops", "guide", "mesh", "talos"];
    (sections.iter()).any(|section| page.starts_with(&format!("docs/{section}/")))
}

#[test]
fn every_variable_of_the_guide_is_read() {
    let commands = commands();
    let options = commands
        .iter()
        .flat_map(|(_, command)| command.get_arguments());
    let known = Vec::from_iter(options.filter_map(|option| option.get_env()?.to_str()));
    for code in manual::all().iter().filter(|code| is_for_users(&code.page)) {
        for word in code
            .text
            .split(|it: char| !it.is_alphanumeric() && it != '_')
        {
            let is_ours = word.split_once('_').is_some_and(|(prefix, name)| {
                ["NICO", "NIO", "MESH"].contains(&prefix) && !name.is_empty()
            });
            let is_read = known.contains(&word)
                || word == crate::init::TOKEN_VARIABLE
                || include_str!("../../../../deploy/nico-server.service").contains(word);
            assert!(!is_ours || is_read, "{}: {word}", code.page);
        }
    }
}

#[test]
fn every_help_has_examples_and_fits_80_columns() {
    for (path, command) in commands() {
        let help = command.term_width(80).render_long_help().to_string();
        assert!(help.contains(&format!("Examples:\n  {path}")), "{path}");
        let mut lines = help.lines().filter(|line| !line.starts_with("Usage:"));
        assert_eq!(lines.find(|line| line.chars().count() > 80), None, "{path}");
    }
}

#[test]
fn reading_commands_have_the_options_of_kubectl() {
    let commands = commands();
    for (letters, names) in [
        (
            "onA",
            &[
                "machines",
                "status",
                "plan",
                "health",
                "flux status",
                "flux watch",
            ][..],
        ),
        ("on", &["flux why", "preflight"]),
        (
            "o",
            &[
                "mesh plan",
                "mesh list",
                "crds",
                "gitops check",
                "gitops check rules",
                "gitops check explain",
                "gitops check graph",
                "gitops build",
                "gitops diff",
                "version",
            ],
        ),
    ] {
        for name in names {
            let (_, command) = commands
                .iter()
                .find(|(path, _)| *path == format!("nico {name}"))
                .unwrap();
            let option = |letter| {
                command
                    .get_arguments()
                    .find(|it| it.get_short() == Some(letter))
            };
            assert!(
                letters.chars().all(|letter| option(letter).is_some()),
                "{name}"
            );
            let mut long = option('o').unwrap().get_long_and_visible_aliases().unwrap();
            long.sort_unstable();
            assert_eq!(long, ["format", "output"], "{name}");
        }
    }
}
