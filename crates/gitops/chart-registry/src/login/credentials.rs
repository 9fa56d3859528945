//! Credentials where `helm registry login`, `docker login` and `helm repo add` leave them.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::HeaderValue;
use nico_process::{Command, Runner};
use percent_encoding::percent_decode_str;
use serde_json::Value;

use crate::document::{self, items, text};
use crate::error::line;
use crate::options::Options;
use crate::url::{Url, user_of};

/// The host of Docker Hub's API, and the name under which logins to it are kept.
pub(crate) const DOCKER_HUB: &str = "registry-1.docker.io";
const DOCKER_HUB_KEY: &str = "https://index.docker.io/v1/";

#[derive(Clone)]
pub(crate) enum Secret {
    /// The value of `Authorization`.
    Basic(HeaderValue),
    /// A refresh token of OAuth 2, such as `az acr login` leaves.
    Identity(String),
}

/// The result of a search for credentials.
#[derive(Clone)]
pub(crate) enum Credentials {
    None,
    /// With the name of the place that they are from.
    Found(Secret, String),
    /// A file or a helper failed. Public charts are to be had all the same.
    Unreadable(String),
}

impl Credentials {
    pub(crate) fn basic(&self) -> Option<&HeaderValue> {
        match self {
            Self::Found(Secret::Basic(value), _) => Some(value),
            _ => None,
        }
    }

    /// The reason for a refusal, and the command that helps.
    pub(crate) fn advice(&self, command: &str) -> String {
        line(&match self {
            Self::None => format!("if the name is correct, log in with `{command}`"),
            Self::Found(_, place) => format!(
                "the credentials from {place} were rejected; if the name is correct, log in again \
                 with `{command}`"
            ),
            Self::Unreadable(problem) => {
                format!("{problem}; fix that, or log in with `{command}`")
            }
        })
    }

    /// The credentials in the data of a Secret, as Flux reads them. `place` names the Secret.
    pub(crate) fn of_secret(
        data: &BTreeMap<String, String>,
        host: &str,
        place: &str,
    ) -> Result<Self, String> {
        if let Some((user, password)) = data.get("username").zip(data.get("password")) {
            return Ok(Self::Found(basic(user, password), place.to_owned()));
        }
        let config = data.get(".dockerconfigjson");
        let config = config.ok_or_else(|| {
            format!("{place} has neither `username` and `password` nor `.dockerconfigjson`")
        })?;
        let config = json(config.as_bytes()).map_err(|_| format!("{place} has a syntax error"))?;
        // A repository must not choose a program to run, so credential helpers are ignored.
        match in_auths(&config, host, place.to_owned())? {
            Self::None => Err(format!("{place} has no entry for {host}")),
            found => Ok(found),
        }
    }

    /// These credentials if there are any, or else the others.
    pub(crate) fn or(self, other: Option<Self>) -> Self {
        match (self, other) {
            (Self::None, Some(other)) | (Self::Unreadable(_), Some(other @ Self::Found(..))) => {
                other
            }
            (own, _) => own,
        }
    }

    /// The credentials for an OCI registry: Helm's, or else Docker's.
    pub(crate) async fn of_registry(options: &Options, host: &str) -> Self {
        let helm = helm_file(options, "HELM_REGISTRY_CONFIG", "registry/config.json");
        let docker = path_in(options, "DOCKER_CONFIG", "config.json")
            .or_else(|| path_in(options, "HOME", ".docker/config.json"));
        let mut result = Self::None;
        for path in [helm, docker].into_iter().flatten() {
            match in_config(options, &path, host).await {
                Ok(Self::None) => {}
                Ok(found) => return found,
                Err(problem) => result = Self::Unreadable(problem),
            }
        }
        result
    }

    /// The credentials for a Helm repository: those in its URL, or else in `repositories.yaml`.
    pub(crate) fn of_repository(options: &Options, url: &str) -> Self {
        if let Some(both) = user_of(url) {
            let (user, password) = both.split_once(':').unwrap_or((both, ""));
            let [user, password] =
                [user, password].map(|it| percent_decode_str(it).decode_utf8_lossy());
            return Self::Found(basic(&user, &password), "the URL".to_owned());
        }
        let Some(path) = helm_file(options, "HELM_REPOSITORY_CONFIG", "repositories.yaml") else {
            return Self::None;
        };
        let file = match read(&path, document::first) {
            Ok(file) => file,
            Err(problem) => return Self::Unreadable(problem),
        };
        let plain = |url| {
            Some(
                Url::parse(url)?
                    .to_string()
                    .trim_end_matches('/')
                    .to_owned(),
            )
        };
        let found = items(&file["repositories"]).iter().find_map(|entry| {
            let (user, password) = (text(&entry["username"])?, text(&entry["password"])?);
            (plain(entry["url"].as_str()?)? == plain(url)?).then(|| basic(&user, &password))
        });
        found.map_or(Self::None, |it| Self::Found(it, path.display().to_string()))
    }
}

fn path_in(options: &Options, variable: &str, below: &str) -> Option<PathBuf> {
    Some(Path::new(&options.variable(variable)?).join(below))
}

