//! Charts in OCI registries: tags, manifests and blobs (OCI distribution specification, "Pull" and
//! "Content Discovery"). The media types are those of Helm's `pkg/registry/constants.go`.

use std::collections::BTreeSet;

use http::StatusCode;
use nico_versions::{Listed, Version};
use serde_json::Value;

use crate::chart::LARGEST_CHART;
use crate::digest;
use crate::document::items;
use crate::error::Error;
use crate::http::{Answer, Transport, Wanted};
use crate::login::{DOCKER_HUB, Logins};
use crate::url::{Url, user_of, without_secrets};

const CHART_LAYER: &str = "application/vnd.cncf.helm.chart.content.v1.tar+gzip";
/// The type that Helm before 3.7 gave it.
const OLD_CHART_LAYER: &str = "application/tar+gzip";
/// The pages of tags that are read. Some registries give no more than 100 on a page.
const PAGES: usize = 200;

const TAGS: Wanted = Wanted {
    accept: "application/json",
    limit: 4 << 20,
    is_compressible: false,
};
/// Images are accepted too: a registry would say that they are not there.
const MANIFEST: Wanted = Wanted {
    accept: "application/vnd.oci.image.manifest.v1+json, application/vnd.oci.image.index.v1+json, \
             application/vnd.docker.distribution.manifest.v2+json, \
             application/vnd.docker.distribution.manifest.list.v2+json",
    ..TAGS
};
pub(crate) const ARCHIVE: Wanted = Wanted {
    accept: "*/*",
    limit: LARGEST_CHART,
    is_compressible: false,
};

/// The repository of one chart in a registry.
pub(crate) struct Oci<'a> {
    transport: Transport,
    logins: &'a Logins,
    /// The URL with `oci://`, for messages.
    shown: String,
    name: String,
    /// `/v2/NAME/`.
    base: Url,
}

impl<'a> Oci<'a> {
    pub(crate) fn new(
        transport: Transport,
        logins: &'a Logins,
        url: &str,
        insecure: bool,
    ) -> Result<Self, Error> {
        let shown = without_secrets(url.trim().trim_end_matches('/'));
        let wrong = |problem| Error::invalid(&format!("{shown} {problem}"));
        let no_url = || wrong("is not an OCI URL such as oci://ghcr.io/owner/chart");
        if user_of(url).is_some() {
            return Err(wrong(
                "contains credentials; use `helm registry login` instead",
            ));
        }
        let rest = shown.strip_prefix("oci://");
        let (host, name) = rest.and_then(|it| it.split_once('/')).ok_or_else(no_url)?;
        if name.contains([':', '@']) {
            return Err(wrong(
                "contains a tag or a digest; specify the version separately",
            ));
        }
        let is_fit = |letter| matches!(letter, 'a'..='z' | '0'..='9' | '.' | '_' | '-' | '/');
        if !name.chars().all(is_fit) || name.split('/').any(|it| it.trim_matches('.').is_empty()) {
            return Err(wrong(
                "is not a valid repository name; use only a-z, 0-9 and ._-/",
            ));
        }
        let host = match host {
            "docker.io" | "index.docker.io" => DOCKER_HUB,
            other => other,
        };
        let scheme = if insecure { "http" } else { "https" };
        Ok(Self {
            transport,
            logins,
            base: Url::parse(&format!("{scheme}://{host}/v2/{name}/")).ok_or_else(no_url)?,
            name: name.to_owned(),
            shown,
        })
    }

    /// The host of the registry, and the name of the repository in it.
    pub(crate) fn place(&self) -> (&str, &str) {
        (&self.base.host, &self.name)
    }

    pub(crate) async fn versions(&self) -> Result<Vec<Listed>, Error> {
        let mut url = self.url("tags/list");
        url.query = "?n=1000".to_owned();
        let (mut versions, mut seen) = (Vec::new(), BTreeSet::new());
        while seen.len() < PAGES && seen.insert(format!("{url}{}", url.query)) {
            let answer = self.get(&url, TAGS).await?;
            if answer.status == StatusCode::NOT_FOUND && seen.len() == 1 {
                return Err(Error::no_chart(&self.shown));
            }
            let answer = answer.success()?;
            let page = answer.json("list of tags")?;
            let no_list = || answer.broken("is not a list of tags");
            let tags = items(page.get("tags").ok_or_else(no_list)?);
            versions.extend(tags.iter().filter_map(|tag| listed(tag.as_str()?)));
            match answer.all("link").into_iter().find_map(next_page) {
                Some(next) => url = answer.follow(next)?,
                None => return Ok(versions),
            }
        }
        let problem = format!("has too many pages; stopped after {}", seen.len());
        Err(Error::broken(&url, &problem))
    }

