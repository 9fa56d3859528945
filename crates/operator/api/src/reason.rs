//! The reasons that conditions and blockers can have.
//!
//! Reasons are part of the API, because scripts match on them. [`all`] lists every reason with its
//! meaning; the reference documentation is based on that list.

use std::fmt;

macro_rules! reasons {
    ($(#[$documentation:meta])* $set:ident { $($name:ident = $meaning:literal,)+ }) => {
        $(#[$documentation])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $set {
            $(#[doc = $meaning] $name,)+
        }

        impl $set {
            /// Every reason of the set.
            pub const ALL: &'static [Self] = &[$(Self::$name,)+];

            /// Returns the value of the `reason` field.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$name => stringify!($name),)+
                }
            }

            /// Parses a `reason` field. Returns `None` for a reason of another set or of another
            /// version of NICO.
            pub fn parse(text: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|reason| reason.as_str() == text)
            }

            /// Returns a one-sentence description of the reason.
            pub const fn meaning(self) -> &'static str {
                match self {
                    $(Self::$name => $meaning,)+
                }
            }
        }

        impl fmt::Display for $set {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str(self.as_str())
            }
        }

        impl AsRef<str> for $set {
            fn as_ref(&self) -> &str {
                self.as_str()
            }
        }
    };
}

reasons! {
    /// The reason of a Machine's condition.
    MachineReason {
        Connected = "NICO opened an SSH session and ran a command successfully.",
        DnsFailure = "The host name could not be resolved.",
        ConnectionRefused = "The host is reachable, but nothing is listening on the SSH port.",
        Unreachable = "There is no network route to the address.",
        TimedOut = "The host did not respond in time.",
        HostKeyChanged = "The host presented an SSH host key that differs from the trusted one.",
        AuthenticationFailed = "The host rejected the SSH key and the password.",
        MissingCredentials = "The spec references no Secret, or the Secret or its key does not exist.",
        InvalidCredentials = "The Secret does not contain a usable private key.",
        CrossNamespaceSecret = "The Secret is in another namespace, which the operator does not allow.",
        ConnectionFailed = "The connection was interrupted, or the remote end is not an SSH server.",
        CommandFailed = "NICO opened an SSH session, but the command failed.",
        Inspected = "The hardware facts are up to date.",
        InspectionFailed = "The hardware facts could not be gathered.",
        Available = "The machine is reachable and its hardware has been inspected.",
        NotReachable = "The machine is unreachable; see the Reachable condition for the cause.",
        Maintenance = "The machine is in maintenance mode.",
        RemovalForced = "A NixosConfiguration was force-removed, so the host still runs it.",
        Released = "The machine was released from an adopted cluster, and still runs its Kubernetes.",
        ClusterRemains = "The machine has left a cluster, but still has containers, data or network interfaces from it.",
        ManagedByAnotherServer = "Another NICO server or operator has taken the host over, so this one does not change it.",
        DuplicateHost = "Another Machine refers to the same host, so NICO neither claims nor changes this one.",
        OwnHost = "NICO runs on this host, so it never resets it, reinstalls it or cuts its power.",
        InvalidSpec = "The spec is invalid.",
    }
}