/// A file of Helm's configuration, as `helm env` tells it.
fn helm_file(options: &Options, variable: &str, name: &str) -> Option<PathBuf> {
    let usual = if cfg!(target_os = "macos") {
        "Library/Preferences/helm"
    } else {
        ".config/helm"
    };
    let folder = path_in(options, "HELM_CONFIG_HOME", "")
        .or_else(|| path_in(options, "XDG_CONFIG_HOME", "helm"))
        .or_else(|| path_in(options, "HOME", usual));
    let named = options.variable(variable).map(PathBuf::from);
    named.or_else(|| Some(folder?.join(name)))
}

/// Null for a file that is not there. The words of a parser are left out: they can quote a password.
fn read(path: &Path, parse: fn(&[u8]) -> Result<Value, String>) -> Result<Value, String> {
    match std::fs::read(path) {
        Ok(bytes) if bytes.trim_ascii().is_empty() => Ok(Value::Null),
        Ok(bytes) => parse(&bytes).map_err(|_| format!("{} has a syntax error", path.display())),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Value::Null),
        Err(error) => Err(format!("{} cannot be read: {error}", path.display())),
    }
}

fn json(bytes: &[u8]) -> Result<Value, String> {
    serde_json::from_str(&document::decode(bytes)?).map_err(|error| error.to_string())
}

fn basic(user: &str, password: &str) -> Secret {
    let text = format!(
        "Basic {}",
        BASE64_STANDARD.encode(format!("{user}:{password}"))
    );
    let mut value = HeaderValue::try_from(text).expect("Base64 is fit for a header");
    value.set_sensitive(true);
    Secret::Basic(value)
}

/// The host that a key of `auths` or `credHelpers` is for. Old keys are URLs.
fn host_of(key: &str) -> String {
    let rest = key.split_once("://").map_or(key, |(_, rest)| rest);
    match rest.split('/').next().unwrap_or(rest) {
        "docker.io" | "index.docker.io" => DOCKER_HUB.to_owned(),
        host => host.trim_end_matches(":443").to_ascii_lowercase(),
    }
}

/// Looks into a `config.json`. As for Docker, a helper for the host comes first, then that for all.
async fn in_config(options: &Options, path: &Path, host: &str) -> Result<Credentials, String> {
    let config = read(path, json)?;
    let helper =
        text(of_host(&config["credHelpers"], host)).or_else(|| text(&config["credsStore"]));
    if let Some(helper) = helper {
        return ask_helper(options, &format!("docker-credential-{helper}"), host).await;
    }
    in_auths(&config, host, path.display().to_string())
}

fn of_host<'a>(entries: &'a Value, host: &str) -> &'a Value {
    let mut entries = entries.as_object().into_iter().flatten();
    let found = entries.find(|(key, _)| host_of(key) == host);
    found.map_or(&Value::Null, |(_, value)| value)
}

fn in_auths(config: &Value, host: &str, place: String) -> Result<Credentials, String> {
    let entry = of_host(&config["auths"], host);
    let secret = if let Some(token) = text(&entry["identitytoken"]) {
        Secret::Identity(token)
    } else if let Some(encoded) = text(&entry["auth"]) {
        let both = BASE64_STANDARD.decode(encoded).unwrap_or_default();
        let both = String::from_utf8_lossy(&both);
        let wrong = || format!("`auth` of {host} in {place} is not USER:PASSWORD in Base64");
        let (user, password) = both.split_once(':').ok_or_else(wrong)?;
        basic(user, password)
    } else if let Some((user, password)) = text(&entry["username"]).zip(text(&entry["password"])) {
        basic(&user, &password)
    } else {
        return Ok(Credentials::None);
    };
    Ok(Credentials::Found(secret, place))
}

/// Runs `PROGRAM get` by the protocol of docker/docker-credential-helpers. Its output is never shown.
async fn ask_helper(options: &Options, program: &str, host: &str) -> Result<Credentials, String> {
    let failed = |problem: &str| format!("the credential helper {program} {problem}");
    let mut command = Command::new(program);
    command.arg("get").env_clear().envs(&options.environment);
    let key = if host == DOCKER_HUB {
        DOCKER_HUB_KEY
    } else {
        host
    };
    let runner = Runner::foreground()
        .timeout(options.timeout)
        .input(key.as_bytes())
        .stderr(Stdio::null);
    let output = runner.output(&mut command).await;
    let output = output.map_err(|error| match error.kind() {
        ErrorKind::TimedOut => failed(&error.to_string()),
        _ => failed(&format!("cannot be started: {error}")),
    })?;
    if !output.status.success() {
        return if String::from_utf8_lossy(&output.stdout).contains("credentials not found") {
            Ok(Credentials::None)
        } else {
            Err(failed(&format!("failed with {}", output.status)))
        };
    }
    let answer = json(&output.stdout).map_err(|_| failed("did not print JSON"))?;
    let secret = match (text(&answer["Username"]), text(&answer["Secret"])) {
        (Some(user), Some(token)) if user == "<token>" => Secret::Identity(token),
        (user, Some(password)) => basic(&user.unwrap_or_default(), &password),
        (_, None) => return Ok(Credentials::None),
    };
    Ok(Credentials::Found(secret, program.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_for_one_host_and_port() {
        assert_eq!(host_of(DOCKER_HUB_KEY), DOCKER_HUB);
        assert_eq!(host_of("https://GHCR.io:443/v2/"), "ghcr.io");
        assert_eq!(host_of("ghcr.io:5000"), "ghcr.io:5000");
    }
}
