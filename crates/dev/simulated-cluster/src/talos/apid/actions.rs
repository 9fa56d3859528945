//! The calls that change a machine.

use nico_talos_api::messages::{
    self as m, ApplyMode, ContainerDriver, ContainerdNamespace, Installing, Pulling, WipeMode,
};
use prost::Message;
use sha2::{Digest, Sha256};
use tonic::Code;

use super::request::{Answer, Answered, Request, done, duration, one};
use crate::talos::model::{DISKS, Refusal, Store, Wipe, World};

fn accepted(actor_id: String) -> Answered {
    one(&m::Accepted {
        metadata: None,
        actor_id,
    })
}

pub(super) fn apply(call: &mut Request<'_>) -> Answered {
    let request: m::ApplyConfigurationRequest = call.decode()?;
    let mode = ApplyMode::try_from(request.mode).map_err(|_| {
        let mode = request.mode;
        Refusal::plain(format!(
            "incorrect mode '{mode}' specified for the apply config call"
        ))
    })?;
    let time = request.try_mode_timeout.as_ref().map(duration);
    let world = &mut call.world;
    one(&world.apply(call.index, &request.data, mode, request.dry_run, time)?)
}

pub(super) fn reboot(call: &mut Request<'_>) -> Answered {
    let request: m::RebootRequest = call.decode()?;
    accepted(call.world.reboot(call.index, request.mode()))
}

pub(super) fn shutdown(call: &mut Request<'_>) -> Answered {
    let request: m::ShutdownRequest = call.decode()?;
    accepted(call.world.shutdown(call.index, request.force))
}

fn installed(call: &Request<'_>) -> Result<(), Refusal> {
    let device = call.machine().disk.device.map(drop);
    device.ok_or_else(|| Refusal::precondition("machine is not installed"))
}

pub(super) fn rollback(call: &mut Request<'_>) -> Answered {
    installed(call)?;
    call.world.rollback(call.index)?;
    done()
}

pub(super) fn old_upgrade(call: &mut Request<'_>) -> Answered {
    let request: m::UpgradeRequest = call.decode()?;
    installed(call)?;
    let skips = request.force || request.preserve && call.machine().system.version.minor >= 13;
    let (image, mode) = (&request.image, request.reboot_mode());
    one(&m::Upgrade {
        metadata: None,
        ack: "Upgrade request received".to_owned(),
        actor_id: (call.world).upgrade(call.index, image, request.stage, !skips, mode)?,
    })
}

pub(super) fn reset(call: &mut Request<'_>) -> Answered {
    let request: m::ResetRequest = call.decode()?;
    let (mode, partitions) = (request.mode(), &request.system_partitions_to_wipe);
    let unsupported = |mode, parameter| {
        Err(Refusal::plain(format!(
            "reset failed: invalid input, wipe mode {mode} doesn't support {parameter} parameter"
        )))
    };
    if mode == WipeMode::SystemDisk && !request.user_disks_to_wipe.is_empty() {
        return unsupported("SYSTEM_DISK", "UserDisksToWipe");
    }
    if mode == WipeMode::UserDisks && !partitions.is_empty() {
        return unsupported("USER_DISKS", "SystemPartitionsToWipe");
    }
    for path in &request.user_disks_to_wipe {
        if let Some((_, why)) = unwipeable(call, path.strip_prefix("/dev/").unwrap_or_default()) {
            return Err(Refusal::plain(format!(
                "reset user disk failed: device {path} {why}"
            )));
        }
    }
    let mut wipe = Wipe {
        whole_disk: partitions.is_empty() && mode != WipeMode::UserDisks,
        ..Wipe::default()
    };
    for partition in partitions {
        match partition.label.as_str() {
            "STATE" => wipe.state |= partition.wipe,
            "EPHEMERAL" => wipe.ephemeral |= partition.wipe,
            "META" => {}
            label => {
                return Err(Refusal::plain(format!(
                    "failed to get volume status with label {label:?}: resource doesn't exist"
                )));
            }
        }
    }
    let actor = (call.world).reset(call.index, request.graceful, request.reboot, wipe);
    match call.world.boot(call.index)?.mute {
        true => Ok(Answer::Silence),
        false => accepted(actor),
    }
}

