//! Clusters and machines for tests of the planner.

#![allow(clippy::unwrap_used, reason = "a test may panic here")]

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, Time};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::EtcdBackup;
use nico_api::condition::{self, ConditionStatus};
use nico_api::etcd_backup::Trigger;
use nico_api::kubernetes_cluster::Plane;
use nico_api::machine_operation::OperationPhase;
use nico_api::names::MachineName;
use nico_api::nixos_configuration::conditions::READY;
use nico_api::{
    KubernetesCluster, KubernetesClusterSpec, Machine, MachineSpec, MachineStatus,
    NixosConfiguration, labels,
};
use serde_json::json;

use crate::kubeconfig::{Contents, Found, Kubeconfig, Validity};
use crate::observed::{
    KubeconfigState, Node, Observed, OwnedSecret, Published, Source, View, Workload,
};
use crate::plan::{self, Intervals, Plan};
use crate::role::Role;
use crate::secrets::{SecretCopy, Secrets};

/// The name of a machine.
pub fn name(text: &str) -> MachineName {
    text.parse().unwrap()
}

/// `second` seconds after the epoch.
pub fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

/// A reachable NixOS machine, whose `role` label is its name without the number.
pub fn machine(name: &str) -> Machine {
    let mut machine = Machine::new(
        name,
        MachineSpec {
            hostname: Some(format!("{name}.lan")),
            ..MachineSpec::default()
        },
    );
    machine.metadata.namespace = Some("default".to_owned());
    machine.metadata.resource_version = Some("1".to_owned());
    let role = name.trim_end_matches(|c: char| c.is_ascii_digit() || c == '-');
    machine
        .labels_mut()
        .insert("role".to_owned(), role.to_owned());
    machine.status = Some(MachineStatus {
        discoverable: Some(true),
        has_configuration: Some(false),
        hardware_facts: json!({"os": {"id": "nixos"}}).as_object().cloned(),
        ..MachineStatus::default()
    });
    machine
}

/// A cluster without machines, created at second 100.
pub fn cluster(name: &str) -> KubernetesCluster {
    let mut cluster = KubernetesCluster::new(name, KubernetesClusterSpec::default());
    cluster.metadata.namespace = Some("default".to_owned());
    cluster.metadata.uid = Some(format!("{name}-uid"));
    cluster.metadata.generation = Some(1);
    cluster.metadata.creation_timestamp = Some(Time(at(100)));
    cluster.metadata.finalizers = Some(vec![labels::CLUSTER_FINALIZER.to_owned()]);
    cluster
}

/// A kubeconfig with a CA, a credential, and a validity period in seconds since the epoch.
pub fn contents(ca: &str, key: &str, lifetime: Option<(i64, i64)>) -> Contents {
    let contents = Contents::read(&kubeconfig_text(ca, key)).unwrap();
    contents.with_validity(lifetime.map(|(from, until)| Validity {
        from: at(from),
        until: at(until),
    }))
}

/// A kubeconfig with these contents that was read from `machine`.
pub fn kubeconfig(machine: &str, contents: Contents) -> Kubeconfig {
    let text = kubeconfig_text("ca", "key");
    let found = Found::parse(&text, &name(machine)).unwrap();
    let address = ("10.0.0.1".to_owned(), 6443);
    found.rewrite("home", &address, None).with(contents)
}

fn kubeconfig_text(ca: &str, key: &str) -> String {
    format!(
        "clusters: [{{name: home, cluster: {{server: 'https://10.0.0.1:6443', certificate-authority-data: {ca}}}}}]\n\
         users: [{{name: home, user: {{token: {key}}}}}]\n\
         contexts: [{{name: home, context: {{cluster: home, user: home}}}}]\n"
    )
}

/// A `controlPlane` or `dataPlane` spec that lists its machines by name.
pub fn named(machines: &[&str]) -> Plane {
    Plane {
        machines: Some(machines.iter().map(|name| (*name).to_owned()).collect()),
        ..Plane::default()
    }
}

/// A `controlPlane` or `dataPlane` spec that selects `count` machines by their `role` label.
pub fn by_label(role: &str, count: i32) -> Plane {
    Plane {
        machine_selector: Some(LabelSelector {
            match_labels: Some(BTreeMap::from([("role".to_owned(), role.to_owned())])),
            match_expressions: None,
        }),
        count: Some(count),
        ..Plane::default()
    }
}

/// A reachable workload cluster with these Nodes.
pub fn reachable(nodes: Vec<Node>) -> Workload {
    Workload::Reachable(View {
        nodes,
        ..View::default()
    })
}

