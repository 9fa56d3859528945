//! The cluster with everything around it. One loop moves the hardware and checks the invariants.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use nico_e2e::{Process, eventually};

use super::alarms::{Alarms, Message};
use super::events::{AFTER_FAILURE, Change, Event, LATE_REVERT, Mishap};
use super::failed_systems::Activations;
use super::person::{Notices, Person};
use super::rack::Slot;
use super::replicas::{self, DATABASE_PORT, ETCD_PORT, Replicas};
use super::status::Status;
use super::timeline::{Tail, Timeline};
use super::workstation::Workstation;

const TICK: Duration = Duration::from_millis(500);
/// The seconds for which a host may still lose a replica after an accident, or after a stop.
const AFTERMATH: u64 = 45;
/// The seconds that an etcd member may take to start.
const MEMBER_START: u64 = 120;
/// The seconds for which the cluster has to stay Ready.
const SETTLED: u64 = 20;
/// The seconds without any progress after which the owner asks for advice. No timeout in the cluster's spec is longer.
const STALLED: u64 = 200;
/// The same during a start, whose timeout of ten minutes cannot be shortened.
const STALLED_START: u64 = 620;
/// The seconds for which the other events wait until the rollout of a late failure has finished.
const LATE_ROLLOUT: u64 = 480;
const SERVER: &str = "exec nico server";

pub(super) struct Home {
    pub timeline: Timeline,
    pub alarms: Alarms,
    pub person: Person,
    /// The events that are still to come, with their times.
    pub events: Vec<(u64, Event)>,
    mishaps: Vec<Mishap>,
    /// The time of the push whose late failure is still to come.
    latent: Option<u64>,
    messages: Tail,
    hosts: BTreeMap<String, (Slot, Activations)>,
    replicas: [Replicas; 2],
    databases: usize,
    /// The last time at which each etcd member ran, or had a reason not to.
    members: BTreeMap<String, u64>,
    status: Status,
    commit: String,
    /// The time of the last change of the status.
    progressed: u64,
    /// The last moment of a stop or a late failure, which end Kubernetes on all hosts.
    stopped: Option<u64>,
    /// The node that runs the server, unless the workstation does.
    server_node: Option<String>,
    server_returns: Option<u64>,
    /// The processes that must keep running, and the commands that have to finish.
    services: BTreeMap<&'static str, Process>,
    commands: BTreeMap<&'static str, Process>,
    pub workstation: Workstation,
}

impl Home {
    /// Creates the cluster, starts its workloads and their client, and moves the server to `server_node`.
    pub(super) async fn create(
        workstation: Workstation,
        server_node: Option<String>,
    ) -> Result<Self> {
        let mut services = BTreeMap::new();
        for (name, script) in [
            ("server", SERVER),
            ("plugs", "exec busybox httpd -f -p 10.0.0.2:81 -h www"),
            ("status", "follow_status"),
        ] {
            services.insert(name, workstation.start(name, script)?);
        }
        eventually("the server", async || {
            workstation.run("grep /ui/login/ server.log").map(Some)
        })
        .await?;
        let mut hosts = BTreeMap::new();
        for host in workstation.tutorial.sandbox().hosts() {
            let slot = Slot::new(workstation.path("www/plugs").join(host.name()))?;
            hosts.insert(host.name().to_owned(), (slot, Activations::of(host)));
        }
        let mut home = Self {
            commit: workstation.run("create >&2; git rev-parse HEAD")?,
            timeline: Timeline::start(),
            alarms: Alarms::default(),
            person: Person::default(),
            events: vec![],
            mishaps: vec![],
            latent: None,
            messages: Tail::new(workstation.path("www/messages")),
            hosts,
            replicas: Replicas::all(),
            databases: 0,
            members: BTreeMap::new(),
            status: Status::new(Tail::new(workstation.path("statuses"))),
            progressed: 0,
            stopped: None,
            server_node,
            server_returns: None,
            services,
            commands: BTreeMap::new(),
            workstation,
        };
        home.set_up()
            .await
            .inspect_err(|_| home.workstation.save_logs())?;
        (home.timeline, home.progressed) = (Timeline::start(), 0);
        Ok(home)
    }

    async fn set_up(&mut self) -> Result<()> {
        self.await_commit("the cluster does not form").await?;
        self.commands.insert(
            "workloads",
            self.workstation.start("workloads", "install_workloads")?,
        );
        self.run_until(Duration::from_mins(5), |it| {
            it.commands.is_empty() && it.serves()
        })
        .await?;
        ensure!(self.serves(), "the workloads do not start");
        self.services.insert(
            "client",
            self.workstation.start("client", "exec ./client.sh")?,
        );
        if let Some(node) = self.server_node.clone() {
            self.move_server(&node).await?;
        }
        self.timeline.result()
    }

