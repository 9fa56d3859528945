//! The web UI: server-rendered HTML, with a small script for live updates.
//!
//! - [`state`]: the cache of watched objects; [`session`]: authentication and CSRF protection
//! - [`route`]: maps a path to one of the [`views`], which are built from [`components`]
//! - [`live`]: server-sent events; [`actions`]: form handlers; [`error`]: error pages

mod actions;
mod components;
mod error;
mod live;
mod route;
mod session;
mod state;
mod views;

use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::http::header::{self, HeaderValue};
use axum::middleware::map_response;
use axum::response::{Redirect, Response};
use axum::routing::{get, post};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use kube::Client;
use sha2::{Digest, Sha256};
use tokio::task::JoinSet;

use state::WebUi;

static CONTENT_POLICY: LazyLock<String> = LazyLock::new(|| {
    let style = BASE64_STANDARD.encode(Sha256::digest(components::STYLE));
    format!(
        "default-src 'none'; script-src 'self'; style-src 'sha256-{style}'; connect-src 'self'; img-src data:; \
         form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
    )
});

/// Returns the routes of the web UI, and spawns its watches in `tasks`.
pub(crate) fn router(
    client: Client,
    settings: nico_clusters::Settings,
    tasks: &mut JoinSet<()>,
) -> Router {
    let script = async || {
        (
            [(header::CONTENT_TYPE, "text/javascript")],
            include_str!("live.js"),
        )
    };
    Router::new()
        .route("/", get(async || Redirect::to("/ui/")))
        .route("/ui/live.js", get(script))
        .route(
            "/ui/login/{token}",
            get(actions::offer_login).post(actions::log_in),
        )
        .route("/ui/logout", post(actions::log_out))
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
        .layer(map_response(add_security_headers))
        .with_state(Arc::new(WebUi::watch(client, settings, tasks)))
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
