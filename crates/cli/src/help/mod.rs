//! Command groups and examples in the help texts, and `nico man`.

pub(crate) mod groups;
#[cfg(all(
    test,
    feature = "dev",
    feature = "mesh",
    feature = "server",
    feature = "talos"
))]
mod tests;

use std::fs;
use std::path::PathBuf;

use anyhow::Context;
use clap::{Args, Command};

use crate::option_order::all;

/// The column at which help text wraps on wider terminals.
pub(crate) const MAX_WIDTH: usize = 120;

/// Sections like `[nico status]`, each with the lines that its help shows.
const EXAMPLES: &str = include_str!("examples.txt");

/// Generate a man page for each command.
#[derive(Args)]
pub(crate) struct Man {
    /// Directory to write the man pages to.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
}

/// Adds the examples to the command at `path`, and to all below it.
pub(crate) fn with_examples(command: Command, path: &str) -> Command {
    let command = command.mut_subcommands(|below| {
        let path = format!("{path} {}", below.get_name());
        with_examples(below, &path)
    });
    let heading = *command.get_styles().get_header();
    match examples(path).as_slice() {
        [] => command,
        lines => command.after_help(format!(
            "{heading}Examples:{heading:#}\n  {}",
            lines.join("\n  ")
        )),
    }
}

/// `kaput-not` has those of `nico mesh`.
fn examples(path: &str) -> Vec<String> {
    let name = path.replace("kaput-not", "nico mesh");
    let section = EXAMPLES
        .lines()
        .skip_while(|line| *line != format!("[{name}]"))
        .skip(1);
    section
        .take_while(|line| !line.is_empty())
        .map(|line| line.replacen(&name, path, 1))
        .collect()
}

pub(crate) fn write_man_pages(Man { folder }: &Man, root: Command) -> anyhow::Result<()> {
    let mut root = root.disable_help_subcommand(true);
    root.build();
    let write = || {
        fs::create_dir_all(folder)?;
        for command in all(&root).into_iter().filter(|it| !it.is_hide_set()) {
            let page = clap_mangen::Man::new(command.clone())
                .source(concat!("NICO ", env!("CARGO_PKG_VERSION")));
            let mut roff = Vec::new();
            page.render(&mut roff)?;
            let roff = String::from_utf8(roff)?.replace(".SH EXTRA\nExamples:\n", ".SH EXAMPLES\n");
            fs::write(folder.join(page.get_filename()), roff)?;
        }
        anyhow::Ok(())
    };
    write().with_context(|| format!("cannot write to {}", folder.display()))
}
