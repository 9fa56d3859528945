//! The page layout, and the HTML components that several views share.

use axum::response::Html;
use jiff::Timestamp;
use maud::{DOCTYPE, Markup, PreEscaped, Render, html};
use nico_clusters::report::text::age;
use nico_terminal::text::printable;
use nico_terminal::tree::Tone;

use super::state::EventRecord;

/// The stylesheet. It is inlined in each document, so that the first paint needs no second request.
pub(super) const STYLE: &str = include_str!("style.css");

/// Untrusted text. It is rendered HTML-escaped, and without control characters that could reorder
/// the text around it.
pub(super) struct Text<'a>(pub(super) &'a str);

impl Render for Text<'_> {
    fn render_to(&self, buffer: &mut String) {
        Vec::from_iter(self.0.lines().map(printable))
            .join("\n")
            .render_to(buffer);
    }
}

/// The content of a page.
pub(super) struct View {
    pub(super) title: String,
    pub(super) body: Markup,
}

impl View {
    pub(super) fn new(title: &str, body: Markup) -> Self {
        Self {
            title: title.to_owned(),
            body,
        }
    }

    /// Renders the content of `<main>`.
    pub(super) fn main(&self) -> Markup {
        html! { h1 { (Text(&self.title)) } (self.body) }
    }

    /// Renders the whole document. If `logout` is given, the user is logged in and the document
    /// updates itself.
    pub(super) fn document(&self, logout: Option<Markup>) -> Html<String> {
        let document = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    title { (Text(&self.title)) " · NICO" }
                    link rel="icon" href="data:,";
                    style { (PreEscaped(STYLE)) }
                    @if logout.is_some() { script type="module" src="/ui/live.js" {} }
                }
                body {
                    header {
                        nav {
                            a.brand href="/ui/" { "NICO" }
                            a href="/ui/machines" { "Machines" }
                            a href="/ui/log" { "Events" }
                        }
                        span.bad id="connection" role="status" {}
                        @if let Some(logout) = logout { (logout) }
                    }
                    main { (self.main()) }
                }
            }
        };
        Html(document.into_string())
    }
}

/// Returns the URL path of an object's view. `kinds` is `machines` or `clusters`.
pub(super) fn path(kinds: &str, namespace: &str, name: &str) -> String {
    format!("/ui/{kinds}/{namespace}/{name}")
}

pub(super) fn link(kinds: &str, namespace: &str, name: &str) -> Markup {
    html! {
        a href=(printable(&path(kinds, namespace, name))) {
            @if namespace != "default" { (Text(namespace)) "/" }
            (Text(name))
        }
    }
}

/// Renders a state as a colored word. The word alone conveys the state; the color only reinforces it.
pub(super) fn state(tone: Tone, word: &str) -> Markup {
    let class = match tone {
        Tone::Good => Some("good"),
        Tone::Busy => Some("busy"),
        Tone::Bad => Some("bad"),
        Tone::Plain | Tone::Strong | Tone::Faint => None,
    };
    html! { b class=[class] { (Text(word)) } }
}

/// Renders a button that submits its form with `action`.
pub(super) fn button(action: &str, label: &str) -> Markup {
    html! { button name="action" value=(action) { (label) } }
}

/// Renders a message. Multi-line output is collapsed under its first line.
pub(super) fn message(text: &str) -> Markup {
    match text.split_once('\n') {
        Some((first, rest)) => html! { details { summary { (Text(first)) } pre { (Text(rest)) } } },
        None => html! { p { (Text(text)) } },
    }
}

pub(super) fn table(titles: &[&str], rows: &Markup) -> Markup {
    html! { table { thead { tr { @for title in titles { th { (title) } } } } tbody { (rows) } } }
}

pub(super) fn events<'a>(log: impl Iterator<Item = &'a EventRecord>, now: Timestamp) -> Markup {
    let rows = html! {
        @for record in log {
            tr {
                td title=(format!("{:.0}", record.time)) { (age(record.time, now)) }
                td { (state(if record.is_warning { Tone::Bad } else { Tone::Plain }, &record.reason)) }
                td {
                    @match &*record.kind {
                        "Machine" => (link("machines", &record.namespace, &record.name)),
                        "KubernetesCluster" => (link("clusters", &record.namespace, &record.name)),
                        _ => (Text(&record.name)),
                    }
                }
                td { (Text(&record.reporter)) }
                td { (message(&record.message)) }
            }
        }
    };
    match rows.0.is_empty() {
        true => html! { p { "No events." } },
        false => table(&["Age", "Reason", "Object", "From", "Message"], &rows),
    }
}