    async fn move_server(&mut self, node: &str) -> Result<()> {
        // The old server has to finish, like a command.
        self.commands.extend(self.services.remove_entry("server"));
        self.command(
            "move",
            &format!("nico server move {node} --flake clusters --push"),
        )?;
        self.run_until(Duration::from_mins(10), |it| {
            !it.commands.contains_key("move")
        })
        .await?;
        self.commit = self.workstation.run("git -C clusters rev-parse HEAD")?;
        self.await_commit("the server does not move").await?;
        ensure!(self.commands.is_empty(), "the old server does not exit");
        Ok(())
    }

    async fn await_commit(&mut self, failure: &str) -> Result<()> {
        self.run_until(Duration::from_mins(10), |it| {
            it.is_ready() || it.has_stalled()
        })
        .await?;
        ensure!(self.is_ready(), "{failure}");
        Ok(())
    }

    /// Drops the events that still wait for their moment.
    pub(super) fn end_events(&mut self) {
        self.timeline.add("the events have ended");
        self.mishaps.clear();
        if !self.status.is_ready() {
            self.commands.remove("rotate");
        }
    }

    fn play_due_events(&mut self, has_rollout_failed: bool) -> Result<()> {
        let now = self.timeline.now();
        if let Some(pushed) = self.latent {
            if !self.is_settled() && !has_rollout_failed && now < pushed + LATE_ROLLOUT {
                return Ok(());
            }
            self.events.iter_mut().for_each(|it| it.0 += now - pushed);
            self.fail_late(pushed)?;
        }
        if has_rollout_failed && !self.events.is_empty() {
            self.events
                .extend(AFTER_FAILURE.map(|(delay, event)| (now + delay, event)));
        }
        let due = self.events.extract_if(.., |it| it.0 <= now).next();
        due.map_or(Ok(()), |it| self.play(it.1))
    }

    /// Creates the file for which the mistake of that push waits.
    fn fail_late(&mut self, pushed: u64) -> Result<()> {
        let now = self.timeline.now();
        self.timeline.add(match self.is_settled() {
            true => "EVENT the commit fails after its rollout",
            false => "EVENT the commit fails before its rollout has finished",
        });
        for host in self.workstation.tutorial.sandbox().hosts() {
            std::fs::write(host.disk().join(format!("var/lib/late-{pushed}")), "")?;
        }
        self.events
            .push((now + LATE_REVERT, Event::Push(Change::Revert)));
        (self.latent, self.stopped) = (None, Some(now));
        Ok(())
    }

    fn play(&mut self, event: Event) -> Result<()> {
        let now = self.timeline.now();
        self.timeline.add(&format!("EVENT {event:?}"));
        let node = self.server_node.clone().unwrap_or_default();
        match event {
            Event::Push(change) => {
                self.commit = self.workstation.run(&format!("push {change:?} {now}"))?;
                self.timeline.add(&format!("pushed {:.7}", self.commit));
                self.progressed = now;
                self.latent = matches!(change, Change::FailsLate).then_some(now);
            }
            Event::Accident {
                kind,
                hosts,
                seconds,
            } => {
                for (_, (slot, _)) in self.hosts.iter_mut().filter(|it| it.0.starts_with(hosts)) {
                    slot.suffer(kind, now + seconds);
                }
            }
            Event::DuringActivation(mishap) => self.mishaps.push(mishap),
            // On a node, systemd starts the server again.
            Event::KillServer { .. } if !node.is_empty() => {
                self.command("kill", &format!("kill_server {node}"))?;
            }
            Event::KillServer { seconds } => {
                self.services.remove("server");
                self.server_returns = Some(now + seconds);
            }
            Event::Stop { seconds } => self.command("stop", &format!("stop {seconds} {node}"))?,
            Event::CanceledStop { seconds } => {
                self.command("stop", &format!("stop_and_cancel {seconds} {node}"))?;
            }
            Event::RotateToken => self.command("rotate", "rotate")?,
        }
        Ok(())
    }

    fn play_mishap(&mut self, activating: &str) {
        if let Some(mishap) = self
            .mishaps
            .extract_if(.., |it| activating.starts_with(it.role))
            .next()
            && let Some((_, (slot, _))) = self.hosts.iter_mut().find(|it| {
                it.0.starts_with(mishap.role) && (it.0 != activating) == mishap.hits_peer
            })
        {
            slot.suffer(mishap.kind, self.timeline.now() + mishap.seconds);
        }
    }

    fn command(&mut self, name: &'static str, script: &str) -> Result<()> {
        if self.commands.contains_key(name) {
            self.timeline.add(&format!("{name} is still running"));
        } else {
            self.commands
                .insert(name, self.workstation.start(name, script)?);
        }
        Ok(())
    }

    pub(super) fn awaits_owner(&self) -> Result<bool> {
        Ok(Notices::read(&self.workstation)?.await_owner())
    }

    /// Switches the server's node on, or else runs the first command of `nico status` that changes something.
    pub(super) fn follow_advice(&mut self) -> Result<()> {
        self.progressed = self.timeline.now();
        if let Some(node) = &self.server_node
            && self.hosts[node].0.press_button()?
        {
            let action = format!("the power button of {node}");
            let text = self.person.record(&action, "a server that is off");
            self.timeline.add(&format!("PERSON {text}"));
            return Ok(());
        }
        let notices = Notices::read(&self.workstation)?;
        let (command, reason) = notices
            .remedy()
            .context("the cluster is not Ready, and the status advises no command")?;
        let text = self.person.record(&format!("`{command}`"), reason);
        self.timeline.add(&format!("PERSON {text}"));
        self.hosts.values_mut().for_each(|it| it.1.forgive());
        self.command(
            "advice",
            &format!("{command} $({command} --help | grep -om 1 -e --yes)"),
        )
    }

