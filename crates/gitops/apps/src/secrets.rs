//! The Secret of an app: an ExternalSecret, a OnePasswordItem, or a Secret that SOPS encrypts.

use nico_gitops::graph::Key;
use nico_gitops::kustomize::Object;
use nico_gitops::rules::helm::{chart, values::values};
use nico_gitops::yaml::Node;
use rand::distr::{Alphanumeric, SampleString};
use serde_json::Value;

use crate::document::Document;
use crate::error::Error;
use crate::fields::{parse, retain, set, texts};
use crate::majority::{in_most, most_frequent};
use crate::paths::{self, NAME};
use crate::request::{Secret, SecretKind};
use crate::survey::Survey;

const EXTERNAL: &str = "external-secrets.io";
const ONE_PASSWORD: &str = "onepassword.com";
/// Letters and digits of a random value: 190 bits.
const RANDOM_LENGTH: usize = 32;

/// The object that makes the Secret.
pub(crate) struct Maker {
    pub(crate) kind: SecretKind,
    /// The name of the Secret.
    pub(crate) name: String,
    /// The pattern of its file's name.
    pub(crate) file: String,
    pub(crate) document: Document,
    /// The Flux Kustomizations that bring its store and its operator.
    pub(crate) needs: Vec<Key>,
    pub(crate) notes: Vec<String>,
}

/// The maker of the Secret that is asked for, if one is.
pub(crate) fn maker(survey: &Survey<'_>) -> Result<Option<Maker>, Error> {
    let wish = &survey.request.secret;
    if wish.keys.is_empty() {
        return Ok(None);
    }
    check_keys(&wish.keys)?;
    let has_sops = survey.repository.exists(".sops.yaml");
    let has_operator = !one_password_operator(survey).is_empty();
    let kind = match wish.kind {
        Some(kind) => kind,
        None if wish.store.is_some() => SecretKind::ExternalSecret,
        None if wish.vault.is_some() => SecretKind::OnePasswordItem,
        None if !stores(survey).is_empty() => SecretKind::ExternalSecret,
        None if has_operator || !applied(survey, ONE_PASSWORD, "OnePasswordItem").is_empty() => {
            SecretKind::OnePasswordItem
        }
        None if has_sops => SecretKind::Sops,
        None => {
            let why = "the repository has no External Secrets store, no 1Password Operator and no \
                 .sops.yaml, so a Secret cannot be stored safely";
            return Err(Error::Unsupported(why.to_owned()));
        }
    };
    for (is_given, option, meant) in [
        (wish.store.is_some(), "--store", SecretKind::ExternalSecret),
        (wish.vault.is_some(), "--vault", SecretKind::OnePasswordItem),
        (wish.values.is_some(), "--secret-values", SecretKind::Sops),
    ] {
        if is_given && kind != meant {
            let why = format!(
                "{option} applies only to --secret-kind {meant}, but this Secret's kind is {kind}"
            );
            return Err(Error::Request(why));
        }
    }
    match kind {
        SecretKind::ExternalSecret => external_secret(survey),
        SecretKind::OnePasswordItem => one_password_item(survey),
        SecretKind::Sops => sops(survey),
    }
    .map(Some)
}

fn check_keys(keys: &[String]) -> Result<(), Error> {
    for (index, key) in keys.iter().enumerate() {
        let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-_.".contains(it);
        // The key is not quoted: it may be a value by mistake.
        let why = if key.contains('=') {
            "includes a value, which would be visible in shell history and process lists; pass \
             values with --secret-values"
        } else if key.is_empty()
            || key.len() > 253
            || key.starts_with("..")
            || !key.chars().all(is_allowed)
        {
            "is not a valid Secret key; use letters, digits, `-`, `_` and `.`"
        } else if keys[..index].contains(key) {
            "is a duplicate"
        } else {
            continue;
        };
        return Err(Error::Request(format!(
            "key {} of --secret {why}",
            index + 1
        )));
    }
    Ok(())
}

