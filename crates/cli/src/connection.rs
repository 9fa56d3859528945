//! Connection of the commands to the management cluster, or to any other Kubernetes API.

mod choice;
#[cfg(feature = "health")]
mod everywhere;
mod local;

use std::path::PathBuf;

use anyhow::{Context, bail, ensure};
use clap::Args;
use http::{HeaderValue, header};
use kube::api::DynamicObject;
use kube::client::ClientBuilder;
use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError};
use kube::core::NamespaceResourceScope;
use kube::{Client, Config, Resource};
use nico_api::{KubernetesCluster, Machine};
use nico_enrolment::Fleet;
use nico_enrolment::edits::{self, Editable};
use nico_http::proxy::Proxy;
use nico_runtime::events::Events;
use tower::util::MapRequestLayer;

use crate::output::Screen;
use crate::token_file::TokenFile;
use choice::{Choice, Fallback, GROUPS};
#[cfg(feature = "health")]
pub(crate) use everywhere::{Everywhere, Examined};
pub(crate) use local::moved_server;

/// The name under which an API server's audit log has the requests of this program.
const USER_AGENT: HeaderValue =
    HeaderValue::from_static(concat!("nico/", env!("CARGO_PKG_VERSION")));

/// The source of the Events that commands publish.
const REPORTER: &str = "nico-cli";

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
    /// Commands for NICO's resources use the NICO server on this host if that API does not have them.
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// Kubeconfig context to use. Defaults to the current context.
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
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

impl Connection {
    /// Whether an option was given.
    #[cfg(feature = "gitops")]
    pub(crate) fn is_named(&self) -> bool {
        self.api.is_named() || self.namespace.is_some()
    }

    /// The kubeconfigs that the options, the environment and the defaults name.
    #[cfg(feature = "server")]
    pub(crate) fn kubeconfig_files(&self) -> Vec<PathBuf> {
        let variable = std::env::var_os("KUBECONFIG").unwrap_or_default();
        let default = std::env::home_dir().map(|it| it.join(".kube/config"));
        let named = self.api.kubeconfig.clone().into_iter();
        named
            .chain(std::env::split_paths(&variable))
            .chain(default)
            .collect()
    }

    /// Opens the management cluster. Fails unless the API has NICO's resources.
    pub(crate) async fn open(&self) -> anyhow::Result<Management> {
        verified(warn_of_guess(self.choose().await?))
    }

    /// Like [`Self::open`], for commands that would do harm on the wrong management cluster.
    pub(crate) async fn open_for_changes(&self) -> anyhow::Result<Management> {
        verified(refuse_guess(self.choose().await?)?)
    }

    /// Like [`Self::open`], but accepts an API that does not respond yet. It must only be read.
    pub(crate) async fn open_to_watch(&self) -> anyhow::Result<Management> {
        let choice = warn_of_guess(self.choose().await?);
        match choice.has_resources {
            Ok(_) => verified(choice),
            Err(_) => Ok(choice.management),
        }
    }

    /// Like [`Self::open`], but prints nothing and accepts any API. It must only be read.
    pub(crate) async fn open_unverified(&self) -> anyhow::Result<Management> {
        Ok(self.choose().await?.management)
    }

    /// Like [`Self::open_for_changes`], but lets NICO's CRDs through to a new management cluster.
    pub(crate) async fn open_to_apply(
        &self,
        objects: &[DynamicObject],
    ) -> anyhow::Result<Management> {
        let choice = refuse_guess(self.choose().await?)?;
        let is_our_crd = |object: &DynamicObject| {
            let group = object.data["spec"]["group"].as_str().unwrap_or_default();
            let mut types = object.types.iter();
            types.any(|it| it.kind == "CustomResourceDefinition") && GROUPS.contains(&group)
        };
        if !objects.iter().any(is_our_crd) {
            return verified(choice);
        }
        if let Some(Fallback::OtherApi(url)) = &choice.fallback {
            bail!(
                "cannot choose where to install the CRDs: the current context is {url}, and there is a NICO server \
                 on this host; name the API with --context or --kubeconfig"
            );
        }
        choice.has_resources.map(|_| choice.management)
    }

    /// Opens the API of the kubeconfig, whether or not it is a management cluster.
    #[cfg(feature = "health")]
    pub(crate) async fn open_context(&self) -> anyhow::Result<Client> {
        client(self.api.config().await?)
    }

    /// The machines of the namespace.
    pub(crate) async fn fleet(&self) -> anyhow::Result<Fleet> {
        self.open().await?.fleet().await
    }

    /// The machines of the namespace, as [`Self::open_for_changes`] finds them.
    pub(crate) async fn fleet_for_changes(&self) -> anyhow::Result<Fleet> {
        self.open_for_changes().await?.fleet().await
    }

    async fn choose(&self) -> anyhow::Result<Choice> {
        let mut choice = Box::pin(choice::choose(&self.api)).await?;
        if let Some(namespace) = &self.namespace {
            choice.management.namespace.clone_from(namespace);
        }
        Ok(choice)
    }
}

