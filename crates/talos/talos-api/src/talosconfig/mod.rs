//! A talosconfig, found and read as talosctl does it. Unlike talosctl, nothing here makes a file.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Map, Value};
use zeroize::Zeroizing;

use crate::address::Address;
use crate::credentials::Credentials;
use crate::dial::Dialer;
use crate::proxy::Proxy;
use crate::yaml;

mod issue;
#[cfg(test)]
mod tests;

pub use issue::issue_talosconfig;

/// Where a Pod gets the talosconfig of a Talos `ServiceAccount`.
const OF_SERVICE_ACCOUNT: &str = "/var/run/secrets/talos.dev/config";

/// A context of a talosconfig.
#[derive(Clone, Debug)]
pub struct Context {
    /// Its name.
    pub name: String,
    /// The addresses that talosctl dials; there may be none.
    pub endpoints: Vec<Address>,
    /// The nodes that talosctl means by default; there may be none.
    pub nodes: Vec<Address>,
    /// Its `ca`, `crt` and `key`.
    pub credentials: Credentials,
    /// Its `proxy-url`.
    pub proxy: Proxy,
}

/// There is no context to use. No variant quotes the file.
#[derive(Debug, thiserror::Error)]
pub enum TalosconfigError {
    /// No file was named, and none is at the usual places.
    #[error(
        "cannot find a talosconfig; pass --talosconfig, set TALOSCONFIG, or put one at \
         ~/.talos/config"
    )]
    Missing,
    /// The file cannot be read.
    #[error("cannot read the talosconfig {}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The reason.
        source: std::io::Error,
    },
    /// The file has no contexts, as that which talosctl makes at its first run.
    #[error("the talosconfig {} has no contexts", path.display())]
    Empty {
        /// The file.
        path: PathBuf,
    },
    /// The file or its context is wrong, or not supported.
    #[error("cannot use the talosconfig {}: {problem}", path.display())]
    Unusable {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        problem: String,
        /// The endpoints and nodes of the context as far as they can be read, which tell of which
        /// cluster it is.
        addresses: Vec<Address>,
    },
}

/// The file that talosctl reads when none is named: the first that exists of `$TALOSCONFIG`,
/// `$TALOS_HOME/config` or else `~/.talos/config`, and `/var/run/secrets/talos.dev/config`.
pub(crate) fn default_talosconfig() -> Option<PathBuf> {
    let paths = default_paths(&|name| std::env::var_os(name), std::env::home_dir());
    paths.into_iter().find(|path| path.exists())
}

fn default_paths(
    variable: &dyn Fn(&str) -> Option<OsString>,
    home: Option<PathBuf>,
) -> Vec<PathBuf> {
    let path = |name| {
        variable(name)
            .filter(|it| !it.is_empty())
            .map(PathBuf::from)
    };
    let folder = path("TALOS_HOME").or_else(|| Some(home?.join(".talos")));
    let paths = [
        path("TALOSCONFIG"),
        folder.map(|folder| folder.join("config")),
        Some(OF_SERVICE_ACCOUNT.into()),
    ];
    paths.into_iter().flatten().collect()
}

impl Context {
    /// Reads the context `name`, or the current one, of `file`, or of [`default_talosconfig`].
    ///
    /// # Errors
    /// If there is no such file or context, or it cannot be used.
    pub fn load(file: Option<&Path>, name: Option<&str>) -> Result<Self, TalosconfigError> {
        let path = file.map(Path::to_owned).or_else(default_talosconfig);
        let path = path.ok_or(TalosconfigError::Missing)?;
        match std::fs::read(&path) {
            Ok(bytes) => Self::parse(&Zeroizing::new(bytes), &path, name),
            Err(source) => Err(TalosconfigError::Read { path, source }),
        }
    }

    /// The same from the content of a file; `path` is for messages.
    ///
    /// # Errors
    /// If there is no such context, or it cannot be used.
    pub fn parse(bytes: &[u8], path: &Path, name: Option<&str>) -> Result<Self, TalosconfigError> {
        let path = path.to_owned();
        let mut addresses = Vec::new();
        match choose(bytes, name, &mut addresses) {
            Ok(Some(context)) => Ok(context),
            Ok(None) => Err(TalosconfigError::Empty { path }),
            Err(problem) => Err(TalosconfigError::Unusable {
                path,
                problem,
                addresses,
            }),
        }
    }

