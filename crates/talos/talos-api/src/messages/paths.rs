//! The gRPC paths of the calls, each with its request and its answer.

/// `Empty` → `Replies<Version>`.
pub(crate) const VERSION: &str = "/machine.MachineService/Version";
/// `ApplyConfigurationRequest` → `Replies<ApplyConfiguration>`.
pub(crate) const APPLY_CONFIGURATION: &str = "/machine.MachineService/ApplyConfiguration";
/// `BootstrapRequest` → `Replies<Acknowledgement>`.
pub(crate) const BOOTSTRAP: &str = "/machine.MachineService/Bootstrap";
/// `RebootRequest` → `Replies<Accepted>`.
pub(crate) const REBOOT: &str = "/machine.MachineService/Reboot";
/// `Empty` → `Replies<Acknowledgement>`.
pub(crate) const ROLLBACK: &str = "/machine.MachineService/Rollback";
/// `UpgradeRequest` → `Replies<Upgrade>`.
pub(crate) const UPGRADE: &str = "/machine.MachineService/Upgrade";
/// `ResetRequest` → `Replies<Accepted>`.
pub(crate) const RESET: &str = "/machine.MachineService/Reset";
/// `Empty` → `Replies<ServiceList>`.
pub(crate) const SERVICE_LIST: &str = "/machine.MachineService/ServiceList";
/// `EtcdMemberListRequest` → `Replies<EtcdMembers>`.
pub(crate) const ETCD_MEMBER_LIST: &str = "/machine.MachineService/EtcdMemberList";
/// `Empty` → `Replies<EtcdStatus>`.
pub(crate) const ETCD_STATUS: &str = "/machine.MachineService/EtcdStatus";
/// `Empty` → `Replies<EtcdAlarm>`.
pub(crate) const ETCD_ALARM_LIST: &str = "/machine.MachineService/EtcdAlarmList";
/// `Empty` → `Replies<EtcdForfeitLeadership>`.
pub(crate) const ETCD_FORFEIT_LEADERSHIP: &str = "/machine.MachineService/EtcdForfeitLeadership";
/// `EtcdRemoveMemberByIdRequest` → `Replies<Acknowledgement>`.
pub(crate) const ETCD_REMOVE_MEMBER_BY_ID: &str = "/machine.MachineService/EtcdRemoveMemberByID";
/// `Empty` → a stream of `Data`.
pub(crate) const ETCD_SNAPSHOT: &str = "/machine.MachineService/EtcdSnapshot";
/// A stream of `Data` → `Replies<Acknowledgement>`.
pub(crate) const ETCD_RECOVER: &str = "/machine.MachineService/EtcdRecover";
/// `Empty` → a stream of `Data`.
pub(crate) const KUBECONFIG: &str = "/machine.MachineService/Kubeconfig";
/// `ReadRequest` → a stream of `Data`.
pub(crate) const READ: &str = "/machine.MachineService/Read";
/// `DmesgRequest` → a stream of `Data`.
pub(crate) const DMESG: &str = "/machine.MachineService/Dmesg";
/// `EventsRequest` → a stream of `Event`.
pub(crate) const EVENTS: &str = "/machine.MachineService/Events";
/// `ImagePullRequest` → `Replies<Acknowledgement>`.
pub(crate) const IMAGE_PULL: &str = "/machine.MachineService/ImagePull";
/// `ImageServicePullRequest` → a stream of `ImageServicePullResponse`.
pub(crate) const IMAGE_SERVICE_PULL: &str = "/machine.ImageService/Pull";
/// `LifecycleUpgradeRequest` → a stream of `LifecycleUpgradeResponse`.
pub(crate) const LIFECYCLE_UPGRADE: &str = "/machine.LifecycleService/Upgrade";
/// `GetRequest` → `ResourceResponse`.
pub(crate) const RESOURCE_GET: &str = "/cosi.resource.State/Get";
/// `ListRequest` → a stream of `ResourceResponse`.
pub(crate) const RESOURCE_LIST: &str = "/cosi.resource.State/List";
