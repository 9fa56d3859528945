//! The scripts of a backup and a restore. Those of a restore also need systemd, `flock` and `tar`, and can be
//! repeated after an interruption at any point.

use super::{CONTROL_PLANE, ETCD, HOOKS, INSPECT, MAINTENANCE, RESTART, assemble, quote};
use crate::Distribution;

const FENCE: &str = include_str!("fence.sh");
const NODES: &str = include_str!("nodes.sh");
const PODS: &str = include_str!("pods.sh");
const REJOIN: &str = include_str!("rejoin.sh");
const RESTORE: &str = include_str!("restore.sh");
const SNAPSHOT: &str = include_str!("snapshot.sh");
const STARTUP: &str = include_str!("startup.sh");
const SURVEY: &str = include_str!("survey.sh");

/// The same directory as in `fence.sh`.
const STATE: &str = "/var/lib/kubelet/nico-restore";

/// Prints the cluster's secrets, and then streams a snapshot of etcd. `snapshot.sh` describes the output.
pub fn read_backup() -> String {
    assemble(&[ETCD, SNAPSHOT], "read_backup")
}

/// Inspects the host, and reports its progress in a restore. [`Survey::parse`](crate::Survey::parse) reads the output.
pub fn survey() -> String {
    call("survey", &[])
}

/// Prints the join token of a k3s or RKE2 server. [`token`](crate::token) reads the output.
pub fn read_token() -> String {
    call("read_token", &[])
}

/// Lets a k3s or RKE2 server replace the join token, which [`read_token`] then prints.
pub fn rotate_token() -> String {
    call("rotate_token", &[])
}

/// Deletes the Node and the node password of a machine, through the host's own API server.
pub fn forget_node(name: &str) -> String {
    call("forget_node", &[name])
}

/// Like [`forget_node`], but keeps the Node.
pub fn forget_node_password(name: &str) -> String {
    call("forget_password", &[name])
}

/// Lets an emptied host take its Node over, with its labels, taints and Pod ranges.
pub fn hand_over_node(name: &str) -> String {
    call("hand_over_node", &[name])
}

/// Revokes the personal kubeconfigs, whose ServiceAccounts have this label. Those that are `kept`, as `NAME=UID`, stay.
pub fn revoke_accounts(label: &str, kept: &[&str]) -> String {
    call("revoke_accounts", &[&[label], kept].concat())
}

/// Makes a Node not Ready until its kubelet reports.
pub fn distrust_node(name: &str) -> String {
    call("distrust_node", &[name])
}

/// Waits up to two minutes until the kubelet of a Node renews its Lease.
pub fn wait_for_lease(name: &str) -> String {
    call("wait_for_lease", &[name])
}

/// Waits until k0s tells its workers the address of this controller.
pub fn wait_for_worker_profile() -> String {
    call("wait_for_worker_profile", &[])
}

/// Prints `restore-ranges: ` and the Pod ranges of a Node, for [`Scripts::align_pods`].
pub fn read_ranges(name: &str) -> String {
    call("read_ranges", &[name])
}

/// Prints `etcd-hash: HASH COMPACTED REVISION` for the host's member. `revision` is that of another member's output,
/// or empty for the current one.
pub fn hash_keys(revision: &str) -> String {
    call("hash_keys", &[revision])
}

/// The scripts of one restore.
#[derive(Clone, Copy, Debug)]
pub struct Scripts<'a> {
    /// The ID of the restore.
    pub id: &'a str,
    /// The cluster's distribution.
    pub distribution: Distribution,
}

impl Scripts<'_> {
    /// Unpacks a backup from standard input. Unlike the others, this script is an argument of `sh -c`.
    pub fn receive_backup(self) -> String {
        format!(
            "umask 077; d={STATE}/backup.new; rm -rf {STATE}/backup* && mkdir -p $d && tar -x -C $d || \
             {{ rm -rf $d; exit 1; }}"
        )
    }

    /// Records that the received backup is complete.
    pub fn accept_backup(self) -> String {
        let id = quote(self.id);
        format!("sync -f {STATE} && mv {STATE}/backup.new {STATE}/backup-{id}\n")
    }

    /// Stops Kubernetes, and keeps it from starting, also at boot. The host returns to its old data if an earlier
    /// restore has not ended on it, unless that is the one that it `keeps`.
    pub fn stop(self, keeps: Option<&str>) -> String {
        self.call("stop_host", &[keeps.unwrap_or_default()])
    }

    /// Starts a stopped host as the only member of etcd, with the received backup, and waits for its API server.
    /// The old data is kept, and a reboot stops the host again.
    pub fn restore(self) -> String {
        self.call("start_alone", &["restore"])
    }

    /// Like [`Self::restore`], with a copy of the host's own data.
    pub fn recover(self) -> String {
        self.call("start_alone", &["recover"])
    }

    /// Makes a restore or a recovery permanent, and deletes the old data.
    pub fn complete(self) -> String {
        self.call("complete_restore", &[])
    }

    /// Starts the host with the data that it had before, or with that of the restore that it `keeps`.
    pub fn resume(self, keeps: Option<&str>) -> String {
        self.call("resume_host", &[keeps.unwrap_or_default()])
    }

    /// Deletes the etcd data and the credentials of a stopped host.
    pub fn empty(self) -> String {
        self.call("empty_host", &[])
    }

    /// Lets an emptied host join the cluster of the control plane node at `server`. The script contains the token.
    pub fn release(self, server: &str, token: &str) -> String {
        self.call("release_host", &[server, token])
    }

    /// Restarts Kubernetes on a worker, with `server` if its own is gone. The script contains the token.
    pub fn restart_worker(self, server: &str, token: &str) -> String {
        self.call("restart_worker", &[server, token])
    }

    /// Rebuilds the host's Pod network unless it uses these `ranges`, and restarts all containers if asked.
    pub fn align_pods(self, ranges: &str, restarts: bool) -> String {
        self.call(
            "align_host",
            &[ranges, if restarts { "restart" } else { "keep" }],
        )
    }

    /// Removes all traces of the restore from a host on which it has ended.
    pub fn clean_up(self) -> String {
        self.call("clean_up", &[])
    }

    fn call(self, function: &str, arguments: &[&str]) -> String {
        call(
            function,
            &[&[self.id, self.distribution.as_str()], arguments].concat(),
        )
    }
}

fn call(function: &str, arguments: &[&str]) -> String {
    let parts = [
        HOOKS,
        ETCD,
        CONTROL_PLANE,
        INSPECT,
        RESTART,
        SNAPSHOT,
        MAINTENANCE,
        FENCE,
        SURVEY,
        STARTUP,
        PODS,
        REJOIN,
        RESTORE,
        NODES,
    ];
    let arguments = Vec::from_iter(arguments.iter().copied().map(quote));
    assemble(&parts, &format!("{function} {}", arguments.join(" ")))
}
