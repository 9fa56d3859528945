//! Starts and stops the API server, together with the CRDs, the web UI and the automatic backups.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use k8s_openapi::api::rbac::v1::{ClusterRole, ClusterRoleBinding};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{Patch, PatchParams};
use kube::config::KubeConfigOptions;
use kube::runtime::conditions::is_crd_established;
use kube::runtime::wait::await_condition;
use kube::{Api, Client, Config, ResourceExt};
use nico_apiserver::Authorization;
use nico_objects::Cause;
use nico_runtime::causes::chain;
use nico_runtime::server_status::ServerStatus;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Value, json};
use tokio::sync::{Mutex, watch};
use tokio::task::JoinSet;

use crate::access::{self, Caller, Gate, Manager, VIEWERS};
use crate::automatic_backups::{self, BackupSource};
use crate::backup::sha256;
use crate::data_directory::DataDirectory;
use crate::error::Error;
use crate::kubeconfigs::SERVER;
use crate::login::{Login, Role};
use crate::moving::Stage;
use crate::sessions::Sessions;
use crate::status::{Monitor, Source};
use crate::{audit, copies, web_ui, webhook};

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
    /// The build and the flags, which administrators can read.
    pub launch: access::Launch,
}

/// A running server.
pub struct Server {
    api: nico_apiserver::Server,
    client: Client,
    access: Arc<Manager>,
    data: Arc<BackupSource>,
    tasks: JoinSet<()>,
}

impl Server {
    /// Upgrades and encrypts the data directory if necessary, starts the server, and writes the admin
    /// kubeconfig.
    ///
    /// # Errors
    /// Fails if the data directory cannot be used or the address cannot be bound.
    pub async fn start(directory: DataDirectory, options: Options) -> Result<Self, Error> {
        let monitor = Arc::new(Monitor::default());
        directory.receive(false)?;
        directory.ensure_not_moved()?;
        directory.upgrade().await?;
        monitor.warn(Source::Encryption, directory.encrypt().await?);
        let storage = Arc::new(directory.database_for_serving()?);
        let registry = watch::Sender::new(directory.registry()?);
        // A CA without a registry would count as that of an earlier release.
        if !directory.certificates().exists() {
            directory.save_registry(&registry.borrow())?;
        }
        let gate = Arc::new(Gate::new(registry.subscribe(), &monitor));
        let mut builder = nico_apiserver::Server::builder()
            .listen(options.listen)
            .storage(storage.clone())
            .authorization(Authorization::Rbac)
            .interceptor(gate.clone())
            .validation(invalid_fields)
            .deletion_refusal(nico_validation::deletion_refusal)
            .event_ttl(EVENT_TTL)
            .certificates(directory.certificates())
            .server_certificate(directory.server_certificate());
        if let Some(cipher) = directory.cipher()? {
            builder = builder.cipher(cipher);
        }
        for name in &options.names {
            builder = builder.advertise_name(name);
        }
        if let Some((certificate, key)) = options.public_certificate {
            builder = builder.public_certificate(certificate, key);
        }
        let api = builder.start().await?;
        let client = own_client(&api, &gate).await?;
        monitor.read_move(&client).await?;
        install_crds(&client).await?;
        install_view_role(&client).await?;

        let sessions = Arc::new(Sessions::new(client.clone()));
        let access = Arc::new(Manager {
            registry,
            directory: Arc::new(directory),
            sessions,
            monitor: monitor.clone(),
            issuer: Box::new(api.issuer()),
            launch: options.launch,
            url: match (options.names.first(), api.address().port()) {
                (Some(name), port) if name.contains(':') => format!("https://[{name}]:{port}"),
                (Some(name), port) => format!("https://{name}:{port}"),
                (None, _) => api.url().to_owned(),
            },
            local_url: api.url().to_owned(),
            is_saved: Mutex::new(false),
        });
        let data = Arc::new(BackupSource {
            access: access.clone(),
            storage: storage.clone(),
            client: client.clone(),
        });
        let mut tasks = JoinSet::new();
        let status = monitor.subscribe();
        let routes = web_ui::router(
            client.clone(),
            options.clusters,
            access.clone(),
            status,
            &mut tasks,
        )
        .merge(webhook::router(client.clone()))
        .merge(access::router(access.clone()))
        .merge(
            Router::new()
                .route(BACKUP_PATH, get(download))
                .with_state(data.clone()),
        );
        api.mount(&["ui", "nico", "hook"], routes);
        // The kubeconfig comes last, because scripts take it as the sign that the server is up.
        let saved = access.save(&mut *access.is_saved.lock().await).await;
        // A full disk must not stop a server that has run before. The write is retried.
        if !access.directory.kubeconfig().is_file() {
            saved?;
        }

        let (follower, own) = (monitor.clone(), client.clone());
        tasks.spawn(async move { follower.follow_move(own).await });
        let manager = access.clone();
        tasks.spawn(automatic_backups::daily(data.clone()));
        tasks.spawn(automatic_backups::after_changes(data.clone()));
        tasks.spawn(async move {
            let disk = monitor.watch_disk(manager.directory.path().to_owned(), storage.failure());
            tokio::join!(disk, manager.keep_saved());
        });
        Ok(Self {
            api,
            client,
            access,
            data,
            tasks,
        })
    }

    /// Returns the server's problems, as `nico status` and the web UI show them.
    pub fn status(&self) -> watch::Receiver<ServerStatus> {
        self.access.monitor.subscribe()
    }

    /// Adds the problems that were found at startup to [`Self::status`].
    pub fn set_startup_warnings(&self, warnings: impl IntoIterator<Item = String>) {
        self.access.monitor.warn(Source::Startup, warnings);
    }

