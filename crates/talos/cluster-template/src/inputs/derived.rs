//! Values that follow from others, as the template's plugin and validator compute them.

use std::net::Ipv4Addr;

use ipnet::Ipv4Net;
use serde_json::{Value as Json, json};

use super::fields::{CLASS, Names};
use super::own::Own;
use super::values::Values;
use crate::generation::Generation;

/// The address with this number in a network; none past its end.
pub(crate) fn nth_host(network: Ipv4Net, number: u32) -> Option<String> {
    let address = Ipv4Addr::from(u32::from(network.network()).checked_add(number)?);
    network.contains(&address).then(|| address.to_string())
}

pub(super) fn add(values: &mut Values, own: &Own, names: &Names) {
    let generation = own.generation;
    host_of(values, names.node_cidr, 1, names.router);
    let has_peers = values.of_nodes("name").len() > 1;
    if generation != Generation::Starter {
        let has_bgp = names.bgp.iter().all(|path| values.text(path).is_some());
        values.set_default("cilium_bgp_enabled", has_bgp.into());
        let has_spegel = values.get("spegel.enabled").cloned();
        values.set_default("spegel_enabled", has_spegel.unwrap_or(has_peers.into()));
    }
    if matches!(generation, Generation::Toml | Generation::Starter) {
        schematics(values);
        let mut names = vec![Json::from("127.0.0.1"), values.text(names.api).into()];
        let more = values
            .get("kubernetes.api.tls_sans")
            .and_then(Json::as_array);
        for name in more.into_iter().flatten() {
            if !names.contains(name) {
                names.push(name.clone());
            }
        }
        values.set("cert_sans", names.into());
    }
    if generation == Generation::Toml {
        host_of(values, names.svc_cidr, 10, "kubernetes.coredns_addr");
        values.set_default("spegel.enabled", has_peers.into());
        exposure(values, own);
    }
}

/// The ways in and the issuer of certificates, which follow from the DNS provider.
fn exposure(values: &mut Values, own: &Own) {
    let has_cloudflare = values.text("dns.provider") == Some("cloudflare");
    let mode = if has_cloudflare {
        "cloudflare-tunnel"
    } else {
        "none"
    };
    values.set_default("ingress.mode", mode.into());
    let has_ingress = values.text("ingress.mode") != Some("none");
    let issuer = values.text("certs.cluster_issuer").map(str::to_owned);
    let has_acme = has_cloudflare && issuer.is_none();
    let builtin = if has_acme {
        "letsencrypt-production"
    } else {
        "internal-ca"
    };
    let is_reachable = has_ingress && (has_cloudflare || issuer.is_some());
    let has_webhook = is_reachable || !own.defers("webhook_provider");
    let webhook = if has_webhook { "github" } else { "none" };
    values.set_default("repository.webhook_provider", webhook.into());
    values.set(
        "cluster_issuer",
        issuer.as_deref().unwrap_or(builtin).into(),
    );
    values.set("builtin_issuer", builtin.into());
    values.set("builtin_acme_issuer", has_acme.into());
    values.set(
        "external_dns_enabled",
        (has_cloudflare && has_ingress).into(),
    );
    if own.declares("announce") {
        let way = if values.is_true("cilium_bgp_enabled") {
            "bgp"
        } else {
            "l2"
        };
        values.set_default("cilium.announce", way.into());
    }
}

/// Gives the values the form that templates expect, once no rule needs them as they were written.
pub(super) fn finish(values: &mut Values, own: &Own, names: &Names) {
    let path = "repository.known_hosts";
    if let Some(added) = values.get(path).and_then(Json::as_str) {
        values.set(path, format!("{}\n{added}", own.host_keys()).trim().into());
    }
    if own.generation != Generation::Toml {
        return;
    }
    let roles = values.of_nodes("controller");
    let controllers = roles.iter().filter(|path| values.is_true(path)).count();
    values.set("controller_count", controllers.into());
    if own.computes("uses_deploy_key") {
        let is_ssh = values
            .text("repository.url")
            .is_some_and(|url| url.starts_with("ssh://"));
        values.set("repository.uses_deploy_key", is_ssh.into());
    }
    if own.computes("coredns_addr_overridden") {
        let usual = values
            .parsed(names.svc_cidr)
            .and_then(|services| nth_host(services, 10));
        let is_other = values.text("kubernetes.coredns_addr") != usual.as_deref();
        values.set("kubernetes.coredns_addr_overridden", is_other.into());
    }
    if own.declares(CLASS) {
        gateways(values, names);
    }
}

fn gateways(values: &mut Values, names: &Names) {
    let (mut addresses, mut is_on_nodes) = (Vec::new(), false);
    for &path in names.gateways {
        let Some(gateway) = values.get(path) else {
            continue;
        };
        let table = json!({"address": gateway.as_str(), CLASS: gateway[CLASS]});
        if path != "gateways.external" || values.text("ingress.mode") != Some("none") {
            addresses.extend(values.text(path).map(Json::from));
            is_on_nodes |= table[CLASS] == "io.cilium/node";
        }
        values.set(path, table);
    }
    let is_needed = !addresses.is_empty() || values.text("cilium.announce") != Some("none");
    values.set("gateway_addresses", addresses.into());
    values.set("cilium_node_ipam_enabled", is_on_nodes.into());
    values.set("cilium_networks_needed", is_needed.into());
}

fn host_of(values: &mut Values, cidr: &str, number: u32, field: &str) {
    let Some(network) = values.parsed(cidr).filter(|_| values.is_unset(field)) else {
        return;
    };
    match nth_host(network, number) {
        Some(address) => values.set(field, address.into()),
        None => values.report(
            cidr,
            format!("{network} is too small for {field}; choose a larger network"),
        ),
    }
}

fn schematics(values: &mut Values) {
    let shared = "talos.schematic_id";
    for path in values.of_nodes("schematic_id") {
        match values.get(shared).cloned() {
            Some(id) => values.set_default(&path, id),
            None if values.is_unset(&path) && values.is_unset(shared) => {
                values.report(
                    &path,
                    format!("the field is missing; add it, or set {shared} for all nodes"),
                );
            }
            None => {}
        }
    }
}
