//! One node of the repository: dials it, and keeps what the actions on it need.

use nico_talos_api::{Address, ApplyMode, Client, Dialer, Dialled, ErrorKind, Fingerprint};
use nico_talos_config::Effect;
use nico_talos_plan::cluster::{Machine, is_same_host};
use nico_talos_plan::request::Goal;
use nico_talos_repository::{self as repository, Repository};

use super::drift::{self, Comparison};
use super::{maintenance, network};
use crate::kubernetes::ControlPlane;
use crate::machine::{self, Reading};

/// What the last look has left for the actions on a node.
#[derive(Default)]
pub(crate) struct Contact {
    pub(crate) address: Option<Address>,
    /// For a node in maintenance mode, it accepts only the key that was seen first.
    pub(crate) client: Option<Client>,
    pinned: Option<Fingerprint>,
    pub(crate) reading: Option<Reading>,
    pub(crate) comparison: Option<Comparison>,
    /// The name of its Node, as last heard.
    pub(crate) node_name: Option<String>,
}

impl Contact {
    pub(super) fn new(address: Option<Address>) -> Self {
        Self {
            address,
            ..Self::default()
        }
    }

    pub(super) async fn look(
        &mut self,
        repository: &Repository,
        node: &repository::Node,
        dialer: &Dialer,
        goal: Goal,
    ) -> Machine {
        let earlier = self.reading.take();
        self.client = None;
        let Some(address) = &self.address else {
            return Machine::Off(
                "its address is not in its configuration, and no other node reports it".to_owned(),
            );
        };
        let dialled = dialer.dial_pinned(address, self.pinned.as_slice()).await;
        self.client = dialled.client().cloned();
        match dialled {
            Dialled::Ours(client) => {
                self.pinned = None;
                let is_admin = dialer.is_admin();
                let reading = match machine::read(&client, is_admin).await {
                    Ok(reading) => reading,
                    Err(reason) => return Machine::Off(reason),
                };
                let is_unchanged = earlier.is_some_and(|it| it.is_configured_as(&reading));
                if !is_unchanged
                    && let Err(reason) = self
                        .compare(repository, node, &reading, goal, &client)
                        .await
                {
                    return Machine::Off(reason);
                }
                let mut host = reading.host.clone();
                if let Some(comparison) = &self.comparison {
                    host.drift = Some(comparison.drift.clone());
                    host.components.clone_from(&comparison.components);
                }
                self.node_name = Some(reading.node_name.clone());
                self.reading = Some(reading);
                Machine::Configured(Box::new(host))
            }
            Dialled::Maintenance {
                client,
                fingerprint,
            } => {
                self.pinned = Some(fingerprint);
                match maintenance::look(&client, repository, node).await {
                    Ok(disk) => Machine::Maintenance { disk },
                    Err(error) => Machine::Off(error.message),
                }
            }
            Dialled::Foreign { .. } => Machine::Foreign,
            Dialled::Refused { reason } | Dialled::Off { reason } => Machine::Off(reason),
        }
    }

    async fn compare(
        &mut self,
        repository: &Repository,
        node: &repository::Node,
        reading: &Reading,
        goal: Goal,
        client: &Client,
    ) -> Result<(), String> {
        let active = reading.active.as_deref();
        let comparison = active.map(|active| drift::of(repository, node, reading, active));
        self.comparison = comparison.transpose().map_err(|error| error.to_string())?;
        if let Some(comparison) = &mut self.comparison
            && let Some(wanted) = &comparison.wanted
            && comparison.drift.has(Effect::Network)
        {
            let links = client.links().await.map_err(|error| error.to_string())?;
            let notes = network::notes(&comparison.active, wanted, &links);
            comparison.drift.network_notes = notes.iter().map(|it| wanted.redacted(it)).collect();
        }
        match &mut self.comparison {
            Some(comparison) if goal == Goal::Apply => dry_run(client, comparison).await,
            _ => Ok(()),
        }
    }

    pub(super) fn as_control_plane(&self) -> Option<ControlPlane> {
        let active = self.comparison.as_ref().map(|it| &it.active);
        ControlPlane::of(self.reading.as_ref()?, self.client.as_ref()?, active)
    }

    /// Whether this is the node of a Node. One that does not answer is known by the repository's name.
    pub(super) fn is(&self, node: &repository::Node, object: &str) -> bool {
        match &self.node_name {
            Some(name) if !name.is_empty() => name == object,
            _ => is_same_host(node.hostname.as_ref().unwrap_or(&node.name), object),
        }
    }
}

/// Asks the node whether it takes the change, and without a reboot. Its refusals go on with the
/// difference, which has secrets: only their first line is kept.
async fn dry_run(client: &Client, comparison: &mut Comparison) -> Result<(), String> {
    let drift = &mut comparison.drift;
    let is_due = !drift.edits.is_empty() && drift.errors.is_empty();
    let Some(wanted) = comparison.wanted.as_ref().filter(|_| is_due) else {
        return Ok(());
    };
    let text = wanted.to_yaml();
    for mode in [ApplyMode::NoReboot, ApplyMode::Staged] {
        match client
            .apply_configuration(text.as_bytes(), mode, true, None)
            .await
        {
            Ok(_) => break,
            Err(error) if error.kind == ErrorKind::Unreachable => return Err(error.message),
            Err(_) if mode == ApplyMode::NoReboot => drift.needs_reboot = true,
            Err(error) => drift.errors.push(format!(
                "Talos rejects the configuration: {}",
                without_diff(&error.message)
            )),
        }
    }
    Ok(())
}

/// A refusal of ApplyConfiguration on one line, without the difference that may follow it.
pub(crate) fn without_diff(message: &str) -> String {
    let lines = message.lines().map(str::trim);
    let lines = lines.take_while(|line| !line.starts_with("diff:") && !line.starts_with("---"));
    Vec::from_iter(lines.filter(|line| !line.is_empty())).join(" ")
}
