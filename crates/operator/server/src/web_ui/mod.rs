//! The web UI: server-rendered HTML, with a small script for live updates.
//!
//! - [`state`]: the cache of watched objects; [`login`], [`session`]: authentication and CSRF protection
//! - [`route`]: maps a path to one of the [`views`], which are built from [`layout`] and [`components`]
//! - [`revisions`], [`repository`]: what commits contain; [`branches`]: their previews; [`host`]: a machine's journal and generations
//! - [`live`]: server-sent events; [`actions`], [`accept`], [`approval`]: form handlers; [`draft`]: their fields; [`error`]: error pages
//! - [`creation`]: the first repository; [`removal`]: the removal of a machine; [`push`]: their writes to Git

mod accept;
mod actions;
mod approval;
mod branches;
mod components;
mod creation;
mod draft;
mod error;
mod host;
mod layout;
mod live;
mod login;
mod power;
mod push;
mod removal;
mod repository;
mod revisions;
mod route;
mod session;
mod state;
mod views;

use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::http::header::{self, HeaderValue};
use axum::middleware::{from_fn_with_state, map_response};
use axum::response::{Redirect, Response};
use axum::routing::{get, post};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use kube::Client;
use nico_runtime::server_status::ServerStatus;
use sha2::{Digest, Sha256};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::access::Manager;
use state::WebUi;

static CONTENT_POLICY: LazyLock<String> = LazyLock::new(|| {
    let style = BASE64_STANDARD.encode(Sha256::digest(layout::STYLE));
    format!(
        "default-src 'none'; script-src 'self'; style-src 'sha256-{style}'; connect-src 'self'; img-src 'self' data:; \
         form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
    )
});

/// Returns the routes of the web UI, and spawns its watches in `tasks`.
pub(crate) fn router(
    client: Client,
    settings: nico_clusters::Settings,
    access: Arc<Manager>,
    status: watch::Receiver<ServerStatus>,
    tasks: &mut JoinSet<()>,
) -> Router {
    let script = async || {
        (
            [(header::CONTENT_TYPE, "text/javascript")],
            include_str!("live.js"),
        )
    };
    let logo = async || ([(header::CONTENT_TYPE, "image/svg+xml")], layout::LOGO);
    let ui = Arc::new(WebUi::watch(client, settings, access, status, tasks));
    tasks.spawn(branches::run(ui.clone()));
    Router::new()
        .route("/", get(async || Redirect::to("/ui/")))
        .route("/ui/live.js", get(script))
        .route("/ui/logo.svg", get(logo))
        .route("/ui/add", get(route::show).post(actions::on_add))
        .route(
            "/ui/repository",
            get(route::show).post(actions::on_repository),
        )
        .route("/ui/access", get(route::show).post(actions::on_access))
        .route("/ui/login/{token}", get(login::offer).post(login::log_in))
        .route("/ui/logout", post(login::log_out))
        .route("/ui/accept", post(accept::submit))
        .route("/ui/syncs/{namespace}/{name}", post(actions::on_sync))
        .route("/ui/events", get(live::events))
        .route(
            "/ui/machines/{namespace}/{name}",
            get(route::show).post(actions::on_machine),
        )
        .route(
            "/ui/clusters/{namespace}/{name}",
            get(route::show).post(actions::on_cluster),
        )
        .fallback(get(route::show))
        .layer(from_fn_with_state(ui.clone(), login::log_action))
        .layer(map_response(add_security_headers))
        .with_state(ui)
}

async fn add_security_headers(mut response: Response) -> Response {
    for (name, value) in [
        (header::CONTENT_SECURITY_POLICY, CONTENT_POLICY.as_str()),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "no-referrer"),
        (header::CACHE_CONTROL, "no-store"),
    ] {
        response
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
    }
    response
}
