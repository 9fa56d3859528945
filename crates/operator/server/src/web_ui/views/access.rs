//! The sessions and the kubeconfigs that can use the server.

use jiff::Timestamp;
use maud::{Html, html};
use nico_clusters::report::text::age;
use nico_terminal::tree::Tone;

use super::super::components::{Text, card, encode, state, table};
use super::super::layout::{Section, View};
use super::Reports;
use crate::kubeconfigs::{Issued, State};
use crate::login::Kind;
use crate::sessions::Active;

impl Reports<'_> {
    pub(in super::super) fn access(&self, sessions: &[Active], kubeconfigs: &[Issued]) -> View {
        let until = |time: Timestamp| html! { time title=(format!("{time:.0}")) { "in " (age(self.now, time)) } };
        let own = Kind::Session.secret_name(&self.session.token);
        let sessions = html! {
            @for session in sessions {
                tr {
                    td { code { (Text(&session.id)) } " " @if session.secret == own { (state(Tone::Busy, "This session")) } }
                    td data-label="Role" { (session.login.role.as_str()) }
                    td data-label="Created by" { (Text(session.login.created_by.as_deref().unwrap_or_default())) }
                    td data-label="Created" { @if let Some(created) = session.created { (self.ago(created)) } }
                    td data-label="Expires" { (until(session.expires)) }
                    td.links { a href={ "/ui/access/end?name=" (encode(&session.id)) } { "End" } }
                }
            }
        };
        let kubeconfigs = html! {
            @for kubeconfig in kubeconfigs.iter().rev() {
                @let current = kubeconfig.state(self.now);
                @let is_valid = current == State::Valid;
                tr {
                    td { b { (Text(&kubeconfig.name)) } " " (state(if is_valid { Tone::Good } else { Tone::Plain }, &format!("{current:?}"))) }
                    td data-label="Role" { (kubeconfig.role.as_str()) }
                    td data-label="Created by" { (Text(kubeconfig.created_by.as_deref().unwrap_or_default())) }
                    td data-label="Created" { (self.ago(kubeconfig.created)) }
                    td data-label="Expires" { @if let Some(expires) = kubeconfig.expires.filter(|_| is_valid) { (until(expires)) } }
                    td.links { @if is_valid { a href={ "/ui/access/revoke?name=" (encode(&kubeconfig.name)) } { "Revoke" } } }
                }
            }
        };
        let list = |title: &str, first: &str, command: &str, rows: &Html| {
            let titles = [first, "Role", "Created by", "Created", "Expires", "Actions"];
            card(
                title,
                &html! { small { "Create one with " code { (command) } } },
                &table(&titles, rows),
            )
        };
        let body = html! {
            (list("Web UI sessions", "Session", "nico server login", &sessions))
            (list("Kubeconfigs", "Name", "nico server kubeconfig create", &kubeconfigs))
        };
        View {
            section: Some(Section::Access),
            subtitle: html! { "Who can use this NICO server" },
            ..View::new("Access", body)
        }
    }
}
