//! Maps a URL path to its view.

use std::sync::Arc;

use axum::extract::{Query, State};
use axum::http::Uri;
use axum::response::Html;
use jiff::Timestamp;
use kube::{Api, ResourceExt};
use maud::html;
use nico_api::Machine;
use nico_clusters::report::{inventory, plan_report, read, status, text};
use nico_enrolment::Error;
use nico_runtime::causes::chain;
use serde::Deserialize;

use super::components::{Text, View};
use super::error::RequestError;
use super::session::Session;
use super::state::WebUi;
use super::views::Reports;

#[derive(Default, Deserialize)]
#[serde(default)]
struct Filter {
    /// `not-ready` for machines, `warnings` for Events.
    only: String,
    /// Number of newer Events to skip, for paging.
    skip: usize,
}

pub(super) async fn show(
    State(ui): State<Arc<WebUi>>,
    session: Session,
    uri: Uri,
) -> Result<Html<String>, RequestError> {
    Ok(view(&ui, &session, &uri)
        .await?
        .document(Some(session.logout())))
}

/// Whether rendering the view queries the Git server and the workload cluster.
pub(super) fn is_costly(uri: &Uri) -> bool {
    matches!(segments(uri)[..], ["ui", "clusters", _, _, "plan"])
}

pub(super) async fn view(ui: &WebUi, session: &Session, uri: &Uri) -> Result<View, RequestError> {
    let Query(filter) = Query::<Filter>::try_from_uri(uri).unwrap_or_default();
    let (snapshot, now) = (ui.snapshot().await, Timestamp::now());
    let status = status::report(&snapshot, now);
    let inventory = inventory::report(&snapshot, &status);
    let reports = Reports {
        snapshot: &snapshot,
        status: &status,
        inventory: &inventory,
        session,
        draft: &super::accept::Draft::parse(uri.query().unwrap_or_default()),
        now,
    };
    let view = match segments(uri)[..] {
        ["ui"] => Some(reports.home()),
        ["ui", "machines"] => Some(reports.machines(filter.only == "not-ready")),
        ["ui", "log"] => {
            let only_warnings = filter.only == "warnings";
            Some(reports.log(
                &ui.log(|it| it.is_warning || !only_warnings),
                only_warnings,
                filter.skip,
            ))
        }
        ["ui", "machines", namespace, name] if snapshot.machines.get(namespace, name).is_some() => {
            // Read the Machine from the API, because the snapshot has only some of its facts.
            let machine: Machine = Api::namespaced(ui.client.clone(), namespace)
                .get(name)
                .await?;
            let configuration = snapshot.configurations.iter().find(|it| {
                it.namespace() == machine.namespace() && it.spec.machine_ref.name == name
            });
            let names = [
                Some(name.to_owned()),
                configuration.map(ResourceExt::name_any),
            ];
            let log = ui.log(|it| {
                it.namespace == namespace && names.iter().flatten().any(|name| *name == it.name)
            });
            reports.machine(&machine, configuration, &log)
        }
        ["ui", "clusters", namespace, name] => reports.cluster(
            namespace,
            name,
            &ui.log(|it| it.namespace == namespace && it.name == name),
        ),
        ["ui", "clusters", namespace, name, "plan"]
            if snapshot.clusters.get(namespace, name).is_some() =>
        {
            let observed = read::read(&ui.client, &ui.settings, namespace, name, now).await;
            let observed = observed.map_err(|error| Error::Refused(chain(&error)))?;
            observed.map(|it| Reports::plan(&plan_report::of(&it, &ui.settings.intervals, now)))
        }
        _ => None,
    };
    let View { title, body } = view.ok_or(RequestError::NotFound)?;
    let server = ui.cache.borrow().server.clone();
    // The operator cannot renew its Lease while the server cannot write.
    let absence = status.operator.iter().filter(|_| server.failure.is_none());
    let warnings = server.problems().chain(absence).chain(&status.unread);
    let body = html! { div { @for warning in warnings { p.banner { (Text(&text::sentence(warning))) } } } (body) };
    Ok(View { title, body })
}

fn segments(uri: &Uri) -> Vec<&str> {
    uri.path().trim_matches('/').split('/').collect()
}
