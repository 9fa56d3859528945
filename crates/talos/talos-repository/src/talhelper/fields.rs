//! The fields of `talconfig.yaml` that go into the document `v1alpha1`, as small patches.

use nico_talos_config::{Cni, Configuration, Input, Role, Secrets, Version};
use nico_template::Context;

use crate::error::Error;
use crate::node::Cluster;
use crate::yaml::{self, Checked as _, Value, Yaml};

/// The input of Talos' own generation.
pub(super) fn input(
    file: &Yaml,
    cluster: &Cluster,
    secrets: &Secrets,
    talos: Version,
) -> Result<Input, Error> {
    let mut input = Input::new(
        &cluster.name,
        &cluster.endpoint,
        talos,
        cluster.kubernetes,
        secrets.clone(),
    );
    // talhelper takes these for an IPv6 endpoint, too.
    input.pod_subnets = vec!["10.244.0.0/16".to_owned()];
    input.service_subnets = vec!["10.96.0.0/12".to_owned()];
    input.allow_scheduling_on_control_planes =
        file.flag("allowSchedulingOnControlPlanes")? || file.flag("allowSchedulingOnMasters")?;
    if let Some(cni) = file.field("cniConfig") {
        let name = cni.required("name")?;
        input.cni = Some(match name.as_text()? {
            "flannel" => Cni::Flannel,
            "none" => Cni::None,
            "custom" => Cni::Custom(Vec::new()),
            _ => return Err(name.invalid("the CNI name must be `flannel`, `custom` or `none`")),
        });
    }
    Ok(input)
}

/// The patches for the top of the file. Some repeat what was generated, so that it has a line.
pub(super) fn of_cluster(file: &Yaml, role: Role) -> Result<Vec<Yaml>, Error> {
    let mut values = vec![
        ("endpoint", "cluster.controlPlane.endpoint"),
        ("domain", "cluster.network.dnsDomain"),
        ("cniConfig", "cluster.network.cni"),
    ];
    let mut lists = vec![
        ("clusterPodNets", "cluster.network.podSubnets"),
        ("clusterSvcNets", "cluster.network.serviceSubnets"),
        ("additionalMachineCertSans", "machine.certSANs"),
        ("inlineManifests", "cluster.inlineManifests"),
    ];
    if role == Role::ControlPlane {
        values.push(("clusterName", "cluster.clusterName"));
        lists.push(("additionalApiServerCertSans", "cluster.apiServer.certSANs"));
    }
    moved(file, &values, &lists)
}

/// The patches for the fields of a node, but for its labels.
pub(super) fn of_node(node: &Yaml, has_documents: bool) -> Result<Vec<Yaml>, Error> {
    let mut values = vec![
        ("installDisk", "machine.install.disk"),
        ("installDiskSelector", "machine.install.diskSelector"),
    ];
    let mut lists = vec![
        ("machineDisks", "machine.disks"),
        ("kernelModules", "machine.kernel.modules"),
        ("machineFiles", "machine.files"),
        ("certSANs", "machine.certSANs"),
    ];
    let mut parts = Vec::new();

    if !has_documents {
        lists.push(("nameservers", "machine.network.nameservers"));
        lists.push(("networkInterfaces", "machine.network.interfaces"));
        if !node.flag("ignoreHostname")? {
            values.push(("hostname", "machine.network.hostname"));
        }
        if let (true, Some(field)) = (
            node.flag("disableSearchDomain")?,
            node.field("disableSearchDomain"),
        ) {
            parts.push(
                field
                    .with(Value::Bool(true))
                    .under("machine.network.disableSearchDomain"),
            );
        }
        // Later versions, and machines that boot a UKI, take the arguments from the image alone.
        let boots_uki = node
            .field("machineSpec")
            .map_or(Ok(false), |spec| spec.flag("useUKI"))?;
        let customization = node
            .field("schematic")
            .and_then(|all| all.field("customization"));
        if let Some(customization) = customization.filter(|_| !boots_uki) {
            parts.extend(moved(
                customization,
                &[],
                &[("extraKernelArgs", "machine.install.extraKernelArgs")],
            )?);
        }
    }
    parts.extend(moved(node, &values, &lists)?);
    Ok(parts)
}

/// Patches that put single values and lists at other paths.
fn moved(
    owner: &Yaml,
    values: &[(&str, &str)],
    lists: &[(&str, &str)],
) -> Result<Vec<Yaml>, Error> {
    let mut parts = Vec::new();
    for (key, path) in values {
        parts.extend(owner.field(key).map(|value| value.under(path)));
    }
    for (key, path) in lists {
        parts.extend(yaml::list_of(owner.list(key)?.to_vec()).map(|list| list.under(path)));
    }
    Ok(parts)
}

/// The patches for labels, annotations and taints. They replace the generated ones. Without a context,
/// templates are left out.
pub(super) fn labels(
    node: &Yaml,
    generated: &Configuration,
    mut context: Option<&mut Context<'_>>,
) -> Result<Vec<Yaml>, Error> {
    let mut parts = Vec::new();
    for key in ["nodeLabels", "nodeAnnotations", "nodeTaints"] {
        let Some(map) = node.field(key) else {
            continue;
        };
        let path = format!("machine.{key}");
        let has_labels = |it: &serde_json::Value| {
            it["machine"][key]
                .as_object()
                .is_some_and(|it| !it.is_empty())
        };
        if key == "nodeLabels" && generated.documents().iter().any(has_labels) {
            parts.push(map.with_text("delete").under("$patch").under(&path));
        }
        for (name, value) in map.as_fields()? {
            let mut text = map.text_of(name)?.unwrap_or_default().to_owned();
            if key != "nodeTaints" && text.contains("{{") {
                let Some(context) = &mut context else {
                    continue;
                };
                text = nico_template::expand(&text, &value.place(), context)?.text;
            }
            let label = value.with_fields(vec![(name, Some(value.with_text(text)))]);
            parts.push(label.under(&path));
        }
    }
    Ok(parts)
}
