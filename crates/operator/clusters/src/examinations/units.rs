//! The services and sockets that an active target needs. Jobs of timers, sessions and services that start on
//! demand come and go, so they say nothing about an update.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use nico_api::Machine;
use nico_cluster_plan::observed::components::{Component, Examination, Kind, State};
use nico_runtime::causes::chain;

use crate::kubeconfig::{Hosts, Script};

pub(super) async fn read(hosts: &dyn Hosts, machine: &Machine) -> Examination {
    let output = hosts.run(machine, Script(include_str!("units.sh"))).await;
    let output = output.map_err(|error| chain(&error))?;
    match output.status {
        0 => Ok(parse(&String::from_utf8_lossy(&output.stdout))),
        code => {
            let stderr = String::from_utf8_lossy(&output.stderr);
            Err(format!(
                "systemctl exited with code {code}: {}",
                stderr.trim()
            ))
        }
    }
}

/// One paragraph of `systemctl show`.
struct Properties<'a>(BTreeMap<&'a str, &'a str>);

impl<'a> Properties<'a> {
    fn get(&self, name: &str) -> &'a str {
        self.0.get(name).copied().unwrap_or_default()
    }

    fn number(&self, name: &str) -> u64 {
        self.get(name).parse().unwrap_or_default()
    }
}

fn parse(output: &str) -> Vec<Component> {
    let paragraphs = output.split("\n\n").map(str::lines);
    let all = Vec::from_iter(
        paragraphs.map(|it| Properties(it.filter_map(|it| it.split_once('=')).collect())),
    );
    let uptime = all
        .iter()
        .map(|it| it.number("Uptime"))
        .max()
        .unwrap_or_default();
    let active = all.iter().filter(|it| it.get("ActiveState") == "active");
    let targets = BTreeSet::from_iter(
        active
            .map(|it| it.get("Id"))
            .filter(|it| it.ends_with(".target")),
    );
    let is_needed = |unit: &&Properties<'_>| {
        let mut users = ["WantedBy", "RequiredBy"]
            .into_iter()
            .flat_map(|it| unit.get(it).split(' '));
        users.any(|it| targets.contains(it))
            && unit.get("LoadState") == "loaded"
            && !unit.get("Id").ends_with(".target")
    };
    all.iter()
        .filter(is_needed)
        .filter_map(|it| component(it, uptime))
        .collect()
}

fn component(unit: &Properties<'_>, uptime: u64) -> Option<Component> {
    let failure = match (unit.get("Result"), unit.number("ExecMainStatus")) {
        ("success", _) => None,
        ("exit-code", code) if code != 0 => Some(format!("exit code {code}")),
        (result, _) => Some(result.to_owned()),
    };
    let is_restarting = unit.get("SubState").starts_with("auto-restart");
    let state = match (unit.get("ActiveState"), failure) {
        ("active" | "reloading" | "refreshing", _) => {
            State::Up(unit.get("InvocationID").chars().take(8).collect())
        }
        (_, Some(failure)) if is_restarting => State::Down(format!("keeps failing ({failure})")),
        (_, Some(failure)) => State::Down(format!("has failed ({failure})")),
        _ if unit.get("Type") == "oneshot" || unit.get("ConditionResult") == "no" => return None,
        ("activating", None) if !is_restarting => State::Down("is still starting".to_owned()),
        (_, None) => State::Stopped,
    };
    let since = match state {
        State::Up(_) => {
            uptime.saturating_sub(unit.number("ActiveEnterTimestampMonotonic") / 1_000_000)
        }
        State::Stopped | State::Down(_) => 0,
    };
    Some(Component {
        kind: Kind::Unit,
        name: unit.get("Id").to_owned(),
        state,
        restarted: (unit.number("NRestarts") > 0 || is_restarting)
            .then_some(Duration::from_secs(since)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_needed_unit_is_up_stopped_or_down() {
        let down = |cause: &str| Some(State::Down(cause.to_owned()));
        let up = || Some(State::Up("01234567".to_owned()));
        for (properties, state, restarted) in [
            ("ActiveState=active", up(), None),
            ("ActiveState=active NRestarts=2", up(), Some(40)),
            ("ActiveState=active WantedBy=rescue.target", None, None),
            (
                "ActiveState=active WantedBy= RequiredBy=multi-user.target",
                up(),
                None,
            ),
            ("ActiveState=inactive", Some(State::Stopped), None),
            ("ActiveState=inactive LoadState=masked", None, None),
            ("ActiveState=inactive ConditionResult=no", None, None),
            ("ActiveState=inactive Type=oneshot", None, None),
            ("ActiveState=activating", down("is still starting"), None),
            (
                "ActiveState=activating SubState=auto-restart",
                Some(State::Stopped),
                Some(0),
            ),
            (
                "ActiveState=activating SubState=auto-restart Result=oom-kill",
                down("keeps failing (oom-kill)"),
                Some(0),
            ),
            (
                "ActiveState=failed Type=oneshot Result=exit-code ExecMainStatus=3",
                down("has failed (exit code 3)"),
                None,
            ),
        ] {
            let output = format!(
                "Welcome\nUptime=100\n\nId=multi-user.target\nActiveState=active\n\n\
                 Id=rescue.target\nActiveState=inactive\n\n\
                 Id=a.service\nLoadState=loaded\nResult=success\nInvocationID=0123456789\n\
                 ActiveEnterTimestampMonotonic=60000000\nWantedBy=b.service multi-user.target\n{}\n",
                properties.replace(' ', "\n")
            );
            let unit = parse(&output).pop();
            let seconds = unit.as_ref().and_then(|it| Some(it.restarted?.as_secs()));
            assert_eq!(
                (unit.map(|it| it.state), seconds),
                (state, restarted),
                "{properties}"
            );
        }
    }
}
