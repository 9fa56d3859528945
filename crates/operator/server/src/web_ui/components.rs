//! The HTML components that several views share.

use maud::{Html, Output, ToHtml, html};
use nico_clusters::report::text::short;
use nico_terminal::text::printable;
use nico_terminal::tree::Tone;

/// Untrusted text. It is rendered HTML-escaped, and without control characters that could reorder
/// the text around it.
pub(super) struct Text<'a>(pub(super) &'a str);

impl ToHtml for Text<'_> {
    fn append_html_to(&self, output: &mut Output) {
        Vec::from_iter(self.0.lines().map(printable))
            .join("\n")
            .append_html_to(output);
    }
}

/// The markup, unless it is empty.
pub(super) fn filled(markup: Html) -> Option<Html> {
    let text = markup.into_string();
    (!text.is_empty()).then(|| Html::from_already_escaped(text))
}

/// Renders untrusted text whose commands are in backticks.
pub(super) fn prose(text: &str) -> Html {
    html! {
        @for (index, part) in text.split('`').enumerate() {
            @if index % 2 == 1 { code { (Text(part)) } } @else { (Text(part)) }
        }
    }
}

/// Returns the URL path of an object's view. `kinds` is `machines` or `clusters`.
pub(super) fn path(kinds: &str, namespace: &str, name: &str) -> String {
    printable(&format!("/ui/{kinds}/{namespace}/{name}"))
}

/// Encodes a value for the query of a URL.
pub(super) fn encode(value: &str) -> String {
    let encode = |byte: u8| match byte.is_ascii_alphanumeric() || b"-._".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    value.bytes().map(encode).collect()
}

pub(super) fn link(kinds: &str, namespace: &str, name: &str) -> Html {
    html! {
        a href=(path(kinds, namespace, name)) {
            @if namespace != "default" { (Text(namespace)) "/" }
            (Text(name))
        }
    }
}

/// Returns the CSS class of a tone.
pub(super) fn class(tone: Tone) -> &'static str {
    match tone {
        Tone::Good => "good",
        Tone::Busy => "busy",
        Tone::Bad => "bad",
        Tone::Plain | Tone::Strong | Tone::Faint => "idle",
    }
}

/// Renders a state as a badge. The word alone conveys the state; the color only reinforces it.
pub(super) fn state(tone: Tone, word: &str) -> Html {
    html! { b class={ "state " (class(tone)) } { (Text(word)) } }
}

pub(super) fn hash(commit: &str) -> Html {
    html! { code.hash { (Text(short(commit))) } }
}

/// Renders a button that submits its form with `action`. The stylesheet chooses the icon by the action.
pub(super) fn button(action: &str, label: &str) -> Html {
    html! { button name="action" value=(action) { (label) } }
}

/// Renders a box with a title. `aside` is shown at the other end of the title's line.
pub(super) fn card(title: &str, aside: &Html, body: &Html) -> Html {
    html! { section.card { div.top { h2 { (Text(title)) } div { (aside) } } (body) } }
}

/// Renders a message that stands out. `title` is untrusted text.
pub(super) fn notice(tone: Tone, title: &str, body: &Html) -> Html {
    html! { div class={ "notice " (class(tone)) } { p.lead { (Text(title)) } (body) } }
}

pub(super) fn empty(text: &str) -> Html {
    html! { p.empty { (text) } }
}

/// Renders a labelled value inside a `dl`, or nothing if the value is unknown.
pub(super) fn fact(label: &str, value: Option<impl AsRef<str>>) -> Html {
    html! { @if let Some(value) = value { div { dt { (label) } dd { (Text(value.as_ref())) } } } }
}

/// Renders links to the views below `base`. Each of `tabs` is the rest of the path, and a label.
pub(super) fn tabs(base: &str, tabs: &[(&str, &str)], current: &str) -> Html {
    html! {
        nav.tabs aria-label="Views" {
            @for (rest, label) in tabs {
                a href={ (base) (rest) } aria-current=[(*rest == current).then_some("page")] { (label) }
            }
        }
    }
}

pub(super) fn table(titles: &[&str], rows: &Html) -> Html {
    html! { table { thead { tr { @for title in titles { th { (title) } } } } tbody { (rows) } } }
}

/// Renders the links to the previous and the next page of a list. `query` ends with `?` or `&`.
pub(super) fn pages(query: &str, skip: usize, per_page: usize, total: usize) -> Html {
    let next = skip.saturating_add(per_page);
    html! {
        div.pages {
            @if total > per_page || skip > 0 {
                small { (skip.saturating_add(1).min(total)) "–" (next.min(total)) " of " (total) }
                @if skip > 0 { a.button href={ (query) "skip=" (skip.saturating_sub(per_page)) } { "Previous" } }
                @if next < total { a.button href={ (query) "skip=" (next) } { "Next" } }
            }
        }
    }
}
