//! The two ways to configure links: `machine.network.interfaces`, and the documents of Talos 1.12.

use std::collections::BTreeSet;

use nico_yaml::Node;

use super::Configuration;
use super::fields::LINKS;
use crate::document::Document;
use crate::path::is_among;

const DHCP_CLIENTS: &str = "DHCPv4Config DHCPv6Config";

/// Whether documents of this kind replace a part of `machine.network.interfaces`.
pub(crate) fn is_link_document(kind: &str) -> bool {
    [
        LINKS,
        DHCP_CLIENTS,
        "LinkAliasConfig Layer2VIPConfig HCloudVIPConfig",
    ]
    .iter()
    .any(|kinds| is_among(kind, kinds))
}

impl Configuration {
    /// Whether Talos runs DHCP on the network cards that are not configured. One link or DHCP
    /// document turns this off for all cards (`RunDefaultDHCPOperators`).
    pub fn runs_default_dhcp(&self) -> bool {
        let mut kinds = self.documents.iter().map(Document::kind);
        !kinds.any(|kind| is_among(kind, LINKS) || is_among(kind, DHCP_CLIENTS))
    }

    /// Whether `wanted` moves links from the list of interfaces to documents, or back.
    pub fn changes_link_form(&self, wanted: &Self) -> bool {
        let documents = |configuration: &Self| {
            let documents = configuration.documents.iter();
            BTreeSet::from_iter(
                documents
                    .filter(|it| is_link_document(it.kind()))
                    .map(Document::name),
            )
        };
        self.interfaces().len() != wanted.interfaces().len() && documents(self) != documents(wanted)
    }

    /// The name and the CEL expression of each link alias.
    pub fn link_aliases(&self) -> Vec<(&str, &str)> {
        let aliases = self.all("LinkAliasConfig");
        aliases
            .filter_map(|it| it.text_at("name").zip(it.text_at("selector.match")))
            .collect()
    }

    /// The names of all links that are configured, also as members of a bond or a bridge. A name
    /// can be that of an alias.
    pub fn configured_links(&self) -> BTreeSet<&str> {
        let mut names = BTreeSet::new();
        for document in &self.documents {
            if is_among(document.kind(), LINKS) || is_among(document.kind(), DHCP_CLIENTS) {
                names.extend(
                    ["name", "parent"]
                        .iter()
                        .filter_map(|key| document.root.text_at(key)),
                );
                names.extend(
                    document
                        .root
                        .items_at("links")
                        .iter()
                        .filter_map(Node::text),
                );
            }
        }
        names.extend(
            self.interfaces()
                .iter()
                .filter_map(|it| it.text_at("interface")),
        );
        names
    }

    pub(crate) fn interfaces(&self) -> &[Node] {
        self.at("machine.network.interfaces")
            .map_or(&[], Node::items)
    }
}