fn verified(choice: Choice) -> anyhow::Result<Management> {
    ensure!(
        choice.has_resources?,
        "the API at {} is not a NICO management cluster, and nothing was changed; select one with --context or \
         --kubeconfig, start `nico server`, or set NICO_DATA to the server's data directory. To set up a new \
         management cluster, see docs/guide/operator.md",
        choice.management.url
    );
    Ok(choice.management)
}

fn warn_of_guess(choice: Choice) -> Choice {
    if let Some(Fallback::Guess { cause, .. }) = &choice.fallback {
        let url = &choice.management.url;
        Screen::remark(&format!(
            "warning: using the NICO server on this host at {url}; {cause}"
        ));
    }
    choice
}

fn refuse_guess(choice: Choice) -> anyhow::Result<Choice> {
    if let Some(Fallback::Guess { cause, advice }) = &choice.fallback {
        bail!("{cause}; nothing was changed; {advice}");
    }
    Ok(choice)
}

impl Management {
    /// The machines of the namespace.
    pub(crate) async fn fleet(&self) -> anyhow::Result<Fleet> {
        let fleet = Fleet::open(self.client.clone(), &self.namespace, REPORTER).await;
        fleet.with_context(|| format!("cannot use the API at {}", self.url))
    }

    /// Returns the API of a kind in the namespace.
    pub(crate) fn api<K>(&self) -> kube::Api<K>
    where
        K: Editable + Resource<Scope = NamespaceResourceScope>,
    {
        kube::Api::namespaced(self.client.clone(), &self.namespace)
    }

    /// Reads an object of the namespace.
    pub(crate) async fn get<K>(&self, name: &str) -> anyhow::Result<K>
    where
        K: Editable + Resource<Scope = NamespaceResourceScope>,
    {
        let (namespace, url) = (&self.namespace, &self.url);
        let object = format!("{} {namespace}/{name}", K::kind(&()));
        let found = match nico_api::names::is_object_name(name) {
            true => self.api().get_opt(name).await,
            false => Ok(None),
        };
        let found = found.with_context(|| format!("cannot read {object} at {url}"))?;
        found.with_context(|| format!("{object} not found at {url}"))
    }

    /// Reads a cluster of the namespace.
    pub(crate) async fn cluster(&self, name: &str) -> anyhow::Result<KubernetesCluster> {
        self.get(name).await
    }

    /// Returns the name that was given, or else that of the only cluster in the namespace.
    pub(crate) async fn named_or_only(&self, name: Option<String>) -> anyhow::Result<String> {
        if let Some(name) = name {
            return Ok(name);
        }
        let (namespace, url) = (&self.namespace, &self.url);
        let all = self
            .api::<KubernetesCluster>()
            .list(&kube::api::ListParams::default())
            .await;
        let all = all.with_context(|| format!("cannot read the clusters at {url}"))?;
        match &Vec::from_iter(all.into_iter().filter_map(|it| it.metadata.name))[..] {
            [] => anyhow::bail!("there is no cluster in the namespace {namespace} at {url}"),
            [only] => Ok(only.clone()),
            all => anyhow::bail!("name one of the clusters: {}", all.join(", ")),
        }
    }

    /// Returns the name of the cluster's machine on which NICO itself runs.
    pub(crate) async fn own_host(&self, cluster: &KubernetesCluster) -> Option<String> {
        let mut machines = self
            .api::<Machine>()
            .list(&kube::api::ListParams::default())
            .await
            .ok()?
            .into_iter();
        let own = machines.find(Machine::runs_nico)?.metadata.name;
        own.filter(|name| {
            cluster
                .status
                .iter()
                .any(|it| it.applied_machines.contains_key(name))
        })
    }

    /// Records a user's action as an Event on an object.
    pub(crate) async fn record(&self, object: &impl Editable, reason: &'static str, note: String) {
        let events = Events::new(self.client.clone(), REPORTER);
        edits::record(&events, object, reason, note).await;
    }
}

impl Api {
    /// Whether an option was given, so that the API is meant and not only found.
    pub(crate) fn is_named(&self) -> bool {
        self.kubeconfig.is_some() || self.context.is_some()
    }

    fn kubeconfig(&self) -> Result<Kubeconfig, KubeconfigError> {
        match &self.kubeconfig {
            Some(file) => Kubeconfig::read_from(file),
            None => Kubeconfig::read(),
        }
    }

    pub(crate) async fn config(&self) -> anyhow::Result<Config> {
        if !self.is_named() {
            return Config::infer().await.map_err(|error| match choice::has_context() {
                true => anyhow::Error::new(error).context("cannot use the kubeconfig"),
                false => anyhow::anyhow!(
                    "cannot find a Kubernetes API server; set KUBECONFIG, use --kubeconfig, or start `nico server`"
                ),
            });
        }
        let kubeconfig = self.kubeconfig();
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