    /// A dialer with the credentials and the proxy of this context.
    pub fn dialer(&self) -> Dialer {
        Dialer::new(self.credentials.clone()).with_proxy(self.proxy.clone())
    }

    /// The endpoints, then the nodes, each address once.
    pub fn addresses(&self) -> Vec<Address> {
        let mut addresses: Vec<Address> = Vec::new();
        for address in self.endpoints.iter().chain(&self.nodes) {
            if !addresses.contains(address) {
                addresses.push(address.clone());
            }
        }
        addresses
    }
}

fn choose(
    bytes: &[u8],
    name: Option<&str>,
    seen: &mut Vec<Address>,
) -> Result<Option<Context>, String> {
    let text = Zeroizing::new(nico_yaml::decode(bytes).map_err(|it| it.to_string())?);
    let file = yaml::parse(&text)?;
    if file.get("sops").is_some() {
        return Err("it is encrypted with SOPS; decrypt it first".to_owned());
    }
    let is_blank = file.is_null() || file.as_object().is_some_and(Map::is_empty);
    let contexts = match file.get("contexts") {
        Some(Value::Object(contexts)) if !contexts.is_empty() => contexts,
        Some(Value::Object(_) | Value::Null) => return Ok(None),
        None if is_blank => return Ok(None),
        _ if file["kind"] == "Config" => return Err("it is a kubeconfig".to_owned()),
        _ => return Err("it has no `contexts` map".to_owned()),
    };
    let name = name.map_or_else(|| yaml::text(&file["context"]), str::to_owned);
    let Some(context) = contexts.get(&name) else {
        let names: Vec<&str> = contexts.keys().map(String::as_str).collect();
        let lack = match name.as_str() {
            "" => "no current context".to_owned(),
            name => format!("no context {name:?}"),
        };
        return Err(format!(
            "it has {lack}; pass --talos-context with one of: {}",
            names.join(", ")
        ));
    };
    for field in ["endpoints", "nodes"] {
        seen.extend(addresses(context, field).unwrap_or_default());
    }
    let context = read(&name, context).map_err(|problem| format!("context {name:?}: {problem}"));
    context.map(Some)
}

fn read(name: &str, context: &Value) -> Result<Context, String> {
    if !context["auth"]["siderov1"].is_null() {
        return Err(
            "it signs in to Omni (`auth.siderov1`), which is not supported; \
             use a context with a client certificate of the cluster"
                .to_owned(),
        );
    }
    if !context["auth"]["basic"].is_null() {
        return Err("it has a password (`auth.basic`), which is not supported; \
             use a context with a client certificate of the cluster"
            .to_owned());
    }
    let mut endpoints = addresses(context, "endpoints")?;
    // The field of the first versions, which talosctl still reads.
    let target = yaml::text(&context["target"]);
    if !target.is_empty() {
        endpoints.push(target.parse().map_err(|it| format!("`target`: {it}"))?);
    }
    let proxy = yaml::text(&context["proxy-url"]).parse();
    let (ca, crt, key) = (
        pem(context, "ca")?,
        pem(context, "crt")?,
        pem(context, "key")?,
    );
    Ok(Context {
        name: name.to_owned(),
        endpoints,
        nodes: addresses(context, "nodes")?,
        credentials: Credentials::from_pem(&ca, &crt, &key).map_err(|error| error.to_string())?,
        proxy: proxy.map_err(|error| format!("`proxy-url`: {error}"))?,
    })
}

fn addresses(context: &Value, field: &str) -> Result<Vec<Address>, String> {
    if !matches!(context[field], Value::Null | Value::Array(_)) {
        return Err(format!("`{field}` is not a list"));
    }
    let parse = |item| yaml::text(item).parse();
    let all: Result<_, _> = yaml::items(&context[field]).iter().map(parse).collect();
    all.map_err(|error| format!("`{field}`: {error}"))
}

fn pem(context: &Value, field: &str) -> Result<Zeroizing<Vec<u8>>, String> {
    let mut text = Zeroizing::new(yaml::text(&context[field]));
    text.retain(|letter| !letter.is_ascii_whitespace());
    if text.is_empty() {
        return Err(format!("it has no `{field}`"));
    }
    let bytes = BASE64_STANDARD.decode(text.as_bytes()).map(Zeroizing::new);
    bytes.map_err(|_| format!("`{field}` is not base64"))
}
