//! Connection of the commands to the management cluster.

use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use http::{HeaderValue, header};
use kube::client::ClientBuilder;
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use nico_enrolment::Fleet;
use nico_runtime::proxy::Proxy;
use tower::util::MapRequestLayer;

use crate::token_file::TokenFile;

/// The name under which an API server's audit log has the requests of this program.
const USER_AGENT: HeaderValue =
    HeaderValue::from_static(concat!("nico/", env!("CARGO_PKG_VERSION")));

#[derive(Args, Clone, Default)]
pub(crate) struct Connection {
    #[command(flatten)]
    api: Api,
    /// Namespace to use. Defaults to the namespace of the context, except for commands that cover all namespaces by
    /// default.
    #[arg(long, short, value_name = "NAME")]
    pub(crate) namespace: Option<String>,
}

/// The options that choose a Kubernetes API.
#[derive(Args, Clone, Default)]
pub(crate) struct Api {
    /// Path to the kubeconfig. Defaults to `KUBECONFIG`, then `~/.kube/config`, then the in-cluster ServiceAccount.
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// Kubeconfig context to use. Defaults to the current context.
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
}

/// For commands that look at all namespaces unless one is named.
#[cfg(feature = "health")]
#[derive(Args)]
pub(crate) struct Everywhere {
    /// Include all namespaces. This is the default.
    #[arg(long, short = 'A', conflicts_with = "namespace")]
    all_namespaces: bool,
    #[command(flatten)]
    connection: Connection,
}

/// The management cluster.
pub(crate) struct Management {
    pub(crate) client: Client,
    /// The namespace to look in.
    pub(crate) namespace: String,
    /// Where its API is.
    pub(crate) url: String,
}

/// The name of a cluster, as a person gives it.
pub(crate) fn cluster_name(text: &str) -> Result<String, String> {
    match text.split_once('/') {
        Some((namespace, name)) => Err(format!(
            "a cluster name cannot contain a slash; use --namespace {namespace} {name}"
        )),
        None if text.is_empty() => Err("the cluster name is empty".to_owned()),
        None => Ok(text.to_owned()),
    }
}

#[cfg(feature = "health")]
impl Everywhere {
    /// A client, and the namespace if one was named.
    pub(crate) async fn open(&self) -> anyhow::Result<(Client, Option<String>)> {
        let config = self.connection.api.config().await?;
        Ok((client(config)?, self.connection.namespace.clone()))
    }
}

impl Connection {
    /// Whether an option was given.
    #[cfg(feature = "gitops")]
    pub(crate) fn is_named(&self) -> bool {
        self.api.is_named() || self.namespace.is_some()
    }

    /// The management cluster, for who looks in one namespace.
    pub(crate) async fn open(&self) -> anyhow::Result<Management> {
        let config = self.api.config().await?;
        let namespace = self.namespace.clone();
        Ok(Management {
            namespace: namespace.unwrap_or(config.default_namespace.clone()),
            url: config.cluster_url.to_string(),
            client: client(config)?,
        })
    }

    /// The machines of the namespace.
    pub(crate) async fn fleet(&self) -> anyhow::Result<Fleet> {
        let Management {
            client,
            namespace,
            url,
        } = self.open().await?;
        let fleet = Fleet::open(client, &namespace, "nico-cli").await;
        fleet.with_context(|| format!("cannot use the API at {url}"))
    }
}

impl Api {
    /// Whether an option was given, so that the API is meant and not only found.
    pub(crate) fn is_named(&self) -> bool {
        self.kubeconfig.is_some() || self.context.is_some()
    }

    pub(crate) async fn config(&self) -> anyhow::Result<Config> {
        if !self.is_named() {
            return Config::infer().await.context(
                "cannot find a Kubernetes API server; set KUBECONFIG or use --kubeconfig",
            );
        }
        let kubeconfig = match &self.kubeconfig {
            Some(file) => Kubeconfig::read_from(file),
            None => Kubeconfig::read(),
        };
        let options = KubeConfigOptions {
            context: self.context.clone(),
            ..KubeConfigOptions::default()
        };
        let kubeconfig = kubeconfig.context("cannot read the kubeconfig")?;
        Config::from_custom_kubeconfig(kubeconfig, &options)
            .await
            .with_context(|| match &self.context {
                Some(context) => format!("cannot use the context {context:?}"),
                None => "cannot use the current context of the kubeconfig".to_owned(),
            })
    }
}

/// A client; through a proxy only where the kubeconfig or the environment wants one.
pub(crate) fn client(mut config: Config) -> anyhow::Result<Client> {
    let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    let of_environment = variable("HTTPS_PROXY").or_else(|| variable("https_proxy"));
    let of_environment = of_environment.and_then(|url| url.parse().ok());
    // The library asks NO_PROXY about the proxy, in the place of the server.
    if config.proxy_url.is_some()
        && config.proxy_url == of_environment
        && Proxy::on_the_way_to(&config.cluster_url, variable)?.is_none()
    {
        config.proxy_url = None;
    }
    config.headers.push((header::USER_AGENT, USER_AGENT));
    let token_file = TokenFile::take(&mut config.auth_info)?;
    let client = ClientBuilder::try_from(config).context("cannot use the kubeconfig")?;
    Ok(match token_file {
        None => client.build(),
        Some(file) => {
            let signing = MapRequestLayer::new(move |request| file.sign(request));
            client.with_layer(&signing).build()
        }
    })
}
