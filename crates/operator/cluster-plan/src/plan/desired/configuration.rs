//! Builds the desired NixosConfiguration of each machine.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use kube::{Resource, ResourceExt};
use nico_api::kubernetes_cluster::{Revision, SecretFile};
use nico_api::names::{CommitId, GitUrl, MachineName};
use nico_api::nixos_configuration::{
    Activation, AdditionalFile, Delivery, RebootPolicy, ValueType,
};
use nico_api::references::{LocalReference, SecretKeyReference};
use nico_api::{KubernetesCluster, Machine, NixosConfiguration, NixosConfigurationSpec, labels};
use serde_json::{Value, json};

use crate::naming;
use crate::role::Role;
use crate::secrets::{DeliveredCopies, key_source};

use super::cluster_init::{CLUSTER_NIX, join_target_in_spec};
use crate::plan::known::topology;
use crate::plan::known::topology::{Topology, with_join};

pub use crate::plan::known::revision::{is_same_revision, references_secret_directly};

/// The key of the join token Secret that contains the token for k3s, RKE2 and k0s.
pub const JOIN_TOKEN: &str = "token";

/// The key of the join token Secret that contains a token in kubeadm's format, and the name of the
/// file in which that token is delivered.
pub const BOOTSTRAP_TOKEN: &str = "bootstrap-token";

/// The key of a Secret that contains a machine's SSH key.
pub const SSH_KEY: &str = "ssh-privatekey";

/// The key of a Secret that contains the public half of a machine's own SSH key.
pub const SSH_PUBLIC_KEY: &str = "ssh-publickey";

/// The flake output of the reset configuration, which a machine gets when it leaves the cluster.
const ON_REMOVE_FLAKE: &str = "#minimal";

/// The desired state that all machines of a cluster share, and that a rollout delivers to them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DesiredState {
    repository: GitUrl,
    commit: CommitId,
    subdirectory: Option<String>,
    skips_submodules: bool,
    credentials: Option<LocalReference>,
    /// The secrets that the spec puts into the Nix store.
    in_store: Vec<SecretFile>,
    /// The part of `cluster.nix` that is the same for all machines.
    topology: String,
    /// Whether the join token Secret also has a kubeadm bootstrap token.
    has_bootstrap_token: bool,
    /// The copies of Secrets that are delivered to the machines.
    secrets: DeliveredCopies,
    reboot: RebootPolicy,
    revision: Revision,
}

/// The per-machine input for building a configuration.
#[derive(Clone, Copy, Debug)]
pub struct ConfigurationInput<'a> {
    /// The Machine's name.
    pub name: &'a MachineName,
    /// The machine.
    pub machine: &'a Machine,
    /// The machine's role in the cluster.
    pub role: Role,
    /// The join target: the control plane node through which the machine joins the cluster after an
    /// installation. The init node is its own join target.
    pub server: Option<&'a topology::MachineEntry>,
    /// Whether the machine's disk is wiped.
    pub full_install: bool,
    /// The machine's existing configuration.
    pub existing: Option<&'a NixosConfiguration>,
}

impl DesiredState {
    /// The desired state of `cluster` at the resolved commit.
    pub fn new(
        cluster: &KubernetesCluster,
        repository: &GitUrl,
        commit: &CommitId,
        topology: &Topology,
        has_bootstrap_token: bool,
        secrets: DeliveredCopies,
    ) -> Self {
        let spec = &cluster.spec;
        let subdirectory = spec.configuration_subdir.clone();
        let mut desired_state = Self {
            repository: repository.clone(),
            commit: commit.clone(),
            subdirectory: subdirectory.filter(|path| !path.is_empty()),
            skips_submodules: spec.recurse_submodules == Some(false),
            credentials: spec.credentials_ref.clone(),
            in_store: spec.unsafe_secrets_in_nix_store.clone(),
            topology: topology.to_nix(),
            has_bootstrap_token: has_bootstrap_token && !spec.adopted,
            secrets,
            reboot: spec.rollout().reboot,
            revision: Revision::default(),
        };
        let generated = naming::content_hash(&desired_state.generated().to_string());
        desired_state.revision = Revision::new(commit.as_str(), &generated);
        desired_state
    }

