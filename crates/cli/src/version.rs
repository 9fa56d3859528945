//! `nico version`: of this program, of the API server, and of the operator.

use std::time::Duration;

use anyhow::Context;
use clap::Args;
use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::Lease;
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use nico_api::operator;
use serde::Serialize;

use crate::connection::{Connection, Management};
use crate::format::Output;

/// Version and commit, as Semantic Versioning writes build metadata.
pub(crate) const BUILD: &str = concat!(env!("CARGO_PKG_VERSION"), "+", env!("NICO_SHORT_COMMIT"));

const PATIENCE: Duration = Duration::from_secs(5);

/// Print the client, API server and operator versions.
///
/// The versions of the client and the operator include the Git commit. Exits with code 1 if the API server
/// cannot be queried.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Print only the client version, without contacting the server.
    #[arg(long)]
    client: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Default, Serialize)]
struct Versions {
    client: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    api: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    server: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    operator: Option<String>,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let mut versions = Versions {
        client: BUILD,
        ..Versions::default()
    };
    let asked = match arguments.client {
        true => Ok(Ok(())),
        false => tokio::time::timeout(PATIENCE, ask(&arguments.connection, &mut versions)).await,
    };
    arguments.output.format.print_with(&versions, |screen| {
        screen.say(&format!("Client:   {BUILD}"))?;
        if let Some(server) = &versions.server {
            let operator = versions.operator.as_deref().unwrap_or("not found");
            screen.say(&format!(
                "Server:   Kubernetes {server}\nOperator: {operator}"
            ))?;
        }
        if let Some(api) = &versions.api {
            screen.say(&format!("API:      {api}"))?;
        }
        Ok(())
    })?;
    asked.context("the API server did not respond")?
}

/// The output of `nico version -o json`, with the versions that are known.
pub(crate) async fn report(connection: &Connection) -> serde_json::Value {
    let mut versions = Versions {
        client: BUILD,
        ..Versions::default()
    };
    ask(connection, &mut versions).await.ok();
    serde_json::json!(versions)
}

async fn ask(connection: &Connection, versions: &mut Versions) -> anyhow::Result<()> {
    let Management {
        client,
        url,
        namespace,
    } = connection.open_unverified().await?;
    versions.api = Some(url.clone());
    let server = client
        .apiserver_version()
        .await
        .with_context(|| format!("cannot get the version of {url}"))?;
    versions.server = Some(server.git_version);
    let by_name = ListParams::default().fields(&format!("metadata.name={}", operator::LEASE));
    let leases = match Api::<Lease>::all(client.clone()).list(&by_name).await {
        // A user with rights in one namespace can see only an operator that runs there.
        Err(kube::Error::Api(status)) if status.code == 403 => {
            let own = Api::<Lease>::namespaced(client, &namespace);
            match own.get_opt(operator::LEASE).await {
                Ok(Some(lease)) => vec![lease],
                _ => {
                    versions.operator = Some("unknown".to_owned());
                    return Ok(());
                }
            }
        }
        leases => leases.context("cannot read the operator's Lease")?.items,
    };
    let leading = operator::responsible(&leases, &namespace)
        .into_iter()
        .find(|lease| operator::absence([*lease], Timestamp::now()).is_none());
    versions.operator = leading.map(|lease| {
        lease
            .annotations()
            .get(operator::VERSION)
            .map_or("unknown", String::as_str)
            .to_owned()
    });
    Ok(())
}
