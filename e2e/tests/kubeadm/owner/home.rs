//! The cluster with everything around it. One loop moves the hardware and checks the invariants.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use kube::Api;
use nico_api::KubernetesCluster;
use nico_api::condition::{find, is_true};
use nico_api::kubernetes_cluster::KubernetesClusterStatus;
use nico_e2e::{Process, eventually};
use nico_sandbox::stack;
use serde_json::Value;

use super::alarms::{Alarms, Message};
use super::events::{AFTER_FAILURE, Event, Mishap};
use super::failed_systems::Activations;
use super::rack::Slot;
use super::replicas::{self, DATABASE_PORT, ETCD_PORT, Replicas};
use super::timeline::{Tail, Timeline};
use super::workstation::Workstation;

const TICK: Duration = Duration::from_millis(500);
/// The seconds for which a host may still lose a replica after an accident, or after a stop.
const AFTERMATH: u64 = 45;
/// The seconds that an etcd member may take to start.
const MEMBER_START: u64 = 120;
/// The seconds for which the cluster has to stay Ready.
const SETTLED: u64 = 20;
/// The seconds without any progress after which the owner asks for advice. No timeout of the cluster is longer.
const STALLED: u64 = 200;
/// The blockers that every update has, which the timeline omits.
const ROUTINE: [&str; 5] = [
    "Activating",
    "AnotherChangeFirst",
    "HealthCheck",
    "NodeUnhealthy",
    "NotStaged",
];
const SERVER: &str = "exec nico server";

pub struct Home {
    pub timeline: Timeline,
    pub alarms: Alarms,
    /// The events that are still to come, with their times.
    pub events: Vec<(u64, Event)>,
    mishaps: Vec<Mishap>,
    messages: Tail,
    hosts: BTreeMap<String, (Slot, Activations)>,
    replicas: [Replicas; 2],
    databases: usize,
    /// The last time at which each etcd member ran, or had a reason not to.
    members: BTreeMap<String, u64>,
    clusters: Api<KubernetesCluster>,
    status: KubernetesClusterStatus,
    commit: String,
    /// The times of the last change of the status, and of the last moment of a stop.
    progressed: u64,
    stopped: Option<u64>,
    server_returns: Option<u64>,
    /// The processes that must keep running, and the commands that have to finish.
    services: BTreeMap<&'static str, Process>,
    commands: BTreeMap<&'static str, Process>,
    pub workstation: Workstation,
}

impl Home {
    /// Creates the cluster, and starts its workloads and their client.
    pub async fn create(workstation: Workstation) -> Result<Self> {
        let services = BTreeMap::from([
            ("server", workstation.start("server", SERVER)?),
            (
                "plugs",
                workstation.start("plugs", "exec busybox httpd -f -p 127.0.0.1:81 -h www")?,
            ),
        ]);
        eventually("the server", async || {
            workstation.run("grep /ui/login/ server.log").map(Some)
        })
        .await?;
        let mut hosts = BTreeMap::new();
        for host in workstation.tutorial.sandbox().hosts() {
            let slot = Slot::new(workstation.path("www/plugs").join(host.name()))?;
            hosts.insert(host.name().to_owned(), (slot, Activations::of(host)));
        }
        let client =
            stack::client(&workstation.path(".local/share/nico/server/admin.kubeconfig")).await?;
        let mut home = Self {
            commit: workstation.run("create >&2; git rev-parse HEAD")?,
            timeline: Timeline::start(),
            alarms: Alarms::default(),
            events: vec![],
            mishaps: vec![],
            messages: Tail::new(workstation.path("www/messages")),
            hosts,
            replicas: Replicas::all(),
            databases: 0,
            members: BTreeMap::new(),
            clusters: Api::default_namespaced(client),
            status: KubernetesClusterStatus::default(),
            progressed: 0,
            stopped: None,
            server_returns: None,
            services,
            commands: BTreeMap::new(),
            workstation,
        };
        home.start_workloads()
            .await
            .inspect_err(|_| home.workstation.save_logs())?;
        (home.timeline, home.progressed) = (Timeline::start(), 0);
        Ok(home)
    }

    async fn start_workloads(&mut self) -> Result<()> {
        self.run_until(Duration::from_mins(10), |it| {
            it.is_ready() || it.has_stalled()
        })
        .await?;
        ensure!(self.is_ready(), "the cluster does not form");
        std::fs::write(
            self.workstation.path("workloads.yaml"),
            include_str!("workloads.yaml"),
        )?;
        self.workstation
            .run("nico kubeconfig home; kubectl create --filename workloads.yaml")?;
        self.services.insert(
            "client",
            self.workstation.start("client", "exec ./client.sh")?,
        );
        self.run_until(Duration::from_mins(3), Self::serves).await?;
        ensure!(self.serves(), "the workloads do not start");
        self.timeline.result()
    }

    /// Drops the events that still wait for their moment.
    pub fn end_events(&mut self) {
        self.timeline.add("the events have ended");
        self.mishaps.clear();
        if !is_true(&self.status.conditions, "Ready") {
            self.commands.remove("rotate");
        }
    }

    fn play_due_events(&mut self, has_rollout_failed: bool) -> Result<()> {
        let now = self.timeline.now();
        if has_rollout_failed && !self.events.is_empty() {
            self.events
                .extend(AFTER_FAILURE.map(|(delay, event)| (now + delay, event)));
        }
        let due = Vec::from_iter(self.events.extract_if(.., |it| it.0 <= now));
        due.into_iter().try_for_each(|it| self.play(it.1))
    }

