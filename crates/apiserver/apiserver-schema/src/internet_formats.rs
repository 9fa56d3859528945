//! Formats of addresses and names on the internet, as Go's standard library reads them.

use std::net::{Ipv4Addr, Ipv6Addr};
use std::sync::LazyLock;

use regex::Regex;

use super::formats::pattern;

/// A single name may have one hyphen only, as its second character. What stands behind the last dot
/// has letters alone, and two at least.
static HOSTNAME: LazyLock<Regex> = LazyLock::new(|| {
    let own = r"[a-zA-Z0-9\p{S}\p{L}]";
    let inner = r"[a-zA-Z0-9\p{S}\p{L}-]";
    pattern(&format!(
        r"^({own}(-?{own}{{0,62}})?|({own}({inner}{{0,61}}{own})?\.)+[a-zA-Z\p{{L}}]{{2,63}})$"
    ))
});

/// An address alone, or in angle brackets behind the name of its owner.
static EMAIL: LazyLock<Regex> = LazyLock::new(|| {
    let atom = r#"[^\x00-\x20\x7f()<>\[\]:;@\\,".]+"#;
    let atoms = format!(r"{atom}(\.{atom})*");
    let quoted = r#""([^"\\\x00-\x08\x0a-\x1f\x7f]|\\[^\x00-\x08\x0a-\x1f\x7f])+""#;
    let address = format!(r"({atoms}|{quoted})@[ \t]*({atoms}|\[[0-9a-fA-F:.]+\])");
    let owner = format!(r"(({atom}|\.|{quoted})[ \t]*)*");
    pattern(&format!(
        r"^[ \t]*({address}|{owner}<[ \t]*{address}>)[ \t]*$"
    ))
});

/// Octets with one kind of separator, or none.
static MAC: LazyLock<Regex> = LazyLock::new(|| {
    let octet = "[0-9a-fA-F]{2}";
    pattern(&format!(
        r"^({octet}(:{octet})*|{octet}(-{octet})*|({octet}){{2}}(\.({octet}){{2}})*|({octet})*)$"
    ))
});

static SCHEME: LazyLock<Regex> = LazyLock::new(|| pattern("^[a-zA-Z][a-zA-Z0-9+.-]*$"));

/// What stands between `//` and the path of a URI: a user, a host and a port.
static AUTHORITY: LazyLock<Regex> = LazyLock::new(|| {
    let user = r"[a-zA-Z0-9._:~!$&'()*+,;=%@-]*@";
    let name = r#"([a-zA-Z0-9._~!$&'()*+,;=<>"-]|[^\x00-\x7f]|%25|%[89a-fA-F][0-9a-fA-F])*"#;
    let address = r"\[[0-9a-fA-F:.]*:[0-9a-fA-F:.]*(%25[^\]]+)?\]";
    pattern(&format!(r"^({user})?({name}|{address})(:[0-9]*)?$"))
});

pub(super) fn is_hostname(text: &str) -> bool {
    let labels = || text.split('.').all(|label| label.len() <= 63);
    text.len() <= 255 && HOSTNAME.is_match(text) && labels()
}

pub(super) fn is_email(text: &str) -> bool {
    EMAIL.is_match(text)
}

/// 6, 8 or 20 octets.
pub(super) fn is_mac(text: &str) -> bool {
    let digits = text.bytes().filter(u8::is_ascii_hexdigit).count();
    MAC.is_match(text) && [12, 16, 40].contains(&digits)
}

/// A URI as it may stand in a request: with a scheme, or a path from the root.
pub(super) fn is_uri(text: &str) -> bool {
    if text.bytes().any(|byte| byte.is_ascii_control()) {
        return false;
    }
    let (has_scheme, rest) = match text.split_once(':') {
        Some((scheme, rest)) if SCHEME.is_match(scheme) => (true, rest),
        _ => (false, text),
    };
    let path = rest.split('?').next().unwrap_or_default();
    if !path.starts_with('/') {
        return has_scheme || text == "*";
    }
    let authority = path.strip_prefix("//").filter(|_| has_scheme);
    let authority = authority.and_then(|rest| rest.split('/').next());
    is_escaped(path) && authority.is_none_or(|authority| AUTHORITY.is_match(authority))
}

/// Whether two hexadecimal digits stand behind each percent sign.
fn is_escaped(text: &str) -> bool {
    let is_code = |rest: &str| {
        let code = rest.as_bytes().get(..2);
        code.is_some_and(|code| code.iter().all(u8::is_ascii_hexdigit))
    };
    text.split('%').skip(1).all(is_code)
}

