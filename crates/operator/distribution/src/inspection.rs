//! The state of Kubernetes, as seen on its host.

use nico_etcd::Report;

use crate::{Distribution, TokenId, etcd_answers};

/// The state of Kubernetes on one host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inspection {
    /// The distribution; `None` if the host runs none that NICO knows, or none yet.
    pub distribution: Option<Distribution>,
    /// The kernel's ID of the current boot.
    pub boot_id: Option<String>,
    /// The host's own API server.
    pub api_server: ApiServer,
    /// The reason why the controller manager or the scheduler does not work, or why the host could not hold
    /// the virtual IP. Checked only if the API server is ready.
    pub component_problem: Option<String>,
    /// Whether the host has the virtual IP; `None` if it does not take part in the election.
    pub holds_virtual_ip: Option<bool>,
    /// The host's own etcd member.
    pub etcd: LocalEtcd,
    /// Whether that member accepts connections, although it is down. A member that has started without a quorum does so.
    pub etcd_listens: bool,
    /// The distribution's systemd service.
    pub service: Service,
    /// Whether the host waits for join credentials, according to its `needs-join` hook.
    pub needs_join: bool,
    /// The cause if the `needs-join` hook crashed or timed out. `needs_join` is then false.
    pub hook_error: Option<String>,
    /// Whether the host is a control plane that registers no Node: it has the file `no-node`, or
    /// is a k0s controller without a worker.
    pub has_no_node: bool,
    /// The version of the host's own API server, such as `v1.34.3+k0s`. Known only if the host has
    /// no Node to report a version, and the built-in check found the server ready.
    pub version: Option<String>,
    /// Whether the host's system has files in `/etc/nico/kubernetes`. Such a system runs
    /// Kubernetes, even if `distribution` is `None`.
    pub has_hooks: bool,
    /// The paths of the volumes that k3s keeps on the host, with or without a PersistentVolume.
    pub volumes: Vec<String>,
    /// The join token of a k3s or RKE2 cluster: according to etcd if the host's member runs, and otherwise the one
    /// with which the server last worked.
    pub token: Option<TokenId>,
    /// The major and minor version of the data of the host's etcd member, unless no rollback could replace that etcd.
    pub etcd_version: Option<(u32, u32)>,
}

/// The state of the systemd service that runs Kubernetes on a host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Service {
    /// The host has no service of a known distribution, or systemd does not respond.
    #[default]
    Unknown,
    /// The service has a process, which does not mean that it works.
    Running,
    /// The service has no process.
    Stopped,
}

/// The state of a host's own API server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ApiServer {
    /// NICO cannot check it on this host: the distribution is unknown, `curl` is missing, or the
    /// API server is disabled.
    #[default]
    Unknown,
    /// `/readyz` succeeds.
    Ready,
    /// `/readyz` fails or does not answer, with the cause.
    NotReady(String),
}

/// The state of a host's own etcd member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum LocalEtcd {
    /// NICO cannot check it on this host, for example because `curl` is missing or the data
    /// directory is not the default one.
    #[default]
    Unknown,
    /// The host has no etcd data: it has not joined, was emptied, or uses another datastore.
    NoData,
    /// The host has etcd data, but the member does not answer, with the cause.
    Down(String),
    /// The member answers.
    Running(Report),
}

