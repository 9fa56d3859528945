//! The forms that texts of the inputs must have.
//!
//! Each check gives the remedy. It quotes a text only once that is known to be an address: a token may
//! have been pasted into any field.

use std::net::Ipv4Addr;

use ipnet::Ipv4Net;
use nico_talos_config::Version;

pub(super) type Check = fn(&str) -> Result<(), String>;

fn require(holds: bool, remedy: &str) -> Result<(), String> {
    holds.then_some(()).ok_or_else(|| remedy.to_owned())
}

pub(super) fn any(_: &str) -> Result<(), String> {
    Ok(())
}

/// Text that templates put between quotes without escaping it.
pub(super) fn line(text: &str) -> Result<(), String> {
    let is_odd = |letter: char| letter.is_control() || matches!(letter, '"' | '\\');
    require(
        !text.contains(is_odd) && text.trim() == text,
        "use a single line without quotes, backslashes or surrounding spaces",
    )
}

pub(super) fn address(text: &str) -> Result<(), String> {
    require(
        text.parse::<Ipv4Addr>().is_ok(),
        "expected an IPv4 address, such as 192.168.1.10",
    )
}

pub(super) fn cidr(text: &str) -> Result<(), String> {
    // `ipnet` takes leading zeros, which Talos does not.
    let network = text
        .parse()
        .ok()
        .filter(|network: &Ipv4Net| network.to_string() == text);
    let network =
        network.ok_or("expected an IPv4 network with its prefix length, such as 192.168.1.0/24")?;
    let remedy = format!("{network} has host bits set; use {}", network.trunc());
    require(network == network.trunc(), &remedy)
}

/// A path, or else a serial number; so the name of a device alone would select no disk.
pub(super) fn disk(text: &str) -> Result<(), String> {
    line(text)?;
    let name = text.trim_end_matches(|letter: char| letter.is_ascii_digit());
    let is_lettered = |start| {
        let rest = name.strip_prefix(start).unwrap_or_default();
        (1..=2).contains(&rest.len()) && rest.bytes().all(|byte| byte.is_ascii_lowercase())
    };
    let is_device = ["sd", "vd", "hd", "xvd"].into_iter().any(is_lettered)
        || name == "mmcblk"
        || name.starts_with("nvme") && name.ends_with('n')
        || name.starts_with("dev/");
    require(
        !is_device,
        "expected a full path, such as /dev/sda, or a serial number",
    )
}

fn is_lower_alphanumeric(byte: u8) -> bool {
    byte.is_ascii_lowercase() || byte.is_ascii_digit()
}

fn is_label(text: &str) -> bool {
    nico_objects::names::label(text).is_empty()
}

pub(super) fn label(text: &str) -> Result<(), String> {
    require(
        is_label(text),
        "expected up to 63 lowercase letters and digits, with `-` only between them",
    )
}

pub(super) fn node_name(text: &str) -> Result<(), String> {
    label(text)?;
    require(
        !matches!(text, "global" | "controller" | "worker"),
        "global, controller and worker are reserved for patch directories; choose another name",
    )
}

pub(super) fn domain(text: &str) -> Result<(), String> {
    let is_domain = text.rsplit_once('.').is_some_and(|(labels, last)| {
        labels.split('.').all(is_label)
            && last.len() > 1
            && last.bytes().all(|byte| byte.is_ascii_lowercase())
    });
    require(
        is_domain,
        "expected a lowercase domain name, such as example.com",
    )
}

pub(super) fn domain_or_address(text: &str) -> Result<(), String> {
    require(
        domain(text).or(address(text)).is_ok(),
        "expected a lowercase domain name or an IPv4 address",
    )
}

pub(super) fn issuer(text: &str) -> Result<(), String> {
    text.split('.').try_for_each(label)?;
    require(
        !matches!(
            text,
            "letsencrypt-production" | "internal-ca" | "selfsigned"
        ),
        "the template already has an issuer with this name; choose another name, or remove this \
         field",
    )
}

/// CUE's `net.FQDN`, which also takes capitals and a single label.
pub(super) fn host(text: &str) -> Result<(), String> {
    let text = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
    require(
        text.split('.').all(is_label),
        "expected a domain name, such as example.com",
    )
}

pub(super) fn mac(text: &str) -> Result<(), String> {
    let is_byte = |part: &str| part.len() == 2 && part.bytes().all(|byte| byte.is_ascii_hexdigit());
    let proper = text.to_ascii_lowercase().replace('-', ":");
    require(
        proper.len() == 17 && proper.split(':').all(is_byte),
        "expected six pairs of hexadecimal digits, such as 58:47:ca:00:00:01",
    )?;
    require(
        proper == text,
        &format!("use lowercase and colons: {proper}"),
    )
}

pub(super) fn schematic(text: &str) -> Result<(), String> {
    require(
        text.len() == 64 && text.bytes().all(is_lower_alphanumeric),
        "expected a 64-character schematic ID from https://factory.talos.dev",
    )
}

fn has_host_and_path(rest: &str) -> bool {
    rest.split_once('/')
        .is_some_and(|(host, path)| !host.is_empty() && !path.is_empty())
}

pub(super) fn repository_url(text: &str) -> Result<(), String> {
    line(text)?;
    let rest = ["https://", "http://", "ssh://git@"]
        .iter()
        .find_map(|start| text.strip_prefix(start));
    require(
        rest.is_some_and(has_host_and_path),
        "expected https://HOST/PATH, or ssh://HOST/PATH with git@ before HOST",
    )
}

pub(super) fn mirror(text: &str) -> Result<(), String> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"./:_-[]".contains(&byte);
    let rest = text.strip_prefix("oci://").unwrap_or_default();
    require(
        rest.bytes().all(is_plain) && !rest.split('/').any(str::is_empty),
        "expected oci://HOST/PATH, without a password or a trailing `/`",
    )
}

pub(super) fn version(text: &str) -> Result<(), String> {
    require(
        text.starts_with('v') && text.parse::<Version>().is_ok(),
        "expected a version such as v1.2.3",
    )
}
