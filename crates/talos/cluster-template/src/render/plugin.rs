//! The functions and filters of the template's `plugin.py`, in all its generations.

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ipnet::Ipv4Net;
use minijinja::{Environment, Error, ErrorKind, Value};
use serde_json::Value as Json;

use crate::folder::Folder;
use crate::generation::{AGE_KEY, Generation, TUNNEL};
use crate::inputs::nth_host;
use crate::secrets::Secrets;

/// The reader of keys and tokens, which notes each secret that it hands out.
pub(super) struct Plugin {
    folder: Folder,
    generation: Generation,
    secrets: Mutex<Secrets>,
}

impl Plugin {
    pub(super) fn new(folder: &Folder, generation: Generation, secrets: Secrets) -> Arc<Self> {
        let (folder, secrets) = (folder.clone(), secrets.into());
        Arc::new(Self {
            folder,
            generation,
            secrets,
        })
    }

    pub(super) fn secrets(&self) -> Secrets {
        self.secrets
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    pub(super) fn add_to(self: &Arc<Self>, environment: &mut Environment<'_>) {
        environment.add_filter("basename", basename);
        environment.add_filter("nthhost", nthhost);
        let files = [
            ("deploy_key", Generation::Toml.deploy_key()),
            ("webhook_token", Generation::Toml.webhook_token()),
            ("github_deploy_key", Generation::Yaml.deploy_key()),
            ("github_push_token", Generation::Yaml.webhook_token()),
        ];
        for (name, default) in files {
            let plugin = self.clone();
            environment.add_function(name, move |file: Option<String>| -> Result<String, Error> {
                Ok(plugin.secret(plugin.read(file.as_deref().unwrap_or(default))?.trim()))
            });
        }
        let [age, id, token, patches] = [(); 4].map(|()| self.clone());
        environment.add_function("age_key", move |kind: String, file: Option<String>| {
            age.age_key(&kind, file.as_deref().unwrap_or(AGE_KEY))
        });
        environment.add_function("cloudflare_tunnel_id", move |file: Option<String>| {
            id.tunnel(file.as_deref(), "TunnelID")
        });
        environment.add_function("cloudflare_tunnel_secret", move |file: Option<String>| {
            token.tunnel_token(file.as_deref())
        });
        environment.add_function("talos_patches", move |group: String| {
            patches.patches(&group)
        });
    }

    fn secret(&self, text: &str) -> String {
        self.secrets
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .add(text);
        text.to_owned()
    }

    fn read(&self, file: &str) -> Result<String, Error> {
        let remedy = match file {
            TUNNEL => {
                format!(
                    "create it with `cloudflared tunnel create --credentials-file {TUNNEL} NAME`"
                )
            }
            _ => "add it".to_owned(),
        };
        let text = self
            .folder
            .text(file)
            .map_err(|error| failure(error.to_string()))?;
        let text = text.filter(|text| !text.trim().is_empty());
        text.ok_or_else(|| failure(format!("{file} is missing or empty; {remedy}")))
    }

    fn age_key(&self, kind: &str, file: &str) -> Result<String, Error> {
        let text = self.read(file)?;
        let found = match kind {
            "public" => word_after(&text, "# public key: age1").map(|rest| format!("age1{rest}")),
            "private" => private_age_key(&text).map(|key| self.secret(&key)),
            _ => return Err(failure("age_key takes 'public' or 'private'".to_owned())),
        };
        found.ok_or_else(|| {
            failure(format!(
                "{file} has no {kind} key; use the unmodified output of `age-keygen`"
            ))
        })
    }

    fn tunnel(&self, file: Option<&str>, field: &str) -> Result<String, Error> {
        let file = file.unwrap_or(TUNNEL);
        let json: Json = self.read(file)?.parse().unwrap_or_default();
        let text = json[field].as_str().map(str::to_owned);
        text.ok_or_else(|| {
            failure(format!(
                "{file} has no {field}; use the JSON file that `cloudflared` created"
            ))
        })
    }

    /// The value of cloudflared's `TUNNEL_TOKEN`.
    fn tunnel_token(&self, file: Option<&str>) -> Result<String, Error> {
        let mut token = serde_json::Map::new();
        for (short, field) in [
            ("a", "AccountTag"),
            ("t", "TunnelID"),
            ("s", "TunnelSecret"),
        ] {
            token.insert(short.to_owned(), self.tunnel(file, field)?.into());
        }
        Ok(self.secret(&STANDARD.encode(Json::Object(token).to_string())))
    }

    fn patches(&self, group: &str) -> Result<Vec<String>, Error> {
        let folder = format!("{}/config/talos/patches/{group}", self.generation.folder());
        let names = self
            .folder
            .entries(&folder)
            .map_err(|error| failure(error.to_string()))?;
        let paths = names.iter().map(|name| format!("{folder}/{name}"));
        Ok(paths
            .filter(|path| path.ends_with(".yaml.j2") && self.folder.path(path).is_file())
            .collect())
    }
}

/// The first private key in a file of `age-keygen`.
pub(crate) fn private_age_key(text: &str) -> Option<String> {
    word_after(text, "AGE-SECRET-KEY-").map(|rest| format!("AGE-SECRET-KEY-{rest}"))
}

fn word_after<'a>(text: &'a str, start: &str) -> Option<&'a str> {
    text.split_once(start)?.1.split(char::is_whitespace).next()
}

fn failure(message: String) -> Error {
    Error::new(ErrorKind::InvalidOperation, message)
}

/// The name of a file without its last suffix.
fn basename(path: &str) -> String {
    Path::new(path)
        .file_stem()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}

/// The plugin gives `False` for an address that the network lacks.
fn nthhost(cidr: &str, number: i64) -> Result<Value, Error> {
    if cidr.contains(':') {
        return Err(failure(
            "NICO's nthhost supports only IPv4 networks".to_owned(),
        ));
    }
    let network = cidr
        .parse::<Ipv4Net>()
        .ok()
        .or_else(|| format!("{cidr}/32").parse().ok());
    let address = network
        .zip(number.try_into().ok())
        .and_then(|(network, number)| nth_host(network, number));
    Ok(address.map_or(false.into(), Value::from))
}
