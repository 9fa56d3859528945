//! The input of topf's templates.

use std::net::IpAddr;

use nico_talos_config::Version;
use nico_template::{Value as Typed, timestamp};

use super::{Entry, Topf};
use crate::error::Error;
use crate::yaml::{Checked as _, Value, Yaml};

const MAP: &str = "map[string]interface {}";

impl Topf {
    /// The input of templates, with the names of topf's Go types.
    pub(super) fn data(&self, entry: &Entry, running: Version) -> Result<Typed, Error> {
        let text =
            |owner: &Yaml, key| Ok::<_, Error>(Typed::of(owner.text_of(key)?.unwrap_or_default()));
        let data = |owner: &Yaml| {
            owner
                .field("data")
                .map_or(Typed::zero(MAP), |it| self.decoded(it))
        };
        let node = &entry.fields;
        let ip = node.text_of("ip")?.map(|it| {
            it.parse()
                .map_or(it.to_owned(), |it: IpAddr| it.to_string())
        });
        let runtime = [("TalosVersion", Typed::of(running.to_string()))];
        let of_node = [
            ("Host", text(node, "host")?),
            ("IP", Typed::new("*netip.Addr", ip)),
            ("Role", Typed::new("config.NodeRole", node.text_of("role")?)),
            ("Data", data(node)),
            ("TalosVersion", text(node, "talosVersion")?),
            ("SchematicID", text(node, "schematicId")?),
            ("Factory", text(node, "factory")?),
            ("Platform", text(node, "platform")?),
            ("SecureBoot", Typed::of(node.flag("secureboot")?)),
            (
                "RuntimeData",
                Typed::record("config.RuntimeData", runtime, []),
            ),
        ];
        let fields = [
            ("ClusterName", Typed::of(&*self.cluster.name)),
            ("ClusterEndpoint", Typed::of(&*self.cluster.endpoint)),
            ("KubernetesVersion", text(&self.file, "kubernetesVersion")?),
            ("TalosVersion", text(&self.file, "talosVersion")?),
            (
                "SchematicID",
                text(self.owner(entry, "schematicId"), "schematicId")?,
            ),
            ("Data", data(&self.file)),
            ("Node", Typed::record("*config.Node", of_node, [])),
        ];
        Ok(Typed::record("*config.PatchContext", fields, []))
    }

    /// A value of `data`, as Go decodes it.
    fn decoded(&self, node: &Yaml) -> Typed {
        // The parsed file does not tell whether a string had quotes.
        let is_unquoted = |text: &str| {
            let number = node.place().line.saturating_sub(1);
            let before = self
                .text
                .lines()
                .nth(number)
                .and_then(|it| it.split_once(text));
            before.is_some_and(|(it, _)| !it.ends_with(['"', '\'']))
        };
        match &node.value {
            Value::List(items) => {
                Typed::list("[]interface {}", items.iter().map(|it| self.decoded(it)))
            }
            Value::Map(all) => Typed::map(
                MAP,
                all.iter().map(|(key, it)| (key.clone(), self.decoded(it))),
            ),
            Value::Text(text)
                if let Some(time) = timestamp(text)
                    && is_unquoted(text) =>
            {
                time
            }
            _ => node.to_json().into(),
        }
    }
}
