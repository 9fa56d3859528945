//! Names of NICO's labels, annotations, finalizers and field managers.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;

/// Label with the cluster's name, on claimed Machines and on every object that a cluster owns.
pub const CLUSTER: &str = "nico.homystack.com/cluster";

/// Label that accompanies [`CLUSTER`]: `control-plane` or `worker`.
pub const ROLE: &str = "nico.homystack.com/role";

/// Annotation on a claimed Machine with the UID of the claiming cluster. It prevents a cluster that
/// was deleted and recreated from inheriting the claims of its predecessor.
pub const CLUSTER_UID: &str = "nico.homystack.com/cluster-uid";

/// Annotation on a Machine that has had a full install. The full install is never repeated.
pub const FULL_INSTALLATION_APPLIED: &str = "nico.homystack.com/fullInstallationApplied";

/// Annotation on a NixosConfiguration during a rollout: the spec that the machine last ran, as
/// JSON. A node whose update fails is rolled back to this spec.
pub const PREVIOUS_SPEC: &str = "nico.homystack.com/previous-spec";

/// Annotation on a NixosConfiguration during an update: the machine's update before it, as JSON, if the rollout of that one
/// never finished. If the node fails after its turn, a rollback undoes both.
pub const SUPERSEDED_UPDATE: &str = "nico.homystack.com/superseded-update";

/// Annotation on a NixosConfiguration: the time at which a rollout started to update the machine
/// (RFC 3339). Removed when the update is complete and the Node is Ready.
pub const CHANGING_SINCE: &str = "nico.homystack.com/changing-since";

/// Annotation on a NixosConfiguration: the seconds that the drain and the health check of its last update
/// took, as JSON.
pub const UPDATE_SECONDS: &str = "nico.homystack.com/update-seconds";

/// Annotation on a NixosConfiguration: the rollout that failed on this machine, with the failed
/// step and its message, as JSON. Removed once another rollout has reached the machine, or has ended.
pub const FAILED_ROLLOUT: &str = "nico.homystack.com/failed-rollout";

/// Annotation on a NixosConfiguration or a MachineOperation: the evidence collected so far that
/// the node is healthy after its change, as JSON.
pub const HEALTH_CHECK: &str = "nico.homystack.com/health-check";

/// Label on a ServiceAccount in a workload cluster: the role of the kubeconfig that `nico kubeconfig --user` has created.
pub const USER_ROLE: &str = "nico.homystack.com/user-role";

/// Annotation on a ServiceAccount in a workload cluster: the time (RFC 3339) at which its kubeconfig expires. Changing
/// it does not change the kubeconfig.
pub const USER_EXPIRES: &str = "nico.homystack.com/user-expires";

/// Annotation on a NixosConfiguration: the watch over its node, from its update to the end of `rollout.watchTime`, as JSON.
pub const WATCH: &str = "nico.homystack.com/watch";

/// Annotation on a NixosConfiguration: the control plane node that the machine joins if it starts
/// with an empty disk. The machine's `cluster.nix` contains the same name.
pub const JOIN_TARGET: &str = "nico.homystack.com/join-target";

/// Annotation on a cluster's NixosConfiguration: a `metadata.generation` that the cluster expects to
/// restart nothing, such as a new join target. It is applied only to a host that has not drifted.
pub const NONDISRUPTIVE_GENERATION: &str = "nico.homystack.com/nondisruptive-generation";

/// Annotation with the value `true` on a Machine: systems are activated even if the boot check finds
/// that they could not boot on the host. A user sets it.
pub const SKIP_BOOT_CHECK: &str = "nio.homystack.com/skip-boot-check";

/// Annotation with the value `true` on a MachineOperation: the node can be disrupted safely. The
/// cluster controller sets it. A user can set it to skip the disruption check. On an EtcdRestore, a user sets
/// it to the object's UID to approve the plan.
pub const APPROVED: &str = "nico.homystack.com/approved";

/// Annotation on a cluster's NixosConfiguration or on an approved MachineOperation: the time (RFC 3339) until
/// which the result of the disruption check holds. No disruption starts later.
pub const PERMIT_EXPIRES: &str = "nico.homystack.com/permit-expires";

/// Annotation on a cluster's NixosConfiguration during its update: the number of seconds after which the host
/// stops an activation that hangs, and rolls back.
pub const ACTIVATION_TIMEOUT: &str = "nico.homystack.com/activation-timeout";

/// Annotation on a MachineOperation: the UID that the operation had when the operator first saw it.
/// An operation that is restored from a backup gets a new UID that no longer matches, and is not run.
pub const ORIGINAL_UID: &str = "nio.homystack.com/original-uid";

