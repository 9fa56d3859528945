//! Removes a machine: takes it out of its cluster, waits until it is released, and deletes the Machine.

use kube::api::{DeleteParams, ListParams, Preconditions};
use kube::runtime::wait::await_condition;
use kube::{Api, ResourceExt};
use nico_api::kubernetes_cluster::Plane;
use nico_api::{GitSync, KubernetesCluster, Machine, NixosConfiguration, labels};
use nico_cluster_plan::naming::label_value;
use nico_runtime::causes::chain;

use super::Fleet;
use crate::edits;
use crate::error::Error;

/// The removal of one machine.
#[derive(Clone, Debug)]
pub struct Removal {
    /// The Machine to delete.
    pub machine: Machine,
    /// The cluster that the machine has to leave first.
    pub cluster: Option<KubernetesCluster>,
    /// Whether the Machine is deleted at once, without waiting for its host to be reset.
    pub is_forced: bool,
}

impl Fleet {
    /// Checks that the machines with these names can be removed together. Changes nothing.
    ///
    /// # Errors
    /// If a Machine does not exist, or something that this command cannot change still uses it.
    pub async fn plan_removals(
        &self,
        names: &[&str],
        is_forced: bool,
    ) -> Result<Vec<Removal>, Error> {
        self.plan(names, is_forced, None).await
    }

    /// Like [`Self::plan_removals`], for a machine that is first removed from the manifests of `sync`.
    ///
    /// # Errors
    /// As for [`Self::plan_removals`].
    pub async fn plan_removal(&self, name: &str, sync: Option<&GitSync>) -> Result<Removal, Error> {
        Ok(self.plan(&[name], false, sync).await?.remove(0))
    }

    async fn plan(
        &self,
        names: &[&str],
        is_forced: bool,
        edited: Option<&GitSync>,
    ) -> Result<Vec<Removal>, Error> {
        let (client, all) = (&self.client, ListParams::default());
        let clusters = Api::namespaced(client.clone(), &self.namespace);
        let clusters: Vec<KubernetesCluster> = clusters.list(&all).await?.items;
        let configurations = Api::namespaced(client.clone(), &self.namespace);
        let configurations: Vec<NixosConfiguration> = configurations.list(&all).await?.items;
        let mut removals = Vec::new();
        for name in names {
            let machine = self.machines().get(name).await?;
            let cluster = clusters.iter().find(|it| has_claimed(it, &machine));
            let cluster = cluster.or_else(|| clusters.iter().find(|it| lists(it, name)));
            let standalone = configurations.iter().find(|it| {
                it.spec.machine_ref.name == *name && !it.labels().contains_key(labels::CLUSTER)
            });
            let cause = match (cluster, standalone) {
                (Some(cluster), _) => refusal(cluster, name, names, is_forced, edited),
                (None, Some(configuration)) if !is_forced => Some(format!(
                    "a NixosConfiguration is applied to it; run `nico delete nixconf/{}` first",
                    configuration.name_any()
                )),
                (None, _) => None,
            };
            if let Some(cause) = cause {
                return Err(Error::Refused(format!("cannot remove {name}: {cause}")));
            }
            removals.push(Removal {
                machine,
                cluster: cluster.cloned(),
                is_forced,
            });
        }
        Ok(removals)
    }

    /// Takes the machines out of the specs of their clusters, with one change for each cluster, and approves their removal.
    ///
    /// # Errors
    /// If the API server rejects a change.
    pub async fn deselect(&self, removals: &[Removal]) -> Result<(), Error> {
        let names = Vec::from_iter(removals.iter().map(|it| it.machine.name_any()));
        let api = Api::namespaced(self.client.clone(), &self.namespace);
        let remove = |cluster: &mut KubernetesCluster| {
            let retain = |plane: &mut Plane| {
                let machines = plane.machines.as_mut().filter(|it| !it.is_empty())?;
                machines.retain(|name| !names.contains(name));
                Some(machines.len())
            };
            retain(&mut cluster.spec.control_plane);
            // With an empty list, a selector and a count would take effect.
            if cluster.spec.data_plane.as_mut().and_then(retain) == Some(0) {
                cluster.spec.data_plane = None;
            }
        };
        for cluster in removals.iter().filter_map(|it| it.cluster.as_ref()) {
            let cluster: KubernetesCluster = match api.get_opt(&cluster.name_any()).await? {
                Some(cluster) => cluster,
                None => continue,
            };
            if names.iter().any(|name| lists(&cluster, name)) {
                edits::edit(&api, &cluster.name_any(), remove).await?;
            }
            edits::approve_removals(&api, &cluster.name_any(), &names).await?;
        }
        Ok(())
    }

