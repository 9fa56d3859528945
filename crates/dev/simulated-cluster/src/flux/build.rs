//! The objects of a Kustomization: built by `flux`, decrypted by `sops`, and with their variables set.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::context::{Context, KUSTOMIZE, documents};
use super::git::SEALED;
use super::programs::run;
use crate::api::{items, name, namespace, text};

/// The keys of a kustomization under which kustomize loads files, also from URLs.
const LOADING: &str = "resources components bases crds configurations generators transformers \
    validators patchesStrategicMerge path files envs env";

/// Builds `folder` of the artifact at `root`, with the patches and the other settings in `spec`. Gives
/// each object as YAML.
pub(super) async fn kustomize(
    context: &Context,
    root: &Path,
    folder: &Path,
    spec: &Value,
) -> Result<Vec<String>, String> {
    let failed = |error: std::io::Error| error.to_string();
    let root = root.canonicalize().map_err(failed)?;
    let mut seen = BTreeSet::new();
    check_folder(&root, folder, &mut seen)?;
    check_references(
        &root,
        folder,
        "",
        &json!({"components": spec["components"]}),
        &mut seen,
    )?;
    let mut kustomization = json!({"apiVersion": KUSTOMIZE, "kind": "Kustomization",
        "metadata": {"name": "build", "namespace": "flux-system"}, "spec": spec});
    kustomization["spec"]["postBuild"] = Value::Null;
    let file = context.home.0.join("build.json");
    fs::write(&file, kustomization.to_string()).map_err(failed)?;
    let mut flux = context
        .home
        .command("flux", &["build", "kustomization", "build", "--dry-run"]);
    flux.arg("--kustomization-file")
        .arg(file)
        .arg("--path")
        .arg(folder);
    let built = run(flux, "").await;
    let (yaml, _) = built.map_err(|why| why.replace(&*root.to_string_lossy(), ""))?;
    let objects = yaml.split("\n---\n").filter(|it| !it.trim().is_empty());
    Ok(objects.map(|it| format!("{it}\n")).collect())
}

/// Refuses what would lead kustomize out of the artifact.
fn check_folder(root: &Path, folder: &Path, seen: &mut BTreeSet<PathBuf>) -> Result<(), String> {
    if !seen.insert(folder.to_owned()) {
        return Ok(());
    }
    let names = ["kustomization.yaml", "kustomization.yml", "Kustomization"];
    match names
        .iter()
        .find_map(|it| fs::read_to_string(folder.join(it)).ok())
    {
        Some(yaml) => check_references(root, folder, "", &documents(&yaml)?.into(), seen),
        None => {
            let entries = fs::read_dir(folder).into_iter().flatten().flatten();
            entries
                .map(|it| it.path())
                .filter(|it| it.is_dir())
                .try_for_each(|it| check_folder(root, &it, seen))
        }
    }
}

fn check_references(
    root: &Path,
    folder: &Path,
    key: &str,
    value: &Value,
    seen: &mut BTreeSet<PathBuf>,
) -> Result<(), String> {
    match value {
        Value::Array(list) => list
            .iter()
            .try_for_each(|it| check_references(root, folder, key, it, seen)),
        // The paths of field specifications name no files.
        Value::Object(map) => (map.iter().filter(|(key, _)| *key != "fields"))
            .try_for_each(|(key, it)| check_references(root, folder, key, it, seen)),
        Value::String(entry) if !entry.contains('\n') && LOADING.split(' ').any(|it| it == key) => {
            let entry = entry
                .split_once('=')
                .filter(|_| key == "files")
                .map_or(&**entry, |it| it.1);
            match folder.join(entry).canonicalize() {
                Ok(path) if path.starts_with(root) && !entry.contains(':') => match path.is_dir() {
                    true => check_folder(root, &path, seen),
                    false => Ok(()),
                },
                _ => Err(format!(
                    "kustomize build failed: accumulating {key} from '{entry}': no such file or directory"
                )),
            }
        }
        _ => Ok(()),
    }
}