/// A snapshot that a test changes the way users, hosts and other controllers would.
#[derive(Clone, Debug)]
pub struct World {
    /// The state that the operator observes.
    pub observed: Observed,
}

impl World {
    /// A newly created cluster `home` and its machines.
    pub fn new(control_plane: Plane, data_plane: Option<Plane>, machines: &[&str]) -> Self {
        let mut cluster = cluster("home");
        cluster.spec.control_plane = control_plane;
        cluster.spec.data_plane = data_plane;
        let numbered = machines.iter().enumerate().map(|(number, text)| {
            let mut machine = machine(text);
            machine.spec.ip_address = Some(format!("10.0.0.{}", number + 1));
            (name(text), Arc::new(machine))
        });
        Self {
            observed: Observed {
                cluster,
                machines: numbered.collect(),
                unreadable_machines: BTreeMap::new(),
                is_deleted_indirectly: false,
                future_backups: vec![],
                promotion: None,
                soak_seconds: vec![],
                unlock_problems: BTreeMap::new(),
                surveys: BTreeMap::new(),
                other_clusters: vec![],
                deleted_clusters: std::collections::BTreeSet::new(),
                configurations: BTreeMap::new(),
                orphans: vec![],
                misowned_secrets: vec![],
                configured_by_others: BTreeMap::new(),
                source: Source::Resolved {
                    repository: "https://git.example/clusters.git".parse().unwrap(),
                    commit: "a".repeat(40).parse().unwrap(),
                },
                join_token: OwnedSecret::Missing,
                has_bootstrap_token: false,
                secrets: Secrets::default(),
                kubeconfig: KubeconfigState::Missing(None),
                workload: Workload::NotQueried,
                inspections: BTreeMap::new(),
                just_failed: std::collections::BTreeSet::new(),
                worker_inspections: BTreeMap::new(),
                examinations: BTreeMap::new(),
                pod_tests: BTreeMap::new(),
                backups: vec![],
                restore: None,
                comparison: crate::observed::Comparison::Unavailable,
                evaluation: crate::observed::FlakeEvaluation::Passed,
                operations: vec![],
            },
        }
    }

    /// A cluster of `cp-01`.
    pub fn of_one_control_plane() -> Self {
        Self::new(named(&["cp-01"]), None, &["cp-01"])
    }

    /// A cluster of `cp-01` and `w-01`.
    pub fn of_one_control_plane_and_one_worker() -> Self {
        Self::new(
            named(&["cp-01"]),
            Some(named(&["w-01"])),
            &["cp-01", "w-01"],
        )
    }

    /// Claims all machines, creates their configurations, and applies each one as soon as the planner
    /// allows it.
    pub fn applied(mut self) -> Self {
        for _ in 0..4 {
            self.step();
            self.apply_all();
        }
        self.join();
        self
    }

    /// Joins the waiting control plane nodes, with the workload cluster temporarily reachable.
    pub fn join(&mut self) {
        for round in 0.. {
            if self
                .observed
                .configurations
                .values()
                .all(|it| !it.spec.hold)
            {
                break;
            }
            assert!(round < 100, "stuck: {:?}", self.plan().status.blockers);
            self.observed.workload = reachable(self.nodes());
            self.step();
            self.apply_all();
        }
        self.observed.workload = Workload::NotQueried;
    }

    /// A Node that is Ready for each machine that ever applied a configuration.
    fn nodes(&self) -> Vec<Node> {
        let all = self.observed.configurations.values();
        all.filter(|it| {
            let status = it.status.as_ref();
            status.is_some_and(|status| status.applied_commit.is_some())
        })
        .map(|it| Node {
            name: it.spec.machine_ref.name.clone(),
            ready: true,
            // Simulates the kubelet: the Lease is renewed whenever the operator writes the configuration.
            lease: it.metadata.generation.map(at),
            ..Node::default()
        })
        .collect()
    }

    /// Adds the join token and kubeconfig Secrets, as if the cluster had created them.
    pub fn with_secrets(mut self) -> Self {
        self.observed.join_token = OwnedSecret::Ours {
            uid: "token-uid".to_owned(),
        };
        self.observed.kubeconfig = KubeconfigState::Published(Published {
            uid: "kubeconfig-uid".to_owned(),
            version: "1".to_owned(),
            machine: None,
            contents: Ok(contents("ca", "key", None)),
            found: None,
            problem: None,
        });
        self
    }

