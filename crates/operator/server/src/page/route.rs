//! From a path to its view.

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

use super::parts::{Text, View};
use super::problem::Problem;
use super::state::Page;
use super::views::Reports;
use super::visitor::Visitor;

#[derive(Default, Deserialize)]
#[serde(default)]
struct Filter {
    /// `not-ready` for machines, `warnings` for the log.
    only: String,
    /// How many newer Events are left out.
    skip: usize,
}

pub(super) async fn show(
    State(page): State<Arc<Page>>,
    visitor: Visitor,
    uri: Uri,
) -> Result<Html<String>, Problem> {
    Ok(view(&page, &visitor, &uri)
        .await?
        .document(Some(visitor.logout())))
}

/// Whether each rendering asks the Git server and the cluster.
pub(super) fn is_costly(uri: &Uri) -> bool {
    matches!(segments(uri)[..], ["ui", "clusters", _, _, "plan"])
}

pub(super) async fn view(page: &Page, visitor: &Visitor, uri: &Uri) -> Result<View, Problem> {
    let Query(filter) = Query::<Filter>::try_from_uri(uri).unwrap_or_default();
    let (snapshot, now) = (page.snapshot().await, Timestamp::now());
    let status = status::report(&snapshot, now);
    let inventory = inventory::report(&snapshot, &status);
    let reports = Reports {
        snapshot: &snapshot,
        status: &status,
        inventory: &inventory,
        visitor,
        now,
    };
    let view = match segments(uri)[..] {
        ["ui"] => Some(reports.home()),
        ["ui", "machines"] => Some(reports.machines(filter.only == "not-ready")),
        ["ui", "log"] => {
            let only_warnings = filter.only == "warnings";
            Some(reports.log(
                &page.log(|it| it.is_warning || !only_warnings),
                only_warnings,
                filter.skip,
            ))
        }
        ["ui", "machines", namespace, name] if snapshot.machines.get(namespace, name).is_some() => {
            // The snapshot has only some of the facts.
            let machine: Machine = Api::namespaced(page.client.clone(), namespace)
                .get(name)
                .await?;
            let configuration = snapshot.configurations.iter().find(|it| {
                it.namespace() == machine.namespace() && it.spec.machine_ref.name == name
            });
            let names = [
                Some(name.to_owned()),
                configuration.map(ResourceExt::name_any),
            ];
            let log = page.log(|it| {
                it.namespace == namespace && names.iter().flatten().any(|name| *name == it.name)
            });
            reports.machine(&machine, configuration, &log)
        }
        ["ui", "clusters", namespace, name] => reports.cluster(
            namespace,
            name,
            &page.log(|it| it.namespace == namespace && it.name == name),
        ),
        ["ui", "clusters", namespace, name, "plan"]
            if snapshot.clusters.get(namespace, name).is_some() =>
        {
            let observed = read::read(&page.client, &page.settings, namespace, name, now).await;
            let observed = observed.map_err(|error| Error::Refused(chain(&error)))?;
            observed.map(|it| Reports::plan(&plan_report::of(&it, &page.settings.intervals, now)))
        }
        _ => None,
    };
    let View { title, body } = view.ok_or(Problem::NotFound)?;
    let warnings = status.operator.iter().chain(&status.unread);
    let body = html! { div { @for warning in warnings { p.banner { (Text(&text::sentence(warning))) } } } (body) };
    Ok(View { title, body })
}

fn segments(uri: &Uri) -> Vec<&str> {
    uri.path().trim_matches('/').split('/').collect()
}
