//! Random kustomizations: a base with a few objects, and one on top of it, each with some features.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use serde_json::{Map, Value, json};

/// Paths and texts of files.
pub(super) type Tree = Vec<(&'static str, Text)>;

/// Prints the text as it is.
#[derive(Clone)]
pub(super) struct Text(String);

impl std::fmt::Debug for Text {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "\n{}", self.0)
    }
}

impl AsRef<[u8]> for Text {
    fn as_ref(&self) -> &[u8] {
        self.0.as_bytes()
    }
}

/// The files of two kustomizations.
pub(super) fn tree() -> impl Strategy<Value = Tree> {
    let objects = subsequence(KINDS.to_vec(), 1..=KINDS.len()).prop_flat_map(objects);
    let parts = (objects, features(), features());
    parts.prop_map(|(objects, base, top)| {
        let documents: Vec<_> = objects.iter().map(yaml).collect();
        let base = kustomization("objects.yaml", base);
        let top = kustomization("../base", top);
        vec![
            ("base/objects.yaml", Text(documents.join("---\n"))),
            ("base/kustomization.yaml", Text(yaml(&base))),
            ("top/kustomization.yaml", Text(yaml(&top))),
        ]
    })
}

fn yaml(value: &Value) -> String {
    serde_saphyr::to_string(value).expect("JSON becomes YAML")
}

fn kustomization(resource: &str, features: Vec<(&'static str, Value)>) -> Value {
    let mut fields = Map::from_iter([("resources".to_owned(), json!([resource]))]);
    fields.extend(
        features
            .into_iter()
            .map(|(field, value)| (field.to_owned(), value)),
    );
    fields.into()
}

/// Strings, some of which look like other types.
fn text() -> impl Strategy<Value = &'static str> {
    select(vec![
        "a", "b-1", "web", "123", "1e3", "0x1f", "true", "null", "1.0",
    ])
}

/// A name: mostly a string, and sometimes a number.
fn name() -> impl Strategy<Value = Value> {
    prop_oneof![4 => text().prop_map(Value::from), 1 => Just(json!(123))]
}

const KINDS: [(&str, &str); 6] = [
    ("apps/v1", "Deployment"),
    ("v1", "Service"),
    ("v1", "ConfigMap"),
    ("apps/v1", "StatefulSet"),
    ("networking.k8s.io/v1", "Ingress"),
    ("example.com/v1", "Game"),
];

fn objects(kinds: Vec<(&'static str, &'static str)>) -> impl Strategy<Value = Vec<Value>> {
    let count = kinds.len();
    (vec(name(), count), vec(text(), count)).prop_map(move |(names, texts)| {
        let objects = kinds.iter().zip(names).zip(texts);
        objects
            .map(|((kind, name), text)| object(*kind, &name, text))
            .collect()
    })
}

fn object((api_version, kind): (&str, &str), name: &Value, text: &str) -> Value {
    let mut object = json!({
        "apiVersion": api_version,
        "kind": kind,
        "metadata": {"name": name, "labels": {"app": text}},
    });
    let template = json!({
        "metadata": {"labels": {"app": text}},
        "spec": {"containers": [{
            "name": "main",
            "image": "registry.example/web:1.0",
            "env": [{"name": "WHO", "value": text}],
            "envFrom": [{"configMapRef": {"name": text}}],
        }]},
    });
    let selector = json!({"matchLabels": {"app": text}});
    match kind {
        "Deployment" | "StatefulSet" => {
            object["spec"] = json!({"replicas": 1, "selector": selector, "template": template});
        }
        "Service" => {
            object["spec"] =
                json!({"selector": {"app": text}, "ports": [{"port": 80, "name": "http"}]});
        }
        "Ingress" => {
            let service = json!({"service": {"name": text, "port": {"number": 80}}});
            object["spec"] = json!({"defaultBackend": service});
        }
        "ConfigMap" => object["data"] = json!({"key": text, "host": "a.example:80"}),
        _ => object["spec"] = json!({"level": 3, "title": text}),
    }
    object
}

