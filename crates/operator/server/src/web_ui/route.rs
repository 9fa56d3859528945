//! Maps a URL path to its view.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::Uri;
use axum::response::{Html as Page, IntoResponse, Response};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use maud::{Html, html};
use nico_api::names::CommitId;
use nico_api::{EtcdBackup, Machine, log};
use nico_clusters::report::{backups, plan_report, read, text};
use nico_enrolment::Error;
use nico_runtime::causes::chain;
use nico_terminal::text::count;
use nico_terminal::tree::Tone;

use super::components::{notice, prose};
use super::draft::Draft;
use super::error::RequestError;
use super::host::{Connection, Host};
use super::layout::View;
use super::repository;
use super::session::Session;
use super::state::WebUi;
use super::views::{Observation, Reports};
use super::{actions, creation, removal, revisions};

/// When a live view is rendered again.
pub(super) enum Refresh {
    OnChange,
    /// For a view that queries a kind without a watch, a host, the Git server or the workload cluster.
    Every(Duration),
    Never,
}

pub(super) fn refresh(path: &str) -> Refresh {
    match segments(path)[..] {
        ["ui", "machines", _, _, "journal"]
        | ["ui", "clusters", _, _, "backups"]
        | ["ui", "repository"] => Refresh::Every(Duration::from_secs(2)),
        ["ui", "machines", _, _, "generations" | "build"] | ["ui", "clusters", _, _, "plan"] => {
            Refresh::Every(Duration::from_secs(15))
        }
        // A confirmation must not change while the user reads it.
        [
            "ui",
            _,
            _,
            _,
            "approve" | "diff" | "rollback" | "end-rollback" | "remove" | "reboot" | "power-off"
            | "power-cycle",
        ]
        | ["ui", "access", _] => Refresh::Never,
        _ => Refresh::OnChange,
    }
}

pub(super) async fn show(
    State(ui): State<Arc<WebUi>>,
    session: Session,
    uri: Uri,
) -> Result<Page<String>, RequestError> {
    let draft = Draft::parse(uri.query().unwrap_or_default());
    let view = view(
        &ui,
        &session,
        uri.path(),
        &draft,
        &mut Connection::default(),
    )
    .await?;
    Ok(match refresh(uri.path()) {
        Refresh::Never => view.document(Some(&session)),
        _ => view.live_document(&session),
    })
}

/// Answers a form that failed with the view at `path`, which shows the error and keeps the input.
pub(super) async fn show_again(
    ui: &Arc<WebUi>,
    session: &Session,
    path: &str,
    draft: &Draft,
    error: RequestError,
) -> Response {
    let view = view(ui, session, path, draft, &mut Connection::default()).await;
    let (Ok(mut view), RequestError::Failed(_)) = (view, &error) else {
        return error.into_response();
    };
    let (status, title, body) = error.describe();
    view.notices = html! { div role="alert" { (notice(Tone::Bad, title, &body)) } (view.notices) };
    (status, view.document(Some(session))).into_response()
}

pub(super) async fn view(
    ui: &Arc<WebUi>,
    session: &Session,
    path: &str,
    draft: &Draft,
    connection: &mut Connection,
) -> Result<View, RequestError> {
    let observation = Observation::of(ui.snapshot().await, session, Timestamp::now());
    let revisions = ui.revisions.borrow().clone();
    let reports = Reports::new(&observation, &revisions, &ui.settings, session, draft);
    let segments = segments(path);
    if matches!(segments[..], ["ui"] | ["ui", "clusters"]) {
        for cluster in observation.snapshot.clusters.iter() {
            revisions::request_commits(ui, cluster);
        }
    }
    let view = match segments[..] {
        ["ui"] => Some(reports.overview()),
        ["ui", "clusters"] => Some(reports.clusters()),
        ["ui", "machines"] => Some(reports.machines()),
        ["ui", "add"] => session.require_admin().map(|()| Some(reports.add()))?,
        ["ui", "repository"] => {
            session.require_admin()?;
            let state = ui.creation.borrow().clone();
            let is_possible = creation::is_possible(&observation.snapshot);
            Some(reports.creation(is_possible.then_some(&state)))
        }
        ["ui", "log"] => {
            let only_warnings = draft.field("only") == "warnings";
            Some(reports.log(&ui.log(|it| it.is_warning || !only_warnings)))
        }
        ["ui", "access", ref rest @ ..] => {
            session.require_admin()?;
            let kubeconfigs = ui.access.registry.borrow().kubeconfigs.clone();
            match rest {
                [] => Some(reports.access(&ui.sessions.list().await?, &kubeconfigs)),
                ["revoke"] => reports.confirm_revocation(&kubeconfigs),
                ["end"] => reports.confirm_end(&ui.sessions.list().await?),
                _ => None,
            }
        }
        ["ui", "machines", namespace, name, ref rest @ ..] => {
            let host = Host {
                ui,
                session,
                namespace,
                name,
                connection,
            };
            machine(&reports, host, rest).await?
        }
        ["ui", "clusters", namespace, name, ref rest @ ..] => {
            cluster(ui, &reports, namespace, name, rest).await?
        }
        _ => None,
    };
    let mut view = view.ok_or(RequestError::NotFound)?;
    let server = ui.cache.borrow().server.clone();
    // The operator cannot renew its Lease while the server cannot write.
    let absence = observation
        .status
        .operator
        .iter()
        .filter(|_| server.failure.is_none());
    let problems = server
        .failure
        .iter()
        .chain(absence)
        .chain(&observation.status.unread);
    view.notices = html! { @for problem in problems { (notice(Tone::Plain, &text::sentence(problem), &html! {})) } };
    if segments == ["ui"] {
        view.body = html! { (view.body) div.stack { (server_warnings(&server.warnings)) } };
    }
    Ok(view)
}

