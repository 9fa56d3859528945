use nico_api::labels::DELETION_CONFIRMED;
use serde_json::json;

use super::*;

fn cluster(mut spec: Value) -> Value {
    spec["controlPlane"] = json!({"machines": ["cp-01"]});
    let metadata = json!({"name": "home", "namespace": "lab", "uid": "7"});
    json!({"apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster", "metadata": metadata, "spec": spec})
}

fn interval(value: impl Into<Value>) -> Value {
    json!({"backup": {"interval": value.into()}})
}

fn s3(field: &str, value: &str) -> Value {
    let mut s3 = json!({"bucket": "backups", "credentialsRef": {"name": "s3"}});
    s3[field] = value.into();
    json!({"backup": {"s3": s3}})
}

fn window(field: &str, value: impl Into<Value>) -> Value {
    let mut window = json!({"start": "22:00", "end": "4:00"});
    window[field] = value.into();
    json!({"rollout": {"maintenance": {"timeZone": "UTC", "windows": [window]}}})
}

fn gate(field: &str, value: &str) -> Value {
    let mut objects = json!({"apiVersion": "apps/v1", "kind": "Deployment", "expression": "true"});
    objects[field] = value.into();
    json!({"rollout": {"gates": [{"name": "shop", "objects": objects}]}})
}

#[test]
fn common_spellings_are_accepted_and_can_be_read() {
    for spec in [
        interval("1d"),
        window("days", ["Sat", "saturday", "sun", "Monday"]),
        s3("endpoint", "http://[::1]:9000/"),
        s3("endpoint", "https://my_minio.lan/s3"),
        gate("apiVersion", "v1"),
        gate("apiVersion", "ceph.rook.io/v2beta1"),
        gate("name", "system:node"),
    ] {
        let object = cluster(spec);
        assert_eq!(invalid_fields(&object), [], "{object}");
        serde_json::from_value::<KubernetesCluster>(object).unwrap();
    }
}

#[test]
fn each_refusal_says_what_to_write() {
    for (spec, advice) in [
        (interval("0 3 * * *"), "cron schedules are not supported"),
        (interval(3600), "units s, m, h and d"),
        (interval("30min"), "30m"),
        (interval(".5h"), "1.5h"),
        (interval("99999999999999999999h"), "290 years"),
        (json!({"backup": true}), "write a map"),
        (json!({"paused": "yes"}), "true or false"),
        (json!({"dataPlane": {"count": "3"}}), "without quotes"),
        (json!({"installMode": "never"}), "Auto, Never, Always"),
        (s3("endpoint", "minio.example:9000"), "https://"),
        (
            s3("endpoint", "https://me:sesame@minio.example"),
            "without credentials",
        ),
        (s3("endpoint", "https://${S3_HOST}"), "variables"),
        (s3("endpoint", "https://s3.example:port"), "port number"),
        (s3("bucket", "s3://backups"), "only the name"),
        (window("days", "Sat"), "write a list"),
        (window("days", ["weekend"]), "Saturday, Sunday"),
        (window("start", "10pm"), "22:00"),
        (window("start", 1320), "in quotes"),
        (gate("kind", "deployments"), "such as Deployment"),
        (gate("apiVersion", "apps"), "such as apps/v1"),
        (gate("namespace", "*"), "all namespaces"),
        (gate("name", "shop-*"), "selector"),
    ] {
        let problems = invalid_fields(&cluster(spec));
        let [(field, problem)] = &problems[..] else {
            panic!("{advice}: {problems:?}");
        };
        assert!(problem.starts_with(&format!("{field} is ")), "{problem}");
        assert!(
            problem.contains(advice) && !problem.contains("sesame"),
            "{problem}"
        );
    }
}

#[test]
fn a_machine_is_refused_in_words_and_by_its_limits_first() {
    let taints = vec![json!({"key": "a", "effect": "NoSchedule"}); 8000];
    for (spec, ending) in [
        (
            json!({"node": {"taints": taints}}),
            "it has 8000 items, and the limit is 64",
        ),
        (
            json!({"node": {"taints": ["k=v:NoSchedule"]}}),
            "effect: NoSchedule}",
        ),
        (
            json!({"node": {"labels": {"gpu": null}}}),
            "for an empty value",
        ),
        (json!({"node": {"labels": {"a": "b c"}}}), "or '12345')"),
        (
            json!({"power": {"http": {"onUrl": "http://plug"}}}),
            "write onURL",
        ),
    ] {
        let problems = invalid_fields(&json!({"kind": "Machine", "spec": spec}));
        assert!(
            problems.len() == 1 && problems[0].1.ends_with(ending),
            "{problems:?}"
        );
    }
}

#[test]
fn only_a_confirmation_for_this_object_lifts_the_protection() {
    assert_eq!(deletion_refusal(&cluster(json!({}))), None);
    let mut protected = cluster(json!({"deletionProtection": true, "backup": "unreadable"}));
    protected["metadata"]["annotations"][DELETION_CONFIRMED] = json!("6");
    let refusal = deletion_refusal(&protected).unwrap();
    assert!(
        refusal.contains("`nico delete home --namespace lab`"),
        "{refusal}"
    );
    protected["metadata"]["annotations"][DELETION_CONFIRMED] = json!("7");
    assert_eq!(deletion_refusal(&protected), None);
}

#[test]
fn a_renamed_field_wins_over_its_former_name() {
    let read = |rollout| {
        let strategy: nico_api::kubernetes_cluster::RolloutStrategy =
            serde_json::from_value(rollout).unwrap();
        (
            strategy.schedule().unwrap().time_zone.clone(),
            strategy.certificate_renewal_days(),
        )
    };
    let schedule = |zone| json!({"timeZone": zone, "windows": []});
    let mut rollout =
        json!({"maintenance": schedule("UTC"), "before": {"certificatesExpiryDays": 60}});
    assert_eq!(read(rollout.clone()), ("UTC".to_owned(), 60));
    rollout["schedule"] = schedule("CET");
    rollout["certificateRenewalDays"] = json!(0);
    assert_eq!(read(rollout), ("CET".to_owned(), 0));
}
