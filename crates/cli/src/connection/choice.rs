//! Chooses between the user's kubeconfig and the NICO server on this host.
//!
//! The kubeconfig wins if its API has NICO's resources. An API that does not respond might have them,
//! so replacing it by the local server is a guess, which destructive commands do not accept.

use std::time::Duration;

use anyhow::{Context, anyhow};
use kube::Config;
use kube::config::{Kubeconfig, KubeconfigError};

use super::local::{self, LocalServer};
use super::{Api, Management, client};

/// The API groups of NICO's resources.
pub(super) const GROUPS: [&str; 2] = ["nico.homystack.com", "nio.homystack.com"];

/// Time to wait for an API if there is no alternative to it.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Time to wait for the current context if there is also a server on this host.
const SHORT_TIMEOUT: Duration = Duration::from_secs(3);

/// The API that a command should use.
pub(super) struct Choice {
    pub(super) management: Management,
    pub(super) has_resources: anyhow::Result<bool>,
    /// Present if the API is the local server.
    pub(super) fallback: Option<Fallback>,
}

/// The reason why the local server is used in place of the current context.
pub(super) enum Fallback {
    NoContext,
    /// The API at this URL is not a management cluster.
    OtherApi(String),
    /// The current context could not be checked.
    Guess {
        cause: String,
        advice: String,
    },
}

pub(super) async fn choose(api: &Api) -> anyhow::Result<Choice> {
    let config = api.config().await;
    let local = match api.is_named() {
        true => Ok(None),
        false => LocalServer::find().await,
    };
    let (config, local) = match (config, local) {
        (Ok(config), Ok(Some(local))) if !local.is(&config) => (Ok(config), local),
        (Err(_), Ok(Some(local))) if !has_context() => {
            return fall_back(local, Fallback::NoContext).await;
        }
        (Err(error), Ok(Some(local))) => (Err(error), local),
        (Err(_), Err(unreadable)) if !has_context() => return Err(unreadable),
        (config, local) => {
            let choice = probe(config?, TIMEOUT).await?;
            return match (&choice.has_resources, local) {
                (Ok(false), Err(unreadable)) => Err(unreadable),
                _ => Ok(choice),
            };
        }
    };
    let error = match &config {
        Ok(config) => match probe(config.clone(), SHORT_TIMEOUT).await {
            Ok(choice) => match choice.has_resources {
                Ok(true) => return Ok(choice),
                Ok(false) => {
                    return fall_back(local, Fallback::OtherApi(choice.management.url)).await;
                }
                Err(error) => error,
            },
            Err(error) => error,
        },
        Err(error) => anyhow!("{error:#}"),
    };
    let advice = format!(
        "to use the NICO server on this host, add --kubeconfig {}",
        local.file.display()
    );
    let mut choice = probe(local.config, SHORT_TIMEOUT).await?;
    let is_running = choice.has_resources.is_ok();
    choice.fallback = Some(match config {
        // A data directory may be left from an experiment, and the context may only be slow.
        config if !is_running => return probe(config?, TIMEOUT).await,
        Ok(config)
            if local::cluster_behind(&choice.management.client, &config)
                .await
                .is_some() =>
        {
            Fallback::OtherApi(config.cluster_url.to_string())
        }
        config if is_variable_set() => {
            let mut choice = probe(config?, SHORT_TIMEOUT * 2).await?;
            choice.has_resources = (choice.has_resources).map_err(|it| anyhow!("{it:#}; {advice}"));
            return Ok(choice);
        }
        _ => Fallback::Guess {
            cause: format!("cannot check the current context of the kubeconfig: {error:#}"),
            advice,
        },
    });
    Ok(choice)
}

async fn fall_back(local: LocalServer, fallback: Fallback) -> anyhow::Result<Choice> {
    let mut choice = probe(local.config, TIMEOUT).await?;
    choice.has_resources = choice.has_resources.map_err(|error| {
        if local::moved_server().is_some() {
            return anyhow!("{error:#}; the server runs on that node: switch it on, or see `nico server --recover-from` if it is lost");
        }
        let directory = local.file.parent().unwrap_or(&local.file).display();
        anyhow!("{error:#}; start the NICO server in {directory} with `nico server`, or use --kubeconfig")
    });
    choice.fallback = Some(fallback);
    Ok(choice)
}

/// Whether the user has a kubeconfig that selects an API, even if it cannot be used.
pub(super) fn has_context() -> bool {
    match Kubeconfig::read() {
        Ok(kubeconfig) => kubeconfig.current_context.is_some_and(|it| !it.is_empty()),
        Err(KubeconfigError::ReadConfig(error, _)) => {
            // A mistyped `KUBECONFIG` must not send a command to the local server.
            error.kind() != std::io::ErrorKind::NotFound || is_variable_set()
        }
        Err(KubeconfigError::FindPath) => false,
        Err(_) => true,
    }
}

fn is_variable_set() -> bool {
    std::env::var_os("KUBECONFIG").is_some_and(|it| !it.is_empty())
}

/// Asks an API for its groups, which every authenticated user may read.
async fn probe(config: Config, timeout: Duration) -> anyhow::Result<Choice> {
    let management = Management {
        namespace: config.default_namespace.clone(),
        url: config.cluster_url.to_string(),
        client: client(config)?,
    };
    let groups = match tokio::time::timeout(timeout, management.client.list_api_groups()).await {
        Ok(groups) => groups.map_err(|error| anyhow!(nico_runtime::causes::chain(&error))),
        Err(_) => Err(anyhow!("no response within {} s", timeout.as_secs())),
    };
    let groups = groups.with_context(|| format!("cannot use the API at {}", management.url));
    Ok(Choice {
        has_resources: groups.map(|all| all.groups.iter().any(|it| GROUPS.contains(&&*it.name))),
        management,
        fallback: None,
    })
}
