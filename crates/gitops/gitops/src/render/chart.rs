//! The chart of a HelmRelease: its origin, and the input of `helm template`.

use std::fmt;

use sha2::{Digest, Sha256};

use crate::graph::{Graph, SOURCE_GROUP, source_name};
use crate::kustomize::{Object, split_path};
use crate::load::Repository;
use crate::rules::helm::values::{self, Values};
use crate::rules::helm::{chart, release};
use crate::source::Location;
use crate::yaml::Node;

/// A chart, with the values of a release.
#[derive(Debug)]
pub struct Chart {
    /// Its origin.
    pub origin: Origin,
    /// The name of the release.
    pub name: String,
    /// The namespace into which it is installed.
    pub namespace: String,
    /// The values as JSON; later ones override earlier ones.
    pub values: Vec<serde_json::Value>,
    /// `spec.postRenderers`, each as a kustomization with patches and images.
    pub post_renderers: Vec<Node>,
    /// The location of the chart's name in the release.
    pub at: Location,
}

/// The origin of a chart.
#[derive(Debug)]
pub enum Origin {
    /// A folder or an archive in the repository.
    Here {
        /// Its path from the root.
        path: String,
        /// A digest of its files.
        digest: String,
    },
    /// A Helm repository or a registry.
    Remote(Remote),
}

/// A published chart.
#[derive(Debug)]
pub struct Remote {
    /// The URL of the Helm repository, or that of the registry up to the name.
    pub url: String,
    /// The name of the chart.
    pub name: String,
    /// A version or a range.
    pub version: String,
    /// True for a registry without TLS.
    pub is_insecure: bool,
}

/// The Secrets that the source of a chart refers to.
#[derive(Debug)]
pub struct SecretRefs {
    /// Their namespace, which is that of the source.
    pub namespace: String,
    /// The name in `secretRef`.
    pub login: Option<String>,
    /// The name in `certSecretRef`.
    pub certificates: Option<String>,
}

impl SecretRefs {
    /// The references in `spec`, a part of `owner`; none if it has neither.
    pub fn of(owner: &Object, spec: &Node) -> Option<Self> {
        let name = |field| Some(spec.get(field)?.text_of("name")?.to_owned());
        let (login, certificates) = (name("secretRef"), name("certSecretRef"));
        (login.is_some() || certificates.is_some()).then(|| Self {
            namespace: owner.namespace().to_owned(),
            login,
            certificates,
        })
    }
}

/// The fields that say where the chart of a HelmRelease is published, and the object that has them.
pub(super) fn source_of<'a>(
    graph: &'a Graph,
    release: &'a Object,
) -> Option<(&'a Object, &'a Node)> {
    let template = release.spec(&["chart", "spec"]);
    let reference = template
        .and_then(|template| template.get("sourceRef"))
        .or(release.spec(&["chartRef"]));
    match reference.map(|reference| source_name(release, reference)) {
        Some(source) if !matches!(&*source.kind, "HelmRepository" | "OCIRepository") => None,
        Some(source) => {
            let source = graph.find(SOURCE_GROUP, &source.kind, &source.namespace, &source.name)?;
            Some((source, source.spec(&[])?))
        }
        None => Some((release, template?)),
    }
}

impl Remote {
    /// The published chart of a HelmRelease; none if its source is missing, has no URL, or names a digest alone.
    pub fn of(graph: &Graph, release: &Object) -> Option<Self> {
        let template = release.spec(&["chart", "spec"]);
        let (_, source) = source_of(graph, release)?;
        let url = source.text_of("url")?.trim_end_matches('/');
        let (url, name) = match template.and_then(|template| template.text_of("chart")) {
            Some(name) => (url, name),
            None => url.rsplit_once('/')?,
        };
        let version = source
            .path(&["ref", "semver"])
            .or(chart::version_of(graph, release));
        let is_url = ["oci://", "https://", "http://"]
            .iter()
            .any(|scheme| url.starts_with(scheme));
        let is_by_digest = version.is_none() && source.path(&["ref", "digest"]).is_some();
        (is_url && !is_by_digest).then(|| Self {
            url: url.to_owned(),
            name: name.to_owned(),
            version: version
                .and_then(Node::scalar_text)
                .unwrap_or("*")
                .to_owned(),
            is_insecure: source.is_set("insecure"),
        })
    }

    /// Its URL, name and version.
    pub(super) fn address(&self) -> String {
        format!("{}/{} {}", self.url, self.name, self.version)
    }

    /// The names that `helm pull` may give to its archive.
    pub(super) fn archives(&self) -> [String; 2] {
        let (name, version) = (
            split_path(&self.name).1,
            self.version.trim_start_matches('v').replace('/', "_"),
        );
        [
            format!("{name}-{version}.tgz"),
            format!("{name}-v{version}.tgz"),
        ]
    }

