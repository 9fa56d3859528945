//! `--encrypt-disks`: checks that each new machine could unlock its disk, and writes `modules/encryption.nix`.
//!
//! The module is no part of the template, because an upgrade must not merge changes into a layout that is installed.

#[cfg(test)]
mod tests;

use std::fs;
use std::net::IpAddr;
use std::path::Path;
use std::str::FromStr;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use kube::ResourceExt;
use nico_api::Machine;
use nico_boot::encryption::{self, Tang};
use nico_boot::settings::string;
use nico_ssh::quote;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::error::Error;
use crate::fleet::Fleet;

pub(super) const MODULE: &str = "modules/encryption.nix";

/// The way in which machines unlock their disks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Encryption {
    /// The URLs of the Tang servers. Without one, each machine uses its TPM.
    tang: Vec<String>,
}

impl FromStr for Encryption {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let url = |given: &str| {
            let given = given
                .trim()
                .trim_start_matches("tang=")
                .trim_end_matches('/');
            let url = format!("http://{}", given.trim_start_matches("http://"));
            address(&url).map(|_| url).ok_or(format!(
                "{given:?} is no URL such as http://192.0.2.5:7500; an initrd has no DNS and no certificates, and Tang needs no TLS"
            ))
        };
        let tang = match text.trim().strip_prefix("tang=") {
            Some(urls) => urls.split(',').map(url).collect::<Result<_, _>>()?,
            None if ["tpm", "tpm2"].contains(&text.trim().to_lowercase().as_str()) => vec![],
            None => return Err("expected tpm, or tang=URL,URL".to_owned()),
        };
        Ok(Self { tang })
    }
}

fn address(url: &str) -> Option<IpAddr> {
    let is_plain = url
        .chars()
        .all(|it| it.is_ascii_alphanumeric() || ":/.[]-_".contains(it));
    let location = url
        .parse()
        .ok()
        .filter(|_| is_plain && url.starts_with("http://"))?;
    let host = nico_api::names::host_of(&location);
    // The parser would complete an address such as `10.1`.
    host.parse()
        .ok()
        .filter(|it: &IpAddr| it.is_ipv6() || url.contains(host))
}

impl Encryption {
    /// The method of the flake in `directory`, which also applies to later machines, or else the one that was asked for.
    pub(super) fn choose(directory: &Path, asked: Option<&Self>) -> Result<Option<Self>, Error> {
        let Ok(module) = fs::read_to_string(directory.join(MODULE)) else {
            return Ok(asked.cloned());
        };
        let urls = module
            .split("url = \"")
            .skip(1)
            .filter_map(|it| Some(it.split_once('"')?.0.to_owned()));
        let existing = Self {
            tang: urls.collect(),
        };
        match asked.is_none_or(|it| *it == existing) {
            true => Ok(Some(existing)),
            false => Err(Error::Refused(format!(
                "{MODULE} already sets another way to unlock disks; edit it, and omit --encrypt-disks"
            ))),
        }
    }

    pub(super) fn uses_tang(&self) -> bool {
        !self.tang.is_empty()
    }

    /// Refuses a Tang server on one of the addresses of the cluster.
    pub(super) fn check_outside(&self, own: &[&str]) -> Result<(), Error> {
        let is_own = |url: &&String| {
            own.iter()
                .any(|it| it.parse().ok() == address(url) && address(url).is_some())
        };
        match self.tang.iter().find(is_own) {
            Some(url) => Err(Error::Refused(format!(
                "Tang at {url} is part of this cluster, which could then not start after a power cut; run Tang on a router or a NAS"
            ))),
            None => Ok(()),
        }
    }

    /// Returns the module, with the keys that the servers show to the `machines` that will be installed.
    pub(super) async fn module(
        &self,
        fleet: &Fleet,
        machines: &[&Machine],
    ) -> Result<(String, Vec<Tang>), Error> {
        let mut servers = Vec::<Tang>::new();
        for machine in machines {
            let name = machine.name_any();
            if !self.uses_tang() && !machine.facts().has_tpm() {
                return Err(Error::Refused(format!(
                    "{name} has no TPM 2.0; enable it in the firmware, or use Tang"
                )));
            }
            for url in &self.tang {
                let script = format!(
                    "{} || true",
                    encryption::fetch(&quote(&format!("{url}/adv")))
                );
                let thp = thumbprint(&fleet.run(machine, &script).await?);
                let thp = thp
                    .ok_or_else(|| Error::Refused(format!("{name} cannot reach Tang at {url}")))?;
                match servers.iter().find(|it| it.url == *url) {
                    None => servers.push(Tang {
                        url: url.clone(),
                        thp,
                    }),
                    Some(known) if known.thp == thp => {}
                    Some(_) => {
                        return Err(Error::Refused(format!(
                            "Tang at {url} shows {name} another key than the other machines"
                        )));
                    }
                }
            }
        }
        Ok((render(&servers), servers))
    }
}

pub(super) fn render(servers: &[Tang]) -> String {
    let entries = servers.iter().map(|it| {
        format!(
            "\n    {{\n      url = {};\n      thp = {};\n    }}",
            string(&it.url),
            string(&it.thp)
        )
    });
    let module = include_str!("module.nix");
    match servers {
        [] => module.to_owned(),
        _ => module.replace(
            "  tang = [ ];",
            &format!("  tang = [{}\n  ];", String::from_iter(entries)),
        ),
    }
}

/// The thumbprint (RFC 7638) of the signing key in Tang's advertisement, as `tang-show-keys` prints it.
fn thumbprint(advertisement: &str) -> Option<String> {
    let signed: Value = serde_json::from_str(advertisement).ok()?;
    let payload = BASE64_URL_SAFE_NO_PAD
        .decode(signed["payload"].as_str()?)
        .ok()?;
    let payload: Value = serde_json::from_slice(&payload).ok()?;
    let signs = |key: &&Value| {
        key["key_ops"]
            .as_array()
            .is_some_and(|it| it.contains(&json!("verify")))
    };
    let key = payload["keys"].as_array()?.iter().find(signs)?;
    let members = json!({"crv": key["crv"], "kty": key["kty"], "x": key["x"], "y": key["y"]});
    Some(BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(members.to_string())))
}
