//! The one form of a configuration: single values and whole lists by path, in one spelling,
//! with nothing in the place of a default.

use std::collections::BTreeMap;
use std::net::IpAddr;

use nico_yaml as yaml;
use nico_yaml::{Node, Value};

use super::links::{self, Alias};
use super::translate::translate;
use super::tree::{self, PRESENCE};
use crate::configuration::Configuration;
use crate::generate::DISCOVERY_SERVICE;
use crate::path::{Path, is_among};
use crate::schema::{self, Shape};
use crate::selector;
use crate::version::Version;

/// Fields that are the same when they are missing as when they have this value.
const DEFAULTS: &[(&str, &[&str])] = &[
    (
        "true",
        &[
            "KubeControllerManagerConfig.enabled",
            "KubeCoreDNSConfig.enabled",
            "KubeProxyConfig.enabled",
            "KubeSchedulerConfig.enabled",
            "TimeSyncConfig.enabled",
            "*.up",
        ],
    ),
    (
        "false",
        &[
            "cluster.externalCloudProvider.enabled",
            "KubeSpanConfig.enabled",
            "ResolverConfig.hostDNS.enabled",
        ],
    ),
    ("6443", &["KubeAPIServerConfig.apiPort"]),
    ("7445", &["KubePrismConfig.port"]),
    ("1420", &["KubeSpanConfig.mtu"]),
    ("vxlan", &["KubeFlannelCNIConfig.backendType"]),
    ("4789", &["KubeFlannelCNIConfig.backendPort"]),
    ("cluster.local", &["KubeNetworkConfig.dnsDomain"]),
    ("[10.244.0.0/16]", &["KubeNetworkConfig.podSubnets"]),
    ("[10.96.0.0/12]", &["KubeNetworkConfig.serviceSubnets"]),
    (DISCOVERY_SERVICE, &["DiscoveryServiceConfig.endpoint"]),
    ("main", &["*.routes.table"]),
];

const FALSE_BY_DEFAULT: &str = "advertiseKubernetesNetworks allowDownPeerBypass debug \
    defaultRuntimeSeccompProfileEnabled disableDefault disableManifestsDirectory diskQuotaSupport \
    forwardKubeDNSToHost ignore ignoreHostname insecureSkipVerify kubeNetworkPoliciesEnabled \
    legacyBIOSSupport localEnabled lockToState overridePath projectQuotaSupport readOnly readonly \
    registerWithFQDN resolveMemberNames selinuxCategories skipFallback skipNodeRegistration \
    startupProbes wipe workloadIsolation";

/// Numbers of documents for which 0 is no setting. In the `v1alpha1` document that holds for all.
const ZERO_BY_DEFAULT: &str = "apiPort blockSize firewallMark keySize listenPort metric mtu port routeMetric routePriority slot";

/// Fields that say something by being there, even empty.
const MEANT_WHEN_EMPTY: &str = "nodeID tpm pcrs";

pub(super) struct Form {
    pub(super) leaves: BTreeMap<Path, Leaf>,
    /// The names that selectors of links have got, and those of documents.
    pub(super) aliases: Vec<Alias>,
}

pub(super) struct Leaf {
    /// The value for people.
    pub(super) written: Node,
    /// The value that is compared; none if it is as good as missing.
    pub(super) value: Option<Node>,
}

impl Form {
    /// `known` are the aliases of the configuration that it is to be compared with.
    pub(super) fn of(configuration: &Configuration, talos: Version, known: &[Alias]) -> Self {
        let mut tree = tree::of(configuration);
        let mut aliases = links::translate(&mut tree, known);
        aliases.extend(links::written_aliases(configuration));
        translate(&mut tree, talos);
        let mut form = Self {
            leaves: BTreeMap::new(),
            aliases,
        };
        form.collect(&tree, Path::default(), Shape::Fields, talos);
        form
    }

    pub(super) fn value(&self, path: &Path) -> Option<&Node> {
        self.leaves.get(path)?.value.as_ref()
    }

