//! Messages of `MachineService` about the machine itself, after Talos' `api/machine/machine.proto`.

use prost::{Enumeration, Message};

use super::common::{Duration, Metadata, Timestamp};

/// The answer to `Version`.
#[derive(Clone, PartialEq, Message)]
pub struct Version {
    /// Its origin, if it was passed on.
    #[prost(message, optional, tag = "1")]
    pub metadata: Option<Metadata>,
    /// The build of Talos.
    #[prost(message, optional, tag = "2")]
    pub version: Option<VersionInfo>,
    /// Where it runs.
    #[prost(message, optional, tag = "3")]
    pub platform: Option<PlatformInfo>,
    /// What is turned on.
    #[prost(message, optional, tag = "4")]
    pub features: Option<FeaturesInfo>,
}

/// A build of Talos.
#[derive(Clone, PartialEq, Message)]
pub struct VersionInfo {
    /// Such as `v1.13.9`.
    #[prost(string, tag = "1")]
    pub tag: String,
    /// The commit.
    #[prost(string, tag = "2")]
    pub sha: String,
    /// When it was built.
    #[prost(string, tag = "3")]
    pub built: String,
    /// The compiler.
    #[prost(string, tag = "4")]
    pub go_version: String,
    /// `linux`.
    #[prost(string, tag = "5")]
    pub os: String,
    /// `amd64` or `arm64`.
    #[prost(string, tag = "6")]
    pub arch: String,
}

/// The platform of a machine.
#[derive(Clone, PartialEq, Message)]
pub struct PlatformInfo {
    /// Such as `metal` or `aws`.
    #[prost(string, tag = "1")]
    pub name: String,
    /// `metal`, `cloud` or `container`.
    #[prost(string, tag = "2")]
    pub mode: String,
}

/// The features of the API.
#[derive(Clone, PartialEq, Message)]
pub struct FeaturesInfo {
    /// Whether roles are checked.
    #[prost(bool, tag = "1")]
    pub rbac: bool,
}

/// A new machine configuration. `Debug` leaves the configuration out.
#[derive(Clone, PartialEq, Message)]
#[prost(skip_debug)]
pub struct ApplyConfigurationRequest {
    /// The YAML documents.
    #[prost(bytes = "vec", tag = "1")]
    pub data: Vec<u8>,
    /// When it takes effect.
    #[prost(enumeration = "ApplyMode", tag = "4")]
    pub mode: i32,
    /// Only say what would happen.
    #[prost(bool, tag = "5")]
    pub dry_run: bool,
    /// When [`ApplyMode::Try`] takes it back; a minute if absent.
    #[prost(message, optional, tag = "6")]
    pub try_mode_timeout: Option<Duration>,
}

/// The ways in which a configuration takes effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum ApplyMode {
    /// By a reboot without drain; gone in Talos 1.14.
    Reboot = 0,
    /// At once if possible; else, up to Talos 1.13, by a reboot without drain.
    Auto = 1,
    /// At once; up to Talos 1.13 refused if that is not possible.
    NoReboot = 2,
    /// With the next boot.
    Staged = 3,
    /// At once, and it is taken back after a while.
    Try = 4,
}

/// The answer to `ApplyConfiguration`. `Debug` leaves the details out.
#[derive(Clone, PartialEq, Message)]
#[prost(skip_debug)]
pub struct ApplyConfiguration {
    /// Its origin, if it was passed on.
    #[prost(message, optional, tag = "1")]
    pub metadata: Option<Metadata>,
    /// What validation did not like.
    #[prost(string, repeated, tag = "2")]
    pub warnings: Vec<String>,
    /// The mode that was used.
    #[prost(enumeration = "ApplyMode", tag = "3")]
    pub mode: i32,
    /// The same in words. After a dry run it has the difference, **with any secrets in it**.
    #[prost(string, tag = "4")]
    pub mode_details: String,
}

/// The order to make a new etcd cluster.
#[derive(Clone, PartialEq, Message)]
pub struct BootstrapRequest {
    /// Begin with the snapshot that `EtcdRecover` uploaded.
    #[prost(bool, tag = "1")]
    pub recover_etcd: bool,
    /// The snapshot is a copy of the data file, which has no hash.
    #[prost(bool, tag = "2")]
    pub recover_skip_hash_check: bool,
}

