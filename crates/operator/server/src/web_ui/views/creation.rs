//! The form that creates the first repository, and what to do with the result.

use maud::{Html, html};
use nico_enrolment::init::Distribution;
use nico_terminal::tree::Tone;

use super::super::components::{Text, button, card, notice, prose};
use super::super::creation::{Created, Creation, DIRECTORY};
use super::super::draft::Draft;
use super::super::layout::{Section, View};
use super::Reports;
use super::confirmations::{hidden, write_access};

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

    fn settings_of_repository(&self, draft: &Draft) -> Html {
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

    fn created(&self, created: &Created) -> Html {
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
                p { "Add this deploy key in the settings of the Git repository:" }
                pre #deploy-key { (Text(key)) }
            }
            @if created.erased.is_empty() { p { "No disk will be erased." } }
            @else { (notice(Tone::Bad, "The push installs NixOS and erases all data on these disks", &html! { pre { (Text(&created.erased.join("\n"))) } })) }
        } };
        let here = html! { div.pad.question {
            p { "The server pushes it to " code { (Text(&created.sync.spec.git_repo)) } ". Clone it from there to make changes." }
            (self.session.form(PATH, &html! {
                (hidden("repository", &created.id))
                (write_access(&created.sync.spec.git_repo))
                @if !created.erased.is_empty() { (self.confirmation(&created.cluster, false)) }
                div { button.primary.danger[!created.erased.is_empty()] name="action" value="push" { "Push" } }
            }))
        } };
        let terminal = html! { div.pad {
            p { "Review " code { "hosts/" } " and " code { "manifests/" } " first. Read-only access is enough for the server." }
            pre.command { "tar xf " (DIRECTORY) ".tar && git -C " (DIRECTORY) " push --set-upstream origin HEAD" }
            (self.session.form(PATH, &button("download", "Download")))
        } };
        html! { div.stack #created {
            (card("The repository is ready", &html! {}, &body))
            div.cards {
                @if !created.is_incomplete() { (card("Push from here", &html! {}, &here)) }
                (card("Push from a terminal", &html! {}, &terminal))
            }
        } }
    }
}
