//! The configuration of a control plane, merged from its flags and files as its distribution does.

use std::collections::BTreeMap;

use serde_json::Value;

use super::table::{Setting, Source};
use super::unit::{Unit, long_name};
use super::values::{dns_address, location, normal};
use super::{Files, with_drop_ins};
use crate::Distribution::{self, K0s, K3s, Kubeadm, Rke2};

/// The `ClusterConfiguration` of the generated flake.
const KUBEADM: &str = "/etc/kubeadm/cluster.json";

/// The flags of k3s and RKE2 that a variable can set, and the ends of the variables' names. A flag or a file replaces them.
const VARIABLES: [(&str, &str); 14] = [
    ("cloud-provider-name", "CLOUD_PROVIDER_NAME"),
    ("cluster-init", "CLUSTER_INIT"),
    ("cluster-reset", "CLUSTER_RESET"),
    ("cni", "CNI"),
    ("data-dir", "DATA_DIR"),
    ("datastore-endpoint", "DATASTORE_ENDPOINT"),
    ("enable-servicelb", "ENABLE_SERVICELB"),
    ("ingress-controller", "INGRESS_CONTROLLER"),
    ("profile", "CIS_PROFILE"),
    ("server", "URL"),
    ("supervisor-port", "SUPERVISOR_PORT"),
    ("system-default-registry", "SYSTEM_DEFAULT_REGISTRY"),
    ("vpn-auth", "VPN_AUTH"),
    ("vpn-auth-file", "VPN_AUTH_FILE"),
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
        let with_unit = |it: Distribution| {
            Some((
                it,
                Unit::read(files, it.units()[0]).filter(|unit| !unit.is_agent)?,
            ))
        };
        let found = [K3s, Rke2, K0s].into_iter().find_map(with_unit);
        let (distribution, unit) = found.unwrap_or((Kubeadm, Unit::default()));
        let mut own = Self {
            distribution,
            flags: BTreeMap::new(),
            document: Value::Null,
            has_etcd_data: files.contains_key(&format!("{}/name", K3s.etcd_data_directory())),
        };
        let path = config_path(distribution, &unit);
        match distribution {
            Kubeadm => own.document = parse(files.get(&path)?)?,
            K0s => {
                own.document = field(&parse(files.get(&path).map_or("", |it| it))?, "spec").clone();
            }
            K3s | Rke2 => {
                for text in with_drop_ins(files, &path, &[".yaml", ".yml"]) {
                    own.merge(&parse(text)?);
                }
            }
        }
        for (name, value) in &unit.flags {
            own.flags
                .entry(name.clone())
                .or_default()
                .push(value.clone());
        }
        for (flag, name) in VARIABLES {
            // RKE2 also accepts the name that this variable had by mistake.
            let former = (unit.environment.get("RKE_INGRESS_CONTROLLER"))
                .filter(|_| flag == "ingress-controller");
            if let Some(value) = variable(distribution, &unit, name).or(former) {
                own.flags
                    .entry(flag.to_owned())
                    .or_insert_with(|| vec![value.clone()]);
            }
        }
        Some(own)
    }

    /// A key replaces that of an earlier file, unless it ends with `+` (`pkg/configfilearg` of k3s).
    fn merge(&mut self, file: &Value) {
        for (key, value) in file.as_object().into_iter().flatten() {
            let values = self
                .flags
                .entry(long_name(key.trim_end_matches('+')).to_owned())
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
            Source::Switch | Source::Enabled => self.is_on(name).to_string(),
            Source::List | Source::Disabled => self.list(name).join(","),
            Source::Network => self.network(name).join(","),
            Source::FlannelBackend => self.flannel_backend().to_owned(),
            Source::Field => match self.field(name) {
                // The earlier name of this mode of Calico.
                mode if mode == "ipip" => "bird".to_owned(),
                value => normal(&text(value)),
            },
            Source::Charts => self.charts().join(","),
            Source::Endpoints => self.endpoints(name).join(","),
            Source::Etcd => passed_on(
                self.all("etcd-arg").iter().cloned(),
                self.field("storage.etcd"),
                name.trim_start_matches("etcd's "),
            )
            .join(","),
            Source::ApiServer => self.of_api_server(name).join(","),
            Source::ApiServerFile => self
                .of_api_server(name)
                .first()
                .map_or("", |_| "set")
                .to_owned(),
            Source::Datastore => self.datastore().to_owned(),
            Source::Addons => {
                let mut spec = self.document.as_object().cloned().unwrap_or_default();
                spec.retain(|key, _| !["api", "storage"].contains(&&*key.to_lowercase()));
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

    /// The items of a flag that may be repeated, and may have commas.
    fn list(&self, flag: &str) -> Vec<String> {
        let items = self.all(flag).iter().flat_map(|it| it.split(','));
        items.map(normal).filter(|it| !it.is_empty()).collect()
    }

    /// k3s derives the default networks from the family of the node's first address, and the DNS addresses from those of Services.
    fn network(&self, flag: &str) -> Vec<String> {
        let given = self.list(flag);
        let is_ipv6 = self
            .list("node-ip")
            .first()
            .is_some_and(|it| it.contains(':'));
        match (flag, is_ipv6) {
            _ if !given.is_empty() => given,
            ("cluster-cidr", false) => vec!["10.42.0.0/16".to_owned()],
            ("cluster-cidr", true) => vec!["fd00:42::/56".to_owned()],
            ("service-cidr", false) => vec!["10.43.0.0/16".to_owned()],
            ("service-cidr", true) => vec!["fd00:43::/112".to_owned()],
            _ => (self.network("service-cidr").iter())
                .filter_map(|it| dns_address(it))
                .collect(),
        }
    }

    fn flannel_backend(&self) -> &str {
        let is_set = |flag| !self.last(flag).is_empty();
        match self.last("flannel-backend") {
            "none" => "none",
            _ if is_set("flannel-conf") => "that of flannel-conf",
            _ if is_set("vpn-auth") || is_set("vpn-auth-file") => "that of vpn-auth",
            backend => backend,
        }
    }

    fn field(&self, path: &str) -> &Value {
        field(&self.document, path)
    }

    /// The releases that k0s installs.
    fn charts(&self) -> Vec<String> {
        let charts = self.field("extensions.helm.charts").as_array();
        (charts
            .into_iter()
            .flatten()
            .map(|it| text(field(it, "name"))))
        .collect()
    }

    fn endpoints(&self, name: &str) -> Vec<String> {
        let value = match self.field(name) {
            Value::Array(items) => Vec::from_iter(items.iter().map(text)).join(","),
            Value::Null => self.last(name).to_owned(),
            other => text(other),
        };
        // Only etcd has several endpoints. Elsewhere, a comma may be part of a password.
        match value.starts_with("http") && !value.contains('@') {
            true => value.split(',').map(location).collect(),
            false => Vec::from_iter((!value.is_empty()).then(|| location(&value))),
        }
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
        let api = self.field(match self.distribution {
            K0s => "api",
            _ => "apiServer",
        });
        passed_on(self.all("kube-apiserver-arg").iter().cloned(), api, flag)
    }
}

/// The values of a flag for a component: in the `arguments` of k3s or RKE2, or in its `section` of k0s or kubeadm.
fn passed_on(arguments: impl Iterator<Item = String>, section: &Value, flag: &str) -> Vec<String> {
    let items = |key| field(section, key).as_array().into_iter().flatten();
    let value = |argument: String| {
        let (name, value) = argument.split_once('=').unwrap_or((&argument, "true"));
        // With `+` or `-` after the name, k3s adds the value to its own.
        let rest = name.trim_start_matches('-').strip_prefix(flag)?;
        ["", "+", "-"]
            .contains(&rest)
            .then(|| format!("{rest}{value}"))
    };
    let listed = items("extraArgs").filter(|it| it["name"] == flag);
    let listed = listed
        .map(|it| &it["value"])
        .chain(field(section, "extraArgs").get(flag));
    let arguments = arguments.chain(items("rawArgs").map(text));
    arguments
        .filter_map(value)
        .chain(listed.map(text))
        .collect()
}

/// Go matches the keys of a structure in any case.
fn field<'a>(document: &'a Value, path: &str) -> &'a Value {
    path.split('.').fold(document, |parent, name| {
        let mut keys = parent.as_object().into_iter().flatten();
        (keys.find(|(key, _)| key.eq_ignore_ascii_case(name))).map_or(&Value::Null, |it| it.1)
    })
}

fn variable<'a>(distribution: Distribution, unit: &'a Unit, name: &str) -> Option<&'a String> {
    unit.environment
        .get(&format!("{distribution}_{name}").to_uppercase())
}

/// The main configuration file of a service.
pub(super) fn config_path(distribution: Distribution, unit: &Unit) -> String {
    let flag = unit
        .flags
        .iter()
        .find(|it| it.0 == "config")
        .map(|it| &it.1);
    match distribution {
        Kubeadm => KUBEADM.to_owned(),
        K0s => flag.map_or("/etc/k0s/k0s.yaml", |it| it).to_owned(),
        K3s | Rke2 => (variable(distribution, unit, "CONFIG_FILE")
            .or(flag)
            .cloned())
        .unwrap_or_else(|| format!("/etc/rancher/{distribution}/config.yaml")),
    }
}

pub(super) fn parse(text: &str) -> Option<Value> {
    let options =
        serde_saphyr::options! { duplicate_keys: serde_saphyr::DuplicateKeyPolicy::LastWins };
    serde_saphyr::from_str_with_options(text, options).ok()
}

pub(super) fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}
