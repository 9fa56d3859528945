//! Comparison of a build with that of `kubectl kustomize`.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use nico_gitops::disk;
use nico_gitops::kustomize::{self, Object};
use nico_gitops::load::{RawFile, Repository};
use nico_requirements::skip;
use serde_json::Value;

type Objects = BTreeMap<String, Value>;

/// The first version of kubectl that builds as Flux does.
const OLDEST: u32 = 27;

/// The first version of kubectl with kustomize 5.8, which is the reference.
pub(super) const NEWEST: u32 = 36;

/// The minor version of the installed kubectl; none if it is missing or too old.
pub(super) fn kubectl_minor() -> Option<u32> {
    let version = Command::new("kubectl")
        .args(["version", "--client", "--output=json"])
        .output();
    let minor = version.ok().and_then(|output| {
        let json: Value = serde_json::from_slice(&output.stdout).ok()?;
        let minor = json["clientVersion"]["minor"]
            .as_str()?
            .trim_end_matches('+');
        minor.parse::<u32>().ok()
    });
    let minor = minor.filter(|minor| *minor >= OLDEST);
    if minor.is_none() {
        skip("kubectl 1.27 or newer is not there");
    }
    minor
}

/// The objects that `kubectl kustomize` builds, or its error.
fn kubectl(folder: &Path) -> Result<Vec<Object>, String> {
    let output = Command::new("kubectl")
        .args(["kustomize", "--load-restrictor", "LoadRestrictionsNone"])
        .arg(folder)
        .env("GIT_TERMINAL_PROMPT", "0")
        .output()
        .expect("kubectl was there");
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into_owned());
    }
    Ok(read(output.stdout))
}

/// The objects in a text of YAML.
pub(super) fn read(yaml: Vec<u8>) -> Vec<Object> {
    let read = Repository::from_files([RawFile {
        path: "output.yaml".into(),
        content: Ok(yaml),
    }]);
    assert!(
        read.findings.is_empty(),
        "the YAML cannot be read: {:?}",
        read.findings
    );
    let documents = read.documents.into_iter();
    documents
        .map(|document| Object::new(document.root).expect("an object"))
        .collect()
}

pub(super) fn by_name(objects: impl IntoIterator<Item = Object>) -> Objects {
    let mut named = Objects::new();
    for object in objects {
        let name = format!("{} {}", object.api_version(), object.display_name());
        let clash = named.insert(name, object.node.to_json());
        assert!(clash.is_none());
    }
    named
}

fn names(objects: &[Object]) -> Vec<String> {
    let name = |object: &Object| format!("{} {}", object.api_version(), object.display_name());
    objects.iter().map(name).collect()
}

fn is_ordered(repository: &Repository, folder: &str) -> bool {
    let file = kustomize::kustomization_file(repository, folder);
    let document = file.and_then(|file| repository.documents_of(file).first());
    document.is_some_and(|document| document.root.get("sortOptions").is_some())
}

/// Compares all kustomizations below a folder. Returns the equal ones, and those that kubectl cannot build. Any
/// difference is a failure.
pub(super) fn compare(root: &Path) -> (Vec<String>, Vec<String>) {
    let repository = disk::load(root).expect("the folder is there");
    let (mut equal, mut unbuildable) = (Vec::new(), Vec::new());
    let mut differences = String::new();
    for folder in kustomize::folders(&repository) {
        let built = kustomize::build(&repository, &folder).expect("a folder with a kustomization");
        if built
            .findings
            .iter()
            .any(|finding| finding.rule.id == "FLX022")
        {
            // Remote resources depend on the network.
            unbuildable.push(folder);
            continue;
        }
        let expected = match kubectl(&root.join(&folder)) {
            Ok(expected) => expected,
            Err(why) => {
                assert!(
                    !built.findings.is_empty(),
                    "{folder}: kubectl refuses it, and we do not: {why}"
                );
                unbuildable.push(folder);
                continue;
            }
        };
        let printed = kustomize::yaml(&built.objects);
        assert_eq!(
            by_name(read(printed.into_bytes())),
            by_name(built.objects.clone()),
            "{folder}: printing changes the objects"
        );
        let messages: Vec<_> = built
            .findings
            .iter()
            .map(|finding| &finding.message)
            .collect();
        // kubectl sorts the objects, unless the kustomization has `sortOptions`.
        if is_ordered(&repository, &folder) && messages.is_empty() {
            assert_eq!(names(&built.objects), names(&expected), "{folder}");
        }
        let (got, expected) = (by_name(built.objects), by_name(expected));
        if got == expected && messages.is_empty() {
            equal.push(folder);
            continue;
        }
        differences += &format!("\n{folder}: findings {messages:?}\n");
        for name in expected
            .keys()
            .chain(got.keys())
            .collect::<std::collections::BTreeSet<_>>()
        {
            let (wanted, got) = (expected.get(name), got.get(name));
            if wanted != got {
                let show =
                    |value: Option<&Value>| value.map_or("nothing".into(), ToString::to_string);
                differences += &format!(
                    "  {name}\n    kubectl {}\n    here    {}\n",
                    show(wanted),
                    show(got)
                );
            }
        }
    }
    assert!(differences.is_empty(), "{differences}");
    (equal, unbuildable)
}
