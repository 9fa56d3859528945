//! The hardware facts of a machine.

use maud::{Html, html};
use nico_api::Machine;
use nico_terminal::text::size;
use serde_json::Value;

use super::super::components::{Text, card, fact, filled, table};

fn text(value: &Value) -> Option<String> {
    match value {
        Value::Null => None,
        Value::String(text) => Some(text.clone()),
        Value::Bool(is_on) => Some(if *is_on { "on" } else { "off" }.to_owned()),
        Value::Array(items) => Some(Vec::from_iter(items.iter().filter_map(text)).join(", ")),
        other => Some(other.to_string()),
    }
}

fn cell(value: &Value) -> Html {
    html! { (Text(&text(value).unwrap_or_default())) }
}

fn bytes(value: &Value) -> String {
    value.as_u64().map_or_default(size)
}

/// Renders the key figures.
pub(super) fn figures(machine: &Machine) -> Html {
    let get = |dotted: &str| machine.fact(dotted).and_then(text);
    let cores = get("cpu.cores").zip(get("cpu.threads"));
    let memory = machine.fact("memory.mb").and_then(Value::as_f64);
    let facts = html! {
        (fact("Processor", get("cpu.model")))
        (fact("Cores / threads", cores.map(|(cores, threads)| format!("{cores} / {threads}"))))
        (fact("Memory", memory.map(|mib| format!("{:.1} GiB", mib / 1024.0))))
        (fact("Operating system", get("os.name")))
        (fact("Kernel", get("kernel.version")))
    };
    html! { @if let Some(facts) = filled(facts) { section.card aria-label="Summary" { dl.figures { (facts) } } } }
}

/// Renders the facts that identify the host, inside a `dl`.
pub(super) fn system(machine: &Machine) -> Html {
    let facts = [
        ("Host name", "hostname"),
        ("Architecture", "architecture"),
        ("Vendor", "system.vendor"),
        ("Product", "system.product"),
        ("Serial number", "system.serial"),
        ("Virtualization", "virtualization.type"),
        ("Secure Boot", "security.secureBoot"),
        ("TPM", "security.tpm"),
        ("Uptime in days", "uptime.days"),
        ("NixOS generation", "nixos.generation"),
        ("Boot fallback", "nixos.bootFallback"),
        ("No boot fallback", "nixos.noBootFallback"),
        ("DNS servers", "network.dnsServers"),
    ];
    html! { @for (label, dotted) in facts { (fact(label, machine.fact(dotted).and_then(text))) } }
}

/// Renders the disks, the file systems and the network interfaces.
pub(super) fn devices(machine: &Machine) -> Html {
    let list = |title: &str, dotted: &str, titles: &[&str], row: &dyn Fn(&Value) -> Html| {
        let items = machine
            .fact(dotted)
            .and_then(Value::as_array)
            .filter(|it| !it.is_empty());
        html! { @if let Some(items) = items { (card(title, &html! {}, &table(titles, &html! { @for item in items { tr { (row(item)) } } }))) } }
    };
    let disk = |it: &Value| {
        html! {
            td { b { (cell(&it["name"])) } }
            td { (bytes(&it["sizeBytes"])) " " small { @if let Some(is_rotational) = it["rotational"].as_bool() { @if is_rotational { "HDD" } @else { "SSD" } } } }
            td.wide { (cell(&it["model"])) " " small { (cell(&it["serial"])) } }
        }
    };
    let file_system = |it: &Value| {
        html! {
            td { b { (cell(&it["mountPoint"])) } }
            td.wide { @if let Some((used, size)) = it["usedBytes"].as_u64().zip(it["sizeBytes"].as_u64()) {
                meter aria-label="Used space" value=(used) max=(size) high=(size / 100 * 85) optimum="0" {}
            } }
            td { (bytes(&it["usedBytes"])) " of " (bytes(&it["sizeBytes"])) }
        }
    };
    let interface = |it: &Value| {
        html! {
            td { b { (cell(&it["name"])) } }
            td.wide { @for address in it["addresses"].as_array().into_iter().flatten() { p { code { (cell(address)) } } } }
            td { code { (cell(&it["mac"])) } }
            td { @if let Some(speed) = it["speedMbps"].as_u64() { (speed) " Mbit/s" } }
        }
    };
    html! {
        (list("Disks", "storage.disks", &["Name", "Size", "Model"], &disk))
        (list("File systems", "storage.filesystems", &["Mount point", "Usage", "Used"], &file_system))
        (list("Network", "network.interfaces", &["Interface", "Addresses", "MAC address", "Speed"], &interface))
    }
}
