use super::*;

/// Each line has a spec, and the start of its only warning. A spec that stands alone has none.
const CLUSTERS: &str = r#"
{"remediation": null} remediation has no value
{"backup": null} backup has no value
{"rollout": {"harmlessChanges": null}} rollout.harmlessChanges has no value
{"remediation": {}, "backup": {"interval": "0s"}}
{"dataPlane": {"machines": ["a"], "count": 2}} dataPlane.count has no effect
{"dataPlane": {"machines": ["a"], "count": 1}}
{"controlPlane": {"machines": ["a"], "machineSelector": {}}} controlPlane.machineSelector has no effect
{"rollout": {"schedule": {}, "maintenance": {}}} rollout.maintenance has no effect
{"rollout": {"certificateRenewalDays": 0, "before": {}}} rollout.before has no effect
{"rollout": {"drain": {"enabled": false, "skip": [{"namespace": "a"}]}}} rollout.drain.skip has no effect
{"rollout": {"drain": {"skip": [{"namespace": "*"}]}}} rollout.drain.skip[0].namespace can never match
{"adopted": true, "startupTaint": true} startupTaint has no effect
{"remediation": {"maxUnhealthy": "0%"}} remediation.maxUnhealthy is 0%
{"rollout": {"maxUnavailableWorkers": "0%"}} rollout.maxUnavailableWorkers is 0%
{"rollout": {"workerGroups": [{"maxUnavailable": "0%"}]}} rollout.workerGroups[0].maxUnavailable is 0%
{"remediation": {"stepTimeout": "0s"}} remediation.stepTimeout leaves
{"backup": {"interval": "30s"}} backup.interval is raised
{"rollout": {"harmlessChanges": {"units": ["restic*", "a.timer", "restic"]}}} rollout.harmlessChanges.units[2] can never
{"rollout": {"harmlessChanges": {"units": ["*.timer"]}}} rollout.harmlessChanges.units[0] can never
{"rollout": {"harmlessChanges": {"files": ["*", "/etc/a", "restic/*"]}}} rollout.harmlessChanges.files[2] can never
{"rollout": {"harmlessChanges": {"packages": ["*-cli"]}}} rollout.harmlessChanges.packages[0] can never
{"rollout": {"exemptFromHealthCheck": ["*/agent"]}} rollout.exemptFromHealthCheck[0] can never
{"ignoredPaths": ["apps", "!apps/a.nix"]} ignoredPaths[1] makes no exception
{"rollout": {"gates": [{"job": {"spec": {"template": {"spec": {"containers": [{"name": "a", "comand": ["b"]}]}}}}}]}} rollout.gates[0].job.spec.template.spec.containers[0].comand is an unknown
"#;

const MACHINES: &str = r#"
{"node": {"labels": {"kubernetes.io/hostname": "other"}}} node.labels has kubernetes.io/hostname
{"power": {"ipmi": {"host": "127.0.0.1:6230"}}} power.ipmi.host cannot
{"power": {"ipmi": {"host": "::1"}, "identity": "a"}}
{"power": {"http": {}, "identity": "a"}} power.identity has no effect
{"power": {"http": {}, "bootMode": "UEFI"}} power.bootMode has no effect
{"power": {"wakeOnLan": {}, "cycleFrozenTrials": true}} power.cycleFrozenTrials has no effect
{"power": {"wakeOnLan": {}, "credentialsRef": {}}} power.credentialsRef has no effect
{"power": {"redfish": {"address": "http://bmc"}, "certificateFingerprint": "a"}} power.certificateFingerprint has no effect
{"power": {"redfish": {"address": "https://bmc"}, "certificateFingerprint": "a"}}
"#;

const CONFIGURATIONS: &str = r#"
{"additionalFiles": [{"valueType": "SecretRef", "inline": "a"}]} additionalFiles[0].inline has no effect
{"additionalFiles": [{"valueType": "Inline", "secretRef": {}}]} additionalFiles[0].secretRef has no effect
{"additionalFiles": [{"mode": "0600"}]} additionalFiles[0].mode has no effect
{"additionalFiles": [{"owner": "a"}]} additionalFiles[0].owner has no effect
{"activation": {"rollback": false, "rebootAfterLockout": true}} activation.rebootAfterLockout has no effect
"#;

