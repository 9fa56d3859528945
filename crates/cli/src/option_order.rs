//! Options before the command, as kubectl takes them: `nico -n lab status`.

use std::ffi::OsString;

use clap::Command;

/// The same words, with the names of subcommands moved to the front, behind the program.
pub(crate) fn commands_first(root: &Command, words: &[OsString]) -> Vec<OsString> {
    let mut words = words.to_vec();
    let (mut command, mut front, mut at) = (root, 1, 1);
    while let Some(word) = words.get(at).and_then(|word| word.to_str()) {
        if let Some(below) = command.find_subcommand(word) {
            words[front..=at].rotate_right(1);
            (command, front, at) = (below, front + 1, at + 1);
        } else if word.starts_with('-') && word != "--" {
            at += 1 + usize::from(takes_next_word(command, word));
        } else {
            break;
        }
    }
    words
}

/// A command and all below it.
pub(crate) fn all(command: &Command) -> Vec<&Command> {
    let below = command.get_subcommands().flat_map(all);
    std::iter::once(command).chain(below).collect()
}

/// Whether the option has a value, in the first command from here down that knows it.
fn takes_next_word(command: &Command, word: &str) -> bool {
    let mut options = all(command).into_iter().flat_map(Command::get_arguments);
    let known = options.find(|option| match word.strip_prefix("--") {
        Some(long) => option
            .get_long_and_visible_aliases()
            .is_some_and(|names| names.contains(&long)),
        None => option
            .get_short()
            .is_some_and(|short| word == format!("-{short}")),
    });
    known.is_some_and(|option| option.get_action().takes_values())
}

#[cfg(all(test, feature = "gitops"))]
mod tests {
    use super::*;

    #[test]
    fn options_move_behind_the_command_with_their_values() {
        let words =
            |line: &str| Vec::from_iter(format!("nico {line}").split(' ').map(OsString::from));
        for (typed, read) in [
            ("-n lab status home", "status -n lab home"),
            ("-n plan status", "status -n plan"),
            (
                "-A -ojson --context=a health",
                "health -A -ojson --context=a",
            ),
            (
                "-n a flux --format json status",
                "flux status -n a --format json",
            ),
            (
                "machines -n a exec key -- ls -l",
                "machines exec -n a key -- ls -l",
            ),
            ("gitops check folder graph", "gitops check folder graph"),
            ("gitops check -- graph", "gitops check -- graph"),
            ("-n", "-n"),
        ] {
            assert_eq!(
                commands_first(&crate::command(), &words(typed)),
                words(read)
            );
        }
    }
}