fn applied<'a>(survey: &Survey<'a>, group: &str, kind: &str) -> Vec<&'a Object> {
    let objects = survey.graph.objects().map(|(_, object)| object);
    objects.filter(|it| it.is(group, kind)).collect()
}

fn releases_of<'a>(survey: &Survey<'a>, name: &str) -> Vec<&'a Object> {
    let releases = survey.graph.helm_releases();
    releases
        .filter(|it| chart::name(survey.graph, it).as_deref() == Some(name))
        .collect()
}

/// The releases of 1Password's chart, which has the definition of OnePasswordItem.
fn one_password_operator<'a>(survey: &Survey<'a>) -> Vec<&'a Object> {
    releases_of(survey, "connect")
}

/// A maker with the file name, the Secret's name and the form that such objects have in the examples.
fn like_others(survey: &Survey<'_>, kind: SecretKind, default: &str, file: &str) -> Maker {
    let (app, model) = (&survey.request.app, parse(default));
    let is_sops = kind == SecretKind::Sops;
    let found = survey.votes(&|example| {
        let folder = paths::split(&example.home).0;
        let object = example.applier.objects.iter().find(|it| {
            model["kind"] == it.kind()
                && paths::is_within(survey.file(it), folder)
                && is_sops == survey.file(it).contains(".sops.")
        })?;
        let name = object.spec(&["target", "name"]).and_then(Node::text);
        let name = paths::word_pattern(name.unwrap_or(object.name()), &example.app.name);
        let file = paths::split(&example.pattern(survey.file(object)))
            .1
            .to_owned();
        let is_alone = survey.repository.documents_of(object.node.at.file).len() == 1;
        Some((
            survey.written(object, &example.app)?,
            name,
            is_alone.then_some(file),
        ))
    });
    // Every example votes: the name that one app of several has is no convention.
    let usual = in_most(found.iter().map(|it| vec![it.1.as_str()]).collect());
    let usual = usual
        .into_iter()
        .find(|it| it.contains(NAME) && (found.len() > 1 || is_generic(it)));
    let name = paths::fill(usual.unwrap_or("{name}-secret"), app);
    let file = most_frequent(found.iter().filter_map(|it| it.2.as_deref())).unwrap_or(file);
    let mut document = Document::common(&Vec::from_iter(found.iter().map(|it| &it.0)), default);
    let body = &mut document.body;
    retain(body, &[], &|key, _| {
        ["apiVersion", "kind", "metadata", "spec"].contains(&key)
    });
    let is_named_as_app = kind == SecretKind::ExternalSecret && body["metadata"]["name"] == NAME;
    let own = if is_named_as_app { &app.name } else { &name };
    set(body, &["metadata"], texts(&[("name", own)]));
    Maker {
        kind,
        name,
        file: file.to_owned(),
        document,
        needs: Vec::new(),
        notes: Vec::new(),
    }
}

/// True if the pattern of a name says nothing about the purpose of one app's Secret.
fn is_generic(pattern: &str) -> bool {
    let words = [NAME, "config", "credentials", "env", "secret", "secrets"];
    pattern.split('-').all(|word| words.contains(&word))
}

/// The kinds and names of the stores that the app can use, once for each mention.
fn stores<'a>(survey: &Survey<'a>) -> Vec<(&'a str, &'a str)> {
    let is_usable = |kind: &str, object: &Object| {
        kind == "ClusterSecretStore" || object.namespace() == survey.request.app.namespace
    };
    let used = applied(survey, EXTERNAL, "ExternalSecret")
        .into_iter()
        .filter_map(|user| {
            let reference = user.spec(&["secretStoreRef"])?;
            let kind = reference.text_of("kind").unwrap_or("SecretStore");
            is_usable(kind, user).then_some((kind, reference.text_of("name")?))
        });
    let made = ["SecretStore", "ClusterSecretStore"].map(|kind| applied(survey, EXTERNAL, kind));
    let made = made
        .into_iter()
        .flatten()
        .filter(|it| is_usable(it.kind(), it));
    used.chain(made.map(|it| (it.kind(), it.name()))).collect()
}