reasons! {
    /// The reason of a NixosConfiguration's condition.
    ConfigurationReason {
        Applied = "The machine runs the desired configuration.",
        Pending = "The step has not been reached yet.",
        InProgress = "The step is in progress.",
        Resolved = "The Git reference was resolved and the commit was exported.",
        Evaluated = "The flake output was evaluated.",
        Built = "The system was built.",
        Copied = "The closure was copied to the host.",
        Activated = "The system was activated and confirmed.",
        MachineNotFound = "The referenced Machine does not exist.",
        MachineInUse = "The Machine is in use by another NixosConfiguration.",
        MachineInMaintenance = "The Machine is in maintenance mode, so NICO does not change it.",
        ClusterPaused = "The machine's cluster is paused, so its first installation or activation does not start.",
        PermitExpired = "The host is not changed until its cluster has repeated the disruption check.",
        DuplicateHost = "Another Machine refers to the same host, so NICO does not change this one.",
        OwnHost = "NICO runs on the machine, so its reset waits for `nico server move`.",
        MachineNotReachable = "NICO cannot open an SSH session to the machine.",
        SecretNotFound = "A referenced Secret or Secret key does not exist.",
        FactsNotFound = "The machine has no nixos-facter report.",
        InvalidSpec = "The spec is invalid.",
        NotSupported = "The spec requests a feature that this version of NICO does not support.",
        FileUrlNotAllowed = "The operator does not allow file URLs.",
        RepositoryNotFound = "The Git repository does not exist, or is not visible with these credentials.",
        ReferenceNotFound = "The repository has no such branch, tag or commit.",
        GitAuthenticationFailed = "The Git server rejected the credentials.",
        GitUnreachable = "The Git server did not respond.",
        GitFailed = "A Git command failed.",
        EvaluationFailed = "The flake output failed to evaluate.",
        BuildFailed = "The system failed to build.",
        CopyFailed = "The closure could not be copied to the host.",
        RootRequired = "The SSH user is not root and can use neither sudo nor doas without a password.",
        HostDiskFull = "The host has no disk space left.",
        BootPartitionFull = "The host's boot partition has no space for the new kernel and initrd.",
        OperatorDiskFull = "The Nix store or the work directory of the operator has no disk space left.",
        HostReadOnly = "A file system that NICO must write to on the host is read-only.",
        ActivationFailed = "The system could not be activated.",
        Unbootable = "The new system could not find its root file system or install its boot loader on this host, so it is not activated.",
        WrongRole = "The system of an adopted cluster's worker would start a control plane, so it is not activated.",
        InstallerMissing = "nixos-anywhere is not installed where the operator runs, and Nix cannot provide it.",
        InstallRefused = "The machine does not meet the requirements for a full install.",
        DiskLayoutInvalid = "The flake output has no disko disk layout, or the layout cannot be evaluated or built. No disk was touched.",
        InstallFailed = "The full install failed; the disk may have been erased.",
        InstallInterrupted = "A full install was started but did not complete; it is not retried automatically.",
        NotConfirmed = "The activation could not be confirmed over a new SSH connection.",
        RebootIneffective = "The host was rebooted, but still does not run the new system or kernel.",
        RolledBack = "The host was rolled back to the previous generation.",
        Drifted = "The host runs a different system from the one that NICO applied.",
        Removing = "The configuration is being removed from the machine.",
        TimedOut = "The step exceeded its timeout.",
        InternalError = "The operator encountered an unexpected state.",
        Staged = "The system is staged on the host, and is activated when `spec.hold` is set to false.",
        Retrying = "The operator retries automatically.",
        WaitingForChange = "The operator does not retry until the spec, the commit, a Secret or the Machine changes.",
    }
}