    /// The copies of Secrets that are delivered to the machines.
    pub fn secrets(&self) -> &DeliveredCopies {
        &self.secrets
    }

    /// The revision: the Git commit, and the hash of everything that NICO adds to it (see `generated`).
    pub fn revision(&self) -> Revision {
        self.revision.clone()
    }

    /// The settings and generated content that go into the revision's hash. Fields that were added in
    /// later versions of NICO are omitted while they have their default value, so that upgrading NICO
    /// does not change the hash and start a rollout.
    fn generated(&self) -> Value {
        let mut generated = json!({
            "gitRepo": self.repository.as_str(),
            "configurationSubdir": self.subdirectory,
            "credentialsRef": self.credentials,
            "secretDelivery": delivery(&self.in_store),
            "cluster.nix": self.topology,
        });
        if self.has_bootstrap_token {
            generated[BOOTSTRAP_TOKEN] = json!(true);
        }
        if self.skips_submodules {
            generated["recurseSubmodules"] = json!(false);
        }
        if !self.secrets.is_empty() {
            generated["secrets"] = json!(self.secrets);
        }
        if self.reboot != RebootPolicy::Never {
            generated["reboot"] = json!(self.reboot);
        }
        generated
    }

    /// The NixosConfiguration of a machine.
    pub fn configuration(
        &self,
        cluster: &KubernetesCluster,
        member: &ConfigurationInput<'_>,
    ) -> NixosConfiguration {
        let ConfigurationInput { name, role, .. } = member;
        let cluster_name = cluster.name_any();
        let spec = NixosConfigurationSpec {
            git_repo: Some(self.repository.to_string()),
            reference: self.commit.to_string(),
            credentials_ref: self.credentials.clone(),
            flake: format!("#{name}"),
            on_remove_flake: (!cluster.spec.adopted).then(|| ON_REMOVE_FLAKE.to_owned()),
            configuration_subdir: self.subdirectory.clone(),
            recurse_submodules: self.skips_submodules.then_some(false),
            full_install: member.full_install,
            machine_ref: LocalReference {
                name: name.to_string(),
            },
            additional_files: self.files(&cluster_name, cluster, member),
            activation: with_reboot(self.reboot),
            hold: false,
        };
        with_metadata(cluster, *role, spec)
    }

    fn files(
        &self,
        cluster_name: &str,
        cluster: &KubernetesCluster,
        member: &ConfigurationInput<'_>,
    ) -> Vec<AdditionalFile> {
        let topology = AdditionalFile {
            path: CLUSTER_NIX.to_owned(),
            value_type: ValueType::Inline,
            inline: Some(match member.server {
                Some(server) => with_join(&self.topology, server),
                None => self.topology.clone(),
            }),
            ..AdditionalFile::default()
        };
        let is_in_store = |path: &str| self.in_store.iter().any(|it| it.path() == path);
        let secret = |path: &str, name: &str, key: &str| AdditionalFile {
            path: path.to_owned(),
            value_type: ValueType::SecretRef,
            secret_ref: Some(SecretKeyReference {
                name: match self.secrets.get(name) {
                    Some(copy) => copy.clone(),
                    // If the Secret and its copies were deleted, the configuration keeps the name of the
                    // copy that it already references.
                    None => lost_copy(member.existing, path, name)
                        .unwrap_or(name)
                        .to_owned(),
                },
                key: Some(key.to_owned()),
            }),
            deliver: match is_in_store(path) {
                true => Delivery::Flake,
                false => Delivery::Host,
            },
            unsafe_in_nix_store: is_in_store(path),
            ..AdditionalFile::default()
        };
        let tokens = naming::join_token(cluster_name);
        let join_token = secret(SecretFile::JoinToken.path(), &tokens, JOIN_TOKEN);
        // A file in the flake's source could change the system, so an adopted cluster gets only its token.
        if cluster.spec.adopted {
            let has_token = self.secrets.contains_key(&tokens)
                || lost_copy(member.existing, &join_token.path, &tokens).is_some();
            return Vec::from_iter(has_token.then_some(join_token));
        }
        let bootstrap_token = self
            .has_bootstrap_token
            .then(|| secret(BOOTSTRAP_TOKEN, &tokens, BOOTSTRAP_TOKEN));
        let key_pair = key_source(cluster, member.machine).map(|_| {
            let name = naming::machine_key(member.name.as_str());
            let path = SecretFile::MachineSshKey.path();
            [
                secret(path, &name, SSH_KEY),
                secret(&format!("{path}.pub"), &name, SSH_PUBLIC_KEY),
            ]
        });
        [topology, join_token]
            .into_iter()
            .chain(bootstrap_token)
            .chain(key_pair.into_iter().flatten())
            .collect()
    }
}

