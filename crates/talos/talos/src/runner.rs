//! The loop of a command that writes: observe, decide, execute, under the Lease.

use std::cell::RefCell;
use std::time::Duration;

use nico_runtime::leader::Timing;
use nico_talos_plan::action::{Action, Call, Next, Outcome, Stop};
use nico_talos_plan::{Plan, Request, Run};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::execute::{self, Backups};
use crate::kubernetes::lease::{self, Lease};
use crate::observe::Observer;
use crate::report::plan::short_ids;

/// The pause between two looks grows from the first of these to the second while nothing happens.
const PAUSES: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(2));

/// How often in a row the Lease may be out of reach while the API answers.
const LEASE_ATTEMPTS: u32 = 3;

/// How many kernel messages are shown of a node that has failed.
const MESSAGES: usize = 15;

/// A run with what it needs from outside.
pub struct Runner<'a> {
    /// The cluster.
    pub observer: &'a mut Observer,
    /// Its snapshots of etcd.
    pub backups: &'a Backups,
    /// Ends the run after the node in hand.
    pub interrupt: CancellationToken,
    /// Gets a line for each call, and for each new reason to wait.
    pub tell: &'a mut dyn FnMut(&str),
}

/// An end before the goal.
#[derive(Debug, thiserror::Error)]
#[error("{reason}")]
pub struct Stopped {
    /// Why, and what to do about it.
    pub reason: String,
    /// Whether only the time for the whole command is over.
    pub is_late: bool,
    /// The last kernel messages of the node that has failed.
    pub messages: Vec<String>,
}

impl Runner<'_> {
    /// Does what the plan has shown.
    ///
    /// # Errors
    /// If it stops before the goal. The same command goes on from there.
    pub async fn run(&mut self, request: Request, shown: Plan) -> Result<(), Stopped> {
        let mut lease = Lease::new(identity(), Timing::default());
        let mut run = Run::new(request, shown);
        let tell = RefCell::new(&mut *self.tell);
        // The run itself notices an interrupt only between two calls, which can take minutes.
        let acknowledge = async {
            self.interrupt.cancelled().await;
            tell.borrow_mut()(
                "interrupted: stopping after the current node; press Ctrl-C again to stop immediately",
            );
            std::future::pending().await
        };
        let mut runner = Runner {
            observer: &mut *self.observer,
            backups: self.backups,
            interrupt: self.interrupt.clone(),
            tell: &mut |text| tell.borrow_mut()(text),
        };
        let ended = tokio::select! {
            biased;
            never = acknowledge => never,
            ended = runner.drive(&mut run, &mut lease) => ended,
        };
        lease.release().await;
        let Err(stop) = ended else {
            return Ok(());
        };
        Err(Stopped {
            messages: self.last_messages(stop.suspect.as_deref()).await,
            reason: stop.reason,
            is_late: stop.is_late,
        })
    }

    async fn drive(&mut self, run: &mut Run, lease: &mut Lease) -> Result<(), Stop> {
        let (started, mut pause, mut told) = (Instant::now(), PAUSES.0, String::new());
        let mut failures = 0;
        loop {
            let cluster = self.observer.observe().await;
            // What was seen without the Lease may be another operator's doing, and is looked at again.
            if let Some((url, client)) = self.observer.kubernetes.server()
                && !lease.is_held_at(url)
            {
                match lease.take(url, client).await {
                    Ok(()) => failures = 0,
                    Err(lease::Error::Unavailable) if failures + 1 < LEASE_ATTEMPTS => {
                        failures += 1;
                    }
                    Err(error) => {
                        return Err(Stop {
                            reason: error.to_string(),
                            ..Stop::default()
                        });
                    }
                }
                continue;
            }
            if self.interrupt.is_cancelled() {
                run.interrupt();
            }
            match run.next(&cluster, started.elapsed()) {
                Next::Done => return Ok(()),
                Next::Stop(stop) => {
                    self.perform(run, lease, &stop.cleanup).await;
                    return Err(stop);
                }
                Next::Act(actions) => {
                    told.clear();
                    if self.perform(run, lease, &actions).await {
                        pause = PAUSES.0;
                        continue;
                    }
                    pause = PAUSES.1 / 2;
                }
                Next::Wait { reason, meanwhile } => {
                    if reason != told {
                        (self.tell)(&reason);
                        told = reason;
                    }
                    self.perform(run, lease, &meanwhile).await;
                }
            }
            tokio::time::sleep(pause).await;
            pause = (pause * 3 / 2).min(PAUSES.1);
        }
    }

    /// Whether all actions were done. The fence is asked before each.
    async fn perform(&mut self, run: &mut Run, lease: &Lease, actions: &[Action]) -> bool {
        for action in actions {
            if self.observer.api().is_some() && !lease.is_held() {
                return false;
            }
            if self.is_news(&action.call) {
                (self.tell)(&short_ids(&format!("{}: {}", action.node, action.call)));
            }
            let result = execute::perform(self.observer, self.backups, run.request(), action).await;
            let outcome = result
                .as_ref()
                .map_or_else(execute::Error::outcome, |_| Outcome::Done);
            let remarks = match &outcome {
                Outcome::Unknown(why) => vec![format!("no response: {why}")],
                _ => result.unwrap_or_default(),
            };
            for remark in remarks {
                (self.tell)(&format!("{}: {remark}", action.node));
            }
            let is_done = outcome == Outcome::Done;
            run.record(action, outcome);
            if !is_done {
                return false;
            }
        }
        true
    }

    fn is_news(&self, call: &Call) -> bool {
        match call {
            Call::Note { was, note } => {
                let [was, is] = [was, note].map(|it| it.as_ref().is_some_and(|it| it.cordoned));
                was != is
            }
            Call::Snapshot => self.backups.snapshots.is_some(),
            // The reason for waiting names the Pods.
            Call::Evict(_) => false,
            _ => true,
        }
    }

    async fn last_messages(&self, node: Option<&str>) -> Vec<String> {
        let mut nodes = self
            .observer
            .repository
            .nodes
            .iter()
            .zip(&self.observer.contacts);
        let contact = nodes.find(|(it, _)| Some(it.name.as_str()) == node);
        let Some(client) = contact.and_then(|(_, contact)| contact.client.as_ref()) else {
            return Vec::new();
        };
        let messages = client.dmesg().await.unwrap_or_default();
        let lines = Vec::from_iter(messages.lines().map(str::to_owned));
        lines[lines.len().saturating_sub(MESSAGES)..].to_vec()
    }
}

/// The name in the Lease, by which a colleague knows whom to ask.
fn identity() -> String {
    let user = std::env::var("USER").unwrap_or_else(|_| "nico".to_owned());
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let started = jiff::Timestamp::now().as_millisecond();
    format!("{user}@{}_{}-{started:x}", host.trim(), std::process::id())
}
