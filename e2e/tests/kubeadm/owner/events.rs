//! Draws the events of a run from its seed.

use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

/// Accidents hit the hosts whose names start with one of these.
const TARGETS: [&str; 6] = ["cp-01", "cp-02", "cp-03", "w-01", "w-02", EVERY_HOST];
const EVERY_HOST: &str = "";
const ACCIDENTS: [Accident; 3] = [Accident::Freeze, Accident::Partition, Accident::PowerCut];
/// The seconds after a late failure at which the owner reverts, even if NICO has reported nothing.
pub(super) const LATE_REVERT: u64 = 240;
/// What follows a failed rollout, and after how many seconds: a bot pushes before the owner reacts.
pub(super) const AFTER_FAILURE: [(u64, Event); 2] = [
    (5, Event::Push(Change::Application)),
    (75, Event::Push(Change::Revert)),
];

#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    Push(Change),
    Accident {
        kind: Accident,
        hosts: &'static str,
        seconds: u64,
    },
    DuringActivation(Mishap),
    KillServer {
        seconds: u64,
    },
    Stop {
        seconds: u64,
    },
    /// A stop that the owner cancels after these seconds.
    CanceledStop {
        seconds: u64,
    },
    RotateToken,
}

/// An accident that waits until a host activates a system. Chance alone would rarely hit those seconds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Mishap {
    pub kind: Accident,
    /// The start of that host's name.
    pub role: &'static str,
    /// Whether it hits another host of that role instead.
    pub hits_peer: bool,
    pub seconds: u64,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Change {
    Application,
    Harmless,
    Disruptive,
    BadKubelet,
    BadApiServer,
    LockOut,
    /// The Nodes stay Ready, but the Pods of `web` no longer start on them.
    BadForWorkloads,
    /// Takes back all mistakes, and adds one that stops Kubernetes after the rollout has finished.
    FailsLate,
    /// Takes back all mistakes.
    Revert,
    /// Adds w-03 to the cluster, or removes it.
    Membership,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Accident {
    Freeze,
    Partition,
    PowerCut,
}

/// The node that runs the NICO server. With an even seed, the workstation does.
pub(super) fn server_node(seed: u64) -> Option<String> {
    (seed % 2 == 1).then(|| format!("cp-0{}", 1 + seed / 2 % 3))
}

/// Returns the events in the order of their times. A longer run begins like a shorter one.
pub(super) fn draw(seed: u64, seconds: u64) -> Vec<(u64, Event)> {
    let (mut random, mut events, mut time) = (StdRng::seed_from_u64(seed), vec![], 0);
    while time < seconds {
        for role in ["cp-", "w-"] {
            let mishap = Mishap {
                kind: ACCIDENTS[random.random_range(0..ACCIDENTS.len())],
                role,
                hits_peer: random.random(),
                seconds: random.random_range(10..150),
            };
            events.push((
                time + random.random_range(0..300),
                Event::DuringActivation(mishap),
            ));
        }
        for event in round(&mut random) {
            events.push((time, event));
            // The owner notices some mistakes without NICO's help.
            if let Event::Push(Change::BadKubelet | Change::BadApiServer | Change::LockOut) = event
                && random.random_ratio(1, 3)
            {
                let noticed = time + random.random_range(20..150);
                events.push((noticed, Event::Push(Change::Revert)));
            }
            // Bursts make events overlap, and pauses let a rollout reach the control plane.
            let gap = if random.random() { 5..30 } else { 60..150 };
            time += random.random_range(gap);
        }
    }
    events.retain(|it| it.0 < seconds);
    events.sort_by_key(|it| it.0);
    events.push((seconds, Event::Push(Change::Revert)));
    events
}

/// Every kind of event once, in a random order.
fn round(random: &mut StdRng) -> Vec<Event> {
    use Change::{
        Application, BadApiServer, BadForWorkloads, BadKubelet, Disruptive, FailsLate, Harmless,
        LockOut, Membership,
    };
    let bad = if random.random() {
        BadKubelet
    } else {
        BadApiServer
    };
    let good = [Application, Harmless, Disruptive, Membership];
    let changes = [good, [bad, LockOut, BadForWorkloads, FailsLate]];
    let mut events = Vec::from_iter(changes.into_iter().flatten().map(Event::Push));
    for kind in ACCIDENTS {
        // A switch or a fuse takes all hosts with it, but they do not freeze together.
        let targets = TARGETS.len() - usize::from(kind == Accident::Freeze);
        events.push(Event::Accident {
            kind,
            hosts: TARGETS[random.random_range(0..targets)],
            seconds: random.random_range(10..200),
        });
    }
    events.extend([
        Event::KillServer {
            seconds: random.random_range(0..90),
        },
        Event::Stop {
            seconds: random.random_range(5..40),
        },
        Event::CanceledStop {
            seconds: random.random_range(1..15),
        },
        Event::RotateToken,
    ]);
    events.shuffle(random);
    events
}
