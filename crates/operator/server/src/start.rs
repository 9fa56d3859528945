//! Starts and stops the API server, together with the CRDs, the web UI and the daily backups.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Extension, Router};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{Patch, PatchParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::runtime::conditions::is_crd_established;
use kube::runtime::wait::await_condition;
use kube::{Api, Client, Config, ResourceExt};
use nico_apiserver::storage::Durable;
use nico_apiserver::{Administrator, Authorization, OWN_NAME};
use nico_runtime::causes::chain;
use nico_runtime::files::write_private;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use tokio::task::JoinSet;

use crate::backup::sha256;
use crate::data_directory::DataDirectory;
use crate::error::Error;
use crate::web_ui;

/// The URL path from which an administrator downloads a backup of a running server.
pub const BACKUP_PATH: &str = "/nico/backup";

const EVENT_TTL: Duration = Duration::from_hours(7 * 24);

/// The configuration of a server.
pub struct Options {
    /// Address and port of the API and the web UI.
    pub listen: SocketAddr,
    /// DNS names and IP addresses of this host. The first is used in links and in the kubeconfig.
    pub names: Vec<String>,
    /// A publicly trusted certificate chain and its key, in PEM format.
    pub public_certificate: Option<(String, String)>,
    /// Settings of the cluster controller, which the web UI uses to compute plans.
    pub clusters: nico_clusters::Settings,
}

/// A running server.
pub struct Server {
    api: nico_apiserver::Server,
    client: Client,
    url: String,
    tasks: JoinSet<()>,
}

/// The sources from which backups are created.
struct BackupSource {
    directory: DataDirectory,
    storage: Arc<Durable>,
}

impl Server {
    /// Upgrades the data directory if necessary, starts the server, and writes the admin
    /// kubeconfig.
    ///
    /// # Errors
    /// Fails if the data directory cannot be used or the address cannot be bound.
    pub async fn start(directory: DataDirectory, options: Options) -> Result<Self, Error> {
        let storage = Arc::new(directory.upgrade().await?);
        let mut builder = nico_apiserver::Server::builder()
            .listen(options.listen)
            .storage(storage.clone())
            .authorization(Authorization::Rbac)
            .event_ttl(EVENT_TTL)
            .certificates(directory.certificates())
            .server_certificate(directory.certificates().join("server.pem"));
        for name in &options.names {
            builder = builder.advertise_name(name);
        }
        if let Some((certificate, key)) = options.public_certificate {
            builder = builder.public_certificate(certificate, key);
        }
        let api = builder.start().await?;
        let client = client(&api).await?;
        install_crds(&client).await?;

        let file = directory.kubeconfig();
        let data = Arc::new(BackupSource { directory, storage });
        let mut tasks = JoinSet::new();
        tasks.spawn(back_up_daily(data.clone()));
        let web_ui = web_ui::router(client.clone(), options.clusters, &mut tasks);
        let backups = Router::new()
            .route(BACKUP_PATH, get(download))
            .with_state(data);
        api.mount(&["ui", "nico"], web_ui.merge(backups));

        let url = match (options.names.first(), api.address().port()) {
            (Some(name), port) if name.contains(':') => format!("https://[{name}]:{port}"),
            (Some(name), port) => format!("https://{name}:{port}"),
            (None, _) => api.url().to_owned(),
        };
        let text = serde_saphyr::to_string(&kubeconfig(&api, &url)?)
            .expect("a kubeconfig is serializable");
        write_private(&file, text.as_bytes()).map_err(Error::file(&file))?;
        Ok(Self {
            api,
            client,
            url,
            tasks,
        })
    }

    /// Returns a client with administrator rights.
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// Returns the URL at which other hosts reach the server.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns the SHA-256 fingerprint of the server's own certificate, as browsers show it.
    pub fn fingerprint(&self) -> String {
        let certificate = CertificateDer::from_pem_slice(self.api.certificate().as_bytes());
        sha256(&certificate.expect("the running server has a valid certificate"))
    }

    /// Closes all connections and unlocks the data directory.
    pub async fn shutdown(mut self) {
        self.tasks.shutdown().await;
        self.api.shutdown().await;
    }
}

fn kubeconfig(api: &nico_apiserver::Server, url: &str) -> Result<Kubeconfig, Error> {
    let mut kubeconfig = Kubeconfig::from_yaml(api.kubeconfig())?;
    for cluster in kubeconfig
        .clusters
        .iter_mut()
        .flat_map(|named| &mut named.cluster)
    {
        cluster.server = Some(url.to_owned());
        cluster.tls_server_name = Some(OWN_NAME.to_owned());
    }
    Ok(kubeconfig)
}

async fn client(api: &nico_apiserver::Server) -> Result<Client, Error> {
    let mut config =
        Config::from_custom_kubeconfig(kubeconfig(api, api.url())?, &KubeConfigOptions::default())
            .await?;
    config.proxy_url = None;
    Ok(Client::try_from(config)?)
}

async fn install_crds(client: &Client) -> Result<(), Error> {
    let api: Api<CustomResourceDefinition> = Api::all(client.clone());
    for (_, definition) in nico_api::crds::all() {
        let name = definition.name_any();
        api.patch(
            &name,
            &PatchParams::apply("nico-server").force(),
            &Patch::Apply(definition),
        )
        .await?;
        if let Err(error) = await_condition(api.clone(), &name, is_crd_established()).await {
            tracing::warn!(
                name,
                error = chain(&error),
                "cannot determine whether the CRD is established"
            );
        }
    }
    Ok(())
}

/// Writes one backup per day. Checks hourly, because a laptop can be asleep at any fixed time.
async fn back_up_daily(data: Arc<BackupSource>) {
    loop {
        let backup = data.directory.backup_of(&*data.storage).await;
        let data = data.clone();
        let written = tokio::task::spawn_blocking(move || {
            let backup = backup?;
            data.directory.save_backup(
                "daily-",
                &backup.created().strftime("%F").to_string(),
                &backup,
            )
        });
        if let Ok(Err(error)) = written.await {
            tracing::warn!(
                error = chain(&error),
                "cannot write the daily backup; retrying in an hour"
            );
        }
        tokio::time::sleep(Duration::from_hours(1)).await;
    }
}

async fn download(
    State(data): State<Arc<BackupSource>>,
    administrator: Option<Extension<Administrator>>,
) -> Result<Vec<u8>, (StatusCode, String)> {
    if administrator.is_none() {
        return Err((
            StatusCode::FORBIDDEN,
            "downloading a backup requires the server's admin.kubeconfig".to_owned(),
        ));
    }
    let backup = data.directory.backup_of(&*data.storage).await;
    backup
        .map(|backup| backup.encode())
        .map_err(|error| (StatusCode::INTERNAL_SERVER_ERROR, chain(&error)))
}