type Feature = BoxedStrategy<(&'static str, Value)>;

fn features() -> impl Strategy<Value = Vec<(&'static str, Value)>> {
    let all: Vec<Feature> = vec![
        text().prop_map(|text| ("namespace", json!(text))).boxed(),
        text()
            .prop_map(|text| ("namePrefix", json!(format!("{text}-"))))
            .boxed(),
        text()
            .prop_map(|text| ("nameSuffix", json!(format!("-{text}"))))
            .boxed(),
        labels().boxed(),
        (text(), text())
            .prop_map(|(key, text)| ("commonAnnotations", json!({key: text})))
            .boxed(),
        text()
            .prop_map(|tag| {
                (
                    "images",
                    json!([{"name": "registry.example/web", "newTag": tag}]),
                )
            })
            .boxed(),
        (text(), 0..4)
            .prop_map(|(name, count)| ("replicas", json!([{"name": name, "count": count}])))
            .boxed(),
        (text(), text(), text())
            .prop_map(|(name, key, text)| {
                (
                    "configMapGenerator",
                    json!([{"name": name, "literals": [format!("{key}={text}")]}]),
                )
            })
            .boxed(),
        vec(patch(), 1..3)
            .prop_map(|patches| ("patches", patches.into()))
            .boxed(),
        vec(replacement(), 1..3)
            .prop_map(|all| ("replacements", all.into()))
            .boxed(),
    ];
    let count = all.len();
    subsequence(all, 0..=count.min(4)).prop_flat_map(|features| features)
}

fn labels() -> impl Strategy<Value = (&'static str, Value)> {
    (text(), text(), any::<bool>(), any::<bool>()).prop_map(|(key, text, selectors, templates)| {
        let entry = json!({
            "pairs": {key: text},
            "includeSelectors": selectors,
            "includeTemplates": templates,
        });
        ("labels", json!([entry]))
    })
}

fn kind() -> impl Strategy<Value = &'static str> {
    select(KINDS.map(|(_, kind)| kind).to_vec())
}

/// A patch for all objects of a kind, of which there may be none.
fn patch() -> impl Strategy<Value = Value> {
    let operations = prop_oneof![
        text().prop_map(|text| json!({"op": "add", "path": "/metadata/labels/app", "value": text})),
        text().prop_map(|text| json!({"op": "replace", "path": "/metadata/name", "value": text})),
        text().prop_map(
            |text| json!({"op": "add", "path": "/metadata/annotations", "value": {"b": text}})
        ),
        Just(json!({"op": "remove", "path": "/metadata/labels/app"})),
    ];
    let json6902 = operations.prop_map(|operation| yaml(&json!([operation])));
    let strategic = (kind(), text(), text()).prop_map(|(kind, label, text)| {
        let labels = json!({"app": label, "b": text});
        yaml(&json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": "any", "labels": labels}}))
    });
    (kind(), prop_oneof![json6902, strategic])
        .prop_map(|(kind, patch)| json!({"target": {"kind": kind}, "patch": patch}))
}

const PATHS: [&str; 6] = [
    "metadata.name",
    "metadata.labels.app",
    "metadata.annotations.new",
    "spec.template.spec.containers.[name=main].env.[name=WHO].value",
    "data.key",
    "spec.title",
];

fn replacement() -> impl Strategy<Value = Value> {
    let path = || select(PATHS.to_vec());
    let parts = (kind(), path(), kind(), vec(path(), 1..3), any::<bool>());
    parts.prop_map(|(from, source, to, targets, create)| {
        let options = json!({"create": create});
        json!({
            "source": {"kind": from, "fieldPath": source},
            "targets": [{"select": {"kind": to}, "fieldPaths": targets, "options": options}],
        })
    })
}
