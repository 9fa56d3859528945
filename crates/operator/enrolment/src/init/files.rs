//! Generates the files of a new repository that do not depend on hardware. No I/O.

use kube::ResourceExt;
use nico_api::{KubernetesCluster, Machine};
use nico_cluster_plan::plan::topology::quote;
use serde_json::json;

use super::Options;
use super::template::{self, Files};
use crate::error::Error;
use crate::manifests;

/// The flake reference of the `nixpkgs` input in `examples/flake`.
pub const NIXPKGS: &str = "github:NixOS/nixpkgs/nixos-26.05";

/// The flake reference of the `disko` input in `examples/flake`.
pub const DISKO: &str = "github:nix-community/disko";

/// Returns the example flake, and the manifests of the cluster and its machines.
pub(super) fn common(options: &Options, machines: &[Machine]) -> Result<Files, Error> {
    let with_inputs = |text: &str| {
        let text = text.replace(&quote(NIXPKGS), &quote(&options.nixpkgs));
        text.replace(&quote(DISKO), &quote(&options.disko))
    };
    let mut files: Files = template::current()
        .into_iter()
        .map(|(path, text)| (path, with_inputs(&text)))
        .collect();
    let control_plane = control_plane(&options.control_plane, machines)?;
    let names = machines.iter().map(ResourceExt::name_any);
    let workers: Vec<String> = names.filter(|name| !control_plane.contains(name)).collect();
    let mut cluster = json!(KubernetesCluster::default());
    cluster["metadata"] = json!({"name": options.cluster, "namespace": machines[0].namespace()});
    cluster["spec"] = json!({"gitRepo": options.repository, "ref": "main", "controlPlane": {"machines": control_plane}});
    if !workers.is_empty() {
        cluster["spec"]["dataPlane"] = json!({"machines": workers});
    }
    let delivery = "  # With `Flake`, the join token and SSH key go into the Nix store. With `Host`, they are copied to each machine.\n  \
                    secretDelivery: Flake\n";
    files.insert(
        "manifests/cluster.yaml".to_owned(),
        manifests::yaml(&cluster) + delivery,
    );
    let machines: Vec<String> = machines.iter().map(manifests::yaml).collect();
    files.insert("manifests/machines.yaml".to_owned(), machines.join("---\n"));
    Ok(files)
}

/// Chooses the control plane nodes: the named machines, otherwise those labeled `role=control-plane`, otherwise the
/// first three that are not labeled `role=worker`. In the last case, only one is chosen if there are fewer than three,
/// because two etcd members tolerate no more failures than one.
fn control_plane(named: &[String], machines: &[Machine]) -> Result<Vec<String>, Error> {
    let with = |is_role: fn(Option<&str>) -> bool| -> Vec<String> {
        machines
            .iter()
            .filter(|it| is_role(it.label("role")))
            .map(ResourceExt::name_any)
            .collect()
    };
    if let Some(unknown) = named.iter().find(|name| !with(|_| true).contains(name)) {
        return Err(Error::Refused(format!(
            "{unknown} is not an accepted and available Machine; run `nico machines` to list them"
        )));
    }
    let mut first = with(|role| role != Some("worker"));
    first.truncate(if first.len() < 3 { 1 } else { 3 });
    let choices = [
        named.to_vec(),
        with(|role| role == Some("control-plane")),
        first,
    ];
    let chosen = choices.into_iter().find(|names| !names.is_empty());
    chosen.ok_or_else(|| {
        Error::Refused(
            "all machines have the label role=worker; choose a control plane node with --control-plane".to_owned(),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_plane_nodes_are_chosen_by_name_then_label_then_order() {
        for (named, roles, expected) in [
            (None, &["", ""][..], Some("0")),
            (None, &["worker", "", "", "", ""], Some("123")),
            (None, &["", "control-plane", ""], Some("1")),
            (Some("2"), &["", "control-plane", ""], Some("2")),
            (Some("7"), &[""], None),
            (None, &["worker"], None),
        ] {
            let machine = |(name, role): (usize, _)| {
                let metadata = json!({"name": name.to_string(), "labels": {"role": role}});
                serde_json::from_value(json!({"metadata": metadata, "spec": {}})).unwrap()
            };
            let machines: Vec<Machine> = roles.iter().enumerate().map(machine).collect();
            let chosen = control_plane(named.map(str::to_owned).as_slice(), &machines);
            assert_eq!(
                chosen.ok().map(|it| it.concat()).as_deref(),
                expected,
                "{roles:?}"
            );
        }
    }
}