    /// Deletes the Machine once no cluster claims it. An interrupted removal can be repeated.
    ///
    /// # Errors
    /// If a request fails, or a cluster claims a machine that was free when the removal was planned.
    pub async fn remove(&self, removal: &Removal) -> Result<(), Error> {
        let (api, name) = (self.machines(), removal.machine.name_any());
        let is_free =
            |machine: &Machine| removal.is_forced || machine.label(labels::CLUSTER).is_none();
        loop {
            if removal.cluster.is_some() {
                let is_released = |machine: Option<&Machine>| machine.is_none_or(is_free);
                let released = await_condition(api.clone(), &name, is_released).await;
                released.map_err(|error| {
                    let cause = chain(&error);
                    Error::Refused(format!(
                        "cannot wait for {name}: {cause}; repeat the command"
                    ))
                })?;
            }
            let current = api.get_opt(&name).await?;
            let Some(current) = current.filter(|it| it.uid() == removal.machine.uid()) else {
                return Ok(());
            };
            if !is_free(&current) {
                return Err(Error::Refused(format!(
                    "cannot remove {name}: a cluster has just claimed it; repeat the command"
                )));
            }
            // Deleting a Machine that a cluster has claimed in the meantime would abandon its host.
            let unchanged = DeleteParams::default().preconditions(Preconditions {
                uid: current.uid(),
                resource_version: current.resource_version(),
            });
            match api.delete(&name, &unchanged).await {
                Err(kube::Error::Api(status)) if status.code == 409 => {}
                deleted => {
                    deleted?;
                    // A machine that a selector matches has only now begun to leave.
                    if let Some(cluster) = removal.cluster.as_ref().filter(|_| removal.is_forced) {
                        let clusters = Api::namespaced(self.client.clone(), &self.namespace);
                        edits::approve_removals(
                            &clusters,
                            &cluster.name_any(),
                            std::slice::from_ref(&name),
                        )
                        .await?;
                    }
                    let note = format!("removed Machine {name}");
                    edits::record(&self.events, &current, "Removed", note).await;
                    return Ok(());
                }
            }
        }
    }
}

fn has_claimed(cluster: &KubernetesCluster, machine: &Machine) -> bool {
    machine.label(labels::CLUSTER) == Some(&label_value(&cluster.name_any()))
}

/// Whether a cluster that is not being deleted names `machine` in its spec.
pub fn lists(cluster: &KubernetesCluster, machine: &str) -> bool {
    let planes = [
        Some(&cluster.spec.control_plane),
        cluster.spec.data_plane.as_ref(),
    ];
    let planes = planes.into_iter().flatten();
    cluster.metadata.deletion_timestamp.is_none()
        && (planes.filter_map(Plane::named_machines).flatten()).any(|name| name == machine)
}

/// Returns the reason why `machine` cannot leave `cluster` together with `all` other machines, with advice. The
/// manifests of `edited` are changed before the removal.
fn refusal(
    cluster: &KubernetesCluster,
    machine: &str,
    all: &[&str],
    is_forced: bool,
    edited: Option<&GitSync>,
) -> Option<String> {
    let (name, spec) = (cluster.name_any(), &cluster.spec);
    if lists(cluster, machine) {
        let control_plane = spec.control_plane.named_machines();
        if control_plane.is_some_and(|names| names.iter().all(|it| all.contains(&it.as_str()))) {
            return Some(format!(
                "cluster {name} would have no control plane node; add another one first, or run `nico delete {name}`"
            ));
        }
        let is_edited = edited.is_some_and(|it| it.contains("KubernetesCluster", &name));
        return edits::applied_by(cluster).filter(|_| !is_edited).map(|tool| {
            format!("the manifest of cluster {name}, which {tool} applies, lists it; remove it there first")
        });
    }
    let status = cluster.status.clone().unwrap_or_default();
    let planes = [
        (
            spec.control_plane.clone(),
            status.selected_control_plane_machines,
        ),
        (spec.data_plane(), status.selected_data_plane_machines),
    ];
    let is_selected = planes.iter().any(|(plane, selected)| {
        plane.named_machines().is_none()
            && plane.size() > 0
            && selected.iter().any(|it| it == machine)
    });
    (is_selected && !is_forced && cluster.metadata.deletion_timestamp.is_none()).then(|| {
        format!(
            "cluster {name} selects it by its labels; change them or decrease `count` first, or use --force if the \
             host is lost"
        )
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_machine_stays_while_its_cluster_needs_it_or_git_lists_it() {
        let named = json!({"controlPlane": {"machines": ["a", "b"]}});
        let selected = json!({"controlPlane": {"machineSelector": {}, "count": 1}});
        let synced = json!({labels::SYNC: "main"});
        for (spec, labels, removed, is_forced, expected) in [
            (&named, &json!({}), &["a"][..], false, None),
            (
                &named,
                &json!({}),
                &["a", "b"],
                true,
                Some("no control plane"),
            ),
            (&named, &synced, &["a"], true, Some("GitSync main")),
            (&named, &synced, &["c"], false, None),
            (&selected, &json!({}), &["a"], false, Some("by its labels")),
            (&selected, &json!({}), &["a"], true, None),
            (&selected, &json!({}), &["b"], false, None),
        ] {
            let cluster = serde_json::from_value(json!({
                "metadata": {"name": "home", "labels": labels},
                "spec": spec,
                "status": {"selectedControlPlaneMachines": ["a"]},
            }));
            let cause = refusal(&cluster.unwrap(), removed[0], removed, is_forced, None);
            let is_expected = match (&cause, expected) {
                (Some(cause), Some(words)) => cause.contains(words),
                (cause, expected) => cause.is_none() && expected.is_none(),
            };
            assert!(is_expected, "{spec} {removed:?}: {cause:?}");
        }
    }
}