/// The order to reboot.
#[derive(Clone, PartialEq, Message)]
pub struct RebootRequest {
    /// How.
    #[prost(enumeration = "RebootMode", tag = "1")]
    pub mode: i32,
}

/// The ways to reboot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum RebootMode {
    /// By kexec, where that is possible.
    Default = 0,
    /// Through the firmware.
    Powercycle = 1,
    /// Without stopping anything; since Talos 1.12, and not for `Upgrade`.
    Force = 2,
}

/// The answer to `Reboot`, `Reset` and `Shutdown`, given before anything begins.
#[derive(Clone, PartialEq, Message)]
pub struct Accepted {
    /// Its origin, if it was passed on.
    #[prost(message, optional, tag = "1")]
    pub metadata: Option<Metadata>,
    /// The mark of the events that follow from the call.
    #[prost(string, tag = "2")]
    pub actor_id: String,
}

/// The order to power off.
#[derive(Clone, PartialEq, Message)]
pub struct ShutdownRequest {
    /// Without drain.
    #[prost(bool, tag = "1")]
    pub force: bool,
}

/// The order to drain, install and reboot in one, which Talos 1.13 replaces by `LifecycleService`.
#[derive(Clone, PartialEq, Message)]
pub struct UpgradeRequest {
    /// The installer.
    #[prost(string, tag = "1")]
    pub image: String,
    /// Keep the data; from Talos 1.13 it also skips the check of etcd.
    #[prost(bool, tag = "2")]
    pub preserve: bool,
    /// Install during the next boot.
    #[prost(bool, tag = "3")]
    pub stage: bool,
    /// Skip the check of etcd.
    #[prost(bool, tag = "4")]
    pub force: bool,
    /// How to reboot.
    #[prost(enumeration = "RebootMode", tag = "5")]
    pub reboot_mode: i32,
}

/// The answer to `Upgrade`, given before anything begins.
#[derive(Clone, PartialEq, Message)]
pub struct Upgrade {
    /// Its origin, if it was passed on.
    #[prost(message, optional, tag = "1")]
    pub metadata: Option<Metadata>,
    /// A sentence.
    #[prost(string, tag = "2")]
    pub ack: String,
    /// The mark of the events that follow from the call.
    #[prost(string, tag = "3")]
    pub actor_id: String,
}

/// The order to wipe a machine.
#[derive(Clone, PartialEq, Message)]
pub struct ResetRequest {
    /// Drain and leave etcd first.
    #[prost(bool, tag = "1")]
    pub graceful: bool,
    /// Reboot afterwards, instead of powering off.
    #[prost(bool, tag = "2")]
    pub reboot: bool,
    /// If empty, the whole system disk is wiped.
    #[prost(message, repeated, tag = "3")]
    pub system_partitions_to_wipe: Vec<ResetPartitionSpec>,
    /// Paths of other disks.
    #[prost(string, repeated, tag = "4")]
    pub user_disks_to_wipe: Vec<String>,
    /// Which disks.
    #[prost(enumeration = "WipeMode", tag = "5")]
    pub mode: i32,
}

/// A partition of the system disk.
#[derive(Clone, PartialEq, Message)]
pub struct ResetPartitionSpec {
    /// Such as `STATE` or `EPHEMERAL`.
    #[prost(string, tag = "1")]
    pub label: String,
    /// Whether it is wiped.
    #[prost(bool, tag = "2")]
    pub wipe: bool,
}

/// The disks that a reset wipes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum WipeMode {
    /// The system disk and the named ones.
    All = 0,
    /// The system disk.
    SystemDisk = 1,
    /// The named ones.
    UserDisks = 2,
}

/// The answer to `ServiceList`.
#[derive(Clone, PartialEq, Message)]
pub struct ServiceList {
    /// Its origin, if it was passed on.
    #[prost(message, optional, tag = "1")]
    pub metadata: Option<Metadata>,
    /// The services.
    #[prost(message, repeated, tag = "2")]
    pub services: Vec<ServiceInfo>,
}

