//! The objects of one kind in a snapshot, which are listed once or follow a watch.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use kube::api::ListParams;
use kube::core::DeserializeGuard;
use kube::runtime::watcher;
use kube::{Api, Resource, ResourceExt};
use serde::de::DeserializeOwned;

use nico_runtime::causes::chain;

/// The message for a kind whose CRD is not installed.
const NOT_INSTALLED: &str = "the CRD is not installed; run: nico crds | kubectl apply -f -";

/// The objects of one kind, or the error from listing them.
#[derive(Clone, Debug)]
pub struct Known<K> {
    objects: Option<Objects<K>>,
    incoming: Objects<K>,
    problem: Option<String>,
}

/// Namespace and name. Reference-counted, because a snapshot is cloned on every change.
type Key = Arc<(String, String)>;

/// Each object, or the error from deserializing it.
type Objects<K> = BTreeMap<Key, Result<Arc<K>, String>>;

/// One item of a watch stream.
pub(super) type WatchItem<K> = Result<watcher::Event<DeserializeGuard<K>>, watcher::Error>;

impl<K> Default for Known<K> {
    fn default() -> Self {
        Self {
            objects: None,
            incoming: Objects::new(),
            problem: None,
        }
    }
}

impl<K> Known<K> {
    /// Whether the objects have been listed.
    pub fn is_read(&self) -> bool {
        self.objects.is_some()
    }

    /// Returns the error from listing or watching the kind.
    pub fn problem(&self) -> Option<&str> {
        self.problem.as_deref()
    }

    /// Returns the valid objects, ordered by namespace and name.
    pub fn iter(&self) -> impl Iterator<Item = &K> {
        let objects = self.objects.iter().flat_map(BTreeMap::values);
        objects.filter_map(|object| object.as_deref().ok())
    }

    /// Returns an object if it exists and is valid.
    pub fn get(&self, namespace: &str, name: &str) -> Option<&K> {
        let key = (namespace.to_owned(), name.to_owned());
        self.objects.as_ref()?.get(&key)?.as_deref().ok()
    }

    /// Whether an object exists, valid or not. Returns `None` if the kind has not been listed.
    pub fn exists(&self, namespace: &str, name: &str) -> Option<bool> {
        let key = (namespace.to_owned(), name.to_owned());
        Some(self.objects.as_ref()?.contains_key(&key))
    }

    pub(super) fn is_loaded(&self) -> bool {
        self.is_read() || self.problem.is_some()
    }

    pub(super) fn unread(&self, kind: &str) -> Vec<String> {
        let problem = self.problem.iter().map(|why| format!("{kind}s: {why}"));
        let objects = self.objects.iter().flatten();
        let invalid = objects.filter_map(|(key, object)| {
            let (namespace, name) = &**key;
            let why = object.as_ref().err()?;
            Some(format!("cannot parse {kind} {namespace}/{name}: {why}"))
        });
        problem.chain(invalid).collect()
    }
}

impl<K> Known<K>
where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + 'static,
{
    /// Creates a collection with exactly these objects.
    pub fn of(objects: impl IntoIterator<Item = K>) -> Self {
        let guards = objects
            .into_iter()
            .map(|object| DeserializeGuard(Ok(object)));
        Self {
            objects: Some(guards.map(keyed).collect()),
            ..Self::default()
        }
    }

    /// Creates a collection for a kind that could not be listed.
    pub fn unreadable(why: impl Into<String>) -> Self {
        Self {
            problem: Some(why.into()),
            ..Self::default()
        }
    }

    pub(super) async fn read_all(api: Api<DeserializeGuard<K>>) -> Self {
        Self::list_matching(api, ListParams::default()).await
    }

    pub(super) async fn read_one(api: Api<DeserializeGuard<K>>, name: &str) -> Self {
        match api.get_opt(name).await {
            Ok(found) => Self {
                objects: Some(found.into_iter().map(keyed).collect()),
                ..Self::default()
            },
            Err(error) => Self::unreadable(chain(&error)),
        }
    }

    pub(super) async fn list_matching(
        api: Api<DeserializeGuard<K>>,
        parameters: ListParams,
    ) -> Self {
        match api.list(&parameters).await {
            Ok(list) => Self {
                objects: Some(list.items.into_iter().map(keyed).collect()),
                ..Self::default()
            },
            Err(error) => Self::unreadable(list_error(&error)),
        }
    }

    pub(super) fn apply(&mut self, item: WatchItem<K>) {
        let event = match item {
            Ok(event) => event,
            Err(watcher::Error::InitialListFailed(error)) => {
                self.problem = Some(list_error(&error));
                return;
            }
            Err(error) => {
                self.problem = Some(chain(&error));
                return;
            }
        };
        match event {
            watcher::Event::Init => {
                self.incoming.clear();
                return;
            }
            watcher::Event::InitApply(object) => {
                self.incoming.extend([keyed(object)]);
                return;
            }
            watcher::Event::InitDone => self.objects = Some(std::mem::take(&mut self.incoming)),
            watcher::Event::Apply(object) => {
                self.objects.get_or_insert_default().extend([keyed(object)]);
            }
            watcher::Event::Delete(object) => {
                let (key, _) = keyed(object);
                self.objects.get_or_insert_default().remove(&key);
            }
        }
        self.problem = None;
    }
}

fn keyed<K>(mut guard: DeserializeGuard<K>) -> (Key, Result<Arc<K>, String>)
where
    K: Resource<DynamicType = ()>,
{
    // The managers of a spec show where it differs from its manifest.
    let managers = &mut guard.meta_mut().managed_fields;
    match managers {
        Some(all) if matches!(&*K::kind(&()), "KubernetesCluster" | "GitSync") => {
            all.retain(|it| it.subresource.is_none());
        }
        _ => *managers = None,
    }
    let key = Arc::new((guard.namespace().unwrap_or_default(), guard.name_any()));
    (key, guard.0.map(Arc::new).map_err(|invalid| invalid.error))
}

/// Describes an error from listing a kind.
fn list_error(error: &kube::Error) -> String {
    match error {
        kube::Error::Api(status) if status.code == 404 => NOT_INSTALLED.to_owned(),
        other => chain(other),
    }
}