/// An address of IPv4, also as the end of one of IPv6.
pub(super) fn is_ipv4(text: &str) -> bool {
    text.contains('.') && (is_plain_ipv4(text) || is_ipv6(text))
}

pub(super) fn is_ipv6(text: &str) -> bool {
    text.parse::<Ipv6Addr>().is_ok()
}

pub(super) fn is_cidr(text: &str) -> bool {
    let Some((address, length)) = text.split_once('/') else {
        return false;
    };
    let longest = match address {
        address if is_plain_ipv4(address) => 32,
        address if is_ipv6(address) => 128,
        _ => return false,
    };
    length.bytes().all(|byte| byte.is_ascii_digit())
        && length.parse::<u32>().is_ok_and(|length| length <= longest)
}

/// Four numbers, which may begin with zeros, as Kubernetes has always taken them.
fn is_plain_ipv4(text: &str) -> bool {
    let number = |part: &str| match part.trim_start_matches('0') {
        "" if !part.is_empty() => "0".to_owned(),
        rest => rest.to_owned(),
    };
    let plain: Vec<String> = text.split('.').map(number).collect();
    plain.join(".").parse::<Ipv4Addr>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A check, what passes it and what does not.
    type Case = (
        fn(&str) -> bool,
        &'static [&'static str],
        &'static [&'static str],
    );

    #[test]
    fn addresses_and_names_are_those_that_go_reads() {
        let cases: [Case; 7] = [
            (
                is_hostname,
                &[
                    "n-1",
                    "a.io",
                    "node-1.example.com",
                    "bücher.ch",
                    "web-0.svc.local",
                ],
                &[
                    "node-1",
                    "a.b",
                    "a-b-c.example.node-1",
                    "a_b.example.com",
                    "a b",
                    "1.2.3.4",
                ],
            ),
            (
                is_email,
                &[
                    "a@example.com",
                    "Bob Ross <bob@b.c>",
                    "\"a b\"@c.d",
                    "a+b@c",
                    "a@[1.2.3.4]",
                    "<a@b>",
                ],
                &[
                    "example.com",
                    "",
                    "a@",
                    "@b",
                    "a b@c.d",
                    "a..b@c.d",
                    "a@c.d.",
                    "a@b, c@d",
                ],
            ),
            (
                is_uri,
                &[
                    "https://example.com/a",
                    "/a b",
                    "http://a/b c",
                    "*",
                    "http:",
                    "mailto:a@b.c",
                    "http://",
                    "//host/path",
                    "http://[::1]:80/",
                    "http://a:b@c/%20?x=%zz",
                    "file:///x",
                    "http://a/#b",
                ],
                &[
                    "",
                    "a",
                    "no uri",
                    "?q",
                    ":x",
                    "1a:b",
                    "http://a:port/",
                    "http://a/%zz",
                    "/%",
                    "http://[::1",
                    "http://a#f",
                    "http://a b/",
                    "http://a\n",
                    "http://user:pa ss@h/",
                ],
            ),
            (
                is_mac,
                &[
                    "00:1b:44:11:3a:b7",
                    "00-1B-44-11-3A-B7",
                    "001b.4411.3ab7",
                    "02:00:5e:10:00:00:00:01",
                ],
                &[
                    "00:1b:44",
                    "00:1b:44-11:3a:b7",
                    "00:1b:44:11:3a:b7:00",
                    "",
                    "0:1b:44:11:3a:b7",
                ],
            ),
            (
                is_ipv4,
                &["10.0.0.1", "010.0.0.1", "::ffff:1.2.3.4"],
                &["1.2.3", "10.0.0.256", "::1", "", "1.2.3.4/8"],
            ),
            (
                is_ipv6,
                &["fd00::1", "::", "::ffff:1.2.3.4"],
                &["10.0.0.1", "fe80::1%eth0", ""],
            ),
            (
                is_cidr,
                &[
                    "10.0.0.0/8",
                    "010.0.0.0/08",
                    "fd00::/64",
                    "::ffff:1.2.3.4/100",
                ],
                &[
                    "10.0.0.0/33",
                    "10.0.0.0",
                    "10.0.0.0/+8",
                    "1.2.3.4/",
                    "fd00::/129",
                ],
            ),
        ];
        for (check, good, bad) in cases {
            for text in good {
                assert!(check(text), "{text:?} should be good");
            }
            for text in bad {
                assert!(!check(text), "{text:?} should be bad");
            }
        }
    }
}
