//! The calls: their paths, the roles that may make them, and the versions that have them.
//!
//! The roles are those of machined's `services/machined.go`.

use bytes::Bytes;
use nico_talos_api::messages::{self as m, ApplyMode, RebootMode};
use tonic::Code;

use super::request::{Answered, Request, decode};
use super::{actions, etcd, readings, resources, streams};
use crate::talos::model::{Machine, Refusal};

/// Who may make a call, besides `os:admin`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Access {
    Admin,
    Operator,
    /// Also `os:operator`.
    Reader,
    /// `os:operator` and `os:etcd:backup`.
    Backup,
    ReaderOrBackup,
}

/// What a call does and how it answers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Reads; one reply for each node, in a list.
    Reads,
    /// Writes; one reply for each node, in a list.
    Writes,
    /// Reads; messages as they are.
    Streams,
    /// Writes; messages as they are.
    WritesAndStreams,
}

pub(super) struct Method {
    /// See `Call::name`.
    pub name: &'static str,
    access: Access,
    pub kind: Kind,
    pub handler: fn(&mut Request<'_>) -> Answered,
}

const fn method(
    name: &'static str,
    access: Access,
    kind: Kind,
    handler: fn(&mut Request<'_>) -> Answered,
) -> Method {
    Method {
        name,
        access,
        kind,
        handler,
    }
}

#[rustfmt::skip]
static METHODS: [Method; 31] = {
    use Access::{Admin, Backup, Operator, Reader, ReaderOrBackup};
    use Kind::{Reads, Streams, Writes, WritesAndStreams};
    [
        method("ApplyConfiguration", Admin, Writes, actions::apply),
        method("Bootstrap", Admin, Writes, etcd::bootstrap),
        method("Dmesg", Reader, Streams, streams::dmesg),
        method("EtcdAlarmList", ReaderOrBackup, Reads, etcd::alarms),
        method("EtcdForfeitLeadership", Admin, Writes, etcd::forfeit_leadership),
        method("EtcdLeaveCluster", Admin, Writes, etcd::leave),
        method("EtcdMemberList", ReaderOrBackup, Reads, etcd::members),
        method("EtcdRecover", Admin, Writes, etcd::recover),
        method("EtcdRemoveMemberByID", Admin, Writes, etcd::remove_member),
        method("EtcdSnapshot", Backup, Streams, etcd::snapshot),
        method("EtcdStatus", ReaderOrBackup, Reads, etcd::status),
        method("Events", Reader, Streams, streams::events),
        method("GenerateClientConfiguration", Admin, Reads, readings::client_configuration),
        method("ImagePull", Operator, Writes, actions::old_pull),
        method("Kubeconfig", Admin, Streams, readings::kubeconfig),
        method("Memory", Reader, Reads, readings::memory),
        method("Read", Admin, Streams, readings::read),
        method("Reboot", Operator, Writes, actions::reboot),
        method("Reset", Admin, Writes, actions::reset),
        method("Rollback", Admin, Writes, actions::rollback),
        method("ServiceList", Reader, Reads, readings::services),
        method("Shutdown", Operator, Writes, actions::shutdown),
        method("Upgrade", Admin, Writes, actions::old_upgrade),
        method("Version", Reader, Reads, readings::version),
        method("Image.Pull", Operator, WritesAndStreams, actions::pull),
        method("Lifecycle.Upgrade", Admin, WritesAndStreams, actions::upgrade),
        method("State.Get", Reader, Streams, resources::get),
        method("State.List", Reader, Streams, resources::list),
        method("State.Watch", Reader, Streams, resources::watch),
        method("Storage.BlockDeviceWipe", Admin, Writes, actions::wipe_device),
        method("Storage.Disks", Reader, Reads, readings::disks),
    ]
};

/// Services, and how the names of their calls begin.
const SERVICES: [(&str, &str); 5] = [
    ("machine.MachineService", ""),
    ("machine.ImageService", "Image."),
    ("machine.LifecycleService", "Lifecycle."),
    ("cosi.resource.State", "State."),
    ("storage.StorageService", "Storage."),
];

/// Whether a call has this name.
pub(crate) fn is_call(name: &str) -> bool {
    METHODS.iter().any(|method| method.name == name)
}

fn unimplemented(why: String) -> Refusal {
    Refusal::new(Code::Unimplemented, why)
}

pub(super) fn find(path: &str) -> Result<&'static Method, Refusal> {
    let (service, call) = path
        .trim_start_matches('/')
        .split_once('/')
        .unwrap_or_default();
    let (_, prefix) = (SERVICES.iter().find(|(known, _)| *known == service))
        .ok_or_else(|| unimplemented(format!("unknown service {service}")))?;
    if *prefix == "State." && ["Create", "Update", "Destroy"].contains(&call) {
        let why = "write access is not allowed";
        return Err(Refusal::new(Code::PermissionDenied, why));
    }
    let name = format!("{prefix}{call}");
    (METHODS.iter().find(|method| method.name == name))
        .ok_or_else(|| unimplemented(format!("unknown method {call} for service {service}")))
}

impl Method {
    /// Whether a machine has this call, and for this client. Without roles, it is one without a
    /// certificate in maintenance mode.
    pub(super) fn admit(&self, machine: &Machine, roles: Option<&[String]>) -> Result<(), Refusal> {
        let is_new = machine.system.version.minor >= 13;
        if let Some((service @ ("Image" | "Lifecycle"), _)) = self.name.split_once('.')
            && !is_new
        {
            return Err(unimplemented(format!(
                "unknown service machine.{service}Service"
            )));
        }
        let is_read = matches!(self.access, Access::Reader | Access::ReaderOrBackup);
        let allowed = match roles {
            None if machine.active().is_some() => return Err(Refusal::gone()),
            None if matches!(self.name, "ApplyConfiguration" | "Storage.BlockDeviceWipe") => true,
            None if is_new || self.name.contains('.') => is_read,
            None if matches!(self.name, "Version" | "Upgrade" | "Reset") => {
                return Err(unimplemented(
                    "API is not implemented in maintenance mode".into(),
                ));
            }
            None => {
                return Err(unimplemented(format!(
                    "method {} not implemented",
                    self.name
                )));
            }
            Some(roles) => roles.iter().any(|role| match role.as_str() {
                "os:admin" => true,
                "os:operator" => self.access != Access::Admin,
                "os:reader" => is_read,
                "os:etcd:backup" => matches!(self.access, Access::Backup | Access::ReaderOrBackup),
                _ => false,
            }),
        };
        allowed.then_some(()).ok_or_else(Refusal::not_authorized)
    }