/// Label on the Pods with which the health check tests that a node of a workload cluster can start one.
pub const TEST_POD: &str = "nico.homystack.com/test-pod";

/// Annotation on a Node of a workload cluster: the labels, annotations and taints that NICO has set, as JSON.
pub const MANAGED_SETTINGS: &str = "nico.homystack.com/managed-settings";

/// Taint with which a new Node registers. NICO replaces it with the declared taints.
pub const UNINITIALIZED: &str = "nico.homystack.com/uninitialized";

/// Taint that NICO gives the Node of a machine that is off.
pub const OUT_OF_SERVICE: &str = "node.kubernetes.io/out-of-service";

/// Annotation on a KubernetesCluster while `nico notify` runs: the ID of the test notification.
pub const TEST_NOTIFICATION: &str = "nico.homystack.com/test-notification";

/// Annotation on a Machine: a line for each address of its power control, with the fingerprint of its pinned certificate.
pub const POWER_CERTIFICATE: &str = "nio.homystack.com/power-certificate";

/// Annotation on a Machine: a line for each of its plugs, with the address and the pinned ID.
pub const POWER_ID: &str = "nio.homystack.com/power-id";

/// Annotation on a Machine: a hash of the outlets whose power cycle the host has followed.
pub const POWER_VERIFIED: &str = "nio.homystack.com/power-verified";

/// Annotation on a Machine: the way in which its power control has contradicted the host. The next verification removes it.
pub const POWER_REVOKED: &str = "nio.homystack.com/power-revoked";

/// Annotation on a Machine: the progress of the last request to switch its power, as JSON.
pub const POWER_SWITCH: &str = "nio.homystack.com/power-switch";

/// Annotation with the value `true` that accompanies [`MAINTENANCE`]: the Node stays cordoned, and counts as unavailable.
pub const DRAINED: &str = "nico.homystack.com/drained";

/// Annotation on a KubernetesCluster from `nico stop` until the cluster is back: the request and its progress, as JSON.
pub const STOP: &str = "nico.homystack.com/stop";

/// Annotation on a Machine: the time (RFC 3339) at which a user confirmed that it is off. It counts for ten minutes.
pub const CONFIRMED_OFF: &str = "nico.homystack.com/confirmed-off";

/// Annotation on a Machine: the progress of its remediation, as JSON.
pub const REMEDIATION: &str = "nico.homystack.com/remediation";

/// Label on a Job in a workload cluster: the gate that it checks.
pub const GATE: &str = "nico.homystack.com/gate";

/// Annotation that accompanies [`GATE`]: the check to which the Job belongs, as JSON.
pub const GATE_RUN: &str = "nico.homystack.com/gate-run";

/// Annotation on a Node of a workload cluster: the time at which NICO started to drain it (RFC
/// 3339).
pub const DRAINING_SINCE: &str = "nico.homystack.com/draining-since";

/// Annotation that accompanies [`DRAINING_SINCE`]: the rollout for which the Node is drained.
pub const DRAINING_FOR: &str = "nico.homystack.com/draining-for";

/// Annotation on a cluster's kubeconfig Secret: the Machine from which the kubeconfig was read.
pub const KUBECONFIG_MACHINE: &str = "nico.homystack.com/kubeconfig-machine";

/// Annotation on a cluster's NixosConfiguration that was restored from a backup. The machine is
/// assumed to run the configuration, although the status is missing.
pub const RESTORED: &str = "nico.homystack.com/restored";

/// Annotation on the NixosConfiguration of a leaving machine, with its generation: the system of `onRemoveFlake` is
/// staged on the host.
pub const STAGE_RESET: &str = "nico.homystack.com/stage-reset";

/// Annotation on the NixosConfiguration of a leaving machine: the commit from which its reset system is built, because its own
/// has failed or is unproven.
pub const RESET_COMMIT: &str = "nico.homystack.com/reset-commit";

/// Annotation on a NixosConfiguration, with the boot ID of `status.trial`: the system becomes the boot default.
pub const TRIAL_PASSED: &str = "nico.homystack.com/trial-passed";

/// Annotation on a NixosConfiguration, with the boot ID of `status.trial`: the host reboots into its previous system.
pub const TRIAL_FAILED: &str = "nico.homystack.com/trial-failed";

/// Annotation on a KubernetesCluster with `spec.adopted`: the commit whose plan the user has confirmed
/// in `nico adopt`. The adoption starts only while `spec.ref` resolves to this commit.
pub const ADOPTION_CONFIRMED: &str = "nico.homystack.com/adoption-confirmed";

