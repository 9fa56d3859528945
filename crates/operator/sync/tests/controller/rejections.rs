//! Commits that must change nothing.

use nico_api::labels;
use nico_sops::{Identity, KeyKind};
use serde_json::json;

use crate::lab::{Lab, encrypt, machine, secret};

const PASSWORD: &str = "stringData:\n  password: hunter2hunter2\n";

#[tokio::test]
async fn an_invalid_commit_changes_nothing_and_is_reported_with_file_and_line() {
    let lab = Lab::start().await;
    let owned = format!("  labels: {{{}: home}}\n", labels::CLUSTER);
    lab.apply(&secret(
        "home-join-token",
        &format!("{owned}stringData: {{token: generated}}\n"),
    ))
    .await;
    lab.apply(&lab.configuration("").replace(
        "{name: web}\nspec",
        &format!("\n  name: home-cp-01\n{owned}spec"),
    ))
    .await;
    let existing = lab.encrypted(&secret("existing", PASSWORD)).await;
    let good = lab.push(&[
        ("a.yaml", &machine("cp-01", "")),
        ("cluster.yaml", &lab.cluster("")),
        ("s.yaml", &existing),
    ]);
    lab.sync("Synced").await;
    let objects = lab.objects().await;
    let (sync, root) = (lab.git_sync().await, lab.repository());
    let validate = async || {
        nico_sync::validate(&lab.client, &sync, &root)
            .await
            .unwrap()
    };
    assert_eq!(validate().await, [""; 0]);
    let mut without_key = sync.clone();
    without_key
        .spec
        .decryption
        .as_mut()
        .unwrap()
        .secret_ref
        .name = "missing".to_owned();
    let errors = nico_sync::validate(&lab.client, &without_key, &root).await;
    assert_eq!(errors.unwrap(), [""; 0]);

    let own = nico_sync::recipients(&lab.client, &lab.git_sync().await)
        .await
        .unwrap()
        .remove(0);
    let stranger = Identity::generate(KeyKind::Classic);
    let encrypted =
        |name: &str, rest: &str| encrypt(&secret(name, rest), &own, "^(data|stringData)$");
    let files = "  additionalFiles:\n  - {path: a, valueType: Inline, inline: a}\n  - valueType: SecretRef\n";
    let binding =
        "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRoleBinding\nmetadata: {name: a}\n";
    let cases = [
        ("z.yaml", machine("b", "  sshPort: [1\n"), "7: invalid YAML"),
        ("cluster.yaml", lab.cluster("  dataPlane: {machines: [a]}\n  dataPlane: {machines: [b]}\n"), "9: duplicate key \"dataPlane\""),
        ("z.yaml", machine("b", "") + &machine("c", ""), "7: duplicate key \"apiVersion\""),
        ("z.json", "{\"apiVersion\": \"v1\", \"kind\": \"Secret\",\n\"metadata\": {\"name\": \"a\", \"name\": \"b\"}}".to_owned(), "2: duplicate key \"name\""),
        ("z.yaml", machine("b", "  sshHostKeys:\n  - ssh-ed25519 garbage\n"), "8: Machine/b: spec.sshHostKeys[0] is not a public key"),
        ("cluster.yaml", lab.cluster("").replace("file://", "https://me:hunter2@git.example"), "6: KubernetesCluster/home: spec.gitRepo is a URL with a password"),
        ("z.yaml", lab.configuration("").replace("file://", "https://me:hunter2@git.example"), "5: NixosConfiguration/web: spec.gitRepo is a URL with a password"),
        // The synced Machine loses its only address.
        ("a.yaml", machine("cp-01", "").replace("hostname: cp-01.test", "sshPort: 22"), ": Machine/cp-01: spec"),
        (
            "z.yaml",
            machine("b", "  sshProt: 1\n"),
            "7: Machine/b: unknown field spec.sshProt",
        ),
        (
            "z.yaml",
            machine("b", "").replace("metadata:\n", "metadata:\n  lables: {a: b}\n"),
            "4: Machine/b: unknown field metadata.lables",
        ),
        (
            "z.yaml",
            machine("b", "") + "---\n" + &machine("c", "  sshPort: 0\n"),
            "14: Machine/c: spec.sshPort: Invalid value: 0",
        ),
        (
            "z.yaml",
            machine("cp-01", ""),
            "4: Machine/cp-01: it is also defined at manifests/a.yaml:1",
        ),
        (
            "z.yaml",
            machine("../b", ""),
            "4: Machine/../b: the name must",
        ),
        (
            "z.yaml",
            machine("b", "").replace("nio.", "nico."),
            "1: Machine/b: apiVersion must be nio.homystack.com/v1alpha1",
        ),
        (
            "z.yaml",
            machine("b", "").replace("spec:", "  namespace: kube-system\nspec:"),
            "5: Machine/b: this sync writes only to",
        ),
        (
            "cluster.yaml",
            lab.cluster("  rollout:\n    maxUnavailable: 2\n"),
            "9: KubernetesCluster/home: unknown field spec.rollout.maxUnavailable",
        ),
        (
            "cluster.yaml",
            lab.cluster("  rollout:\n    maxUnavailableWorkers: two\n"),
            "9: KubernetesCluster/home: spec.rollout.maxUnavailableWorkers is \"two\"",
        ),
        (
            "cluster.yaml",
            lab.cluster("  rollout:\n    gates:\n    - name: a\n      objects:\n        apiVersion: v1\n        kind: Pod\n        expression: a = 1\n"),
            "14: KubernetesCluster/home: spec.rollout.gates[0].objects.expression is invalid: line 1, column 3",
        ),
        (
            "cluster.yaml",
            lab.cluster("  rollout:\n    maintenance:\n      windows: [{start: '22:00', end: '04:00'}]\n      timeZone: CEST\n"),
            "11: KubernetesCluster/home: spec.rollout.maintenance.timeZone is \"CEST\"",
        ),
        (
            "z.yaml",
            machine("b", "  sshKeySecretRef:\n    name: My key\n"),
            "8: Machine/b: spec.sshKeySecretRef.name is \"My key\"",
        ),
        (
            "cluster.yaml",
            lab.cluster("  paused: 'yes'\n"),
            "8: KubernetesCluster/home: spec.paused is \"yes\"; write true or false",
        ),
        (
            "z.yaml",
            lab.configuration(&format!(
                "{files}    secretRef: {{name: s}}\n    path: ../b\n"
            )),
            "12: NixosConfiguration/web: spec.additionalFiles[1].path: ",
        ),
        (
            "z.yaml",
            lab.configuration(&format!(
                "{files}    secretRef: {{name: main-sync-age}}\n    path: b\n"
            )),
            "11: NixosConfiguration/web: the Secret main-sync-age belongs to the sync",
        ),
        (
            "z.yaml",
            lab.configuration("")
                .replace("web}\nspec", "home-cp-01}\nspec"),
            "3: NixosConfiguration/home-cp-01: it belongs to the cluster home",
        ),
        (
            "z.yaml",
            binding.to_owned(),
            "2: ClusterRoleBinding/a: only Machine, ",
        ),
        (
            "z.yaml",
            lab.cluster("").replace("KubernetesCluster", "GitSync"),
            "2: GitSync/home: only Machine, ",
        ),
        (
            "kustomization.yaml",
            "resources: []".to_owned(),
            "1: Kustomize is not supported",
        ),
        (
            "z.yaml",
            secret("b", PASSWORD),
            "6: a Secret in Git must be encrypted",
        ),
        (
            "z.yaml",
            encrypt(&secret("b", PASSWORD), &own, "."),
            "1: only the data and stringData of a Secret can be encrypted",
        ),
        (
            "z.yaml",
            encrypt(&secret("b", PASSWORD), stranger.recipient(), "^stringData$"),
            "1: cannot decrypt the file: no key matches",
        ),
        (
            "z.yaml",
            encrypted("b", PASSWORD).replace("name: b", "name: c"),
            "1: cannot decrypt the file: its MAC does not match",
        ),
        (
            "z.yaml",
            encrypted("b", "data:\n  password: hunter2hunter2!\n"),
            "6: Secret/b: data.password is not base64",
        ),
        (
            "z.yaml",
            encrypted(
                "b",
                &format!(
                    "type: kubernetes.io/dockercfg\n{}",
                    PASSWORD.replace("password", ".dockercfg")
                ),
            ),
            "1: Secret/b: data[.dockercfg]: the API server rejects",
        ),
        (
            "s.yaml",
            encrypted(
                "existing",
                &format!("tpye: a\n{}", PASSWORD.replace("2\n", "22\n")),
            ),
            "5: Secret/existing: unknown field tpye",
        ),
        (
            "s.yaml",
            encrypted(
                "existing",
                &format!("immutable: a\n{}", PASSWORD.replace("2\n", "22\n")),
            ),
            ": Secret/existing: ",
        ),
        (
            "z.yaml",
            encrypted(
                "b",
                &format!("type: kubernetes.io/service-account-token\n{PASSWORD}"),
            ),
            "5: Secret/b: a ServiceAccount token",
        ),
        (
            "z.yaml",
            encrypted("main-sync-webhook", PASSWORD),
            "4: Secret/main-sync-webhook: the sync itself depends",
        ),
        (
            "z.yaml",
            encrypted("nico-machines", PASSWORD),
            "4: Secret/nico-machines: NICO manages",
        ),
        (
            "z.yaml",
            encrypted("home-kubeconfig", PASSWORD),
            "4: Secret/home-kubeconfig: NICO manages",
        ),
        (
            "z.yaml",
            encrypted("home-join-token", PASSWORD),
            "4: Secret/home-join-token: NICO manages",
        ),
    ];
    let mut reports = String::new();
    for (file, text, expected) in cases {
        lab.git(&["reset", "--hard", &good]);
        // The valid change comes first in every order.
        let commit = lab.push(&[
            ("a.yaml", &machine("cp-01", "  sshPort: 2222\n")),
            (file, &text),
        ]);
        let status = lab.sync("InvalidManifests").await;
        let [error] = &status.errors[..] else {
            panic!("{expected}: {:#?}", status.errors)
        };
        let place = format!("manifests/{file}:");
        let rest = error.strip_prefix(&place).unwrap_or_default();
        let rest = if expected.starts_with(':') {
            rest.trim_start_matches(char::is_numeric)
        } else {
            rest
        };
        assert!(
            rest.starts_with(expected),
            "expected {place}{expected}, got {error}"
        );
        assert_eq!(
            (
                status.last_attempted_commit.as_ref(),
                status.last_applied_commit.as_ref()
            ),
            (Some(&commit), Some(&good))
        );
        assert_eq!(validate().await, status.errors);
        assert_eq!(lab.objects().await, objects, "{expected}");
        reports += &json!(status).to_string();
    }
    reports += &lab
        .event("manifests/z.yaml:4: Secret/home-join-token")
        .await;
    // The second is the start of the password in base64.
    assert!(
        !reports.contains("hunter2") && !reports.contains("aHVudGVy"),
        "{reports}"
    );

    lab.git(&["reset", "--hard", &good]);
    std::os::unix::fs::symlink("../hosts", lab.repository().join("manifests/hosts")).unwrap();
    lab.push(&[]);
    let errors = lab.sync("InvalidManifests").await.errors;
    assert!(errors[0].starts_with("manifests/hosts: symbolic links"));
    assert_eq!(validate().await, errors);
}