/// Where the secrets go, as a part of hashes that are stored.
pub(super) fn delivery(in_store: &[SecretFile]) -> Value {
    match in_store {
        [] => json!(Delivery::Host),
        files => json!(BTreeSet::from_iter(files)),
    }
}

/// The cluster's NixosConfiguration with this spec. Its metadata does not depend on the desired revision.
pub(crate) fn with_metadata(
    cluster: &KubernetesCluster,
    role: Role,
    spec: NixosConfigurationSpec,
) -> NixosConfiguration {
    let cluster_name = cluster.name_any();
    let name = naming::configuration(&cluster_name, &spec.machine_ref.name);
    let mut configuration = NixosConfiguration::new(&name, spec);
    configuration.metadata = ObjectMeta {
        namespace: cluster.namespace(),
        labels: Some(BTreeMap::from([
            (
                labels::CLUSTER.to_owned(),
                naming::label_value(&cluster_name),
            ),
            (labels::ROLE.to_owned(), role.as_str().to_owned()),
        ])),
        annotations: join_target_in_spec(&configuration.spec)
            .map(|server| BTreeMap::from([(labels::JOIN_TARGET.to_owned(), server.to_owned())])),
        owner_references: owner(cluster).map(|owner| vec![owner]),
        ..configuration.metadata
    };
    if cluster.spec.reboot_after_lockout == Some(false) {
        configuration
            .annotations_mut()
            .insert(labels::REBOOT_AFTER_LOCKOUT.to_owned(), "false".to_owned());
    }
    if cluster.spec.adopted {
        let annotations = configuration.annotations_mut();
        annotations.insert(labels::ADOPTED.to_owned(), "true".to_owned());
    }
    configuration
}

/// The copy of a Secret from which the existing configuration delivers the file at `path`.
fn lost_copy<'a>(
    existing: Option<&'a NixosConfiguration>,
    path: &str,
    secret: &str,
) -> Option<&'a str> {
    let mut files = existing?.spec.additional_files.iter();
    let file = files.find(|file| file.path == path)?;
    let name = &file.secret_ref.as_ref()?.name;
    naming::are_copies(name, secret).then_some(name)
}

/// The part of `activation` that the cluster manages. All other fields belong to the user.
fn with_reboot(reboot: RebootPolicy) -> Option<Activation> {
    (reboot != RebootPolicy::Never).then(|| Activation {
        reboot,
        ..Activation::default()
    })
}

/// The spec without the fields that belong to the user.
pub fn without_user_fields(existing: &NixosConfigurationSpec) -> NixosConfigurationSpec {
    let activation = existing.activation.as_ref();
    NixosConfigurationSpec {
        activation: activation.and_then(|activation| with_reboot(activation.reboot)),
        ..existing.clone()
    }
}

