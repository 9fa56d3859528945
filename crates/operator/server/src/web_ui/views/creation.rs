//! The form that creates the first repository, and what to do with the result.

use maud::{Markup, html};
use nico_enrolment::init::Distribution;
use nico_terminal::tree::Tone;

use super::super::components::{Text, button, card, notice, prose};
use super::super::creation::{Created, Creation, DIRECTORY};
use super::super::draft::Draft;
use super::super::layout::{Section, View};
use super::Reports;

pub(super) const PATH: &str = "/ui/repository";

impl Reports<'_> {
    /// `creation` is `None` once the server has a repository or a cluster.
    pub(in super::super) fn creation(&self, creation: Option<&Creation>) -> View {
        let is_submitted = !self.draft.field("url").is_empty();
        let body = match creation {
            None => {
                html! { div.card #pushed { p.empty { "The server has a repository now. " a href="/ui/" { "Go to the overview" } "." } } }
            }
            Some(Creation::Running) => html! { div.card #running { div.empty {
                p { "Reading the hosts and writing the flake…" }
                progress aria-label="Creation" {}
                noscript { p { a href=(PATH) { "Check again" } } }
            } } },
            Some(Creation::Failed(error, fields)) if !is_submitted => html! {
                div role="alert" { (notice(Tone::Bad, "The repository was not created", &html! { p.message { (prose(error)) } })) }
                (self.settings_of_repository(fields))
            },
            Some(Creation::Done(created)) => html! {
                (self.created(created))
                details open[is_submitted] { summary { "Start again with other settings" } (self.settings_of_repository(self.draft)) }
            },
            Some(_) => self.settings_of_repository(self.draft),
        };
        View {
            section: Some(Section::Overview),
            subtitle: html! { "A flake for your machines. None of them changes until you push it." },
            ..View::new("Create the repository", body)
        }
    }

    fn settings_of_repository(&self, draft: &Draft) -> Markup {
        let input = |name: &str, label: &str, example: &str| {
            html! { label { (label) input name=(name) value=(Text(draft.field(name))) placeholder=(example) required[name == "url"] autocapitalize="none"; } }
        };
        let fields = html! {
            (input("url", "URL of an empty Git repository", "git@git.example:clusters.git"))
            label { "Distribution" select name="distribution" {
                @for name in Distribution::NAMES { option selected[name == draft.field("distribution")] { (name) } }
            } }
            (input("virtual-ip", "Virtual IP for the API, if you have three control plane nodes", "10.0.0.10"))
            (input("key", "Your public SSH key, so that you can log in too", "ssh-ed25519 AAAA…"))
            (input("host-key", "For an SSH URL: the Git server's line from known_hosts", "git.example ssh-ed25519 AAAA…"))
            label { "For a private HTTPS URL: a read-only token" input type="password" name="token" autocomplete="off"; }
            div { (button("create", "Create the repository")) }
        };
        html! { div.card.question #settings { (self.session.form(PATH, &fields)) } }
    }

    fn created(&self, created: &Created) -> Markup {
        let lines = created
            .notes
            .iter()
            .flat_map(|it| it.lines())
            .map(str::trim);
        let (to_do, notes): (Vec<_>, Vec<_>) = lines.partition(|it| it.contains("TO DO"));
        let body = html! { div.pad {
            ul.notes { @for note in notes { li { (prose(note)) } } }
            @if !to_do.is_empty() { (notice(Tone::Plain, "Complete these steps and commit before you push", &html! { @for it in to_do { p { (prose(it)) } } })) }
            @if let Some(key) = &created.deploy_key {
                p { "Add this read-only deploy key in the settings of the Git repository:" }
                pre #deploy-key { (Text(key)) }
            }
            @if created.erased.is_empty() { p { "No disk will be erased." } }
            @else { (notice(Tone::Bad, "The push installs NixOS and erases all data on these disks", &html! { pre { (Text(&created.erased.join("\n"))) } })) }
            p { "Download the repository, review " code { "hosts/" } " and " code { "manifests/" } ", and push it:" }
            pre.command { "tar xf " (DIRECTORY) ".tar && git -C " (DIRECTORY) " push --set-upstream origin HEAD" }
        } };
        let download = self.session.form(PATH, &button("download", "Download"));
        html! { div #created { (card("The repository is ready", &download, &body)) } }
    }
}
