//! `status`: each node as its own Talos API describes it. It needs no repository, and asks
//! Kubernetes only for interrupted operations.

use futures::future::join_all;
use nico_talos_api::{Address, Dialer, Dialled, discover};
use nico_talos_config::{Component, Configuration, Role, Version, compare};
use nico_talos_plan::cluster::{Etcd, Member, NodeObject, is_same_host};
use nico_terminal::tree::{Branch, Line, Span, Tone, list, set};
use serde::Serialize;

use crate::kubernetes::{ControlPlane, Kubernetes};
use crate::machine::{self, Reading};

/// All nodes of a cluster.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Status {
    /// Control planes first.
    pub nodes: Vec<NodeStatus>,
    /// Why the Nodes, which record unfinished operations, could not be read.
    pub kubernetes_error: Option<String>,
}

/// One node.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeStatus {
    /// Its name, if it or another node tells it.
    pub name: Option<String>,
    /// The address that was dialled.
    pub address: String,
    /// Its role.
    pub role: Option<Role>,
    /// Talos' stage, or `maintenance`, `foreign`, `unreachable`.
    pub stage: String,
    /// The Talos that runs.
    pub talos: Option<Version>,
    /// The kubelet that it is configured for.
    pub kubelet: Option<Version>,
    /// The schematic of its image.
    pub schematic: Option<String>,
    /// Its extensions.
    pub extensions: Vec<String>,
    /// `leader`, `voter`, `learner`, `preparing`, `removed` or `down`; none for a worker.
    pub etcd: Option<&'static str>,
    /// Whether another configuration waits for the next boot; not known without the role `os:admin`.
    pub staged: Option<bool>,
    /// The command that resumes an operation which is unfinished on it.
    pub unfinished: Option<String>,
    /// Everything that is not as it should be.
    pub unmet: Vec<String>,
}

impl Status {
    /// Reads the nodes at these addresses, and all that those know. `names` are the repository's.
    pub async fn read(
        dialer: &Dialer,
        addresses: &[Address],
        names: &[(Address, String)],
        mut kubernetes: Kubernetes,
    ) -> Self {
        let is_admin = dialer.is_admin();
        let found = discover(dialer, addresses).await;
        let read = async |node: &nico_talos_api::Node| match &node.dialled {
            Dialled::Ours(client) => machine::read(client, is_admin).await,
            other => Err(other.reason().to_owned()),
        };
        let readings = join_all(found.iter().map(read)).await;
        let members = readings
            .iter()
            .flatten()
            .find_map(|it| match &it.host.etcd {
                Etcd::Answers(view) => Some(view.members.as_slice()),
                _ => None,
            });
        let control_planes = found.iter().zip(&readings).filter_map(|(node, reading)| {
            let reading = reading.as_ref().ok()?;
            let active = reading
                .active
                .as_ref()
                .and_then(|it| Configuration::parse(it, "").ok());
            ControlPlane::of(reading, node.dialled.client()?, active.as_ref())
        });
        let answered = Vec::from_iter(readings.iter().flatten());
        let objects = kubernetes
            .read(&Vec::from_iter(control_planes), &answered)
            .await;
        let nodes = found.iter().zip(&readings).map(|(node, reading)| {
            let declared = names.iter().find(|(address, _)| *address == node.address);
            let status = match reading {
                Ok(reading) => NodeStatus::of(reading, members),
                Err(reason) => NodeStatus::without_answer(&node.dialled, reason),
            };
            let mut status = NodeStatus {
                name: node.name.clone().or(declared.map(|(_, name)| name.clone())),
                address: node.address.to_string(),
                ..status
            };
            status.add_unfinished(
                objects.as_deref().unwrap_or_default(),
                reading.as_ref().ok(),
            );
            status
        });
        Self {
            nodes: nodes.collect(),
            kubernetes_error: objects.err(),
        }
    }

    /// Whether any node could be read.
    pub fn has_answer(&self) -> bool {
        self.nodes
            .iter()
            .any(|it| it.talos.is_some() || it.stage == "maintenance")
    }

    /// Whether every node runs and is ready, and nothing is staged.
    pub fn is_well(&self) -> bool {
        self.nodes
            .iter()
            .all(|it| it.unmet.is_empty() && it.stage == "running")
    }

    /// A table, with extensions and troubles below each node.
    pub fn lines(&self, width: usize) -> Vec<Line> {
        let titles = [
            "NODE", "ADDRESS", "ROLE", "TALOS", "KUBELET", "STAGE", "ETCD",
        ];
        let mut lines = set(
            &titles,
            &Vec::from_iter(self.nodes.iter().map(NodeStatus::row)),
            width,
        );
        if let Some(error) = &self.kubernetes_error {
            let text = format!("cannot check for interrupted operations: {error}");
            lines.extend(list("", &[Span::new(Tone::Busy, text)], width));
        }
        lines
    }
}

