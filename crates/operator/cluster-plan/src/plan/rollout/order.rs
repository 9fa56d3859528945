//! Decides whether control plane nodes or workers are updated first, based on changes to the Kubernetes
//! version and the join token.
//!
//! Under Kubernetes' version skew policy, a kubelet must not be newer than its API server, and an API
//! server is upgraded one minor version at a time.

use nico_api::kubernetes_cluster::{Rollback, RolloutOrder};

use crate::role::Role;

use super::super::readiness::{ConfigurationState, MachineState};
use super::super::version::Version;

/// The role that is updated first, and the reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Order {
    /// `WorkersFirst` or `ControlPlaneFirst`.
    pub first: RolloutOrder,
    /// The reason, worded to follow "because".
    pub why: String,
}

/// Decides which role is updated first. `so_far` is the order that this rollout has used until now.
///
/// # Errors
/// The reason why the version change is refused until a user sets the order explicitly. A rollback
/// must allow a downgrade itself, because a commit that sets the order would end the rollback.
pub fn decide(
    configured: RolloutOrder,
    so_far: Option<RolloutOrder>,
    members: &[MachineState],
    rollback: Option<&Rollback>,
) -> Result<Order, String> {
    let mut changes: Vec<Change<'_>> = members.iter().filter_map(Change::of).collect();
    if let Some(rollback) = rollback {
        let mut downgrades = changes.iter().filter(|change| change.to < change.from);
        if let Some(refused) = downgrades.find_map(Change::refusal)
            && !rollback.allow_downgrade
        {
            return Err(format!(
                "{refused}; run `nico rollback` with --allow-downgrade to proceed anyway, or with --cancel"
            ));
        }
        for change in &mut changes {
            change.to = change.to.max(change.from);
        }
    }
    if configured != RolloutOrder::Auto {
        return Ok(Order {
            first: configured,
            why: "rollout.order requires it".to_owned(),
        });
    }
    if let Some(refused) = changes.iter().find_map(Change::refusal) {
        return Err(format!(
            "{refused}; set rollout.order explicitly to proceed anyway"
        ));
    }
    let upgrade = changes.iter().find(|change| change.to > change.from);
    let (first, why) = match (upgrade, so_far) {
        (None, _) if members.iter().any(|member| member.has_old_token) => (
            RolloutOrder::ControlPlaneFirst,
            "the servers need the new join token before the agents".to_owned(),
        ),
        // The versions are read from the Nodes of the machines that await their update. Those Nodes may be
        // missing briefly, which must not change the order.
        (None, Some(so_far)) if changes.is_empty() => {
            (so_far, "the rollout started in this order".to_owned())
        }
        (None, None) if changes.is_empty() => (
            RolloutOrder::WorkersFirst,
            "the Kubernetes version is unknown".to_owned(),
        ),
        (None, _) => (
            RolloutOrder::WorkersFirst,
            "this is not a Kubernetes upgrade".to_owned(),
        ),
        (Some(upgrade), _) => (
            RolloutOrder::ControlPlaneFirst,
            format!(
                "Kubernetes is upgraded from {} to {}",
                upgrade.from, upgrade.to
            ),
        ),
    };
    Ok(Order { first, why })
}

/// The running and the staged Kubernetes version of one machine.
struct Change<'a> {
    member: &'a MachineState,
    from: Version,
    to: Version,
}

impl<'a> Change<'a> {
    /// Returns `None` if nothing is staged, or a version is unknown.
    fn of(member: &'a MachineState) -> Option<Self> {
        let ConfigurationState::Staged(staged) = &member.configuration else {
            return None;
        };
        let from = member.kubernetes_version()?;
        Some(Self {
            member,
            from: Version::read(from)?,
            to: Version::read(staged.kubernetes_version.as_deref()?)?,
        })
    }

