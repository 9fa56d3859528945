//! Finds the packages of a system in the graph of its derivations.
//!
//! Only a build shows exactly which paths a system needs at run time. The graph gives a close estimate: everything
//! that the system's own files mention, and from there each package's `buildInputs` and the programs that it is
//! wrapped with, but not its compilers, build tools or sources.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};

use serde::Deserialize;
use serde_json::{Map, Value};

use crate::system::split_version;

/// The length of the hash in a store path.
const HASH: usize = 32;

/// Prefixes of the attributes whose paths are only used during a build.
const BUILD_ATTRIBUTES: &[&str] = &[
    "builder",
    "checkPhase",
    "depsBuild",
    "disallowed",
    "nativeBuildInputs",
    "outputChecks",
    "patches",
    "propagatedNativeBuildInputs",
    "src",
    "stdenv",
];

/// The attributes of a package whose paths it usually keeps.
const RUNTIME_ATTRIBUTES: &[&str] = &[
    "buildInputs",
    "installPhase",
    "makeWrapperArgs",
    "paths",
    "postFixup",
    "postInstall",
    "preFixup",
    "propagatedBuildInputs",
];

/// The packages of a system, by name.
pub(crate) type Packages = BTreeMap<String, Package>;

/// All variants of a package in one system.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Package {
    pub(crate) versions: BTreeSet<String>,
    /// The hashes of the store paths that the system refers to.
    pub(crate) outputs: BTreeSet<String>,
    /// Whether the system refers to the package without another package in between.
    pub(crate) is_direct: bool,
}

/// The derivations of any number of systems.
#[derive(Debug, Default)]
pub(crate) struct Graph {
    derivations: Vec<Derivation>,
    /// The index of a derivation, by its own hash and by the hash of each output.
    by_hash: HashMap<String, usize>,
}

#[derive(Debug)]
struct Derivation {
    /// The name and version, unless the derivation only generates or combines files.
    package: Option<(String, String)>,
    /// The hashes of the paths that the derivation's outputs probably refer to.
    references: BTreeSet<String>,
    /// The content of the file that `writeText` or a generator of `pkgs.formats` writes.
    text: Option<String>,
}

/// A derivation as `nix derivation show` prints it.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Shown {
    env: Map<String, Value>,
    /// Earlier versions of Nix have these in `env.__json`.
    structured_attrs: Option<Map<String, Value>>,
    outputs: BTreeMap<String, Value>,
}

impl Graph {
    /// Adds the output of `nix derivation show --recursive`.
    pub(crate) fn add(&mut self, json: &[u8]) -> Result<(), serde_json::Error> {
        let mut all: Value = serde_json::from_slice(json)?;
        // Recent versions of Nix put a version number beside the derivations.
        if let Some(inner) = all.get_mut("derivations") {
            all = inner.take();
        }
        for (path, shown) in serde_json::from_value::<BTreeMap<String, Shown>>(all)? {
            let is_download = shown.outputs.values().any(|it| it.get("hash").is_some());
            if is_download || self.by_hash.contains_key(hash_of(&path)) {
                continue;
            }
            let encoded = shown.env.get("__json").and_then(Value::as_str);
            let decoded = encoded.map(serde_json::from_str).transpose()?;
            let attributes = decoded.or(shown.structured_attrs).unwrap_or(shown.env);
            let Some(derivation) = Derivation::new(&attributes) else {
                continue;
            };
            let outputs = shown.outputs.values().filter_map(|it| it["path"].as_str());
            for path in outputs.chain([&*path]) {
                (self.by_hash).insert(hash_of(path).to_owned(), self.derivations.len());
            }
            self.derivations.push(derivation);
        }
        Ok(())
    }

    /// Returns the text at a store path, if its derivation shows that without a build.
    pub(crate) fn text(&self, path: &str) -> Option<String> {
        let hash = path.strip_prefix("/nix/store/")?.get(..HASH)?;
        self.derivations[*self.by_hash.get(hash)?].text.clone()
    }

    /// Returns the packages of the system with this derivation.
    pub(crate) fn packages(&self, system: &str) -> Packages {
        let (mut packages, mut visited) = (Packages::new(), HashSet::new());
        let root = hash_of(system);
        // Direct references stay at the front, so each derivation is first visited through one if it has any.
        let mut queue = VecDeque::from([(root, true)]);
        while let Some((hash, is_direct)) = queue.pop_front() {
            let Some(&index) = self.by_hash.get(hash) else {
                continue;
            };
            let derivation = &self.derivations[index];
            if let Some((name, version)) = &derivation.package {
                let package = packages.entry(name.clone()).or_default();
                package.versions.insert(version.clone());
                package.outputs.insert(hash.to_owned());
                package.is_direct |= is_direct;
            }
            if visited.insert(index) {
                for reference in &derivation.references {
                    match is_direct && derivation.package.is_none() {
                        true => queue.push_front((reference, true)),
                        false => queue.push_back((reference, false)),
                    }
                }
            }
        }
        packages
    }
}

