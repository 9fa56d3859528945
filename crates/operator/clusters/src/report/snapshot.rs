//! Reads the clusters, Machines and NixosConfigurations that the user has access to.
//!
//! A missing permission is not an error: the report lists what could not be read, and shows the
//! rest.

mod known;

use std::collections::BTreeSet;
use std::fmt::Debug;

use futures::stream::{self, Stream, StreamExt};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::core::{DeserializeGuard, NamespaceResourceScope};
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Client, Resource};
use nico_api::{
    GitSync, KubernetesCluster, Machine, MachineOperation, NixosConfiguration, log, netboot,
    operator,
};
use serde_json::{Value, json};

use nico_runtime::paging::small_pages;
use nico_runtime::server_status::ServerStatus;

pub use known::Known;
use known::WatchItem;

/// The clusters to report on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scope {
    /// The namespace, or `None` for all namespaces.
    pub namespace: Option<String>,
    /// The name of the cluster, or `None` for all clusters.
    pub cluster: Option<String>,
}

/// The objects from which a status report is built.
#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    /// The clusters in the scope.
    pub clusters: Known<KubernetesCluster>,
    /// All Machines of the scope.
    pub machines: Known<Machine>,
    /// All NixosConfigurations of the scope.
    pub configurations: Known<NixosConfiguration>,
    /// The operators' Leases in all namespaces. Optional, because few users have permission to read
    /// them.
    pub leases: Known<Lease>,
    /// The GitSyncs of the scope. Optional, because only the NICO server has them.
    pub syncs: Known<GitSync>,
    /// The MachineOperations of the scope. Optional, because older installations lack their CRD.
    pub operations: Known<MachineOperation>,
    /// The ConfigMaps of network boot. Optional, because it is off by default.
    pub netboot: Known<ConfigMap>,
    /// The Secrets with the logs of failures. Optional, because only some users may read them.
    pub logs: Known<Secret>,
    /// The problems of the NICO server. They cannot be watched, so [`Snapshot::follow`] omits them.
    pub server: ServerStatus,
}

/// A watch item for one of the kinds in a snapshot.
enum Update {
    Cluster(Box<WatchItem<KubernetesCluster>>),
    Machine(Box<WatchItem<Machine>>),
    Configuration(Box<WatchItem<NixosConfiguration>>),
    Lease(Box<WatchItem<Lease>>),
    Sync(Box<WatchItem<GitSync>>),
    Operation(Box<WatchItem<MachineOperation>>),
    Netboot(Box<WatchItem<ConfigMap>>),
    Log(Box<WatchItem<Secret>>),
}

impl Snapshot {
    /// Reads a snapshot once.
    pub async fn read(client: &Client, scope: &Scope) -> Self {
        let (clusters, machines, configurations, leases, syncs, operations, netboot, logs, server) = tokio::join!(
            read_clusters(client, scope),
            Known::read_all(api(client, scope)),
            Known::read_all(api(client, scope)),
            Known::list_matching(
                Api::all(client.clone()),
                ListParams::default().fields(&named(operator::LEASE))
            ),
            Known::read_all(api(client, scope)),
            Known::read_all(api(client, scope)),
            Known::list_matching(
                api(client, scope),
                ListParams::default().fields(&named(netboot::NAME))
            ),
            Known::list_matching(
                api(client, scope),
                ListParams::default().labels(log::FAILURES)
            ),
            ServerStatus::fetch(client),
        );
        Self {
            clusters,
            machines,
            configurations,
            leases,
            syncs,
            operations,
            netboot,
            logs,
            server,
        }
    }

    /// Returns a stream that yields a snapshot after every change. The first one is yielded once
    /// each kind has either been listed or failed to list.
    pub fn follow(client: &Client, scope: &Scope) -> impl Stream<Item = Self> + use<> {
        Self::default().complete(client, scope)
    }

    /// Like [`Snapshot::follow`], but does not watch the kinds that this snapshot has already.
    pub fn complete(self, client: &Client, scope: &Scope) -> impl Stream<Item = Self> + use<> {
        let every = watcher::Config::default();
        let clusters_config = match &scope.cluster {
            Some(name) => every.clone().fields(&named(name)),
            None => every.clone(),
        };
        let clusters = watcher(api(client, scope), clusters_config).default_backoff();
        let machines = watcher(api(client, scope), small_pages())
            .default_backoff()
            .modify(strip_unused_facts);
        let leases = watcher(
            Api::all(client.clone()),
            every.clone().fields(&named(operator::LEASE)),
        )
        .default_backoff();
        let syncs = watcher(api(client, scope), every.clone()).default_backoff();
        let operations = watcher(api(client, scope), every.clone()).default_backoff();
        let netboot = watcher(
            api(client, scope),
            every.clone().fields(&named(netboot::NAME)),
        )
        .default_backoff();
        let logs =
            watcher(api(client, scope), every.clone().labels(log::FAILURES)).default_backoff();
        let configurations = watcher(api(client, scope), every).default_backoff();
        let watches = [
            (
                self.clusters.is_read(),
                clusters.map(Box::new).map(Update::Cluster).boxed(),
            ),
            (
                self.machines.is_read(),
                machines.map(Box::new).map(Update::Machine).boxed(),
            ),
            (
                self.configurations.is_read(),
                configurations
                    .map(Box::new)
                    .map(Update::Configuration)
                    .boxed(),
            ),
            (
                self.leases.is_read(),
                leases.map(Box::new).map(Update::Lease).boxed(),
            ),
            (
                self.syncs.is_read(),
                syncs.map(Box::new).map(Update::Sync).boxed(),
            ),
            (
                self.operations.is_read(),
                operations.map(Box::new).map(Update::Operation).boxed(),
            ),
            (
                self.netboot.is_read(),
                netboot.map(Box::new).map(Update::Netboot).boxed(),
            ),
            (
                self.logs.is_read(),
                logs.map(Box::new).map(Update::Log).boxed(),
            ),
        ];
        stream::select_all(
            watches
                .into_iter()
                .filter_map(|(is_read, watch)| (!is_read).then_some(watch)),
        )
        .scan(self, |snapshot, update| {
            snapshot.apply(update);
            let complete = snapshot.is_complete().then(|| snapshot.clone());
            std::future::ready(Some(complete))
        })
        .filter_map(std::future::ready)
    }

