//! Decides how many processes run at once, and how many outputs each of them evaluates.

use std::time::{Duration, Instant};

const MIB: u64 = 1 << 20;

/// Resident memory of a process, apart from its systems.
const PER_PROCESS: u64 = 450 * MIB;

/// The part of [`PER_PROCESS`] that is outside Nix's heap, mostly parsed source code.
const OUTSIDE_HEAP: u64 = 300 * MIB;

/// Resident memory for each system in a process.
const PER_SYSTEM: u64 = 350 * MIB;

/// Memory that is left for other programs.
const RESERVE: u64 = 256 * MIB;

/// Systems in one process share the work of loading nixpkgs. Beyond this number, the saving for each system is
/// small, while the memory still grows linearly.
pub(crate) const MAX_GROUP: usize = 5;

/// Time for which the estimate stays raised after a process was killed.
const CAUTION: Duration = Duration::from_secs(3600);

/// The cores and the memory, and how much of them running processes have been granted.
pub(crate) struct Capacity {
    cores: usize,
    /// The limit for the address space of one process.
    process_limit: u64,
    /// The memory that was available when no process was running. Later measurements cannot replace this, because
    /// they do not show how much the running processes will still grow.
    budget: u64,
    granted: u64,
    processes: usize,
    /// The raised estimate for one system, and the time at which it was raised.
    raised: Option<(u64, Instant)>,
}

/// The permission to run one process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Grant {
    pub(crate) outputs: usize,
    /// The expected resident memory, in bytes.
    memory: u64,
}

impl Grant {
    /// Returns the size up to which Nix's heap may grow before its first garbage collection.
    pub(crate) fn heap(&self) -> u64 {
        self.memory - OUTSIDE_HEAP
    }
}

impl Capacity {
    pub(crate) fn new(cores: usize, process_limit: u64) -> Self {
        Self {
            cores: cores.max(1),
            process_limit,
            budget: 0,
            granted: 0,
            processes: 0,
            raised: None,
        }
    }

    pub(crate) fn has_free_core(&self) -> bool {
        self.processes < self.cores
    }

    /// Grants a process for at most `candidates` outputs, or returns `None` if a running process must finish first.
    /// `backlog` is the number of unfinished outputs of all flakes, and `available` is the memory in bytes.
    pub(crate) fn grant(
        &mut self,
        candidates: usize,
        backlog: usize,
        available: u64,
        now: Instant,
    ) -> Option<Grant> {
        let available = available.saturating_sub(RESERVE);
        if self.processes == 0 {
            self.budget = available;
        }
        let per_system = self.per_system(now);
        let smallest = PER_PROCESS + per_system;
        let free = self.budget.saturating_sub(self.granted).min(available);
        // One process always runs, because the estimate may be too high for these systems.
        if self.processes > 0 && (!self.has_free_core() || free < smallest) {
            return None;
        }
        // Another busy core saves more time than a larger group does.
        let processes = (self.budget / smallest).clamp(1, self.cores as u64);
        let share = (self.budget / processes).min(free).min(self.process_limit);
        let fitting = share.saturating_sub(PER_PROCESS) / per_system;
        let even = (backlog as u64).div_ceil(processes);
        let outputs = fitting
            .min(even)
            .min(candidates.min(MAX_GROUP) as u64)
            .max(1);
        let memory = PER_PROCESS + outputs * per_system;
        self.granted += memory;
        self.processes += 1;
        Some(Grant {
            outputs: outputs as usize,
            memory,
        })
    }

    pub(crate) fn release(&mut self, grant: Grant) {
        self.granted -= grant.memory;
        self.processes -= 1;
    }

    /// Doubles the estimate for one system, because the process of `grant` was killed.
    pub(crate) fn raise_estimate(&mut self, grant: Grant, now: Instant) {
        let estimate = (grant.memory - PER_PROCESS) / grant.outputs as u64;
        let doubled = (2 * estimate).min(32 * PER_SYSTEM);
        self.raised = Some((doubled.max(self.per_system(now)), now));
    }

    fn per_system(&self, now: Instant) -> u64 {
        match self.raised {
            Some((raised, since)) if now.duration_since(since) < CAUTION => raised,
            _ => PER_SYSTEM,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    /// Returns the sizes of the groups that start together.
    fn groups(capacity: &mut Capacity, backlog: usize, available: u64, now: Instant) -> Vec<usize> {
        let (mut waiting, mut grants) = (backlog, Vec::new());
        while waiting > 0
            && let Some(grant) = capacity.grant(waiting, backlog, available, now)
        {
            waiting -= grant.outputs;
            grants.push(grant);
        }
        grants.iter().for_each(|it| capacity.release(*it));
        grants.iter().map(|it| it.outputs).collect()
    }

    #[test]
    fn groups_use_all_cores_and_fit_into_memory() {
        for (cores, available, limit, backlog, expected) in [
            (2, 16 * GIB, 4 * GIB, 20, vec![5, 5]),
            (2, 16 * GIB, 4 * GIB, 200, vec![5, 5]),
            (4, 16 * GIB, 4 * GIB, 7, vec![2, 2, 2, 1]),
            (4, 16 * GIB, 4 * GIB, 3, vec![1, 1, 1]),
            (2, 3 * GIB, 4 * GIB, 20, vec![2, 2]),
            (16, 2 * GIB, 4 * GIB, 20, vec![1, 1]),
            (2, 16 * GIB, 1200 * MIB, 20, vec![2, 2]),
            (2, 100 * MIB, 4 * GIB, 20, vec![1]),
        ] {
            let mut capacity = Capacity::new(cores, limit);
            let found = groups(&mut capacity, backlog, available, Instant::now());
            assert_eq!(found, expected, "{cores} cores, {available} bytes");
        }
    }

    #[test]
    fn no_further_process_starts_if_other_programs_took_the_memory() {
        let (mut capacity, now) = (Capacity::new(4, 4 * GIB), Instant::now());
        assert!(capacity.grant(20, 20, 16 * GIB, now).is_some());
        assert_eq!(capacity.grant(15, 20, 600 * MIB, now), None);
    }

    #[test]
    fn a_killed_process_makes_groups_smaller_for_a_while() {
        let (mut capacity, now) = (Capacity::new(2, 4 * GIB), Instant::now());
        let grants = [(); 2].map(|()| capacity.grant(20, 20, 4 * GIB, now).unwrap());
        for grant in grants {
            capacity.raise_estimate(grant, now);
            capacity.release(grant);
        }
        assert_eq!(groups(&mut capacity, 20, 4 * GIB, now), [2, 2]);
        assert_eq!(groups(&mut capacity, 20, 4 * GIB, now + CAUTION), [4, 4]);
    }
}
