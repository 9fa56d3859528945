//! The flags that `--kube-apiserver-arg` and `--kubelet-arg` pass on. The simulation ignores their
//! values and only rejects unknown names. The lists hold the commonly used flags, not all of them.

const API_SERVER: &str = "\
    admission-control-config-file advertise-address allow-privileged anonymous-auth api-audiences \
    audit-log-format audit-log-maxage audit-log-maxbackup audit-log-maxsize audit-log-path \
    audit-policy-file authentication-config authorization-config authorization-mode bind-address \
    default-not-ready-toleration-seconds default-unreachable-toleration-seconds \
    disable-admission-plugins enable-admission-plugins enable-aggregator-routing \
    encryption-provider-config event-ttl feature-gates goaway-chance max-mutating-requests-inflight \
    max-requests-inflight oidc-ca-file oidc-client-id oidc-groups-claim oidc-groups-prefix \
    oidc-issuer-url oidc-username-claim oidc-username-prefix profiling request-timeout runtime-config \
    service-account-issuer service-account-lookup service-node-port-range shutdown-delay-duration \
    tls-cipher-suites tls-min-version v";

const KUBELET: &str = "\
    allowed-unsafe-sysctls cgroup-driver cgroups-per-qos cloud-provider cluster-dns cluster-domain \
    config config-dir container-log-max-files container-log-max-size cpu-manager-policy \
    enforce-node-allocatable event-qps eviction-hard eviction-soft eviction-soft-grace-period \
    fail-swap-on feature-gates hostname-override housekeeping-interval image-gc-high-threshold image-gc-low-threshold \
    kube-reserved make-iptables-util-chains max-pods node-ip node-labels node-status-update-frequency \
    pod-max-pids protect-kernel-defaults provider-id read-only-port register-with-taints resolv-conf \
    root-dir serialize-image-pulls streaming-connection-idle-timeout system-reserved tls-cipher-suites \
    tls-min-version topology-manager-policy v";

/// A flag that a component does not have.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown flag: --{0}")]
pub(crate) struct UnknownFlag(String);

/// Checks the values of `--kube-apiserver-arg`.
pub(crate) fn check_api_server(arguments: &[String]) -> Result<(), UnknownFlag> {
    check(arguments, API_SERVER)
}

/// Checks the values of `--kubelet-arg`.
pub(crate) fn check_kubelet(arguments: &[String]) -> Result<(), UnknownFlag> {
    check(arguments, KUBELET)
}

fn check(arguments: &[String], known: &str) -> Result<(), UnknownFlag> {
    for argument in arguments {
        let name = argument.split_once('=').map_or(&**argument, |it| it.0);
        let name = name.trim_start_matches('-');
        if !known.split(' ').any(|flag| flag == name) {
            return Err(UnknownFlag(name.to_owned()));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flag_is_known_by_its_whole_name() {
        let unknown = |name: &str| Err(UnknownFlag(name.to_owned()));
        for (argument, expected) in [
            ("audit-log-maxage=30", Ok(())),
            ("--feature-gates=A=true", Ok(())),
            ("profiling", Ok(())),
            ("audit-log-maxagee=30", unknown("audit-log-maxagee")),
            ("audit-log=30", unknown("audit-log")),
            ("max-pods=200", unknown("max-pods")),
        ] {
            assert_eq!(check_api_server(&[argument.to_owned()]), expected);
        }
    }
}
