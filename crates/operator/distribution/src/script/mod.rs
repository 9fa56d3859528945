//! Scripts for `sh -s`, run as root on a host.
//!
//! Each script detects the distribution itself and takes no arguments. It needs a POSIX shell,
//! coreutils, `grep`, `sed`, and `curl` with HTTP/2. Only [`read_kubeconfig`], [`create_join_credentials`],
//! [`read_earlier_cluster`], [`read_settings`], [`restore::read_backup`] and [`restore::read_token`] print secrets. A script exits with
//! code 0 on success, and explains a failure on standard error.
//!
//! A hook in `/etc/nico/kubernetes` replaces the built-in operation: see
//! `docs/guide/distributions.md`.
//!
//! Three environment variables serve tests: `NICO_ROOT` is a prefix for every path,
//! `NICO_ETCD_TIMEOUT` is the number of seconds for which a removal is retried, and
//! `NICO_HOOK_TIMEOUT` is the number of seconds that a hook may take.

pub mod restore;
pub mod shutdown;

use nico_etcd::MemberId;

use crate::{Distribution, JoinCredentials, JoinRole};

const HOST: &str = include_str!("host.sh");
const HOOKS: &str = include_str!("hooks.sh");
const CERTIFICATES: &str = include_str!("certificates.sh");
const CONTROL_PLANE: &str = include_str!("control_plane.sh");
const CREDENTIALS: &str = include_str!("credentials.sh");
const EARLIER: &str = include_str!("earlier.sh");
const ETCD: &str = include_str!("etcd.sh");
const INSPECT: &str = include_str!("inspect.sh");
const JOIN: &str = include_str!("join.sh");
const KUBECONFIG: &str = include_str!("kubeconfig.sh");
const MAINTENANCE: &str = include_str!("maintenance.sh");
const MEMBERSHIP: &str = include_str!("membership.sh");
const RESTART: &str = include_str!("restart.sh");
const ROLE: &str = include_str!("role.sh");
const SETTINGS: &str = include_str!("settings.sh");

/// The exit code of [`read_kubeconfig`] if the host has no kubeconfig.
pub const NO_KUBECONFIG: u32 = 44;

/// Checks the host's own control plane, within about 7 seconds.
/// [`Inspection::parse`](crate::Inspection::parse) reads the output.
pub fn inspect() -> String {
    assemble(&[HOOKS, ETCD, CONTROL_PLANE, INSPECT], "inspect")
}

/// Prints the tokens of the cluster that a host belongs to.
/// [`EarlierCluster::parse`](crate::EarlierCluster::parse) reads the output.
pub fn read_earlier_cluster() -> String {
    assemble(&[EARLIER], "read_earlier_cluster")
}

/// Restarts the distribution's service and, with kubeadm and RKE2, the control plane's static Pods.
/// Success does not mean that they are ready again.
pub fn restart_kubernetes() -> String {
    assemble(&[HOOKS, RESTART], "restart_kubernetes")
}

/// Prints the certificates that a restart renews.
/// [`Certificate::first_to_expire`](crate::Certificate::first_to_expire) reads the output.
pub fn read_certificates() -> String {
    assemble(&[CERTIFICATES], "read_certificates")
}

/// Renews the certificates that a restart alone would not renew. They take effect with the next restart.
pub fn renew_certificates() -> String {
    assemble(&[HOOKS, CERTIFICATES], "renew_certificates")
}

/// Prints `control-plane: UNIT` if a unit of the NixOS system at this path starts a server of k3s or RKE2, a k0s
/// controller, or an API server.
pub fn find_control_plane(system: &str) -> String {
    assemble(&[ROLE], &format!("find_control_plane {}", quote(system)))
}

/// Prints the configuration of the running NixOS system, and of the one at this path.
/// [`settings::files_in`](crate::settings::files_in) reads the output.
pub fn read_settings(system: &str) -> String {
    assemble(&[SETTINGS], &format!("read_settings {}", quote(system)))
}

