//! The methods of Go's `netip.Addr` and `netip.Prefix`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serde_json::Value as Json;

use crate::value::Value;

pub(super) fn method(text: &str, name: &str, arguments: &[Json]) -> Option<Value> {
    let (address, length) = text.split_once('/').unwrap_or((text, ""));
    let (address, length) = (address.parse::<IpAddr>().ok()?, length.parse::<u32>().ok());
    let (bits, size) = match address {
        IpAddr::V4(address) => (address.to_bits().into(), 32_u32),
        IpAddr::V6(address) => (address.to_bits(), 128),
    };
    let shown = |bits: u128| match address {
        IpAddr::V4(_) => Some(Ipv4Addr::from_bits(bits.try_into().ok()?).to_string()),
        IpAddr::V6(_) => Some(Ipv6Addr::from_bits(bits).to_string()),
    };
    let network = |length: u32| {
        let rest = size.checked_sub(length)?;
        let start = shown(bits.unbounded_shr(rest).unbounded_shl(rest))?;
        Some(Value::new("netip.Prefix", format!("{start}/{length}")))
    };
    Some(match (name, length, arguments) {
        ("Next", None, []) => Value::new("netip.Addr", shown(bits.checked_add(1)?)?),
        ("Prev", None, []) => Value::new("netip.Addr", shown(bits.checked_sub(1)?)?),
        ("Prefix", None, [length]) => network(length.as_u64()?.try_into().ok()?)?,
        ("IsLoopback", None, []) => Value::of(address.to_canonical().is_loopback()),
        ("IsPrivate", None, []) => Value::of(match address.to_canonical() {
            IpAddr::V4(address) => address.is_private(),
            IpAddr::V6(address) => address.is_unique_local(),
        }),
        ("Masked", Some(length), []) => network(length)?,
        ("Contains", Some(length), [Json::String(other)]) => {
            Value::of(method(other, "Prefix", &[length.into()]) == network(length))
        }
        _ => return None,
    })
}
