//! The rights in `deploy/rbac.yaml` are enough for the operator, and none too many.

use anyhow::{Context, Result, ensure};
use nico_e2e::{Lab, asked_for, rights_of, skipped};
use nico_sandbox::FIVE_HOSTS;
use tempfile::TempDir;

pub(super) const RBAC: &str = include_str!("../../../deploy/rbac.yaml");
pub(super) const NAMESPACE: &str = "nico-system";
const OPERATOR: &str = "nico-operator";

/// An operation that the operator can only report on.
const OPERATION: &str = "apiVersion: nio.homystack.com/v1alpha1
kind: MachineOperation
metadata: {name: reboot}
spec: {machineRef: {name: absent}, type: Reboot}
";

const BACKUPS: &str = "for backups and restores, which `recovery` runs with these rights";

/// What the operator may do though it does not in this test, and why it needs it.
const UNSEEN: &[(&str, &str)] = &[
    (
        "create nixosconfigurations.nio.homystack.com",
        "asked for besides `patch` when the patch makes the object; a log has one line for both",
    ),
    (
        "create machineoperations.nio.homystack.com",
        "a cluster creates one only to remove the etcd member of a control plane that leaves",
    ),
    (
        "delete machineoperations.nio.homystack.com",
        "a finished operation is deleted after a day",
    ),
    ("create etcdbackups.nico.homystack.com", BACKUPS),
    ("delete etcdbackups.nico.homystack.com", BACKUPS),
    ("get etcdbackups.nico.homystack.com", BACKUPS),
    ("patch etcdbackups/status.nico.homystack.com", BACKUPS),
    ("get etcdrestores.nico.homystack.com", BACKUPS),
    ("patch etcdrestores.nico.homystack.com", BACKUPS),
    ("patch etcdrestores/status.nico.homystack.com", BACKUPS),
    (
        "update kubernetesclusters/finalizers.nico.homystack.com",
        "asked for by servers with the admission plugin OwnerReferencesPermissionEnforcement",
    ),
];

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_does_its_work_with_the_rights_that_it_is_given_and_needs_all_of_them()
-> Result<()> {
    if skipped() {
        return Ok(());
    }
    let logs = TempDir::new()?;
    let log = logs.path().join("audit.log");
    let log_path = log.to_str().context("a path in UTF-8")?;
    let options = ["--authorization-mode", "RBAC", "--audit-log-path", log_path];
    let environment = [("NICO_NAMESPACE", NAMESPACE)];
    let mut lab = Lab::prepare(FIVE_HOSTS, &environment, &options).await?;
    lab.apply(RBAC).await?;
    lab.use_service_account(NAMESPACE).await?;
    lab.restart_operator()?;
    lab.run(async |lab| {
        lab.create_machines().await?;
        lab.apply(OPERATION).await?;
        lab.apply(&lab.cluster("home")).await?;
        let ready = [
            "wait",
            "--for=condition=Ready",
            "kcluster/home",
            "--timeout=300s",
        ];
        lab.kubectl(&ready).await?;
        lab.delete("home").await?;
        lab.assert_nothing_is_left().await
    })
    .await?;
    lab.stack.stop_operator();

    let user = format!("system:serviceaccount:{NAMESPACE}:{OPERATOR}");
    let roles = [
        ("clusterrole", "ClusterRoleBinding \"nico-operator\""),
        ("role", "RoleBinding \"nico-operator/nico-system\""),
    ];
    for (kind, binding) in roles {
        let role = [
            "get",
            kind,
            OPERATOR,
            "--namespace",
            NAMESPACE,
            "--output",
            "json",
        ];
        let given = rights_of(&serde_json::from_str(&lab.kubectl(&role).await?)?);
        let (used, refused) = asked_for(&log, &user, binding)?;
        ensure!(refused.is_empty(), "the operator was refused: {refused:#?}");
        let known = |right: &String| UNSEEN.iter().any(|(unseen, _)| unseen == right);
        let unused: Vec<_> = given
            .difference(&used)
            .filter(|right| !known(right))
            .collect();
        ensure!(
            unused.is_empty(),
            "the {kind} allows what is never asked for: {unused:#?}"
        );
    }
    Ok(())
}
