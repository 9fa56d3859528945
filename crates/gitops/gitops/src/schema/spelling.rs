//! Kinds and API groups that are nearly those of a known schema.

use std::sync::LazyLock;

use crate::kustomize::Object;

use super::validate::{Problem, nearest};
use super::{flux, kubernetes, operators};

/// A kind with a built-in schema.
struct Known {
    group: &'static str,
    version: &'static str,
    kind: &'static str,
}

impl Known {
    fn api_version(&self) -> String {
        let both = format!("{}/{}", self.group, self.version);
        both.trim_start_matches('/').to_owned()
    }
}

static KNOWN: LazyLock<Vec<Known>> = LazyLock::new(|| {
    let keys = kubernetes::KINDS.iter().map(|(key, _)| *key);
    let keys = keys.chain(flux().keys().map(String::as_str));
    let all = keys
        .filter_map(|key| key.split_once('/'))
        .chain(operators::kinds());
    let all = all.filter_map(|(group, rest)| {
        let (version, kind) = rest.split_once('/')?;
        Some(Known {
            group,
            version,
            kind,
        })
    });
    all.collect()
});

/// The mistake in `apiVersion` or `kind` of an object without a schema, if it has one.
pub(crate) fn check(object: &Object) -> Option<Problem> {
    let (group, kind) = (object.group(), object.kind());
    let of_group = || KNOWN.iter().filter(move |known| known.group == group);
    if object.api_version().contains("${") || of_group().any(|known| known.kind == kind) {
        return None;
    }
    let missing = format!("{} has no kind {kind}", object.api_version());
    let of_version = of_group().filter(|known| known.version == object.version());
    if let Some(similar) = nearest(kind, of_version.map(|known| known.kind)) {
        let message = format!("{missing}; it has {similar}");
        return Some(Problem::new(object.node.get("kind")?.at, message));
    }
    let elsewhere = || KNOWN.iter().filter(move |known| known.kind == kind);
    // The Helm operator of Flux 1 has such a group.
    let may_mean_flux = object.api_version() != "helm.fluxcd.io/v1";
    let is_near = |known: &&Known| {
        !group.is_empty() && nearest(group, [known.group].into_iter()).is_some()
            || may_mean_flux
                && known.group.ends_with(".fluxcd.io")
                && is_one_word_off(group, known.group)
    };
    let meant = elsewhere().find(is_near);
    let Some(meant) = meant.or_else(|| elsewhere().find(|_| is_closed(object))) else {
        let is_wrong = object.api_version() == "v1" && !may_be_core(kind);
        return is_wrong.then_some(Problem::new(object.node.get("kind")?.at, missing));
    };
    let message = format!("{missing}; it is in {}", meant.api_version());
    Some(Problem::new(object.node.get("apiVersion")?.at, message))
}

/// True for the kinds of `v1` that have no schema here. No CRD can add one. `Config` is a kubeconfig.
fn may_be_core(kind: &str) -> bool {
    ["Binding", "ComponentStatus", "Config"].contains(&kind)
        || kind.ends_with("List")
        || kind.contains("${")
}

/// True if a group has one word more, one word less or one other word than `known`.
fn is_one_word_off(group: &str, known: &str) -> bool {
    let [group, known] = [group, known].map(|it| Vec::from_iter(it.split('.')));
    let start = group.iter().zip(&known).take_while(|(a, b)| a == b).count();
    let rests = group[start..].iter().rev().zip(known[start..].iter().rev());
    let same = start + rests.take_while(|(a, b)| a == b).count();
    group.len().max(known.len()) == same + 1
}

/// True if no other project defines kinds in the group of an object. The group of a custom resource has a dot.
fn is_closed(object: &Object) -> bool {
    let group = object.group();
    if group.is_empty() {
        // The configuration files of other programs have versions without a group, too.
        return object.version() == "v1";
    }
    let mut own = kubernetes::KINDS
        .iter()
        .filter_map(|(key, _)| key.split_once('/'));
    !group.contains('.')
        || group.ends_with(".toolkit.fluxcd.io")
        || own.any(|(own, _)| own == group)
}
