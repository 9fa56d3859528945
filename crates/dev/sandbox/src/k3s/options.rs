//! The options of `k3s server` and `k3s agent`, from the command line and from the file
//! `/etc/rancher/k3s/config.yaml`.
//!
//! After `pkg/cli/cmds` and `pkg/configfilearg/parser.go` of k3s-io/k3s: what stands in the file comes
//! before the command line, which therefore wins, and adds to lists. RKE2's differences are those in
//! `pkg/cli/cmds` of rancher/rke2.

use std::path::PathBuf;

use serde_json::Value;

use super::program::Program;

/// Options of k3s that change nothing here, and whether a value follows.
const IGNORED: &[(&str, bool)] = &[
    ("cluster-cidr", true),
    ("config", true),
    ("debug", false),
    ("disable", true),
    ("disable-network-policy", false),
    ("etcd-s3", false),
    ("flannel-backend", true),
    ("flannel-iface", true),
    ("node-external-ip", true),
    ("node-label", true),
    ("node-taint", true),
    ("secrets-encryption", false),
    ("service-cidr", true),
    ("write-kubeconfig-mode", true),
];

/// The options of k3s that RKE2 does not have, and the values of its `--cni`.
const NOT_IN_RKE2: &[&str] = &["cluster-init", "flannel-backend", "flannel-iface"];
const NETWORKS: &[&str] = &["calico", "canal", "cilium", "flannel", "multus", "none"];

/// What a node of k3s is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// Runs the Kubernetes API and a member of etcd, and an agent.
    Server,
    /// Runs workloads only.
    Agent,
}

/// How k3s is to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Options {
    program: Program,
    pub(super) role: Role,
    /// Found a cluster where there is no data.
    pub(super) cluster_init: bool,
    /// Become the only member of etcd, with the snapshot at this path if there is one, and exit.
    pub(super) cluster_reset: bool,
    pub(super) restore_path: Option<PathBuf>,
    /// The server to join where there is no data.
    pub(super) server: Option<String>,
    pub(super) token: Option<String>,
    pub(super) token_file: Option<PathBuf>,
    /// As they were given; [`super::address`] reads them.
    pub(super) node_ip: Vec<String>,
    pub(super) node_name: Option<String>,
    pub(super) tls_san: Vec<String>,
    /// Flags for the API server and for the kubelet; [`super::flags`] checks them.
    pub(super) kube_apiserver_arg: Vec<String>,
    pub(super) kubelet_arg: Vec<String>,
}

/// Why the options cannot be understood.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum OptionsError {
    #[error("usage: k3s server|agent [OPTION…]")]
    Command,
    #[error("flag provided but not defined: {0}")]
    Unknown(String),
    #[error("flag needs an argument: {0}")]
    NoValue(String),
    #[error("invalid value {value:?} for flag {option}")]
    Value { option: String, value: String },
    #[error("config.yaml is not a mapping of options: {0}")]
    Config(String),
}

impl Options {
    /// Reads the arguments after `k3s`, and the texts of the configuration files.
    pub(super) fn parse<'a>(
        program: Program,
        arguments: &[String],
        configs: impl IntoIterator<Item = &'a str>,
    ) -> Result<Self, OptionsError> {
        let role = match arguments.first().map(String::as_str) {
            Some("server") => Role::Server,
            Some("agent") => Role::Agent,
            _ => return Err(OptionsError::Command),
        };
        let mut options = Self {
            program,
            role,
            cluster_init: program == Program::Rke2,
            cluster_reset: false,
            restore_path: None,
            server: None,
            token: None,
            token_file: None,
            node_ip: Vec::new(),
            node_name: None,
            tls_san: Vec::new(),
            kube_apiserver_arg: Vec::new(),
            kubelet_arg: Vec::new(),
        };
        let files: Result<Vec<_>, _> = configs.into_iter().map(from_file).collect();
        for (name, value) in files?.concat() {
            // What the other role knows is passed over in the file.
            match options.set(&name, Some(&value)) {
                Ok(()) | Err(OptionsError::Unknown(_)) => {}
                Err(error) => return Err(error),
            }
        }
        let mut rest = arguments[1..].iter();
        while let Some(argument) = rest.next() {
            let unknown = || OptionsError::Unknown(argument.clone());
            let name = argument.strip_prefix('-').ok_or_else(unknown)?;
            let name = name.strip_prefix('-').unwrap_or(name);
            let (name, value) = match name.split_once('=') {
                Some((name, value)) => (name, Some(value)),
                None if takes_value(name) => (name, rest.next().map(String::as_str)),
                None => (name, None),
            };
            options.set(name, value)?;
        }
        Ok(options)
    }

    fn set(&mut self, name: &str, value: Option<&str>) -> Result<(), OptionsError> {
        let option = format!("--{name}");
        let text = || {
            value
                .map(str::to_owned)
                .ok_or_else(|| OptionsError::NoValue(option.clone()))
        };
        let invalid = || OptionsError::Value {
            option: option.clone(),
            value: value.unwrap_or_default().to_owned(),
        };
        let is_server = self.role == Role::Server;
        let is_rke2 = self.program == Program::Rke2;
        match name {
            _ if is_rke2 && NOT_IN_RKE2.contains(&name) => {
                return Err(OptionsError::Unknown(option));
            }
            "cni" if is_rke2 && is_server => {
                if !text()?.split(',').all(|it| NETWORKS.contains(&it)) {
                    return Err(invalid());
                }
            }
            "cluster-init" if is_server => {
                self.cluster_init = value.unwrap_or("true").parse().map_err(|_| invalid())?;
            }
            "cluster-reset" if is_server => {
                self.cluster_reset = value.unwrap_or("true").parse().map_err(|_| invalid())?;
            }
            "cluster-reset-restore-path" if is_server => self.restore_path = Some(text()?.into()),
            "tls-san" if is_server => {
                let names = text()?;
                self.tls_san.extend(names.split(',').map(str::to_owned));
            }
            "kube-apiserver-arg" if is_server => self.kube_apiserver_arg.push(text()?),
            "kubelet-arg" => self.kubelet_arg.push(text()?),
            "server" | "s" => self.server = Some(text()?).filter(|url| !url.is_empty()),
            "token" | "t" => self.token = Some(text()?),
            "token-file" => self.token_file = Some(text()?.into()),
            "node-ip" | "i" => self.node_ip.push(text()?),
            "node-name" => self.node_name = Some(text()?),
            _ if IGNORED.iter().any(|(ignored, _)| *ignored == name) => {}
            _ => return Err(OptionsError::Unknown(option)),
        }
        Ok(())
    }
}

