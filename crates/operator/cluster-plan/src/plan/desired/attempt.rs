//! The hash that identifies one attempt at a rollout, called `attempt` in the planner.
//!
//! Failures and drains are recorded with this hash, so a rollout with another hash starts afresh.
//! The hashed fields of `spec.rollout` are listed explicitly. If the whole struct were hashed, a
//! NICO version that adds a field would change every hash and so retry every failed rollout.

use kube::ResourceExt;
use nico_api::kubernetes_cluster::{DrainTimeoutPolicy, Revision, RolloutFailure, RolloutStrategy};
use nico_api::nixos_configuration::RebootPolicy;
use nico_api::node_change::NodeChange;
use nico_api::{KubernetesCluster, labels};
use serde_json::{Value, json};

use crate::naming;
use crate::observed::Observed;

/// Hashes the target revision, the strategy, and the user's last request to retry.
pub(crate) fn of(cluster: &KubernetesCluster, target: Option<&Revision>) -> String {
    let revision = |target: &Revision| {
        json!({
            "commit": target.commit,
            "shortCommit": target.short_commit,
            "configurationHash": target.configuration_hash,
        })
    };
    let fields = json!({
        "revision": target.map(revision),
        "strategy": cluster.spec.rollout.as_ref().map(strategy),
        "request": cluster.annotations().get(labels::RECONCILE_AT),
    });
    naming::content_hash(&fields.to_string())
}

/// The hash of the rollout in the cluster's stored status. A recorded failure with another hash is over.
pub fn current(cluster: &KubernetesCluster) -> String {
    let rollout = cluster.status.as_ref().and_then(|it| it.rollout.as_ref());
    let target = rollout.map(|it| Revision::new(&it.target_commit, &it.target_hash));
    let failure = rollout.and_then(|it| it.failure.as_ref());
    failure.map_or_else(
        || of(cluster, target.as_ref()),
        |it| it.failure.attempt.clone(),
    )
}

/// The identity of the current rollout.
#[derive(Clone, Debug)]
pub(crate) struct Attempt {
    pub(crate) hash: String,
    /// The hash of everything but the members; `None` if every node has the commit, so that only they can be at fault.
    pub(crate) inputs: Option<String>,
    /// The failure of this rollout in the last status.
    pub(crate) failure: Option<RolloutFailure>,
}

impl Attempt {
    /// A rollout that has failed keeps its hash when machines come or go, because that does not repair its commit.
    pub(crate) fn of(observed: &Observed, target: Option<&Revision>) -> Self {
        let cluster = &observed.cluster;
        let inputs = target.and_then(|it| inputs(observed, &it.commit));
        let reported = cluster
            .status
            .as_ref()
            .and_then(|it| it.rollout.as_ref()?.failure.as_ref());
        let recorded = observed
            .configurations
            .values()
            .filter_map(|it| NodeChange::without_previous(it).failure);
        let mut failures = reported
            .map(|it| it.failure.clone())
            .into_iter()
            .chain(recorded);
        let failure = inputs
            .as_ref()
            .and_then(|_| failures.find(|it| it.inputs == inputs));
        let hash = failure.map_or_else(|| of(cluster, target), |it| it.attempt);
        Self {
            failure: reported.filter(|it| it.failure.attempt == hash).cloned(),
            hash,
            inputs,
        }
    }
}

fn inputs(observed: &Observed, commit: &str) -> Option<String> {
    let mut applied = observed
        .configurations
        .values()
        .filter_map(|it| it.status.as_ref()?.applied_commit.as_ref());
    applied.find(|it| *it != commit)?;
    let spec = &observed.cluster.spec;
    let token = observed
        .secrets
        .copy_to_deliver(&naming::join_token(&observed.name()));
    let settings = json!([
        spec.git_repo,
        spec.configuration_subdir,
        spec.credentials_ref,
        spec.recurse_submodules,
        super::configuration::delivery(&spec.unsafe_secrets_in_nix_store),
        spec.delivers_ssh_key(),
        spec.control_plane_endpoint,
        token
    ]);
    Some(of(
        &observed.cluster,
        Some(&Revision::new(commit, &settings.to_string())),
    ))
}

fn strategy(strategy: &RolloutStrategy) -> Value {
    let mut fields = json!({
        "order": strategy.order,
        "maxUnavailableWorkers": strategy.max_unavailable_workers,
        "drain": {
            "enabled": strategy.drain.enabled,
            "timeout": strategy.drain.timeout,
            "deleteEmptyDirData": strategy.drain.delete_empty_dir_data,
        },
        "nodeReadyTimeout": strategy.node_ready_timeout,
        "onFailure": strategy.on_failure,
    });
    if strategy.drain.force {
        fields["drain"]["force"] = json!(true);
    }
    if strategy.drain.on_timeout != DrainTimeoutPolicy::Fail {
        fields["drain"]["onTimeout"] = json!(strategy.drain.on_timeout);
    }
    if !strategy.drain.skip.is_empty() {
        fields["drain"]["skip"] = json!(strategy.drain.skip);
    }
    if strategy.reboot != RebootPolicy::Never {
        fields["reboot"] = json!(strategy.reboot);
    }
    if !strategy.exempt_from_health_check.is_empty() {
        fields["exemptFromHealthCheck"] = json!(strategy.exempt_from_health_check);
    }
    if !strategy.gates.is_empty() {
        fields["gates"] = json!(strategy.gates);
        // The order of the fields in a Job's spec depends on how the cluster was read.
        fields["gates"].sort_all_objects();
    }
    fields
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::cluster;

    /// Existing clusters store these hashes. If they changed, failed rollouts would be retried.
    #[test]
    fn the_hash_of_a_rollout_never_changes() {
        let target = Revision::new(&"a".repeat(40), "sha256:0");
        for (rollout, expected) in [
            (
                json!(null),
                "sha256:cd74e54a2d84ba4a2e69dd45714bffc43e41cffc1b2cb2fc0ffbdfb824805a44",
            ),
            (
                json!({}),
                "sha256:8dd69b53a3593f19ca1ec7e853f8048af789ea359acfa574197a4b0c6d78fa31",
            ),
            (
                json!({"minHealthyTime": "5s"}),
                "sha256:8dd69b53a3593f19ca1ec7e853f8048af789ea359acfa574197a4b0c6d78fa31",
            ),
            (
                json!({"drain": {"force": true}, "reboot": "IfNeeded", "maxUnavailableWorkers": "50%"}),
                "sha256:a7aa8346c8a0f0ae3d3d852d2722e2e57c094ea42d5d08e79bf9bd0dacafc085",
            ),
        ] {
            let mut cluster = cluster("home");
            cluster.spec.rollout = serde_json::from_value(rollout.clone()).unwrap();
            assert_eq!(of(&cluster, Some(&target)), expected, "{rollout}");
        }
    }

    #[test]
    fn the_order_of_the_fields_of_a_job_does_not_count() {
        let hashed = |spec| {
            let gates = json!({"gates": [{"name": "a", "job": {"namespace": "a", "spec": spec}}]});
            strategy(&serde_json::from_value(gates).unwrap()).to_string()
        };
        assert_eq!(
            hashed(json!({"a": 1, "b": 2})),
            hashed(json!({"b": 2, "a": 1}))
        );
        assert_ne!(
            hashed(json!({"a": 1, "b": 2})),
            hashed(json!({"a": 2, "b": 1}))
        );
    }
}