/// All steps. `default_keys` is the Secret of the controller's `--sops-age-secret`.
pub(super) async fn objects(
    context: &mut Context,
    kustomization: &Value,
    (root, folder): (&Path, &Path),
    default_keys: Option<(&str, &str)>,
) -> Result<Vec<Value>, String> {
    let spec = &kustomization["spec"];
    let keys = keys(context, kustomization, default_keys).await?;
    let built = kustomize(context, root, folder, spec).await?;
    let variables = variables(context, kustomization).await;
    let mut objects = Vec::new();
    for mut yaml in built {
        let mut object = documents(&yaml)?.pop().unwrap_or_default();
        let shown = format!("{}/{}", text(&object["kind"]), name(&object));
        if let Some(sops) = object
            .as_object_mut()
            .and_then(|it| it.shift_remove(SEALED))
        {
            object["sops"] = sops;
            yaml = yaml.replace(&format!("\n{SEALED}:"), "\nsops:");
            if let Some(keys) = &keys {
                let decrypted = decrypt(context, object, keys).await;
                yaml =
                    decrypted.map_err(|why| format!("decryption failed for '{shown}': {why}"))?;
                object = documents(&yaml)?.pop().unwrap_or_default();
            }
        }
        let failed = |why: &String| format!("post build failed for '{shown}': {why}");
        let variables = variables.as_ref().map_err(failed)?;
        let mut marks = ["labels", "annotations"]
            .iter()
            .map(|it| &object["metadata"][it]);
        let is_exempt = marks.any(|it| it["kustomize.toolkit.fluxcd.io/substitute"] == "disabled");
        if !variables.is_empty() && !is_exempt && (yaml.contains("${") || yaml.contains("$$")) {
            let mut flux = context.home.command("flux", &["envsubst"]);
            flux.env_clear().envs(variables);
            let (yaml, _) = run(flux, &yaml).await.map_err(|why| failed(&why))?;
            object = documents(&yaml)
                .map_err(|why| failed(&why))?
                .pop()
                .unwrap_or_default();
        }
        objects.push(object);
    }
    Ok(objects)
}

/// The identities of age; none if nothing is to be decrypted.
async fn keys(
    context: &mut Context,
    kustomization: &Value,
    default: Option<(&str, &str)>,
) -> Result<Option<String>, String> {
    let decryption = &kustomization["spec"]["decryption"];
    let own = decryption["secretRef"]["name"].as_str();
    let secret = own.map(|name| (namespace(kustomization), name)).or(default);
    let Some(secret) = secret.filter(|_| !decryption.is_null()) else {
        return Ok((!decryption.is_null()).then(String::new));
    };
    let data = context.data("Secret", secret).await?.into_iter();
    let keys = data.filter(|(key, _)| key.ends_with(".agekey"));
    Ok(Some(keys.map(|(_, identity)| identity + "\n").collect()))
}

/// As kustomize-controller, without the MAC, which kustomize has spoilt.
async fn decrypt(context: &Context, mut object: Value, keys: &str) -> Result<String, String> {
    // sops would ask the services that other keys name.
    if let Some(metadata) = object["sops"].as_object_mut() {
        metadata.retain(|key, value| key == "age" || !value.is_array());
    }
    let arguments = [
        "--decrypt",
        "--ignore-mac",
        "--input-type=json",
        "--output-type=yaml",
        "/dev/stdin",
    ];
    let mut sops = context.home.command("sops", &arguments);
    sops.env("SOPS_AGE_KEY", keys);
    match run(sops, &object.to_string()).await {
        Ok((yaml, _)) => Ok(yaml),
        Err(why) if why.contains("data key") => Err(
            "cannot get sops data key: Error getting data key: 0 successful groups required, got 0"
                .to_owned(),
        ),
        Err(why) => Err(format!("error decrypting sops tree: {why}")),
    }
}

async fn variables(
    context: &mut Context,
    kustomization: &Value,
) -> Result<BTreeMap<String, String>, String> {
    let (settings, mut variables) = (&kustomization["spec"]["postBuild"], BTreeMap::new());
    for source in items(&settings["substituteFrom"]) {
        let (kind, name) = (text(&source["kind"]), text(&source["name"]));
        match context.data(kind, (namespace(kustomization), name)).await {
            Ok(data) => variables.extend(data),
            Err(_) if source["optional"] == true => {}
            Err(why) => return Err(format!("substitute from '{kind}/{name}' error: {why}")),
        }
    }
    let own = settings["substitute"].as_object().into_iter().flatten();
    variables.extend(own.map(|(key, value)| (key.clone(), text(value).to_owned())));
    for (key, value) in &mut variables {
        value.retain(|it| it != '\n');
        let is_word = key
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || it == '_');
        if !is_word || key.starts_with(|it: char| it.is_ascii_digit()) {
            return Err(format!(
                "'{key}' var name is invalid, must match '^[_[:alpha:]][_[:alpha:][:digit:]]*$'"
            ));
        }
    }
    Ok(variables)
}