/// Removes a member through the host's own etcd member. An absent member is a success.
///
/// etcd refuses removals for some seconds after a member has connected, so the script retries for
/// 20 seconds.
pub fn remove_etcd_member(member: MemberId) -> String {
    let mut varint = Vec::new();
    prost::encoding::encode_varint(member.0, &mut varint);
    let bytes: Vec<String> = varint.iter().map(u8::to_string).collect();
    let call = format!("remove_member {member} '{}'", bytes.join(" "));
    assemble(&[HOOKS, ETCD, MEMBERSHIP], &call)
}

/// Compacts etcd, defragments the host's own member, and disarms the alarm `NOSPACE`, within 10 minutes.
pub fn defragment_etcd() -> String {
    assemble(&[ETCD, MAINTENANCE], "defragment")
}

/// Removes the host's own etcd member. Succeeds only if the host is certainly no member afterwards,
/// which includes a host without etcd data. Fails for the only voting member.
///
/// The script waits up to 30 seconds for a member that is starting or is still a learner. Stop
/// k3s and RKE2 soon afterwards: at their next start they join again as a new member.
pub fn leave_etcd() -> String {
    assemble(&[HOOKS, ETCD, MEMBERSHIP], "leave_etcd")
}

/// Succeeds if etcd has a quorum only with the host's member, because another one is down. Fails with fewer than three voters, of
/// which none can ever be spared, and in any doubt.
pub fn holds_quorum() -> String {
    assemble(&[HOOKS, ETCD, MEMBERSHIP], "holds_quorum")
}

/// Prints the version of the data of the host's etcd member, such as `3.6`, unless no rollback could replace that etcd.
pub fn etcd_version() -> String {
    assemble(&[ETCD], "print_etcd_version")
}

/// Prints the location of the administrator's kubeconfig on one line, and then the document. A line
/// `#nico-file BASE64 PATH` follows for each certificate or key to which the document refers.
///
/// Without a kubeconfig, the script exits with [`NO_KUBECONFIG`], and prints the location if the
/// flake names one.
pub fn read_kubeconfig() -> String {
    let call = format!("not_found={NO_KUBECONFIG}\nread_kubeconfig");
    assemble(&[KUBECONFIG], &call)
}

/// Asks the hook `needs-join`, and fails if the hook is missing or gives no answer.
/// [`says_needs_join`](crate::says_needs_join) reads the output.
pub fn needs_join() -> String {
    assemble(&[HOOKS, JOIN], "needs_join")
}

/// Creates credentials on a control plane, within about 3 minutes. [`JoinCredentials::read`] reads
/// the output. With kubeadm, new credentials for a control plane invalidate the previous ones.
pub fn create_join_credentials(role: JoinRole) -> String {
    let call = format!("create_join_credentials {}", role.as_str());
    assemble(&[HOOKS, CREDENTIALS], &call)
}

/// Passes credentials to the hook `join`, which may take 10 minutes. The script contains the
/// credentials, and its error output may too: see [`JoinCredentials::redact`].
pub fn join(credentials: &JoinCredentials) -> String {
    let call = format!("join_cluster {}", quote(&credentials.text()));
    assemble(&[HOOKS, JOIN], &call)
}

fn quote(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

fn assemble(parts: &[&str], call: &str) -> String {
    // The shell reads the script from standard input, so no command may read from there.
    format!("{}{HOST}{}{call} </dev/null\n", defaults(), parts.concat())
}

/// The facts of [`Distribution`] as the shell function `load_defaults DISTRIBUTION`.
fn defaults() -> String {
    let arms = Distribution::ALL.map(|it| {
        format!(
            "  {it}) units='{}' kubeconfig=$root{} etcd_data=$root{} ;;\n",
            it.units().join(" "),
            it.kubeconfig_path(),
            it.etcd_data_directory()
        )
    });
    format!(
        "distributions='{}'\nload_defaults() {{\n  case $1 in\n{}  esac\n}}\n",
        Distribution::ALL.map(Distribution::as_str).join(" "),
        arms.concat()
    )
}