/// A configuration from a backup of the server, as the cluster would create it for a running machine of which it has no
/// record. It keeps a failure, so that the rejected system is not activated again.
pub fn held(stale: &NixosConfiguration) -> NixosConfiguration {
    let mut held = NixosConfiguration::new(&stale.name_any(), without_user_fields(&stale.spec));
    (held.spec.hold, held.spec.full_install) = (true, false);
    held.metadata.labels.clone_from(&stale.metadata.labels);
    (held.metadata.owner_references).clone_from(&stale.metadata.owner_references);
    let annotations = held.annotations_mut();
    annotations.clone_from(stale.annotations());
    annotations.retain(|key, _| [labels::ADOPTED, labels::JOIN_TARGET].contains(&&**key));
    annotations.insert(labels::RESTORED.to_owned(), "true".to_owned());
    let record = nico_api::node_change::NodeChange {
        failure: nico_api::node_change::NodeChange::without_previous(stale).failure,
        ..Default::default()
    };
    record.write_to(&mut held);
    held
}

/// The owner reference for the objects that a cluster creates. `None` only for a cluster that the
/// API server never stored.
pub fn owner(cluster: &KubernetesCluster) -> Option<OwnerReference> {
    Some(OwnerReference {
        block_owner_deletion: Some(true),
        ..cluster.controller_owner_ref(&())?
    })
}