fn external_secret(survey: &Survey<'_>) -> Result<Maker, Error> {
    let (app, wish) = (&survey.request.app, &survey.request.secret);
    let named = wish.store.as_deref();
    let known = stores(survey)
        .into_iter()
        .filter(|(_, name)| named.is_none_or(|it| it == *name));
    let store = most_frequent(known).or(named.map(|name| ("ClusterSecretStore", name)));
    let (kind, name) = store.ok_or_else(|| {
        Error::Unsupported(
            "the repository has no secret store for this namespace; specify one with --store"
                .into(),
        )
    })?;
    let mut objects = applied(survey, EXTERNAL, kind).into_iter();
    let store = objects
        .find(|it| it.name() == name && (kind != "SecretStore" || it.namespace() == app.namespace));
    let version = store.map_or("v1", Object::version);
    let default = format!(
        "{{apiVersion: {EXTERNAL}/{version}, kind: ExternalSecret, metadata: {{name: '{NAME}'}}}}"
    );
    let mut maker = like_others(
        survey,
        SecretKind::ExternalSecret,
        &default,
        "externalsecret.yaml",
    );
    let body = &mut maker.document.body;
    let extracts = !body["spec"]["dataFrom"][0]["extract"].is_null();
    retain(body, &["spec"], &|key, _| {
        ["refreshInterval", "refreshPolicy"].contains(&key)
    });
    let spec = &mut body["spec"];
    spec["secretStoreRef"] = texts(&[("kind", kind), ("name", name)]);
    spec["target"] = texts(&[("name", &maker.name)]);
    if extracts {
        for key in &wish.keys {
            spec["target"]["template"]["data"][key] = format!("{{{{ index . \"{key}\" }}}}").into();
        }
        spec["dataFrom"] = vec![Value::from_iter([(
            "extract",
            texts(&[("key", &app.name)]),
        )])]
        .into();
    } else {
        // This provider takes `ITEM/FIELD`, and no property.
        let is_by_path = store.is_some_and(|it| it.spec(&["provider", "onepasswordSDK"]).is_some());
        let entry = |key: &String| {
            let mut entry = texts(&[("secretKey", key)]);
            entry["remoteRef"] = if is_by_path {
                texts(&[("key", &format!("{}/{key}", app.name))])
            } else {
                texts(&[("key", &app.name), ("property", key)])
            };
            entry
        };
        spec["data"] = wish.keys.iter().map(entry).collect();
    }
    let needed = store
        .into_iter()
        .chain(releases_of(survey, "external-secrets"));
    maker.needs = needed
        .filter_map(|it| Some(survey.applier(it)?.key()))
        .collect();
    let (item, keys) = (&app.name, wish.keys.join(", "));
    maker.notes.push(format!(
        "Create the item {item} with {keys} in the store behind {kind} {name}."
    ));
    Ok(maker)
}

fn one_password_item(survey: &Survey<'_>) -> Result<Maker, Error> {
    let (app, wish) = (&survey.request.app, &survey.request.secret);
    let items = applied(survey, ONE_PASSWORD, "OnePasswordItem");
    let paths = items.iter().filter_map(|it| it.spec(&["itemPath"])?.text());
    let vaults = paths.filter_map(|path| path.strip_prefix("vaults/")?.split('/').next());
    let vault = wish.vault.as_deref().or_else(|| most_frequent(vaults));
    let vault = vault.filter(|it| !it.is_empty() && !it.contains('/')).ok_or_else(|| {
        let why = "secrets are stored in 1Password, but there is no OnePasswordItem to take the vault \
             from; specify it with --vault";
        Error::Request(why.to_owned())
    })?;
    let default = format!("{{apiVersion: {ONE_PASSWORD}/v1, kind: OnePasswordItem}}");
    let mut maker = like_others(
        survey,
        SecretKind::OnePasswordItem,
        &default,
        "onepassworditem.yaml",
    );
    let path = format!("vaults/{vault}/items/{}", app.name);
    maker.document.body["spec"] = texts(&[("itemPath", &path)]);
    let (item, keys) = (&app.name, wish.keys.join(", "));
    maker.notes.push(format!(
        "Create the item {item} with the fields {keys} in the vault {vault}."
    ));
    let operators = one_password_operator(survey);
    maker.needs = operators
        .iter()
        .filter_map(|it| Some(survey.applier(it)?.key()))
        .collect();
    // The chart's default is the Connect server alone.
    let may_run = |release: &&Object| {
        let values = values(survey.graph, release);
        let mut parts = values.parts.iter().filter_map(|it| it.get("operator"));
        !values.is_complete || parts.any(|operator| operator.is_set("create"))
    };
    if !operators.iter().any(may_run) && (items.is_empty() || !operators.is_empty()) {
        let note = "No release runs the 1Password Operator, which creates the Secret; set \
             `operator.create: true` in the values of the connect chart.";
        maker.notes.push(note.to_owned());
    }
    Ok(maker)
}

