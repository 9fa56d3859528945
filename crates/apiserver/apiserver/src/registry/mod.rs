//! The registry of served kinds, and their peculiarities.
//!
//! Built-in kinds are a table ([`builtin`]); custom resources come and go with their
//! definitions ([`custom`]). Everything else in this crate works on [`Kind`].

pub(crate) mod builtin;
pub(crate) mod custom;
mod kind;

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};

use serde_json::Value;

use custom::Shared;
pub(crate) use kind::{Behaviour, Kind, Source, Subresource, Verbs};

/// Group, version and plural name.
type Path = (String, String, String);

/// The built-in groups as kube-apiserver orders them.
const GROUPS: [&str; 20] = [
    "",
    "apps",
    "events.k8s.io",
    "authentication.k8s.io",
    "authorization.k8s.io",
    "autoscaling",
    "batch",
    "certificates.k8s.io",
    "networking.k8s.io",
    "policy",
    "rbac.authorization.k8s.io",
    "storage.k8s.io",
    "admissionregistration.k8s.io",
    "apiextensions.k8s.io",
    "scheduling.k8s.io",
    "coordination.k8s.io",
    "node.k8s.io",
    "discovery.k8s.io",
    "flowcontrol.apiserver.k8s.io",
    "resource.k8s.io",
];

/// The kinds that are served at the moment.
#[derive(Debug)]
pub(crate) struct Registry {
    kinds: RwLock<Arc<BTreeMap<Path, Arc<Kind>>>>,
}

impl Registry {
    /// The built-in kinds.
    pub(crate) fn new() -> Self {
        let kinds = builtin::all()
            .iter()
            .map(|kind| (path(kind), kind.clone()))
            .collect();
        Self {
            kinds: RwLock::new(Arc::new(kinds)),
        }
    }