/// Whether the configuration delivers a kubeadm bootstrap token.
pub fn uses_bootstrap_token(configuration: &NixosConfiguration) -> bool {
    let mut files = configuration.spec.additional_files.iter();
    files.any(|file| file.path == BOOTSTRAP_TOKEN)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{cluster, machine};
    use nico_api::references::SecretReference;

    fn desired_state(cluster: &KubernetesCluster) -> DesiredState {
        DesiredState::new(
            cluster,
            &"https://git.example/clusters.git".parse().unwrap(),
            &"a".repeat(40).parse().unwrap(),
            &Topology {
                cluster: "home".to_owned(),
                ..Topology::default()
            },
            false,
            DeliveredCopies::default(),
        )
    }

    fn configuration(cluster: &KubernetesCluster, machine: &Machine) -> NixosConfiguration {
        let member = ConfigurationInput {
            name: &machine.name_any().parse().unwrap(),
            machine,
            role: Role::Worker,
            server: None,
            full_install: false,
            existing: None,
        };
        desired_state(cluster).configuration(cluster, &member)
    }

    #[test]
    fn a_configuration_has_the_documented_form() {
        let mut cluster = cluster("home");
        cluster.spec.configuration_subdir = Some("clusters/home".to_owned());
        let mut machine = machine("w-01");
        machine.spec.ssh_key_secret_ref = Some(SecretReference {
            name: "w-01-key".to_owned(),
            namespace: None,
        });
        let created = serde_json::to_value(configuration(&cluster, &machine)).unwrap();
        assert_eq!(
            created,
            json!({
                "apiVersion": "nio.homystack.com/v1alpha1",
                "kind": "NixosConfiguration",
                "metadata": {
                    "name": "home-w-01",
                    "namespace": "default",
                    "labels": {"nico.homystack.com/cluster": "home", "nico.homystack.com/role": "worker"},
                    "ownerReferences": [{
                        "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster",
                        "name": "home", "uid": "home-uid", "controller": true, "blockOwnerDeletion": true,
                    }],
                },
                "spec": {
                    "gitRepo": "https://git.example/clusters.git",
                    "ref": "a".repeat(40),
                    "flake": "#w-01",
                    "onRemoveFlake": "#minimal",
                    "configurationSubdir": "clusters/home",
                    "fullInstall": false,
                    "machineRef": {"name": "w-01"},
                    "additionalFiles": [
                        {"path": "cluster.nix", "valueType": "Inline", "inline": desired_state(&cluster).topology, "deliver": "Flake"},
                        {"path": "join-token", "valueType": "SecretRef", "secretRef": {"name": "home-join-token", "key": "token"}, "deliver": "Host"},
                        {"path": "machine-ssh-key", "valueType": "SecretRef", "secretRef": {"name": "nico-key-of-w-01", "key": "ssh-privatekey"}, "deliver": "Host"},
                        {"path": "machine-ssh-key.pub", "valueType": "SecretRef", "secretRef": {"name": "nico-key-of-w-01", "key": "ssh-publickey"}, "deliver": "Host"},
                    ],
                },
            })
        );
    }

    #[test]
    fn no_key_is_derived_from_one_in_another_namespace() {
        let mut machine = machine("w-01");
        machine.spec.ssh_key_secret_ref = Some(SecretReference {
            name: "key".to_owned(),
            namespace: Some("keys".to_owned()),
        });
        let files = configuration(&cluster("home"), &machine)
            .spec
            .additional_files;
        assert!(files.iter().all(|file| file.path != "machine-ssh-key"));
    }

    #[test]
    fn the_ssh_key_is_delivered_unless_the_spec_disables_it() {
        let mut machine = machine("w-01");
        machine.spec.ssh_key_secret_ref = Some(SecretReference {
            name: "key".to_owned(),
            namespace: None,
        });
        let with = |deliver_ssh_key| {
            let mut cluster = cluster("home");
            cluster.spec.deliver_ssh_key = deliver_ssh_key;
            let revision = desired_state(&cluster).revision();
            (configuration(&cluster, &machine).spec, revision)
        };
        assert_eq!(with(Some(true)), with(None), "this would start a rollout");
        let (without, _) = with(Some(false));
        let paths = Vec::from_iter(without.additional_files.iter().map(|file| &*file.path));
        assert_eq!(paths, ["cluster.nix", "join-token"]);
        assert!(!is_same_revision(&with(None).0, &without));
    }

    #[test]
    fn only_fields_that_the_cluster_manages_count_as_a_difference() {
        let desired = configuration(&cluster("home"), &machine("w-01")).spec;
        let mut existing = desired.clone();
        existing.full_install = true;
        existing.activation = Some(nico_api::nixos_configuration::Activation::default());
        assert!(is_same_revision(&existing, &desired));
        existing.reference = "main".to_owned();
        assert!(!is_same_revision(&existing, &desired));
    }

    #[test]
    fn a_new_join_target_keeps_the_revision_but_allowing_a_reboot_changes_it() {
        let mut cluster = cluster("home");
        let desired = configuration(&cluster, &machine("w-01")).spec;
        let mut existing = desired.clone();
        let server = topology::MachineEntry::default();
        let text = with_join(&desired_state(&cluster).topology, &server);
        existing.additional_files[0].inline = Some(text);
        assert_ne!(existing, desired);
        assert!(is_same_revision(&existing, &desired));
        cluster.spec.rollout = serde_json::from_value(json!({"reboot": "IfNeeded"})).unwrap();
        let rebooting = configuration(&cluster, &machine("w-01")).spec;
        assert!(!is_same_revision(&existing, &rebooting));
        assert!(is_same_revision(&rebooting, &desired));
        let activation = serde_json::to_value(rebooting.activation).unwrap();
        assert_eq!(
            activation,
            json!({"reboot": "IfNeeded"}),
            "the other fields belong to the user"
        );
    }

    #[test]
    fn a_cluster_that_had_its_secrets_on_the_hosts_keeps_the_hashed_text() {
        let generated = desired_state(&cluster("home")).generated();
        assert_eq!(generated["secretDelivery"], "Host");
        assert_eq!(generated.as_object().unwrap().len(), 5);
    }

    #[test]
    fn the_revision_changes_with_every_generated_input() {
        let revision = |change: fn(&mut KubernetesCluster)| {
            let mut cluster = cluster("home");
            change(&mut cluster);
            desired_state(&cluster).revision().configuration_hash
        };
        let same = revision(|_| {});
        assert_eq!(same, revision(|cluster| cluster.spec.paused = true));
        assert_ne!(
            same,
            revision(|c| c.spec.configuration_subdir = Some("x".to_owned()))
        );
        assert_eq!(
            same,
            revision(|c| c.spec.secret_delivery = Some("Flake".to_owned()))
        );
        assert_ne!(
            same,
            revision(|c| c.spec.unsafe_secrets_in_nix_store = vec![SecretFile::JoinToken])
        );
        assert_ne!(
            same,
            revision(|c| {
                c.spec.credentials_ref = Some(LocalReference {
                    name: "creds".to_owned(),
                });
            })
        );
    }
}