const OPERATIONS: &str = r#"
{"type": "Reboot", "renewCertificates": true} renewCertificates has no effect
{"type": "Reboot", "immediate": true} immediate has no effect
{"type": "Reboot", "netboot": true} netboot has no effect
{"type": "PowerOff", "haltedAt": "2027-01-01T00:00:00Z"} haltedAt has no effect
{"type": "DefragmentEtcd", "drain": true} drain has no effect
{"type": "PowerCycle", "drain": true, "netboot": true, "immediate": true}
"#;

const SYNCS: &str = r#"
{"verify": null} verify has no value
{"webhook": null} webhook has no value
{"verify": {"publicKeys": ["a"]}}
"#;

fn assert_warns(object: &Value, start: &str) {
    let warnings = ineffective_fields(object);
    assert_eq!(
        warnings.len(),
        usize::from(!start.is_empty()),
        "{object}: {warnings:?}"
    );
    assert!(
        warnings
            .iter()
            .all(|it| it.starts_with(&format!("spec.{start}"))),
        "{warnings:?}"
    );
}

#[test]
fn each_value_without_an_effect_has_its_warning() {
    for (kind, table) in [
        ("KubernetesCluster", CLUSTERS),
        ("Machine", MACHINES),
        ("NixosConfiguration", CONFIGURATIONS),
        ("MachineOperation", OPERATIONS),
        ("GitSync", SYNCS),
    ] {
        for line in table.trim().lines() {
            let (spec, start) = line.split_at(line.rfind('}').unwrap() + 1);
            assert_warns(
                &json!({"kind": kind, "spec": spec.parse::<Value>().unwrap()}),
                start.trim(),
            );
        }
    }
}

#[test]
fn a_stored_object_shows_what_its_manifest_meant() {
    let manager = |operation, time, spec| json!({"manager": "kubectl", "operation": operation, "time": time, "fieldsV1": {"f:spec": spec}});
    let workers = |last: &str| json!({"f:dataPlane": {"f:machines": {"v:1": {}, last: {}}}});
    let both = |time| json!({"managedFields": [manager("Update", time, workers("v:2")), manager("Apply", "2", workers("v:3"))]});
    for (metadata, start) in [
        (both("1"), "dataPlane.machines still has 2, which kubectl"),
        (
            json!({"annotations": {nico_api::labels::SYNCED_FIELDS: r#"{"empty":["ref","node.labels.gpu"]}"#}}),
            "node.labels.gpu has no value",
        ),
        (both("3"), ""),
        (
            json!({"managedFields": [manager("Apply", "1", json!({"f:backup": {}}))]}),
            "backup has no value",
        ),
        (
            json!({"annotations": {nico_api::labels::SYNCED_FIELDS: r#"{"empty":["remediation"]}"#}}),
            "remediation has no value",
        ),
    ] {
        assert_warns(
            &json!({"kind": "KubernetesCluster", "metadata": metadata}),
            start,
        );
    }
}

#[test]
fn groups_and_domains_do_not_read_the_labels_of_the_node() {
    let group = |name| json!({"name": name, "machineSelector": {"matchLabels": {"rack": "a"}}});
    let spec = json!({"controlPlane": {}, "failureDomainLabel": "rack", "rollout": {"workerGroups": [group("first"), group("second")]}});
    let cluster = KubernetesCluster::new("home", serde_json::from_value(spec).unwrap());
    let mut machine = Machine::new(
        "w",
        serde_json::from_value(json!({"node": {"labels": {"rack": "a"}}})).unwrap(),
    );
    let problems = |machine: &Machine| {
        Vec::from_iter(
            ineffective_settings(&cluster, &[], &[machine])
                .iter()
                .map(|it| it.split(';').next().unwrap().to_owned()),
        )
    };
    assert_eq!(
        problems(&machine),
        [
            "the worker group first is empty",
            "the worker group second is empty",
            "Machine w: spec.node.labels sets no failure domain"
        ]
    );
    machine.metadata.labels = Some([("rack".to_owned(), "a".to_owned())].into());
    assert_eq!(problems(&machine), ["the worker group second is empty"]);
}

#[test]
fn a_machine_is_reported_by_itself_until_a_cluster_claims_it() {
    let spec = json!({"node": {"labels": {"kubernetes.io/os": "a"}}});
    let mut machine = Machine::new("w", serde_json::from_value(spec).unwrap());
    let warnings = |it: &Machine| {
        ineffective_outside_clusters([it].into_iter(), [].iter(), [].iter(), [].iter())
    };
    assert!(warnings(&machine)[0].starts_with("Machine w: spec.node.labels"));
    machine.metadata.labels = Some([(labels::CLUSTER.to_owned(), "home".to_owned())].into());
    assert!(warnings(&machine).is_empty());
}