    fn play(&mut self, event: Event) -> Result<()> {
        let now = self.timeline.now();
        self.timeline.add(&format!("EVENT {event:?}"));
        match event {
            Event::Push(change) => {
                self.commit = self.workstation.run(&format!("push {change:?} {now}"))?;
                self.timeline.add(&format!("pushed {:.7}", self.commit));
                self.progressed = now;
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
            Event::KillServer { seconds } => {
                self.services.remove("server");
                self.server_returns = Some(now + seconds);
            }
            Event::Stop { seconds } => self.command("stop", &format!("stop {seconds}"))?,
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

    fn notices(&self) -> Result<Vec<Value>> {
        let report: Value = self
            .workstation
            .run("nico status --output json || true")?
            .parse()?;
        let notices = report["clusters"][0]["explanation"]["notices"].as_array();
        Ok(notices.cloned().unwrap_or_default())
    }

    /// An accident can revoke the trust in a plug, or stop a restart. Only a person can end those alarms.
    pub fn awaits_owner(&self) -> Result<bool> {
        let notices = self.notices()?;
        Ok(notices
            .iter()
            .any(|it| it["reason"] == "PowerControlRevoked" || it["reason"] == "RestartFailed"))
    }

    /// Runs the first command of `nico status` that changes something. The last commit has no mistake, so it is not rolled back.
    pub fn follow_advice(&mut self) -> Result<()> {
        let notices = self.notices()?;
        let mut commands = notices
            .iter()
            .filter_map(|it| it["nextStep"].as_str())
            .flat_map(|it| it.split('`').skip(1).step_by(2));
        let is_remedy = |it: &&str| {
            it.starts_with("nico ")
                && ![" rollback", " logs", " health", " plan"]
                    .iter()
                    .any(|verb| it.contains(verb))
        };
        let command = commands
            .find(is_remedy)
            .context("the cluster is not Ready, and the status advises no command")?;
        self.timeline.add(&format!("ADVICE {command}"));
        self.progressed = self.timeline.now();
        self.hosts.values_mut().for_each(|it| it.1.forgive());
        self.command(
            "advice",
            &format!("{command} $({command} --help | grep -om 1 -e --yes)"),
        )
    }

    fn is_ready(&self) -> bool {
        is_true(&self.status.conditions, "Ready")
            && self.status.blockers.is_empty()
            && self
                .status
                .revision
                .iter()
                .any(|it| it.commit == self.commit.trim())
    }

    pub fn is_settled(&self) -> bool {
        self.is_ready() && self.commands.is_empty() && self.is_calm_for(SETTLED)
    }

    pub fn has_stalled(&self) -> bool {
        self.is_calm_for(STALLED)
    }

    fn is_calm_for(&self, seconds: u64) -> bool {
        let since = self.timeline.now().saturating_sub(seconds);
        self.progressed < since
            && self.server_returns.is_none()
            && !self.hosts.values().any(|it| it.0.has_accident_after(since))
    }

    pub fn serves(&self) -> bool {
        self.databases == 1 && self.replicas.iter().all(Replicas::is_complete)
    }

    /// Returns when the condition holds, or the time is over.
    pub async fn run_until(
        &mut self,
        limit: Duration,
        holds: impl Fn(&Self) -> bool,
    ) -> Result<()> {
        let start = Instant::now();
        while !holds(self) && start.elapsed() < limit {
            self.check_processes()?;
            let blamed = self.read_status().await;
            self.play_due_events(blamed.is_some())?;
            let mut activating = vec![];
            for (name, (slot, activations)) in &mut self.hosts {
                let host = self
                    .workstation
                    .tutorial
                    .sandbox_mut()
                    .host_mut(name)
                    .context("no host")?;
                slot.update(host, &self.timeline)?;
                if activations.update(host, blamed.as_ref() == Some(name), &mut self.timeline) {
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

    /// Returns the machine of a failure that is new.
    async fn read_status(&mut self) -> Option<String> {
        let status = tokio::time::timeout(TICK * 4, self.clusters.get("home"))
            .await
            .ok()?
            .ok()?
            .status?;
        let before = std::mem::replace(&mut self.status, status);
        if summary(&before) != summary(&self.status) {
            self.timeline.add(&summary(&self.status));
            self.progressed = self.timeline.now();
        }
        let failure = self.status.rollout.as_ref()?.failure.as_ref()?;
        let is_new = before.rollout.and_then(|it| it.failure).as_ref() != Some(failure);
        is_new.then(|| failure.machine.clone())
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

fn summary(status: &KubernetesClusterStatus) -> String {
    let mut reasons = Vec::from_iter(
        ["Ready", "RollingOut"]
            .iter()
            .filter_map(|it| Some(find(&status.conditions, it)?.reason.clone())),
    );
    reasons.dedup();
    let rollout = status
        .rollout
        .iter()
        .map(|it| format!("{:.7} on {} {:?}", it.target_commit, it.updated, it.current));
    let blockers = status
        .blockers
        .iter()
        .filter(|it| !ROUTINE.contains(&&*it.reason))
        .map(|it| {
            format!(
                "{} {}",
                it.machine.as_deref().unwrap_or("cluster"),
                it.reason
            )
        });
    format!(
        "status: {}",
        Vec::from_iter(reasons.into_iter().chain(rollout).chain(blockers)).join(", ")
    )
}
