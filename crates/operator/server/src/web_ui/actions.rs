//! Handles the forms of the web UI.

use std::sync::Arc;

use axum::Form;
use axum::extract::{Path, State};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Redirect, Response};
use kube::Api;
use nico_api::names::MachineName;
use nico_api::{GitSync, KubernetesCluster, git_sync};
use nico_enrolment::edits::{self, Editable, edit};
use nico_enrolment::{Error, Fleet, kubeconfig};
use nico_runtime::events::Events;
use serde::Deserialize;

use super::components::path;
use super::error::RequestError;
use super::session::Session;
use super::state::{WebUi, is_cached};

/// The reporting controller of the Events that the web UI publishes.
const REPORTER: &str = "nico-page";

/// The fields of all forms.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Fields {
    csrf: String,
    action: String,
    name: String,
    labels: String,
    fingerprint: String,
}

pub(super) async fn on_machine(
    State(ui): State<Arc<WebUi>>,
    session: Session,
    Path((namespace, name)): Path<(String, String)>,
    Form(fields): Form<Fields>,
) -> Result<Redirect, RequestError> {
    session.authorize_change(&fields.csrf)?;
    ui.snapshot()
        .await
        .machines
        .get(&namespace, &name)
        .ok_or(RequestError::NotFound)?;
    let fleet = open_fleet(&ui, &session, &namespace).await?;
    let (api, labels) = (fleet.machines(), edits::parse_labels(&fields.labels)?);
    let back = Redirect::to(&path("machines", &namespace, &name));
    let (machine, reason, note) = match &*fields.action {
        "accept" => {
            let new = fields.name.trim().to_lowercase().parse::<MachineName>();
            let new = new.map_err(|error| Error::Refused(error.to_string()))?;
            fleet.accept(&name, Some(&new), &labels).await?;
            ui.catch_up(|cache| {
                cache
                    .machines
                    .get(&namespace, &name)
                    .is_none_or(|it| !it.is_pending())
            })
            .await;
            return Ok(Redirect::to("/ui/"));
        }
        "blink" => return Ok(fleet.blink(&name).await.map(|()| back)?),
        "label" => {
            let machine = edit(&api, &name, |it| edits::relabel(it, &labels)).await?;
            (
                machine,
                "Labelled",
                format!("changed labels: {}", fields.labels),
            )
        }
        action @ ("begin-maintenance" | "end-maintenance") => {
            let enable = action == "begin-maintenance";
            let machine = edits::set_maintenance(&api, &name, enable).await?;
            (
                machine,
                "MaintenanceChanged",
                format!("set maintenance to {enable}"),
            )
        }
        "trust" => {
            let fingerprint = fields.fingerprint.trim();
            let machine = fleet.trust(&name, fingerprint).await?;
            (
                machine,
                "HostKeyTrusted",
                format!("trusted the host key {fingerprint}"),
            )
        }
        "reconcile" => (
            edits::reconcile(&api, &name).await?,
            "ReconcileRequested",
            "requested a reconcile".to_owned(),
        ),
        _ => return Err(RequestError::NotFound),
    };
    record(&ui, &session, &machine, reason, &note).await;
    ui.catch_up(|cache| is_cached(&cache.machines, &machine))
        .await;
    Ok(back)
}

pub(super) async fn on_cluster(
    State(ui): State<Arc<WebUi>>,
    session: Session,
    Path((namespace, name)): Path<(String, String)>,
    Form(fields): Form<Fields>,
) -> Result<Response, RequestError> {
    session.authorize_change(&fields.csrf)?;
    let snapshot = ui.snapshot().await;
    snapshot
        .clusters
        .get(&namespace, &name)
        .ok_or(RequestError::NotFound)?;
    let api: Api<KubernetesCluster> = Api::namespaced(session.client(&ui), &namespace);
    let mut response = Redirect::to(&path("clusters", &namespace, &name)).into_response();
    let (cluster, reason, note) = match &*fields.action {
        "pause" => (
            edits::set_paused(&api, &name, true).await?,
            "Paused",
            "paused the cluster",
        ),
        "resume" => (
            edits::set_paused(&api, &name, false).await?,
            "Resumed",
            "resumed the cluster",
        ),
        "reconcile" => {
            let cluster = edits::reconcile(&api, &name).await?;
            let sync = git_sync::managed_by(&cluster.metadata);
            if let Some(sync) = sync.filter(|it| snapshot.syncs.get(&namespace, it).is_some()) {
                let syncs: Api<GitSync> = Api::namespaced(session.client(&ui), &namespace);
                edits::reconcile(&syncs, sync).await?;
            }
            (
                cluster,
                "ReconcileRequested",
                "requested a reconcile and a retry",
            )
        }
        "kubeconfig" => {
            let cluster = api.get(&name).await?;
            let file = format!("attachment; filename=\"{name}.kubeconfig\"");
            let headers = [
                (CONTENT_TYPE, "application/yaml"),
                (CONTENT_DISPOSITION, &*file),
            ];
            response = (headers, kubeconfig::fetch(&ui.client, &cluster).await?).into_response();
            (cluster, "KubeconfigDownloaded", "downloaded the kubeconfig")
        }
        _ => return Err(RequestError::NotFound),
    };
    record(&ui, &session, &cluster, reason, note).await;
    ui.catch_up(|cache| is_cached(&cache.clusters, &cluster))
        .await;
    Ok(response)
}

pub(super) async fn on_sync(
    State(ui): State<Arc<WebUi>>,
    session: Session,
    Path((namespace, name)): Path<(String, String)>,
    Form(fields): Form<Fields>,
) -> Result<Redirect, RequestError> {
    session.authorize_change(&fields.csrf)?;
    let syncs = ui.snapshot().await.syncs;
    syncs.get(&namespace, &name).ok_or(RequestError::NotFound)?;
    let api: Api<GitSync> = Api::namespaced(session.client(&ui), &namespace);
    edits::reconcile(&api, &name).await?;
    Ok(Redirect::to("/ui/"))
}

/// Opens the machines of a namespace for the session's user.
pub(super) async fn open_fleet(
    ui: &WebUi,
    session: &Session,
    namespace: &str,
) -> Result<Fleet, Error> {
    let fleet = Fleet::open(session.client(ui), namespace, REPORTER).await?;
    Ok(fleet.on_behalf_of(session.user()))
}

/// Publishes an Event whose note starts with the session's user.
async fn record(
    ui: &WebUi,
    session: &Session,
    object: &impl Editable,
    reason: &'static str,
    action: &str,
) {
    let events = Events::new(session.client(ui), REPORTER);
    edits::record(
        &events,
        object,
        reason,
        format!("{} {action}", session.user()),
    )
    .await;
}
