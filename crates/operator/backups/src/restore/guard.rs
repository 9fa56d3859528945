//! Decides what happens to a node that a restore has marked.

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
    /// Whether a control plane node with current data serves the cluster now. Observed only if [`needs_server`].
    pub(super) has_server: bool,
}

/// One idempotent step for a marked machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Stop,
    /// Starts the host with its old data.
    Resume,
    Empty,
    /// Prepares the machine's Node and its Pods for the emptied host.
    HandOver,
    /// Lets the emptied host join.
    Release,
    /// Changes the mark, so that the cluster joins the host.
    MarkRejoining,
    /// Compares the data of the new member with the cluster's, and removes the traces of the restore.
    Finish,
    /// Lets a worker notice the restore.
    Reconnect,
    /// Removes the mark, unless another restore has replaced it.
    Unmark,
}

/// Whether the next step depends on a node that serves. Stopping a host never waits for that.
pub(super) fn needs_server(observed: &Observed) -> bool {
    let with = |has_server| {
        plan(&Observed {
            has_server,
            ..observed.clone()
        })
    };
    with(true) != with(false)
}

pub(super) fn plan(observed: &Observed) -> Vec<Action> {
    use Action::{
        Empty, Finish, HandOver, MarkRejoining, Reconnect, Release, Resume, Stop, Unmark,
    };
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
            join(&[Release, MarkRejoining])
        }
        Part::Stopped | Part::Returning if !is_stopped => vec![Stop],
        Part::Returning => join(&[Empty, HandOver, Release, MarkRejoining]),
        Part::Rejoining if host.has_joined() => join(&[Finish, Unmark]),
        Part::Worker => join(&[Reconnect, Unmark]),
        Part::First | Part::Stopped | Part::Rejoining => vec![],
    }
}
