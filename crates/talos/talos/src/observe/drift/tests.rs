//! The plan against what is sent, for random repositories, versions and node states.

use std::collections::BTreeSet;
use std::fs;
use std::sync::LazyLock;

use nico_sops::Keys;
use nico_talos_config::Role;
use nico_talos_plan::cluster::{self, Cluster, Etcd, Host, Machine};
use nico_talos_plan::preview::{Kind, Way};
use nico_talos_plan::{Goal, Plan, Request};
use nico_talos_repository::{ServiceAccountKey, generate_secrets};
use nico_yaml as yaml;
use proptest::prelude::*;
use proptest::sample::subsequence;
use serde_json::{Value, json};

use super::*;
use crate::report::plan::{lines, short_ids};

static SECRETS: LazyLock<String> = LazyLock::new(|| {
    generate_secrets(ServiceAccountKey::Ecdsa)
        .unwrap()
        .to_string()
});

/// `N` stands for a random digit.
const INTERFACES: [&str; 5] = [
    "{interface: eth1, addresses: [198.51.100.N/24], mtu: 900N}",
    "{deviceSelector: {hardwareAddr: '02:00:00:00:00:01'}, dhcp: true, vip: {ip: 192.0.2.1N}}",
    "{interface: bond0, bond: {mode: balance-rr, deviceSelectors: [{driver: eN}]}, vlans: [{vlanId: 7, dhcp: true}]}",
    "{interface: eth2, dhcp: false, routes: [{network: 0.0.0.0/0, gateway: 192.0.2.N}]}",
    "{interface: eth3, ignore: true}",
];

const PATCHES: [&str; 16] = [
    "machine: {sysctls: {vm.nr_hugepages: 'N', a: none}}",
    "machine: {certSANs: [aN.example, 192.0.2.N]}",
    "machine: {time: {}, env: {API_TOKEN: hunter2N}}",
    "machine: {files: [{path: /var/etc/a.b, op: create, permissions: 0o64N, content: hunter2N}]}",
    "machine: {kernel: {modules: [{name: nbd, parameters: ['a=N', 'b -> c']}]}}",
    "machine: {registries: {mirrors: {r.example: {endpoints: ['https://mN.example']}}}}",
    "machine: {kubelet: {extraConfig: {maxPods: 20N, a: {}, b: ''}}}",
    "machine: {install: {legacyBIOSSupport: true, wipe: false}}",
    "cluster: {network: {podSubnets: [10.4N.0.0/16], cni: {name: none}}}",
    "cluster: {discovery: {registries: {$$patch: delete}}}",
    "{apiVersion: v1alpha1, kind: NetworkRuleConfig, name: a.b, portSelector: {ports: [8N], protocol: tcp}}",
    "{apiVersion: v1alpha1, kind: RegistryAuthConfig, name: r.example, password: hunter2N}",
    "{apiVersion: v1alpha1, kind: LinkConfig, name: eth9, mtu: 140N}",
    "{apiVersion: v1alpha1, kind: DHCPv4Config, name: eth8}",
    "{apiVersion: v1alpha1, kind: SysctlConfig, params: {vm.nr_hugepages: 'N'}}",
    "{apiVersion: v1alpha1, kind: KubeletConfig, config: {maxPods: 20N}}",
];

/// The settings of a repository at one commit.
#[derive(Clone, Debug)]
struct Commit {
    interfaces: Vec<&'static str>,
    patches: Vec<&'static str>,
    digit: u8,
}

fn commit() -> impl Strategy<Value = Commit> {
    (
        subsequence(&INTERFACES[..], 0..4),
        subsequence(&PATCHES[..], 0..5),
        1..3_u8,
    )
        .prop_map(|(interfaces, patches, digit)| Commit {
            interfaces,
            patches,
            digit,
        })
}

fn repository(commit: &Commit, is_topf: bool, role: Role, talos: Version) -> Option<Repository> {
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
    let fill = |text: &str| {
        // Not the N of a name such as `certSANs`.
        let text = text
            .replace("SANs", "SA#s")
            .replace("TOKEN", "TOKE#")
            .replace("Net", "#et");
        text.replace('N', &commit.digit.to_string())
            .replace('#', "N")
    };
    let interfaces = fill(&commit.interfaces.join(", "));
    let patches = Vec::from_iter(commit.patches.iter().map(|it| fill(it)));
    let head = format!("clusterName: home\ntalosVersion: v{talos}\nkubernetesVersion: v1.33.1\n");
    let is_control_plane = role == Role::ControlPlane;
    fs::create_dir(folder.path().join("all")).unwrap();
    if is_topf {
        let role = if is_control_plane {
            "control-plane"
        } else {
            "worker"
        };
        write(
            "topf.yaml",
            &format!(
                "{head}clusterEndpoint: https://192.0.2.10:6443\nnodes: [{{host: one, role: {role}}}]"
            ),
        );
        write("secrets.yaml", &SECRETS);
        write(
            "all/0.yaml",
            &format!("machine: {{network: {{interfaces: [{interfaces}]}}}}"),
        );
        for (number, patch) in patches.iter().enumerate() {
            write(&format!("all/1{number}.yaml"), &patch.replace("$$", "$"));
        }
    } else {
        let node = format!(
            "{{hostname: one, ipAddress: 192.0.2.1, controlPlane: {is_control_plane}, installDisk: /dev/sda, \
             networkInterfaces: [{interfaces}]}}"
        );
        write(
            "talconfig.yaml",
            &format!(
                "{head}endpoint: https://192.0.2.10:6443\nnodes: [{node}]\npatches: {}",
                json!(patches)
            ),
        );
        write("talsecret.yaml", &SECRETS);
    }
    Repository::read_with_environment(folder.path(), &Keys::default(), BTreeMap::new()).ok()
}

