//! The command line of k0s, after `cmd/` and `pkg/config/cli.go`. Only the common flags are known.

use std::collections::BTreeMap;
use std::path::PathBuf;

use jiff::SignedDuration;

use super::token::Role;

/// The flags of a worker, which a controller has too, and those of a controller alone. A name that
/// ends with `=` takes a value.
const WORKER_FLAGS: &str = "debug ignore-pre-flight-checks iptables-mode= kubelet-extra-args= labels= \
    logging= profile= taints= token-file= verbose";
const CONTROLLER_FLAGS: &str = "config= disable-components= enable-worker no-taints";

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Command {
    Run(Role, NodeOptions),
    /// A token with an expiry of zero never expires.
    CreateToken {
        role: Role,
        expiry: SignedDuration,
    },
    Status,
    Reset,
    Restore(PathBuf),
    Version,
}

/// The flags of `k0s controller` and `k0s worker`.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct NodeOptions {
    pub(super) config: Option<PathBuf>,
    pub(super) token_file: Option<PathBuf>,
    pub(super) enable_worker: bool,
    pub(super) kubelet_flags: Vec<String>,
}

impl NodeOptions {
    /// The value of a flag in `--kubelet-extra-args`.
    pub(super) fn kubelet_flag(&self, name: &str) -> Option<&str> {
        let prefix = format!("--{name}=");
        let mut flags = self.kubelet_flags.iter().rev();
        flags.find_map(|flag| flag.strip_prefix(&prefix))
    }
}

impl Command {
    pub(super) fn parse(arguments: &[String]) -> Result<Self, String> {
        let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
        match &words[..] {
            ["controller", rest @ ..] => {
                let known = format!("{WORKER_FLAGS} {CONTROLLER_FLAGS}");
                Ok(Self::run(Role::Controller, &flags(rest, &known)?))
            }
            ["worker", rest @ ..] => Ok(Self::run(Role::Worker, &flags(rest, WORKER_FLAGS)?)),
            ["token", "create", rest @ ..] => Self::create_token(&flags(rest, "expiry= role=")?),
            ["status"] => Ok(Self::Status),
            ["reset"] => Ok(Self::Reset),
            ["restore", archive, rest @ ..] => {
                flags(rest, "config-out=").map(|_| Self::Restore(archive.into()))
            }
            ["version"] => Ok(Self::Version),
            _ => {
                let command = words.first().copied().unwrap_or_default();
                Err(format!("unknown command {command:?} for \"k0s\""))
            }
        }
    }

    fn run(role: Role, flags: &BTreeMap<&str, &str>) -> Self {
        let kubelet = flags.get("kubelet-extra-args").copied().unwrap_or_default();
        let options = NodeOptions {
            config: flags.get("config").map(PathBuf::from),
            token_file: flags.get("token-file").map(PathBuf::from),
            enable_worker: flags.get("enable-worker") == Some(&"true"),
            kubelet_flags: kubelet.split_whitespace().map(str::to_owned).collect(),
        };
        Self::Run(role, options)
    }

    fn create_token(flags: &BTreeMap<&str, &str>) -> Result<Self, String> {
        let role = match flags.get("role").copied().unwrap_or("worker") {
            "controller" => Role::Controller,
            "worker" => Role::Worker,
            other => {
                return Err(format!(
                    "unsupported role {other:?}; supported roles are \"controller\" and \"worker\""
                ));
            }
        };
        let expiry = flags.get("expiry").copied().unwrap_or("0s");
        let invalid = |_| format!("time: invalid duration {expiry:?}");
        let expiry = expiry.parse::<SignedDuration>().map_err(invalid)?;
        Ok(Self::CreateToken { role, expiry })
    }
}

/// The value of each flag. If a flag is repeated, the last value counts.
fn flags<'a>(words: &[&'a str], known: &str) -> Result<BTreeMap<&'a str, &'a str>, String> {
    let mut flags = BTreeMap::new();
    let mut words = words.iter().copied();
    while let Some(word) = words.next() {
        // The word is not shown, because it may be a token.
        let flag = word.strip_prefix("--").ok_or("unexpected argument")?;
        let (name, value) = flag
            .split_once('=')
            .map_or((flag, None), |(name, value)| (name, Some(value)));
        let mut known = known.split_whitespace();
        let found = known.find(|it| it.trim_end_matches('=') == name);
        let found = found.ok_or_else(|| format!("unknown flag: --{name}"))?;
        let value = match value {
            Some(value) => value,
            None if found.ends_with('=') => words
                .next()
                .ok_or_else(|| format!("flag needs an argument: --{name}"))?,
            None => "true",
        };
        flags.insert(name, value);
    }
    Ok(flags)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Command, String> {
        Command::parse(&line.split(',').map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn flags_take_their_values_in_both_forms() {
        let line =
            "controller,--enable-worker,--token-file,/t,--kubelet-extra-args=--v=1 --node-ip=::1";
        let Ok(Command::Run(Role::Controller, options)) = parse(line) else {
            panic!("{line}");
        };
        assert!(options.enable_worker);
        assert_eq!(options.token_file, Some("/t".into()));
        assert_eq!(options.kubelet_flag("node-ip"), Some("::1"));
        let (role, expiry) = (Role::Controller, SignedDuration::from_mins(15));
        assert_eq!(
            parse("token,create,--role=controller,--expiry,15m"),
            Ok(Command::CreateToken { role, expiry })
        );
    }

    #[test]
    fn what_k0s_does_not_know_is_refused() {
        for (line, error) in [
            ("agent", "unknown command \"agent\""),
            ("worker,--config=/k0s.yaml", "unknown flag: --config"),
            ("worker,--enable-worker", "unknown flag: --enable-worker"),
            ("controller,--node-name=a", "unknown flag: --node-name"),
            ("worker,--token-file", "flag needs an argument"),
            ("token,create,--role=control-plane", "unsupported role"),
            ("token,create,--expiry=1d", "time: invalid duration"),
        ] {
            assert!(parse(line).unwrap_err().starts_with(error), "{line}");
        }
    }
}
