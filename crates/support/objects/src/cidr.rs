//! Address ranges in CIDR notation, such as `10.0.0.0/24`.

use std::net::IpAddr;

use ipnet::IpNet;
use serde_json::Value;

use crate::Cause;

use super::values::text;

/// The address of a range; none if the text is no range.
pub fn address(text: &str) -> Option<IpAddr> {
    text.parse().ok().as_ref().map(IpNet::addr)
}

/// What is wrong with the range of a network: its address is the first one in it.
pub fn validate(range: &Value, field: String) -> Option<Cause> {
    let Ok(network) = text(range).parse::<IpNet>() else {
        return Some(invalid(field, range));
    };
    let why = "must not have bits set beyond the prefix length";
    (network != network.trunc()).then(|| Cause::invalid(field, range, why))
}

/// Whether a range is a part of another one, but not all of it. What is no range is in none.
pub fn is_within(inner: &str, outer: &str) -> bool {
    let ranges = inner.parse::<IpNet>().ok().zip(outer.parse::<IpNet>().ok());
    ranges.is_some_and(|(inner, outer)| {
        outer.contains(&inner) && inner.prefix_len() > outer.prefix_len()
    })
}

/// What is said about a text that is no range.
pub fn invalid(field: String, value: &Value) -> Cause {
    let why = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";
    Cause::invalid(field, value, why)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_is_an_address_and_a_length_that_fits() {
        for (text, good) in [
            ("10.0.0.0/24", true),
            ("2001:db8::/64", true),
            ("10.0.0.0/33", false),
            ("10.0.0.0", false),
            ("ten/8", false),
        ] {
            assert_eq!(address(text).is_some(), good, "{text}");
        }
    }

    #[test]
    fn a_network_begins_with_its_address() {
        for (range, good) in [
            ("10.0.0.0/8", true),
            ("10.1.2.3/8", false),
            ("10.1.2.3/32", true),
            ("::/0", true),
            ("2001:db8::1/64", false),
            ("ten/8", false),
        ] {
            let cause = validate(&range.into(), "a".to_owned());
            assert_eq!(cause.is_none(), good, "{range}");
        }
    }

    #[test]
    fn a_part_of_a_range_is_smaller() {
        for (inner, outer, within) in [
            ("10.1.0.0/16", "10.0.0.0/8", true),
            ("10.0.0.0/8", "10.0.0.0/8", false),
            ("11.0.0.0/16", "10.0.0.0/8", false),
            ("a00::/16", "10.0.0.0/8", false),
            ("1.2.3.4/32", "0.0.0.0/0", true),
        ] {
            assert_eq!(is_within(inner, outer), within, "{inner} {outer}");
        }
    }
}