    /// From now on, also stores the server's backup in the S3 bucket of a cluster.
    pub fn back_up_to(&mut self, namespace: &str, cluster: &str) {
        let clusters = Api::namespaced(self.client(), namespace);
        self.tasks.spawn(automatic_backups::to_bucket(
            self.data.clone(),
            clusters,
            cluster.to_owned(),
        ));
    }

    /// From now on, keeps copies of the server's backup on other nodes whenever it runs on one.
    pub fn copy_backups_to_nodes(&mut self, access: nico_ssh::Access) {
        self.tasks.spawn(copies::keep(self.data.clone(), access));
    }

    /// Waits until the server has been handed over, and returns the URL of its successor.
    pub async fn moved(&self) -> String {
        let mut stage = self.access.monitor.stage.subscribe();
        loop {
            if let Some(Stage::Left(url)) = stage.borrow_and_update().clone() {
                return url;
            }
            stage.changed().await.expect("the server owns the sender");
        }
    }

    /// Shuts down for good, because the server runs at `url` now.
    pub async fn retire(self, url: &str) -> Result<(), Error> {
        let directory = self.access.directory.clone();
        self.shutdown().await;
        directory.retire(url)
    }

    /// Creates a single-use login link with full access.
    ///
    /// # Errors
    /// Returns errors from the Kubernetes API.
    pub async fn login_link(&self) -> Result<String, Error> {
        let login = Login {
            role: Role::Admin,
            created_by: Some(SERVER.to_owned()),
            not_after: None,
        };
        Ok(self.access.sessions.link(self.url(), &login).await?)
    }

    /// Returns a client with administrator rights.
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// Returns the URL at which other hosts reach the server.
    pub fn url(&self) -> &str {
        &self.access.url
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

/// Returns the client of the server's own controllers, whose requests are not logged.
async fn own_client(api: &nico_apiserver::Server, gate: &Gate) -> Result<Client, Error> {
    let kubeconfig = access::kubeconfig(api.kubeconfig(), api.url())?;
    gate.trust(access::fingerprint(&kubeconfig).expect("the kubeconfig has a certificate"));
    let mut config =
        Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await?;
    config.proxy_url = None;
    Ok(Client::try_from(config)?)
}

fn invalid_fields(object: &Value) -> Vec<Cause> {
    let cause = |(field, problem): (String, String)| {
        let problem = problem.trim_start_matches(&format!("{field} is "));
        let message = format!("Invalid value: {}", problem.trim_start_matches("invalid: "));
        Cause::new(field, "FieldValueInvalid", message)
    };
    Vec::from_iter(
        nico_validation::invalid_fields(object)
            .into_iter()
            .map(cause),
    )
}

async fn install_crds(client: &Client) -> Result<(), Error> {
    let api: Api<CustomResourceDefinition> = Api::all(client.clone());
    for (_, definition) in nico_api::crds::all()
        .into_iter()
        .chain(nico_api::crds::server_only())
    {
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

/// Grants the kubeconfigs with the role `view` what `nico status` and `nico health` read, except Secrets.
async fn install_view_role(client: &Client) -> Result<(), Error> {
    let rules = [
        ("nio.homystack.com", vec!["*"]),
        ("nico.homystack.com", vec!["*"]),
        ("", vec!["events", "namespaces", "nodes", "persistentvolumes"]),
        ("events.k8s.io", vec!["events"]),
        ("coordination.k8s.io", vec!["leases"]),
        ("apiextensions.k8s.io", vec!["customresourcedefinitions"]),
    ]
    .map(|(group, resources)| json!({"apiGroups": [group], "resources": resources, "verbs": ["get", "list", "watch"]}));
    let (group, version) = ("rbac.authorization.k8s.io", "rbac.authorization.k8s.io/v1");
    let role = json!({"apiVersion": version, "kind": "ClusterRole", "metadata": {"name": VIEWERS}, "rules": rules});
    let binding = json!({
        "apiVersion": version, "kind": "ClusterRoleBinding", "metadata": {"name": VIEWERS},
        "roleRef": {"apiGroup": group, "kind": "ClusterRole", "name": VIEWERS},
        "subjects": [{"apiGroup": group, "kind": "Group", "name": VIEWERS}],
    });
    let apply = PatchParams::apply(SERVER).force();
    Api::<ClusterRole>::all(client.clone())
        .patch(VIEWERS, &apply, &Patch::Apply(role))
        .await?;
    Api::<ClusterRoleBinding>::all(client.clone())
        .patch(VIEWERS, &apply, &Patch::Apply(binding))
        .await?;
    Ok(())
}

async fn download(
    State(data): State<Arc<BackupSource>>,
    caller: Option<axum::Extension<Caller>>,
) -> Result<Vec<u8>, (StatusCode, String)> {
    let Some(caller) = caller.filter(|it| it.require_admin().is_ok()) else {
        let message = "downloading a backup requires a kubeconfig with the role admin";
        return Err((StatusCode::FORBIDDEN, message.to_owned()));
    };
    tracing::info!(target: audit::TARGET, user = caller.kubeconfig.name, address = %caller.address, "backup downloaded");
    // The backup of a move must be the last state, so the gate closes before it is taken.
    let backup = async {
        data.access.monitor.read_move(&data.client).await?;
        data.backup().await
    };
    (backup.await)
        .map(|backup| backup.encode_with(data.access.directory.keys()))
        .map_err(|error| (StatusCode::INTERNAL_SERVER_ERROR, chain(&error)))
}
