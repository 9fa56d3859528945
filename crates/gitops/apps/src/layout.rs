//! The places of an app's files, and the kustomizations that list them.

use nico_gitops::graph::Kustomization;
use nico_gitops::kustomize::Object;

use crate::error::Error;
use crate::majority::most_frequent;
use crate::paths::{self, NAME, NAMESPACE};
use crate::survey::{Example, Survey, applier_of_apps, folder_of};

/// The pattern of a file, and those of the folders whose kustomizations bring it to Flux, the innermost first.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Place {
    pub(crate) file: String,
    pub(crate) listers: Vec<String>,
}

/// The places of the two main objects.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Layout {
    pub(crate) release: Place,
    /// The app's own Flux Kustomization, and the pattern of its path; none where one applies many apps.
    pub(crate) applier: Option<(Place, String)>,
}

impl Place {
    /// The place of an object that belongs to an example.
    pub(crate) fn of(survey: &Survey<'_>, example: &Example<'_>, object: &Object) -> Option<Self> {
        let listers = survey.listers(object)?;
        Some(Self {
            file: example.pattern(survey.file(object)),
            listers: listers.iter().map(|it| example.pattern(it)).collect(),
        })
    }

    pub(crate) fn folder(&self) -> &str {
        paths::split(&self.file).0
    }

    /// Another file in the same folder. Where apps share that, its name begins with that of the app.
    pub(crate) fn beside(&self, name: &str) -> Self {
        let name = if self.folder().contains(NAME) || name.contains(NAME) {
            name.to_owned()
        } else {
            format!("{NAME}-{name}")
        };
        Self {
            file: paths::join(self.folder(), &name),
            listers: self.listers.clone(),
        }
    }
}

impl Layout {
    /// The layout of most examples; without any, `apps/NAMESPACE/NAME` with `ks.yaml` and `app/`.
    pub(crate) fn of(survey: &Survey<'_>) -> Result<Self, Error> {
        if let Some(layout) = most_frequent(survey.votes(&|it| Self::of_example(survey, it))) {
            return Ok(layout);
        }
        let top = folder_of(parent(survey)?);
        let apps = if paths::mentions(&top, "apps") {
            top.clone()
        } else {
            paths::join(&top, "apps")
        };
        let mut listers = vec![format!("{apps}/{NAMESPACE}"), apps.clone(), top];
        listers.dedup();
        listers.retain(|it| it.contains(NAMESPACE) || survey.kustomization_file(it).is_some());
        let home = format!("{apps}/{NAMESPACE}/{NAME}");
        let applier = Place {
            file: format!("{home}/ks.yaml"),
            listers,
        };
        Ok(Self {
            release: Place {
                file: format!("{home}/app/helmrelease.yaml"),
                listers: vec![format!("{home}/app")],
            },
            applier: Some((applier, format!("{home}/app"))),
        })
    }

    fn of_example(survey: &Survey<'_>, example: &Example<'_>) -> Option<Self> {
        let own = |object| Place::of(survey, example, object).filter(|it| it.file.contains(NAME));
        let applier = if example.has_own_applier {
            let path = example.pattern(&folder_of(example.applier));
            Some((own(&example.applier.object)?, path))
        } else {
            None
        };
        Some(Self {
            release: own(example.release?)?,
            applier,
        })
    }

    /// The folder of the namespace's kustomization, and those that list it.
    pub(crate) fn of_namespace(&self) -> Option<&[String]> {
        let outer = self.applier.as_ref().map_or(&self.release, |it| &it.0);
        let is_it = |folder: &String| folder.contains(NAMESPACE) && !folder.contains(NAME);
        Some(&outer.listers[outer.listers.iter().position(is_it)?..])
    }

    /// The place for a Namespace: where the others are, else in its folder, else beside the release.
    pub(crate) fn namespace(&self, survey: &Survey<'_>) -> Place {
        let votes = survey.votes(&|example| {
            let object = survey
                .graph
                .find("", "Namespace", "", &example.app.namespace)?;
            let mut place = Place::of(survey, example, object)?;
            if !place.folder().contains(NAME) && place.file != self.release.file {
                place.file = place.file.replace(NAME, NAMESPACE);
            }
            (place.file.contains(NAME) || place.file.contains(NAMESPACE)).then_some(place)
        });
        most_frequent(votes).unwrap_or_else(|| match self.of_namespace() {
            Some(listers) => Place {
                file: format!("{}/namespace.yaml", listers[0]),
                listers: listers.to_vec(),
            },
            None => self.release.beside("namespace.yaml"),
        })
    }
}

/// The Flux Kustomization above the apps: that of a folder `apps`, else the root.
pub(crate) fn parent<'a>(survey: &Survey<'a>) -> Result<&'a Kustomization, Error> {
    let graph = survey.graph;
    let is_root = |it: &&Kustomization| graph.maker_of(&it.key()).is_none_or(|by| *by == it.key());
    let mut roots = graph.kustomizations.values().filter(is_root);
    // Where the real root is in no file, the Kustomizations of single apps look like roots.
    let is_of_one_app = |root: &Kustomization| {
        let mut own = survey.examples.iter().filter(|it| it.has_own_applier);
        own.any(|it| it.applier.key() == root.key() && it.pattern(&folder_of(root)).contains(NAME))
    };
    let parent =
        applier_of_apps(graph).or_else(|| roots.find(|it| it.is_here && !is_of_one_app(it)));
    parent.ok_or_else(|| {
        let why = "no Flux Kustomization in this repository builds an apps directory, so a new app \
             would not be applied";
        Error::Unsupported(why.to_owned())
    })
}
