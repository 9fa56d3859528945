//! The pages that say what a destructive action does, and ask for the name of its object.

use kube::ResourceExt;
use maud::{Html, html};
use nico_api::git_sync::managed_by;
use nico_api::kubernetes_cluster::{HistoryEntry, HistoryResult};
use nico_cluster_plan::plan::rollback;
use nico_cluster_plan::plan::rollback::Proposal;
use nico_clusters::report::inventory::Entry;
use nico_enrolment::approval::Pending;
use nico_enrolment::{Error, edits};
use nico_terminal::tree::Tone;

use super::super::approval;
use super::super::components::{Text, hash, notice, path};
use super::super::error::explain;
use super::super::layout::{Section, View};
use super::super::push::TOKEN;
use super::super::removal::{Commit, Plan};
use super::cluster::Cluster;
use super::{Reports, diff};
use crate::kubeconfigs::{Issued, State};
use crate::login::Role;
use crate::sessions::Active;

/// A destructive action on one object.
struct Question<'a> {
    section: Section,
    /// The path to which the form posts, and to which "Cancel" returns.
    path: &'a str,
    name: &'a str,
    action: &'a str,
    /// The words before the name, in the title and on the button.
    verb: &'a str,
}

impl Reports<'_> {
    /// `consequences` is inside the form, so it can have hidden fields. An error takes the place of the form.
    fn ask(&self, question: &Question<'_>, consequences: Result<Html, &Error>) -> View {
        let Question {
            section,
            path,
            name,
            action,
            verb,
        } = *question;
        let body = match consequences {
            Err(error) => notice(
                Tone::Bad,
                &explain(error),
                &html! { a href=(path) { "Back" } },
            ),
            Ok(consequences) => {
                let fields = html! {
                    div.prose { (consequences) }
                    (self.confirmation(name, true))
                    div.actions { button.danger name="action" value=(action) { (verb) " " (Text(name)) } a.button href=(path) { "Cancel" } }
                };
                html! { section.card.question { (self.session.form(path, &fields)) } }
            }
        };
        View {
            section: Some(section),
            ..View::new(&format!("{verb} {name}?"), body)
        }
    }

    /// Renders the input for the name of the object.
    pub(super) fn confirmation(&self, name: &str, has_focus: bool) -> Html {
        html! { label { span { "Type " b { (Text(name)) } " to confirm" }
            input name="confirm" value=(Text(self.draft.field("confirm"))) required autofocus[has_focus] autocomplete="off" autocapitalize="none";
        } }
    }

    fn ask_about_machine(
        &self,
        entry: &Entry,
        action: &str,
        verb: &str,
        consequences: Result<Html, &Error>,
    ) -> View {
        let path = &path("machines", &entry.namespace, &entry.name);
        self.ask(
            &Question {
                section: Section::Machines,
                path,
                name: &entry.name,
                action,
                verb,
            },
            consequences,
        )
    }

    fn ask_about_access(&self, name: &str, action: &str, verb: &str, consequences: &Html) -> View {
        let question = Question {
            section: Section::Access,
            path: "/ui/access",
            name,
            action,
            verb,
        };
        self.ask(
            &question,
            Ok(html! { (consequences) (hidden("name", name)) }),
        )
    }

    pub(in super::super) fn confirm_reboot(&self, entry: &Entry) -> View {
        let consequences = html! {
            p { "The host at " (Text(&entry.address)) " reboots." }
            @if entry.cluster.is_some() { p { "Its Node is not drained. NICO refuses the reboot if the cluster cannot tolerate losing the node." } }
        };
        self.ask_about_machine(entry, "reboot", "Reboot", Ok(consequences))
    }

    pub(in super::super) fn confirm_power(&self, entry: &Entry, action: &str, verb: &str) -> View {
        let consequences = html! {
            p { "The host at " (Text(&entry.address)) " is shut down if it responds. Then its power is cut." }
            @if entry.cluster.is_some() { p { "Its Node is drained first. NICO refuses this if the cluster cannot tolerate losing the node." } }
        };
        self.ask_about_machine(entry, action, verb, Ok(consequences))
    }

    pub(in super::super) fn confirm_removal(
        &self,
        entry: &Entry,
        plan: &Result<Plan, Error>,
    ) -> View {
        let describe = |plan: &Plan| {
            let removal = &plan.removal;
            html! {
                // The page scrolls to the input, so the consequences follow the diff.
                @if let Some(commit) = &plan.commit { (describe_commit(commit)) }
                @if let Some(cluster) = &removal.cluster {
                    @if cluster.spec.adopted {
                        p { "NICO stops managing the machine, and deletes the Machine. The host is not changed, and stays a member of the adopted cluster " b { (Text(&cluster.name_any())) } "." }
                    } @else {
                        p { "The machine is drained and leaves cluster " b { (Text(&cluster.name_any())) } ". Its Kubernetes data is erased, including local volumes. Then the Machine is deleted." }
                    }
                    @if cluster.is_paused() { p { "This waits until the cluster is resumed." } }
                    @if removal.machine.is_in_maintenance() { p { "This waits until its maintenance ends." } }
                } @else { p { "The Machine is deleted. The host is not changed, and still accepts NICO's SSH key." } }
                @if let Some(tool) = edits::applied_by(&removal.machine).filter(|_| managed_by(&removal.machine.metadata).is_none()) {
                    p { "It was applied from a manifest by " (Text(&tool)) ". Remove it there too, or it will be created again." }
                }
                @if let Some(commit) = &plan.commit { (write_access(&commit.sync.spec.git_repo)) }
                @for (name, value) in plan.premises() { (hidden(name, &value)) }
            }
        };
        self.ask_about_machine(entry, "remove", "Remove", plan.as_ref().map(describe))
    }

    pub(in super::super) fn confirm_revocation(&self, kubeconfigs: &[Issued]) -> Option<View> {
        let (name, mut valid) = (
            self.draft.field("name"),
            kubeconfigs
                .iter()
                .filter(|it| it.state(self.now) == State::Valid),
        );
        let created = valid
            .clone()
            .filter(|it| it.created_by.as_deref() == Some(name));
        let created = Vec::from_iter(created.map(|it| &*it.name));
        let kubeconfig = valid.find(|it| it.name == name)?;
        let consequences = html! {
            p { "Every copy of this kubeconfig stops working immediately." }
            @if kubeconfig.role == Role::Admin { p { "Its role is admin, so all web UI sessions end, including yours." } }
            @else { p { "The web UI sessions that were created with it end too." } }
            @if !created.is_empty() { p { "These kubeconfigs were created with it, and stay valid: " (Text(&created.join(", "))) "." } }
        };
        Some(self.ask_about_access(name, "revoke", "Revoke", &consequences))
    }

    pub(in super::super) fn confirm_end(&self, sessions: &[Active]) -> Option<View> {
        let session = sessions
            .iter()
            .find(|it| it.id == self.draft.field("name"))?;
        let consequences = html! { p { "The browser with this " (session.login.role.as_str()) " session is logged out, and needs a new login link." } };
        Some(self.ask_about_access(&session.id, "end", "End session", &consequences))
    }
}

