//! The steps from an empty server to the first cluster.

use maud::{Html, html};
use nico_api::Machine;
use nico_api::machine::OperatingSystem;
use nico_terminal::tree::Tone;

use super::super::components::{Text, button, card, link, state, table};
use super::super::creation::is_possible;
use super::super::layout::{Section, View};
use super::cluster::more;
use super::creation::PATH;
use super::{MAX_SECTION_ROWS, Reports};

const STEPS: [(&str, &str); 4] = [
    ("Add machines", "By network boot or SSH"),
    ("Name and accept them", "Choose their roles"),
    ("Create the repository", "A flake for these machines"),
    ("Push", "NICO creates the cluster"),
];

impl Reports<'_> {
    /// Returns the index in [`STEPS`] of the step that is due.
    fn step_of_setup(&self) -> usize {
        let machines = &self.inventory.machines;
        match machines.iter().any(|it| it.pending) {
            _ if self.snapshot.machines.iter().all(Machine::is_booting) => 0,
            true => 1,
            false if self.status.syncs.is_empty() => 2,
            false => 3,
        }
    }

    pub(super) fn progress_of_setup(&self) -> Html {
        let due = self.step_of_setup();
        let steps = html! {
            ol.steps {
                @for (index, (title, hint)) in STEPS.into_iter().enumerate() {
                    li.done[index < due] aria-current=[(index == due).then_some("step")] { b { (title) } small { (hint) } }
                }
            }
        };
        card("Create your first cluster", &html! {}, &steps)
    }

    pub(super) fn next_step_of_setup(&self) -> Html {
        let command = |title: &str, text: &str, command: &str| {
            let here = html! { @if self.session.is_admin() && is_possible(self.snapshot) {
                a.button href=(PATH) { @if self.status.syncs.is_empty() { "Create it here instead" } @else { "Push it from here instead" } }
            } };
            html! { (card(title, &here, &html! { div.pad { p { (text) } pre.command { (command) } } })) (self.disks()) }
        };
        match self.step_of_setup() {
            0 => self.ways_to_add(),
            1 => html! {},
            2 => command(
                "Create the repository",
                "Create an empty Git repository, and run this command with its URL. It writes a flake for your machines, and changes none of them.",
                "nico init clusters --repository URL",
            ),
            _ if self.status.syncs.iter().all(|it| it.commit.is_some()) => command(
                "Add a cluster to the repository",
                "The repository has no cluster now. Add the manifest of one, and push. This command restores a manifest that you removed:",
                "git -C clusters revert COMMIT",
            ),
            _ => command(
                "Push the repository",
                "The push starts the installation, and the cluster appears here.",
                "git -C clusters push",
            ),
        }
    }

    /// Renders what the first cluster does to the disks of each machine.
    fn disks(&self) -> Html {
        let machines = &self.inventory.machines;
        let rows = html! {
            @for entry in machines.iter().take(MAX_SECTION_ROWS) {
                @let machine = self.snapshot.machines.get(&entry.namespace, &entry.name);
                @let (tone, word, effect) = match machine.and_then(|it| it.facts().operating_system()) {
                    Some(OperatingSystem::Nixos) => (Tone::Good, "Kept", "It runs NixOS, and is adopted in place."),
                    Some(OperatingSystem::Installer) => (Tone::Bad, "Erased", "It runs an installer. nico init names the disk before you push."),
                    Some(OperatingSystem::Other) => (Tone::Bad, "Erased if installed", "It runs another system, which NICO replaces only with installMode: Always."),
                    None => (Tone::Plain, "Unknown", "It has not been inspected yet."),
                };
                tr {
                    td { (link("machines", &entry.namespace, &entry.name)) }
                    td { (state(tone, word)) }
                    td { (effect) }
                    td { small { (Text(&entry.hardware)) } }
                }
            }
        };
        card(
            "What happens to the disks",
            &more(machines.len()),
            &table(&["Machine", "Disk", "Why", "Hardware"], &rows),
        )
    }

    pub(in super::super) fn add(&self) -> View {
        View {
            section: Some(Section::Machines),
            subtitle: html! { "A new machine is pending: no cluster uses it until you accept it." },
            ..View::new(
                "Add a machine",
                html! { (self.ways_to_add()) (self.pending()) },
            )
        }
    }

    fn ways_to_add(&self) -> Html {
        let fields = html! {
            label.grow { "Address" input name="address" value=(Text(self.draft.field("address"))) placeholder="10.0.0.11 or box.lan:2222" required autocapitalize="none"; }
            label.grow { "Password" input type="password" name="password" autocomplete="off"; }
            (button("add", "Add machine"))
        };
        let terminal = html! { div.pad {
            p { "This logs in with your own SSH access, and authorizes NICO's key. The host can run NixOS or its installer." }
            pre.command { "nico machines add ADDRESS..." }
        } };
        let browser = html! { div.pad {
            p { "The password of root is used once, to authorize NICO's key. Leave it empty if the host accepts that key already." }
            (self.session.form("/ui/add", &fields))
        } };
        html! {
            (self.invitation())
            div.cards {
                (card("Over SSH, from a terminal", &html! {}, &terminal))
                @if self.session.is_admin() { (card("Over SSH, from here", &html! {}, &browser)) }
            }
        }
    }
}
