//! Handles the forms of the page.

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

use super::parts::{View, path};
use super::problem::Problem;
use super::state::{Page, has_seen};
use super::visitor::{Visitor, cookie};
use crate::login::SESSION;

/// Who acted, in Events.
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

/// A button, for previews in terminals and chats fetch a link, and would use it up.
pub(super) async fn offer_login() -> Html<String> {
    let body = html! {
        p { "This browser stays logged in for 30 days." }
        form method="post" { button.primary autofocus { "Log in" } }
    };
    View::new("Welcome", body).document(None)
}

pub(super) async fn log_in(
    State(page): State<Arc<Page>>,
    Path(token): Path<String>,
) -> Result<impl IntoResponse, Problem> {
    let session = page
        .logins
        .redeem(&token)
        .await?
        .ok_or(Problem::NotLoggedIn)?;
    Ok((
        [(SET_COOKIE, cookie(&session, SESSION.as_secs()))],
        Redirect::to("/ui/"),
    ))
}

pub(super) async fn log_out(
    State(page): State<Arc<Page>>,
    visitor: Visitor,
    Form(fields): Form<Fields>,
) -> Result<impl IntoResponse, Problem> {
    visitor.check_origin(&fields.csrf)?;
    page.logins.log_out(&visitor.token).await?;
    Ok(([(SET_COOKIE, cookie("", 0))], Redirect::to("/ui/")))
}

pub(super) async fn on_machine(
    State(page): State<Arc<Page>>,
    visitor: Visitor,
    Path((namespace, name)): Path<(String, String)>,
    Form(fields): Form<Fields>,
) -> Result<Redirect, Problem> {
    visitor.check_change(&fields.csrf)?;
    page.snapshot()
        .await
        .machines
        .get(&namespace, &name)
        .ok_or(Problem::NotFound)?;
    let fleet = Fleet::open(page.client.clone(), &namespace, REPORTER).await?;
    let (api, labels) = (fleet.machines(), edits::parse_labels(&fields.labels)?);
    let back = Redirect::to(&path("machines", &namespace, &name));
    let (machine, reason, note) = match &*fields.action {
        "accept" => {
            let new = fields.name.trim().to_lowercase().parse::<MachineName>();
            let new = new.map_err(|error| Error::Refused(error.to_string()))?;
            fleet.accept(&name, Some(&new), &labels).await?;
            page.catch_up(|seen| {
                seen.machines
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
            let begins = action == "begin-maintenance";
            let machine = edit(&api, &name, |it| it.spec.maintenance = begins).await?;
            (
                machine,
                "MaintenanceChanged",
                format!("set maintenance to {begins}"),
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
            "asked for a probe".to_owned(),
        ),
        _ => return Err(Problem::NotFound),
    };
    edits::record(
        &Events::new(page.client.clone(), REPORTER),
        &machine,
        reason,
        note,
    )
    .await;
    page.catch_up(|seen| has_seen(&seen.machines, &machine))
        .await;
    Ok(back)
}

pub(super) async fn on_cluster(
    State(page): State<Arc<Page>>,
    visitor: Visitor,
    Path((namespace, name)): Path<(String, String)>,
    Form(fields): Form<Fields>,
) -> Result<Response, Problem> {
    visitor.check_change(&fields.csrf)?;
    page.snapshot()
        .await
        .clusters
        .get(&namespace, &name)
        .ok_or(Problem::NotFound)?;
    let api: Api<KubernetesCluster> = Api::namespaced(page.client.clone(), &namespace);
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
            "asked for a look and another try",
        ),
        "kubeconfig" => {
            let cluster = api.get(&name).await?;
            let file = format!("attachment; filename=\"{name}.kubeconfig\"");
            let headers = [
                (CONTENT_TYPE, "application/yaml"),
                (CONTENT_DISPOSITION, &*file),
            ];
            response = (headers, kubeconfig::fetch(&page.client, &cluster).await?).into_response();
            (cluster, "KubeconfigDownloaded", "downloaded the kubeconfig")
        }
        _ => return Err(Problem::NotFound),
    };
    edits::record(
        &Events::new(page.client.clone(), REPORTER),
        &cluster,
        reason,
        note.to_owned(),
    )
    .await;
    page.catch_up(|seen| has_seen(&seen.clusters, &cluster))
        .await;
    Ok(response)
}
