//! Runs a scenario that is written as shell functions on the workstation. `steps.sh` has their helpers.

use std::collections::BTreeMap;
use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use nico_sandbox::host::Host;

use super::rack::Slot;
use super::replicas::{self, ETCD_PORT};
use super::timeline::{Tail, Timeline};
use super::workstation::Workstation;

const TICK: Duration = Duration::from_millis(500);
const STEP_TIMEOUT: Duration = Duration::from_mins(15);

pub(super) struct Steps {
    workstation: Workstation,
    slots: BTreeMap<String, Slot>,
    timeline: Timeline,
    log: Tail,
    /// Whether a step fails as soon as half of the hosts run no etcd.
    pub(super) needs_quorum: bool,
}

impl Steps {
    /// Returns `None` if the test is skipped.
    pub(super) fn create(hosts: &[(&str, u8)], script: &str) -> Result<Option<Self>> {
        let Some(workstation) = Workstation::create(hosts)? else {
            return Ok(None);
        };
        let helpers = include_str!("steps.sh");
        fs::write(
            workstation.path("steps.sh"),
            format!("NODES={}\n{helpers}{script}", hosts.len()),
        )?;
        let mut slots = BTreeMap::new();
        for host in workstation.tutorial.sandbox().hosts() {
            let slot = Slot::new(workstation.path("www/plugs").join(host.name()))?;
            slots.insert(host.name().to_owned(), slot);
        }
        Ok(Some(Self {
            slots,
            timeline: Timeline::start(),
            log: Tail::new(workstation.path("steps.log")),
            needs_quorum: false,
            workstation,
        }))
    }

    pub(super) fn host(&mut self, name: &str) -> Result<&mut Host> {
        let sandbox = self.workstation.tutorial.sandbox_mut();
        sandbox.host_mut(name).context("no such host")
    }

    /// Runs a step to its end. Meanwhile the hosts follow their plugs, and boot again after a reboot.
    pub(super) async fn run(&mut self, name: &str) -> Result<()> {
        let result = self.follow(name).await;
        if result.is_err() {
            self.workstation.save_logs();
        }
        result
    }

    async fn follow(&mut self, name: &str) -> Result<()> {
        self.timeline.add(&format!("STEP {name}"));
        let start = Instant::now();
        let script = format!(". ./steps.sh; {name}; touch passed");
        let mut process = self.workstation.start("steps", &script)?;
        loop {
            let has_ended = !process.is_running();
            for line in self.log.read().lines() {
                self.timeline.add(&format!("  {line}"));
            }
            if has_ended {
                return fs::remove_file(self.workstation.path("passed"))
                    .with_context(|| format!("{name} has failed"));
            }
            ensure!(start.elapsed() < STEP_TIMEOUT, "{name} does not end");
            let mut members = 0;
            for (name, slot) in &mut self.slots {
                let sandbox = self.workstation.tutorial.sandbox_mut();
                let host = sandbox.host_mut(name).context("no such host")?;
                slot.update(host, &self.timeline)?;
                members += usize::from(replicas::ports(host).contains(&ETCD_PORT));
            }
            ensure!(
                !self.needs_quorum || members > self.slots.len() / 2,
                "etcd has lost its quorum in {name}"
            );
            tokio::time::sleep(TICK).await;
        }
    }
}
