//! Chooses the role of each machine. No I/O.

use kube::ResourceExt;
use nico_api::Machine;

use crate::error::Error;

/// Returns whether a machine that joins an existing cluster becomes a control plane node.
pub(super) fn is_control_plane(named: &[String], machine: &Machine) -> bool {
    named.contains(&machine.name_any()) || machine.label("role") == Some("control-plane")
}

/// Checks that all names belong to `machines`.
pub(super) fn check_names(named: &[String], machines: &[Machine]) -> Result<(), Error> {
    let is_known = |name: &String| machines.iter().any(|it| it.name_any() == *name);
    match named.iter().find(|name| !is_known(name)) {
        Some(unknown) => Err(Error::Refused(format!(
            "{unknown} is not an accepted and available Machine; run `nico machines` to list them"
        ))),
        None => Ok(()),
    }
}

/// Chooses the control plane nodes of a new cluster: the named machines,
/// otherwise those labeled `role=control-plane`, otherwise the first three that are not labeled `role=worker`.
/// In the last case, only one is chosen if there are fewer than three, because two etcd members
/// tolerate no more failures than one.
pub(super) fn control_plane(named: &[String], machines: &[Machine]) -> Result<Vec<String>, Error> {
    let with = |is_role: fn(Option<&str>) -> bool| -> Vec<String> {
        machines
            .iter()
            .filter(|it| is_role(it.label("role")))
            .map(ResourceExt::name_any)
            .collect()
    };
    check_names(named, machines)?;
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
    use serde_json::json;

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