fn takes_value(name: &str) -> bool {
    let ignored = IGNORED.iter().find(|(ignored, _)| *ignored == name);
    ignored.map_or(
        !matches!(name, "cluster-init" | "cluster-reset"),
        |(_, takes_value)| *takes_value,
    )
}

/// The options in a configuration file, those of a list one by one.
fn from_file(text: &str) -> Result<Vec<(String, String)>, OptionsError> {
    let config = |error: String| OptionsError::Config(error);
    if text.trim().is_empty() {
        return Ok(Vec::new());
    }
    let file: serde_json::Map<String, Value> =
        serde_saphyr::from_str(text).map_err(|error| config(error.to_string()))?;
    let mut options = Vec::new();
    for (name, value) in file {
        let values = match value {
            Value::Array(values) => values,
            value => vec![value],
        };
        for value in values {
            let value = match value {
                Value::String(text) => text,
                Value::Object(_) => return Err(config(format!("{name} has a mapping"))),
                value => value.to_string(),
            };
            options.push((name.clone(), value));
        }
    }
    Ok(options)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str, config: &str) -> Result<Options, OptionsError> {
        parse_as(Program::K3s, line, config)
    }

    fn parse_as(program: Program, line: &str, config: &str) -> Result<Options, OptionsError> {
        let arguments: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        Options::parse(program, &arguments, Some(config))
    }

    #[test]
    fn rke2_always_has_etcd_and_its_own_pod_networks() {
        let rke2 = |line| parse_as(Program::Rke2, line, "cluster-init: false\n");
        assert!(rke2("server --cni=multus,cilium").unwrap().cluster_init);
        for line in [
            "server --cluster-init",
            "server --flannel-backend=none",
            "server --cni=weave",
            "agent --cni=canal",
        ] {
            assert!(rke2(line).is_err(), "{line}");
        }
        assert!(parse("server --cni=canal", "").is_err());
    }

    #[test]
    fn options_come_in_the_forms_that_k3s_takes() {
        let options = parse(
            "server --token-file /t --node-ip=10.0.0.11 --tls-san a,b --tls-san=c --disable traefik",
            "cluster-init: true\n",
        );
        let options = options.unwrap();
        assert!(options.cluster_init);
        assert_eq!(options.token_file, Some("/t".into()));
        assert_eq!(options.node_ip, ["10.0.0.11"]);
        assert_eq!(options.tls_san, ["a", "b", "c"]);
    }

    #[test]
    fn the_command_line_wins_over_the_file_and_adds_to_its_lists() {
        let config = "server: https://10.0.0.11:6443\ntls-san:\n- a\nnode-name: old\n";
        let options = parse("server --node-name new --tls-san b", config).unwrap();
        assert_eq!(options.server.as_deref(), Some("https://10.0.0.11:6443"));
        assert_eq!(options.node_name.as_deref(), Some("new"));
        assert_eq!(options.tls_san, ["a", "b"]);
    }

    #[test]
    fn an_agent_passes_over_what_only_servers_know_in_the_file_but_not_on_the_command_line() {
        assert!(parse("agent", "tls-san: [a]\ncluster-init: true\n").is_ok());
        assert_eq!(
            parse("agent --cluster-init", ""),
            Err(OptionsError::Unknown("--cluster-init".to_owned()))
        );
    }

    #[test]
    fn what_k3s_does_not_know_is_refused() {
        let table = [
            ("", OptionsError::Command),
            ("serve", OptionsError::Command),
            ("server --nope", OptionsError::Unknown("--nope".to_owned())),
            (
                "server --token",
                OptionsError::NoValue("--token".to_owned()),
            ),
            (
                "server --cluster-init=perhaps",
                OptionsError::Value {
                    option: "--cluster-init".to_owned(),
                    value: "perhaps".to_owned(),
                },
            ),
        ];
        for (line, wanted) in table {
            assert_eq!(parse(line, ""), Err(wanted), "{line}");
        }
    }
}
