//! The pins of a repository: each place that chooses a version of a chart, with the HelmReleases that follow it.

use std::collections::BTreeSet;

use nico_chart_registry::Source;
use nico_gitops::Repository;
use nico_gitops::graph::{Graph, HELM_GROUP, SOURCE_GROUP, source_name};
use nico_gitops::kustomize::Object;
use nico_gitops::render::SecretRefs;
use nico_gitops::source::Location;
use nico_gitops::yaml::Node;
use nico_versions::{Constraint, Version};
use serde::Serialize;

use crate::cluster;
use crate::finding::Place;
use crate::spot::{self, Written};

/// A choice of a version.
#[derive(Debug)]
pub(crate) struct Pin<'a> {
    pub(crate) source: Source,
    pub(crate) secrets: Option<SecretRefs>,
    pub(crate) wanted: Wanted,
    /// The version, tag or range; none if there is only a digest, or nothing at all.
    pub(crate) version: Option<Written>,
    /// The digest, which outranks the rest.
    pub(crate) digest: Option<Written>,
    /// True if the version is a tag of an OCIRepository, in which `_` stands for `+`.
    pub(crate) is_tag: bool,
    /// The field.
    pub(crate) at: Location,
    pub(crate) releases: Vec<Release<'a>>,
}

/// The meaning of the version of a pin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Wanted {
    /// One version.
    Exact(Version),
    /// The newest in a range, of the tags that match `semverFilter`.
    Range(Constraint, Option<String>),
    /// Whatever a tag such as `latest`, or a digest, leads to.
    Opaque,
}

/// A HelmRelease in its cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Release<'a> {
    pub(crate) cluster: usize,
    pub(crate) graph: &'a Graph,
    pub(crate) object: &'a Object,
    /// The `spec` of its HelmChart, or of the template of that.
    pub(crate) chart: Option<&'a Node>,
    /// False if no Kustomization applies it.
    pub(crate) is_applied: bool,
}

/// A HelmRelease that has no pin to judge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Unjudged {
    /// `NAMESPACE/NAME`.
    pub release: String,
    /// The HelmRelease.
    pub place: Place,
    /// The reason.
    pub reason: String,
}

/// All pins, by the name of their first release, and the HelmReleases without one.
pub(crate) fn all<'a>(
    repository: &Repository,
    clusters: &'a [Graph],
) -> (Vec<Pin<'a>>, Vec<Unjudged>) {
    let (mut pins, mut unjudged) = (Vec::<Pin<'a>>::new(), Vec::new());
    let applied = clusters.iter().flat_map(Graph::helm_releases);
    // A base is also built without its overlay.
    let mut seen: BTreeSet<Location> = applied.map(|object| object.node.at).collect();
    for (cluster, graph) in clusters.iter().enumerate() {
        let reader = Reader {
            repository,
            graph,
            secrets: cluster::secrets(graph),
        };
        let loose = graph
            .rest
            .iter()
            .filter(|object| object.is(HELM_GROUP, "HelmRelease") && seen.insert(object.node.at));
        let applied = graph.helm_releases().map(|object| (object, true));
        for (object, is_applied) in applied.chain(loose.map(|object| (object, false))) {
            let release = Release {
                cluster,
                graph,
                object,
                chart: None,
                is_applied,
            };
            match reader.pin(release) {
                Ok(pin) => match pins.iter_mut().find(|known| known.is_same(&pin)) {
                    Some(known) => known.releases.extend(pin.releases),
                    None => pins.push(pin),
                },
                Err(reason) => unjudged.push(Unjudged {
                    release: release.name(),
                    place: Place::of(&repository.sources, object.name_at()),
                    reason,
                }),
            }
        }
    }
    for pin in &mut pins {
        pin.releases.sort_by_key(Release::name);
    }
    pins.sort_by_key(|pin| pin.releases.first().map(Release::name));
    unjudged.sort_by(|a, b| (&a.release, &a.place).cmp(&(&b.release, &b.place)));
    unjudged.dedup();
    (pins, unjudged)
}

impl Pin<'_> {
    fn is_same(&self, other: &Self) -> bool {
        (self.at, &self.source, &self.version, &self.digest)
            == (other.at, &other.source, &other.version, &other.digest)
    }

    /// The version and the digest, as far as there are any.
    pub(crate) fn texts(&self) -> impl Iterator<Item = &Written> {
        self.version.iter().chain(&self.digest)
    }

    /// The name of the pinned chart at its source, unless it is a range.
    pub(crate) fn reference(&self) -> String {
        match Vec::from_iter(self.texts().map(|written| written.text.as_str())).join("@") {
            text if text.is_empty() && self.is_tag => "latest".to_owned(),
            text if text.is_empty() => "*".to_owned(),
            text => text,
        }
    }
}

