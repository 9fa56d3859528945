//! Reads repository, machines and Nodes into one snapshot. Every node is dialled anew each time, by itself.

mod contact;
mod drift;
pub(crate) mod maintenance;
mod network;
mod selector;

use futures::future::join_all;
use nico_talos_api::{Address, Dialer, discover};
use nico_talos_plan::cluster::{Cluster, Node, NodeObject, is_same_host};
use nico_talos_plan::request::Goal;
use nico_talos_repository::{self as repository, Repository};

use crate::kubernetes::{ControlPlane, Kubernetes, nodes};
pub(crate) use contact::{Contact, without_diff};

/// A cluster that is looked at again and again.
pub struct Observer {
    pub(crate) repository: Repository,
    pub(crate) kubernetes: Kubernetes,
    dialer: Dialer,
    goal: Goal,
    /// One for each node of the repository.
    pub(crate) contacts: Vec<Contact>,
}

impl Observer {
    /// Nodes whose address the repository does not tell are asked for by name at `endpoints`.
    pub async fn new(
        repository: Repository,
        dialer: Dialer,
        endpoints: &[Address],
        kubernetes: Kubernetes,
        goal: Goal,
    ) -> Self {
        let declared = |node: &repository::Node| node.addresses.first()?.parse::<Address>().ok();
        let known = Vec::from_iter(repository.nodes.iter().filter_map(declared));
        let discovered = match known.len() == repository.nodes.len() {
            true => Vec::new(),
            false => discover(&dialer, &[endpoints, &known].concat()).await,
        };
        let contacts = repository.nodes.iter().map(|node| {
            let name = node.hostname.as_ref().unwrap_or(&node.name);
            let is_it = |it: &&nico_talos_api::Node| {
                it.name.as_ref().is_some_and(|it| is_same_host(it, name))
            };
            let found = || discovered.iter().find(is_it).map(|it| it.address.clone());
            Contact::new(declared(node).or_else(found))
        });
        Self {
            contacts: contacts.collect(),
            repository,
            kubernetes,
            dialer,
            goal,
        }
    }

    /// Takes the versions that the nodes run for those that the repository leaves out.
    ///
    /// # Errors
    /// If the configuration of a node cannot be generated for them.
    pub async fn assume_running_versions(&mut self) -> Result<(), repository::Error> {
        if !self.repository.has_unpinned_version() {
            return Ok(());
        }
        // A look for another goal could send a dry run with the default versions.
        let goal = std::mem::take(&mut self.goal);
        let cluster = self.observe().await;
        self.goal = goal;
        let talos = cluster
            .nodes
            .iter()
            .filter_map(Node::host)
            .map(|it| it.version)
            .max();
        if let Some((talos, kubernetes)) = talos.zip(cluster.kubernetes_versions().max()) {
            self.repository.assume_versions(talos, kubernetes)?;
        }
        for contact in &mut self.contacts {
            contact.reading = None;
        }
        Ok(())
    }

    /// Goes on with the repository as it is now. Machines in maintenance mode must still have the keys
    /// that were seen, so the nodes must be the same: otherwise nothing changes, and this is false.
    #[must_use]
    pub fn follow(&mut self, repository: Repository, dialer: Dialer) -> bool {
        let place = |node: &repository::Node| (node.name.clone(), node.addresses.clone());
        let known = self.repository.nodes.iter().map(place);
        let is_same = known.eq(repository.nodes.iter().map(place));
        if is_same {
            (self.repository, self.dialer) = (repository, dialer);
        }
        is_same
    }

    /// The repository.
    pub fn repository(&self) -> &Repository {
        &self.repository
    }

    /// The Kubernetes API that answered at the last look.
    pub fn api(&self) -> Option<&kube::Client> {
        self.kubernetes.client()
    }

    /// The control planes that were up at the last look.
    pub(crate) fn control_planes(&self) -> Vec<ControlPlane> {
        Vec::from_iter(self.contacts.iter().filter_map(Contact::as_control_plane))
    }

    /// Looks at everything once. What does not answer is said in the snapshot, and is no error.
    pub async fn observe(&mut self) -> Cluster {
        let (repository, dialer, goal) = (&self.repository, &self.dialer, self.goal);
        let pairs = repository.nodes.iter().zip(&mut self.contacts);
        let looks = pairs.map(|(node, contact)| contact.look(repository, node, dialer, goal));
        let machines = join_all(looks).await;
        let control_planes = self.control_planes();
        let readings = Vec::from_iter(self.contacts.iter().filter_map(|it| it.reading.as_ref()));
        let read = self.kubernetes.read(&control_planes, &readings).await;
        let (mut objects, api_error) = match read {
            Ok(objects) => (objects, None),
            Err(error) => (Vec::new(), Some(error)),
        };
        let is_reboot_ahead = goal.work().is_some() && api_error.is_none();
        let is_cordoned = |it: &NodeObject| it.note.as_ref().is_some_and(|it| it.cordoned);
        let unready_flux = match self.kubernetes.client() {
            None => api_error.is_none().then(Vec::new),
            Some(client) if is_reboot_ahead && !objects.iter().any(is_cordoned) => {
                nodes::unready_flux(client).await
            }
            Some(_) => None,
        };
        let declared = repository
            .nodes
            .iter()
            .zip(&mut self.contacts)
            .zip(machines);
        let nodes = declared.map(|((node, contact), machine)| {
            let place = objects.iter().position(|it| contact.is(node, &it.name));
            let object = place.map(|place| objects.remove(place));
            if let Some(object) = &object {
                contact.node_name = Some(object.name.clone());
            }
            Node {
                name: node.name.clone(),
                role: node.role,
                installer: node.installer.clone(),
                version: node.installer.version().unwrap_or(repository.talos),
                extensions: node.extensions.clone(),
                identifiers: identifiers(node),
                machine,
                object,
            }
        });
        Cluster {
            name: repository.name.clone(),
            talos: repository.talos,
            kubernetes: repository.kubernetes,
            nodes: nodes.collect(),
            undeclared: objects,
            api_error,
            unready_flux,
        }
    }
}

fn identifiers(node: &repository::Node) -> Vec<String> {
    let addresses = node.addresses.iter().map(|it| format!("address {it}"));
    let macs = node.macs.iter().map(|it| format!("MAC address {it}"));
    // Not the serial number of the disk: virtual machines share those.
    let mut all = Vec::from_iter(addresses.chain(macs));
    all.sort();
    all.dedup();
    all
}
