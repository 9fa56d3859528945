//! A browser tab that stays open on the web UI.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use http::header::{COOKIE, SET_COOKIE};
use http::{Request, Uri};
use http_body_util::BodyExt;
use kube::client::Body;
use nico_bench::api_server::ApiServer;
use tokio::process::Command;
use tokio::task::JoinHandle;

/// Logs in, and reads the live updates of the overview in a task, which ends when they do.
pub(crate) async fn follow_overview(nico: &Path, server: &ApiServer) -> Result<JoinHandle<()>> {
    let mut login = Command::new(nico);
    login
        .args(["server", "login", "--kubeconfig"])
        .arg(server.kubeconfig());
    let output = login.output().await?;
    ensure!(output.status.success(), "no login link: {output:?}");
    let link = Uri::try_from(output.stdout.trim_ascii())?;

    let client = server.client();
    let response = client
        .send(Request::post(link.path()).body(Body::empty())?)
        .await?;
    let cookie = response
        .headers()
        .get(SET_COOKIE)
        .context("the login failed")?;
    let request = Request::get("/ui/events?view=/ui/").header(COOKIE, cookie);
    let mut updates = client.send(request.body(Body::empty())?).await?;
    ensure!(
        updates.status().is_success(),
        "no live updates: {}",
        updates.status()
    );
    Ok(tokio::spawn(async move {
        while let Some(Ok(_)) = updates.frame().await {}
    }))
}