reasons! {
    /// The reason of a KubernetesCluster's condition.
    ClusterReason {
        AllReady = "Every machine is ready.",
        Selected = "All Machines are selected and claimed.",
        NotEnoughMachines = "Fewer Machines are eligible than the spec requests.",
        MachineNotFound = "A Machine listed in the spec does not exist.",
        MachineNotDiscoverable = "A Machine listed in the spec is unreachable over SSH.",
        MachineNotInstallable = "A machine runs neither NixOS nor an installer, and `installMode` does not allow erasing its disk.",
        DuplicateHost = "A Machine listed in the spec refers to the same host as another Machine.",
        MachineInUse = "A Machine listed in the spec is claimed by another cluster or has another NixosConfiguration.",
        AdoptionEvaluating = "The operator is evaluating the flake of a cluster that is about to be adopted.",
        AdoptionPending = "The machines form one running cluster, and NICO waits for `nico adopt` to confirm the adoption.",
        AdoptionBlocked = "A machine of an adopted cluster is not known to be a running member of it in the stated role, so NICO does not change the machine. Or the operator cannot evaluate the flake, so the adoption does not start.",
        ClaimContended = "Another cluster claimed the machines first.",
        Resolved = "The Git reference was resolved to a commit.",
        NoRepository = "The spec has no `gitRepo`, and the operator has no default repository.",
        InvalidSpec = "The spec is invalid.",
        FileUrlNotAllowed = "The operator does not allow file URLs.",
        RepositoryNotFound = "The Git repository does not exist, or is not visible with these credentials.",
        ReferenceNotFound = "The repository has no such branch, tag or commit.",
        GitAuthenticationFailed = "The Git server rejected the credentials.",
        GitUnreachable = "The Git server did not respond.",
        GitFailed = "A Git command failed.",
        SecretNotFound = "A referenced Secret or Secret key does not exist.",
        WaitingForMachines = "The Machines have not been selected yet.",
        WaitingForConfigurations = "Some NixosConfigurations have not been applied yet.",
        WaitingForNodes = "Some Nodes of the workload cluster are not Ready yet.",
        WaitingForCni = "No Node is Ready, because the cluster has no CNI plugin yet.",
        WaitingForPods = "No node of a new cluster has started a test Pod yet.",
        RequestFailing = "The workload cluster keeps refusing a request, such as the one that uncordons a Node.",
        PodTestFailed = "A node that has joined cannot start a Pod, is cut off from the Pod network, or has a broken system Pod.",
        WaitingForControlPlane = "The control plane is not ready yet.",
        NoWorkers = "The spec has no workers.",
        ConfigurationFailed = "The NixosConfiguration of a machine failed.",
        JoinFailed = "A machine runs its system, but its last attempt to join the cluster failed. The join is retried.",
        Published = "The kubeconfig is stored in its Secret.",
        KubeconfigNotFound = "No control plane node has a kubeconfig yet.",
        KubeconfigInvalid = "The kubeconfig found on the control plane is invalid.",
        KubeconfigNotProven = "A kubeconfig was found, but a test request with it failed.",
        KubeconfigEnding = "The kubeconfig's client certificate has less than a quarter of its lifetime left, and no control plane node has a newer one yet.",
        KubeconfigRefused = "The workload cluster rejects the kubeconfig, or its server certificate does not match the kubeconfig's CA, and no control plane node has a working kubeconfig yet.",
        NodesReady = "Every Node is Ready.",
        NodesNotReady = "A Node is missing or not Ready.",
        ClusterUnreachable = "The API server of the workload cluster is unreachable.",
        ControlPlaneDegraded = "The controller manager or the scheduler on a control plane node does not work, or the node could not hold the virtual IP.",
        ApiServerNotReady = "The API server on a control plane node is not ready, although its Node is Ready or it needs no Node.",
        EtcdMembersHealthy = "Every etcd member votes and is healthy.",
        EtcdDegraded = "etcd has a quorum, but a member is unhealthy, has an alarm, or is still a learner.",
        EtcdReadOnly = "etcd has an alarm, so the workload cluster refuses writes.",
        EtcdQuorumLost = "At least half of the etcd members are down, so the workload cluster's control plane is unavailable.",
        EtcdNotObserved = "NICO cannot read the etcd member list: the distribution is unknown, it uses another datastore, or no control plane node responds.",
        NotStarted = "There is nothing to roll out yet.",
        Finished = "Every node runs the desired revision.",
        Staging = "The desired revision is being evaluated, built and copied to every machine; no node has been changed yet.",
        Updating = "Nodes are being updated.",
        DrainBlocked = "Pods cannot be evicted from the node that is next to be updated.",
        OutsideWindow = "The desired revision is staged, and waits for a maintenance window.",
        GateClosed = "No node is updated, because one of `rollout.gates` is closed.",
        ClusterNotHealthy = "The cluster cannot tolerate the loss of another node.",
        VersionChangeRefused = "NICO does not roll out this change of the Kubernetes version automatically.",
        NodeFailed = "A node failed, and the rollout stopped.",
        Paused = "The cluster is paused by `nico pause` or `spec.paused`.",
        NotPaused = "The cluster is not paused.",
        DeliveredToHosts = "Secrets are written directly to the hosts, and never to a Nix store.",
        SecretsInNixStore = "A secret that is still valid is, or was, in the world-readable Nix store.",
        SshKeyOnMachines = "An earlier version has copied NICO's private SSH key to the machines, and the key is still in use.",
        JoinTokenRestored = "A restore has brought back an earlier join token, which has not been rotated since.",
        MigrationPending = "Some machines still run a system from before their secrets were protected.",
        CertificatesCurrent = "No certificate of a node is due for renewal.",
        CertificatesRenewing = "The certificates of a node are due, and its restart is pending or in progress.",
        CertificatesExpiring = "The certificates of a node are due, but their renewal is off, blocked or has failed.",
        BackupSucceeded = "The last backup of etcd has succeeded.",
        NoBackupYet = "The first backup of etcd has not been taken yet.",
        NoEtcd = "NICO finds no etcd on the control plane, and cannot back up SQLite or an external datastore.",
        BackupFailed = "The last backup of etcd has failed. It is retried.",
        BackupOverdue = "No backup of etcd has succeeded for twice `backup.interval`.",
        RemovalNotApproved = "A change would remove a node with local volumes, or most machines of a role, and waits for `nico approve`.",
        TaintNotApproved = "`NoExecute` taints would empty most Nodes, and wait for `nico approve`.",
        NotPromoted = "The cluster follows another one, which has not passed a commit for it.",
        SupportCurrent = "The cluster's software gets security fixes for at least 30 more days.",
        NixosEndOfLife = "The NixOS release of a node has reached its end of life, or does so within 30 days.",
        KubernetesEndOfLife = "The Kubernetes version of a node has reached its end of life, or does so within 30 days.",
        NixpkgsOutdated = "The nixpkgs of a node is more than 60 days old.",
        SupportUnknown = "The name of a node's system does not tell the age of its NixOS or nixpkgs.",
        SettingNotApproved = "The commit changes a setting that cannot be changed node by node, and waits for `nico approve`.",
        ManagedByAnotherServer = "Another NICO server or operator has taken a host over, so this one does not change the cluster.",
        DataLost = "The control plane has come back with another CA, and so without the cluster's data.",
        Restoring = "An EtcdRestore is rebuilding the control plane.",
        Stopping = "The hosts are shutting down for `nico stop`.",
        Stopped = "The cluster is stopped until `nico start`, or until its hosts are switched on.",
        Starting = "The hosts of a stopped cluster are returning.",
        Deleting = "The cluster is being deleted.",
        DeletionNotConfirmed = "The deletion could lose data, and waits for `nico delete`.",
        InternalError = "The operator encountered an unexpected state.",
    }
}

