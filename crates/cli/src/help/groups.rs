//! The command groups of `nico --help` and of the command reference.
//!
//! clap has no headings for subcommands, so the top-level help uses a template with its own list.

use clap::Command;

use super::MAX_WIDTH;

/// Top-level commands that are listed under one heading.
pub(crate) struct Group {
    pub(crate) heading: &'static str,
    /// Command names in display order, including those that this build lacks.
    pub(crate) commands: &'static [&'static str],
}

/// The groups of `nico --help`, in display order.
pub(crate) const LISTED: &[Group] = &[
    Group {
        heading: "Clusters and machines",
        commands: &[
            "machines",
            "init",
            "preflight",
            "apply",
            "sync",
            "status",
            "plan",
            "kubeconfig",
            "health",
            "notify",
            "support-bundle",
        ],
    },
    Group {
        heading: "Cluster lifecycle",
        commands: &[
            "pause",
            "resume",
            "reconcile",
            "history",
            "rollback",
            "approve",
            "override",
            "restart",
            "stop",
            "start",
            "rotate-token",
            "etcd",
            "delete",
            "adopt",
            "release",
        ],
    },
    Group {
        heading: "Server and operator",
        commands: &["server", "operator"],
    },
    Group {
        heading: "GitOps",
        // Without Talos support, `bootstrap` only installs Flux.
        commands: match cfg!(feature = "talos") {
            true => &["gitops", "app", "charts", "flux"],
            false => &["gitops", "app", "charts", "flux", "bootstrap"],
        },
    },
    Group {
        heading: "Talos",
        commands: match cfg!(feature = "talos") {
            true => &["bootstrap", "talos"],
            false => &[],
        },
    },
    Group {
        heading: "Mesh",
        commands: &["mesh"],
    },
    Group {
        heading: "Development",
        commands: &["sandbox"],
    },
    Group {
        heading: "Other",
        commands: &["version", "completion"],
    },
];

/// Commands that `nico --help` omits. They keep their own help, man page and reference entry.
#[cfg(any(test, all(feature = "mesh", feature = "talos")))]
pub(crate) const PLUMBING: Group = Group {
    heading: "Plumbing",
    commands: &["apiserver", "crds", "man"],
};

#[cfg(any(test, all(feature = "mesh", feature = "talos")))]
impl Group {
    /// The commands of this group that `root` has.
    pub(crate) fn of<'a>(&self, root: &'a Command) -> Vec<&'a Command> {
        self.commands
            .iter()
            .filter_map(|name| root.find_subcommand(name))
            .collect()
    }
}

/// Replaces the flat command list in the help of `root` with the groups that it has commands for.
pub(crate) fn apply(root: Command) -> Command {
    let list = list(&root, Command::new("nico").max_term_width(MAX_WIDTH));
    root.help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n{list}{{after-help}}\n\n\
         Use \"nico <COMMAND> --help\" for more information about a command."
    ))
}

/// The styled list. clap renders all entries at once, as subcommands of `layout`, so that they share
/// one column and wrap like any other help text. The headings are inserted afterwards.
fn list(root: &Command, layout: Command) -> String {
    let (mut entries, mut headings) = (Vec::new(), Vec::new());
    for group in LISTED {
        let mut heading = Some(group.heading);
        for name in group.commands {
            if let Some(command) = root.find_subcommand(name) {
                let summary = command.get_about().cloned().unwrap_or_default();
                entries.push(
                    Command::new(name)
                        .about(summary)
                        .display_order(entries.len()),
                );
                headings.push(heading.take());
            }
        }
    }
    let mut layout = layout
        .subcommands(entries)
        .disable_help_subcommand(true)
        .help_template("{subcommands}");
    let (style, mut headings) = (root.get_styles().get_header(), headings.into_iter());
    let mut text = String::new();
    for line in layout.render_help().ansi().to_string().lines() {
        // Continuation lines are indented further than the two spaces of an entry.
        let starts_entry = !line.is_empty() && !line.starts_with("   ");
        if starts_entry && let Some(heading) = headings.next().flatten() {
            text += &format!("\n\n{style}{heading}:{style:#}");
        }
        if !line.trim().is_empty() {
            text += &format!("\n{line}");
        }
    }
    text.split_off(1)
}

#[cfg(test)]
mod tests {
    use clap::builder::StyledStr;

    use super::*;

    #[test]
    fn every_visible_command_is_in_exactly_one_group() {
        let root = crate::command();
        for command in root.get_subcommands().filter(|it| !it.is_hide_set()) {
            let names = LISTED
                .iter()
                .chain([&PLUMBING])
                .flat_map(|group| group.commands);
            let count = names.filter(|name| **name == command.get_name()).count();
            assert_eq!(count, 1, "nico {}", command.get_name());
        }
    }

    #[test]
    fn the_help_lists_all_commands_except_plumbing() {
        let mut root = crate::command();
        let help = root.render_help().to_string();
        let is_listed = |command: &Command| help.contains(&format!("\n  {} ", command.get_name()));
        assert!(
            LISTED
                .iter()
                .flat_map(|group| group.of(&root))
                .all(is_listed),
            "{help}"
        );
        assert!(!PLUMBING.of(&root).into_iter().any(is_listed), "{help}");
    }

    #[test]
    fn empty_groups_are_omitted_and_summaries_wrap() {
        let root = Command::new("nico")
            .subcommand(Command::new("mesh").about("Sync rules"))
            .subcommand(
                Command::new("status").about("Show the status of clusters and their machines"),
            );
        let list = StyledStr::from(list(&root, Command::new("nico").term_width(40)));
        let expected = [
            "",
            "Clusters and machines:",
            "  status  Show the status of clusters",
            "          and their machines",
            "",
            "Mesh:",
            "  mesh    Sync rules",
        ];
        assert_eq!(list.to_string(), expected.join("\n"));
    }
}
