//! Decides the next step of a key rotation. No I/O.

/// The key that the Secret has under `ssh-privatekey`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum SecretState {
    Old,
    /// Only the user can change the key, because `manager` applies the Secret from a manifest.
    OldInManifest {
        manager: String,
    },
    New,
}

/// The result of this run's logins to a host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum HostState {
    Unchecked,
    /// NICO could not log in, for this reason.
    Unreachable(String),
    /// The host does not accept the new key, for this reason.
    NewKeyRejected(String),
    /// A login with the new key has succeeded. The old keys have not been removed yet.
    NewKeyAccepted,
    /// The host accepts the new key, but also an old one. Holds the error of the removal, if there was one.
    OldKeyAccepted(Option<String>),
    /// The host accepts the new key and no old one.
    Rotated,
}

impl HostState {
    pub(super) fn summary(&self) -> &'static str {
        match self {
            Self::Unchecked => "not checked",
            Self::Unreachable(_) => "cannot log in",
            Self::NewKeyRejected(_) => "rejects the new key",
            Self::NewKeyAccepted => "accepts the new key",
            Self::OldKeyAccepted(_) => "still accepts the old key",
            Self::Rotated => "rejects the old key",
        }
    }

    /// Whether only a new NixOS configuration can complete the rotation on this host.
    fn needs_configuration(&self) -> bool {
        matches!(self, Self::NewKeyRejected(_) | Self::OldKeyAccepted(_))
    }
}

/// A machine or a jump host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Host {
    pub(super) name: String,
    pub(super) state: HostState,
    /// The commit that NICO last applied to the host.
    pub(super) commit: Option<String>,
}

/// The keys that the user's Git repository declares.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RepositoryState {
    /// There is no repository, or it has neither key.
    Absent,
    /// These files have an old key.
    Outdated(Vec<String>),
    /// The commit with the new key is on no remote. `is_pushable` means that the branch has an upstream, and that a
    /// push would publish nothing else.
    Unpushed { is_pushable: bool },
    /// The new key is pushed.
    Published { head: String },
    /// The key cannot be committed or pushed, for this reason.
    Blocked(String),
}

/// The rollouts of the clusters that have the hosts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Rollout {
    Idle,
    Running(String),
    /// A cluster is paused, or the rollout of the last commit has failed.
    Stopped(String),
}

/// The input of a decision.
#[derive(Clone, Debug)]
pub(super) struct Observed {
    pub(super) secret: SecretState,
    pub(super) hosts: Vec<Host>,
    pub(super) repository: RepositoryState,
    pub(super) rollout: Rollout,
    pub(super) may_push: bool,
    pub(super) may_wait: bool,
}

/// A step of a rotation. Each one is idempotent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Authorizes the new key on the hosts at these positions, and logs in with it.
    Authorize(Vec<usize>),
    /// Makes the new key the Secret's `ssh-privatekey`.
    Switch,
    /// Removes the old keys from the hosts at these positions, and checks that they are rejected.
    Revoke(Vec<usize>),
    /// Replaces the old keys in these files, and commits them.
    Commit(Vec<String>),
    Push,
    /// Waits for a rollout, after which all hosts are checked again.
    Wait,
    Finish,
    /// Ends this run with the tasks that are left for the user.
    Stop(Vec<String>),
}