impl Cluster<'_> {
    fn ask(&self, action: &str, verb: &str, consequences: Result<Html, &Error>) -> View {
        let question = Question {
            section: Section::Clusters,
            path: &self.path(),
            name: &self.report.name,
            action,
            verb,
        };
        self.reports.ask(&question, consequences)
    }

    pub(in super::super) fn confirm_rollback(&self, proposal: &Result<Proposal, Error>) -> View {
        let line = |label: &str, entry: &HistoryEntry| {
            html! { div { dt { (label) } dd { (hash(entry.name())) " " @if let Some(commit) = self.commit(entry.name()) { (Text(&commit.subject)) } } } }
        };
        let describe = |proposal: &Proposal| {
            html! {
                dl.list { (line("From", &proposal.current)) (line("To", &proposal.target)) }
                p { "The cluster is rolled back node by node, and stays there until a newer commit changes a system. Git, manifests and data are not changed." }
                @if proposal.target.result != HistoryResult::Succeeded { p { b { "This commit has never run on every node." } } }
                @if self.object.is_paused() { p { "The cluster is paused, so the rollback waits until you resume it." } }
                (hidden("to", self.reports.draft.field("to")))
                (hidden("commit", &proposal.rollback.commit))
                (hidden("instead-of", &proposal.rollback.instead_of))
            }
        };
        self.ask("rollback", "Roll back", proposal.as_ref().map(describe))
    }

    pub(in super::super) fn confirm_approval(&self) -> View {
        let confirmation =
            Pending::of(self.object, false).map(|it| it.confirmation(&self.report.name, false));
        let consequences = confirmation.as_ref().map(|it| {
            html! {
                p { (Text(&it.heading)) }
                @for (item, details) in &it.items {
                    p { b { (Text(item)) } @for detail in details { br; (Text(detail)) } }
                }
                @if let Some(backup) = it.backup { p { (backup) } }
                p { (Text(&it.question)) }
                (hidden("shown", &approval::shown(it)))
            }
        });
        self.ask("approve", "Approve the change of", consequences)
    }

    pub(in super::super) fn confirm_cancellation(&self) -> Option<View> {
        let pin = rollback::requested(self.object)?;
        let consequences = html! { p { "The cluster leaves " (hash(&pin.commit)) ", and rolls out " (hash(&pin.instead_of)) " again." } };
        Some(self.ask("end-rollback", "End the rollback of", Ok(consequences)))
    }
}

fn describe_commit(commit: &Commit) -> Html {
    let spec = &commit.sync.spec;
    html! {
        p { "The server pushes this commit to " code { (Text(&spec.reference)) } ":" }
        div.card { (diff::render(&commit.diff)) }
        @for cluster in &commit.rolled_back {
            p { b { "If this commit changes a system, it ends the rollback of " (Text(cluster)) ", and " (hash(commit.new.parent().as_str())) " is rolled out again." } }
        }
    }
}

/// Renders the input for a token, or says what a push to `url` needs instead.
pub(super) fn write_access(url: &str) -> Html {
    html! {
        @if url.starts_with("http://") || url.starts_with("https://") {
            label { "A token with write access, unless the stored one has it. It is used once." input type="password" name=(TOKEN) autocomplete="off"; }
        } @else if !url.starts_with("file://") {
            p { small { "For the push, the deploy key needs write access. You can revoke that afterwards." } }
        }
    }
}

pub(super) fn hidden(name: &str, value: &str) -> Html {
    html! { input type="hidden" name=(name) value=(Text(value)); }
}
