//! The frame around every view: navigation, title and notices.

use axum::response::Html as Page;
use maud::{DOCTYPE, Html, html};

use super::components::Text;
use super::session::Session;

/// The stylesheet with the icons. It is inlined in each document, so that the first paint needs no second
/// request.
pub(super) const STYLE: &str = concat!(include_str!("style.css"), include_str!("icons.css"));

/// The logo, which is also the favicon.
pub(super) const LOGO: &str = include_str!("logo.svg");

/// An entry of the navigation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Section {
    Overview,
    Clusters,
    Machines,
    Events,
    Access,
}

/// The content of a page.
#[derive(Default)]
pub(super) struct View {
    pub(super) title: String,
    pub(super) section: Option<Section>,
    /// The state next to the title.
    pub(super) badge: Html,
    /// The line below the title.
    pub(super) subtitle: Html,
    pub(super) actions: Html,
    /// Problems of the server, and the error of a submitted form.
    pub(super) notices: Html,
    pub(super) body: Html,
}

impl View {
    pub(super) fn new(title: &str, body: Html) -> Self {
        Self {
            title: title.to_owned(),
            body,
            ..Self::default()
        }
    }

    /// Renders the content of `<main>`. Its elements exist even if they are empty, so that a live update does
    /// not move a form in which the user is typing.
    pub(super) fn main(&self) -> Html {
        html! {
            div.heading {
                div {
                    div.title { h1 { (Text(&self.title)) } span aria-live="polite" { (self.badge) } }
                    p.subtitle { (self.subtitle) }
                }
                div.actions { (self.actions) }
            }
            div.stack { (self.notices) }
            (self.body)
        }
    }

    /// Renders a whole document that updates itself.
    pub(super) fn live_document(&self, session: &Session) -> Page<String> {
        self.render(Some(session), true)
    }

    /// Renders a whole document that stays as it is. It has no navigation without a session.
    pub(super) fn document(&self, session: Option<&Session>) -> Page<String> {
        self.render(session, false)
    }

    fn render(&self, session: Option<&Session>, is_live: bool) -> Page<String> {
        let document = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    title { (Text(&self.title)) " · NICO" }
                    link rel="icon" type="image/svg+xml" href="/ui/logo.svg";
                    style { (Html::from_already_escaped_const(STYLE)) }
                    @if is_live { script type="module" src="/ui/live.js" {} }
                }
                body.alone[session.is_none()] {
                    header {
                        @if session.is_some() { a.skip href="#main" { "Skip to content" } }
                        a.brand href="/ui/" { span aria-hidden="true" { (Html::from_already_escaped_const(LOGO)) } "NICO" }
                        @if let Some(session) = session {
                            (self.navigation(session))
                            div.account {
                                span id="connection" role="status" {}
                                small { @if session.is_admin() { "Administrator" } @else { "Read-only" } }
                                (session.logout())
                            }
                        }
                    }
                    main id="main" { (self.main()) }
                }
            }
        };
        Page(document.into_string())
    }

    fn navigation(&self, session: &Session) -> Html {
        let entries = [
            (Section::Overview, "/ui/", "i-overview", "Overview"),
            (Section::Clusters, "/ui/clusters", "i-cluster", "Clusters"),
            (Section::Machines, "/ui/machines", "i-machine", "Machines"),
            (Section::Events, "/ui/log", "i-events", "Events"),
            (Section::Access, "/ui/access", "i-key", "Access"),
        ];
        html! {
            nav aria-label="Main" {
                @for (section, path, icon, label) in entries {
                    @if section != Section::Access || session.is_admin() {
                        a class=(icon) href=(path) aria-current=[(self.section == Some(section)).then_some("true")] { (label) }
                    }
                }
            }
        }
    }
}