/// The output of [`script::inspect`](crate::script::inspect) cannot be parsed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseError {
    /// A line is missing: the script did not finish.
    #[error("the host inspection output is missing the line {0:?}")]
    Missing(&'static str),
    /// A line has an unexpected value.
    #[error("the host inspection output has an invalid line {0:?}")]
    Invalid(&'static str),
}

impl Inspection {
    /// Whether the host shows no trace of Kubernetes: no units or files of a known distribution, no
    /// kubelet, no hooks, and no etcd.
    pub fn is_empty(&self) -> bool {
        self.distribution.is_none() && !self.has_hooks && self.etcd == LocalEtcd::NoData
    }

    /// Whether the API server or another part of the control plane is known to fail.
    pub fn has_failing_control_plane(&self) -> bool {
        matches!(self.api_server, ApiServer::NotReady(_)) || self.component_problem.is_some()
    }

    /// Parses the standard output of [`script::inspect`](crate::script::inspect). Other lines,
    /// such as a greeting of the login shell, are ignored.
    pub fn parse(output: &str) -> Result<Self, ParseError> {
        Ok(Self {
            distribution: line(output, "distribution", |name, _| match name {
                "none" => Some(None),
                name => Distribution::parse(name).map(Some),
            })?,
            api_server: line(output, "api-server", |state, cause| match state {
                "unknown" => Some(ApiServer::Unknown),
                "ready" => Some(ApiServer::Ready),
                "not-ready" => Some(ApiServer::NotReady(cause.to_owned())),
                _ => None,
            })?,
            component_problem: line(output, "control-plane", |_, cause| Some(cause.to_owned()))
                .ok(),
            holds_virtual_ip: line(output, "holds-virtual-ip", |word, _| Some(word == "yes")).ok(),
            service: line(output, "service", |state, _| match state {
                "running" => Some(Service::Running),
                "stopped" => Some(Service::Stopped),
                _ => None,
            })
            .unwrap_or_default(),
            etcd: line(output, "etcd", |state, rest| match state {
                "unknown" => Some(LocalEtcd::Unknown),
                "no-data" => Some(LocalEtcd::NoData),
                "down" => Some(LocalEtcd::Down(rest.to_owned())),
                "running" => {
                    let (status, members) = first_word(rest);
                    let quota = line(output, "etcd-quota", |bytes, _| bytes.parse().ok());
                    etcd_answers::report(status, members, quota.unwrap_or_default())
                        .map(LocalEtcd::Running)
                }
                _ => None,
            })?,
            etcd_listens: flag(output, "etcd-listens"),
            needs_join: says_needs_join(output),
            hook_error: line(output, "needs-join", |state, cause| {
                (state == "unknown").then(|| cause.to_owned())
            })
            .ok(),
            boot_id: line(output, "boot-id", |id, _| Some(id.to_owned())).ok(),
            has_no_node: flag(output, "no-node"),
            version: line(output, "version", |version, _| Some(version.to_owned())).ok(),
            has_hooks: flag(output, "hooks"),
            token: line(output, "token-id", |id, _| Some(TokenId(id.to_owned()))).ok(),
            etcd_version: line(output, "etcd-version", |version, _| {
                let (major, minor) = version.split_once('.')?;
                major.parse().ok().zip(minor.parse().ok())
            })
            .ok(),
            volumes: (output.lines().filter_map(|it| it.strip_prefix("volume: ")))
                .map(str::to_owned)
                .collect(),
        })
    }
}

/// Whether the output of [`script::needs_join`](crate::script::needs_join) says that the host waits
/// for credentials.
pub fn says_needs_join(output: &str) -> bool {
    flag(output, "needs-join")
}

/// Whether the output has the line `KEY: yes`.
pub(crate) fn flag(output: &str, key: &'static str) -> bool {
    line(output, key, |word, _| Some(word == "yes")) == Ok(true)
}

/// Parses the last line of the form `KEY: WORD REST`.
pub(crate) fn line<T>(
    output: &str,
    key: &'static str,
    parse: impl FnOnce(&str, &str) -> Option<T>,
) -> Result<T, ParseError> {
    let mut lines = output.lines().rev();
    let value = lines.find_map(|line| line.strip_prefix(key)?.strip_prefix(": "));
    let (word, rest) = first_word(value.ok_or(ParseError::Missing(key))?);
    parse(word, rest).ok_or(ParseError::Invalid(key))
}

fn first_word(text: &str) -> (&str, &str) {
    let text = text.trim();
    text.split_once(' ').unwrap_or((text, ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_greeting_before_the_output_is_ignored() {
        let output = "Welcome\ndistribution: k0s\napi-server: not-ready no answer\nservice: stopped\netcd: no-data\n";
        let expected = Inspection {
            distribution: Some(Distribution::K0s),
            api_server: ApiServer::NotReady("no answer".to_owned()),
            etcd: LocalEtcd::NoData,
            service: Service::Stopped,
            ..Inspection::default()
        };
        assert_eq!(Inspection::parse(output), Ok(expected));
    }

    #[test]
    fn incomplete_output_is_an_error() {
        for (etcd, error) in [
            ("", ParseError::Missing("etcd")),
            ("etcd: no-da", ParseError::Invalid("etcd")),
            ("etcd: running", ParseError::Invalid("etcd")),
            ("etcd: running AAAAAAkK", ParseError::Invalid("etcd")),
        ] {
            let output = format!("distribution: none\napi-server: unknown\n{etcd}");
            assert_eq!(Inspection::parse(&output), Err(error), "{etcd}");
        }
    }
}