fn sops(survey: &Survey<'_>) -> Result<Maker, Error> {
    let wish = &survey.request.secret;
    let default = "{apiVersion: v1, kind: Secret}";
    let mut maker = like_others(survey, SecretKind::Sops, default, "secret.sops.yaml");
    // SOPS would encrypt a comment, and it drops anchors.
    maker.document = Document::new(maker.document.body);
    let given = given_values(wish)?;
    let body = &mut maker.document.body;
    if given.iter().any(|(_, value)| value.contains('$')) {
        body["metadata"]["annotations"]["kustomize.toolkit.fluxcd.io/substitute"] =
            "disabled".into();
    }
    for key in &wish.keys {
        body["stringData"][key] = match given.iter().find(|(known, _)| known == key) {
            Some((_, value)) => value.as_str().into(),
            None => {
                maker.notes.push(format!(
                    "{key} has a random value; use `sops` to view or edit it."
                ));
                Alphanumeric
                    .sample_string(&mut rand::rng(), RANDOM_LENGTH)
                    .into()
            }
        };
    }
    Ok(maker)
}

/// The lines `KEY=VALUE` of `--secret-values`. A value is all that follows the first `=`.
fn given_values(wish: &Secret) -> Result<Vec<(String, String)>, Error> {
    let Some(bytes) = &wish.values else {
        return Ok(Vec::new());
    };
    let refuse = |why: String| Error::Request(format!("--secret-values: {why}"));
    let text = nico_yaml::decode(bytes).map_err(|it| refuse(it.to_string()))?;
    let mut values: Vec<(String, String)> = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        if line.trim().is_empty() || line.starts_with('#') {
            continue;
        }
        let is_open =
            |key: &str| wish.keys.iter().any(|it| it == key) && values.iter().all(|it| it.0 != key);
        let (key, value) = line
            .split_once('=')
            .filter(|(key, _)| is_open(key))
            .ok_or_else(|| {
                refuse(format!(
                    "line {number} is not KEY=VALUE, or its key is repeated or not listed in \
                     --secret"
                ))
            })?;
        values.push((key.to_owned(), value.to_owned()));
    }
    if values.is_empty() {
        return Err(refuse(
            "it is empty; omit it to generate random values".into(),
        ));
    }
    Ok(values)
}

/// The reason why Flux cannot use an encrypted Secret, or why it is not safe.
pub(crate) fn flaw(encrypted: &str, keys: &[String]) -> Option<&'static str> {
    let secret = parse(encrypted);
    let is_hidden = |it: &Value| {
        it.as_str()
            .is_some_and(|it| it.is_empty() || it.starts_with("ENC["))
    };
    if !keys.iter().all(|key| is_hidden(&secret["stringData"][key])) {
        Some(
            "its rule in .sops.yaml leaves `stringData` unencrypted; set `encrypted_regex: \
             ^(data|stringData)$`",
        )
    } else if is_hidden(&secret["kind"]) || is_hidden(&secret["metadata"]["name"]) {
        Some(
            "its rule in .sops.yaml encrypts the kind and name, which Flux must be able to read; \
             set `encrypted_regex: ^(data|stringData)$`",
        )
    } else {
        None
    }
}