impl Release<'_> {
    /// `NAMESPACE/NAME`, and the cluster if there are several.
    pub(crate) fn name(&self) -> String {
        let name = cluster::full_name(self.object);
        match &self.graph.home {
            Some(home) => format!("{name} ({home})"),
            None => name,
        }
    }
}

struct Reader<'r, 'a> {
    repository: &'r Repository,
    graph: &'a Graph,
    secrets: Vec<String>,
}

impl<'a> Reader<'_, 'a> {
    fn pin(&self, release: Release<'a>) -> Result<Pin<'a>, String> {
        let object = release.object;
        match (object.spec(&["chartRef"]), object.spec(&["chart", "spec"])) {
            (Some(reference), _) if !reference.is_null() => {
                let source = self.source(object, reference, &["OCIRepository", "HelmChart"])?;
                let spec = source.spec(&[]).ok_or("its source has no `spec`")?;
                match source.kind() {
                    "HelmChart" => self.of_chart(release, source, spec),
                    _ => self.of_image(release, source, spec),
                }
            }
            (_, Some(spec)) if spec.get("url").is_some() => self.of_image(release, object, spec),
            (_, Some(spec)) => self.of_chart(release, object, spec),
            _ => Err("it has neither `chart` nor `chartRef`".to_owned()),
        }
    }

    fn source(&self, of: &Object, reference: &Node, kinds: &[&str]) -> Result<&'a Object, String> {
        let source = source_name(of, reference);
        let (kind, namespace, name) = (&*source.kind, &source.namespace, &source.name);
        if !kinds.contains(&kind) {
            return Err(format!(
                "its chart comes from the {kind} {name}, which has no chart versions to choose \
                 from"
            ));
        }
        cluster::find(self.graph, (SOURCE_GROUP, kind), namespace, name)
            .ok_or_else(|| format!("its {kind} {name} is not in the repository"))
    }

    /// The pin in the `spec` of a HelmChart.
    fn of_chart(
        &self,
        release: Release<'a>,
        owner: &Object,
        spec: &'a Node,
    ) -> Result<Pin<'a>, String> {
        let reference = spec
            .get("sourceRef")
            .ok_or("its chart has no `sourceRef`")?;
        let repository = self.source(owner, reference, &["HelmRepository"])?;
        let origin = repository
            .spec(&[])
            .ok_or("its HelmRepository has no `spec`")?;
        let url = self
            .text(origin, "url")?
            .ok_or("its HelmRepository has no `url`")?;
        let chart = self.text(spec, "chart")?.ok_or("it specifies no chart")?;
        let source = match url.trim_end_matches('/') {
            url if url.starts_with("oci://") => Source::Oci {
                url: format!("{url}/{chart}"),
                insecure: origin.is_set("insecure"),
            },
            url => Source::Repository {
                url: url.to_owned(),
                chart: chart.to_owned(),
            },
        };
        let text = self.text(spec, "version")?;
        let at = spec.get("version").map_or(spec.at, |node| node.at);
        // `1.2` is a range.
        let exact = text
            .filter(|text| text.split('.').count() >= 3)
            .and_then(|text| Version::parse(text).ok());
        let wanted = match exact {
            Some(version) => Wanted::Exact(version),
            None => range(text.unwrap_or("*"), None)?,
        };
        Ok(Pin {
            source,
            secrets: SecretRefs::of(repository, origin),
            wanted,
            version: text.map(|text| self.written(owner, at, text)),
            digest: None,
            is_tag: false,
            at,
            releases: vec![Release {
                chart: Some(spec),
                ..release
            }],
        })
    }

    /// The pin in the `spec` of an OCIRepository: `digest` outranks `semver`, and that `tag`.
    fn of_image(
        &self,
        release: Release<'a>,
        owner: &Object,
        spec: &Node,
    ) -> Result<Pin<'a>, String> {
        let url = self
            .text(spec, "url")?
            .ok_or("its OCIRepository has no `url`")?;
        let reference = spec.get("ref").unwrap_or(spec);
        let field = |key| {
            let at = reference.get(key).map(|node| node.at);
            Ok::<_, String>(self.text(reference, key)?.zip(at))
        };
        let (mut tag, mut digest) = (field("tag")?, field("digest")?);
        if let Some((text, at)) = tag
            && let Some((name, pinned)) = text.split_once('@')
        {
            (tag, digest) = (Some((name, at)), digest.or(Some((pinned, at))));
        }
        let semver = field("semver")?.filter(|_| digest.is_none());
        let exact = |text: &str| {
            Version::parse(&text.replace('_', "+"))
                .ok()
                .filter(|_| text.split('.').count() >= 3)
        };
        let wanted = match (semver, semver.or(tag).and_then(|(text, _)| exact(text))) {
            (Some((text, _)), None) => range(text, reference.text_of("semverFilter"))?,
            (_, Some(version)) => Wanted::Exact(version),
            (None, None) => Wanted::Opaque,
        };
        let version = semver.or(tag);
        Ok(Pin {
            source: Source::Oci {
                url: url.trim_end_matches('/').to_owned(),
                insecure: spec.is_set("insecure"),
            },
            secrets: SecretRefs::of(owner, spec),
            wanted,
            version: version.map(|(text, at)| self.written(owner, at, text)),
            digest: digest.map(|(text, at)| self.written(owner, at, text)),
            is_tag: semver.is_none(),
            at: version.or(digest).map_or(spec.at, |(_, at)| at),
            releases: vec![release],
        })
    }

    /// The text of a field, if it has one. It is an error if that is unknown, or must not be shown.
    fn text<'n>(&self, node: &'n Node, key: &str) -> Result<Option<&'n str>, String> {
        let Some(field) = node.get(key) else {
            return Ok(None);
        };
        let text = field.scalar_text().unwrap_or_default();
        let written = spot::source(&self.repository.sources, field.at);
        let is_indirect = !written.contains(text);
        if is_indirect && self.secrets.iter().any(|secret| text.contains(secret)) {
            Err(format!("its `{key}` contains a value from a Secret"))
        } else if field.is_unknown() {
            Err(format!(
                "its `{key}` uses a variable whose value is encrypted or not in the repository"
            ))
        } else if text.is_empty() && written.contains("${") {
            Err(format!("its `{key}` uses an undefined variable"))
        } else {
            Ok(Some(text).filter(|text| !text.is_empty()))
        }
    }

    fn written(&self, owner: &Object, at: Location, text: &str) -> Written {
        let applied = self
            .graph
            .objects()
            .find(|(_, object)| std::ptr::eq(*object, owner));
        let variables = applied.map(|(kustomization, _)| &kustomization.variables);
        Written::find(&self.repository.sources, variables, at, text)
    }
}

fn range(text: &str, filter: Option<&str>) -> Result<Wanted, String> {
    let range = Constraint::parse(text).map_err(|error| error.to_string())?;
    Ok(Wanted::Range(range, filter.map(str::to_owned)))
}