    /// Changes a Secret that machines use. `content` takes the place of the content's hash.
    #[cfg(test)]
    pub(crate) fn fill_secret(&mut self, secret: &str, content: &str) {
        let copy = crate::naming::secret_copy(secret, "home", content);
        let current = &mut self.observed.secrets.current;
        current.insert(secret.to_owned(), copy);
    }

    /// Approves the removal of these machines, as `nico approve` does.
    pub fn approve(&mut self, machines: &[&str]) {
        let annotations = self.observed.cluster.annotations_mut();
        annotations.insert(labels::APPROVED_REMOVALS.to_owned(), machines.join(" "));
    }

    /// Confirms the cluster's deletion, as `nico delete` does.
    #[cfg(test)]
    pub(crate) fn confirm_deletion(&mut self) {
        let uid = self.observed.uid().to_owned();
        let annotations = self.observed.cluster.annotations_mut();
        annotations.insert(labels::DELETION_CONFIRMED.to_owned(), uid);
    }

    fn add_copy(&mut self, of: String, copy: &str) {
        let (uid, created) = (format!("{copy}-uid"), Some(at(1000)));
        let copies = &mut self.observed.secrets.copies;
        copies.insert(copy.to_owned(), SecretCopy { of, uid, created });
    }

    /// Adds a good backup, which is recent enough for any change.
    pub fn back_up(&mut self) {
        let mut backup = EtcdBackup::request(&self.observed.cluster, Trigger::Manual, at(1001));
        backup.metadata.creation_timestamp = Some(Time(at(1001)));
        backup.status.get_or_insert_default().phase = Some(OperationPhase::Succeeded);
        self.observed.backups.push(backup);
    }

    /// Plans the next actions.
    pub fn plan(&self) -> Plan {
        plan::plan(&self.observed, &Intervals::default(), at(1000))
    }

    /// Plans, executes all actions, and stores the status.
    pub fn step(&mut self) -> Plan {
        use crate::action::Action;
        let plan = self.plan();
        for action in &plan.actions {
            match action {
                Action::Claim { machine, role, .. } => self.claim(machine.as_str(), *role),
                Action::Release { machine, .. } => self.release(machine.as_str()),
                Action::EndRollback => {
                    let annotations = self.observed.cluster.annotations_mut();
                    annotations.remove(labels::ROLLBACK);
                }
                Action::CreateJoinToken => {
                    self.observed.join_token = OwnedSecret::Ours {
                        uid: "token-uid".to_owned(),
                    };
                }
                Action::Adopt { orphan, .. } => self.observed.orphans.retain(|it| it != orphan),
                Action::SetSecretOwner { secret, .. } => {
                    self.observed.misowned_secrets.retain(|it| it != secret);
                }
                Action::RestoreJoinToken { copy } => {
                    self.observed.join_token = OwnedSecret::Ours {
                        uid: "token-uid".to_owned(),
                    };
                    let secrets = &mut self.observed.secrets;
                    let secret = secrets.copies[copy].of.clone();
                    secrets.current.insert(secret, copy.clone());
                }
                Action::CopySecret { secret, copy } => self.add_copy(secret.clone(), copy),
                Action::CreateMachineKey { machine, copy, .. } => {
                    self.add_copy(crate::naming::machine_key(machine.as_str()), copy);
                }
                Action::DeleteSecret { name, .. } => {
                    self.observed.secrets.copies.remove(name);
                }
                Action::CreateConfiguration(configuration)
                | Action::UpdateConfiguration(configuration)
                | Action::StageConfiguration(configuration)
                | Action::UpdateJoinTarget(configuration)
                | Action::RenewPermit(configuration)
                | Action::RecordHealth(configuration)
                | Action::CompleteUpdate(configuration)
                | Action::ForgetPreviousSpec(configuration)
                | Action::RollBackConfiguration { configuration, .. }
                | Action::RecordFailure { configuration, .. } => self.store(configuration),
                Action::DeleteNode { node, .. } => self.delete_node(node),
                Action::DeleteConfiguration { machine, .. } => self.start_removal(machine.as_str()),
                Action::RequestBackup(_) => self.back_up(),
                other => panic!("not expected here: {other:?}"),
            }
        }
        self.observed.cluster.status = Some(plan.status.clone());
        plan
    }

    fn delete_node(&mut self, node: &str) {
        if let Workload::Reachable(view) = &mut self.observed.workload {
            view.nodes.retain(|known| known.name != node);
        }
    }

