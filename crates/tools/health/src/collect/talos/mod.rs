//! Asks Talos' own API, if the talosconfig is that of the cluster. Nothing is ever written.
//!
//! [`machine`] reads one machine.

mod machine;

use std::time::Duration;

use futures::stream::{self, StreamExt};
use nico_talos_api::resources::MachineType;
use nico_talos_api::{Address, Context, Dialer, Dialled, TalosconfigError, discover};

use crate::facts::deep::Unread;
use crate::facts::meta::condition;
use crate::facts::node::Node;
use crate::facts::talos::{Machine, Reach, Role, TalosFacts};
use crate::issue::Layer;
use crate::world::{Outcome, World};

/// How many machines are asked at once.
const AT_ONCE: usize = 32;
/// The longest wait for a connection, and for an answer: etcd without quorum gives none.
const PATIENCE: (Duration, Duration) = (Duration::from_secs(3), Duration::from_secs(5));

/// A context of a talosconfig, and how it was come by.
#[derive(Debug)]
pub enum Talosconfig {
    /// Somebody named it. It is used even if the Kubernetes API does not answer.
    Named(Context),
    /// It is talosctl's default, which may be that of any cluster. It is used only if one of its
    /// addresses is that of a Node that runs Talos.
    Found(Result<Context, TalosconfigError>),
}

/// A machine that was dialled.
type Dial = nico_talos_api::Node;

/// Asks the machines of the cluster whose Nodes are in `world`, for [`World::talos`]; none if Talos
/// has no part in these layers, or a talosconfig that was only found is that of another cluster.
pub async fn collect(
    talosconfig: &Talosconfig,
    world: &World,
    layers: &[Layer],
    timeout: Duration,
) -> Option<TalosFacts> {
    let mut facts = ask(talosconfig, world, layers, timeout).await?;
    facts.is_unasked = matches!(talosconfig, Talosconfig::Found(_));
    Some(facts)
}

async fn ask(
    talosconfig: &Talosconfig,
    world: &World,
    layers: &[Layer],
    timeout: Duration,
) -> Option<TalosFacts> {
    // Talos explains the issues of other layers through Nodes.
    if world.nodes.outcome == Outcome::NotAsked && !layers.contains(&Layer::Talos) {
        return None;
    }
    let nodes: Vec<&Node> = world.nodes.iter().filter(|one| runs_talos(one)).collect();
    let is_here = |addresses: &[Address]| addresses.iter().any(|at| node_at(&nodes, at).is_some());
    let context = match talosconfig {
        Talosconfig::Named(context) => context,
        Talosconfig::Found(Ok(context)) if is_here(&context.addresses()) => context,
        Talosconfig::Found(Err(error)) if !nodes.is_empty() => {
            let why = match error {
                TalosconfigError::Missing | TalosconfigError::Empty { .. } => return None,
                TalosconfigError::Read { source, .. } => format!("{error}: {source}"),
                TalosconfigError::Unusable { addresses, .. } => {
                    (addresses.is_empty() || is_here(addresses)).then(|| error.to_string())?
                }
            };
            return Some(nothing_read(why));
        }
        Talosconfig::Found(_) => return None,
    };
    let (connect, call) = (PATIENCE.0.min(timeout), PATIENCE.1.min(timeout));
    let dialer = context.dialer().with_timeouts(connect, call);
    let mut dials = discover(&dialer, &context.addresses()).await;
    if !is_another_cluster(&dials, world) {
        add_nodes(&dialer, &mut dials, &nodes).await;
    }
    if is_another_cluster(&dials, world) {
        let why = format!("the context {:?} belongs to another cluster", context.name);
        return matches!(talosconfig, Talosconfig::Named(_)).then(|| nothing_read(why));
    }
    if dials.iter().all(|dial| dial.dialled.client().is_none()) {
        return Some(nothing_read(match dials.first() {
            Some(first) => format!("no endpoint can be queried; {}", unasked(first)),
            None => format!("the context {:?} has no endpoints", context.name),
        }));
    }
    Some(read(context, dials, world).await)
}

async fn read(context: &Context, dials: Vec<Dial>, world: &World) -> TalosFacts {
    let is_admin = context.credentials.is_admin();
    let mut facts = TalosFacts::default();
    let mut asked = Vec::new();
    for (place, dial) in dials.into_iter().enumerate() {
        let machine = judge(&dial, place, world);
        if machine.reach == Reach::Hidden {
            let what = machine.reference().to_string();
            facts.unread.push(unread(what, unasked(&dial)));
        }
        asked.push(async move {
            match dial.dialled {
                Dialled::Ours(client) => machine::read(&client, machine, is_admin).await,
                _ => (machine, None),
            }
        });
    }
    let answers: Vec<_> = stream::iter(asked).buffered(AT_ONCE).collect().await;
    for (machine, failure) in answers {
        let what = format!("some details of {}", machine.reference());
        facts.unread.extend(failure.map(|why| unread(what, why)));
        facts.machines.push(machine);
    }
    if !is_admin {
        let roles = context.credentials.roles().join(", ");
        let why =
            format!("reading them requires the role os:admin, but the talosconfig has {roles}");
        facts.unread.push(unread("staged changes".to_owned(), why));
    }
    facts
}

