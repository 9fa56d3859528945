//! Fetches the kubeconfig of a workload cluster and merges it into the user's kubeconfig.

use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client, ResourceExt};
use nico_api::KubernetesCluster;
use nico_runtime::kubeconfig::CheckedKubeconfig;
use serde_json::{Value, json};

use crate::error::Error;

/// Returns the kubeconfig that the operator has published for a workload cluster.
///
/// # Errors
/// If there is no kubeconfig yet, its Secret cannot be read, or the kubeconfig names a program or a file.
pub async fn fetch(
    client: &Client,
    cluster: &KubernetesCluster,
) -> Result<CheckedKubeconfig, Error> {
    let name = cluster.name_any();
    let missing = || {
        Error::Refused(format!(
            "cluster {name} has no kubeconfig yet; run `nico status {name}` to see what it is waiting for"
        ))
    };
    let secret = cluster
        .status
        .as_ref()
        .and_then(|it| it.kubeconfig_secret.as_ref())
        .ok_or_else(missing)?;
    let secrets: Api<Secret> =
        Api::namespaced(client.clone(), &cluster.namespace().unwrap_or_default());
    let text = secrets
        .get(secret)
        .await?
        .data
        .unwrap_or_default()
        .remove("kubeconfig");
    let text = text.and_then(|text| String::from_utf8(text.0).ok());
    CheckedKubeconfig::parse(&text.ok_or_else(missing)?).map_err(|refusal| {
        Error::Refused(format!(
            "cannot use the kubeconfig in Secret {secret}: {refusal}; run `nico status {name}`"
        ))
    })
}

/// Adds the cluster, user and context of `published` to the user's kubeconfig `own`, all named `name`. Other
/// entries are kept, and so is the current context if one is set.
///
/// # Errors
/// If either text is not a kubeconfig, or if `name` is used for a different cluster and `replace` is false.
pub fn merge(own: &str, published: &str, name: &str, replace: bool) -> Result<String, Error> {
    let (mut own, published) = (parse(own)?, parse(published)?);
    let cluster = &published["clusters"][0]["cluster"];
    let is_same = |it: &Value| {
        ["server", "certificate-authority-data"]
            .iter()
            .any(|field| it["cluster"][field] == cluster[field])
    };
    let mut clusters = own["clusters"].as_array().into_iter().flatten();
    let is_update = clusters.any(|it| it["name"] == name && is_same(it));
    for (list, field, value) in [
        ("clusters", "cluster", cluster),
        ("users", "user", &published["users"][0]["user"]),
        (
            "contexts",
            "context",
            &json!({"cluster": name, "user": name}),
        ),
    ] {
        let mut entries = own[list].as_array().cloned().unwrap_or_default();
        match entries.iter_mut().find(|entry| entry["name"] == name) {
            // Keep the existing context, because the user may have set a namespace in it.
            Some(_) if is_update && field == "context" => {}
            Some(entry) if is_update || replace => entry[field] = value.clone(),
            Some(_) => {
                return Err(Error::Refused(format!(
                    "a different {field} named {name} already exists; choose another name with --name, or replace it with --force"
                )));
            }
            None => entries.push(json!({"name": name, field: value})),
        }
        own[list] = entries.into();
    }
    if own["current-context"].as_str().is_none_or(str::is_empty) {
        own["current-context"] = name.into();
    }
    Ok(serde_saphyr::to_string(&own).expect("JSON can be written as YAML"))
}

/// Removes what [`merge`] has added for `published` from the user's kubeconfig `own`. Returns the rest and the names
/// of the removed contexts; `None` if there is nothing to remove, or either text is not a kubeconfig.
pub fn forget(own: &str, published: &str) -> Option<(String, Vec<String>)> {
    let (mut own, published) = (parse(own).ok()?, parse(published).ok()?);
    let ca = published["clusters"][0]["cluster"]["certificate-authority-data"].as_str()?;
    let mut remove = |list: &str, is_gone: &dyn Fn(&Value) -> bool| {
        let entries = own.get_mut(list).and_then(Value::as_array_mut);
        Vec::from_iter(
            entries
                .into_iter()
                .flat_map(|it| it.extract_if(.., |it| is_gone(it))),
        )
    };
    let clusters = remove("clusters", &|it| {
        it["cluster"]["certificate-authority-data"] == ca
    });
    let is_its_own = |name: &Value| clusters.iter().any(|it| it["name"] == *name);
    let contexts = remove("contexts", &|it| is_its_own(&it["context"]["cluster"]));
    // A user with another name was not added by NICO, and may serve other clusters.
    remove("users", &|it| is_its_own(&it["name"]));
    if contexts
        .iter()
        .any(|it| it["name"] == own["current-context"])
    {
        own["current-context"] = "".into();
    }
    let names = contexts
        .iter()
        .filter_map(|it| it["name"].as_str().map(str::to_owned));
    let text = serde_saphyr::to_string(&own).expect("JSON can be written as YAML");
    (!contexts.is_empty()).then(|| (text, names.collect()))
}