    fn collect(&mut self, node: &Node, path: Path, outer: Shape, talos: Version) {
        if node.fields().is_empty() || is_among(path.last(), MEANT_WHEN_EMPTY) {
            // From 1.14 on, an empty list clears the domains that DHCP offers.
            let clears = talos.is_from(14)
                && node.is_list()
                && path.is(&["ResolverConfig.searchDomains.domains"]);
            let value = canonical(node, &path, outer).or_else(|| clears.then(|| node.clone()));
            self.leaves.insert(
                path,
                Leaf {
                    written: node.clone(),
                    value,
                },
            );
            return;
        }
        let shape = schema::shape(outer, &path);
        for (key, value) in node.fields() {
            self.collect(value, path.child(key), shape, talos);
        }
    }
}

/// A value in one spelling, without the parts that are as good as missing.
pub(super) fn canonical(node: &Node, path: &Path, outer: Shape) -> Option<Node> {
    let shape = schema::shape(outer, path);
    if outer == Shape::Texts {
        let single = match node.items() {
            [single] => single,
            _ => node,
        };
        return (!node.is_null()).then(|| single.clone());
    }
    if shape == Shape::Free {
        let mut sorted = node.clone();
        sorted.sort();
        return (outer == Shape::Free || !node.is_empty()).then_some(sorted);
    }
    let mut result: Node = match &node.value {
        Value::Null => return None,
        Value::List(items) => Value::List(
            items
                .iter()
                .map(|item| canonical_item(item, path, outer))
                .collect(),
        ),
        Value::Map(fields) => {
            let fields = fields.iter().filter_map(|(key, value)| {
                Some((key.clone(), canonical(value, &path.child(key), shape)?))
            });
            Value::Map(fields.collect())
        }
        Value::Text(text) | Value::Plain(text) => Value::Text(respelled(text, path)),
        value => value.clone(),
    }
    .into();
    result.sort();
    (!is_default(&result, path)).then_some(result)
}

fn canonical_item(item: &Node, path: &Path, outer: Shape) -> Node {
    let mut item = canonical(item, path, outer).unwrap_or_else(|| item.with(Value::Null));
    // A route with a gateway and no destination is the default route.
    if path.last() == "routes"
        && item.at("gateway").is_some()
        && matches!(item.text_at("destination"), Some("0.0.0.0/0" | "::/0"))
    {
        item.remove("destination");
    }
    // Where the old field has a list of texts, its document has a list of maps.
    match item.fields() {
        [(key, value)] if is_among(key, "address url") => value.clone(),
        _ => item,
    }
}

fn is_default(node: &Node, path: &Path) -> bool {
    let key = path.last();
    match &node.value {
        _ if node.is_empty() => !is_among(key, MEANT_WHEN_EMPTY),
        Value::Bool(false) if key == PRESENCE || is_among(key, FALSE_BY_DEFAULT) => true,
        Value::Number(zero) if zero == "0" => {
            is_among(path.kind(), "machine cluster") || is_among(key, ZERO_BY_DEFAULT)
        }
        Value::Text(zero) if zero == "0ns" => true,
        _ => {
            let text = yaml::write_flow(node);
            DEFAULTS
                .iter()
                .any(|(default, paths)| *default == text && path.is(paths))
        }
    }
}

/// A text as Talos would write it back, or in a spelling that equal values share.
fn respelled(text: &str, path: &Path) -> String {
    let (address, length) = text.split_at(text.find('/').unwrap_or(text.len()));
    if let Ok(address) = address.parse::<IpAddr>() {
        let is_host = length.is_empty() && path.is_within(&["*.addresses"]);
        let whole = if address.is_ipv4() { "/32" } else { "/128" };
        return format!("{address}{}", if is_host { whole } else { length });
    }
    match path.last() {
        "match" if path.kind() == "LinkAliasConfig" => selector::respelled(text),
        "match" => text.trim().to_owned(),
        "protocol" | "provider" | "bondMode" | "lacpRate" | "xmitHashPolicy" => {
            text.to_ascii_lowercase()
        }
        _ if schema::is_duration(path) => {
            nanoseconds(text).map_or_else(|| text.to_owned(), |count| format!("{count}ns"))
        }
        _ if text.starts_with("-----BEGIN ") && !is_among(path.last(), "content manifest") => {
            text.trim_end().to_owned()
        }
        _ => text.to_owned(),
    }
}

/// The length of one of Go's durations, such as `1m30s`. A number without a unit is none.
fn nanoseconds(text: &str) -> Option<u128> {
    let duration: kube_core::Duration = text.parse().ok()?;
    (text.ends_with(char::is_alphabetic) && !duration.is_negative())
        .then(|| std::time::Duration::from(duration).as_nanos())
}