    fn is_ready(&self) -> bool {
        self.status.has_deployed(self.commit.trim())
    }

    pub(super) fn is_settled(&self) -> bool {
        self.is_ready() && self.commands.is_empty() && self.is_calm_for(SETTLED)
    }

    pub(super) fn has_stalled(&self) -> bool {
        self.is_calm_for(match self.status.is_starting() {
            true => STALLED_START,
            false => STALLED,
        })
    }

    fn is_calm_for(&self, seconds: u64) -> bool {
        let since = self.timeline.now().saturating_sub(seconds);
        self.progressed < since
            && self.server_returns.is_none()
            && !self.hosts.values().any(|it| it.0.has_accident_after(since))
    }

    pub(super) fn serves(&self) -> bool {
        self.databases == 1 && self.replicas.iter().all(Replicas::is_complete)
    }

    /// Returns when the condition holds, or the time is over.
    pub(super) async fn run_until(
        &mut self,
        limit: Duration,
        holds: impl Fn(&Self) -> bool,
    ) -> Result<()> {
        let start = Instant::now();
        while !holds(self) && start.elapsed() < limit {
            self.check_processes()?;
            let news = self.status.read(&self.timeline);
            if news.has_changed {
                self.progressed = self.timeline.now();
            }
            self.play_due_events(news.has_rollout_failed)?;
            let mut activating = vec![];
            for (name, (slot, activations)) in &mut self.hosts {
                let host = self
                    .workstation
                    .tutorial
                    .sandbox_mut()
                    .host_mut(name)
                    .context("no host")?;
                slot.update(host, &self.timeline)?;
                if activations.update(host, news.blamed.as_ref() == Some(name), &mut self.timeline)
                {
                    activating.push(name.clone());
                }
            }
            for name in activating {
                self.play_mishap(&name);
            }
            self.check_replicas();
            for line in self.messages.read().lines() {
                let message: Message = serde_json::from_str(line)?;
                self.timeline.add(&format!(
                    "phone: {}: {}: {}",
                    message.event, message.what, message.cause
                ));
                self.alarms.receive(message);
            }
            tokio::time::sleep(TICK).await;
        }
        Ok(())
    }

    fn check_processes(&mut self) -> Result<()> {
        let now = self.timeline.now();
        if self.server_returns.take_if(|it| *it <= now).is_some() {
            self.timeline.add("the server starts");
            self.services
                .insert("server", self.workstation.start("server", SERVER)?);
            self.progressed = now;
        }
        for (name, process) in &mut self.services {
            ensure!(process.is_running(), "the {name} has exited");
        }
        if self.commands.contains_key("stop") {
            self.stopped = Some(now);
        }
        for (name, _) in self.commands.extract_if(.., |_, it| !it.is_running()) {
            self.timeline.add(&format!("{name} has finished"));
            self.progressed = now;
        }
        Ok(())
    }

    fn check_replicas(&mut self) {
        let (sandbox, now) = (self.workstation.tutorial.sandbox(), self.timeline.now());
        let ports = Vec::from_iter(
            sandbox
                .hosts()
                .iter()
                .map(|it| (it.name(), replicas::ports(it))),
        );
        let with = |port| {
            ports
                .iter()
                .filter(move |it| it.1.contains(&port))
                .map(|it| it.0.to_owned())
        };
        let before = std::mem::replace(&mut self.databases, with(DATABASE_PORT).count());
        if self.databases > before.max(1) {
            self.timeline.violation("the StatefulSet's Pod runs twice");
        }
        self.members.extend(with(ETCD_PORT).map(|it| (it, now)));
        for (name, time) in &mut self.members {
            let (slot, activations) = &self.hosts[name];
            if !slot.is_reachable() || activations.has_mistake {
                *time = now;
            }
        }
        for (name, _) in self
            .members
            .extract_if(.., |_, time| *time + MEMBER_START < now)
        {
            self.timeline
                .violation(&format!("the etcd member of {name} does not start"));
        }
        let since = now.saturating_sub(AFTERMATH);
        let is_accident =
            |name: &str| self.stopped > Some(since) || self.hosts[name].0.has_accident_after(since);
        for replicas in &mut self.replicas {
            let serving = with(replicas.port)
                .filter(|it| self.hosts[it].0.is_reachable())
                .collect();
            // The member in a crashing k3s listens for moments, but has been lost since its activation.
            if let Some(host) = replicas.update(serving, now, is_accident)
                && !(replicas.port == ETCD_PORT && self.hosts[&host].1.crash_loop.contains(&now))
            {
                self.timeline
                    .violation(&format!("stopping {host} has broken {}", replicas.name));
            }
        }
    }
}
