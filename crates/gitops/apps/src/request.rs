//! The app that is asked for: its name, the address of its chart, its options.

use std::fmt;
use std::str::FromStr;

use nico_chart_registry::Source;
use serde_json::Value;

use crate::error::Error;

/// The longest DNS label (RFC 1123).
const LONGEST_LABEL: usize = 63;
/// The longest name that Helm takes for a release.
pub(crate) const LONGEST_RELEASE: usize = 53;

/// Everything that is said about a new app.
#[derive(Debug)]
pub struct Request {
    /// Its namespace and name.
    pub app: AppName,
    /// The address of its chart.
    pub source: Source,
    /// The folder of the cluster, or its last part; needed if the repository has several.
    pub cluster: Option<String>,
    /// Its way in.
    pub ingress: Ingress,
    /// Its Secret.
    pub secret: Secret,
    /// The image, as `REPOSITORY:TAG`, for the chart `app-template`.
    pub image: Option<String>,
    /// The port of that image.
    pub port: Option<u16>,
    /// Values that are laid over those that are written.
    pub values: Option<Value>,
}

/// The namespace and the name of an app. Both are DNS labels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppName {
    pub(crate) namespace: String,
    pub(crate) name: String,
}

/// The options for an Ingress or a route.
#[derive(Debug, Default)]
pub struct Ingress {
    /// If not given: internal, where the chart and the repository allow it.
    pub exposure: Option<Exposure>,
    /// A host name, or its first label.
    pub host: Option<String>,
    /// An IngressClass or a Gateway, where its name does not tell what it is for.
    pub class: Option<String>,
}

/// The networks from which an app is reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exposure {
    /// The own network.
    Internal,
    /// The internet.
    External,
    /// None: it has no Ingress and no route.
    None,
}

/// The options for a Secret.
#[derive(Default)]
pub struct Secret {
    /// Its keys; none for an app without a Secret.
    pub keys: Vec<String>,
    /// If not given: the first that the repository has.
    pub kind: Option<SecretKind>,
    /// The store of an ExternalSecret.
    pub store: Option<String>,
    /// The vault of a OnePasswordItem.
    pub vault: Option<String>,
    /// For SOPS: the bytes of a file with lines `KEY=VALUE`.
    pub values: Option<Vec<u8>>,
}

/// The ways to keep a Secret, the preferred one first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SecretKind {
    /// In a store of the External Secrets Operator.
    ExternalSecret,
    /// In a vault that the 1Password Operator reads.
    OnePasswordItem,
    /// In the repository, encrypted.
    Sops,
}

impl fmt::Debug for Secret {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut secret = formatter.debug_struct("Secret");
        secret.field("kind", &self.kind).finish_non_exhaustive()
    }
}

impl fmt::Display for SecretKind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::ExternalSecret => "external-secret",
            Self::OnePasswordItem => "one-password-item",
            Self::Sops => "sops",
        })
    }
}

impl FromStr for AppName {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let refuse = |why: String| Err(Error::Request(why));
        let Some((namespace, name)) = text.split_once('/') else {
            return refuse(format!(
                "{text:?} is not NAMESPACE/NAME, such as media/jellyfin"
            ));
        };
        for (what, label, longest) in [
            ("namespace", namespace, LONGEST_LABEL),
            ("name", name, LONGEST_RELEASE),
        ] {
            if label.len() > longest {
                return refuse(format!("the {what} has more than {longest} characters"));
            }
            if !is_label(label) {
                return refuse(format!(
                    "the {what} {label:?} is not a valid DNS label; use a to z and digits, with \
                     `-` only between them"
                ));
            }
        }
        Ok(Self {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        })
    }
}

impl fmt::Display for AppName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.namespace, self.name)
    }
}

pub(crate) fn is_label(text: &str) -> bool {
    nico_objects::names::label(text).is_empty()
}

