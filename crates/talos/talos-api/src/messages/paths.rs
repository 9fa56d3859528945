//! The gRPC paths of the calls, each with its request and its answer.

/// `Empty` → `Replies<Version>`.
pub const VERSION: &str = "/machine.MachineService/Version";
/// `ApplyConfigurationRequest` → `Replies<ApplyConfiguration>`.
pub const APPLY_CONFIGURATION: &str = "/machine.MachineService/ApplyConfiguration";
/// `BootstrapRequest` → `Replies<Acknowledgement>`.
pub const BOOTSTRAP: &str = "/machine.MachineService/Bootstrap";
/// `RebootRequest` → `Replies<Accepted>`.
pub const REBOOT: &str = "/machine.MachineService/Reboot";
/// `ShutdownRequest` → `Replies<Accepted>`.
pub const SHUTDOWN: &str = "/machine.MachineService/Shutdown";
/// `Empty` → `Replies<Acknowledgement>`.
pub const ROLLBACK: &str = "/machine.MachineService/Rollback";
/// `UpgradeRequest` → `Replies<Upgrade>`.
pub const UPGRADE: &str = "/machine.MachineService/Upgrade";
/// `ResetRequest` → `Replies<Accepted>`.
pub const RESET: &str = "/machine.MachineService/Reset";
/// `Empty` → `Replies<ServiceList>`.
pub const SERVICE_LIST: &str = "/machine.MachineService/ServiceList";
/// `EtcdMemberListRequest` → `Replies<EtcdMembers>`.
pub const ETCD_MEMBER_LIST: &str = "/machine.MachineService/EtcdMemberList";
/// `Empty` → `Replies<EtcdStatus>`.
pub const ETCD_STATUS: &str = "/machine.MachineService/EtcdStatus";
/// `Empty` → `Replies<EtcdAlarm>`.
pub const ETCD_ALARM_LIST: &str = "/machine.MachineService/EtcdAlarmList";
/// `Empty` → `Replies<EtcdForfeitLeadership>`.
pub const ETCD_FORFEIT_LEADERSHIP: &str = "/machine.MachineService/EtcdForfeitLeadership";
/// `Empty` → `Replies<Acknowledgement>`.
pub const ETCD_LEAVE_CLUSTER: &str = "/machine.MachineService/EtcdLeaveCluster";
/// `EtcdRemoveMemberByIdRequest` → `Replies<Acknowledgement>`.
pub const ETCD_REMOVE_MEMBER_BY_ID: &str = "/machine.MachineService/EtcdRemoveMemberByID";
/// `Empty` → a stream of `Data`.
pub const ETCD_SNAPSHOT: &str = "/machine.MachineService/EtcdSnapshot";
/// A stream of `Data` → `Replies<Acknowledgement>`.
pub const ETCD_RECOVER: &str = "/machine.MachineService/EtcdRecover";
/// `Empty` → a stream of `Data`.
pub const KUBECONFIG: &str = "/machine.MachineService/Kubeconfig";
/// `ReadRequest` → a stream of `Data`.
pub const READ: &str = "/machine.MachineService/Read";
/// `DmesgRequest` → a stream of `Data`.
pub const DMESG: &str = "/machine.MachineService/Dmesg";
/// `Empty` → `Replies<Memory>`.
pub const MEMORY: &str = "/machine.MachineService/Memory";
/// `GenerateClientConfigurationRequest` → `Replies<GenerateClientConfiguration>`.
pub const GENERATE_CLIENT_CONFIGURATION: &str =
    "/machine.MachineService/GenerateClientConfiguration";
/// `EventsRequest` → a stream of `Event`.
pub const EVENTS: &str = "/machine.MachineService/Events";
/// `ImagePullRequest` → `Replies<Acknowledgement>`.
pub const IMAGE_PULL: &str = "/machine.MachineService/ImagePull";
/// `ImageServicePullRequest` → a stream of `ImageServicePullResponse`.
pub const IMAGE_SERVICE_PULL: &str = "/machine.ImageService/Pull";
/// `LifecycleUpgradeRequest` → a stream of `LifecycleUpgradeResponse`.
pub const LIFECYCLE_UPGRADE: &str = "/machine.LifecycleService/Upgrade";
/// `Empty` → `Replies<Disks>`.
pub const DISKS: &str = "/storage.StorageService/Disks";
/// `GetRequest` → `ResourceResponse`.
pub const RESOURCE_GET: &str = "/cosi.resource.State/Get";
/// `ListRequest` → a stream of `ResourceResponse`.
pub const RESOURCE_LIST: &str = "/cosi.resource.State/List";
/// `WatchRequest` → a stream of `WatchResponse`.
pub const RESOURCE_WATCH: &str = "/cosi.resource.State/Watch";