    fn snapshot(&self) -> Arc<BTreeMap<Path, Arc<Kind>>> {
        self.kinds
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// The kind that is served under a group, version and plural name.
    pub(crate) fn find(&self, group: &str, version: &str, plural: &str) -> Option<Arc<Kind>> {
        let path = (group.to_owned(), version.to_owned(), plural.to_owned());
        self.snapshot().get(&path).cloned()
    }

    /// A kind for each resource that is stored, whichever its version: the preferred one of those
    /// that need no webhook.
    pub(crate) fn stored(&self) -> Vec<Arc<Kind>> {
        let mut stored: BTreeMap<String, Arc<Kind>> = BTreeMap::new();
        for kind in self
            .snapshot()
            .values()
            .filter(|kind| kind.verbs.is_stored())
        {
            let better = |have: &Arc<Kind>| {
                let rank = |kind: &Kind| {
                    let own_group = kind.storage_group() == kind.group;
                    (own_group, kind.needs_no_webhook(), priority(&kind.version))
                };
                rank(kind) > rank(have)
            };
            if stored.get(&kind.storage_prefix()).is_none_or(better) {
                stored.insert(kind.storage_prefix(), kind.clone());
            }
        }
        stored.into_values().collect()
    }

    /// The kind that an `apiVersion` and a `kind` name.
    pub(crate) fn of_kind(&self, api_version: &str, name: &str) -> Option<Arc<Kind>> {
        let named = |kind: &&Arc<Kind>| kind.kind == name && kind.api_version() == api_version;
        self.snapshot().values().find(named).cloned()
    }

    /// The kind that a definition makes, in a version that is served and needs no webhook if there
    /// is one.
    pub(crate) fn of_definition(&self, definition: &str) -> Option<Arc<Kind>> {
        let snapshot = self.snapshot();
        let made = |kind: &&Arc<Kind>| kind.definition() == Some(definition);
        let made = snapshot.values().filter(made);
        made.max_by_key(|kind| kind.needs_no_webhook()).cloned()
    }

    /// Every group with its versions, the preferred version first, and their kinds by plural name.
    /// Those of custom resources are last: clients take a name that is not unique for what comes
    /// first.
    pub(crate) fn groups(&self) -> Vec<Group> {
        let mut groups: Vec<Group> = Vec::new();
        for kind in self.snapshot().values() {
            let group = match groups.iter_mut().find(|group| group.name == kind.group) {
                Some(group) => group,
                None => {
                    groups.push(Group {
                        name: kind.group.clone(),
                        versions: Vec::new(),
                    });
                    groups.last_mut().expect("it was pushed just now")
                }
            };
            match group
                .versions
                .iter_mut()
                .find(|version| version.name == kind.version)
            {
                Some(version) => version.kinds.push(kind.clone()),
                None => group.versions.push(Version {
                    name: kind.version.clone(),
                    kinds: vec![kind.clone()],
                }),
            }
        }
        for group in &mut groups {
            group
                .versions
                .sort_by_key(|version| std::cmp::Reverse(priority(&version.name)));
        }
        let place = |group: &Group| GROUPS.iter().position(|name| *name == group.name);
        groups.sort_by_key(|group| place(group).unwrap_or(GROUPS.len()));
        groups
    }

    /// Serves the kinds of a definition as it is now. Who watches them is told if that changes more
    /// than whether something new may be made.
    pub(crate) fn serve(&self, name: &str, definition: &Value) {
        let before = self.of_definition(name);
        let before = before.as_ref().and_then(|kind| kind.custom());
        let kept = before.filter(|before| before.shared.is_of(definition));
        if kept.is_some_and(|kept| kept.terminating == custom::is_terminating(definition)) {
            return;
        }
        let shared = kept.map_or_else(
            || Arc::new(Shared::read(definition)),
            |kept| kept.shared.clone(),
        );
        self.replace(name, custom::kinds(definition, &shared));
        if let (Some(before), None) = (before, kept) {
            before.shared.replaced.cancel();
        }
    }

    /// Serves the kinds of a definition no longer.
    pub(crate) fn withdraw(&self, name: &str) {
        if let Some(before) = self.of_definition(name) {
            self.replace(name, Vec::new());
            if let Some(before) = before.custom() {
                before.shared.replaced.cancel();
            }
        }
    }

    /// Puts the kinds of a definition in the place of those that it had before.
    fn replace(&self, definition: &str, kinds: Vec<Kind>) {
        let mut guard = self.kinds.write().unwrap_or_else(PoisonError::into_inner);
        let map = Arc::make_mut(&mut guard);
        map.retain(|_, kind| kind.definition() != Some(definition));
        for kind in kinds {
            map.entry(path(&kind)).or_insert_with(|| Arc::new(kind));
        }
    }
}

/// An API group.
#[derive(Debug)]
pub(crate) struct Group {
    /// The name, empty for the core group.
    pub name: String,
    /// The versions, the preferred one first.
    pub versions: Vec<Version>,
}

/// A version of an API group.
#[derive(Debug)]
pub(crate) struct Version {
    /// The name, such as `v1beta1`.
    pub name: String,
    /// Its kinds, by plural name.
    pub kinds: Vec<Arc<Kind>>,
}

fn path(kind: &Kind) -> Path {
    (
        kind.group.clone(),
        kind.version.clone(),
        kind.plural.clone(),
    )
}

/// The order of versions: stable before beta before alpha, higher numbers first, anything else
/// last and by name (Kubernetes documentation, "Version priority").
fn priority(version: &str) -> (u8, u64, u64, std::cmp::Reverse<String>) {
    let other = (0, 0, 0, std::cmp::Reverse(version.to_owned()));
    let Some(rest) = version.strip_prefix('v') else {
        return other;
    };
    let digits = rest.len() - rest.trim_start_matches(|c: char| c.is_ascii_digit()).len();
    let Ok(major) = rest[..digits].parse() else {
        return other;
    };
    let (stability, minor) = match &rest[digits..] {
        "" => (3, "0"),
        rest => match (rest.strip_prefix("beta"), rest.strip_prefix("alpha")) {
            (Some(minor), _) => (2, minor),
            (_, Some(minor)) => (1, minor),
            _ => return other,
        },
    };
    match minor.parse() {
        Ok(minor) => (stability, major, minor, std::cmp::Reverse(String::new())),
        Err(_) => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_ordered_as_documented() {
        let mut versions = [
            "v11alpha2",
            "foo1",
            "v3beta1",
            "v1",
            "v10",
            "v12alpha1",
            "v2",
        ];
        versions.sort_by_key(|version| std::cmp::Reverse(priority(version)));
        assert_eq!(
            versions,
            [
                "v10",
                "v2",
                "v1",
                "v3beta1",
                "v12alpha1",
                "v11alpha2",
                "foo1"
            ]
        );
    }

    #[test]
    fn custom_resources_come_behind_what_is_built_in() {
        let definition = serde_json::json!({"spec": {
            "group": "a.example.com", "scope": "Namespaced",
            "names": {"plural": "deployments", "kind": "Deployment"},
            "versions": [{"name": "v1", "served": true}]}});
        let registry = Registry::new();
        registry.serve("a", &definition);
        let groups = registry.groups();
        let names: Vec<&str> = groups.iter().map(|group| group.name.as_str()).collect();
        assert_eq!(names[..3], ["", "apps", "events.k8s.io"]);
        assert_eq!(names[names.len() - 1], "a.example.com");
        assert_eq!(names.len(), GROUPS.len() + 1);
    }

    #[test]
    fn who_watches_custom_resources_is_told_when_their_definition_changes() {
        let definition = serde_json::json!({
            "metadata": {"name": "things.example.com"},
            "spec": {
                "group": "example.com", "scope": "Namespaced",
                "names": {"plural": "things", "kind": "Thing"},
                "versions": [{"name": "v1", "served": true, "storage": true}],
            },
        });
        for (pointer, value, told) in [
            (
                "/metadata",
                serde_json::json!({"name": "things.example.com", "labels": {"a": "b"}}),
                false,
            ),
            (
                "/status",
                serde_json::json!({"conditions": [{"type": "Terminating", "status": "True"}]}),
                false,
            ),
            (
                "/status",
                serde_json::json!({"acceptedNames": {"plural": "things", "kind": "Other"}}),
                true,
            ),
            (
                "/spec/versions",
                serde_json::json!([{"name": "v1", "served": true, "deprecated": true}]),
                true,
            ),
            (
                "/spec/versions",
                serde_json::json!([{"name": "v1", "served": false}]),
                true,
            ),
        ] {
            let name = "things.example.com";
            let registry = Registry::new();
            registry.serve(name, &definition);
            let kind = registry.of_definition(name).unwrap();
            let replaced = &kind.custom().unwrap().shared.replaced;
            let mut changed = definition.clone();
            let (parent, field) = pointer.rsplit_once('/').unwrap();
            changed.pointer_mut(parent).unwrap()[field] = value;
            registry.serve(name, &changed);
            assert_eq!(replaced.is_cancelled(), told, "{pointer} {changed}");
            registry.withdraw(name);
            assert!(registry.of_definition(name).is_none());
        }
    }

    #[test]
    fn what_is_served_twice_is_stored_once_in_the_preferred_form() {
        let stored = Registry::new().stored();
        let events: Vec<_> = stored
            .iter()
            .filter(|kind| kind.plural == "events")
            .collect();
        assert_eq!(events.len(), 1);
        assert_eq!(events[0].group, "");
        let autoscalers = stored
            .iter()
            .filter(|kind| kind.plural == "horizontalpodautoscalers");
        let versions: Vec<&str> = autoscalers.map(|kind| kind.version.as_str()).collect();
        assert_eq!(versions, ["v2"]);
    }
}
