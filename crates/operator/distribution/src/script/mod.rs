//! Scripts for `sh -s`, run as root on a host.
//!
//! Each script detects the distribution itself and takes no arguments. It needs a POSIX shell,
//! coreutils, `grep`, `sed`, and `curl` with HTTP/2. Keys never leave the host. A script exits
//! with code 0 on success, and explains a failure on standard error.
//!
//! Two environment variables serve tests: `NICO_ROOT` is a prefix for every path, and
//! `NICO_ETCD_TIMEOUT` is the number of seconds for which a removal is retried.

use nico_etcd::MemberId;

use crate::Distribution;

const HOST: &str = include_str!("host.sh");
const ETCD: &str = include_str!("etcd.sh");
const INSPECT: &str = include_str!("inspect.sh");
const MEMBERSHIP: &str = include_str!("membership.sh");
const RESTART: &str = include_str!("restart.sh");

/// Checks the host's own API server and etcd member, within about 4 seconds.
/// [`Inspection::parse`](crate::Inspection::parse) reads the output.
pub fn inspect() -> String {
    assemble(&[ETCD, INSPECT], "inspect")
}

/// Restarts the distribution's service and, with kubeadm, the control plane's static Pods.
/// Success does not mean that they are ready again.
pub fn restart_kubernetes() -> String {
    assemble(&[RESTART], "restart_kubernetes")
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
    assemble(&[ETCD, MEMBERSHIP], &call)
}

/// Removes the host's own etcd member. Succeeds only if the host is certainly no member afterwards,
/// which includes a host without etcd data. Fails for the only voting member.
///
/// The script waits up to 30 seconds for a member that is starting or is still a learner. Stop
/// k3s and RKE2 soon afterwards: at their next start they join again as a new member.
pub fn leave_etcd() -> String {
    assemble(&[ETCD, MEMBERSHIP], "leave_etcd")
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
