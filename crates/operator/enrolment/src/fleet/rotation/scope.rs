//! Finds the Secret to rotate, the logins that use it, and the objects that a rotation would harm. No I/O.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use nico_api::references::SecretReference;
use nico_api::{GitSync, KubernetesCluster, Machine, NixosConfiguration, labels};
use nico_cluster_plan::naming::label_value;
use nico_cluster_plan::plan::configuration::SSH_KEY;

use super::super::KEY_SECRET;
use super::keyring::Key;

/// A login to a machine, or to one of its jump hosts.
pub(super) struct Login<'a> {
    pub(super) machine: &'a Machine,
    /// The number of steps from the machine back to the host: 0 for the machine, 1 for its last jump host.
    pub(super) depth: usize,
    /// The Machine's name, or the jump host's user and address.
    pub(super) name: String,
    /// The Secret with the key.
    pub(super) secret: &'a str,
}

/// Returns the logins that use a key from a Secret in `namespace`. A jump host that several machines share is listed
/// once.
pub(super) fn logins<'a>(machines: &'a [Machine], namespace: &str) -> Vec<Login<'a>> {
    let mut logins = BTreeMap::new();
    for machine in machines {
        let own_namespace = machine.namespace().unwrap_or_default();
        let mut add = |depth, name: String, reference: Option<&'a SecretReference>| {
            let Some(reference) = reference else { return };
            let given = reference.namespace.as_deref().filter(|it| !it.is_empty());
            if given.unwrap_or(&own_namespace) == namespace {
                let secret = reference.name.as_str();
                let login = Login {
                    machine,
                    depth,
                    name: name.clone(),
                    secret,
                };
                logins.entry((name, secret)).or_insert(login);
            }
        };
        let own_key = machine.spec.ssh_key_secret_ref.as_ref();
        let name = match own_namespace == namespace {
            true => machine.name_any(),
            false => format!("{own_namespace}/{}", machine.name_any()),
        };
        add(0, name, own_key);
        for (index, jump) in machine.spec.proxy_jump.iter().rev().enumerate() {
            let inherited = own_key.filter(|_| jump.ssh_password_secret_ref.is_none());
            let name = format!("{}@{}:{}", jump.ssh_user, jump.hostname, jump.port());
            add(
                index + 1,
                name,
                jump.ssh_key_secret_ref.as_ref().or(inherited),
            );
        }
    }
    logins.into_values().collect()
}

/// Chooses the Secret if the user has not named one. The error lists the candidates.
pub(super) fn default_secret<'a>(logins: &[Login<'a>]) -> Result<&'a str, Vec<&'a str>> {
    let names = Vec::from_iter(BTreeSet::from_iter(logins.iter().map(|login| login.secret)));
    match names[..] {
        [] => Ok(KEY_SECRET),
        [name] => Ok(name),
        _ if names.contains(&KEY_SECRET) => Ok(KEY_SECRET),
        _ => Err(names),
    }
}

/// Returns whether `machine` belongs to `cluster`.
pub(super) fn is_member(machine: &Machine, cluster: &KubernetesCluster) -> bool {
    machine.namespace() == cluster.namespace()
        && machine.label(labels::CLUSTER) == Some(&label_value(&cluster.name_any()))
}

/// Explains why a configuration would put the new key into the Nix store.
pub(super) fn exposing_file(secret: &str, configurations: &[NixosConfiguration]) -> Option<String> {
    let configuration = configurations.iter().find(|configuration| {
        let files = configuration.spec.additional_files.iter();
        let files = files.filter(|file| !file.is_for_host());
        let mut references = files.filter_map(|file| file.secret_ref.as_ref());
        references.any(|reference| reference.name == secret)
    })?;
    Some(format!(
        "NixosConfiguration {} would copy the new key into the Nix store; remove that file, or its `unsafeInNixStore`",
        configuration.name_any()
    ))
}

/// Explains why a configuration would fail once the Secret has more than one entry.
pub(super) fn ambiguous_file(
    secret: &str,
    configurations: &[NixosConfiguration],
) -> Option<String> {
    let configuration = configurations.iter().find(|configuration| {
        let files = configuration.spec.additional_files.iter();
        let mut references = files.filter_map(|file| file.secret_ref.as_ref());
        references.any(|reference| reference.name == secret && reference.key.is_none())
    })?;
    Some(format!(
        "NixosConfiguration {} delivers it as a file, and the rotation adds entries to it; remove that file, or add \
         `key: {SSH_KEY}` to its secretRef",
        configuration.name_any()
    ))
}