    fn apply(&mut self, update: Update) {
        match update {
            Update::Cluster(item) => self.clusters.apply(*item),
            Update::Machine(item) => self.machines.apply(*item),
            Update::Configuration(item) => self.configurations.apply(*item),
            Update::Lease(item) => self.leases.apply(*item),
            Update::Sync(item) => self.syncs.apply(*item),
            Update::Operation(item) => self.operations.apply(*item),
            Update::Netboot(item) => self.netboot.apply(*item),
            Update::Log(item) => self.logs.apply(*item),
        }
    }

    fn is_complete(&self) -> bool {
        self.clusters.is_loaded()
            && self.machines.is_loaded()
            && self.configurations.is_loaded()
            && self.leases.is_loaded()
            && self.syncs.is_loaded()
            && self.operations.is_loaded()
            && self.netboot.is_loaded()
            && self.logs.is_loaded()
    }

    /// Returns the build log or the journal lines that belong to a message in a configuration's status.
    pub fn log(&self, configuration: &NixosConfiguration, message: &str) -> Option<&str> {
        let namespace = configuration.metadata.namespace.as_deref()?;
        log::read(
            self.logs.get(namespace, &log::secret_name(configuration))?,
            message,
        )
    }

    /// Returns each network boot service that is on, with the namespace of its machines.
    pub fn netboot_services(&self) -> impl Iterator<Item = (&str, netboot::Service)> {
        let services = self.netboot.iter().map(|it| {
            (
                it.metadata.namespace.as_deref().unwrap_or_default(),
                netboot::Service::of(it),
            )
        });
        services.filter(|it| it.1.url.is_some())
    }

    /// Returns a warning with advice if no operator is active. Returns `None` if an operator is
    /// active, or if the Leases cannot be read. A server that cannot store changes cannot renew the
    /// Lease either, and its own message names the cause.
    pub(crate) fn operator_absence(&self, now: Timestamp) -> Option<String> {
        if self.server.failure.is_some() {
            return None;
        }
        let is_known = self.leases.is_read() && self.leases.problem().is_none();
        let clusters = self.clusters.iter().map(|it| &it.metadata.namespace);
        let machines = self.machines.iter().map(|it| &it.metadata.namespace);
        let namespaces = BTreeSet::from_iter(clusters.chain(machines).flatten());
        let absence = match namespaces.is_empty() {
            true => operator::absence(self.leases.iter(), now),
            false => namespaces.iter().find_map(|namespace| {
                operator::absence(operator::responsible(self.leases.iter(), namespace), now)
            }),
        };
        let absence = absence.filter(|_| is_known)?;
        Some(format!("{absence}: {}", absence.remedy()))
    }

    /// Returns a message for each kind or object that could not be read.
    pub fn unread(&self) -> Vec<String> {
        let mut unread = self.clusters.unread("KubernetesCluster");
        unread.extend(self.machines.unread("Machine"));
        unread.extend(self.configurations.unread("NixosConfiguration"));
        unread
    }
}

/// The field selector for a name.
fn named(name: &str) -> String {
    format!("metadata.name={name}")
}

/// Strips the hardware facts that no report shows. These facts make up most of a Machine's size.
fn strip_unused_facts(guard: &mut DeserializeGuard<Machine>) {
    let Ok(machine) = &mut guard.0 else {
        return;
    };
    let disks = machine
        .fact("storage.disks")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    let shown = json!({
        "os": machine.fact("os"),
        "cpu": {"model": machine.fact("cpu.model")},
        "memory": {"mb": machine.fact("memory.mb")},
        "storage": {"disks": Vec::from_iter(disks.map(|disk| json!({"sizeBytes": disk["sizeBytes"], "serial": disk["serial"]})))},
        "system": {"serial": machine.fact("system.serial")},
    });
    if let Some(status) = &mut machine.status {
        status.nix_facter_result = None;
        status.hardware_facts = shown.as_object().cloned();
    }
}

async fn read_clusters(client: &Client, scope: &Scope) -> Known<KubernetesCluster> {
    let clusters: Api<DeserializeGuard<KubernetesCluster>> = api(client, scope);
    let Some(name) = &scope.cluster else {
        return Known::read_all(clusters).await;
    };
    // Use `get`, because many users can read one cluster but not list all of them.
    Known::read_one(clusters, name).await
}

fn api<K>(client: &Client, scope: &Scope) -> Api<DeserializeGuard<K>>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
{
    match &scope.namespace {
        Some(namespace) => Api::namespaced(client.clone(), namespace),
        None => Api::all(client.clone()),
    }
}
