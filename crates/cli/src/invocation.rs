//! Start and end of a program: arguments, and the report of an error.

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue};
use clap::{Command, FromArgMatches};
use nico_runtime::causes;

use crate::option_order::{all, commands_first};

/// The name under which this program was started.
pub(crate) fn program() -> String {
    let path = std::env::args_os().next().unwrap_or_default();
    Path::new(&path)
        .file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}

/// Parses a command line. Its order is changed only if it means nothing as it stands.
pub(crate) fn parse<Arguments: FromArgMatches>(
    command: &mut Command,
    words: &[OsString],
) -> Result<Arguments, clap::Error> {
    let matches = match command.try_get_matches_from_mut(words) {
        Err(error) if error.use_stderr() => {
            command.try_get_matches_from_mut(commands_first(command, words))
        }
        understood => understood,
    };
    Arguments::from_arg_matches(&matches.map_err(|error| {
        let error = point_to_machines(command, error);
        name_the_variable(command, error)
    })?)
}

/// The exit code of a program, after the report of an error.
pub(crate) fn end(result: anyhow::Result<ExitCode>) -> ExitCode {
    result.unwrap_or_else(|error| {
        report(&error);
        ExitCode::FAILURE
    })
}

/// Suggests `nico machines ssh` for `nico ssh`, in place of a command with a similar name.
fn point_to_machines(command: &Command, mut error: clap::Error) -> clap::Error {
    if let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand)
        && ["ssh", "logs", "exec", "reboot"].contains(&word.as_str())
        && command.find_subcommand("machines").is_some()
    {
        let tip = format!("use `nico machines {word} MACHINE`");
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(vec![tip.into()]),
        );
    }
    error
}

/// Says of a bad value from which environment variable it came.
fn name_the_variable(command: &mut Command, mut error: clap::Error) -> clap::Error {
    let Some(ContextValue::String(argument)) = error.get(ContextKind::InvalidArg) else {
        return error;
    };
    command.build();
    let variable = all(command)
        .into_iter()
        .flat_map(Command::get_arguments)
        .filter(|candidate| candidate.to_string() == *argument)
        .filter_map(clap::Arg::get_env)
        .find(|variable| std::env::var_os(variable).is_some());
    if let Some(variable) = variable {
        let tip = format!(
            "the value comes from the environment variable {}",
            variable.display()
        );
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(vec![tip.into()]),
        );
    }
    error
}

/// What went wrong, and under it why, one cause a line.
#[expect(clippy::print_stderr, reason = "the answer of a command-line program")]
pub(crate) fn report(error: &anyhow::Error) {
    let causes = causes::of(error.as_ref());
    let (what, why) = causes.split_first().expect("an error says something");
    eprintln!("{}: {what}", program());
    for cause in why {
        eprintln!("  caused by: {cause}");
    }
}
