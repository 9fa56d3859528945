//! The configuration of a control plane, merged from its flags and files as its distribution does.

use std::collections::BTreeMap;

use serde_json::Value;

use super::table::{Setting, Source};
use super::unit::Unit;
use super::{Files, with_drop_ins};
use crate::Distribution::{self, K0s, K3s, Kubeadm, Rke2};

/// The `ClusterConfiguration` of the generated flake.
const KUBEADM: &str = "/etc/kubeadm/cluster.json";

/// The flags of k3s and RKE2 that a variable can set, and the ends of the variables' names.
const VARIABLES: [(&str, &str); 4] = [
    ("cluster-init", "CLUSTER_INIT"),
    ("data-dir", "DATA_DIR"),
    ("datastore-endpoint", "DATASTORE_ENDPOINT"),
    ("server", "URL"),
];

pub(super) struct Configuration {
    pub(super) distribution: Distribution,
    flags: BTreeMap<String, Vec<String>>,
    /// The `spec` of k0s, or the `ClusterConfiguration` of kubeadm.
    document: Value,
    has_etcd_data: bool,
}

impl Configuration {
    pub(super) fn of(files: &Files) -> Option<Self> {
        let with_unit = |it: Distribution| Some((it, Unit::read(files, it.units()[0])?));
        let found = [K3s, Rke2, K0s].into_iter().find_map(with_unit);
        let (distribution, unit) = found.unwrap_or((Kubeadm, Unit::default()));
        let mut own = Self {
            distribution,
            flags: BTreeMap::new(),
            document: Value::Null,
            has_etcd_data: files.contains_key(&format!("{}/name", K3s.etcd_data_directory())),
        };
        let named = unit
            .flags
            .iter()
            .find(|it| it.0 == "config")
            .map(|it| &it.1);
        match distribution {
            Kubeadm => own.document = parse(files.get(KUBEADM)?)?,
            K0s => {
                let text = files.get(named.map_or("/etc/k0s/k0s.yaml", |it| it));
                own.document = parse(text.map_or("", |it| it))?["spec"].clone();
            }
            K3s | Rke2 => {
                let variable = |name| {
                    unit.environment
                        .get(&format!("{distribution}_{name}").to_uppercase())
                };
                let set = VARIABLES
                    .map(|(flag, name)| Some((flag.to_owned(), vec![variable(name)?.clone()])));
                own.flags.extend(set.into_iter().flatten());
                let default = format!("/etc/rancher/{distribution}/config.yaml");
                let path = variable("CONFIG_FILE").or(named).unwrap_or(&default);
                for text in with_drop_ins(files, path, &[".yaml", ".yml"]) {
                    own.merge(&parse(text)?);
                }
            }
        }
        for (name, value) in unit.flags {
            own.flags.entry(name).or_default().push(value);
        }
        Some(own)
    }

    /// A key replaces that of an earlier file, unless it ends with `+` (`pkg/configfilearg` of k3s).
    fn merge(&mut self, file: &Value) {
        for (key, value) in file.as_object().into_iter().flatten() {
            let values = self
                .flags
                .entry(key.trim_end_matches('+').to_owned())
                .or_default();
            if !key.ends_with('+') {
                values.clear();
            }
            values.extend(
                value
                    .as_array()
                    .map_or(std::slice::from_ref(value), |it| it)
                    .iter()
                    .map(text),
            );
        }
    }

    /// The value of a setting, which is the same however it is written.
    pub(super) fn value(&self, setting: &Setting) -> String {
        let name = setting.name;
        let value = match setting.source {
            Source::Flag => self.last(name).trim_end_matches('/').to_owned(),
            Source::Switch => self.is_on(name).to_string(),
            Source::List => self.all(name).join(","),
            Source::Field => text(name.split('.').fold(&self.document, |it, key| &it[key])),
            Source::ApiServer => self.of_api_server(name).join(","),
            Source::ApiServerFile => self
                .of_api_server(name)
                .first()
                .map_or("", |_| "set")
                .to_owned(),
            Source::Datastore => self.datastore().to_owned(),
            Source::Addons => {
                let mut spec = self.document.as_object().cloned().unwrap_or_default();
                spec.retain(|key, _| key != "api" && key != "storage");
                Value::Object(spec).to_string()
            }
        };
        if value.is_empty() {
            setting.default.to_owned()
        } else {
            value
        }
    }

    fn all(&self, flag: &str) -> &[String] {
        self.flags.get(flag).map_or(&[], |it| it)
    }

    fn last(&self, flag: &str) -> &str {
        self.all(flag).last().map_or("", |it| it)
    }

    fn is_on(&self, flag: &str) -> bool {
        !matches!(
            &*self.last(flag).to_lowercase(),
            "" | "0" | "f" | "false" | "no" | "off"
        )
    }

    /// Only the kind, because an endpoint may contain a password.
    fn datastore(&self) -> &'static str {
        let has_etcd =
            self.has_etcd_data || self.is_on("cluster-init") || !self.last("server").is_empty();
        match self
            .last("datastore-endpoint")
            .split(':')
            .next()
            .unwrap_or_default()
        {
            "" if has_etcd || self.distribution == Rke2 => "etcd",
            "" | "sqlite" => "SQLite",
            "http" | "https" => "an external etcd",
            _ => "an external database",
        }
    }

    fn of_api_server(&self, flag: &str) -> Vec<String> {
        let api = &self.document[if self.distribution == K0s {
            "api"
        } else {
            "apiServer"
        }];
        let items = |key: &str| api[key].as_array().into_iter().flatten();
        let words = self
            .all("kube-apiserver-arg")
            .iter()
            .cloned()
            .chain(items("rawArgs").map(text));
        let value = |it: String| {
            Some(
                it.trim_start_matches('-')
                    .strip_prefix(flag)?
                    .strip_prefix('=')?
                    .to_owned(),
            )
        };
        let listed = items("extraArgs")
            .filter(|it| it["name"] == flag)
            .map(|it| &it["value"]);
        words
            .filter_map(value)
            .chain(listed.chain(api["extraArgs"].get(flag)).map(text))
            .collect()
    }
}

fn parse(text: &str) -> Option<Value> {
    let options =
        serde_saphyr::options! { duplicate_keys: serde_saphyr::DuplicateKeyPolicy::LastWins };
    serde_saphyr::from_str_with_options(text, options).ok()
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}