/// A service of Talos.
#[derive(Clone, PartialEq, Message)]
pub struct ServiceInfo {
    /// Such as `etcd`.
    #[prost(string, tag = "1")]
    pub id: String,
    /// Such as `Preparing` or `Running`.
    #[prost(string, tag = "2")]
    pub state: String,
    /// Its history.
    #[prost(message, optional, tag = "3")]
    pub events: Option<ServiceEvents>,
    /// Its last check.
    #[prost(message, optional, tag = "4")]
    pub health: Option<ServiceHealth>,
}

/// The history of a service.
#[derive(Clone, PartialEq, Message)]
pub struct ServiceEvents {
    /// The oldest first.
    #[prost(message, repeated, tag = "1")]
    pub events: Vec<ServiceEvent>,
}

/// A step in the history of a service.
#[derive(Clone, PartialEq, Message)]
pub struct ServiceEvent {
    /// What happened.
    #[prost(string, tag = "1")]
    pub msg: String,
    /// The state afterwards.
    #[prost(string, tag = "2")]
    pub state: String,
    /// When.
    #[prost(message, optional, tag = "3")]
    pub ts: Option<Timestamp>,
}

/// The last check of a service.
#[derive(Clone, PartialEq, Message)]
pub struct ServiceHealth {
    /// There was none yet.
    #[prost(bool, tag = "1")]
    pub unknown: bool,
    /// It passed.
    #[prost(bool, tag = "2")]
    pub healthy: bool,
    /// Why it did not.
    #[prost(string, tag = "3")]
    pub last_message: String,
    /// Since when.
    #[prost(message, optional, tag = "4")]
    pub last_change: Option<Timestamp>,
}

/// The request for a file.
#[derive(Clone, PartialEq, Message)]
pub struct ReadRequest {
    /// Its absolute path.
    #[prost(string, tag = "1")]
    pub path: String,
}

/// The request for the kernel's log.
#[derive(Clone, PartialEq, Message)]
pub struct DmesgRequest {
    /// Keep the stream open.
    #[prost(bool, tag = "1")]
    pub follow: bool,
    /// Only new messages.
    #[prost(bool, tag = "2")]
    pub tail: bool,
}

/// The answer to `Memory`.
#[derive(Clone, PartialEq, Message)]
pub struct Memory {
    /// Its origin, if it was passed on.
    #[prost(message, optional, tag = "1")]
    pub metadata: Option<Metadata>,
    /// The numbers.
    #[prost(message, optional, tag = "2")]
    pub meminfo: Option<MemInfo>,
}

/// Numbers of `/proc/meminfo`, in KiB.
#[derive(Clone, PartialEq, Message)]
pub struct MemInfo {
    /// All memory.
    #[prost(uint64, tag = "1")]
    pub memtotal: u64,
    /// Unused.
    #[prost(uint64, tag = "2")]
    pub memfree: u64,
    /// To be had without swapping.
    #[prost(uint64, tag = "3")]
    pub memavailable: u64,
}

/// The request for a new talosconfig.
#[derive(Clone, PartialEq, Message)]
pub struct GenerateClientConfigurationRequest {
    /// Such as `os:reader`.
    #[prost(string, repeated, tag = "1")]
    pub roles: Vec<String>,
    /// How long it is valid.
    #[prost(message, optional, tag = "2")]
    pub crt_ttl: Option<Duration>,
}

/// The answer to `GenerateClientConfiguration`. `Debug` leaves all out.
#[derive(Clone, PartialEq, Message)]
#[prost(skip_debug)]
pub struct GenerateClientConfiguration {
    /// Its origin, if it was passed on.
    #[prost(message, optional, tag = "1")]
    pub metadata: Option<Metadata>,
    /// The authority, as PEM.
    #[prost(bytes = "vec", tag = "2")]
    pub ca: Vec<u8>,
    /// The certificate, as PEM.
    #[prost(bytes = "vec", tag = "3")]
    pub crt: Vec<u8>,
    /// Its key, as PEM.
    #[prost(bytes = "vec", tag = "4")]
    pub key: Vec<u8>,
    /// All three as a file.
    #[prost(bytes = "vec", tag = "5")]
    pub talosconfig: Vec<u8>,
}
