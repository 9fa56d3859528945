//! Handles the forms of the web UI.

use std::sync::Arc;

use axum::Form;
use axum::extract::{Path, State};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE, SET_COOKIE};
use axum::response::{Html, IntoResponse, Redirect, Response};
use kube::Api;
use maud::html;
use nico_api::KubernetesCluster;
use nico_api::names::MachineName;
use nico_enrolment::edits::{self, edit};
use nico_enrolment::{Error, Fleet, kubeconfig};
use nico_runtime::events::Events;
use serde::Deserialize;

use super::components::{View, path};
use super::error::RequestError;
use super::session::{Session, cookie};
use super::state::{WebUi, is_cached};
use crate::login::SESSION_LIFETIME;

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

/// Shows a login button instead of logging in directly, because link previews in terminals and
/// chats would otherwise consume the link.
pub(super) async fn offer_login() -> Html<String> {
    let body = html! {
        p { "This browser stays logged in for 30 days." }
        form method="post" { button.primary autofocus { "Log in" } }
    };
    View::new("Welcome", body).document(None)
}

pub(super) async fn log_in(
    State(ui): State<Arc<WebUi>>,
    Path(token): Path<String>,
) -> Result<impl IntoResponse, RequestError> {
    let session = ui
        .logins
        .redeem(&token)
        .await?
        .ok_or(RequestError::NotLoggedIn)?;
    Ok((
        [(SET_COOKIE, cookie(&session, SESSION_LIFETIME.as_secs()))],
        Redirect::to("/ui/"),
    ))
}

pub(super) async fn log_out(
    State(ui): State<Arc<WebUi>>,
    session: Session,
    Form(fields): Form<Fields>,
) -> Result<impl IntoResponse, RequestError> {
    session.check_csrf(&fields.csrf)?;
    ui.logins.log_out(&session.token).await?;
    Ok(([(SET_COOKIE, cookie("", 0))], Redirect::to("/ui/")))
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
    let fleet = Fleet::open(ui.client.clone(), &namespace, REPORTER).await?;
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
            let machine = edit(&api, &name, |it| it.spec.maintenance = enable).await?;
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
    edits::record(
        &Events::new(ui.client.clone(), REPORTER),
        &machine,
        reason,
        note,
    )
    .await;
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
    ui.snapshot()
        .await
        .clusters
        .get(&namespace, &name)
        .ok_or(RequestError::NotFound)?;
    let api: Api<KubernetesCluster> = Api::namespaced(ui.client.clone(), &namespace);
    let mut response = Redirect::to(&path("clusters", &namespace, &name)).into_response();
    let (cluster, reason, note) = match &*fields.action {
        "pause" => (
            edit(&api, &name, |it| it.spec.paused = true).await?,
            "Paused",
            "paused the cluster",
        ),
        "resume" => (
            edit(&api, &name, |it| it.spec.paused = false).await?,
            "Resumed",
            "resumed the cluster",
        ),
        "reconcile" => (
            edits::reconcile(&api, &name).await?,
            "ReconcileRequested",
            "requested a reconcile and a retry",
        ),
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
    edits::record(
        &Events::new(ui.client.clone(), REPORTER),
        &cluster,
        reason,
        note.to_owned(),
    )
    .await;
    ui.catch_up(|cache| is_cached(&cache.clusters, &cluster))
        .await;
    Ok(response)
}