    /// The arguments that matter, as `Call::detail` has them.
    pub(super) fn detail(&self, message: Option<&Bytes>) -> Result<String, Refusal> {
        let reboot = |mode| match mode {
            RebootMode::Default => "DEFAULT",
            RebootMode::Powercycle => "POWERCYCLE",
            RebootMode::Force => "FORCE",
        };
        let when = |is: bool, word| if is { word } else { "" };
        let words = |words: &[&str]| {
            let words = words.iter().copied().filter(|word| !word.is_empty());
            words.collect::<Vec<_>>().join(" ")
        };
        Ok(match self.name {
            "ApplyConfiguration" => {
                let request: m::ApplyConfigurationRequest = decode(message)?;
                let mode = match request.mode() {
                    ApplyMode::Reboot => "REBOOT",
                    ApplyMode::Auto => "AUTO",
                    ApplyMode::NoReboot => "NO_REBOOT",
                    ApplyMode::Staged => "STAGED",
                    ApplyMode::Try => "TRY",
                };
                words(&[mode, when(request.dry_run, "dry-run")])
            }
            "Reboot" => reboot(decode::<m::RebootRequest>(message)?.mode()).to_owned(),
            "Upgrade" => {
                let request: m::UpgradeRequest = decode(message)?;
                words(&[
                    &request.image,
                    reboot(request.reboot_mode()),
                    when(request.preserve, "preserve"),
                    when(request.stage, "stage"),
                    when(request.force, "force"),
                ])
            }
            "Reset" => {
                let request: m::ResetRequest = decode(message)?;
                let mut all = vec![
                    when(request.graceful, "graceful"),
                    when(request.reboot, "reboot"),
                ];
                let partitions = request.system_partitions_to_wipe.iter();
                all.extend(partitions.map(|partition| partition.label.as_str()));
                words(&all)
            }
            "ImagePull" => decode::<m::ImagePullRequest>(message)?.reference,
            "Image.Pull" => decode::<m::ImageServicePullRequest>(message)?.image_ref,
            "Lifecycle.Upgrade" => {
                let request: m::LifecycleUpgradeRequest = decode(message)?;
                request.source.unwrap_or_default().image_name
            }
            "Read" => decode::<m::ReadRequest>(message)?.path,
            "State.Get" | "State.Watch" => {
                let request: m::GetRequest = decode(message)?;
                words(&[&request.r#type, &request.id])
            }
            "State.List" => decode::<m::ListRequest>(message)?.r#type,
            _ => String::new(),
        })
    }
}
