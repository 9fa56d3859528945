//! Rules between fields. They judge only values that have the right form.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use ipnet::Ipv4Net;
use nico_talos_config::{Series, Version, compatibility};
use serde_json::json;

use super::derived::nth_host;
use super::fields::Names;
use super::own::Own;
use super::values::Values;
use crate::generation::Generation;

/// The hosts whose SSH keys come with the template.
const KNOWN_HOSTS: [&str; 3] = ["github.com", "gitlab.com", "codeberg.org"];

/// From 1.14 on, Talos has other documents for what the starter's patches set.
const NEWEST_FOR_STARTER: Series = Series::new(1, 13);

pub(super) fn check(values: &mut Values, own: &Own, names: &Names) {
    networks(values, names);
    addresses(values, names);
    nodes(values);
    bgp(values, names);
    repository(values, own);
    match own.generation {
        Generation::Toml => {
            ingress(values, own);
            firewall(values);
        }
        Generation::Starter => starter(values),
        Generation::Yaml | Generation::EarlyToml => {}
    }
}

fn networks(values: &mut Values, names: &Names) {
    let (nodes, pods, services) = (names.node_cidr, names.pod_cidr, names.svc_cidr);
    for mut pair in [[pods, nodes], [services, nodes], [services, pods]] {
        // The mistake is shown at a field that was written, not at a default.
        pair.sort_by_key(|path| !values.places.contains_key(*path));
        if let [Some(one), Some(other)] = pair.map(|path| values.parsed::<Ipv4Net>(path))
            && (one.contains(&other) || other.contains(&one))
        {
            values.report(
                pair[0],
                format!("{one} overlaps {} ({other}); change one of them", pair[1]),
            );
        }
    }
}

fn addresses(values: &mut Values, names: &Names) {
    let mut paths = vec![names.router.to_owned()];
    if values.get("kubernetes.api.vip") == Some(&false.into()) {
        sole_control_plane(values, names.api);
    } else {
        paths.push(names.api.to_owned());
    }
    paths.extend(names.gateways.iter().map(ToString::to_string));
    paths.extend(values.of_nodes("address"));
    unique(values, &paths);
    let is_routed = !names.bgp.iter().all(|path| values.is_unset(path))
        || values.text("cilium.announce") == Some("none");
    for path in &paths {
        match names.gateways.contains(&path.as_str()) {
            true if is_routed => outside(values, path, [names.pod_cidr, names.svc_cidr]),
            true => inside(values, path, names.node_cidr, ", or set up BGP"),
            false => inside(values, path, names.node_cidr, ""),
        }
    }
    let coredns = "kubernetes.coredns_addr";
    inside(values, coredns, names.svc_cidr, "");
    let api = values
        .parsed(names.svc_cidr)
        .and_then(|services| nth_host(services, 1));
    if let Some(api) = api.filter(|api| values.text(coredns) == Some(api)) {
        values.report(
            coredns,
            format!("{api} is the address of the Kubernetes API Service; choose another"),
        );
    }
}

/// Without a shared address, the API has that of the one control plane.
fn sole_control_plane(values: &mut Values, api: &str) {
    let nodes = values
        .of_nodes("controller")
        .into_iter()
        .zip(values.of_nodes("address"));
    let addresses = nodes.filter(|(role, _)| values.is_true(role));
    let addresses = Vec::from_iter(addresses.map(|(_, address)| values.text(&address)));
    if addresses != [values.text(api)] {
        let remedy = format!(
            "without a VIP, there must be exactly one control plane node, with the address {api}"
        );
        values.report("kubernetes.api.vip", remedy);
    }
}

fn inside(values: &mut Values, path: &str, cidr: &str, other_remedy: &str) {
    let (Some(address), Some(network)) = (
        values.parsed::<Ipv4Addr>(path),
        values.parsed::<Ipv4Net>(cidr),
    ) else {
        return;
    };
    // /31 and /32 have neither of the two (RFC 3021).
    let is_reserved =
        network.prefix_len() < 31 && [network.network(), network.broadcast()].contains(&address);
    if is_reserved {
        let remedy =
            format!("{address} is the network or broadcast address of {network}; choose another");
        values.report(path, remedy);
    } else if !network.contains(&address) {
        values.report(
            path,
            format!(
                "{address} is not in {cidr} ({network}); choose an address in that \
                 network{other_remedy}"
            ),
        );
    }
}

fn outside(values: &mut Values, path: &str, cidrs: [&str; 2]) {
    for cidr in cidrs {
        if let Some(address) = values.parsed::<Ipv4Addr>(path)
            && let Some(network) = values.parsed::<Ipv4Net>(cidr)
            && network.contains(&address)
        {
            values.report(
                path,
                format!("{address} is in {cidr} ({network}); choose another"),
            );
        }
    }
}

fn unique(values: &mut Values, paths: &[String]) {
    let mut owners = BTreeMap::new();
    for path in paths {
        let Some(text) = values.text(path).map(str::to_owned) else {
            continue;
        };
        let owner: &String = owners.entry(text.clone()).or_insert(path);
        if owner != path {
            let place = values
                .places
                .get(owner)
                .map_or("by default".to_owned(), ToString::to_string);
            values.report(
                path,
                format!("{text} is already used as {owner} ({place}); choose another"),
            );
        }
    }
}