reasons! {
    /// The reason of an entry in `status.blockers` of a KubernetesCluster.
    BlockerReason {
        Paused = "The cluster is paused by `nico pause` or `spec.paused`.",
        SourceUnresolved = "The Git reference cannot be resolved.",
        JoinTokenUnusable = "The cluster's join token Secret exists, but cannot be used.",
        RecordUnreadable = "An annotation in which NICO keeps a record has an invalid value.",
        StateUnknown = "The workload cluster is unreachable or has only just recovered, or the state of a node cannot be determined.",
        NotStaged = "The desired revision has not been staged on a machine yet.",
        AnotherChangeFirst = "Another machine has to finish its update, reboot, join or removal first.",
        MachinesMissing = "Some of the Machines that the cluster should have are not selected yet.",
        ControlPlaneUnhealthy = "Another control plane node is down, or its API server is not ready.",
        ApiNotReady = "The API server of the workload cluster is not ready.",
        EtcdMemberUnhealthy = "An etcd member is unhealthy, has an alarm, or is still a learner.",
        EtcdQuorumAtRisk = "etcd would lose its quorum.",
        EtcdMemberRemains = "The machine's etcd member has not been removed yet.",
        EtcdMemberInUse = "A MachineOperation would remove the etcd member of a machine that is still part of the cluster.",
        MaxUnavailable = "The number of unavailable workers has reached `rollout.maxUnavailableWorkers`.",
        RemediationStopped = "An unhealthy node is not repaired, because that is not safe or no step is left.",
        VersionSkew = "A control plane node must be upgraded before a machine with a newer Kubernetes version can join.",
        BackupFirst = "etcd has to be backed up before a control plane node gets another Kubernetes version, or leaves.",
        TaintNotApproved = "`NoExecute` taints would empty most Nodes, and wait for `nico approve`.",
        WorkloadRecovering = "A workload that a drain has disturbed has fewer ready Pods than before.",
        WorkloadUnavailable = "Such a workload has not recovered within `rollout.waitForWorkloads`.",
        UpdatedNodeDown = "A node that this rollout has updated is down, so no other gets the change.",
        SettingNotApproved = "The commit changes a critical setting, and waits for `nico approve`.",
        RemovalNotApproved = "The removal could lose data, and waits for `nico approve`.",
        OwnHost = "NICO runs on the machine, so its removal waits for `nico server move`.",
        RemovedApiInUse = "The new version of Kubernetes removes an API that the cluster uses.",
        DiskUnlockFailed = "The machine would reboot, and cannot unlock its encrypted disk at present.",
        OutsideWindow = "None of the windows in `rollout.schedule` is open.",
        GateCheck = "One of `rollout.gates` is being checked, or `rollout.soakTime` has not passed yet.",
        GateClosed = "One of `rollout.gates` is closed.",
        Draining = "Pods are being evicted from the node, or its volumes are being detached.",
        DrainBlocked = "A Pod cannot be evicted, for example because of a PodDisruptionBudget, or the drain has exceeded its timeout.",
        Activating = "The machine is activating a new system.",
        Joining = "A MachineOperation is joining the machine to the cluster.",
        JoinFailed = "The machine's last attempt to join the cluster failed, and the next one is not due yet.",
        NodeUnhealthy = "The machine has been changed, but its Node, API server or etcd member is not healthy yet.",
        HealthCheck = "The machine has been changed, but has not yet been healthy for `rollout.minHealthyTime`.",
    }
}

