//! The hardware of a host: its plug, its cable and its firmware.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;
use nico_sandbox::host::Host;

use super::events::Accident;
use super::timeline::Timeline;

const FIRMWARE_SECONDS: u64 = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Running,
    Frozen,
    /// The host has shut down, and starts only by its button, or when its power goes and returns.
    Halted,
    Unpowered,
    Booting {
        until: u64,
    },
}

pub(super) struct Slot {
    /// The directory that `plug.sh` serves.
    plug: PathBuf,
    state: State,
    has_link: bool,
    /// The end of the last accident of each kind.
    accidents: BTreeMap<Accident, u64>,
}

impl Slot {
    pub(super) fn new(plug: PathBuf) -> Result<Self> {
        fs::create_dir_all(&plug)?;
        Ok(Self {
            plug,
            state: State::Running,
            has_link: true,
            accidents: BTreeMap::new(),
        })
    }

    pub(super) fn suffer(&mut self, accident: Accident, until: u64) {
        let end = self.accidents.entry(accident).or_default();
        *end = until.max(*end);
    }

    pub(super) fn has_accident_after(&self, time: u64) -> bool {
        self.accidents.values().any(|end| *end > time)
    }

    pub(super) fn is_reachable(&self) -> bool {
        self.has_link
    }

    /// Returns whether the host was off. `start` in `owner.sh` presses the same button.
    pub(super) fn press_button(&self) -> Result<bool> {
        if self.state == State::Halted {
            fs::write(self.plug.join("button"), "")?;
        }
        Ok(self.state == State::Halted)
    }

    /// Lets the host follow its plug and its accidents.
    pub(super) fn update(&mut self, host: &mut Host, timeline: &Timeline) -> Result<()> {
        let now = timeline.now();
        let [is_frozen, is_partitioned, is_cut] =
            [Accident::Freeze, Accident::Partition, Accident::PowerCut]
                .map(|it| self.accidents.get(&it).is_some_and(|end| now < *end));
        let is_switched_off = self.plug.join("switched-off").exists();
        let booting = State::Booting {
            until: now + FIRMWARE_SECONDS,
        };
        let next = match self.state {
            _ if is_cut || is_switched_off => State::Unpowered,
            State::Unpowered => booting,
            State::Halted if fs::remove_file(self.plug.join("button")).is_ok() => booting,
            State::Booting { until } if now >= until => State::Running,
            State::Running if !host.is_on() => {
                if host.wants_reboot() {
                    booting
                } else {
                    State::Halted
                }
            }
            State::Running if is_frozen => State::Frozen,
            State::Frozen if !is_frozen => State::Running,
            state => state,
        };
        // The kernel of a sandbox host would go on answering.
        let has_link = next == State::Running && !is_partitioned;
        if has_link != self.has_link {
            host.set_link(has_link)?;
        }
        if (next, has_link) != (self.state, self.has_link) {
            let cause = match (is_switched_off, is_partitioned) {
                (true, _) => ", by its plug",
                (_, true) => ", without a network",
                _ => "",
            };
            timeline.add(&format!("{}: {next:?}{cause}", host.name()));
        }
        match (self.state, next) {
            _ if next == self.state => {}
            (_, State::Frozen) => signal(host, "-STOP")?,
            (State::Frozen, State::Running) => signal(host, "-CONT")?,
            (_, State::Running) => host.start()?,
            _ => {
                host.power_off();
                self.accidents
                    .entry(Accident::Freeze)
                    .and_modify(|end| *end = now.min(*end));
            }
        }
        (self.state, self.has_link) = (next, has_link);
        let reading = if is_cut {
            String::new()
        } else {
            (!is_switched_off).to_string()
        };
        fs::write(self.plug.join("next"), reading)?;
        Ok(fs::rename(self.plug.join("next"), self.plug.join("is-on"))?)
    }
}

fn signal(host: &Host, signal: &str) -> Result<()> {
    // Some of the processes may have exited.
    Command::new("kill")
        .arg(signal)
        .args(
            host.processes()
                .unwrap_or_default()
                .iter()
                .map(u32::to_string),
        )
        .output()?;
    Ok(())
}
