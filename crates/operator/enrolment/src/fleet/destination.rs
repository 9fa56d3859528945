//! Parses the SSH destinations that users enter.

use std::net::Ipv6Addr;
use std::str::FromStr;

/// An SSH destination: `[user@]host[:port]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Destination {
    /// The user to log in as.
    pub user: String,
    /// The host name or IP address. An IPv6 address has no brackets.
    pub host: String,
    /// Port of the SSH server.
    pub port: u16,
}

impl FromStr for Destination {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const FORM: &str =
            "expected [user@]host[:port], such as 10.0.0.11, nixos@box.lan or [fd00::11]:2222";
        let text = text.trim().trim_start_matches("ssh://");
        let (user, rest) = text.split_once('@').unwrap_or(("root", text));
        let is_ipv6 = |text: &str| text.trim_matches(['[', ']']).parse::<Ipv6Addr>().is_ok();
        let (host, port) = rest
            .rsplit_once(':')
            .filter(|_| !is_ipv6(rest))
            .unwrap_or((rest, "22"));
        let is_word = |word: &str| {
            let is_part = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
            !word.is_empty() && !word.starts_with('-') && word.chars().all(is_part)
        };
        if !is_word(user) || !(is_word(host) || is_ipv6(host)) {
            return Err(FORM);
        }
        Ok(Self {
            user: user.to_owned(),
            host: host.trim_matches(['[', ']']).to_ascii_lowercase(),
            port: port.parse().ok().filter(|port| *port > 0).ok_or(FORM)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn destinations_are_parsed_in_the_usual_ssh_forms() {
        for (text, expected) in [
            (" 10.0.0.1 ", ("root", "10.0.0.1", 22)),
            ("ssh://nixos@Box.LAN:2222", ("nixos", "box.lan", 2222)),
            ("fd00::11", ("root", "fd00::11", 22)),
            ("[fd00::11]", ("root", "fd00::11", 22)),
            ("me@[fd00::11]:23", ("me", "fd00::11", 23)),
        ] {
            let read: Destination = text.parse().unwrap();
            assert_eq!((&*read.user, &*read.host, read.port), expected);
        }
        for wrong in ["", "@a", "a:", "a:0", "a:70000", "-v", "a b", "10.0.0.0/24"] {
            assert!(wrong.parse::<Destination>().is_err(), "{wrong}");
        }
    }
}
