//! The fields of each generation, with their forms and fixed defaults.
//!
//! They are those of onedr0p/cluster-template's CUE schemas, `plugin.py` and `validate.py`.

use self::Absent::{Default, Optional, Required};
use self::Kind::{Flag, Gateway, Mtu, Number, OneOf, Text, Texts};
use super::forms::{self, Check};
use super::own::Own;
use crate::generation::Generation;

/// A path with dots, in which `nodes[]` stands for each node.
pub(super) type Field = (&'static str, Kind, Absent);

#[derive(Clone, Copy)]
pub(super) enum Kind {
    Text(Check),
    Texts(Check),
    OneOf(&'static [&'static str]),
    /// Digits, from 1 up to this.
    Number(u32),
    Flag,
    Mtu,
    /// An address, or a table with `address` or `load_balancer_class`.
    Gateway,
}

/// The field of a gateway that another load balancer than Cilium's gives its address.
pub(super) const CLASS: &str = "load_balancer_class";

/// The meaning of a field that is left out.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Absent {
    Required,
    /// It stays undefined, or follows from others.
    Optional,
    /// It has this value, given as JSON.
    Default(&'static str),
}

/// The paths of the fields that rules relate to each other. A generation may lack any of them.
pub(super) struct Names {
    pub(super) node_cidr: &'static str,
    pub(super) pod_cidr: &'static str,
    pub(super) svc_cidr: &'static str,
    pub(super) router: &'static str,
    pub(super) api: &'static str,
    /// The addresses of load balancers.
    pub(super) gateways: &'static [&'static str],
    pub(super) bgp: [&'static str; 3],
}

const YAML_NAMES: Names = Names {
    node_cidr: "node_cidr",
    pod_cidr: "cluster_pod_cidr",
    svc_cidr: "cluster_svc_cidr",
    router: "node_default_gateway",
    api: "cluster_api_addr",
    gateways: &[
        "cluster_gateway_addr",
        "cluster_ingress_addr",
        "cluster_dns_gateway_addr",
        "cloudflare_gateway_addr",
        "cloudflare_ingress_addr",
    ],
    bgp: [
        "cilium_bgp_router_addr",
        "cilium_bgp_router_asn",
        "cilium_bgp_node_asn",
    ],
};

const TOML_NAMES: Names = Names {
    node_cidr: "network.node_cidr",
    pod_cidr: "kubernetes.pod_cidr",
    svc_cidr: "kubernetes.svc_cidr",
    router: "network.default_gateway",
    api: "kubernetes.api.addr",
    gateways: &["gateways.internal", "gateways.dns", "gateways.external"],
    bgp: [
        "cilium.bgp.router_addr",
        "cilium.bgp.router_asn",
        "cilium.bgp.node_asn",
    ],
};

pub(super) fn names(generation: Generation) -> &'static Names {
    match generation {
        Generation::Yaml => &YAML_NAMES,
        Generation::EarlyToml | Generation::Toml | Generation::Starter => &TOML_NAMES,
    }
}

/// The fields of this template. Within a generation, its own schema tells which it has.
pub(super) fn of(own: &Own) -> Vec<Field> {
    let (groups, further): (&[&[Field]], &[Further]) = match own.generation {
        Generation::Yaml => (&[YAML, NODE, EARLY_NODE], YAML_INGRESS),
        Generation::EarlyToml => (
            &[NETWORKS, LOAD_BALANCERS, EARLY_TOML, NODE, EARLY_NODE],
            &[],
        ),
        Generation::Toml => (
            &[
                NETWORKS,
                LOAD_BALANCERS,
                REPOSITORY,
                TOML,
                NODE,
                NODE_OPTIONS,
            ],
            LATER_TOML,
        ),
        Generation::Starter => (&[NETWORKS, REPOSITORY, STARTER, NODE, NODE_OPTIONS], &[]),
    };
    let mut fields = groups.concat();
    if own.generation == Generation::Yaml && !own.schema.is_empty() {
        fields.retain(|&(path, _, absent)| {
            absent != Required || path.starts_with("nodes[]") || own.declares(path)
        });
    }
    for &(_, field) in further.iter().filter(|(sign, _)| own.declares(sign)) {
        match fields.iter_mut().find(|known| known.0 == field.0) {
            Some(known) => *known = field,
            None => fields.push(field),
        }
    }
    fields
}

