//! `k0s.yaml`, after `pkg/apis/k0s/v1beta1`.

use std::net::{IpAddr, SocketAddr};

use serde_json::Value;

pub(super) const API_PORT: u16 = 6443;
pub(super) const JOIN_PORT: u16 = 9443;

/// The fields of the objects that the simulation reads. k0s rejects all others.
const FIELDS: [(&str, &str); 5] = [
    ("", "apiVersion kind metadata spec status"),
    (
        "/spec",
        "api controllerManager extensions featureGates images installConfig konnectivity \
         metricsServer network scheduler storage telemetry workerProfiles",
    ),
    (
        "/spec/api",
        "address ca externalAddress extraArgs k0sApiPort onlyBindToAddress port rawArgs sans",
    ),
    ("/spec/storage", "etcd kine type"),
    (
        "/spec/storage/etcd",
        "ca externalCluster extraArgs peerAddress rawArgs",
    ),
];

/// The settings of a controller. Addresses default to that of the default route.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Config {
    pub(super) address: Option<IpAddr>,
    pub(super) peer_address: Option<IpAddr>,
    pub(super) external_address: Option<String>,
    pub(super) sans: Vec<String>,
    /// The name of the etcd member, which defaults to the host name.
    pub(super) member: Option<String>,
    /// Whether workers use all controllers, and not only the one in their token.
    pub(super) node_local_balancing: bool,
    /// The names in `api.extraArgs`.
    pub(super) api_flags: Vec<String>,
    /// `maxPods` of the first worker profile.
    pub(super) max_pods: Option<u64>,
}

impl Config {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let file: Value = serde_saphyr::from_str(text).map_err(|error| error.to_string())?;
        for (pointer, known) in FIELDS {
            let object = file.pointer(pointer).and_then(Value::as_object);
            let mut fields = object.into_iter().flat_map(serde_json::Map::keys);
            if let Some(field) = fields.find(|field| !known.split(' ').any(|it| it == *field)) {
                return Err(format!("unknown field {field:?}"));
            }
        }
        let (spec, api) = (&file["spec"], &file["spec"]["api"]);
        let etcd = &spec["storage"]["etcd"];
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let sans = api["sans"].as_array().into_iter().flatten();
        let config = Self {
            address: address(&api["address"])?,
            peer_address: address(&etcd["peerAddress"])?,
            external_address: text(&api["externalAddress"]),
            sans: sans.filter_map(text).collect(),
            member: text(&etcd["extraArgs"]["name"]),
            node_local_balancing: spec["network"]["nodeLocalLoadBalancing"]["enabled"] == true,
            api_flags: api["extraArgs"]
                .as_object()
                .into_iter()
                .flat_map(|it| it.keys().cloned())
                .collect(),
            max_pods: spec["workerProfiles"][0]["values"]["maxPods"].as_u64(),
        };
        if let Some(name) = config.sans.iter().find(|name| !is_host(name)) {
            return Err(format!("{name:?}: invalid IP address / DNS name"));
        }
        if config.node_local_balancing && config.external_address.is_some() {
            return Err(
                "node-local load balancing cannot be used in conjunction with an external \
                 Kubernetes API server address"
                    .to_owned(),
            );
        }
        Ok(config)
    }

    /// The URL in a token. An external address with a port is used as it is, even for the join API
    /// (`getExternalURIForPort`).
    pub(super) fn url(&self, own: IpAddr, port: u16) -> String {
        let external = self.external_address.as_deref();
        let address = match external.map(|host| (host, host.parse::<IpAddr>())) {
            None => own,
            Some((_, Ok(address))) => address,
            Some((host, _)) if host.contains(':') => return format!("https://{host}"),
            Some((host, _)) => return format!("https://{host}:{port}"),
        };
        format!("https://{}", SocketAddr::new(address, port))
    }
}

fn address(value: &Value) -> Result<Option<IpAddr>, String> {
    let parse = |text: &str| {
        text.parse()
            .map_err(|_| format!("{text:?}: invalid IP address"))
    };
    value.as_str().map(parse).transpose()
}

fn is_host(name: &str) -> bool {
    let is_in_name = |it: char| it.is_ascii_alphanumeric() || "-._".contains(it);
    name.parse::<IpAddr>().is_ok() || name.chars().all(is_in_name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_configuration_is_refused() {
        let both = "api: {externalAddress: a}, network: {nodeLocalLoadBalancing: {enabled: true}}";
        for (spec, error) in [
            ("api: {san: [a]}", "unknown field \"san\""),
            ("etcd: {}", "unknown field \"etcd\""),
            ("api: {address: cp-01}", "invalid IP address"),
            ("api: {sans: ['fe80::1%eth0']}", "DNS name"),
            (both, "cannot be used in conjunction"),
        ] {
            let refusal = Config::parse(&format!("spec: {{{spec}}}")).unwrap_err();
            assert!(refusal.contains(error), "{spec}: {refusal}");
        }
    }

    #[test]
    fn an_external_address_with_a_port_hides_the_join_api() {
        for (external, url) in [
            (None, "https://10.0.0.11:9443"),
            (Some("fd00::1"), "https://[fd00::1]:9443"),
            (Some("api.example"), "https://api.example:9443"),
            (Some("api.example:6443"), "https://api.example:6443"),
        ] {
            let config = Config {
                external_address: external.map(str::to_owned),
                ..Config::default()
            };
            assert_eq!(config.url([10, 0, 0, 11].into(), JOIN_PORT), url);
        }
    }
}
