//! Order of the roles in a rollout, by the change of the Kubernetes version and of the join token.
//!
//! A kubelet must not be newer than its API server, and an API server goes up one minor version
//! at a time (Kubernetes' version skew policy).

use nico_api::kubernetes_cluster::RolloutOrder;

use crate::role::Role;

use super::super::readiness::{ConfigurationState, MachineState};
use super::super::version::Version;

/// Which role goes first, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Order {
    /// `WorkersFirst` or `ControlPlaneFirst`.
    pub first: RolloutOrder,
    /// Why, for a person.
    pub why: String,
}

/// Decides which role goes first. `so_far` did in this rollout until now.
///
/// # Errors
/// Why the change is refused until a person sets the order by hand.
pub fn decide(
    wanted: RolloutOrder,
    so_far: Option<RolloutOrder>,
    members: &[MachineState],
) -> Result<Order, String> {
    if wanted != RolloutOrder::Auto {
        return Ok(Order {
            first: wanted,
            why: "rollout.order says so".to_owned(),
        });
    }
    let changes: Vec<Change<'_>> = members.iter().filter_map(Change::of).collect();
    if let Some(refused) = changes.iter().find_map(Change::refusal) {
        return Err(format!(
            "{refused}; set rollout.order by hand if that is what you want"
        ));
    }
    let rise = changes.iter().find(|change| change.to > change.from);
    let (first, why) = match (rise, so_far) {
        (None, _) if members.iter().any(|member| member.has_old_token) => (
            RolloutOrder::ControlPlaneFirst,
            "an agent with the new join token finds no server before those have it".to_owned(),
        ),
        // The Nodes of those that wait may be away for a moment.
        (None, Some(so_far)) if changes.is_empty() => (so_far, "the rollout began so".to_owned()),
        (None, None) if changes.is_empty() => (
            RolloutOrder::WorkersFirst,
            "the version of Kubernetes cannot be told".to_owned(),
        ),
        (None, _) => (
            RolloutOrder::WorkersFirst,
            "the version of Kubernetes does not rise".to_owned(),
        ),
        (Some(rise), _) => (
            RolloutOrder::ControlPlaneFirst,
            format!("Kubernetes goes from {} to {}", rise.from, rise.to),
        ),
    };
    Ok(Order { first, why })
}

/// What happens to the version of Kubernetes on one machine.
struct Change<'a> {
    member: &'a MachineState,
    from: Version,
    to: Version,
}

impl<'a> Change<'a> {
    /// `None` when nothing happens, or it cannot be told.
    fn of(member: &'a MachineState) -> Option<Self> {
        let ConfigurationState::Staged(prepared) = &member.configuration else {
            return None;
        };
        let from = member.seen.as_ref()?.kubelet_version.as_deref()?;
        Some(Self {
            member,
            from: Version::read(from)?,
            to: Version::read(prepared.kubernetes_version.as_deref()?)?,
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
                "{machine} would go down from Kubernetes {from} to {to}, which etcd data may not survive"
            ))
        } else if to.minor() > (from.minor().0, from.minor().1 + 1) {
            Some(format!(
                "{machine} would go up from Kubernetes {from} to {to}, more than one minor version"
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
    use crate::plan::readiness::Prepared;

    fn member(line: &str) -> MachineState {
        let words: Vec<&str> = line.split(' ').collect();
        let [name, from, to] = words[..] else {
            panic!("{line}")
        };
        MachineState {
            configuration: ConfigurationState::Staged(Prepared {
                kubernetes_version: (to != "-").then(|| to.to_owned()),
                is_running: false,
            }),
            seen: Some(Node {
                kubelet_version: (from != "-").then(|| from.to_owned()),
                ..Node::default()
            }),
            ..super::super::tests::member(&format!("{name} staged ready"))
        }
    }

    fn first(lines: &[&str]) -> Result<RolloutOrder, String> {
        let members: Vec<MachineState> = lines.iter().map(|line| member(line)).collect();
        decide(RolloutOrder::Auto, None, &members).map(|order| order.first)
    }

    #[test]
    fn control_planes_go_first_when_the_version_rises() {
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
    fn control_planes_go_first_when_there_is_another_join_token() {
        let mut members = [
            member("cp-01 v1.31.0 1.31.0"),
            member("w-01 v1.31.0 1.31.0"),
        ];
        members[1].has_old_token = true;
        let order = decide(RolloutOrder::Auto, None, &members).unwrap();
        assert_eq!(order.first, RolloutOrder::ControlPlaneFirst);
    }

    #[test]
    fn a_rollout_keeps_its_order_while_no_version_can_be_told() {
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
            let order = decide(Auto, so_far, &[member(line)]).unwrap();
            assert_eq!(order.first, expected, "{line} {so_far:?}");
        }
    }

    #[test]
    fn a_skip_of_minor_versions_and_a_step_back_of_a_control_plane_are_refused() {
        for (line, word) in [
            ("cp-01 v1.30.1 1.32.0", "more than one minor"),
            ("cp-01 v1.31.2 1.31.0", "go down"),
        ] {
            let refusal = first(&[line]).unwrap_err();
            assert!(refusal.contains(word), "{refusal}");
            assert!(refusal.contains("rollout.order"), "{refusal}");
            let by_hand = decide(RolloutOrder::WorkersFirst, None, &[member(line)]);
            assert_eq!(by_hand.unwrap().first, RolloutOrder::WorkersFirst);
        }
    }
}
