//! Explains what a new configuration does to the network cards of a node. Pure.

use nico_talos_api::resources::Link;
use nico_talos_config::Configuration;

use super::selector::selects_link;

/// Consequences that the changed values do not show, one sentence each.
pub(super) fn notes(active: &Configuration, wanted: &Configuration, links: &[Link]) -> Vec<String> {
    let mut notes = Vec::new();
    if active.changes_link_form(wanted) {
        notes.push(
            "Links move between machine.network.interfaces and link documents, which Talos treats \
             differently."
                .to_owned(),
        );
    }
    let cards = Vec::from_iter(links.iter().filter(|it| it.is_physical()));
    let configured = wanted.configured_links();
    let mut others = cards.clone();
    others.retain(|card| !configured.contains(card.name.as_str()));
    let mut is_certain = !cards.is_empty();
    for (name, expression) in wanted.link_aliases() {
        let mut selected = Vec::new();
        for card in &cards {
            match selects_link(expression, card) {
                Ok(is_selected) => selected.extend(is_selected.then_some(card.name.as_str())),
                Err(_) => is_certain = false,
            }
        }
        let is_new = !active.link_aliases().contains(&(name, expression));
        match selected[..] {
            // A pattern such as `net%d` numbers all the cards that it matches.
            _ if name.contains("%d") => is_certain = false,
            [card] if configured.contains(name) => others.retain(|it| it.name != card),
            [] if is_new && is_certain => {
                notes.push(format!("The alias {name} matches no network card."));
            }
            [_, _, ..] if is_new => notes.push(format!(
                "The alias {name} matches {}. Talos skips an alias that matches several cards, so \
                 none of them gets its settings.",
                selected.join(" and ")
            )),
            _ => {}
        }
    }
    if active.runs_default_dhcp() && !wanted.runs_default_dhcp() {
        let state = |card: &&Link| format!("{} ({})", card.name, card.operational_state);
        let affected = match Vec::from_iter(others.iter().map(state)).join(", ") {
            _ if !is_certain => String::new(),
            names if names.is_empty() => " All cards of this node are configured.".to_owned(),
            names => format!(
                " This leaves {names} without an address; configure DHCP for a card that needs it."
            ),
        };
        notes.push(format!(
            "With link documents, Talos stops its default DHCP on every network card that is not \
             configured.{affected}"
        ));
    }
    notes
}
