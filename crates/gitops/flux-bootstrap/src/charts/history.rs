//! Helm's records of a release, and the next action for it. Pure.

use std::io::{Read, Write};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde_json::Value;

use crate::installation::{Chart, Release};
use crate::values;

/// The newest revision of a release.
pub(super) struct History {
    /// Its Secret.
    secret: Value,
    /// The release in it.
    record: Value,
    /// True if this revision or an older one has been deployed.
    pub was_deployed: bool,
}

/// The next action for a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// It is deployed as it should be.
    Nothing,
    /// A HelmRelease has taken it over, whose chart and values may be newer than those of the folder.
    LeaveToFlux,
    /// `helm install`.
    Install,
    /// `helm install --replace`: keeps the objects that are there, and runs the hooks of an installation.
    Resume,
    /// `helm upgrade`.
    Upgrade,
    /// Somebody is removing it.
    Refuse,
}

impl History {
    /// Reads the Secrets of a release; none if there are none. The error is the name of a damaged Secret.
    pub(super) fn of(secrets: Vec<Value>) -> Result<Option<Self>, String> {
        let label = |secret: &Value, key: &str| {
            secret["metadata"]["labels"][key]
                .as_str()
                .unwrap_or_default()
                .to_owned()
        };
        let was_deployed = secrets
            .iter()
            .any(|it| matches!(&*label(it, "status"), "deployed" | "superseded"));
        let Some(secret) = secrets
            .into_iter()
            .max_by_key(|it| label(it, "version").parse::<u64>().ok())
        else {
            return Ok(None);
        };
        let record = decode(&secret).ok_or_else(|| secret["metadata"]["name"].to_string())?;
        Ok(Some(Self {
            secret,
            record,
            was_deployed,
        }))
    }

    pub(super) fn status(&self) -> &str {
        self.record["info"]["status"].as_str().unwrap_or_default()
    }

    /// If the revision is pending, which is Helm's lock: its Secret, with the revision failed. helm-controller
    /// unlocks a release in the same way.
    pub(super) fn unlocked(&self) -> Option<Value> {
        if !self.status().starts_with("pending-") {
            return None;
        }
        let (mut secret, mut record) = (self.secret.clone(), self.record.clone());
        record["info"]["status"] = "failed".into();
        record["info"]["description"] =
            format!("Interrupted in the state {}", self.status()).into();
        secret["metadata"]["labels"]["status"] = "failed".into();
        secret["data"]["release"] = encode(&record).into();
        Some(secret)
    }

    fn has(&self, wanted: &Release) -> bool {
        let metadata = &self.record["chart"]["metadata"];
        let none = values::none();
        let config = self
            .record
            .get("config")
            .filter(|it| !it.is_null())
            .unwrap_or(&none);
        // A registry may hold a chart under another name.
        (metadata["name"] == wanted.chart.name || wanted.chart.reference.starts_with("oci://"))
            && fits(
                &wanted.chart,
                metadata["version"].as_str().unwrap_or_default(),
            )
            && values::are_equal(config, &wanted.values)
    }
}

/// No action removes anything that was deployed.
pub(super) fn next(wanted: &Release, history: Option<&History>, has_helm_release: bool) -> Action {
    let Some(history) = history else {
        return Action::Install;
    };
    match history.status() {
        "deployed" if history.has(wanted) => Action::Nothing,
        _ if has_helm_release => Action::LeaveToFlux,
        "uninstalling" => Action::Refuse,
        "uninstalled" => Action::Resume,
        // With other values an installation would leave the objects of the first attempt behind.
        _ if !history.was_deployed && history.has(wanted) => Action::Resume,
        _ => Action::Upgrade,
    }
}

/// A `v` in front does not count, nor the digest that Flux appends to the version of a chart from a registry.
fn fits(chart: &Chart, deployed: &str) -> bool {
    let Some(wanted) = &chart.version else {
        return true;
    };
    // A tag has `_` for `+`.
    let (wanted, deployed) = (
        wanted.trim_start_matches('v').replace('_', "+"),
        deployed.trim_start_matches('v'),
    );
    let is_in_range = || {
        let range = nico_versions::Constraint::parse(&wanted).ok()?;
        Some(range.matches(&nico_versions::Version::parse(deployed).ok()?))
    };
    wanted == deployed || !wanted.contains('+') && is_in_range() == Some(true)
}