/// What a blocker says about its cluster. The state of a rollout, Events, metrics, polling and `nico health`
/// depend on the class, and keep no lists of reasons.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlockerClass {
    /// The change waits for its turn, its drain, a window, a gate or a user.
    Waiting,
    /// The change waits until the cluster is healthy again.
    Unhealthy,
    /// The machine's own restart has begun, so it is expected to be down.
    Restarting,
    /// The machine is joining the cluster or leaving etcd.
    ChangingMembership,
}

impl BlockerReason {
    /// Classifies the blocker.
    pub const fn class(self) -> BlockerClass {
        match self {
            Self::Paused
            | Self::SourceUnresolved
            | Self::JoinTokenUnusable
            | Self::RecordUnreadable
            | Self::NotStaged
            | Self::AnotherChangeFirst
            | Self::MachinesMissing
            | Self::EtcdMemberInUse
            | Self::VersionSkew
            | Self::RemediationStopped
            | Self::BackupFirst
            | Self::RemovalNotApproved
            | Self::OwnHost
            | Self::RemovedApiInUse
            | Self::DiskUnlockFailed
            | Self::SettingNotApproved
            | Self::TaintNotApproved
            | Self::OutsideWindow
            | Self::GateCheck
            | Self::GateClosed
            | Self::WorkloadRecovering
            | Self::Draining
            | Self::DrainBlocked => BlockerClass::Waiting,
            Self::StateUnknown
            | Self::ControlPlaneUnhealthy
            | Self::ApiNotReady
            | Self::EtcdMemberUnhealthy
            | Self::EtcdQuorumAtRisk
            | Self::UpdatedNodeDown
            | Self::WorkloadUnavailable
            | Self::MaxUnavailable
            | Self::JoinFailed => BlockerClass::Unhealthy,
            Self::Activating | Self::NodeUnhealthy | Self::HealthCheck => BlockerClass::Restarting,
            Self::Joining | Self::EtcdMemberRemains => BlockerClass::ChangingMembership,
        }
    }
}

impl BlockerClass {
    /// Classifies the `reason` of an entry in `status.blockers`. One from a later version of NICO counts as waiting.
    pub fn of(reason: &str) -> Self {
        BlockerReason::parse(reason).map_or(Self::Waiting, BlockerReason::class)
    }
}

reasons! {
    /// The reason of a GitSync's condition.
    SyncReason {
        Synced = "The latest commit is applied.",
        Progressing = "A commit has passed all checks and is being applied.",
        WaitingForPush = "The repository is empty or does not have the branch yet.",
        InvalidSpec = "The spec is invalid.",
        SecretNotFound = "A referenced Secret or Secret key does not exist.",
        RepositoryNotFound = "The Git repository does not exist, or is not visible with these credentials.",
        ReferenceNotFound = "The repository has no such branch, tag or commit.",
        GitAuthenticationFailed = "The Git server rejected the credentials.",
        GitUnreachable = "The Git server did not respond.",
        GitFailed = "A Git command failed.",
        VerificationFailed = "The commit is not signed by one of the keys in `spec.verify`.",
        InvalidManifests = "A manifest of the commit cannot be read or decrypted, or is rejected. Nothing was changed.",
        ErasureNotApproved = "The commit would erase an installed system, and waits for `nico sync approve`.",
        ApplyFailed = "A request to the API server failed. The sync is retried.",
    }
}

/// Returns every reason as a tuple of resource kind, reason and meaning.
pub fn all() -> Vec<(&'static str, &'static str, &'static str)> {
    let machine = MachineReason::ALL
        .iter()
        .map(|reason| ("Machine", reason.as_str(), reason.meaning()));
    let configuration = ConfigurationReason::ALL
        .iter()
        .map(|reason| ("NixosConfiguration", reason.as_str(), reason.meaning()));
    let cluster = ClusterReason::ALL
        .iter()
        .map(|reason| ("KubernetesCluster", reason.as_str(), reason.meaning()));
    let blocker = BlockerReason::ALL
        .iter()
        .map(|reason| ("Blocker", reason.as_str(), reason.meaning()));
    let sync = SyncReason::ALL
        .iter()
        .map(|reason| ("GitSync", reason.as_str(), reason.meaning()));
    let conditions = machine.chain(configuration).chain(cluster).chain(sync);
    conditions.chain(blocker).collect()
}
