//! The normal forms of values, which are the same for all spellings that a distribution reads alike.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The offset of the cluster's DNS address in the network of its Services.
const DNS_OFFSET: u8 = 10;

/// The parameters of a connection string that choose the data.
const LOCATING: [&str; 5] = ["host", "port", "dbname", "database", "search_path"];

/// An address or a network as Go parses it. Anything else is only trimmed.
pub(super) fn normal(item: &str) -> String {
    let item = item.trim();
    match (item.parse::<IpAddr>(), network(item, 0)) {
        (Ok(address), _) => address.to_string(),
        (_, Some((start, prefix))) => format!("{start}/{prefix}"),
        _ => item.to_owned(),
    }
}

pub(super) fn dns_address(services: &str) -> Option<String> {
    network(services, DNS_OFFSET).map(|(address, _)| address.to_string())
}

/// The address at an offset in a network, and the length of its prefix.
fn network(text: &str, offset: u8) -> Option<(IpAddr, u32)> {
    let (address, prefix) = text.split_once('/')?;
    let prefix: u32 = prefix.parse().ok()?;
    let address = match address.parse().ok()? {
        IpAddr::V4(address) => {
            let start = address.to_bits() & !u32::MAX.checked_shr(prefix).unwrap_or(0);
            Ipv4Addr::from_bits(start.wrapping_add(offset.into())).into()
        }
        IpAddr::V6(address) => {
            let start = address.to_bits() & !u128::MAX.checked_shr(prefix).unwrap_or(0);
            Ipv6Addr::from_bits(start.wrapping_add(offset.into())).into()
        }
    };
    Some((address, prefix))
}

/// The place that a connection string names, without a password or any other parameter that may be secret.
pub(super) fn location(endpoint: &str) -> String {
    let (scheme, rest) = endpoint.trim().split_once("://").unwrap_or(("", endpoint));
    // A password may contain any character, so the last `@` ends it. After one in a parameter, nothing is shown.
    let (user, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
    let user = user.split([':', '?']).next().unwrap_or_default();
    let is_in_parameter = endpoint
        .split('@')
        .next()
        .is_some_and(|it| it.contains("password="));
    let (place, query) = match endpoint.contains('@') && is_in_parameter {
        true => ("", ""),
        false => rest.split_once('?').unwrap_or((rest, "")),
    };
    let locates = |it: &&str| {
        it.split_once('=')
            .is_some_and(|it| LOCATING.contains(&it.0))
    };
    let query = String::from_iter(query.split('&').filter(locates).map(|it| format!(" {it}")));
    let at = if user.is_empty() { "" } else { "@" };
    format!(
        "{}://{user}{at}{place}{query}",
        scheme.replace("postgresql", "postgres")
    )
}

/// Lists of etcd's endpoints that share one belong to the same cluster. A change of the kind of datastore is reported apart.
pub(super) fn may_be_same_datastore(old: &str, new: &str) -> bool {
    old.is_empty()
        || new.is_empty()
        || old
            .split(',')
            .any(|it| new.split(',').any(|other| it == other))
}
