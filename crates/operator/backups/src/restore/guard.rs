//! Decides what happens to a control plane node that a restore has marked.

use nico_api::etcd_restore::{Mark, Part};
use nico_distribution::{Stage, Survey};

/// The state of a marked machine.
#[derive(Clone, Debug)]
pub(super) struct Observed {
    pub(super) mark: Mark,
    /// Whether a cluster still claims the Machine.
    pub(super) is_claimed: bool,
    /// `None` if the host does not respond.
    pub(super) host: Option<Survey>,
    /// Whether a control plane node without a mark serves the cluster now. Observed only if [`needs_server`].
    pub(super) has_server: bool,
}

/// One idempotent step for a marked machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Stop,
    /// Starts the host with its old data.
    Resume,
    Empty,
    /// Deletes the machine's Node, which the emptied host could not take over.
    ForgetNode,
    /// Lets the emptied host join.
    Release,
    /// Removes the mark, unless another restore has replaced it.
    Unmark,
}

/// Whether the next step depends on a node that serves. Stopping a host never waits for that.
pub(super) fn needs_server(observed: &Observed) -> bool {
    let with_server = Observed {
        has_server: true,
        ..observed.clone()
    };
    plan(&with_server).contains(&Action::Release)
}

pub(super) fn plan(observed: &Observed) -> Vec<Action> {
    use Action::{Empty, ForgetNode, Release, Resume, Stop, Unmark};
    let Observed { mark, host, .. } = observed;
    // A machine that has left has been reset, and may soon have the data of another cluster.
    if !observed.is_claimed {
        return vec![Unmark];
    }
    let Some(host) = host else {
        return vec![];
    };
    let is_stopped = host.is_stopped_by(&mark.restore);
    // Stale data is still the last copy while no other node serves.
    let join = |actions: &[Action]| {
        if observed.has_server {
            actions.to_vec()
        } else {
            vec![]
        }
    };
    match mark.part {
        Part::Returning if !mark.is_stale => vec![Resume, Unmark],
        Part::Returning if host.stage_in(&mark.restore) == Some(Stage::Released) => {
            join(&[Release, Unmark])
        }
        Part::Stopped | Part::Returning if !is_stopped => vec![Stop],
        Part::First | Part::Stopped => vec![],
        Part::Returning => join(&[Empty, ForgetNode, Release, Unmark]),
    }
}
