//! The start of a cluster: its addresses, its repository, its machines and its tasks.

use std::fs::File;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpListener;

use super::apid::Apid;
use super::certificates::{self, YEAR};
use super::kubernetes::{self, Kubernetes};
use super::model::{Configuration, Machine, Registry, Version, World};
use super::options::{Options, PLAIN_SCHEMATIC, STORAGE_SCHEMATIC};
use super::ports::{self, KUBERNETES_PORT, Ports, TALOS_PORT};
use super::repository::{self, Declaration, Declared, RepositoryError};
use super::secrets::Secrets;
use super::shared::Shared;
use crate::api::Api;

/// The time after which waiting for the cluster is given up.
pub(super) const PATIENCE: Duration = Duration::from_secs(60);

/// A cluster could not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The options describe no cluster that can be simulated.
    #[error("{0}")]
    Options(String),
    /// The loopback addresses cannot be used.
    #[error(
        "cannot listen on {address}; the nodes need addresses in 127.0.0.0/8, as on Linux, with \
         ports 50000 and 6443 free"
    )]
    Listen {
        /// The address.
        address: SocketAddr,
        /// Why.
        source: io::Error,
    },
    /// The repository cannot be written or read.
    #[error(transparent)]
    Repository(#[from] RepositoryError),
    /// A node does not take the configuration that the repository has for it.
    #[error("{node} rejects the repository's configuration: {why}")]
    Configuration {
        /// The node.
        node: String,
        /// What it says.
        why: String,
    },
    /// Keys, the API server or a thread could not be made, or the nodes did not become ready.
    #[error("cannot start the simulated cluster")]
    Parts(#[from] Box<dyn std::error::Error + Send + Sync>),
}

/// A cluster that runs.
pub(super) struct Running {
    pub shared: Arc<Shared>,
    pub declaration: Declaration,
    pub secrets: Secrets,
    /// Those of the repository at the start; none without one.
    pub configurations: Vec<Arc<Configuration>>,
    /// With connections of its own, which live in the runtime of their user.
    pub api: Api,
    pub direct_kubeconfig: String,
    _claim: TcpListener,
    _folder: Option<File>,
}

impl Running {
    pub(super) fn talosconfig(&self, role: &str) -> Result<String, certificates::Error> {
        talosconfig(&self.declaration, &self.secrets, role)
    }
}

/// As talhelper writes it: control planes as endpoints, and all nodes.
fn talosconfig(
    declaration: &Declaration,
    secrets: &Secrets,
    role: &str,
) -> Result<String, certificates::Error> {
    let authority = secrets.authority("os");
    let client = certificates::client(&authority, role, YEAR)?;
    let nodes: Vec<Ipv4Addr> = declaration.nodes.iter().map(|node| node.address).collect();
    let leading = declaration
        .nodes
        .iter()
        .filter(|node| node.is_control_plane);
    let (name, endpoints) = (repository::NAME, &nodes[..leading.count()]);
    Ok(certificates::talosconfig(
        name, &authority, &client, endpoints, &nodes,
    ))
}

/// Finds a /24 of the loopback. The listener keeps other sandboxes out of it, also while all nodes
/// are down.
fn claim_network() -> Result<(TcpListener, impl Fn(usize) -> Ipv4Addr), StartError> {
    let mut tries = 0;
    loop {
        let (second, third) = (rand::random_range(2..=254), rand::random());
        let host = move |last: usize| Ipv4Addr::new(127, second, third, last as u8);
        let listen = |port| {
            let address = SocketAddr::from((host(1), port));
            ports::listen(address).map_err(|source| StartError::Listen { address, source })
        };
        tries += 1;
        match listen(KUBERNETES_PORT).and_then(|_| listen(TALOS_PORT)) {
            Ok(listener) => return Ok((listener, host)),
            Err(error) if tries == 10 => return Err(error),
            Err(_) => {}
        }
    }
}

fn declare(options: &Options, host: &dyn Fn(usize) -> Ipv4Addr) -> Result<Declaration, String> {
    let talos = Version::of_talos(&options.version).ok_or_else(|| {
        let version = &options.version;
        format!(
            "Talos {version} is not simulated; choose one from 1.10 to 1.14, such as 1.13 or \
             1.13.4"
        )
    })?;
    let kubernetes = match &options.kubernetes {
        Some(text) => Version::parse(text).ok_or_else(|| {
            format!("{text} is not a Kubernetes version; use a version such as 1.35.2")
        })?,
        None => Version {
            minor: talos.kubernetes_minors().end() - 1,
            patch: 4,
        },
    };
    talos.supports(kubernetes)?;
    if !(1..=9).contains(&options.control_planes) || options.workers > 200 {
        return Err("a sandbox has 1 to 9 control plane nodes and at most 200 workers".to_owned());
    }
    let schematic = options.schematic.to_lowercase();
    if schematic.len() != 64 || !schematic.bytes().all(|it| it.is_ascii_hexdigit()) {
        return Err(format!(
            "{schematic} is not a schematic ID; expected 64 hexadecimal digits"
        ));
    }
    let node = |role: &str, first: usize, number: usize| Declared {
        name: format!("{role}-{number}"),
        address: host(first + number),
        is_control_plane: role == "cp",
    };
    let control_planes = (1..=options.control_planes).map(|number| node("cp", 10, number));
    let workers = (1..=options.workers).map(|number| node("worker", 20, number));
    let variant = if options.secure_boot {
        "-secureboot"
    } else {
        ""
    };
    Ok(Declaration {
        nodes: control_planes.chain(workers).collect(),
        vip: host(10),
        talos,
        kubernetes,
        installer: format!(
            "factory.talos.dev/{}-installer{variant}/{schematic}",
            options.platform
        ),
        schematic,
        patches: options.patches.clone(),
    })
}

/// Machines that have not booted yet, with empty disks.
fn world(options: &Options, declaration: &Declaration) -> Result<World, StartError> {
    let mut registry = Registry::default();
    let storage = vec!["iscsi-tools".to_owned(), "util-linux-tools".to_owned()];
    registry.schematics.extend([
        (declaration.schematic.clone(), Vec::new()),
        (PLAIN_SCHEMATIC.to_owned(), Vec::new()),
        (STORAGE_SCHEMATIC.to_owned(), storage),
    ]);
    registry.schematics.extend(options.schematics.clone());
    let image = format!("{}:{}", declaration.installer, declaration.talos.tag());
    let media = registry.installer(&image);
    let media =
        media.ok_or_else(|| StartError::Options(format!("the image {image} does not exist")))?;
    let machine = |node: &Declared| Machine {
        has_secure_boot: options.secure_boot,
        has_grub: options.grub,
        ..Machine::new(node.name.clone(), node.address, media.clone())
    };
    let machines = declaration.nodes.iter().map(machine).collect();
    Ok(World::new(
        machines,
        registry,
        options.drain_time,
        rand::random(),
    ))
}

/// Gives the lock of the folder, and the configurations that the repository has for the nodes.
fn write_repository(
    directory: &Path,
    declaration: &Declaration,
    secrets: &Secrets,
    world: &World,
) -> Result<(File, Vec<Arc<Configuration>>), StartError> {
    let mut files = declaration.files();
    let kubeconfig = kubernetes::kubeconfig(
        &secrets.authority("k8s"),
        repository::NAME,
        &declaration.endpoint(),
    )?;
    files.extend([
        (repository::SECRETS.into(), secrets.to_yaml()),
        (
            repository::TALOSCONFIG.into(),
            talosconfig(declaration, secrets, "os:admin")?,
        ),
        (repository::KUBECONFIG.into(), kubeconfig),
    ]);
    let folder = repository::write(directory, &files)?;
    let mut configurations = Vec::new();
    for (index, text) in repository::configurations(directory)?.iter().enumerate() {
        let configuration = Configuration::parse(text.as_bytes())
            .and_then(|it| world.check(index, &it).map(|()| it))
            .map_err(|why| StartError::Configuration {
                node: world.machines[index].name.clone(),
                why,
            })?;
        configurations.push(Arc::new(configuration));
    }
    Ok((folder, configurations))
}

/// Must run in the runtime that is to serve the cluster.
pub(super) async fn start(directory: &Path, options: &Options) -> Result<Running, StartError> {
    let (claim, host) = claim_network()?;
    let declaration = declare(options, &host).map_err(StartError::Options)?;
    let mut world = world(options, &declaration)?;
    let kubernetes = Arc::new(Kubernetes::start(options.repository).await?);
    let secrets = Secrets::generate()?;
    let write = || write_repository(directory, &declaration, &secrets, &world);
    let (folder, configurations) = options.repository.then(write).transpose()?.unzip();
    let configurations = configurations.unwrap_or_default();
    let maintenance = options.maintenance || !options.repository;
    match maintenance {
        true => world.run_until_still(),
        false => world.form(&configurations),
    }
    let shared = Arc::new(Shared::new(world));
    let ports = Ports {
        shared: shared.clone(),
        apid: Arc::new(Apid::new(shared.clone(), kubernetes.clone())),
        vip: declaration.vip,
        kubernetes: kubernetes.clone(),
    };
    tokio::spawn(ports.run(options.reboot_time));
    tokio::spawn(kubernetes.clone().follow(shared.clone()));
    let running = Running {
        api: Api::connect(kubernetes.direct_kubeconfig()).await?,
        shared,
        declaration,
        secrets,
        configurations,
        direct_kubeconfig: kubernetes.direct_kubeconfig().to_owned(),
        _claim: claim,
        _folder: folder,
    };
    let settled = settled(&running, &kubernetes.api, maintenance);
    let settled = tokio::time::timeout(PATIENCE, settled).await;
    settled.unwrap_or_else(|_| Err("the nodes did not become ready".into()))?;
    Ok(running)
}

async fn settled(
    running: &Running,
    api: &Api,
    maintenance: bool,
) -> Result<(), certificates::Error> {
    let (shared, count) = (&running.shared, running.declaration.nodes.len());
    shared.until(|state| state.listening.len() == count).await;
    if !maintenance {
        let is_ready = |world: &World| (0..count).all(|index| world.node_state(index).ready);
        shared.until(|state| is_ready(&state.world)).await;
        api.until_system_runs(count).await?;
    }
    Ok(())
}
