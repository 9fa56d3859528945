//! The installation of Flux alone, for a repository that is not at hand.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use nico_api::names::{CommitId, GitUrl};
use nico_git::{Credentials, Git};
use nico_health::report::redact::without_credentials;
use serde_json::{Value, json};

use crate::error::Error;
use crate::installation::{Chart, FLUX_SYSTEM, Followed, Installation, Manner, Release, Task};
use crate::manifest::Manifest;
use crate::values;

/// The version of the charts flux-operator and flux-instance, as in the starter.
pub(crate) const CHART_VERSION: &str = "0.57.0";

const CHARTS: &str = "oci://ghcr.io/controlplaneio-fluxcd/charts";

const DECRYPTION: &str =
    "- {op: add, path: /spec/decryption, value: {provider: sops, secretRef: {name: sops-age}}}";

/// The repository that Flux is to follow, and its secrets.
#[derive(Clone, Default)]
pub struct Settings {
    /// `https://…`, `http://…`, `ssh://…` or `USER@HOST:PATH`.
    pub url: String,
    /// A branch, or a full name such as `refs/tags/v1`. The remote's default branch if there is none.
    pub reference: Option<String>,
    /// The folder with the first applications.
    pub path: String,
    /// A version of Flux or a range; `2.x` if there is none.
    pub version: Option<String>,
    /// The credentials that the cluster gets.
    pub credentials: Credentials,
    /// Files of age keys, by names that end with `.agekey`.
    pub age_keys: BTreeMap<String, String>,
    /// Another place for the two charts.
    pub mirror: Option<Mirror>,
}

/// A registry with copies of the charts flux-operator and flux-instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mirror {
    /// `oci://HOST/PATH`; the charts are below it.
    pub url: String,
    /// True for a registry without TLS.
    pub is_plain_http: bool,
}

impl fmt::Debug for Settings {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = formatter.debug_struct("Settings");
        fields.field("url", &without_credentials(&self.url));
        fields.field("reference", &self.reference);
        fields.field("path", &self.path).finish_non_exhaustive()
    }
}

impl Installation {
    /// Flux with its secrets. Without a reference, the remote is asked for its default branch.
    ///
    /// # Errors
    /// If Flux cannot use a setting, or the remote does not tell its default branch.
    pub async fn of_settings(settings: Settings) -> Result<Self, Error> {
        let checked = async {
            let url = url_for_flux(&settings.url)?;
            let pull_secret = pull_secret(&url, &settings.credentials)?;
            let reference = match &settings.reference {
                Some(reference) => full_reference(reference)?,
                None => ask_remote(&settings, None).await?,
            };
            installation(&settings, &url, &reference, pull_secret)
        };
        checked.await.map_err(Error::Invalid)
    }
}

/// Flux takes no URL in the form of scp, and none of a file.
fn url_for_flux(written: &str) -> Result<String, String> {
    let url = match (written.split_once("://"), written.split_once(':')) {
        (None, Some((host, path))) if host.contains('@') => {
            format!("ssh://{host}/{}", path.trim_start_matches('/'))
        }
        _ => written.to_owned(),
    };
    let (scheme, rest) = url.split_once("://").unwrap_or_default();
    let user = rest
        .split('/')
        .next()
        .and_then(|host| host.rsplit_once('@'));
    if user.is_some_and(|(user, _)| user.contains(':') || scheme != "ssh") {
        return Err("the repository URL contains credentials; specify them separately".to_owned());
    }
    if !matches!(scheme, "https" | "http" | "ssh") || url.parse::<GitUrl>().is_err() {
        let url = without_credentials(written);
        return Err(format!(
            "Flux cannot read {url:?}: it supports https://, http://, ssh:// and USER@HOST:PATH"
        ));
    }
    Ok(url)
}

fn full_reference(written: &str) -> Result<String, String> {
    if written.parse::<CommitId>().is_ok() {
        return Err(format!(
            "Flux needs a branch or a tag, but {written} is a commit; specify a branch, or tag \
             the commit and specify refs/tags/NAME"
        ));
    }
    if written.is_empty()
        || written.contains(|it: char| it.is_whitespace() || "~^:?*[\\".contains(it))
    {
        return Err(format!("{written:?} is not a valid branch or tag name"));
    }
    Ok(match written.starts_with("refs/") {
        true => written.to_owned(),
        false => format!("refs/heads/{written}"),
    })
}

