//! An entry of `nodes`, completed by `controlPlane` or `worker`.

use nico_talos_config::Role;

use crate::error::Error;
use crate::yaml::{self, Checked as _, Value, Yaml};

/// The fields of a node alone.
pub(super) const OWN: &str = "hostname ipAddress controlPlane installDisk installDiskSelector ignoreHostname \
    overridePatches overrideExtraManifests overrideMachineCertSANs";

/// The fields of a node or of its group. Those in the last line have no part in a machine configuration.
pub(super) const SHARED: &str = "nodeLabels nodeAnnotations nodeTaints machineDisks machineFiles \
    disableSearchDomain kernelModules nameservers networkInterfaces extraManifests certSANs patches \
    talosImageURL schematic machineSpec ingressFirewall extensionServices volumes userVolumes \
    noSchematicValidate imageSchematic filenameTmpl";

/// Lists of which a node has its own and its group's items, unless it sets the field beside them. True if the
/// group's come first.
const JOINED: [(&str, &str, bool); 3] = [
    ("patches", "overridePatches", true),
    ("extraManifests", "overrideExtraManifests", false),
    ("certSANs", "overrideMachineCertSANs", false),
];

/// The role of a node, and its fields with those of its group. A field of the node replaces the group's as a whole.
pub(super) fn complete(node: &Yaml, file: &Yaml) -> Result<(Role, Yaml), Error> {
    node.as_fields()?;
    let (role, group) = match node.flag("controlPlane")? {
        true => (Role::ControlPlane, file.field("controlPlane")),
        false => (Role::Worker, file.field("worker")),
    };
    let Some(group) = group else {
        return Ok((role, node.clone()));
    };
    group.as_fields()?;
    let mut fields = Vec::new();
    for name in OWN.split_whitespace().chain(SHARED.split_whitespace()) {
        let value = match JOINED.iter().find(|(list, ..)| *list == name) {
            Some((_, overrides, is_group_first)) if !node.flag(overrides)? => {
                let mut lists = [node.list(name)?, group.list(name)?];
                lists.rotate_left(usize::from(*is_group_first));
                yaml::list_of(lists.concat())
            }
            _ => {
                let own = node.field(name).filter(|value| !is_zero(name, value));
                own.or(group.field(name)).cloned()
            }
        };
        fields.push((name, value));
    }
    Ok((role, node.with_fields(fields)))
}

/// Go cannot tell `false` from a field that is not set, nor a `machineSpec` of nothing else.
fn is_zero(name: &str, value: &Yaml) -> bool {
    match &value.value {
        Value::Null => true,
        Value::Map(fields) if name == "machineSpec" => {
            fields.iter().all(|(name, value)| is_zero(name, value))
        }
        _ => value.is_false() || value.text() == Some(""),
    }
}