fn nodes(values: &mut Values) {
    for field in ["name", "mac_addr"] {
        unique(values, &values.of_nodes(field));
    }
    let roles = values.of_nodes("controller");
    let is_worker = |path: &String| values.get(path).is_some_and(|flag| flag == false);
    if let Some(first) = roles.first().filter(|_| roles.iter().all(is_worker)) {
        values.report(
            first,
            "there is no control plane node; set this to true for one or three nodes",
        );
    }
}

fn bgp(values: &mut Values, names: &Names) {
    let (unset, set): (Vec<&str>, Vec<&str>) =
        names.bgp.iter().partition(|path| values.is_unset(path));
    if let Some(first) = set.first().filter(|_| !unset.is_empty()) {
        values.report(
            first,
            format!(
                "BGP also requires {}; add what is missing, or remove this field",
                unset.join(" and ")
            ),
        );
    } else if let Some(way) = values.text("cilium.announce")
        && (way == "bgp") == set.is_empty()
        && values.places.contains_key("cilium.announce")
    {
        let remedy = "this must be \"bgp\" if and only if cilium.bgp is configured";
        values.report("cilium.announce", remedy);
    }
}

fn firewall(values: &mut Values) {
    let path = "talos.admin_cidrs";
    if values.is_true("talos.firewall") && values.get(path) == Some(&json!([])) {
        values.report(
            path,
            "list the networks that may reach the APIs through the firewall",
        );
    }
}

fn repository(values: &mut Values, own: &Own) {
    let is_anonymous = own.generation == Generation::Starter || own.computes("uses_deploy_key");
    if is_anonymous
        && values
            .text("repository.url")
            .and_then(credentials)
            .is_some()
    {
        let remedy = "remove the user name and password, which would be committed; use SSH for a private \
             repository";
        values.report("repository.url", remedy);
    }
    let url = values.text("repository.url").unwrap_or_default();
    let host = url
        .strip_prefix("ssh://git@")
        .and_then(|rest| rest.split(['/', ':']).next());
    if host.is_some_and(|host| !KNOWN_HOSTS.contains(&host))
        && values.is_unset("repository.known_hosts")
    {
        let known = KNOWN_HOSTS.join(", ");
        let remedy = format!(
            "add the output of `ssh-keyscan HOST`: the template includes only the host keys of \
             {known}"
        );
        values.report("repository.known_hosts", remedy);
    }
}

fn ingress(values: &mut Values, own: &Own) {
    let has_ingress = values
        .text("ingress.mode")
        .is_some_and(|mode| mode != "none");
    match values.text("dns.provider") {
        Some("cloudflare") if values.is_unset("dns.token") => {
            values.report(
                "dns.token",
                "the Cloudflare API token is missing; add it, or set dns.provider to \"none\"",
            );
        }
        Some("none") => {
            if values.text("dns.token").is_some() {
                values.report("dns.token", "the provider is \"none\", so remove the token");
            }
            // A template that takes an issuer of one's own does without Cloudflare.
            let is_direct = values.text("ingress.mode") == Some("direct");
            if has_ingress && !(is_direct && own.declares("certs")) {
                values.report(
                    "ingress.mode",
                    "this requires dns.provider \"cloudflare\"; set that provider, or set this \
                     field to \"none\"",
                );
            }
        }
        _ => {}
    }
    if has_ingress && values.is_unset("gateways.external") {
        values.report(
            "gateways.external",
            "the field is missing; add it, or set ingress.mode to \"none\"",
        );
    }
}

fn starter(values: &mut Values) {
    if values.is_true("charts.insecure") && values.is_unset("charts.mirror") {
        values.report(
            "charts.insecure",
            "this applies only to charts.mirror; set charts.mirror, or remove this field",
        );
    }
    let Some(talos) = values.parsed::<Version>("talos.version") else {
        return;
    };
    let supported =
        compatibility::kubernetes(talos).filter(|_| talos.series() <= NEWEST_FOR_STARTER);
    match (supported, values.parsed::<Version>("kubernetes.version")) {
        (None, _) => {
            let remedy = format!(
                "the starter template does not support this Talos version; choose one up to \
                 {NEWEST_FOR_STARTER}"
            );
            values.report("talos.version", remedy);
        }
        (Some(range), Some(kubernetes)) if !range.contains(&kubernetes.series()) => {
            let (talos, oldest, newest) = (talos.series(), range.start(), range.end());
            let remedy = format!(
                "Talos {talos} does not support {kubernetes}; set a version from {oldest} to \
                 {newest}"
            );
            values.report("kubernetes.version", remedy);
        }
        _ => {}
    }
}

/// The user and password in a URL of HTTP.
pub(super) fn credentials(url: &str) -> Option<&str> {
    let authority = url.strip_prefix("http")?.split('/').nth(2)?;
    Some(authority.rsplit_once('@')?.0)
}