    /// The archive of a version, and the digest of its manifest.
    pub(crate) async fn pull(&self, reference: &str) -> Result<(Vec<u8>, String), Error> {
        let pinned = digest::in_reference(reference);
        let tag = reference.replace('+', "_");
        let is_fit = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
        if pinned.is_none() && (tag.trim_matches('.').is_empty() || !tag.chars().all(is_fit)) {
            let problem = format!("`{reference}` is not a version, tag or digest");
            return Err(Error::invalid(&problem));
        }
        let url = self.url(&format!("manifests/{}", pinned.unwrap_or(&tag)));
        let answer = self.get(&url, MANIFEST).await?;
        if answer.status == StatusCode::NOT_FOUND {
            // Not every registry tells by its code whether the name or the tag is unknown.
            return Err(match self.versions().await {
                Err(error @ Error::NoSuchChart { .. }) => error,
                _ => Error::no_version(&self.shown, reference),
            });
        }
        let answer = answer.success()?;
        let manifest = answer.json("manifest")?;
        let told = answer.header("docker-content-digest");
        let promised = pinned.or(told.filter(|told| digest::is_digest(told)));
        if let Some(promised) = promised {
            digest::verify(&url, &answer.body, promised)?;
        }
        let layer = chart_layer(&manifest)
            .map_err(|problem| Error::broken(&format!("{} {reference}", self.shown), problem))?;

        let url = self.url(&format!("blobs/{layer}"));
        let archive = self.get(&url, ARCHIVE).await?.success()?.body;
        digest::verify(&url, &archive, layer)?;
        let digest = promised.map_or_else(|| digest::sha256(&answer.body), str::to_owned);
        Ok((archive, digest))
    }

    fn url(&self, below: &str) -> Url {
        let mut url = self.base.clone();
        url.path += below;
        url
    }

    async fn get(&self, url: &Url, wanted: Wanted) -> Result<Answer, Error> {
        Box::pin(self.logins.get(&self.transport, &self.name, url, wanted)).await
    }
}

/// A tag as a version. Flux takes only those with three numbers: `1` and `1.2` move, and `1234567` is a
/// commit.
fn listed(tag: &str) -> Option<Listed> {
    let version = Version::parse(&tag.replace('_', "+")).ok()?;
    (version.numbers() == 3).then(|| Listed {
        version,
        tag: tag.to_owned(),
        deprecated: false,
    })
}

/// The target with `rel="next"` in a header `Link` (RFC 8288).
fn next_page(header: &str) -> Option<&str> {
    header.split('<').find_map(|link| {
        let (target, parameters) = link.split_once('>')?;
        let parameters = parameters.replace(['"', ' '], "").to_ascii_lowercase();
        let is_next = parameters.split([';', ',']).any(|it| it == "rel=next");
        is_next.then_some(target)
    })
}

/// The digest of the archive in a manifest, or the reason why there is none.
fn chart_layer(manifest: &Value) -> Result<&str, &'static str> {
    let is_chart =
        |it: &&Value| it["mediaType"] == CHART_LAYER || it["mediaType"] == OLD_CHART_LAYER;
    if let Some(layer) = items(&manifest["layers"]).iter().find(is_chart) {
        let digest = layer["digest"].as_str().filter(|it| digest::is_digest(it));
        return digest.ok_or("has a manifest without a valid chart digest");
    }
    let config = manifest["config"]["mediaType"].as_str().unwrap_or_default();
    Err(if config.contains(".flux.") {
        "is not a chart but an artifact from `flux push`"
    } else if config.contains(".image.") || manifest["manifests"].is_array() {
        "is not a chart but a container image"
    } else {
        "is not a chart: its manifest has no layer with Helm's media type"
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::Options;

    #[test]
    fn the_next_page_is_the_link_of_that_name() {
        let both = r#"</a?last=1,2>; rel="prev", <https://b/c>; type="x"; REL=next"#;
        assert_eq!(next_page(both), Some("https://b/c"));
        assert_eq!(next_page(r#"</a>; rel="prev""#), None);
    }

    #[test]
    fn tags_without_three_numbers_are_no_versions() {
        assert_eq!(listed("v1.2.3_up4").unwrap().version.as_str(), "v1.2.3+up4");
        for tag in ["latest", "1", "1.2", "1234567", "sha256-12.sig"] {
            assert_eq!(listed(tag), None);
        }
    }

    #[test]
    fn a_url_is_a_host_and_a_name() {
        let (transport, logins) = (Transport::new(Options::default()), Logins::new());
        let read = |url| match Oci::new(transport.clone(), &logins, url, false) {
            Ok(oci) => oci.base.to_string(),
            Err(error) => error.to_string(),
        };
        for (url, expected) in [
            (
                "oci://docker.io/a/b/",
                "https://registry-1.docker.io/v2/a/b/",
            ),
            ("https://ghcr.io/a", "is not an OCI URL such as"),
            ("oci://ghcr.io", "is not an OCI URL such as"),
            ("oci://ghcr.io/a:1.0.0", "contains a tag"),
            ("oci://ghcr.io/Owner/a", "is not a valid repository name"),
            ("oci://ghcr.io/../a", "is not a valid repository name"),
            (
                "oci://me:pw@ghcr.io/a",
                "oci://ghcr.io/a contains credentials",
            ),
        ] {
            assert!(read(url).contains(expected), "{}", read(url));
        }
    }
}