/// Annotation with the value `true` on the NixosConfigurations of an adopted cluster. Deleting such a
/// configuration changes nothing on its host, and its first host files wait for the next activation.
pub const ADOPTED: &str = "nico.homystack.com/adopted";

/// Annotation that passes a cluster's `rebootAfterLockout` on to its NixosConfigurations, with their next change.
pub const REBOOT_AFTER_LOCKOUT: &str = "nico.homystack.com/reboot-after-lockout";

/// Annotation on a copy of a Secret that is delivered to a cluster's machines: the name of the
/// original Secret.
pub const COPY_OF: &str = "nico.homystack.com/copy-of";

/// Annotation with the value `true` on a Node of a workload cluster: NICO cordoned the Node and
/// will uncordon it.
pub const CORDONED: &str = "nico.homystack.com/cordoned";

/// Annotation on a Machine whose SSH host key has changed: the fingerprint of the new key. A user
/// sets it to replace the pinned key with the new one.
pub const RESET_HOST_KEY: &str = "nio.homystack.com/reset-host-key";

/// Annotation that triggers an immediate reconcile and resets the backoff whenever its value
/// changes. `nico reconcile` sets it.
pub const RECONCILE_AT: &str = "nio.homystack.com/reconcile-at";

/// Annotation with the value `true` on a KubernetesCluster: has the same effect as `spec.paused`.
/// `nico pause` sets it if a manifest says `paused: false`, which would undo a change to the spec. A paused
/// cluster sets it on each NixosConfiguration that has never been applied.
pub const PAUSED: &str = "nico.homystack.com/paused";

/// Annotation with the value `true` on a Machine: has the same effect as `spec.maintenance`.
/// `nico machines maintenance` sets it if a manifest says `maintenance: false`.
pub const MAINTENANCE: &str = "nio.homystack.com/maintenance";

/// Annotation on a KubernetesCluster: the rollback that `nico rollback` requested, as JSON. The
/// operator removes it once a newer commit changes a system.
pub const ROLLBACK: &str = "nico.homystack.com/rollback";

/// Annotation on a KubernetesCluster: the restart that `nico restart` requested, as JSON. On a MachineOperation that
/// a cluster has created: the restart to which it belongs.
pub const RESTART: &str = "nico.homystack.com/restart";

/// Annotation on a KubernetesCluster: the override of its maintenance windows that `nico override` requested, as JSON.
pub const OVERRIDE: &str = "nico.homystack.com/override";

/// Annotation with the value `true` on a NixosConfiguration that is being deleted: completes the
/// deletion without changing the host. A user sets it.
pub const FORCE_REMOVE: &str = "nio.homystack.com/force-remove";

/// Annotation on a cluster's NixosConfiguration, set to the object's UID: the cluster has decided that the
/// machine leaves. Without it, deleting the object changes nothing on the host.
pub const REMOVAL_APPROVED: &str = "nico.homystack.com/removal-approved";

/// Annotation on a NixosConfiguration, set to the value of `status.fullInstallStartedTime`: allows
/// erasing the disk again after that full install failed or its outcome is unknown. A user sets it.
pub const REPEAT_FULL_INSTALL: &str = "nio.homystack.com/repeat-full-install";

/// Annotation on a Machine during and after an EtcdRestore: its part in the restore,
/// as JSON. It is removed once the host may take part in its cluster again. A label with the same name and the value
/// `true` accompanies it.
pub const RESTORE: &str = "nico.homystack.com/restore";

/// Annotation on a KubernetesCluster, set to the object's UID: a user has confirmed its deletion. `nico delete` sets it.
pub const DELETION_CONFIRMED: &str = "nico.homystack.com/deletion-confirmed";
/// Annotation on a KubernetesCluster: the Machines whose removal a user has approved, and the approved entries of
/// `status.pendingTaints`, separated by spaces. The operator takes out each Machine that has left or is no longer leaving, and
/// each taint that is no longer declared.
pub const APPROVED_REMOVALS: &str = "nico.homystack.com/approved-removals";
/// Annotation on a KubernetesCluster, as JSON: the changes of critical settings that a user has approved. `nico approve` sets it.
pub const APPROVED_SETTINGS: &str = "nico.homystack.com/approved-settings";

/// Annotation on a KubernetesCluster: the incarnation whose CA may take the place of the cluster's. `nico approve` and a
/// restore of etcd set it.
pub const APPROVED_INCARNATION: &str = "nico.homystack.com/approved-incarnation";

