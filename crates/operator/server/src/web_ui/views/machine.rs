//! The view of one machine.

use kube::ResourceExt;
use maud::{Markup, html};
use nico_api::nixos_configuration::conditions::{
    ACTIVATED, BUILT, COPIED, EVALUATED, SOURCE_READY,
};
use nico_api::reason::MachineReason;
use nico_api::{Machine, NixosConfiguration, condition};
use nico_clusters::report::inventory::Entry;
use nico_clusters::report::text::{age, short};
use nico_enrolment::manifests;
use nico_terminal::text::size;
use nico_terminal::tree::Tone;
use serde_json::Value;

use super::super::components::{Text, View, button, events, link, path, state, table};
use super::super::state::EventRecord;
use super::{MAX_SECTION_ROWS, Reports};

impl Reports<'_> {
    pub(in super::super) fn machine(
        &self,
        machine: &Machine,
        configuration: Option<&NixosConfiguration>,
        log: &[EventRecord],
    ) -> Option<View> {
        let (namespace, name) = (machine.namespace()?, machine.name_any());
        let entry = self
            .inventory
            .machines
            .iter()
            .find(|it| it.namespace == namespace && it.name == name)?;
        let status = machine.status.clone().unwrap_or_default();
        let form = |fields: Markup| {
            self.session
                .form(&path("machines", &namespace, &name), &fields)
        };
        let body = html! {
            p aria-live="polite" {
                (state(entry.tone, &entry.state)) " at " (Text(&entry.address))
                @if let Some(cluster) = &entry.cluster { " in " (link("clusters", &namespace, cluster)) }
            }
            div { @for reason in &entry.reasons { pre { (Text(reason)) } } }
            @if entry.pending { (self.accept_form(entry)) }
            @else {
                (form(html! {
                    label { "Labels" input name="labels" placeholder="rack=2, old-" autocapitalize="none"; }
                    (button("label", "Change labels")) (button("reconcile", "Refresh")) (button("blink", "Blink"))
                    @if machine.is_in_maintenance() { (button("end-maintenance", "End maintenance")) }
                    @else { (button("begin-maintenance", "Start maintenance")) }
                }))
            }
            section {
                @if entry.state == MachineReason::HostKeyChanged.as_str() {
                    p { "If you changed the host key on purpose, get its fingerprint on the machine's console:" }
                    pre { "ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub" }
                    (form(html! {
                        label { "Fingerprint" input name="fingerprint" placeholder="SHA256:…" required; }
                        (button("trust", "Trust this host key"))
                    }))
                }
            }
            section { @if let Some(configuration) = configuration { (self.steps(configuration)) } }
            h2 { "Facts" }
            dl {
                dt { "labels" }
                dd { @for (name, value) in machine.labels() { div { (Text(name)) "=" (Text(value)) } } }
                dt { "host keys" }
                dd { (Text(&status.ssh_host_key_fingerprints.join(" "))) }
                @for (name, value) in status.hardware_facts.iter().flatten() { dt { (Text(name)) } dd { (fact(name, value)) } }
            }
            details { summary { "YAML for Git" } pre { (Text(&manifests::yaml(machine))) } }
            h2 { "Events" }
            (events(log.iter().take(MAX_SECTION_ROWS), self.now))
        };
        Some(View::new(&name, body))
    }

    /// Renders the form for naming and accepting a pending machine.
    fn accept_form(&self, machine: &Entry) -> Markup {
        let fields = html! {
            label { "Name" input name="name" value=(machine.name) required autocapitalize="none"; }
            label { "Labels" input name="labels" placeholder="role=worker" autocapitalize="none"; }
            (button("accept", "Accept")) (button("blink", "Blink"))
        };
        self.session.form(
            &path("machines", &machine.namespace, &machine.name),
            &fields,
        )
    }

    fn steps(&self, configuration: &NixosConfiguration) -> Markup {
        let conditions = configuration
            .status
            .as_ref()
            .map_or(&[][..], |it| &it.conditions);
        let steps = [SOURCE_READY, EVALUATED, BUILT, COPIED, ACTIVATED]
            .map(|kind| condition::find(conditions, kind));
        let tone = |status: &str| match status {
            "True" => Tone::Good,
            "False" => Tone::Bad,
            _ => Tone::Busy,
        };
        let rows = html! {
            @for step in steps.into_iter().flatten() {
                tr {
                    td { (step.type_) }
                    td { (state(tone(&step.status), &step.reason)) }
                    td { (age(step.last_transition_time.0, self.now)) }
                }
            }
        };
        html! {
            h2 { "Configuration " (configuration.name_any()) " at " code { (Text(short(&configuration.spec.reference))) } }
            (table(&["Step", "State", "Since"], &rows))
        }
    }
}

fn fact(name: &str, value: &Value) -> Markup {
    html! {
        @match value {
            Value::Object(fields) => {
                @for (name, value) in fields { small { (Text(name.trim_end_matches("Bytes"))) } " " (fact(name, value)) " " }
            }
            Value::Array(items) => {
                @for item in items { @if item.is_object() { div { (fact(name, item)) } } @else { (fact(name, item)) " " } }
            }
            Value::String(text) => bdi { (Text(text)) },
            _ if name.ends_with("Bytes") => (size(value.as_u64().unwrap_or_default())),
            _ => (value),
        }
    }
}
