//! Logging in and out, and the audit log of the web UI's forms.

use std::net::IpAddr;
use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{FromRequest, FromRequestParts, Path, Request, State};
use axum::http::header::SET_COOKIE;
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::{Extension, Form};
use maud::html;
use serde::Deserialize;
use tracing::info;

use super::error::RequestError;
use super::layout::View;
use super::session::{Session, cookie};
use super::state::WebUi;
use crate::audit::{self, TARGET, brief};
use crate::login::{Kind, SESSION_LIFETIME};

/// The fields that all forms share.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Fields {
    csrf: String,
    action: String,
}

/// Shows a login button instead of logging in directly, because link previews in terminals and
/// chats would otherwise consume the link.
pub(super) async fn offer(
    State(ui): State<Arc<WebUi>>,
    Extension(address): Extension<IpAddr>,
    Path(token): Path<String>,
) -> Result<Html<String>, RequestError> {
    let link = ui.sessions.find(Kind::Link, &token).await?;
    link.ok_or_else(|| failed(address))?;
    let body = html! {
        p { "This browser stays logged in for up to 30 days." }
        form method="post" { button.primary autofocus { "Log in" } }
    };
    Ok(View::new("Welcome", html! { div.prose { (body) } }).document(None))
}

pub(super) async fn log_in(
    State(ui): State<Arc<WebUi>>,
    Extension(address): Extension<IpAddr>,
    Path(token): Path<String>,
) -> Result<impl IntoResponse, RequestError> {
    let session = ui.sessions.redeem(&token).await?;
    let (token, login) = session.ok_or_else(|| failed(address))?;
    info!(target: TARGET, user = login.user(&token), %address, role = login.role.as_str(), "logged in");
    Ok((
        [(SET_COOKIE, cookie(&token, SESSION_LIFETIME.as_secs()))],
        Redirect::to("/ui/"),
    ))
}

pub(super) async fn log_out(
    State(ui): State<Arc<WebUi>>,
    Extension(address): Extension<IpAddr>,
    session: Session,
    Form(fields): Form<Fields>,
) -> Result<impl IntoResponse, RequestError> {
    session.check_csrf(&fields.csrf)?;
    ui.sessions.log_out(&session.token).await;
    info!(target: TARGET, user = session.user(), %address, "logged out");
    Ok(([(SET_COOKIE, cookie("", 0))], Redirect::to("/ui/")))
}

fn failed(address: IpAddr) -> RequestError {
    let reason = "the link is unknown, used, expired or revoked";
    audit::refusal("login failed", address, reason);
    RequestError::NotLoggedIn
}

/// Logs each form that a session submits, before it is handled.
pub(super) async fn log_action(
    State(ui): State<Arc<WebUi>>,
    Extension(address): Extension<IpAddr>,
    request: Request,
    next: Next,
) -> Result<Response, Response> {
    let path = brief(request.uri().path());
    if request.method() != Method::POST || path.starts_with("/ui/login/") || path == "/ui/logout" {
        return Ok(next.run(request).await);
    }
    let (mut head, body) = request.into_parts();
    let session = Session::from_request_parts(&mut head, &ui).await;
    let session = session.map_err(IntoResponse::into_response)?;
    let body = Bytes::from_request(Request::from_parts(head.clone(), body), &()).await;
    let body = body.map_err(IntoResponse::into_response)?;
    let request = || Request::from_parts(head.clone(), body.clone().into());
    let Form(fields) = Form::<Fields>::from_request(request(), &())
        .await
        .unwrap_or_default();
    let (user, action) = (session.user(), brief(&fields.action));
    if session.authorize_change(&fields.csrf).is_ok() {
        info!(target: TARGET, user, %address, action, path, "web UI action");
    }
    let response = next.run(request()).await;
    if response.status() == StatusCode::FORBIDDEN {
        let reason = format!("{user} may not {action} at {path}");
        audit::refusal("change refused", address, &reason);
    }
    Ok(response)
}
