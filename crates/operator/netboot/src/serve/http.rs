//! Serves iPXE, its scripts and the installers over HTTP.

use std::collections::HashMap;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Router};
use bytes::Bytes;
use futures::{StreamExt, stream};
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use nico_runtime::causes::chain;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::RETRY_INTERVAL;
use crate::admission::Refusal;
use crate::control::enrol;
use crate::files::{CHUNK_SIZE, authorization};
use crate::platform::Architecture;
use crate::script::{self, Report};
use crate::state::Shared;

/// The maximum number of connections at once. Further ones wait.
const MAX_CONNECTIONS: usize = 512;

const HEADER_TIMEOUT: Duration = Duration::from_secs(10);
const CONNECTION_TIMEOUT: Duration = Duration::from_mins(30);

/// The time for which a script waits for an installer that is being unpacked.
const INSTALLER_TIMEOUT: Duration = Duration::from_secs(5);

const UNAVAILABLE: &str = "The NICO server is not ready. Its log names the cause.";

/// The two ends of a connection.
#[derive(Clone, Copy)]
struct Ends {
    server: SocketAddrV4,
    client: Ipv4Addr,
}

pub(crate) async fn run(shared: &Arc<Shared>, listener: &TcpListener) {
    let first_script =
        async |Extension(ends): Extension<Ends>| script::describe_yourself(ends.server);
    let router = Router::new()
        .route("/boot/ipxe", get(first_script))
        .route("/boot/script", get(boot_script))
        .route("/boot/{name}", get(loader))
        .route("/boot/{architecture}/{name}", get(installer))
        .with_state(shared.clone());
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        if connections.len() >= MAX_CONNECTIONS {
            connections.join_next().await;
        }
        let Ok((stream, client)) = listener.accept().await else {
            tokio::time::sleep(RETRY_INTERVAL).await;
            continue;
        };
        let (Ok(SocketAddr::V4(server)), SocketAddr::V4(client)) = (stream.local_addr(), client)
        else {
            continue;
        };
        let ends = Ends {
            server,
            client: *client.ip(),
        };
        let service =
            TowerToHyperService::new(tower::Layer::layer(&Extension(ends), router.clone()));
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(HEADER_TIMEOUT)
            .max_buf_size(CHUNK_SIZE)
            .serve_connection(TokioIo::new(stream), service);
        connections.spawn(timeout(CONNECTION_TIMEOUT, connection));
    }
}

async fn loader(
    State(shared): State<Arc<Shared>>,
    Path(name): Path<String>,
) -> Result<Response, StatusCode> {
    let file = shared.files.loader(&name).ok_or(StatusCode::NOT_FOUND)?;
    Ok(([(CONTENT_TYPE, "application/efi")], file).into_response())
}

async fn installer(
    State(shared): State<Arc<Shared>>,
    Path((architecture, name)): Path<(String, String)>,
) -> Result<Response, StatusCode> {
    let architecture = Architecture::named(&architecture).ok_or(StatusCode::NOT_FOUND)?;
    let installer = shared.files.installer(architecture).loaded();
    let installer = installer.ok_or(StatusCode::SERVICE_UNAVAILABLE)?;
    let (file, appendix) = match name.as_str() {
        "kernel" => (&installer.kernel, Bytes::new()),
        "initrd" => {
            let key = enrol::public_key(&shared).await;
            (
                &installer.initrd,
                authorization(&key.map_err(|_| StatusCode::SERVICE_UNAVAILABLE)?),
            )
        }
        _ => return Err(StatusCode::NOT_FOUND),
    };
    let length = file.length + appendix.len() as u64;
    let body = Body::from_stream(file.stream().chain(stream::iter([Ok(appendix)])));
    Ok(([(CONTENT_LENGTH, length)], body).into_response())
}

async fn boot_script(
    State(shared): State<Arc<Shared>>,
    Extension(ends): Extension<Ends>,
    Query(query): Query<HashMap<String, String>>,
) -> String {
    let Some(report) = Report::of(&query) else {
        return script::refuse("NICO has no installer for this machine.");
    };
    shared.state().traffic.asked_for_script(report.mac);
    let Ok(token) = enrol::valid_token(&shared, report.token.as_deref()).await else {
        return script::refuse(UNAVAILABLE);
    };
    let retry = |message| script::retry(ends.server, message, token.as_deref());
    let decision = shared.state().admit(report.mac, token.is_some());
    match decision {
        None => return retry(UNAVAILABLE),
        Some(Err(refusal)) => return refuse(&refusal),
        Some(Ok(())) => {}
    }
    let download = shared.files.installer(report.architecture);
    let Some(installer) = download.wait(INSTALLER_TIMEOUT).await else {
        return retry(match download.problem() {
            Some(_) => UNAVAILABLE,
            None => "The NICO server is still downloading the installer.",
        });
    };
    match enrol::enrol(&shared, &report, ends.client, token.is_some()).await {
        Ok(Ok(words)) => script::boot(
            ends.server,
            report.architecture,
            &installer.command_line,
            &words,
        ),
        Ok(Err(refusal)) => refuse(&refusal),
        Err(error) => {
            tracing::warn!(mac = %report.mac, error = chain(&error), "cannot enroll a machine that boots");
            retry(UNAVAILABLE)
        }
    }
}

fn refuse(refusal: &Refusal) -> String {
    script::refuse(match refusal {
        Refusal::Installed { .. } => {
            "NICO knows this machine as installed, so it boots from its disk."
        }
        Refusal::NotInvited => {
            "NICO does not know this machine. To add it, run: nico machines invite"
        }
        Refusal::TooManyPending => "NICO has too many pending machines. Accept or remove some.",
    })
}