/// Names the machines that only a Node knows, and dials the Nodes that Talos has not named.
async fn add_nodes(dialer: &Dialer, dials: &mut Vec<Dial>, nodes: &[&Node]) {
    for dial in dials.iter_mut().filter(|dial| dial.name.is_none()) {
        if let Some(node) = node_at(nodes, &dial.address) {
            dial.name = Some(node.metadata.name.clone());
            dial.machine_type = machine_type(node);
        }
    }
    let mut more = Vec::new();
    for node in nodes {
        let name = Some(node.metadata.name.clone());
        // A Node that was left behind when its machine got another name has that machine's address.
        let is_dialled =
            |dial: &Dial| dial.name == name || node_at(&[node], &dial.address).is_some();
        let mut addresses = node.status.addresses.iter();
        let address = addresses.find(|address| address.kind == "InternalIP");
        if let Some(Ok(address)) = address.map(|one| one.address.parse::<Address>())
            && !dials.iter().any(is_dialled)
        {
            more.push(async move {
                Dial {
                    dialled: dialer.dial(&address).await,
                    machine_type: machine_type(node),
                    name,
                    address,
                }
            });
        }
    }
    let more: Vec<Dial> = stream::iter(more).buffered(AT_ONCE).collect().await;
    dials.extend(more);
    // The talosconfig may have two addresses of a Node.
    dials.sort_by_key(|dial| (dial.name.clone(), dial.dialled.client().is_none()));
    dials.dedup_by(|one, other| one.name.is_some() && one.name == other.name);
}

/// Private addresses repeat, and clusters are made anew at their old ones. It is another cluster if
/// no machine that accepts the credentials is a Node, or if all that are configured refuse them.
fn is_another_cluster(dials: &[Dial], world: &World) -> bool {
    let is_ours = |dial: &&Dial| matches!(dial.dialled, Dialled::Ours(_));
    let ours: Vec<&Dial> = dials.iter().filter(is_ours).collect();
    if ours.is_empty() {
        let is_foreign = |dial: &Dial| matches!(dial.dialled, Dialled::Foreign { .. });
        return dials.iter().any(is_foreign);
    }
    let names: Vec<&String> = ours.iter().filter_map(|dial| dial.name.as_ref()).collect();
    let is_named = |node: &Node| names.contains(&&node.metadata.name);
    !names.is_empty() && !world.nodes.items.is_empty() && !world.nodes.iter().any(is_named)
}

/// A machine as far as dialling it tells.
fn judge(dial: &Dial, place: usize, world: &World) -> Machine {
    let mut nodes = world.nodes.iter();
    let node = nodes.find(|node| dial.name.as_ref() == Some(&node.metadata.name));
    let ready = node.and_then(|node| condition(&node.status.conditions, "Ready"));
    // The last words of a kubelet stay until its silence is noticed.
    let is_alive = ready
        .is_some_and(|ready| ready.status != "Unknown" && !ready.words().contains("shutting down"));
    // Names of objects are never redacted, so an address cannot be one.
    let name = dial.name.clone();
    Machine {
        name: name.unwrap_or_else(|| format!("address-{}", place + 1)),
        address: shown(&dial.address),
        role: match (dial.machine_type, &dial.name) {
            (MachineType::ControlPlane, _) => Role::ControlPlane,
            (MachineType::Unknown, None) => Role::Listed,
            _ => Role::Worker,
        },
        reach: match dial.dialled {
            Dialled::Ours(_) => Reach::Ours,
            Dialled::Maintenance { .. } => Reach::Maintenance,
            Dialled::Foreign { .. } => Reach::Foreign,
            Dialled::Off { .. } if !is_alive => Reach::Silent,
            Dialled::Off { .. } | Dialled::Refused { .. } => Reach::Hidden,
        },
        reason: dial.dialled.reason().to_owned(),
        ..Machine::default()
    }
}

fn runs_talos(node: &Node) -> bool {
    node.status.node_info.os_image.starts_with("Talos")
}

fn machine_type(node: &Node) -> MachineType {
    match node.metadata.label("node-role.kubernetes.io/control-plane") {
        Some(_) => MachineType::ControlPlane,
        None => MachineType::Worker,
    }
}

/// The Node that has an address, or the name in it.
fn node_at<'a>(nodes: &[&'a Node], address: &Address) -> Option<&'a Node> {
    let host = address.host();
    let has_it = |node: &&Node| match address.ip() {
        Some(ip) => (node.status.addresses.iter()).any(|one| one.address.parse() == Ok(ip)),
        None => host == node.metadata.name || host.split('.').next() == Some(&node.metadata.name),
    };
    nodes.iter().copied().find(has_it)
}

/// An address as redaction finds it, which knows a name of any domain only in a URL.
fn shown(address: &Address) -> String {
    match address.ip() {
        Some(_) => address.to_string(),
        None => format!("https://{}:{}", address.host(), address.port()),
    }
}

fn unasked(dial: &Dial) -> String {
    format!("at {}: {}", shown(&dial.address), dial.dialled.reason())
}

fn unread(what: String, why: String) -> Unread {
    let layer = Layer::Talos;
    Unread { layer, what, why }
}

fn nothing_read(why: String) -> TalosFacts {
    TalosFacts {
        is_unasked: false,
        machines: Vec::new(),
        unread: vec![unread("Talos machines".to_owned(), why)],
    }
}