/// Helm writes Base64 of gzip of JSON, and a Secret adds its own Base64.
fn decode(secret: &Value) -> Option<Value> {
    const MOST_BYTES: u64 = 64 * 1024 * 1024;
    let text = BASE64_STANDARD
        .decode(secret["data"]["release"].as_str()?)
        .ok()?;
    let packed = BASE64_STANDARD.decode(text).ok()?;
    let mut json = String::new();
    GzDecoder::new(&packed[..])
        .take(MOST_BYTES)
        .read_to_string(&mut json)
        .ok()?;
    serde_json::from_str(&json)
        .ok()
        .filter(|record: &Value| record["info"].is_object())
}

fn encode(record: &Value) -> String {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
    let packed = encoder
        .write_all(record.to_string().as_bytes())
        .and_then(|()| encoder.finish());
    let packed = packed.expect("writing to memory does not fail");
    BASE64_STANDARD.encode(BASE64_STANDARD.encode(packed))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Revisions from the ninth on, each `STATUS VERSION VALUE`.
    fn history(revisions: &[&str]) -> Option<History> {
        let secrets = revisions.iter().zip(9..).map(|(revision, number)| {
            let words: Vec<&str> = revision.split(' ').collect();
            let record = json!({
                "info": {"status": words[0]},
                "chart": {"metadata": {"name": "app", "version": words[1]}},
                "config": {"key": words[2]},
            });
            let labels = json!({"status": words[0], "version": format!("{number}")});
            json!({"metadata": {"labels": labels}, "data": {"release": encode(&record)}})
        });
        History::of(secrets.collect()).unwrap()
    }

    fn wanted(version: &str) -> Release {
        let mut release = Release::default();
        (release.chart.name, release.chart.version) = ("app".to_owned(), Some(version.to_owned()));
        release.values = json!({"key": "a"});
        release
    }

    #[test]
    fn each_state_that_a_kill_leaves_has_a_way_on() {
        for (revisions, has_helm_release, expected) in [
            (&[][..], false, Action::Install),
            (&["deployed 1.2.0 a"], false, Action::Nothing),
            (&["deployed v1.2.0+0123456789ab a"], false, Action::Nothing),
            (
                &["superseded 1.1.0 b", "deployed 1.2.0 a"],
                true,
                Action::Nothing,
            ),
            (&["deployed 1.2.0 b"], false, Action::Upgrade),
            (&["deployed 1.1.0 a"], false, Action::Upgrade),
            (
                &["deployed 1.3.0+0123456789ab b"],
                true,
                Action::LeaveToFlux,
            ),
            (
                &["deployed 1.2.0 a", "pending-upgrade 1.3.0 a"],
                true,
                Action::LeaveToFlux,
            ),
            (&["pending-install 1.2.0 a"], false, Action::Resume),
            (&["failed 1.2.0 a"], false, Action::Resume),
            (&["failed 1.2.0 b"], false, Action::Upgrade),
            (
                &["deployed 1.1.0 a", "pending-upgrade 1.2.0 a"],
                false,
                Action::Upgrade,
            ),
            (
                &["superseded 1.1.0 a", "failed 1.2.0 a"],
                false,
                Action::Upgrade,
            ),
            (&["uninstalled 1.1.0 a"], false, Action::Resume),
            (&["uninstalling 1.2.0 a"], false, Action::Refuse),
        ] {
            let action = next(
                &wanted("1.2.0"),
                history(revisions).as_ref(),
                has_helm_release,
            );
            assert_eq!(action, expected, "{revisions:?}");
        }
    }

    #[test]
    fn a_range_is_done_with_any_version_in_it() {
        for (range, expected) in [("1.x", true), (">=1.0.0 <1.2.0", false), ("1.2.0_b", false)] {
            assert_eq!(fits(&wanted(range).chart, "1.2.0+a"), expected, "{range}");
        }
    }

    #[test]
    fn only_a_pending_revision_is_unlocked() {
        assert!(history(&["deployed 1.2.0 a"]).unwrap().unlocked().is_none());
        let secret = history(&["pending-rollback 1.2.0 a"])
            .unwrap()
            .unlocked()
            .unwrap();
        assert_eq!(secret["metadata"]["labels"]["status"], "failed");
        let unlocked = History::of(vec![secret]).unwrap().unwrap();
        assert!(unlocked.status() == "failed" && unlocked.has(&wanted("1.2.0")));
    }
}