    fn store(&mut self, configuration: &NixosConfiguration) {
        let key = configuration.name_any();
        let existing = self.observed.configurations.get(&key);
        let mut stored = configuration.clone();
        stored.metadata.uid = Some(format!("{key}-uid"));
        stored.metadata.generation = Some(
            existing
                .and_then(|existing| existing.metadata.generation)
                .unwrap_or(0)
                + 1,
        );
        stored.status = existing.and_then(|existing| existing.status.clone());
        self.observed.configurations.insert(key, stored);
    }

    /// Applies every machine's configuration.
    pub fn apply_all(&mut self) {
        let machines: Vec<String> = self
            .observed
            .configurations
            .values()
            .map(|configuration| configuration.spec.machine_ref.name.clone())
            .collect();
        for machine in machines {
            self.apply(&machine);
        }
    }

    /// Applies or stages a machine's configuration. Does nothing if the Machine does not exist.
    pub fn apply(&mut self, machine: &str) {
        if !self.observed.machines.contains_key(&name(machine)) {
            return;
        }
        if self.configuration(machine).spec.hold {
            return self.report_not_ready(machine, "Staged", "staged, waiting for activation");
        }
        self.report(
            machine,
            ConditionStatus::True,
            "Applied",
            "runs the desired system",
        );
        let configuration = self.configuration(machine);
        let status = configuration.status.get_or_insert_default();
        status.applied_commit = Some(configuration.spec.reference.clone());
        self.change(machine, |machine| {
            machine.status.get_or_insert_default().has_configuration = Some(true);
        });
    }

    /// Sets the `Ready` condition of a machine's configuration to false, with this reason.
    pub fn report_not_ready(&mut self, machine: &str, reason: &str, message: &str) {
        self.report(machine, ConditionStatus::False, reason, message);
    }

    fn report(&mut self, machine: &str, truth: ConditionStatus, reason: &str, message: &str) {
        let configuration = self.configuration(machine);
        let generation = configuration.metadata.generation;
        let status = configuration.status.get_or_insert_default();
        status.observed_generation = generation;
        condition::set(
            &mut status.conditions,
            READY,
            truth,
            reason,
            message,
            generation,
            at(500),
        );
    }

    /// The configuration of a machine. Panics if there is none.
    pub fn configuration(&mut self, machine: &str) -> &mut NixosConfiguration {
        self.observed
            .configurations
            .values_mut()
            .find(|configuration| configuration.spec.machine_ref.name == machine)
            .unwrap()
    }

    /// Marks the configuration of a machine as being removed by its cluster.
    pub fn start_removal(&mut self, machine: &str) {
        let configuration = self.configuration(machine);
        configuration.metadata.deletion_timestamp = Some(Time(at(900)));
        let approval = (
            labels::REMOVAL_APPROVED.to_owned(),
            configuration.uid().unwrap(),
        );
        configuration.annotations_mut().extend([approval]);
    }

    /// Completes the deletion of a machine's configuration.
    #[cfg(test)]
    pub(crate) fn finish_removal(&mut self, machine: &str) {
        self.observed
            .configurations
            .retain(|_, configuration| configuration.spec.machine_ref.name != machine);
        self.change(machine, |machine| {
            machine.status.get_or_insert_default().has_configuration = Some(false);
        });
    }

    /// Claims a machine for the cluster.
    pub fn claim(&mut self, machine: &str, role: Role) {
        self.claim_for(machine, role, "home");
    }

    /// Claims a machine for the cluster with this name.
    pub(crate) fn claim_for(&mut self, machine: &str, role: Role, cluster: &str) {
        self.change(machine, |machine| {
            let labels = machine.labels_mut();
            labels.insert(labels::CLUSTER.to_owned(), cluster.to_owned());
            labels.insert(labels::ROLE.to_owned(), role.as_str().to_owned());
            machine
                .annotations_mut()
                .insert(labels::CLUSTER_UID.to_owned(), format!("{cluster}-uid"));
        });
    }

    /// Releases the claim on a machine.
    pub fn release(&mut self, machine: &str) {
        self.change(machine, |machine| {
            machine.labels_mut().remove(labels::CLUSTER);
            machine.labels_mut().remove(labels::ROLE);
            machine.annotations_mut().remove(labels::CLUSTER_UID);
        });
    }

    /// Changes a machine.
    pub fn change(&mut self, machine: &str, change: impl FnOnce(&mut Machine)) {
        change(Arc::make_mut(
            self.observed.machines.get_mut(&name(machine)).unwrap(),
        ));
    }
}
