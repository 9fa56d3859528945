//! The fields of a node that become documents of their own, but for its network interfaces.

use super::links::document;
use crate::error::Error;
use crate::yaml::{self, Checked as _, Value, Yaml};

/// Lists whose items are documents without their kind, and the fields that they may have.
const LISTS: [(&str, &str, &str); 3] = [
    (
        "extensionServices",
        "ExtensionServiceConfig",
        "name configFiles environment",
    ),
    ("volumes", "VolumeConfig", "name provisioning encryption"),
    (
        "userVolumes",
        "UserVolumeConfig",
        "name volumeType provisioning filesystem encryption",
    ),
];

/// The firewall, extension services and volumes.
pub(super) fn of_node(node: &Yaml) -> Result<Vec<Yaml>, Error> {
    let mut documents = Vec::new();
    if let Some(firewall) = node.field("ingressFirewall") {
        let action = firewall.required("defaultAction")?;
        documents.push(document(
            "NetworkDefaultActionConfig",
            action,
            vec![("ingress", Some(action.clone()))],
        ));
        for rule in firewall.list("rules")? {
            documents.push(of_item(
                "NetworkRuleConfig",
                rule,
                "name portSelector ingress",
            )?);
        }
    }
    for (key, kind, known) in LISTS {
        for item in node.list(key)? {
            documents.push(of_item(kind, item, known)?);
        }
    }
    Ok(documents)
}

fn of_item(kind: &str, item: &Yaml, known: &str) -> Result<Yaml, Error> {
    item.required("name")?;
    let fields = known.split(' ').map(|key| (key, item.field(key).cloned()));
    Ok(document(kind, item, fields.collect()))
}

/// The host name and the name servers, from Talos 1.12 on.
pub(super) fn of_host(node: &Yaml) -> Result<Vec<Yaml>, Error> {
    let mut documents = Vec::new();
    let servers = node.list("nameservers")?;
    let has_no_search = node.flag("disableSearchDomain")?;
    if has_no_search || !servers.is_empty() {
        let at = node
            .field("disableSearchDomain")
            .or(servers.first())
            .unwrap_or(node);
        let servers = servers.iter().map(|server| server.under("address"));
        let fields = vec![
            ("nameservers", yaml::list_of(servers.collect())),
            (
                "searchDomains",
                Some(at.with(Value::Bool(has_no_search)).under("disableDefault")),
            ),
        ];
        documents.push(document("ResolverConfig", at, fields));
    }
    if !node.flag("ignoreHostname")? {
        let name = node.required("hostname")?;
        let fields = vec![
            ("auto", Some(name.with_text("off"))),
            ("hostname", Some(name.with_text(name.as_text()?))),
        ];
        documents.push(document("HostnameConfig", name, fields));
    }
    Ok(documents)
}
