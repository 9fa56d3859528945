//! The overview, and the list of clusters.

use maud::{Html, html};
use nico_api::git_sync::Severity;
use nico_clusters::report::inventory::Entry;
use nico_clusters::report::text::{sentence, sync_name, sync_tone};
use nico_terminal::text::count;
use nico_terminal::tree::Tone;

use super::super::components::{Text, button, card, class, empty, path, state};
use super::super::layout::{Section, View};
use super::super::live::BREAK;
use super::Reports;

/// Maximum number of machines for which the grid shows names.
const MAX_TILES: usize = 48;
/// Maximum size in bytes of the grid without names.
const MAX_GRID_BYTES: usize = 90_000;
/// Number of squares that a live update sends together.
const SQUARES_PER_PIECE: usize = 25;

/// The filters of the machine list: the CSS class of a tone, and its meaning.
pub(super) const GROUPS: [(&str, &str); 4] = [
    ("good", "Healthy"),
    ("busy", "Changing"),
    ("bad", "Failing"),
    ("idle", "Waiting"),
];

impl Reports<'_> {
    /// Renders the overview: problems first, then what the user can do next, then clusters and machines.
    pub(in super::super) fn overview(&self) -> View {
        let clusters = self.all_clusters();
        let body = html! {
            div.stack { (self.attention(&clusters)) }
            div.stack { @if clusters.is_empty() { (self.progress_of_setup()) } }
            (self.pending())
            div.stack { @if clusters.is_empty() { (self.next_step_of_setup()) } }
            div.stack {
                @if !clusters.is_empty() { h2 { "Clusters" } div.cards { @for cluster in &clusters { (cluster.summary()) } } }
            }
            div.stack { (self.grid()) }
            div.stack { (self.syncs()) }
        };
        View {
            section: Some(Section::Overview),
            subtitle: self.summary(),
            actions: self.add_button(),
            ..View::new("Overview", body)
        }
    }

    pub(in super::super) fn clusters(&self) -> View {
        let clusters = self.all_clusters();
        let body = html! {
            @if clusters.is_empty() { div.card { p.empty { "There is no cluster yet. " a href="/ui/" { "Create the first one" } "." } } }
            @else { h2.unseen { "All clusters" } div.cards { @for cluster in &clusters { (cluster.summary()) } } }
        };
        View {
            section: Some(Section::Clusters),
            subtitle: html! { (count(clusters.len(), "cluster")) },
            ..View::new("Clusters", body)
        }
    }

    pub(super) fn summary(&self) -> Html {
        let machines = &self.inventory.machines;
        let ready = machines.iter().filter(|it| it.serves).count();
        html! { span aria-live="polite" { "Ready machines: " (ready) " of " (machines.len()) } }
    }

    pub(super) fn add_button(&self) -> Html {
        html! { @if self.session.is_admin() { a.button.i-plus href="/ui/add" { "Add machine" } } }
    }

    /// Renders a link to the machines of each tone.
    pub(super) fn legend(&self) -> Html {
        html! {
            p.legend {
                @for (group, label) in GROUPS {
                    @let count = self.inventory.machines.iter().filter(|it| class(it.tone) == group).count();
                    @if count > 0 { a class=(group) href={ "/ui/machines?only=" (group) } { b { (count) } " " (label) } }
                }
            }
        }
    }

    fn grid(&self) -> Html {
        let machines = &self.inventory.machines;
        if machines.iter().all(|it| it.pending) {
            return html! {};
        }
        let href = |it: &Entry| path("machines", &it.namespace, &it.name);
        if machines.len() <= MAX_TILES {
            let tiles = html! { div.tiles { @for it in machines {
                a class=(class(it.tone)) href=(href(it)) { b { (Text(&it.name)) } small { (Text(&it.state)) } }
            } } };
            return card("Machines", &self.legend(), &tiles);
        }
        let (mut squares, mut shown) = (String::new(), 0);
        for piece in machines.chunks(SQUARES_PER_PIECE) {
            if squares.len() > MAX_GRID_BYTES {
                break;
            }
            let piece_of_grid = html! { (Html::from_already_escaped_const(BREAK)) @for it in piece {
                @let title = format!("{}: {}", it.name, it.state);
                // Links for all would exceed the size of a view.
                @if it.tone == Tone::Good { i title=(Text(&title)) {} }
                @else { a class=(class(it.tone)) href=(href(it)) title=(Text(&title)) tabindex="-1" {} }
            } };
            squares += &piece_of_grid.into_string();
            shown += piece.len();
        }
        // The legend leads keyboards and screen readers to the same machines.
        let grid = html! {
            div.squares aria-hidden="true" { (Html::from_already_escaped(squares + BREAK)) }
            @if shown < machines.len() { (empty(&format!("and {}", count(machines.len() - shown, "more machine")))) }
        };
        card("Machines", &self.legend(), &grid)
    }

    /// Renders the state of each Git sync.
    fn syncs(&self) -> Html {
        html! {
            @for sync in &self.status.syncs {
                section.card { div.top {
                    div { h2.i-branch { "Git sync " (state(sync_tone(sync), &sync_name(sync))) } small aria-live="polite" { @if !self.is_explained(&sync.headline) { (Text(&sentence(&sync.headline))) } } }
                    (self.session.form(&path("syncs", &sync.namespace, &sync.name), &button("sync", "Sync now")))
                }
                @if matches!(sync.severity, Severity::Ok | Severity::Waiting) { @for detail in &sync.details { p.foot { small { (Text(detail)) } } } } }
            }
        }
    }
}
