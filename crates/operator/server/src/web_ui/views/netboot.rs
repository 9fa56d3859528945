//! Invitations, and the machines that are booting from the network.

use kube::ResourceExt;
use maud::{Html, html};
use nico_api::netboot::Service;
use nico_clusters::report::text::{age, sentence};
use nico_terminal::tree::Tone;

use super::super::components::{Text, button, card, link, notice, state, table};
use super::cluster::more;
use super::{MAX_SECTION_ROWS, Reports};

impl Reports<'_> {
    /// Renders how to add machines by network boot.
    pub(super) fn invitation(&self) -> Html {
        let body = match self.snapshot.netboot_services().next() {
            Some((namespace, service)) => self.invitation_form(namespace, &service),
            None => html! {
                p { "Start the server with the interface that leads to your machines, and they appear here when you power them on." }
                pre.command { "nico server --netboot INTERFACE" }
            },
        };
        card("From the network", &html! {}, &html! { div.pad { (body) } })
    }

    fn invitation_form(&self, namespace: &str, service: &Service) -> Html {
        let until = service.invitation(self.now);
        let fields = html! {
            input type="hidden" name="namespace" value=(Text(namespace));
            @if until.is_some() { (button("end-invitation", "End the invitation")) }
            @else { (button("invite", "Invite for an hour")) }
        };
        html! {
            @if let Some(until) = until {
                p { (state(Tone::Busy, "Inviting")) " for another " (age(self.now, until)) ". Power the machines on, and let them boot from the network." }
            } @else {
                p { "Unknown machines can boot the NixOS installer while you invite them. Nothing is written to a disk before you accept its machine." }
            }
            @if self.session.is_admin() { (self.session.form("/ui/add", &fields)) }
        }
    }

    /// Renders the problems of network boot, and the machines whose installer has not responded yet.
    pub(super) fn booting(&self) -> Html {
        let booting = Vec::from_iter(self.snapshot.machines.iter().filter(|it| it.is_booting()));
        let rows = html! {
            @for machine in booting.iter().take(MAX_SECTION_ROWS) {
                @let (namespace, name, boot) = (machine.namespace().unwrap_or_default(), machine.name_any(), machine.boot().unwrap_or_default());
                tr {
                    td { mark { (Text(&boot.words)) } " " (link("machines", &namespace, &name)) }
                    td { @if let Some(entry) = self.entry(&namespace, &name) { (state(entry.tone, &entry.state)) } }
                    td.wide { small {
                        (Text(boot.product.as_deref().unwrap_or("unknown product")))
                        @if let Some(serial) = &boot.serial { ", serial " (Text(serial)) }
                    } }
                }
            }
        };
        html! {
            @for problem in &self.inventory.netboot { (notice(Tone::Plain, &sentence(&format!("network boot: {problem}")), &html! {})) }
            @if !booting.is_empty() { (card("Booting from the network", &more(booting.len()), &table(&["Machine", "State", "Hardware"], &rows))) }
        }
    }
}