/// The plan of `apply` for a node that runs a configuration, and the text that it would be sent.
fn planned(
    repository: &Repository,
    talos: Version,
    active: &str,
    staged: Option<&str>,
) -> (Plan, Option<String>) {
    let node = &repository.nodes[0];
    let mut reading = Reading {
        host: Host {
            hostname: "one".to_owned(),
            role: node.role,
            version: talos,
            schematic: None,
            extensions: Vec::new(),
            hardware: String::new(),
            platform: "metal".to_owned(),
            secure_boot: Some(false),
            boots_uki: true,
            boot_id: None,
            stage: "running".to_owned(),
            unmet: Vec::new(),
            etcd: Etcd::Absent,
            components: BTreeMap::new(),
            drift: None,
        },
        node_name: "one".to_owned(),
        active: Some(active.to_owned().into()),
        persistent: staged.map(|it| it.to_owned().into()),
        revisions: BTreeMap::new(),
    };
    let comparison = of(repository, node, &reading, active).unwrap();
    reading.host.drift = Some(comparison.drift);
    let cluster = Cluster {
        name: repository.name.clone(),
        talos: repository.talos,
        kubernetes: repository.kubernetes,
        nodes: vec![cluster::Node {
            name: node.name.clone(),
            role: node.role,
            installer: node.installer.clone(),
            version: repository.talos,
            extensions: None,
            identifiers: Vec::new(),
            machine: Machine::Configured(Box::new(reading.host)),
            object: None,
        }],
        undeclared: Vec::new(),
        api_error: None,
        unready_flux: None,
    };
    let request = Request {
        goal: Goal::Apply,
        ..Request::default()
    };
    (
        Plan::of(&cluster, &request),
        comparison.wanted.map(|it| it.to_yaml()),
    )
}

/// The sections of the `v1alpha1` document and the other documents, by the names that a plan has for them.
fn tree(text: &str) -> Value {
    let mut tree = json!({});
    for document in yaml::read(text, "", 1).unwrap() {
        let Value::Object(mut fields) = document.to_json() else {
            panic!("{text}")
        };
        let name = Vec::from_iter(
            ["kind", "name"]
                .iter()
                .filter_map(|key| Some(fields.remove(*key)?.as_str()?.to_owned())),
        );
        match fields.remove("apiVersion") {
            Some(_) => tree[name.join("/")] = fields.into(),
            None => tree.as_object_mut().unwrap().extend(fields),
        }
    }
    tree
}

/// The keys of a path as a plan writes it. An item of a list is named by one of its values.
fn keys(path: &str, documents: &BTreeSet<String>) -> Vec<String> {
    let first = documents
        .iter()
        .filter(|it| path.starts_with(*it))
        .max_by_key(|it| it.len())
        .unwrap();
    let (mut keys, mut rest) = (vec![first.clone()], &path[first.len()..]);
    while !rest.is_empty() {
        let (key, after) = match (rest.strip_prefix(".\""), rest.strip_prefix('[')) {
            (Some(quoted), _) => quoted.split_once('"').unwrap(),
            (_, Some(item)) => item.split_once(']').unwrap(),
            _ => rest[1..].split_at(rest[1..].find(['.', '[']).unwrap_or(rest.len() - 1)),
        };
        keys.push(key.to_owned());
        rest = after;
    }
    keys
}

/// Replaces the value at a path, or removes it together with the maps that it leaves empty. Gives the old value.
fn replace(tree: &mut Value, keys: &[String], new: Option<Value>) -> Option<Value> {
    let (key, rest) = keys.split_first().unwrap();
    if let Value::Array(items) = tree {
        let item = items
            .iter_mut()
            .find(|it| it.to_string().contains(&json!(key).to_string()));
        return replace(item.unwrap(), rest, new);
    }
    let fields = tree.as_object_mut().unwrap();
    match (rest, new) {
        ([], Some(new)) => fields.insert(key.clone(), new),
        ([], None) => fields.remove(key),
        (_, new) => {
            let old = replace(fields.entry(key).or_insert(json!({})), rest, new);
            fields.retain(|name, value| name != key || *value != json!({}));
            old
        }
    }
}

