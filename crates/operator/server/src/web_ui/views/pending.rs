//! The form with the machines that wait to be accepted.

use kube::ResourceExt;
use maud::{Html, html};
use nico_api::Machine;
use nico_clusters::report::text::sentence;
use nico_enrolment::acceptance::{self, Acceptance, CONTROL_PLANE, WORKER};

use super::super::accept::row;
use super::super::components::{Text, button, card, link, table};
use super::{MAX_SECTION_ROWS, Reports};

impl Reports<'_> {
    pub(super) fn pending(&self) -> Html {
        let pending = self.suggestions();
        let shown = &pending[..pending.len().min(MAX_SECTION_ROWS)];
        let rows = html! { @for machine in shown { (self.pending_row(machine)) } };
        let fields = html! {
            // Enter presses a form's first button, which belongs to another row. The script handles Enter.
            button hidden disabled {}
            (table(&["Machine", "Accept it so that clusters can select it"], &rows))
            div.foot { (button("accept-all", "Accept all")) }
        };
        let rest = html! { @if pending.len() > shown.len() { small { (pending.len() - shown.len()) " more are shown once these are accepted." } } };
        html! {
            div.stack { (self.booting()) }
            div.stack id="pending" {
                @if !pending.is_empty() && self.session.is_admin() { (card("Waiting to be accepted", &rest, &self.session.form("/ui/accept", &fields))) }
            }
        }
    }

    /// Returns the pending machines, with the roles that `nico machines accept --all` would give them.
    fn suggestions(&self) -> Vec<Acceptance> {
        let machines = || self.snapshot.machines.iter();
        let pending = machines().filter(|it| it.is_pending());
        let mut namespaces = Vec::from_iter(pending.map(ResourceExt::namespace));
        namespaces.dedup();
        let of_namespace = |namespace: Option<String>| {
            let machines = machines().filter(|it| it.namespace() == namespace);
            let machines: Vec<Machine> = machines.cloned().collect();
            let mut pending = acceptance::pending(&machines);
            if (self.snapshot.clusters.iter()).all(|it| it.namespace() != namespace) {
                acceptance::assign_roles(&mut pending, &machines);
            }
            pending
        };
        namespaces.into_iter().flat_map(of_namespace).collect()
    }

    fn pending_row(&self, suggestion: &Acceptance) -> Html {
        let (machine, id) = (&suggestion.machine, row(&suggestion.machine));
        let (namespace, name) = (machine.namespace().unwrap_or_default(), machine.name_any());
        let entry = self.entry(&namespace, &name);
        let boot = machine.boot().unwrap_or_default();
        let serial = machine.facts().serial().or(boot.serial.as_deref());
        // The first reason says that the machine is pending.
        let likenesses = entry.into_iter().flat_map(|it| it.reasons.iter().skip(1));
        let entered = |field| self.draft.get(field, &id);
        let new_name = entered("name").unwrap_or(if suggestion.needs_name() { "" } else { &name });
        let role = entered("role").or(suggestion.role()).unwrap_or_default();
        html! {
            tr id=(id) {
                td {
                    @if !boot.words.is_empty() { mark title="The words on its screen" { (Text(&boot.words)) } " " }
                    (link("machines", &namespace, &name)) " " code { (Text(machine.address().unwrap_or_default())) }
                    p { small {
                        @if let Some(product) = &boot.product { (Text(product)) ", " }
                        @if let Some(entry) = entry { (Text(&entry.hardware)) }
                        @if let Some(serial) = serial { ", serial " (Text(serial)) }
                    } }
                    @for likeness in likenesses { p { small { (Text(&sentence(likeness))) } } }
                }
                td { div.fields {
                    label { "Name" input name={ "name:" (id) } value=(Text(new_name)) placeholder="automatic" autocapitalize="none"; }
                    label { "Role" select name={ "role:" (id) } {
                        @for (value, text) in [("", "none"), (CONTROL_PLANE, "control plane"), (WORKER, "worker")] {
                            option value=(value) selected[value == role] { (text) }
                        }
                    } }
                    label { "Labels" input name={ "labels:" (id) } value=(Text(entered("labels").unwrap_or_default())) placeholder="rack=2" autocapitalize="none"; }
                    (button(&format!("accept:{id}"), "Accept")) (button(&format!("blink:{id}"), "Blink"))
                } }
            }
        }
    }
}