    fn refusal(&self) -> Option<String> {
        if self.member.role != Role::ControlPlane {
            return None;
        }
        let Self { member, from, to } = self;
        let machine = &member.machine;
        if to < from {
            Some(format!(
                "{machine} would be downgraded from Kubernetes {from} to {to}, which may corrupt its etcd data"
            ))
        } else if to.minor() > (from.minor().0, from.minor().1 + 1) {
            Some(format!(
                "{machine} would be upgraded from Kubernetes {from} to {to}, which is more than one minor version"
            ))
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observed::Node;
    use crate::plan::readiness::StagedRevision;

    fn member(line: &str) -> MachineState {
        let words: Vec<&str> = line.split(' ').collect();
        let [name, from, to] = words[..] else {
            panic!("{line}")
        };
        MachineState {
            configuration: ConfigurationState::Staged(StagedRevision {
                kubernetes_version: (to != "-").then(|| to.to_owned()),
                is_running: false,
            }),
            observed_node: Some(Node {
                kubelet_version: (from != "-").then(|| from.to_owned()),
                ..Node::default()
            }),
            ..super::super::tests::member(&format!("{name} staged ready"))
        }
    }

    fn first(lines: &[&str]) -> Result<RolloutOrder, String> {
        let members: Vec<MachineState> = lines.iter().map(|line| member(line)).collect();
        decide(RolloutOrder::Auto, None, &members, None).map(|order| order.first)
    }

    #[test]
    fn control_plane_nodes_go_first_in_a_kubernetes_upgrade() {
        use RolloutOrder::{ControlPlaneFirst, WorkersFirst};
        let table: &[(&[&str], RolloutOrder)] = &[
            (
                &["cp-01 v1.30.1+k3s1 1.31.0", "w-01 v1.30.1+k3s1 1.31.0"],
                ControlPlaneFirst,
            ),
            (
                &["cp-01 v1.31.0 1.31.0", "w-01 v1.30.1 1.31.0"],
                ControlPlaneFirst,
            ),
            (
                &["cp-01 v1.31.0 1.31.2", "w-01 v1.31.0 1.31.2"],
                ControlPlaneFirst,
            ),
            (
                &["cp-01 v1.31.0 1.31.0", "w-01 v1.31.0 1.31.0"],
                WorkersFirst,
            ),
            (&["w-01 v1.31.0 1.30.0"], WorkersFirst),
            (&["cp-01 v1.31.0 -", "w-01 - 1.31.0"], WorkersFirst),
        ];
        for (lines, expected) in table {
            assert_eq!(first(lines), Ok(*expected), "{lines:?}");
        }
    }

    #[test]
    fn control_plane_nodes_go_first_when_the_join_token_changes() {
        let mut members = [
            member("cp-01 v1.31.0 1.31.0"),
            member("w-01 v1.31.0 1.31.0"),
        ];
        members[1].has_old_token = true;
        let order = decide(RolloutOrder::Auto, None, &members, None).unwrap();
        assert_eq!(order.first, RolloutOrder::ControlPlaneFirst);
    }

    #[test]
    fn a_rollout_keeps_its_order_while_the_versions_are_unknown() {
        use RolloutOrder::{Auto, ControlPlaneFirst, WorkersFirst};
        for (line, so_far, expected) in [
            ("cp-01 - 1.31.0", Some(ControlPlaneFirst), ControlPlaneFirst),
            ("cp-01 - 1.31.0", None, WorkersFirst),
            (
                "cp-01 v1.31.0 1.31.0",
                Some(ControlPlaneFirst),
                WorkersFirst,
            ),
        ] {
            let order = decide(Auto, so_far, &[member(line)], None).unwrap();
            assert_eq!(order.first, expected, "{line} {so_far:?}");
        }
    }

    #[test]
    fn skipping_a_minor_version_or_downgrading_the_control_plane_is_refused() {
        for (line, word) in [
            ("cp-01 v1.30.1 1.32.0", "more than one minor"),
            ("cp-01 v1.31.2 1.31.0", "downgraded"),
        ] {
            let refusal = first(&[line]).unwrap_err();
            assert!(refusal.contains(word), "{refusal}");
            assert!(refusal.contains("rollout.order"), "{refusal}");
            let explicit = decide(RolloutOrder::WorkersFirst, None, &[member(line)], None);
            assert_eq!(explicit.unwrap().first, RolloutOrder::WorkersFirst);
        }
    }

    #[test]
    fn a_rollback_downgrades_the_control_plane_only_if_it_allows_that() {
        use RolloutOrder::{Auto, ControlPlaneFirst, WorkersFirst};
        for (configured, line, allow_downgrade, expected) in [
            (Auto, "cp-01 v1.31.2 1.31.2", false, Some(WorkersFirst)),
            (Auto, "w-01 v1.31.2 1.31.0", false, Some(WorkersFirst)),
            (Auto, "cp-01 v1.31.2 1.31.0", false, None),
            (ControlPlaneFirst, "cp-01 v1.31.2 1.31.0", false, None),
            (Auto, "cp-01 v1.31.2 1.31.0", true, Some(WorkersFirst)),
        ] {
            let rollback = Rollback {
                allow_downgrade,
                ..Rollback::default()
            };
            match decide(configured, None, &[member(line)], Some(&rollback)) {
                Ok(order) => assert_eq!(Some(order.first), expected, "{line}"),
                Err(why) => assert!(expected.is_none() && why.contains("--allow-downgrade")),
            }
        }
    }
}