/// The source in the URL of a chart, and the version if the URL has one.
///
/// With a `chart`, the URL is that of the repository. `is_plain_http` is for OCI registries without TLS.
pub fn chart_address(
    url: &str,
    chart: Option<&str>,
    is_plain_http: bool,
) -> Result<(Source, Option<String>), Error> {
    // The URL is never quoted: it may have a password.
    let refuse = |why: &str| Err(Error::Request(format!("the chart's URL {why}")));
    let (scheme, rest) = url.trim().split_once("://").unwrap_or_default();
    let scheme = scheme.to_ascii_lowercase();
    if !["oci", "https", "http"].contains(&scheme.as_str()) {
        return refuse("must begin with oci://, https:// or http://");
    }
    let rest = rest.trim_end_matches("/index.yaml").trim_end_matches('/');
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-._~:/+%[]".contains(it);
    if rest.contains('@') {
        return refuse(
            "must not contain a user or a digest: it is committed to Git, and the chart is pinned \
             by version",
        );
    }
    if rest.ends_with(".tgz") {
        return refuse("points to an archive; Flux needs the URL of the chart repository");
    }
    let whole = chart.map_or_else(|| rest.to_owned(), |chart| format!("{rest}/{chart}"));
    if !whole.chars().all(is_allowed) || whole.split('/').any(str::is_empty) {
        return refuse("is not of the form HOST/PATH/NAME");
    }
    let Some((repository, last)) = whole.rsplit_once('/') else {
        return refuse("has no chart name; append /NAME, or pass --chart-name");
    };
    let (name, version) = match last.split_once(':') {
        // OCI tags have `_` for the `+` of a version.
        Some((name, version)) => (name, Some(version.replace('_', "+"))),
        None => (last, None),
    };
    let source = if scheme == "oci" {
        Source::Oci {
            url: format!("oci://{repository}/{name}"),
            insecure: is_plain_http,
        }
    } else {
        Source::Repository {
            url: format!("{scheme}://{repository}"),
            chart: name.to_owned(),
        }
    };
    Ok((source, version))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_dns_labels_that_helm_takes() {
        let long = |namespace, name| format!("{}/{}", "a".repeat(namespace), "b".repeat(name));
        assert!(long(63, 53).parse::<AppName>().is_ok());
        for (text, expected) in [
            ("web", "NAMESPACE/NAME"),
            ("a/", "not a valid DNS label"),
            ("a/b/c", "not a valid DNS label"),
            ("../b", "not a valid DNS label"),
            ("a/Web", "not a valid DNS label"),
            ("a/web-", "not a valid DNS label"),
            (&long(1, 54), "name has more than 53"),
            (&long(64, 1), "namespace has more than 63"),
        ] {
            let error = text.parse::<AppName>().unwrap_err().to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }

    #[test]
    fn a_url_names_a_chart_and_perhaps_its_version() {
        for (url, chart, expected) in [
            (
                "oci://r.example:5000/c/web",
                None,
                "oci://r.example:5000/c/web",
            ),
            (
                "oci://r.example/web:1.0.0_a",
                None,
                "oci://r.example/web 1.0.0+a",
            ),
            ("OCI://r.example/c/", Some("web"), "oci://r.example/c/web"),
            ("https://r.example/c/web", None, "https://r.example/c web"),
            (
                "https://r.example/index.yaml",
                Some("web"),
                "https://r.example web",
            ),
            ("https://r.example:8443", None, "has no chart name"),
            ("https://r.example/web-1.0.0.tgz", None, "archive"),
            (
                "https://me:hunter2@r.example/web",
                None,
                "must not contain a user",
            ),
            ("https://r.example/a b", None, "form"),
            ("bitnami/redis", None, "must begin"),
        ] {
            let found = match chart_address(url, chart, false) {
                Ok((Source::Oci { url, .. }, Some(version))) => format!("{url} {version}"),
                Ok((Source::Oci { url, .. }, None)) => url,
                Ok((Source::Repository { url, chart }, _)) => format!("{url} {chart}"),
                Ok(other) => panic!("{other:?}"),
                Err(error) => error.to_string(),
            };
            assert!(found.contains(expected), "{url}: {found}");
            assert!(!found.contains("hunter2"));
        }
    }
}
