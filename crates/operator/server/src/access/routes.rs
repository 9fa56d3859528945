//! The server's side of the access API.

use std::path::Path;
use std::sync::Arc;

use axum::extract::{FromRequestParts, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::routing::{get, post};
use axum::{Json, Router};
use nico_runtime::server_status::{self, ServerStatus};
use nico_runtime::telemetry;

use super::caller::{Caller, Failure};
use super::manager::Manager;
use super::protocol::{
    Created, KUBECONFIGS, LAUNCH, LOGINS, Launch, NewKubeconfig, NewLink, NewRevocation,
    REVOCATIONS, Revocation,
};
use crate::kubeconfigs::Issued;

type Shared = State<Arc<Manager>>;

pub(crate) fn router(manager: Arc<Manager>) -> Router {
    Router::new()
        .route(server_status::PATH, get(status))
        .route(telemetry::LOG_PATH, get(log))
        .route(LAUNCH, get(launch))
        .route(KUBECONFIGS, get(list).post(create))
        .route(REVOCATIONS, post(revoke))
        .route(LOGINS, post(link).delete(log_out))
        .with_state(manager)
}

impl<S: Sync> FromRequestParts<S> for Caller {
    type Rejection = Failure;

    async fn from_request_parts(request: &mut Parts, _: &S) -> Result<Self, Failure> {
        request.extensions.get().cloned().ok_or_else(|| {
            let message = "this needs a kubeconfig that the NICO server has issued";
            Failure::new(StatusCode::PRECONDITION_FAILED, message)
        })
    }
}

async fn status(State(manager): Shared, _: Caller) -> Json<ServerStatus> {
    let status = manager.monitor.subscribe().borrow().clone();
    Json(ServerStatus {
        has_installer: Some(nico_process::find(Path::new("nixos-anywhere")).is_some()),
        ..status
    })
}

async fn log(caller: Caller) -> Result<String, Failure> {
    caller.require_admin().map(|()| telemetry::recent())
}

async fn launch(State(manager): Shared, caller: Caller) -> Result<Json<Launch>, Failure> {
    caller.require_admin()?;
    Ok(Json(manager.launch.clone()))
}

async fn list(State(manager): Shared, caller: Caller) -> Result<Json<Vec<Issued>>, Failure> {
    caller.require_admin()?;
    Ok(Json(manager.registry.borrow().kubeconfigs.clone()))
}

async fn create(
    State(manager): Shared,
    caller: Caller,
    Json(new): Json<NewKubeconfig>,
) -> Result<Json<Created>, Failure> {
    manager.create(&caller, &new).await.map(Json)
}

async fn revoke(
    State(manager): Shared,
    caller: Caller,
    Json(new): Json<NewRevocation>,
) -> Result<Json<Revocation>, Failure> {
    // A task, so that a client that disconnects leaves no revocation half done.
    let revocation = tokio::spawn(async move { manager.revoke(&caller, &new).await });
    revocation.await.map_err(Failure::internal)?.map(Json)
}

async fn link(
    State(manager): Shared,
    caller: Caller,
    Json(new): Json<NewLink>,
) -> Result<Json<String>, Failure> {
    manager.link(&caller, &new).await.map(Json)
}

async fn log_out(State(manager): Shared, caller: Caller) -> Result<Json<()>, Failure> {
    manager.log_out(&caller).await.map(Json)
}
