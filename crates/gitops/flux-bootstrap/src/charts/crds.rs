//! CRDs from charts and URLs: applied on the server's side, and waited for.
//!
//! A ConfigMap lists the CRDs of each source once they are established, so that a later run fetches nothing.

use std::io;
use std::time::Duration;

use nico_process::{Command, Runner};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tokio::time::Instant;

use super::helm::Helm;
use crate::error::Error;
use crate::installation::Crds;
use crate::manifest::{condition, entries, is_of_flux};
use crate::target::{PACE, Target};
use crate::{program, values};

const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const RECORD: &str = "/api/v1/namespaces/kube-system/configmaps/nico-bootstrap";

/// True if the CRDs of this source were applied, and still exist.
pub(super) async fn are_applied(source: &Crds, target: &Target) -> Result<bool, Error> {
    let record = target.get(RECORD).await?.unwrap_or_default();
    let Some(names) = record["data"][key(source)].as_str() else {
        return Ok(false);
    };
    let live = target.list_metadata(CRDS).await?;
    Ok(names
        .lines()
        .all(|name| live.iter().any(|it| it["metadata"]["name"] == name)))
}

/// Applies those that Flux has not taken over: it may have newer ones.
pub(super) async fn apply(
    source: &Crds,
    helm: &Helm,
    target: &Target,
    timeout: Duration,
) -> Result<(), Error> {
    let text = match source {
        Crds::Chart(release) => {
            let version = target.get("/version").await?.unwrap_or_default();
            helm.template(release, version["gitVersion"].as_str().unwrap_or_default())
                .await?
        }
        Crds::Url(url) => curl(&["--url", url], timeout).await?,
    };
    let live = target.list_metadata(CRDS).await?;
    let mut names = Vec::new();
    for crd in among(&text).map_err(Error::Failed)? {
        let name = crd["metadata"]["name"].as_str().unwrap_or_default();
        if !live
            .iter()
            .any(|it| it["metadata"]["name"] == name && is_of_flux(it))
        {
            target.apply(&format!("{CRDS}/{name}"), &crd).await?;
        }
        names.push(name.to_owned());
    }
    wait(&names, target, timeout).await?;
    let mut record =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "nico-bootstrap"}});
    for (key, names) in entries(&target.get(RECORD).await?.unwrap_or_default()["data"]) {
        record["data"][key] = names.clone();
    }
    record["data"][key(source)] = names.join("\n").into();
    target.apply(RECORD, &record).await.map(drop)
}

/// The first of these CRDs that is missing or not established.
pub(super) async fn first_late<'a>(
    names: &'a [String],
    target: &Target,
) -> Result<Option<&'a str>, Error> {
    for name in names {
        let crd = target
            .get(&format!("{CRDS}/{name}"))
            .await?
            .unwrap_or_default();
        let accepted = condition(&crd, "NamesAccepted");
        if accepted["status"] == "False" {
            let why = accepted["message"].as_str().unwrap_or_default();
            return Err(Error::Failed(format!(
                "the names of the CRD {name} were not accepted: {why}"
            )));
        }
        if condition(&crd, "Established")["status"] != "True" {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

pub(super) async fn wait(
    names: &[String],
    target: &Target,
    timeout: Duration,
) -> Result<(), Error> {
    let start = Instant::now();
    while let Some(name) = first_late(names, target).await? {
        if start.elapsed() >= timeout {
            return Err(Error::Late(format!(
                "the CRD {name} is not established after {} s",
                timeout.as_secs()
            )));
        }
        tokio::time::sleep(PACE).await;
    }
    Ok(())
}

/// Runs `curl`, which knows the proxies and authorities of the machine.
pub(super) async fn curl(arguments: &[&str], timeout: Duration) -> Result<String, Error> {
    let mut command = Command::new("curl");
    command.args([
        "--disable",
        "--fail",
        "--silent",
        "--show-error",
        "--location",
        "--globoff",
    ]);
    command.args(["--proto-redir", "=https", "--max-filesize", "33554432"]);
    match Runner::guarded()
        .timeout(timeout)
        .output(command.args(arguments))
        .await
    {
        Ok(output) if output.status.success() => {
            Ok(String::from_utf8_lossy(&output.stdout).into_owned())
        }
        Ok(output) => Err(Error::Failed(program::complaint(&output))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Err(Error::Invalid(
            "`curl` is not in the PATH; it is needed to fetch the CRDs listed in \
             scripts/bootstrap-apps.sh"
                .to_owned(),
        )),
        Err(error) => Err(Error::Failed(format!("curl: {error}"))),
    }
}

/// The key of a source in the record.
fn key(source: &Crds) -> String {
    let text = match source {
        Crds::Url(url) => url.clone(),
        Crds::Chart(release) => {
            let chart = &release.chart;
            json!([
                chart.repository,
                chart.reference,
                chart.version,
                release.values
            ])
            .to_string()
        }
    };
    let digest = Sha256::digest(text);
    let digits = hex::encode(&digest[..8]);
    format!("crds-{digits}")
}

/// The CRDs in a text. The other objects of a chart are not parsed, so their flaws do not count.
fn among(text: &str) -> Result<Vec<Value>, String> {
    const KIND: &str = "CustomResourceDefinition";
    let mut crds = Vec::new();
    for piece in text.split("\n---").filter(|piece| piece.contains(KIND)) {
        let documents =
            values::documents(piece).map_err(|why| format!("in a document with a CRD, {why}"))?;
        crds.extend(documents.into_iter().filter(|it| it["kind"] == KIND));
    }
    match crds.is_empty() {
        true => Err("no CRDs found".to_owned()),
        false => Ok(crds),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_crds_are_taken_and_none_at_all_is_an_error() {
        let others = "Pulled: a/b:1\n---\nkind: Pod\nkind: Pod\n---\nkind: Role\nnote: CustomResourceDefinition\n";
        assert!(among(others).is_err());
        let crds = among(&format!(
            "{others}--- # next\nkind: CustomResourceDefinition\n"
        ))
        .unwrap();
        assert_eq!(crds, [json!({"kind": "CustomResourceDefinition"})]);
    }
}
