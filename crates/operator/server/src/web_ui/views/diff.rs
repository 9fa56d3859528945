//! Renders the output of `git diff`.

use maud::{Html, html};
use nico_terminal::text::abridge;

use super::super::components::Text;

/// Maximum size in bytes of a rendered diff, and of one of its lines.
const MAX_DIFF_BYTES: usize = 100_000;
const MAX_LINE_BYTES: usize = 400;

pub(super) fn render(diff: &str) -> Html {
    let (mut lines, mut is_header) = (String::new(), false);
    for line in diff.lines() {
        if lines.len() > MAX_DIFF_BYTES {
            lines += &html! { span.file { "The rest is too long to show. Use git diff." } }
                .into_string();
            break;
        }
        let file = line.strip_prefix("diff --git ");
        is_header = file.is_some() || (is_header && !line.starts_with("@@"));
        let text = abridge(line.to_owned(), MAX_LINE_BYTES);
        let is_noise = is_header
            && ["index ", "--- ", "+++ "]
                .iter()
                .any(|it| line.starts_with(it));
        let markup = html! {
            @if file.is_some() { span.file { (Text(text.rsplit(" b/").next().unwrap_or_default())) } }
            @else if is_noise {}
            @else if is_header || line.starts_with("@@") { span.hunk { (Text(&text)) } }
            @else if line.starts_with('+') { ins { (Text(&text)) } }
            @else if line.starts_with('-') { del { (Text(&text)) } }
            @else { span { (Text(&text)) } }
        };
        lines += &markup.into_string();
    }
    html! { pre.diff { (Html::from_already_escaped(lines)) } }
}