/// Makes the changes of a plan as a reader would. Only the values of secrets are taken from what is sent.
fn follow(changes: &[&str], active: &str, sent: &Value) -> Value {
    let mut result = tree(active);
    let documents = [&result, sent]
        .into_iter()
        .flat_map(|it| it.as_object().unwrap().keys().cloned())
        .collect();
    let value = |text: &str| match text {
        "none" => Some(None),
        _ => Some(Some(
            yaml::read(&format!("[{text}]"), "", 1).ok()?[0].to_json()[0].take(),
        )),
    };
    let mut edits = Vec::new();
    for change in changes {
        if let Some(path) = change.strip_suffix(" differs") {
            let keys = keys(path, &documents);
            let new = replace(&mut sent.clone(), &keys, None);
            edits.push((keys, new));
            continue;
        }
        let (path, values) = change.split_once(": ").unwrap();
        let keys = keys(path, &documents);
        let old = replace(&mut result.clone(), &keys, None);
        // A value can contain an arrow too: the right one has the node's value before it.
        let mut arrows = values
            .match_indices(" -> ")
            .map(|(at, _)| (&values[..at], &values[at + 4..]));
        let (_, new) = arrows
            .find(|(from, _)| value(from) == Some(old.clone()))
            .unwrap_or_else(|| panic!("the node has {old:?}, not {change}"));
        edits.push((keys, value(new).unwrap()));
    }
    edits.sort_by_key(|(_, new)| new.is_none());
    for (keys, new) in edits {
        assert_ne!(
            replace(&mut result, &keys, new.clone()),
            new,
            "{keys:?} does not change"
        );
    }
    result
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 192, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn following_the_plan_gives_exactly_what_is_sent(
        (before, after, is_edited) in (commit(), commit(), prop::bool::weighted(0.7)),
        (is_topf, is_control_plane, is_staged) in any::<(bool, bool, bool)>(),
        (running, age, lead) in (11..=14_u32, 0..=2_u32, 0..=1_u32),
    ) {
        let role = if is_control_plane { Role::ControlPlane } else { Role::Worker };
        let [configured, talos, wanted] = [running - age, running, running + lead].map(|it| Version::new(1, it, 1));
        let old = repository(&before, is_topf, role, configured);
        let new = repository(if is_edited { &after } else { &before }, is_topf, role, wanted);
        prop_assume!(old.is_some() && new.is_some());
        let (old, new) = old.zip(new).unwrap();
        let active = old.configuration(&old.nodes[0], configured);
        prop_assume!(active.is_ok());
        let active = active.unwrap().known_to(configured).0.to_yaml();
        let staged = is_staged.then(|| active.replace("clusterName: home", "clusterName: other"));

        let (plan, sent) = planned(&new, talos, &active, staged.as_deref());
        let shown = Vec::from_iter(lines(&plan, 100_000).iter().map(nico_terminal::tree::Line::plain)).join("\n");
        prop_assert!(!shown.contains("hunter2") && !shown.contains("PRIVATE KEY"), "{shown}");
        let Some(sent) = sent else {
            prop_assert!(!plan.may_start(), "{shown}");
            return Ok(());
        };
        let sent_documents = Configuration::parse(&sent, "").unwrap();
        let Some(way) = plan.way("one", Kind::Config) else {
            let differences = compare(&Configuration::parse(&active, "").unwrap(), &sent_documents, talos);
            prop_assert!(differences.iter().all(is_installer_image), "{differences:?}");
            return Ok(());
        };
        let mut changes = Vec::from_iter(plan.nodes[0].steps.iter().map(|it| it.change.as_str()));
        let is_shown = |change: &&str| short_ids(change).split(' ').all(|word| shown.contains(word));
        prop_assert!(changes.iter().all(is_shown), "{shown}");
        changes.retain(|it| !it.starts_with("as a result, ") && !it.starts_with("replaces another"));
        let (was, is) = (tree(&active), tree(&sent));
        prop_assert_eq!(&follow(&changes, &active, &is), &is, "{}", shown);

        let whole = new.configuration(&new.nodes[0], talos).unwrap().document_names();
        prop_assert!(whole.iter().all(|it| it == "HostnameConfig" || sent_documents.document_names().contains(it)));
        let has_interfaces = |tree: &Value| tree["machine"]["network"]["interfaces"][0].is_object();
        if has_interfaces(&was) && !has_interfaces(&is) {
            prop_assert!(way >= Way::Try, "{shown}");
        }
    }
}