fn unwipeable(call: &Request<'_>, device: &str) -> Option<(Code, &'static str)> {
    match DISKS.iter().find(|disk| disk.name == device) {
        None => Some((Code::NotFound, "wasn't found")),
        Some(disk) if disk.readonly => Some((Code::FailedPrecondition, "is readonly")),
        Some(disk) if call.machine().disk.device == Some(disk.name) => {
            Some((Code::FailedPrecondition, "is the system disk"))
        }
        Some(_) => None,
    }
}

#[derive(Message)]
struct WipeRequest {
    #[prost(message, repeated, tag = "1")]
    devices: Vec<WipeDescriptor>,
}

#[derive(Message)]
struct WipeDescriptor {
    #[prost(string, tag = "1")]
    device: String,
}

/// The other disks have no content that could go.
pub(super) fn wipe_device(call: &mut Request<'_>) -> Answered {
    for WipeDescriptor { device } in call.decode::<WipeRequest>()?.devices {
        if let Some((code, why)) = unwipeable(call, &device) {
            return Err(Refusal::new(code, format!("blockdevice {device:?} {why}")));
        }
    }
    done()
}

/// After `internal/app/internal/ctrhelper`.
fn store(containerd: Option<m::ContainerdInstance>) -> Result<Store, Refusal> {
    let containerd = containerd.unwrap_or_default();
    match (containerd.driver(), containerd.namespace()) {
        (_, ContainerdNamespace::Unknown) => {
            Err(Refusal::invalid("invalid containerd namespace NS_UNKNOWN"))
        }
        (ContainerDriver::Containerd, ContainerdNamespace::Cri) => Err(Refusal::invalid(
            "cannot use CRI namespace with containerd driver",
        )),
        (ContainerDriver::Containerd, ContainerdNamespace::System) => Ok(Store::System),
        (ContainerDriver::Cri, ContainerdNamespace::System) => Ok(Store::CriSystem),
        (ContainerDriver::Cri, ContainerdNamespace::Cri) => Ok(Store::CriKubernetes),
    }
}

pub(super) fn old_pull(call: &mut Request<'_>) -> Answered {
    let request: m::ImagePullRequest = call.decode()?;
    let store = store(Some(m::ContainerdInstance {
        driver: ContainerDriver::Cri.into(),
        namespace: request.namespace,
    }))?;
    call.world.pull(call.index, store, &request.reference)?;
    done()
}

pub(super) fn pull(call: &mut Request<'_>) -> Answered {
    let request: m::ImageServicePullRequest = call.decode()?;
    let image = request.image_ref;
    (call.world).pull(call.index, store(request.containerd)?, &image)?;
    let digest = Sha256::digest(&image);
    let layer = m::PullProgress {
        layer_id: hex::encode(&digest[..6]),
        progress: Some(m::LayerProgress::default()),
    };
    let messages = [Pulling::PullProgress(layer), Pulling::Name(image)].map(|response| {
        let response = Some(response);
        m::ImageServicePullResponse { response }.encode_to_vec()
    });
    Ok(Answer::Messages(messages.into()))
}

/// The call ends well whatever the exit code is.
pub(super) fn upgrade(call: &mut Request<'_>) -> Answered {
    let request: m::LifecycleUpgradeRequest = call.decode()?;
    installed(call)?;
    let store = store(request.containerd)
        .map_err(|why| Refusal::new(Code::Internal, format!("upgrade failed: {why}")))?;
    let (index, image) = (call.index, request.source.unwrap_or_default().image_name);
    let run = call.world.start_installer(index, store, &image)?;
    let mut sent = 0;
    Ok(Answer::Stream(Box::new(move |world: &mut World| {
        let Ok(boot) = world.boot(index) else {
            return (Vec::new(), true);
        };
        let run = &boot.installers[run];
        let lines = run.output[sent..].iter().cloned().map(Installing::Message);
        sent = run.output.len();
        let messages = lines.chain(run.exit_code.map(Installing::ExitCode));
        let messages = messages.map(|response| {
            let response = Some(response);
            let progress = Some(m::InstallProgress { response });
            m::LifecycleUpgradeResponse { progress }.encode_to_vec()
        });
        (messages.collect(), run.exit_code.is_some())
    })))
}