/// Returns the next step. An old key is revoked only on a host that has accepted the new one, and only when the Secret
/// no longer depends on it.
pub(super) fn next(observed: &Observed) -> Step {
    let hosts = &observed.hosts;
    let in_state = |state: HostState| {
        Vec::from_iter((0..hosts.len()).filter(|&index| hosts[index].state == state))
    };
    let (unchecked, accepted) = (
        in_state(HostState::Unchecked),
        in_state(HostState::NewKeyAccepted),
    );
    if !unchecked.is_empty() {
        return Step::Authorize(unchecked);
    }
    match observed.secret {
        SecretState::Old if !accepted.is_empty() || hosts.is_empty() => return Step::Switch,
        SecretState::OldInManifest { .. } => return Step::Stop(remaining(observed)),
        SecretState::New if !accepted.is_empty() => return Step::Revoke(accepted),
        SecretState::Old | SecretState::New => {}
    }
    let is_unreachable = |host: &Host| matches!(host.state, HostState::Unreachable(_));
    match &observed.repository {
        // Nothing shows yet that the new key works, and nothing could be rolled out.
        _ if !hosts.is_empty() && hosts.iter().all(is_unreachable) => {}
        RepositoryState::Outdated(files) => return Step::Commit(files.clone()),
        RepositoryState::Unpushed { is_pushable: true } if observed.may_push => return Step::Push,
        _ => {}
    }
    let is_change_expected = match (&observed.rollout, &observed.repository) {
        (Rollout::Running(_), _) => true,
        (Rollout::Idle, RepositoryState::Published { head }) => hosts.iter().any(|host| {
            host.state.needs_configuration() && host.commit.as_ref().is_some_and(|it| it != head)
        }),
        (Rollout::Idle | Rollout::Stopped(_), _) => false,
    };
    // A rollout does not finish while one of its machines is down.
    let is_delayed = hosts
        .iter()
        .any(|host| is_unreachable(host) && host.commit.is_some());
    if observed.may_wait && is_change_expected && !is_delayed {
        return Step::Wait;
    }
    match remaining(observed) {
        tasks if tasks.is_empty() => Step::Finish,
        tasks => Step::Stop(tasks),
    }
}

/// Describes everything that keeps the rotation from finishing.
fn remaining(observed: &Observed) -> Vec<String> {
    let mut tasks = Vec::new();
    let mut both_keys = Vec::new();
    for Host { name, state, .. } in &observed.hosts {
        match state {
            HostState::Unreachable(cause) => tasks.push(format!(
                "{name} could not be checked: {cause}; bring it back, or pass --skip {name} if it is gone for good"
            )),
            HostState::NewKeyRejected(cause) => tasks.push(format!(
                "{name} does not accept the new key: {cause}; add the key to its configuration"
            )),
            HostState::OldKeyAccepted(Some(cause)) => {
                tasks.push(format!("{name} still accepts the old key: {cause}"));
            }
            HostState::OldKeyAccepted(None) => both_keys.push(name.as_str()),
            HostState::Unchecked | HostState::NewKeyAccepted | HostState::Rotated => {}
        }
    }
    if let SecretState::OldInManifest { manager } = &observed.secret {
        tasks.push(format!(
            "the Secret still has the old key, because {manager} applies it from a manifest; put the new private key \
             into that manifest as ssh-privatekey, and apply it"
        ));
        return tasks;
    }
    if !both_keys.is_empty() {
        let advice = match observed.repository {
            RepositoryState::Absent => {
                "run this command in a clone of the flake's repository, or replace the key there yourself"
            }
            RepositoryState::Published { .. } => {
                "they must run the commit with the new key, and must not declare the old one anywhere else"
            }
            _ => "they need the commit with the new key",
        };
        tasks.push(format!(
            "these hosts still accept the old key, because their configuration declares it: {}; {advice}",
            both_keys.join(", ")
        ));
    }
    tasks.extend(match &observed.repository {
        RepositoryState::Outdated(files) => {
            Some(format!("the old key is still in {}", files.join(", ")))
        }
        RepositoryState::Unpushed { .. } => Some(
            "the commit with the new key is not pushed; review it and run `git push`".to_owned(),
        ),
        RepositoryState::Blocked(cause) => Some(cause.clone()),
        RepositoryState::Absent | RepositoryState::Published { .. } => None,
    });
    match &observed.rollout {
        // A node that fails its health check would return to a system with the old key.
        Rollout::Running(progress) => tasks.push(format!("a rollout is in progress: {progress}")),
        Rollout::Stopped(cause) if !tasks.is_empty() => tasks.push(cause.clone()),
        Rollout::Stopped(_) | Rollout::Idle => {}
    }
    tasks
}

#[cfg(test)]
mod tests;
