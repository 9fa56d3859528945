//! The views of one machine.

use kube::ResourceExt;
use maud::{Html, html};
use nico_api::machine::{PowerState, PowerStatus};
use nico_api::nixos_configuration::conditions::{
    ACTIVATED, BUILT, COPIED, EVALUATED, SOURCE_READY,
};
use nico_api::node_change::NodeChange;
use nico_api::reason::MachineReason;
use nico_api::{Machine, NixosConfiguration, condition};
use nico_clusters::report::inventory::Entry;
use nico_clusters::report::status::MachineReport;
use nico_enrolment::{Error, manifests};
use nico_terminal::tree::Tone;

use super::super::components::{
    Text, button, card, empty, fact, filled, hash, link, notice, path, state, table, tabs,
};
use super::super::error::explain;
use super::super::host::{Generation, JOURNAL_LINES};
use super::super::layout::{Section, View};
use super::super::state::EventRecord;
use super::{Reports, hardware, machines};

impl Reports<'_> {
    pub(in super::super) fn machine(
        &self,
        entry: &Entry,
        machine: &Machine,
        log: &[EventRecord],
    ) -> View {
        let fingerprints = machine
            .status
            .as_ref()
            .map(|it| it.ssh_host_key_fingerprints.join("\n"));
        let facts = machine
            .status
            .as_ref()
            .and_then(|it| serde_json::to_string_pretty(it.hardware_facts.as_ref()?).ok());
        let system = html! {
            dl.list { (hardware::system(machine)) (fact("Host keys", fingerprints.filter(|it| !it.is_empty()))) }
            div.foot {
                @if let Some(facts) = facts { details { summary { "All facts" } pre { (Text(&facts)) } } }
                details { summary { "YAML for Git" } pre { (Text(&manifests::yaml(machine))) } }
            }
        };
        let cluster = entry
            .cluster
            .as_ref()
            .and_then(|it| self.cluster(&entry.namespace, it));
        let member = cluster
            .as_ref()
            .and_then(|it| it.report.machines().find(|it| it.name == entry.name));
        let placement = placement(machine, member);
        let body = html! {
            div.stack {
                @match cluster.filter(|_| entry.is_explained) {
                    Some(cluster) => { (cluster.notices(true, |it| it.machines.contains(&entry.name))) }
                    None => { @for reason in &entry.reasons { (self.problem(entry, reason, &html! {})) } }
                }
            }
            div.stack { @if entry.state == MachineReason::HostKeyChanged.as_str() && self.session.is_admin() { (self.trust(entry)) } }
            div.stack { (hardware::figures(machine)) }
            div.columns {
                div.stack {
                    @if let Some(configuration) = self.configuration(&entry.namespace, &entry.name) { (self.steps(configuration)) }
                    (hardware::devices(machine))
                }
                div.stack { @if let Some(power) = machine.power() { (self.power(entry, power)) } (placement) (self.labels(entry)) (card("System", &html! {}, &system)) }
            }
            (self.latest_events(log))
        };
        self.machine_view(entry, "", &body)
    }

    pub(in super::super) fn journal(
        &self,
        entry: &Entry,
        journal: &Result<Vec<String>, Error>,
    ) -> View {
        let filter = html! {
            form {
                input name="unit" value=(Text(self.draft.field("unit"))) aria-label="Unit" placeholder="Unit, such as k3s" autocapitalize="none";
                button.i-search { "Filter" }
            }
        };
        let lines = html! {
            @match journal {
                Ok(lines) if lines.is_empty() => { (empty("The journal has no entries for this boot and unit.")) }
                Ok(lines) => {
                    table.journal { tbody { @for line in lines { tr { td { (Text(line)) } } } } }
                    p.foot { small { "The last " (JOURNAL_LINES) " lines, newest first. Successful SSH logins appear only if you filter by a unit. The values of this namespace's Secrets are redacted." } }
                }
                Err(error) => { (unreadable(error)) }
            }
        };
        self.machine_view(entry, "/journal", &card("Journal", &filter, &lines))
    }

    /// `build` is the system that was last built for the machine, and the log of that build.
    pub(in super::super) fn build_log(&self, entry: &Entry, build: Option<(&str, &str)>) -> View {
        let body = match build {
            Some((system, log)) => html! {
                div.pad { pre { (Text(log)) } }
                p.foot { small { "The end of the log of " code { (Text(system)) } ". A package that several machines share is built for one of them." } }
            },
            None => empty("No system has been built for this machine yet."),
        };
        self.machine_view(
            entry,
            "/build",
            &card("Last successful build", &html! {}, &body),
        )
    }

    pub(in super::super) fn generations(
        &self,
        entry: &Entry,
        generations: &Result<Vec<Generation>, Error>,
    ) -> View {
        let row = |it: &Generation| {
            html! { tr {
                td { b { (it.number) } " " @if it.is_running { (state(Tone::Good, "Running")) } }
                td { (self.ago(it.created)) }
                td.wide { code { (Text(&it.system)) } }
            } }
        };
        let list = match generations {
            Ok(all) if all.is_empty() => empty("This host has no NixOS generations."),
            Ok(all) => table(
                &["Generation", "Created", "System"],
                &html! { @for it in all.iter().take(200) { (row(it)) } },
            ),
            Err(error) => unreadable(error),
        };
        self.machine_view(
            entry,
            "/generations",
            &card("Generations", &html! {}, &list),
        )
    }

    /// Puts the title, the actions and the tabs around the body of the tab with the path `tab`.
    fn machine_view(&self, entry: &Entry, tab: &str, body: &Html) -> View {
        let base = path("machines", &entry.namespace, &entry.name);
        let machine = self.snapshot.machines.get(&entry.namespace, &entry.name);
        let buttons = html! {
            (button("reconcile", "Refresh")) (button("blink", "Blink"))
            @if !entry.pending {
                @if machine.is_some_and(Machine::is_in_maintenance) { (button("end-maintenance", "End maintenance")) }
                @else { (button("begin-maintenance", "Start maintenance")) }
            }
            a.button.i-power href={ (base) "/reboot" } { "Reboot" }
            a.button.i-trash href={ (base) "/remove" } { "Remove" }
        };
        let all = [
            ("", "Details"),
            ("/journal", "Journal"),
            ("/build", "Build log"),
            ("/generations", "Generations"),
        ];
        let role = machines::role(entry);
        View {
            section: Some(Section::Machines),
            badge: state(entry.tone, &entry.state),
            subtitle: html! {
                (Text(&entry.address))
                @if !role.is_empty() { " · " (Text(role)) }
                @if let Some(cluster) = &entry.cluster { " in " (link("clusters", &entry.namespace, cluster)) }
            },
            actions: self.form(entry, &buttons),
            ..View::new(
                &entry.name,
                html! { @if self.session.is_admin() { (tabs(&base, &all, tab)) } (body) },
            )
        }
    }

    fn form(&self, entry: &Entry, fields: &Html) -> Html {
        self.session
            .form(&path("machines", &entry.namespace, &entry.name), fields)
    }

    fn power(&self, entry: &Entry, power: &PowerStatus) -> Html {
        let base = path("machines", &entry.namespace, &entry.name);
        let badge = match power.state {
            PowerState::PoweredOn => state(Tone::Good, "On"),
            PowerState::PoweredOff => state(Tone::Plain, "Off"),
            PowerState::Unknown => state(Tone::Plain, "Unknown"),
        };
        let buttons = html! {
            @if power.state == PowerState::PoweredOn {
                a.button href={ (base) "/power-off" } { "Switch off" }
                a.button href={ (base) "/power-cycle" } { "Power-cycle" }
            } @else { (button("power-on", "Switch on")) }
        };
        let body = html! {
            div.pad {
                @if let Some(message) = &power.message { p { (Text(message)) } }
                @else if power.own_host { p { "NICO runs on this host, and never cuts its power." } }
                @else if !power.trust.is_proven() { p { "NICO does not use this device by itself until the host has followed a power cycle." } }
                (self.form(entry, &buttons))
            }
        };
        card("Power", &badge, &body)
    }

    fn trust(&self, entry: &Entry) -> Html {
        let fields = html! {
            label.grow { "Fingerprint" input name="fingerprint" value=(Text(self.draft.field("fingerprint"))) placeholder="SHA256:…" required; }
            (button("trust", "Trust this host key"))
        };
        let body = html! { div.pad {
            p { "If you changed the host key on purpose, get its fingerprint on the machine's console:" }
            pre.command { "ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub" }
            (self.form(entry, &fields))
        } };
        card("Host key", &html! {}, &body)
    }

    /// Renders the labels, with the form that changes them or accepts a pending machine.
    fn labels(&self, entry: &Entry) -> Html {
        let name = Some(self.draft.field("name")).filter(|it| !it.is_empty());
        let fields = html! {
            @if entry.pending { label.grow { "Name" input name="name" value=(Text(name.unwrap_or(&entry.name))) required autocapitalize="none"; } }
            label.grow { "Set or remove labels" input name="labels" value=(Text(self.draft.field("labels"))) placeholder="rack=2, old-" autocapitalize="none"; }
            @if entry.pending { (button("accept", "Accept")) } @else { (button("label", "Change")) }
        };
        let body = html! { div.pad {
            p.chips { @for (name, value) in &entry.labels { code { (Text(name)) "=" (Text(value)) } } }
            (self.form(entry, &fields))
        } };
        card("Labels", &html! {}, &body)
    }

    fn steps(&self, configuration: &NixosConfiguration) -> Html {
        let status = configuration.status.as_ref();
        let conditions = status.map_or(&[][..], |it| &it.conditions);
        let steps = [SOURCE_READY, EVALUATED, BUILT, COPIED, ACTIVATED]
            .map(|kind| condition::find(conditions, kind));
        let tone = |status: &str| match status {
            "True" => Tone::Good,
            "False" => Tone::Bad,
            _ => Tone::Busy,
        };
        let rows = html! {
            @for step in steps.into_iter().flatten() {
                tr { td { (step.type_) } td { (state(tone(&step.status), &step.reason)) } td { small { (self.ago(step.last_transition_time.0)) } } }
            }
        };
        // A log belongs to a failed attempt, to the failure that stopped a rollout, or to a warning.
        let messages = [
            status.and_then(|it| it.last_attempt.as_ref()?.message.clone()),
            NodeChange::without_previous(configuration)
                .failure
                .map(|it| it.message),
            status.and_then(|it| it.remark.clone()),
        ];
        let log = messages
            .iter()
            .flatten()
            .find_map(|it| self.snapshot.log(configuration, it));
        let body = html! {
            (table(&["Step", "State", "Since"], &rows))
            @if let Some(log) = log {
                details.foot { summary { "Full log" } pre { (Text(log)) } }
            }
        };
        card(
            &format!("Configuration {}", configuration.name_any()),
            &hash(&configuration.spec.reference),
            &body,
        )
    }
}

fn unreadable(error: &Error) -> Html {
    html! { div.pad { (notice(Tone::Bad, &explain(error), &html! {})) } }
}

/// Renders the machine's place in its cluster, if it declares any.
fn placement(machine: &Machine, member: Option<&MachineReport>) -> Html {
    let node = machine.spec.node.as_deref().cloned().unwrap_or_default();
    let lines = |lines: Vec<String>| (!lines.is_empty()).then(|| lines.join("\n"));
    let facts = html! {
        (fact("Worker group", member.and_then(|it| it.group.as_ref())))
        (fact("Failure domain", member.and_then(|it| it.failure_domain.as_ref())))
        (fact("Labels", lines(node.labels.iter().map(|(key, value)| format!("{key}={value}")).collect())))
        (fact("Taints", lines(node.taints.iter().map(ToString::to_string).collect())))
    };
    html! { @if let Some(facts) = filled(facts) { (card("Node", &html! {}, &html! { dl.list { (facts) } })) } }
}