/// Renders the problems that do not stop the server, folded away.
fn server_warnings(warnings: &[String]) -> Html {
    html! {
        @if !warnings.is_empty() {
            details.card.warnings {
                summary.top { "The server has " (count(warnings.len(), "warning")) }
                ul.rows { @for warning in warnings { li { (prose(&text::sentence(warning))) } } }
            }
        }
    }
}

async fn machine(
    reports: &Reports<'_>,
    mut host: Host<'_>,
    rest: &[&str],
) -> Result<Option<View>, RequestError> {
    let Host {
        ui,
        session,
        namespace,
        name,
        ..
    } = host;
    let Some(entry) = reports.entry(namespace, name) else {
        return Ok(None);
    };
    if !rest.is_empty() {
        session.require_admin()?;
    }
    Ok(match rest {
        [] => {
            // Read the Machine from the API, because the snapshot has only some of its facts.
            let machine: Machine = Api::namespaced(ui.client.clone(), namespace)
                .get(name)
                .await?;
            let configuration = reports
                .configuration(namespace, name)
                .map(ResourceExt::name_any);
            let is_about_it =
                |object: &str| object == name || Some(object) == configuration.as_deref();
            let log = ui.log(|it| it.namespace == namespace && is_about_it(&it.name));
            Some(reports.machine(entry, &machine, &log))
        }
        ["journal"] => {
            Some(reports.journal(entry, &host.journal(reports.draft.field("unit")).await))
        }
        ["generations"] => Some(reports.generations(entry, &host.generations().await)),
        ["build"] => {
            let secrets: Api<Secret> = Api::namespaced(ui.client.clone(), namespace);
            let secret = match reports.configuration(namespace, name) {
                Some(it) => secrets.get_opt(&log::build_secret_name(it)).await?,
                None => None,
            };
            Some(reports.build_log(entry, secret.as_ref().and_then(log::read_build)))
        }
        ["power-off"] => Some(reports.confirm_power(entry, "power-off", "Switch off")),
        ["power-cycle"] => Some(reports.confirm_power(entry, "power-cycle", "Power-cycle")),
        ["reboot"] => Some(reports.confirm_reboot(entry)),
        ["remove"] => {
            Some(reports.confirm_removal(entry, &removal::plan(ui, session, namespace, name).await))
        }
        _ => None,
    })
}

async fn cluster(
    ui: &Arc<WebUi>,
    reports: &Reports<'_>,
    namespace: &str,
    name: &str,
    rest: &[&str],
) -> Result<Option<View>, RequestError> {
    let Some(cluster) = reports.cluster(namespace, name) else {
        return Ok(None);
    };
    revisions::request_commits(ui, cluster.object);
    if matches!(rest, ["approve" | "diff" | "rollback" | "end-rollback"]) {
        reports.session.require_admin()?;
    }
    Ok(match rest {
        [] => {
            if cluster.awaits_comparison() {
                // Another cluster may have its turn. The next update of the view tries again.
                revisions::compare(ui, cluster.object).ok();
            }
            Some(cluster.rollout())
        }
        ["history"] => Some(cluster.history()),
        ["previews", commit] => Some(cluster.preview(commit)),
        ["backups"] => {
            let api: Api<EtcdBackup> = Api::namespaced(ui.client.clone(), namespace);
            let mut all = api.list(&ListParams::default()).await?.items;
            all.retain(|it| it.spec.cluster_ref.name == name);
            backups::sort(&mut all);
            Some(cluster.backups(&all))
        }
        ["events"] => {
            Some(cluster.events(&ui.log(|it| it.namespace == namespace && it.name == name)))
        }
        ["plan"] => {
            let observed = read::read(&ui.client, &ui.settings, namespace, name, reports.now).await;
            let observed = observed.map_err(|error| Error::Refused(chain(&error)))?;
            observed
                .map(|it| cluster.plan(&plan_report::of(&it, &ui.settings.intervals, reports.now)))
        }
        ["diff"] => {
            let deployed = |field: &str| {
                let mut commits = cluster
                    .entries()
                    .iter()
                    .flat_map(|it| [it.name(), &it.commit]);
                commits
                    .find(|it| *it == reports.draft.field(field))?
                    .parse::<CommitId>()
                    .ok()
            };
            let (from, to) = deployed("from")
                .zip(deployed("to"))
                .ok_or(RequestError::NotFound)?;
            let commits = [from.clone(), to.clone()];
            let repository =
                repository::fetch(&ui.client, &ui.settings, cluster.object, &commits).await?;
            Some(cluster.diff(&repository.diff(&from, &to).await?))
        }
        ["rollback"] => Some(
            cluster.confirm_rollback(&actions::propose_rollback(cluster.object, reports.draft)),
        ),
        ["approve"] => Some(cluster.confirm_approval()),
        ["end-rollback"] => cluster.confirm_cancellation(),
        _ => None,
    })
}

fn segments(path: &str) -> Vec<&str> {
    path.trim_matches('/').split('/').collect()
}
