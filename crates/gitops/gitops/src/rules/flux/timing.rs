//! `interval`, `retryInterval` and `timeout` of Kustomizations.

use std::time::Duration;

use crate::duration;
use crate::finding::{Finding, Severity};
use crate::graph::Kustomization;
use crate::rules::installed_flux::feature_gate;
use crate::rules::{Context, Rule};
use crate::settings::Settings;
use crate::yaml::Node;

/// A missing `timeout`, or one that does not fit the interval.
pub(crate) static FLX009: Rule = Rule {
    id: "FLX009",
    title: "a Kustomization that waits has a timeout between 30 seconds and its interval",
    severity: Severity::Info,
    consequence: "an object that does not become ready holds back the next commit for nearly the whole interval",
    fix: "set `timeout`, such as 5m",
    page: include_str!("../pages/FLX009.md"),
};

/// An `interval` outside of the tier of the namespace.
pub(crate) static FLX012: Rule = Rule {
    id: "FLX012",
    title: "the interval of a Kustomization is that of its tier",
    severity: Severity::Warning,
    consequence: "drift is corrected too late, or the API server gets too many requests",
    fix: "set an interval of the tier",
    page: include_str!("../pages/FLX012.md"),
};

/// A long `interval` without `retryInterval`.
pub(crate) static FLX013: Rule = Rule {
    id: "FLX013",
    title: "a Kustomization with an interval of half an hour or more says when it tries again",
    severity: Severity::Info,
    consequence: "after a failure, nothing is tried again for the whole interval",
    fix: "set `retryInterval`, such as 2m",
    page: include_str!("../pages/FLX013.md"),
};

/// Checks the rules of this module.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let is_cancelled = feature_gate(context.graph, "CancelHealthCheckOnNewRevision") == Some(true);
    let mut findings = Vec::new();
    for kustomization in context.graph.kustomizations.values() {
        if is_written_by_bootstrap(context, kustomization) {
            continue;
        }
        findings.extend(timeout(kustomization, is_cancelled));
        findings.extend(tier(context.settings, kustomization));
        findings.extend(retries(kustomization));
    }
    findings
}

/// True if `flux bootstrap` wrote a Kustomization, and will overwrite its file, or the Flux Operator makes it.
pub(super) fn is_written_by_bootstrap(
    context: &Context<'_>,
    kustomization: &Kustomization,
) -> bool {
    let file = kustomization.object.node.at.file;
    let path = &context.repository.sources.get(file).path;
    path.ends_with("/gotk-sync.yaml") || kustomization.is_made_of_sync()
}

/// `is_cancelled` is true if a new commit ends the waiting.
fn timeout(kustomization: &Kustomization, is_cancelled: bool) -> Option<Finding> {
    let object = &kustomization.object;
    let interval = kustomization.spec("interval").and_then(read);
    let Some(node) = kustomization.spec("timeout") else {
        let message = "the Kustomization has no `timeout`";
        let is_long = interval.is_some_and(|interval| interval > Duration::from_secs(5 * 60));
        let is_held = is_long && kustomization.signals_readiness() && !is_cancelled;
        return is_held.then(|| Finding::new(&FLX009, object.spec_at(), message).about(object));
    };
    let timeout = read(node)?;
    let too_short = timeout < Duration::from_secs(30);
    let too_long = interval.is_some_and(|interval| timeout >= interval);
    let written = node.text().unwrap_or_default();
    let (message, consequence) = if too_short {
        (
            format!("the timeout {written} is shorter than 30 seconds"),
            "Flux uses 30 seconds instead",
        )
    } else if too_long && kustomization.signals_readiness() {
        (
            format!("the timeout {written} is not shorter than the interval"),
            "one apply is still going on when the next one is due",
        )
    } else {
        return None;
    };
    let finding = Finding::new(&FLX009, node.at, message).about(object);
    let finding = finding.consequence(consequence);
    Some(if too_short {
        finding
    } else {
        finding.fix("set a longer `interval`, or a shorter `timeout`")
    })
}

fn tier(settings: &Settings, kustomization: &Kustomization) -> Option<Finding> {
    let object = &kustomization.object;
    let node = kustomization.spec("interval")?;
    let interval = read(node)?;
    let mut tiers = settings.tiers.iter();
    let tier = tiers.find(|tier| {
        tier.namespaces
            .iter()
            .any(|known| known == object.namespace())
    })?;
    let (least, most) = (tier.at_least, tier.at_most);
    let message = format!(
        "the interval {} is not that of the tier {:?}: {} to {}",
        node.text().unwrap_or_default(),
        tier.name,
        text(least),
        text(most)
    );
    let fits = (least..=most).contains(&interval);
    (!fits).then(|| {
        let finding = Finding::new(&FLX012, node.at, message).about(object);
        finding.severity(tier.severity)
    })
}

fn retries(kustomization: &Kustomization) -> Option<Finding> {
    let object = &kustomization.object;
    let node = kustomization.spec("interval")?;
    let is_long = read(node)? >= Duration::from_secs(30 * 60);
    let is_missing = is_long && kustomization.spec("retryInterval").is_none();
    let message = format!(
        "the interval is {}, and there is no `retryInterval`",
        node.text().unwrap_or_default()
    );
    is_missing.then(|| Finding::new(&FLX013, node.at, message).about(object))
}

fn read(node: &Node) -> Option<Duration> {
    duration::parse(node.text()?)
}

fn text(duration: Duration) -> String {
    let seconds = duration.as_secs();
    match seconds {
        0 => "0s".to_owned(),
        _ if seconds.is_multiple_of(3600) => format!("{}h", seconds / 3600),
        _ if seconds.is_multiple_of(60) => format!("{}m", seconds / 60),
        _ => format!("{seconds}s"),
    }
}