    /// A copy in the repository: a folder with its name and version in `Chart.yaml`, or its archive.
    fn vendored(&self, repository: &Repository) -> Option<String> {
        let archives = self.archives();
        let folder = repository.documents.iter().find_map(|document| {
            let folder = repository.path(document.file).strip_suffix("/Chart.yaml")?;
            let text = |key| document.root.get(key)?.scalar_text();
            archives
                .contains(&format!("{}-{}.tgz", text("name")?, text("version")?))
                .then(|| folder.to_owned())
        });
        let is_meant = |path: &&String| archives.iter().any(|name| name == split_path(path).1);
        folder.or_else(|| repository.archives.iter().find(is_meant).cloned())
    }
}

impl Origin {
    pub(super) fn of(repository: &Repository, graph: &Graph, release: &Object) -> Option<Self> {
        let here = |path: String| {
            let files = repository
                .files_below(&path)
                .into_iter()
                .chain([path.clone()]);
            let parts = files.flat_map(|file| {
                [
                    repository.bytes(&file).unwrap_or_default(),
                    file.into_bytes(),
                ]
            });
            Self::Here {
                digest: digest(parts),
                path,
            }
        };
        values::chart_folder(repository, graph, release)
            .map(here)
            .or_else(|| {
                let remote = Remote::of(graph, release)?;
                Some(
                    remote
                        .vendored(repository)
                        .map_or(Self::Remote(remote), here),
                )
            })
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Here { path, .. } => write!(formatter, "in {path}"),
            Self::Remote(remote) => write!(formatter, "{} {}", remote.name, remote.version),
        }
    }
}

/// A short SHA-256, in hexadecimal digits.
pub(super) fn digest(parts: impl IntoIterator<Item = impl AsRef<[u8]>>) -> String {
    let digest = parts
        .into_iter()
        .fold(Sha256::new(), Digest::chain_update)
        .finalize();
    hex::encode(&digest[..12])
}

/// Reasons for not rendering a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NotRendered {
    /// Its chart is neither in the repository nor in a cache.
    ChartElsewhere,
    /// Some of its values are not in the repository, or are encrypted.
    ValuesElsewhere,
    /// `--helm` was not given.
    NotAskedFor,
    /// `helm` is not installed.
    NoHelm,
    /// Its registry does not hand out the chart.
    NotPulled,
}

impl fmt::Display for NotRendered {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::ChartElsewhere => "the chart is not in the repository",
            Self::ValuesElsewhere => "not all values are in the repository",
            Self::NotAskedFor => "--helm was not given",
            Self::NoHelm => "there is no `helm` on the path",
            Self::NotPulled => "`helm pull` failed",
        })
    }
}

impl Chart {
    /// The chart of a HelmRelease, with its values.
    ///
    /// # Errors
    /// If the source of the chart or some values are not in the repository.
    pub fn of(
        repository: &Repository,
        graph: &Graph,
        release: &Object,
    ) -> Result<Self, NotRendered> {
        let origin = Origin::of(repository, graph, release).ok_or(NotRendered::ChartElsewhere)?;
        let Values { parts, is_complete } = values::values(graph, release);
        if !is_complete {
            return Err(NotRendered::ValuesElsewhere);
        }
        let mut values: Vec<_> = parts.iter().map(Node::to_json).collect();
        // Inline values come first here, and override all others.
        if release
            .spec(&["values"])
            .is_some_and(|values| !values.is_null())
        {
            values.rotate_left(1);
        }
        Ok(Self::new(release, origin, values))
    }

    /// A chart and values of the caller's choice, with the name, namespace and post renderers of a HelmRelease.
    pub fn new(release: &Object, origin: Origin, values: Vec<serde_json::Value>) -> Self {
        let target = release.spec(&["targetNamespace"]).and_then(Node::text);
        Self {
            origin,
            name: shortened(release::name(release)),
            namespace: target.unwrap_or(release.namespace()).to_owned(),
            values,
            post_renderers: post_renderers(release),
            at: release.spec_field_at(if release.spec(&["chart"]).is_some() {
                "chart"
            } else {
                "chartRef"
            }),
        }
    }
}

/// A release name as helm-controller shortens it (`ShortenName`).
fn shortened(name: String) -> String {
    match name.get(..40).filter(|_| name.len() > release::MAX_NAME) {
        Some(start) => format!("{start}-{}", &digest([&name])[..12]),
        None => name,
    }
}

pub(super) fn post_renderers(release: &Object) -> Vec<Node> {
    let all = release
        .spec(&["postRenderers"])
        .map_or(&[][..], Node::items);
    let kustomizations = all.iter().filter_map(|entry| entry.get("kustomize"));
    kustomizations.cloned().collect()
}
