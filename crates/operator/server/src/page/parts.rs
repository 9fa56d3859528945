//! Layout, and the parts that several views have. Pure.

use axum::response::Html;
use jiff::Timestamp;
use maud::{DOCTYPE, Markup, PreEscaped, Render, html};
use nico_clusters::report::text::age;
use nico_terminal::text::printable;
use nico_terminal::tree::Tone;

use super::state::Record;

/// In each document, so that the first paint waits for no second request.
pub(super) const STYLE: &str = include_str!("style.css");

/// Text from outside: escaped, and without controls that would reorder what stands around it.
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

    /// What is inside `<main>`.
    pub(super) fn main(&self) -> Markup {
        html! { h1 { (Text(&self.title)) } (self.body) }
    }

    /// The whole document. With `logout` it is that of a session, and keeps itself current.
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
                            a href="/ui/log" { "Log" }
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

/// The path of the view of an object; `kinds` is `machines` or `clusters`.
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

/// A state as a word, and only then as a colour.
pub(super) fn state(tone: Tone, word: &str) -> Markup {
    let class = match tone {
        Tone::Good => Some("good"),
        Tone::Busy => Some("busy"),
        Tone::Bad => Some("bad"),
        Tone::Plain | Tone::Strong | Tone::Faint => None,
    };
    html! { b class=[class] { (Text(word)) } }
}

/// A button that names an action of its form.
pub(super) fn button(action: &str, label: &str) -> Markup {
    html! { button name="action" value=(action) { (label) } }
}

/// A sentence, or the output of a program behind its first line.
pub(super) fn message(text: &str) -> Markup {
    match text.split_once('\n') {
        Some((first, rest)) => html! { details { summary { (Text(first)) } pre { (Text(rest)) } } },
        None => html! { p { (Text(text)) } },
    }
}

pub(super) fn table(titles: &[&str], rows: &Markup) -> Markup {
    html! { table { thead { tr { @for title in titles { th { (title) } } } } tbody { (rows) } } }
}

pub(super) fn events<'a>(log: impl Iterator<Item = &'a Record>, now: Timestamp) -> Markup {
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
        false => table(&["Age", "Event", "Object", "By", "Message"], &rows),
    }
}