/// Explains why NICO would lose its access to Git: an object also uses the Secret as its Git credentials.
pub(super) fn git_user(
    secret: &str,
    clusters: &[KubernetesCluster],
    configurations: &[NixosConfiguration],
    syncs: &[GitSync],
) -> Option<String> {
    let clusters = clusters
        .iter()
        .map(|it| ("KubernetesCluster", it.name_any(), &it.spec.credentials_ref));
    let configurations = configurations.iter().map(|it| {
        (
            "NixosConfiguration",
            it.name_any(),
            &it.spec.credentials_ref,
        )
    });
    let syncs = syncs
        .iter()
        .map(|it| ("GitSync", it.name_any(), &it.spec.credentials_ref));
    let mut users = clusters.chain(configurations).chain(syncs);
    let (kind, name, _) =
        users.find(|(_, _, reference)| reference.as_ref().is_some_and(|it| it.name == secret))?;
    Some(format!(
        "{kind} {name} also uses it for Git, and the Git server does not know the new key; give its credentialsRef \
         a Secret of its own"
    ))
}

/// Explains why a login would stop working: it has one of the `old` keys from another Secret than `rotated`.
pub(super) fn duplicate_key(
    rotated: &str,
    old: &[Key],
    logins: &[Login<'_>],
    secrets: &[Secret],
) -> Option<String> {
    let mut others = secrets.iter().filter(|secret| secret.name_any() != rotated);
    let login = others.find_map(|secret| {
        let login = logins
            .iter()
            .find(|login| login.secret == secret.name_any())?;
        old.contains(&Key::in_secret(secret, SSH_KEY)?)
            .then_some(login)
    })?;
    Some(format!(
        "{} uses the same key from Secret {}; change its sshKeySecretRef to {rotated}",
        login.name, login.secret
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    fn machine(namespace: &str, name: &str, spec: Value) -> Machine {
        let metadata =
            json!({"namespace": namespace, "name": name, "labels": {labels::CLUSTER: "home"}});
        Machine {
            metadata: from_value(metadata).unwrap(),
            ..Machine::new(name, from_value(spec).unwrap())
        }
    }

    #[test]
    fn jump_hosts_and_other_namespaces_are_found() {
        let key = json!({"name": "key"});
        let jumps = json!([
            {"hostname": "outer", "sshUser": "u", "sshKeySecretRef": {"name": "other"}},
            {"hostname": "password", "sshUser": "u", "sshPasswordSecretRef": {"name": "word"}},
            {"hostname": "inner", "sshUser": "u"},
        ]);
        let machines = [
            machine(
                "here",
                "a",
                json!({"sshKeySecretRef": key, "proxyJump": jumps}),
            ),
            machine(
                "here",
                "b",
                json!({"sshKeySecretRef": key, "proxyJump": jumps}),
            ),
            machine(
                "here",
                "c",
                json!({"sshPasswordSecretRef": {"name": "word"}}),
            ),
            machine("there", "d", json!({"sshKeySecretRef": key})),
            machine(
                "there",
                "e",
                json!({"sshKeySecretRef": {"name": "key", "namespace": "here"}}),
            ),
        ];
        let logins = logins(&machines, "here");
        let found = Vec::from_iter(logins.iter().map(|it| (&*it.name, it.depth, it.secret)));
        let expected = [
            ("a", 0, "key"),
            ("b", 0, "key"),
            ("there/e", 0, "key"),
            ("u@inner:22", 1, "key"),
            ("u@outer:22", 3, "other"),
        ];
        assert_eq!(found, expected);
        assert_eq!(default_secret(&logins), Err(vec!["key", "other"]));
        assert_eq!(default_secret(&logins[..4]), Ok("key"));

        let private = nico_ssh::generate_key().to_string();
        let data = json!({SSH_KEY: k8s_openapi::ByteString(private.clone().into_bytes())});
        let secret = |name| from_value(json!({"metadata": {"name": name}, "data": data})).unwrap();
        let old = [Key::parse(&private).unwrap()];
        let duplicate =
            |names: [&'static str; 2]| duplicate_key("key", &old, &logins, &names.map(secret));
        assert_eq!(duplicate(["key", "unused"]), None);
        assert!(
            duplicate(["key", "other"])
                .unwrap()
                .starts_with("u@outer:22 uses")
        );
    }

    #[test]
    fn other_users_of_the_secret_are_found() {
        let file = |reference| json!([{"path": "a", "valueType": "SecretRef", "secretRef": reference, "unsafeInNixStore": true}]);
        for (field, value, expected) in [
            ("credentialsRef", json!({"name": "key"}), (true, false)),
            ("credentialsRef", json!({"name": "git"}), (false, false)),
            (
                "additionalFiles",
                file(json!({"name": "key"})),
                (false, true),
            ),
            (
                "additionalFiles",
                file(json!({"name": "key", "key": SSH_KEY})),
                (false, false),
            ),
        ] {
            let spec = json!({"flake": "#a", "machineRef": {"name": "a"}, field: value});
            let all = [NixosConfiguration::new("web", from_value(spec).unwrap())];
            let found = (git_user("key", &[], &all, &[]), ambiguous_file("key", &all));
            assert_eq!((found.0.is_some(), found.1.is_some()), expected, "{field}");
            assert_eq!(
                exposing_file("key", &all).is_some(),
                field == "additionalFiles"
            );
        }
    }
}
