//! Indexes of the objects of a cluster by kind, name and namespace. Each is built on first use.

use std::collections::{BTreeSet, HashMap};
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
    by_name: OnceLock<HashMap<String, Vec<Place>>>,
    /// The names in each namespace. The empty one has all of them.
    names: OnceLock<HashMap<String, BTreeSet<String>>>,
}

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
            let index = || self.places_by_name(&places.all);
            places.by_name.get_or_init(index).get(name)
        }))
    }

    /// The distinct names of the objects of a kind in a namespace, or in the whole cluster if that is empty.
    pub(crate) fn names<'a>(
        &'a self,
        group: &str,
        kind: &str,
        namespace: &str,
    ) -> impl Iterator<Item = &'a str> + use<'a> {
        let names = self.places(group, kind).and_then(|places| {
            let index = || self.names_by_namespace(&places.all);
            places.names.get_or_init(index).get(namespace)
        });
        names.into_iter().flatten().map(String::as_str)
    }

    fn kinds(&self) -> &Kinds {
        self.kinds.get_or_init(|| Kinds::of(self))
    }

    fn places(&self, group: &str, kind: &str) -> Option<&Places> {
        self.kinds().places.get(&format!("{group}/{kind}"))
    }

    fn names_by_namespace(&self, places: &[Place]) -> HashMap<String, BTreeSet<String>> {
        let mut index: HashMap<_, BTreeSet<_>> = HashMap::new();
        for object in places.iter().filter_map(|place| self.at(*place)) {
            for namespace in ["", object.namespace()] {
                let names = index.entry(namespace.to_owned()).or_default();
                names.insert(object.name().to_owned());
            }
        }
        index
    }

    fn places_by_name(&self, places: &[Place]) -> HashMap<String, Vec<Place>> {
        let mut index: HashMap<_, Vec<_>> = HashMap::new();
        for &place in places {
            if let Some(object) = self.at(place) {
                index
                    .entry(object.name().to_owned())
                    .or_default()
                    .push(place);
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