impl Derivation {
    /// Returns `None` for a part of the toolchain, through which all bootstrap stages would be reachable.
    fn new(attributes: &Map<String, Value>) -> Option<Self> {
        let text = |name: &str| attributes.get(name)?.as_str().filter(|it| !it.is_empty());
        let name = text("name").unwrap_or_default();
        let base = split_version(name).map_or(name, |(base, _)| base);
        let is_toolchain = ["bootstrap-", "stdenv-", "nuke-refs"]
            .iter()
            .any(|prefix| name.starts_with(prefix))
            || ["-hook", "-tests"].iter().any(|it| base.ends_with(it))
            || attributes.contains_key("wrapperName");
        if is_toolchain {
            return None;
        }
        let package = match text("version") {
            Some(version) => (name.strip_suffix(version))
                .and_then(|base| Some((base.strip_suffix('-')?, version)))
                .or_else(|| split_version(name))
                .or(Some((name, version))),
            // A generated file such as `stage-2-init.sh` also has a source, and a name that looks like a version.
            None if attributes.contains_key("preferLocalBuild") => None,
            None => text("src").and_then(|_| split_version(name)),
        };
        let mut references = BTreeSet::new();
        for (attribute, value) in attributes {
            let is_kept = match package {
                Some(_) => RUNTIME_ATTRIBUTES.contains(&attribute.as_str()),
                None => !BUILD_ATTRIBUTES.iter().any(|it| attribute.starts_with(it)),
            };
            if is_kept {
                collect_hashes(value, &mut references);
            }
        }
        Some(Self {
            package: package.map(|(name, version)| (name.to_owned(), version.to_owned())),
            references,
            text: (attributes.get("text").or(attributes.get("value")))
                .map(|it| it.as_str().map_or_else(|| it.to_string(), str::to_owned)),
        })
    }
}

fn collect_hashes(value: &Value, hashes: &mut BTreeSet<String>) {
    match value {
        Value::String(text) => {
            let paths = text.split("/nix/store/").skip(1);
            hashes.extend(paths.filter_map(|it| it.get(..HASH)).map(str::to_owned));
        }
        Value::Array(items) => items.iter().for_each(|it| collect_hashes(it, hashes)),
        Value::Object(fields) => fields.values().for_each(|it| collect_hashes(it, hashes)),
        _ => {}
    }
}

/// Returns the hash of a store path, which may lack its directory.
fn hash_of(path: &str) -> &str {
    let file = path.rsplit('/').next().unwrap_or(path);
    file.get(..HASH).unwrap_or(file)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn path(name: &str) -> String {
        let letters: String = name.chars().filter(char::is_ascii_alphanumeric).collect();
        format!("/nix/store/{letters:x<32}-{name}")
    }

    /// The derivations in the format of Nix 2.8, and in the versioned format without store directories.
    fn formats() -> [Value; 2] {
        let mentions = |names: &[&str]| Vec::from_iter(names.iter().map(|it| path(it))).join(":");
        let all = [
            json!({"name": "system", "buildCommand": mentions(&["unit-k3s.service", "zlib-1.3", "old-2.0"]),
                "nativeBuildInputs": [path("jq-1.8")]}),
            json!({"name": "unit-k3s.service", "text": mentions(&["k3s-1.35+k3s1", "setup-hook"])}),
            json!({"name": "k3s-1.35+k3s1", "version": "1.35+k3s1", "configureFlags": path("jq-1.8"),
                "buildInputs": [path("zlib-1.3"), path("openssl-3.6")], "postInstall": path("cc-15")}),
            json!({"name": "cc-15", "version": "15", "wrapperName": "CC_WRAPPER"}),
            json!({"name": "setup-hook", "text": path("jq-1.8")}),
            json!({"name": "old-2.0", "src": "/nix/store/source"}),
            json!({"name": "zlib-1.3", "version": "1.3"}),
            json!({"name": "openssl-3.6", "version": "3.6"}),
            json!({"name": "jq-1.8", "version": "1.8"}),
        ];
        let (mut old, mut new) = (json!({}), json!({"version": 4, "derivations": {}}));
        for attributes in all {
            let name = attributes["name"].as_str().unwrap();
            let (out, derivation) = (path(name), path(&format!("drv{name}")));
            old[&derivation] = json!({
                "env": {"__json": attributes.to_string()}, "outputs": {"out": {"path": out}},
            });
            new["derivations"][&derivation[11..]] = json!({
                "env": {}, "structuredAttrs": attributes, "outputs": {"out": {"path": out[11..]}},
            });
        }
        [old, new]
    }

    #[test]
    fn packages_and_their_libraries_are_found_but_build_tools_are_not() {
        for format in formats() {
            let mut graph = Graph::default();
            graph.add(format.to_string().as_bytes()).unwrap();
            let found = graph.packages(&path("drvsystem"));
            let found = found
                .iter()
                .map(|(name, it)| format!("{name} {:?} {}", it.versions, it.is_direct));
            assert_eq!(
                Vec::from_iter(found),
                [
                    r#"k3s {"1.35+k3s1"} true"#,
                    r#"old {"2.0"} true"#,
                    r#"openssl {"3.6"} false"#,
                    r#"zlib {"1.3"} true"#,
                ]
            );
        }
    }
}