/// The full name of the branch or tag with a short name, or that of the default branch.
pub(crate) async fn ask_remote(settings: &Settings, name: Option<&str>) -> Result<String, String> {
    let wanted = name.map_or_else(
        || "the default branch".to_owned(),
        |name| format!("a branch or tag {name}"),
    );
    let failed = |why: String| {
        format!(
            "cannot find {wanted} for Flux: {why}. Specify a branch or refs/tags/NAME in \
             spec.flux.ref or as an option"
        )
    };
    pull_secret(&url_for_flux(&settings.url)?, &settings.credentials)?;
    let url: GitUrl = settings
        .url
        .parse()
        .map_err(|_| failed("Git cannot use the URL".to_owned()))?;
    let candidates = match name {
        Some(name) => vec![format!("refs/heads/{name}"), format!("refs/tags/{name}")],
        None => vec!["HEAD".to_owned()],
    };
    let mut arguments = vec!["ls-remote", "--symref", "--", url.as_str()];
    arguments.extend(candidates.iter().map(String::as_str));
    let git = Git::new(&url, &settings.credentials).await;
    let git = git.map_err(|error| failed(error.to_string()))?;
    let answer = git.run(&arguments, None, Duration::from_secs(60)).await;
    let answer = answer.map_err(|error| failed(error.to_string()))?;
    let answer = String::from_utf8_lossy(&answer);
    let lines: Vec<_> = answer
        .lines()
        .filter_map(|line| line.split_once('\t'))
        .collect();
    let found = candidates.iter().find_map(|candidate| {
        let (target, name) = lines.iter().find(|(_, name)| name == candidate)?;
        target
            .strip_prefix("ref: ")
            .or(name.starts_with("refs/").then_some(*name))
    });
    found
        .map(str::to_owned)
        .ok_or_else(|| failed(format!("{} has none", git.url())))
}

/// The Secret in the form of source-controller.
fn pull_secret(url: &str, credentials: &Credentials) -> Result<Option<Manifest>, String> {
    let entries: [(&str, &str); 2] = match (credentials, url.starts_with("ssh://")) {
        (Credentials::Anonymous, false) => return Ok(None),
        (Credentials::Token(token), false) => [("username", "x-access-token"), ("password", token)],
        (Credentials::Password { username, password }, false) => {
            [("username", username), ("password", password)]
        }
        (
            Credentials::Key {
                private_key,
                known_hosts: Some(known_hosts),
            },
            true,
        ) => {
            if russh::keys::decode_secret_key(private_key, None).is_err() {
                return Err(
                    "the deploy key is not an SSH private key, or it has a passphrase".to_owned(),
                );
            }
            [("identity", private_key), ("known_hosts", known_hosts)]
        }
        (Credentials::Key { .. }, true) => {
            return Err(format!(
                "Flux needs the host keys for {url} as known_hosts along with the deploy key; get \
                 them with `ssh-keyscan`, and compare them with those that the host's owner \
                 publishes"
            ));
        }
        (Credentials::Key { .. }, false) => {
            return Err(format!(
                "{url} needs a token or a password, not a deploy key"
            ));
        }
        (_, true) => {
            return Err(format!(
                "Flux needs a deploy key and known_hosts for {url}, in the Secret of \
                 spec.flux.credentialsRef or as files; the operator's own credentials are not \
                 copied unless you specify them"
            ));
        }
    };
    Ok(Some(Manifest::secret_of(
        FLUX_SYSTEM,
        FLUX_SYSTEM,
        &entries,
    )))
}

fn age_secret(keys: &BTreeMap<String, String>) -> Result<Option<Manifest>, String> {
    if let Some((name, _)) = keys
        .iter()
        .find(|(_, text)| nico_sops::Identity::parse(text).is_err())
    {
        return Err(format!(
            "{name} contains no age key: there is no complete `AGE-SECRET-KEY-…` line"
        ));
    }
    let entries: Vec<(&str, &str)> = keys.iter().map(|(name, text)| (&**name, &**text)).collect();
    Ok((!keys.is_empty()).then(|| Manifest::secret_of(FLUX_SYSTEM, "sops-age", &entries)))
}