/// A field, or a new form of one, for templates that declare this name.
type Further = (&'static str, Field);

const ADDRESS: Kind = Text(forms::address);
const CIDR: Kind = Text(forms::cidr);
const LINE: Kind = Text(forms::line);
const VLAN: Kind = Number(4094);
const ASN: Kind = Number(u32::MAX);
const VISIBILITY: Kind = OneOf(&["public", "private"]);
const BALANCING: Kind = OneOf(&["dsr", "snat"]);
const EMPTY: Absent = Default(r#""""#);
const DNS_SERVERS: Absent = Default(r#"["1.1.1.1", "1.0.0.1"]"#);
const NTP_SERVERS: Absent = Default(r#"["162.159.200.1", "162.159.200.123"]"#);
const PODS: Absent = Default(r#""10.42.0.0/16""#);
const SERVICES: Absent = Default(r#""10.43.0.0/16""#);
const MAIN: Absent = Default(r#""main""#);

#[rustfmt::skip]
const YAML: &[Field] = &[
    ("node_cidr", CIDR, Required),
    ("node_dns_servers", Texts(forms::address), DNS_SERVERS),
    ("node_ntp_servers", Texts(forms::address), NTP_SERVERS),
    ("node_default_gateway", ADDRESS, Optional),
    ("node_vlan_tag", VLAN, Optional),
    ("cluster_pod_cidr", CIDR, PODS),
    ("cluster_svc_cidr", CIDR, SERVICES),
    ("cluster_api_addr", ADDRESS, Required),
    ("cluster_api_tls_sans", Texts(forms::host), Optional),
    ("cluster_dns_gateway_addr", ADDRESS, Required),
    ("repository_name", LINE, Required),
    ("repository_branch", LINE, MAIN),
    ("repository_visibility", VISIBILITY, Default(r#""public""#)),
    ("cloudflare_domain", Text(forms::host), Required),
    ("cloudflare_token", LINE, Required),
    ("cilium_bgp_router_addr", ADDRESS, Optional),
    ("cilium_bgp_router_asn", ASN, Optional),
    ("cilium_bgp_node_asn", ASN, Optional),
    ("cilium_loadbalancer_mode", BALANCING, Default(r#""dsr""#)),
    ("cluster_gateway_addr", ADDRESS, Required),
    ("cloudflare_gateway_addr", ADDRESS, Required),
];

/// Before the template went from ingress-nginx to the Gateway API.
#[rustfmt::skip]
const YAML_INGRESS: &[Further] = &[
    ("cluster_ingress_addr", ("cluster_ingress_addr", ADDRESS, Required)),
    ("cloudflare_ingress_addr", ("cloudflare_ingress_addr", ADDRESS, Required)),
];

const NETWORKS: &[Field] = &[
    ("network.node_cidr", CIDR, Required),
    ("network.dns_servers", Texts(forms::address), DNS_SERVERS),
    ("network.ntp_servers", Texts(forms::address), NTP_SERVERS),
    ("network.default_gateway", ADDRESS, Optional),
    ("network.vlan_tag", VLAN, Optional),
    ("kubernetes.pod_cidr", CIDR, PODS),
    ("kubernetes.svc_cidr", CIDR, SERVICES),
    ("kubernetes.api.addr", ADDRESS, Required),
    ("kubernetes.api.tls_sans", Texts(forms::domain), Optional),
];

const LOAD_BALANCERS: &[Field] = &[
    ("gateways.internal", ADDRESS, Required),
    ("gateways.dns", ADDRESS, Required),
    ("cilium.loadbalancer_mode", BALANCING, Default(r#""dsr""#)),
    ("cilium.bgp.router_addr", ADDRESS, EMPTY),
    ("cilium.bgp.router_asn", ASN, EMPTY),
    ("cilium.bgp.node_asn", ASN, EMPTY),
];

const EARLY_TOML: &[Field] = &[
    ("gateways.external", ADDRESS, Required),
    ("repository.name", LINE, Required),
    ("repository.branch", LINE, MAIN),
    ("repository.visibility", VISIBILITY, Default(r#""public""#)),
    ("cloudflare.domain", Text(forms::host), Required),
    ("cloudflare.token", LINE, Required),
];

const REPOSITORY: &[Field] = &[
    ("repository.url", Text(forms::repository_url), Required),
    ("repository.branch", LINE, MAIN),
    ("repository.known_hosts", Text(forms::any), EMPTY),
];

#[rustfmt::skip]
const TOML: &[Field] = &[
    ("kubernetes.coredns_addr", ADDRESS, Optional),
    ("gateways.external", ADDRESS, Optional),
    ("repository.webhook_provider", OneOf(&["github", "gitlab", "generic-hmac", "none"]), Optional),
    ("domain.name", Text(forms::domain), Required),
    ("dns.provider", OneOf(&["cloudflare", "none"]), Default(r#""cloudflare""#)),
    ("dns.token", LINE, EMPTY),
    ("ingress.mode", OneOf(&["cloudflare-tunnel", "direct", "none"]), Optional),
    ("talos.schematic_id", Text(forms::schematic), Optional),
    ("spegel.enabled", Flag, Optional),
];

#[rustfmt::skip]
const LATER_TOML: &[Further] = &[
    ("vip", ("kubernetes.api.vip", Flag, Default("true"))),
    ("vip", ("kubernetes.api.tls_sans", Texts(forms::domain_or_address), Optional)),
    ("firewall", ("talos.firewall", Flag, Default("false"))),
    ("admin_cidrs", ("talos.admin_cidrs", Texts(forms::cidr), Default("[]"))),
    ("certs", ("certs.cluster_issuer", Text(forms::issuer), Optional)),
    ("announce", ("cilium.announce", OneOf(&["l2", "bgp", "none"]), Optional)),
    (CLASS, ("gateways.internal", Gateway, Required)),
    (CLASS, ("gateways.dns", Gateway, Required)),
    (CLASS, ("gateways.external", Gateway, Optional)),
];

#[rustfmt::skip]
const STARTER: &[Field] = &[
    ("name", Text(forms::label), Default(r#""kubernetes""#)),
    ("kubernetes.version", Text(forms::version), Default(r#""v1.36.2""#)),
    ("talos.version", Text(forms::version), Default(r#""v1.13.7""#)),
    ("talos.schematic_id", Text(forms::schematic), Optional),
    ("domain.name", Text(forms::domain), Default(r#""home.arpa""#)),
    ("charts.mirror", Text(forms::mirror), Optional),
    ("charts.insecure", Flag, Default("false")),
];

const NODE: &[Field] = &[
    ("nodes[].name", Text(forms::node_name), Required),
    ("nodes[].address", ADDRESS, Required),
    ("nodes[].controller", Flag, Required),
    ("nodes[].disk", Text(forms::disk), Required),
    ("nodes[].mac_addr", Text(forms::mac), Required),
];

const EARLY_NODE: &[Field] = &[
    ("nodes[].schematic_id", Text(forms::schematic), Required),
    ("nodes[].mtu", Mtu, Optional),
    ("nodes[].secureboot", Flag, Optional),
    ("nodes[].encrypt_disk", Flag, Optional),
    ("nodes[].kernel_modules", Texts(forms::line), Optional),
];

const NODE_OPTIONS: &[Field] = &[
    ("nodes[].schematic_id", Text(forms::schematic), Optional),
    ("nodes[].mtu", Mtu, Default("1500")),
    ("nodes[].secureboot", Flag, Default("false")),
    ("nodes[].encrypt_disk", Flag, Default("false")),
    ("nodes[].kernel_modules", Texts(forms::line), Default("[]")),
];
