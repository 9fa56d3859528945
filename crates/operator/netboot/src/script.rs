//! The iPXE scripts. No text of a client ever becomes part of one.

use std::collections::HashMap;
use std::net::SocketAddrV4;

use base64::prelude::{BASE64_STANDARD, Engine};
use nico_api::netboot::Boot;

use crate::mac::Mac;
use crate::platform::Architecture;

/// The query with which iPXE describes its machine. Free text is hexadecimal, because iPXE sends some characters
/// unescaped that are not allowed in a URL.
const QUERY: &str = "mac=${netX/mac}&arch=${buildarch}&uuid=${uuid}&serial=${serial:hexraw}&product=${product:hexraw}";

/// Makes the installer ask for its lease with its MAC address, as the installed system does, so that both get one address.
const LEASE_BY_MAC: &str = "[Service]\nExecStartPre=-+/bin/sh -c 'printf \"[DHCPv4]\\nClientIdentifier=mac\" | \
    install -Dm644 /dev/stdin /run/systemd/network/99-ethernet-default-dhcp.network.d/nico.conf'\n";

/// The maximum number of characters that are kept of a client's text.
const MAX_TEXT: usize = 64;

/// What a machine says about itself when it asks for its script.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Report {
    pub(crate) mac: Mac,
    pub(crate) architecture: Architecture,
    /// The token of a USB stick.
    pub(crate) token: Option<String>,
    /// The record, without its words.
    pub(crate) boot: Boot,
}

impl Report {
    /// Returns `None` without a valid MAC address or architecture.
    pub(crate) fn of(query: &HashMap<String, String>) -> Option<Self> {
        let text = |name: &str| printable(query.get(name)?.bytes());
        let decoded = |name: &str| {
            let byte = |digits| u8::from_str_radix(str::from_utf8(digits).ok()?, 16).ok();
            printable(query.get(name)?.as_bytes().chunks(2).map_while(byte))
        };
        let mac: Mac = query.get("mac")?.parse().ok()?;
        Some(Self {
            mac,
            architecture: Architecture::of_ipxe(query.get("arch")?)?,
            token: text("token"),
            boot: Boot {
                mac: mac.to_string(),
                words: String::new(),
                uuid: text("uuid").filter(|it| it.contains(|digit| !"0f-".contains(digit))),
                serial: decoded("serial"),
                product: decoded("product"),
            },
        })
    }
}

fn printable(bytes: impl Iterator<Item = u8>) -> Option<String> {
    let characters = bytes.map(char::from).filter(|it| matches!(it, ' '..='~'));
    let text = String::from_iter(characters.take(MAX_TEXT));
    Some(text.trim().to_owned()).filter(|it| !it.is_empty())
}

/// The first script. Only iPXE knows the variables, so it has to ask again with them.
pub(crate) fn describe_yourself(server: SocketAddrV4) -> String {
    format!("#!ipxe\nchain --autofree http://{server}/boot/script?{QUERY}\n")
}

/// The script of a USB stick. If no network card reaches the server, or it refuses, the firmware tries the next disk.
pub(crate) fn of_stick(url: &str, token: &str) -> String {
    format!(
        "#!ipxe\nset card:int32 0\n:next\nisset ${{net${{card}}/mac}} || goto failed\n\
         dhcp net${{card}} && chain --autofree {url}/script?token={token}&{QUERY} ||\n\
         ifclose net${{card}}\ninc card\ngoto next\n\
         :failed\necho Cannot boot from the NICO server at {url}\nsleep 10\nexit 1\n"
    )
}

/// Boots the installer. The words become its host name, and so stay on the screen. The published command line ends
/// with the serial console, which would keep the boot messages from the monitor.
pub(crate) fn boot(
    server: SocketAddrV4,
    architecture: Architecture,
    command_line: &str,
    words: &str,
) -> String {
    let lease = format!(
        "systemd.set_credential_binary=systemd.unit-dropin.systemd-networkd.service:{}",
        BASE64_STANDARD.encode(LEASE_BY_MAC)
    );
    let files = format!("http://{server}/boot/{architecture}");
    format!(
        "#!ipxe\necho\necho NICO shows this machine as {words}\necho\n\
         kernel --name kernel {files}/kernel {command_line} {lease} initrd=initrd console=tty0 systemd.hostname={words}\n\
         initrd --name initrd {files}/initrd\nboot kernel\n"
    )
}

/// Shows a message, and asks again after ten seconds.
pub(crate) fn retry(server: SocketAddrV4, message: &'static str, token: Option<&str>) -> String {
    let token = token.map_or_default(|it| format!("token={it}&"));
    format!(
        "#!ipxe\necho {message}\nsleep 10\nchain --replace --autofree http://{server}/boot/script?{token}{QUERY}\n"
    )
}

/// Shows a message, and lets the firmware try the next boot device. After a plain `exit`, UEFI opens its menu instead.
pub(crate) fn refuse(message: &'static str) -> String {
    format!("#!ipxe\necho {message}\nexit 1\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(query: &[(&str, &str)]) -> Option<Report> {
        Report::of(
            &query
                .iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect(),
        )
    }

    #[test]
    fn text_is_printable_and_short() {
        let long = "78".repeat(5000);
        let report = report(&[
            ("mac", "52:54:00:AB:cd:01"),
            ("arch", "i386"),
            ("uuid", "00000000-0000-0000-0000-000000000000"),
            ("serial", "20610a1b5b324ae280ae6220"),
            ("product", &long),
        ]);
        let expected = Boot {
            mac: "52:54:00:ab:cd:01".to_owned(),
            serial: Some("a[2Jb".to_owned()),
            product: Some("x".repeat(MAX_TEXT)),
            ..Boot::default()
        };
        assert_eq!(report.unwrap().boot, expected);
    }

    #[test]
    fn an_invalid_mac_address_or_architecture_is_refused() {
        for mac in [
            "",
            "52:54:00:ab:cd",
            "52:54:00:ab:cd:01:02",
            "52:54:00:ab:cd:+1",
            "52:54:00:ab:cd:01\nshell",
        ] {
            assert_eq!(report(&[("mac", mac), ("arch", "arm64")]), None, "{mac}");
        }
        assert_eq!(
            report(&[("mac", "52:54:00:ab:cd:01"), ("arch", "riscv64")]),
            None
        );
    }
}