/// Points the entries of a kubeconfig that have the CA of `like` at `url`. Returns `None` if it has no such entry.
pub fn redirect(own: &str, like: &str, url: &str) -> Option<String> {
    const CA: &str = "certificate-authority-data";
    let (mut own, like) = (parse(own).ok()?, parse(like).ok()?);
    let ca = like["clusters"][0]["cluster"][CA].as_str()?;
    let mut is_found = false;
    for entry in own.get_mut("clusters")?.as_array_mut()? {
        if entry["cluster"][CA] == ca {
            (entry["cluster"]["server"], is_found) = (url.into(), true);
        }
    }
    is_found.then(|| serde_saphyr::to_string(&own).expect("JSON can be written as YAML"))
}

/// Parses a kubeconfig. The error omits the YAML parser's message, which could quote a private key.
fn parse(text: &str) -> Result<Value, Error> {
    match serde_saphyr::from_multiple::<Value>(text).as_deref() {
        Ok([]) => Ok(json!({"apiVersion": "v1", "kind": "Config"})),
        Ok([config]) if config.is_object() => Ok(config.clone()),
        _ => Err(Error::Refused(
            "the file is not a valid kubeconfig; run `kubectl config view` for details".to_owned(),
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn published(server: &str, token: &str) -> String {
        let cluster = json!({"server": server, "certificate-authority-data": server});
        json!({"clusters": [{"cluster": cluster}], "users": [{"user": {"token": token}}]})
            .to_string()
    }

    #[test]
    fn a_merge_keeps_other_entries_and_updates_its_own() {
        let own = "\u{feff}current-context: work\r\nclusters: null\r\nusers: [{name: work, user: {new-field: 'no'}}]\r\n";
        let once = merge(own, &published("a", "old"), "home", false).unwrap();
        let twice = parse(&merge(&once, &published("a", "new"), "home", false).unwrap()).unwrap();
        assert_eq!(twice["current-context"], "work");
        let users = json!([{"name": "work", "user": {"new-field": "no"}}, {"name": "home", "user": {"token": "new"}}]);
        assert_eq!(twice["users"], users);
    }

    #[test]
    fn another_cluster_of_the_same_name_is_replaced_only_by_force() {
        let own = merge("", &published("a", "1"), "home", false).unwrap();
        assert!(own.contains("current-context: home"));
        assert!(merge(&own, &published("b", "2"), "home", false).is_err());
        assert!(
            merge(&own, &published("b", "2"), "home", true)
                .unwrap()
                .contains("server: b")
        );
        assert!(merge("[broken", &published("b", "2"), "home", true).is_err());
    }

    #[test]
    fn only_the_entries_of_a_moved_server_are_redirected() {
        let own = merge("", &published("a", "1"), "nico", false).unwrap();
        let own = merge(&own, &published("b", "2"), "home", false).unwrap();
        let redirected = redirect(&own, &published("a", "3"), "new");
        assert_eq!(redirected, Some(own.replace("server: a", "server: new")));
        assert_eq!(redirect(&own, &published("c", "1"), "new"), None);
    }

    #[test]
    fn only_the_entries_of_a_deleted_cluster_are_forgotten() {
        let published = |ca: &str| {
            let cluster =
                json!({"server": "https://10.0.0.10:6443", "certificate-authority-data": ca});
            json!({"clusters": [{"cluster": cluster}], "users": [{"user": {"token": ca}}]})
                .to_string()
        };
        let own = merge("", &published("one"), "home", false).unwrap();
        let own = merge(&own, &published("two"), "work", false).unwrap();
        assert_eq!(forget(&own, &published("three")), None);
        let (rest, contexts) = forget(&own, &published("one")).unwrap();
        assert_eq!(contexts, ["home"]);
        assert!(
            !rest.contains("home") && !rest.contains("one") && rest.contains("token: two"),
            "{rest}"
        );
    }
}