impl NodeStatus {
    /// Reports the operation that is recorded on its Node.
    fn add_unfinished(&mut self, objects: &[NodeObject], reading: Option<&Reading>) {
        let object = objects.iter().find(|object| match reading {
            Some(reading) => reading.node_name == object.name,
            None => self
                .name
                .as_ref()
                .is_some_and(|it| is_same_host(it, &object.name)),
        });
        let Some((object, note)) = object.and_then(|it| Some((it, it.note.as_ref()?))) else {
            return;
        };
        let command = note
            .work
            .command(self.name.as_ref().unwrap_or(&object.name));
        let mut text =
            format!("`{command}` was interrupted or is still running; run it again to resume");
        if note.cordoned {
            text += ". The Node is cordoned";
        }
        if note.installation.is_some() && reading.is_none_or(|it| !it.host.has_rebooted_since(note))
        {
            text +=
                ". An installation may be waiting for the reboot, so do not run `talosctl upgrade`";
        }
        self.unmet.push(text);
        self.unfinished = Some(command);
    }

    fn of(reading: &Reading, members: Option<&[Member]>) -> Self {
        let (host, mut unmet) = (&reading.host, reading.host.unmet.clone());
        let is_listed = |it: &[Member]| it.iter().any(|member| member.hostname == host.hostname);
        let is_learner = |members: &[Member]| {
            members
                .iter()
                .any(|it| it.is_learner && it.hostname == host.hostname)
        };
        let etcd = match &host.etcd {
            Etcd::Absent => None,
            Etcd::Preparing => Some("preparing"),
            Etcd::Silent(_) if members.is_some_and(|it| !is_listed(it)) => {
                let command = format!("nico talos reset --rejoin {}", reading.node_name);
                unmet.push(format!(
                    "etcd: the member was removed but still has its old data; run `{command}` to \
                     wipe it"
                ));
                Some("removed")
            }
            Etcd::Silent(_) if members.is_some_and(is_learner) => {
                unmet.push("etcd: the member does not vote yet".to_owned());
                Some("learner")
            }
            Etcd::Silent(reason) => {
                unmet.push(format!("etcd: {reason}"));
                Some("down")
            }
            Etcd::Answers(view) => {
                let alarms = view.alarms.iter().filter(|(id, _)| *id == view.id);
                unmet.extend(alarms.map(|(_, alarm)| format!("etcd: alarm {alarm}")));
                Some(if view.leader == view.id {
                    "leader"
                } else {
                    "voter"
                })
            }
        };
        let staged = reading.active.as_ref().map(|active| {
            let parse = |text: &str| Configuration::parse(text, "").ok();
            reading.next_boot().is_some_and(|next| {
                let both = parse(active).zip(parse(next));
                both.is_none_or(|(active, next)| !compare(&active, &next, host.version).is_empty())
            })
        });
        if staged == Some(true) {
            unmet.push(
                "staged: a different configuration will be loaded on the next boot".to_owned(),
            );
        }
        Self {
            role: Some(host.role),
            stage: host.stage.clone(),
            talos: Some(host.version),
            kubelet: host.components.get(&Component::Kubelet).copied(),
            schematic: host.schematic.clone(),
            extensions: host.extensions.clone(),
            etcd,
            staged,
            unmet,
            ..Self::default()
        }
    }

    fn without_answer(dialled: &Dialled, reason: &str) -> Self {
        let stage = match dialled {
            Dialled::Maintenance { .. } => "maintenance",
            Dialled::Foreign { .. } => "foreign",
            _ => "unreachable",
        };
        Self {
            stage: stage.to_owned(),
            unmet: vec![reason.to_owned()],
            ..Self::default()
        }
    }

    fn row(&self) -> Branch {
        let cell = |text: Option<String>| Span::new(Tone::Plain, text.unwrap_or("-".to_owned()));
        let tone = if self.unmet.is_empty() {
            Tone::Good
        } else {
            Tone::Bad
        };
        let extensions = (!self.extensions.is_empty()).then(|| {
            Span::new(
                Tone::Faint,
                format!("extensions: {}", self.extensions.join(", ")),
            )
        });
        let unmet = self.unmet.iter().map(|it| Span::new(Tone::Bad, it));
        Branch {
            name: cell(self.name.clone()),
            cells: vec![
                Span::from(self.address.as_str()),
                cell(self.role.map(|it| it.to_string())),
                cell(self.talos.map(|it| it.to_string())),
                cell(self.kubelet.map(|it| it.to_string())),
                Span::new(tone, &self.stage),
                cell(self.etcd.map(str::to_owned)),
            ],
            notes: extensions.into_iter().chain(unmet).collect(),
            branches: Vec::new(),
        }
    }
}