fn installation(
    settings: &Settings,
    url: &str,
    reference: &str,
    pull_secret: Option<Manifest>,
) -> Result<Installation, String> {
    // The chart writes the path without quotes.
    let is_plain = !settings
        .path
        .contains(|it: char| it.is_control() || ":#".contains(it));
    let path = nico_gitops::kustomize::join(".", settings.path.trim_start_matches('/'))
        .filter(|_| is_plain);
    let path = path.ok_or_else(|| {
        format!(
            "{:?} is not a valid directory in the repository",
            settings.path
        )
    })?;
    let path = if path == "." {
        "./".to_owned()
    } else {
        format!("./{path}")
    };
    let version = settings.version.as_deref().unwrap_or("2.x");
    let mut instance = json!({
        "distribution": {"version": version},
        "sync": {"kind": "GitRepository", "url": url, "ref": reference, "path": path},
    });
    if let Some(secret) = &pull_secret {
        instance["sync"]["pullSecret"] = secret.name().into();
    }
    let age_secret = age_secret(&settings.age_keys)?;
    if age_secret.is_some() {
        instance["kustomize"]["patches"] =
            json!([{"target": {"kind": "Kustomization"}, "patch": DECRYPTION}]);
    }
    let operator = release("flux-operator", values::none(), settings.mirror.as_ref())?;
    let instance = release(
        "flux-instance",
        json!({"instance": instance}),
        settings.mirror.as_ref(),
    )?;
    let followed = Followed::of(&instance);
    let namespace = Manifest::namespace_of(FLUX_SYSTEM, &Value::Null);
    let manifests: Vec<Manifest> = [namespace]
        .into_iter()
        .chain(pull_secret)
        .chain(age_secret)
        .collect();
    Ok(Installation {
        hidden: manifests.iter().flat_map(Manifest::confidential).collect(),
        manifests,
        tasks: vec![Task::Release(operator), Task::Release(instance)],
        declared: followed.as_ref().map_or_default(Followed::declared),
        followed,
        ..Installation::default()
    })
}

fn release(name: &str, values: Value, mirror: Option<&Mirror>) -> Result<Release, String> {
    let base = mirror.map_or(CHARTS, |mirror| mirror.url.trim_end_matches('/'));
    if !base.starts_with("oci://") {
        return Err(format!(
            "the mirror {} is not of the form oci://HOST/PATH",
            without_credentials(base)
        ));
    }
    Ok(Release {
        name: name.to_owned(),
        namespace: FLUX_SYSTEM.to_owned(),
        chart: Chart {
            reference: format!("{base}/{name}"),
            repository: None,
            name: name.to_owned(),
            version: Some(CHART_VERSION.to_owned()),
            is_plain_http: mirror.is_some_and(|mirror| mirror.is_plain_http),
        },
        values,
        manner: Manner {
            waits: true,
            ..Manner::default()
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_and_references_get_the_form_of_flux_or_are_refused() {
        for (written, expected) in [
            (
                "git@host.test:me/home.git",
                Ok("ssh://git@host.test/me/home.git"),
            ),
            (
                "git@host.test:/srv/home",
                Ok("ssh://git@host.test/srv/home"),
            ),
            (
                "ssh://git@host.test:2222/home",
                Ok("ssh://git@host.test:2222/home"),
            ),
            ("https://host.test/me@home", Ok("https://host.test/me@home")),
            (
                "https://me:hunter2@host.test/home",
                Err("contains credentials"),
            ),
            (
                "https://hunter2@host.test/home",
                Err("contains credentials"),
            ),
            ("file:///srv/home", Err("Flux cannot read")),
            ("", Err("Flux cannot read")),
        ] {
            match (url_for_flux(written), expected) {
                (Err(error), Err(part)) => assert!(
                    error.contains(part) && !error.contains("hunter2"),
                    "{error}"
                ),
                (url, expected) => assert_eq!(url.as_deref().ok(), expected.ok(), "{written}"),
            }
        }
        assert_eq!(full_reference("main").unwrap(), "refs/heads/main");
        assert_eq!(full_reference("refs/tags/v1").unwrap(), "refs/tags/v1");
        assert!(
            full_reference(&"a".repeat(40))
                .unwrap_err()
                .contains("is a commit")
        );
        assert!(full_reference("a: b").is_err());
    }

    #[test]
    fn credentials_must_fit_the_url_and_host_keys_must_be_given() {
        let key = |known_hosts: Option<&str>| Credentials::Key {
            private_key: "hunter2".to_owned(),
            known_hosts: known_hosts.map(str::to_owned),
        };
        let token = Credentials::Token("hunter2".to_owned());
        for (url, credentials, part) in [
            (
                "ssh://git@a/b",
                Credentials::Anonymous,
                "needs a deploy key",
            ),
            ("ssh://git@a/b", token.clone(), "needs a deploy key"),
            ("ssh://git@a/b", key(None), "ssh-keyscan"),
            ("ssh://git@a/b", key(Some("a")), "not an SSH private key"),
            ("https://a/b", key(Some("a")), "not a deploy key"),
        ] {
            let error = pull_secret(url, &credentials).err().unwrap();
            assert!(
                error.contains(part) && !error.contains("hunter2"),
                "{error}"
            );
        }
        let secret = pull_secret("https://a/b", &token).unwrap().unwrap();
        assert_eq!(secret.text("password").unwrap(), "hunter2");
    }
}