/// Annotation on a KubernetesCluster: its personal kubeconfigs that are not revoked, as `NAME=UID` of their ServiceAccounts.
/// A restore of etcd revokes all others.
pub const KUBECONFIGS: &str = "nico.homystack.com/kubeconfigs";

/// Annotation with the value `true` on a KubernetesCluster: its deletion does not wait for a backup. With the start time
/// of a rollout, that rollout does not. With `true` on an EtcdRestore, it skips the backup of the data that is replaced.
pub const SKIP_BACKUP: &str = "nico.homystack.com/skip-backup";

/// Label with the value [`PENDING`] on a Machine that has been enrolled but not yet accepted.
pub const ENROLMENT: &str = "nico.homystack.com/enrolment";

/// The value of [`ENROLMENT`].
pub const PENDING: &str = "pending";

/// Annotation on a Machine that has booted from the network: the record of that boot, as JSON.
pub const BOOT: &str = "nico.homystack.com/boot";

/// Annotation on a Machine whose spec is in Git: its `spec.ipAddress`, a space, and the address to which the host has
/// moved. It has no effect once the spec has another address.
pub const MOVED: &str = "nico.homystack.com/moved";

/// Annotation on the operator's Lease after a restore, with the time of the backup. No operator
/// becomes leader while the annotation is present.
pub const PAUSED_AFTER_RESTORE: &str = "nico.homystack.com/held";

/// Annotation on the operator's Lease during `nico server move`, with the stage of the move. The server is read-only meanwhile.
pub const SERVER_MOVE: &str = "nico.homystack.com/server-move";

/// Annotation on the Machine on which NICO runs: `true` if NICO could log in through another machine before the last
/// activation, and otherwise `false`.
pub const OUTSIDE_LOGIN: &str = "nico.homystack.com/outside-login";

/// Annotation on a KubernetesCluster with `spec.promotion`: a commit that it gets without a soak, and the time of that request,
/// separated by a space. Each value takes effect once. `nico override --promote` sets it.
pub const PROMOTE: &str = "nico.homystack.com/promote";

/// Label on an object that is synced from Git: the name of its GitSync.
pub const SYNC: &str = "nico.homystack.com/sync";

/// Annotation on a synced cluster or configuration: the commit to run in place of the head of `spec.ref`.
pub const SYNCED_COMMIT: &str = "nico.homystack.com/synced-commit";

/// Annotation on a synced object: the labels, annotations and pause flag that were last applied from Git, as JSON.
pub const SYNCED_FIELDS: &str = "nico.homystack.com/synced-fields";

/// Annotation on a GitSync: a commit, followed by the Machines that it may erase, separated by spaces.
pub const APPROVED_ERASURES: &str = "nico.homystack.com/approved-erasures";

/// Finalizer on a GitSync: releases the synced objects without deleting them.
pub const SYNC_FINALIZER: &str = "nico.homystack.com/sync";

/// Field manager of the GitSync controller.
pub const SYNC_CONTROLLER: &str = "nico-sync-controller";

/// Finalizer on a NixosConfiguration: removes the configuration from the machine.
pub const CONFIGURATION_FINALIZER: &str = "nio.homystack.com/remove";

/// Finalizer on a KubernetesCluster: releases all machines.
pub const CLUSTER_FINALIZER: &str = "nico.homystack.com/cluster";

/// Finalizer on a running EtcdRestore: returns the nodes to their old data.
pub const RESTORE_FINALIZER: &str = "nico.homystack.com/restore";

/// Field manager of the EtcdBackup and EtcdRestore controllers.
pub const BACKUP_CONTROLLER: &str = "nico-backup-controller";

/// Field manager of the Machine controller.
pub const MACHINE_CONTROLLER: &str = "nio-machine-controller";

/// Field manager of the NixosConfiguration controller.
pub const CONFIGURATION_CONTROLLER: &str = "nio-configuration-controller";

/// Field manager of the MachineOperation controller.
pub const OPERATION_CONTROLLER: &str = "nio-operation-controller";

/// Field manager of the KubernetesCluster controller.
pub const CLUSTER_CONTROLLER: &str = "nico-cluster-controller";

/// Reads [`PERMIT_EXPIRES`]. A value that is not a time has expired.
pub fn permit_expiry(object: &impl ResourceExt) -> Option<Timestamp> {
    let text = object.annotations().get(PERMIT_EXPIRES)?;
    Some(text.parse().unwrap_or(Timestamp::UNIX_EPOCH))
}
