//! Indexes of the objects of a cluster by kind, name and namespace. Each is built on first use.

use std::collections::HashMap;
use std::sync::OnceLock;

use crate::kustomize::Object;

use super::{Graph, Key};

/// The places of all objects, by group and kind.
#[derive(Debug, Default)]
pub(super) struct Kinds {
    keys: Vec<Key>,
    places: HashMap<String, Places>,
}

/// The objects of one kind.
#[derive(Debug, Default)]
struct Places {
    all: Vec<Place>,
    by_name: Index,
    by_namespace: Index,
}

type Index = OnceLock<HashMap<String, Vec<Place>>>;

/// The position of an object in a graph.
#[derive(Clone, Copy, Debug)]
enum Place {
    /// The index of its Kustomization, and its own.
    Applied(usize, usize),
    Rest(usize),
}

impl Kinds {
    fn of(graph: &Graph) -> Self {
        let mut kinds = Self {
            keys: graph.kustomizations.keys().cloned().collect(),
            ..Self::default()
        };
        for (by, kustomization) in graph.kustomizations.values().enumerate() {
            for (index, object) in kustomization.objects.iter().enumerate() {
                kinds.add(object, Place::Applied(by, index));
            }
        }
        for (index, object) in graph.rest.iter().enumerate() {
            kinds.add(object, Place::Rest(index));
        }
        kinds
    }

    fn add(&mut self, object: &Object, place: Place) {
        let kind = format!("{}/{}", object.group(), object.kind());
        self.places.entry(kind).or_default().all.push(place);
    }
}

impl Graph {
    /// The objects of a kind, applied by a Kustomization or not.
    pub fn of_kind<'a>(
        &'a self,
        group: &str,
        kind: &str,
    ) -> impl Iterator<Item = &'a Object> + use<'a> {
        self.at_all(self.places(group, kind).map(|places| &places.all))
    }

    /// The objects of a kind with this name, in any namespace.
    pub(crate) fn with_name<'a>(
        &'a self,
        group: &str,
        kind: &str,
        name: &str,
    ) -> impl Iterator<Item = &'a Object> + use<'a> {
        self.at_all(self.places(group, kind).and_then(|places| {
            let index = || self.indexed(&places.all, Object::name);
            places.by_name.get_or_init(index).get(name)
        }))
    }

    /// The objects of a kind in a namespace; all of them if that is empty.
    pub(crate) fn in_namespace<'a>(
        &'a self,
        group: &str,
        kind: &str,
        namespace: &str,
    ) -> impl Iterator<Item = &'a Object> + use<'a> {
        self.at_all(self.places(group, kind).and_then(|places| {
            if namespace.is_empty() {
                return Some(&places.all);
            }
            let index = || self.indexed(&places.all, Object::namespace);
            places.by_namespace.get_or_init(index).get(namespace)
        }))
    }

    fn kinds(&self) -> &Kinds {
        self.kinds.get_or_init(|| Kinds::of(self))
    }

    fn places(&self, group: &str, kind: &str) -> Option<&Places> {
        self.kinds().places.get(&format!("{group}/{kind}"))
    }

    fn indexed(&self, places: &[Place], key: fn(&Object) -> &str) -> HashMap<String, Vec<Place>> {
        let mut index: HashMap<_, Vec<_>> = HashMap::new();
        for &place in places {
            if let Some(object) = self.at(place) {
                index.entry(key(object).to_owned()).or_default().push(place);
            }
        }
        index
    }

    fn at_all<'a>(
        &'a self,
        places: Option<&'a Vec<Place>>,
    ) -> impl Iterator<Item = &'a Object> + use<'a> {
        let places = places.into_iter().flatten();
        places.filter_map(|place| self.at(*place))
    }

    fn at(&self, place: Place) -> Option<&Object> {
        match place {
            Place::Applied(by, index) => {
                let kustomization = self.kustomizations.get(&self.kinds().keys[by])?;
                kustomization.objects.get(index)
            }
            Place::Rest(index) => self.rest.get(index),
        }
    }
}
