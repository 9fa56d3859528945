//! Handles the form that accepts pending machines.
//!
//! All rows share one form. What the user has entered in the other rows returns in the query of the
//! next page, so it survives both the page load and later live updates.

use std::sync::Arc;

use axum::extract::{RawForm, State};
use axum::response::{IntoResponse, Redirect, Response};
use kube::ResourceExt;
use kube::api::ListParams;
use nico_api::Machine;
use nico_enrolment::acceptance::{self, Acceptance, ROLE};
use nico_enrolment::{Error, edits};

use super::actions::open_fleet;
use super::draft::Draft;
use super::error::RequestError;
use super::route;
use super::session::Session;
use super::state::WebUi;

/// Applies the fields of a machine's row.
fn fill(draft: &Draft, acceptance: &mut Acceptance) -> Result<(), Error> {
    let row = row(&acceptance.machine);
    let field = |name| draft.get(name, &row).unwrap_or_default().trim();
    let name = Some(field("name").to_lowercase()).filter(|name| !name.is_empty());
    let name = name.map(|name| name.parse()).transpose();
    acceptance.name = name.map_err(|error| Error::Refused(format!("{error}")))?;
    acceptance.labels = edits::parse_labels(field("labels"))?;
    if !field("role").is_empty() && !acceptance.labels.contains_key(ROLE) {
        acceptance.set_role(field("role"));
    }
    Ok(())
}

/// Returns the ID of a machine's row.
pub(super) fn row(machine: &Machine) -> String {
    let namespace = machine.namespace().unwrap_or_default();
    format!("{namespace}/{}", machine.name_any())
}

pub(super) async fn submit(
    State(ui): State<Arc<WebUi>>,
    session: Session,
    RawForm(body): RawForm,
) -> Result<Response, RequestError> {
    let body = String::from_utf8_lossy(&body);
    let draft = Draft::parse(&body);
    session.authorize_change(draft.field("csrf"))?;
    let mut accepted = vec![];
    let action = draft.field("action");
    let result = match action.split_once(':') {
        Some(("accept", row)) => accept(&ui, &session, &draft, &[row], &mut accepted).await,
        Some(("blink", row)) => blink(&ui, &session, row).await,
        _ if action == "accept-all" => {
            accept(
                &ui,
                &session,
                &draft,
                &Vec::from_iter(draft.0.keys().filter_map(|key| key.strip_prefix("name:"))),
                &mut accepted,
            )
            .await
        }
        _ => return Err(RequestError::NotFound),
    };
    ui.catch_up(|cache| {
        let mut pending = cache.machines.iter().filter(|it| it.is_pending());
        pending.all(|machine| !accepted.contains(&row(machine)))
    })
    .await;
    if let Err(error) = result {
        return Ok(route::show_again(&ui, &session, "/ui/", &draft, error).await);
    }
    let is_open = |pair: &&str| {
        let field = Draft::parse(pair).0.into_keys().next().unwrap_or_default();
        let row = field.split_once(':').map(|(_, row)| row.to_owned());
        row.is_some_and(|row| !accepted.contains(&row))
    };
    let rest = Vec::from_iter(body.split('&').filter(is_open)).join("&");
    let back = format!("/ui/{}{rest}", if rest.is_empty() { "" } else { "?" });
    Ok(Redirect::to(&back).into_response())
}

/// Accepts the machines of `rows` that are still pending, and adds their rows to `accepted`.
async fn accept(
    ui: &WebUi,
    session: &Session,
    draft: &Draft,
    rows: &[&str],
    accepted: &mut Vec<String>,
) -> Result<(), RequestError> {
    let snapshot = ui.snapshot().await;
    let machines = snapshot.machines.iter();
    let machines = machines.filter(|it| it.is_pending() && rows.contains(&&*row(it)));
    let mut namespaces = Vec::from_iter(machines.filter_map(ResourceExt::namespace));
    namespaces.dedup();
    if namespaces.is_empty() {
        return Err(RequestError::NotFound);
    }
    for namespace in namespaces {
        let fleet = open_fleet(ui, session, &namespace).await?;
        let machines = fleet.machines().list(&ListParams::default()).await?.items;
        let mut acceptances = acceptance::pending(&machines);
        acceptances.retain(|it| rows.contains(&&*row(&it.machine)));
        for acceptance in &mut acceptances {
            fill(draft, acceptance)?;
        }
        acceptance::assign_names(&mut acceptances, &machines);
        acceptance::check_names(&acceptances, &machines)?;
        for it in &acceptances {
            let name = it.machine.name_any();
            fleet.accept(&name, it.name.as_ref(), &it.labels).await?;
            accepted.push(row(&it.machine));
        }
    }
    Ok(())
}

async fn blink(ui: &WebUi, session: &Session, row: &str) -> Result<(), RequestError> {
    let snapshot = ui.snapshot().await;
    let known = row.split_once('/');
    let known = known.filter(|(namespace, name)| snapshot.machines.get(namespace, name).is_some());
    let (namespace, name) = known.ok_or(RequestError::NotFound)?;
    let fleet = open_fleet(ui, session, namespace).await?;
    Ok(fleet.blink(name).await?)
}
