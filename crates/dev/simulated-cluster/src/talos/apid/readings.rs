//! The calls that tell of a machine, or hand out credentials.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use flate2::Compression;
use flate2::write::GzEncoder;
use nico_talos_api::messages::{self as m, DiskType};

use super::request::{Answered, Request, data, duration, one, timestamp};
use crate::talos::model::{DISKS, Refusal, serial};
use crate::talos::{certificates, kubernetes};

const ROLES: [&str; 4] = ["os:admin", "os:operator", "os:reader", "os:etcd:backup"];

pub(super) fn version(call: &mut Request<'_>) -> Answered {
    let platform = &call.machine().system.platform;
    one(&m::Version {
        metadata: None,
        version: Some(m::VersionInfo {
            tag: call.machine().system.version.tag(),
            sha: "undefined".to_owned(),
            os: "linux".to_owned(),
            arch: "amd64".to_owned(),
            ..m::VersionInfo::default()
        }),
        platform: Some(m::PlatformInfo {
            name: platform.clone(),
            mode: if platform == "metal" {
                "metal"
            } else {
                "cloud"
            }
            .to_owned(),
        }),
        features: Some(m::FeaturesInfo { rbac: true }),
    })
}

pub(super) fn services(call: &mut Request<'_>) -> Answered {
    let time = timestamp(call.start_time);
    let services = call.world.services(call.index).into_iter();
    let services = services.map(|service| m::ServiceInfo {
        id: service.id.to_owned(),
        state: service.state.to_owned(),
        events: Some(m::ServiceEvents {
            events: vec![m::ServiceEvent {
                msg: service.message.to_owned(),
                state: service.state.to_owned(),
                ts: time.clone(),
            }],
        }),
        health: Some(m::ServiceHealth {
            unknown: service.healthy.is_none(),
            healthy: service.healthy == Some(true),
            last_message: match service.healthy {
                Some(false) => service.message.to_owned(),
                _ => String::new(),
            },
            last_change: time.clone(),
        }),
    });
    one(&m::ServiceList {
        metadata: None,
        services: services.collect(),
    })
}

/// In KiB.
pub(super) fn memory(_: &mut Request<'_>) -> Answered {
    one(&m::Memory {
        metadata: None,
        meminfo: Some(m::MemInfo {
            memtotal: 16_284_932,
            memfree: 9_110_404,
            memavailable: 13_402_116,
        }),
    })
}

/// `talosctl reset --wait` recognizes the maintenance mode by this call.
pub(super) fn disks(call: &mut Request<'_>) -> Answered {
    let machine = call.machine();
    let disks = DISKS.iter().map(|disk| m::Disk {
        size: disk.size,
        model: disk.model.to_owned(),
        device_name: format!("/dev/{}", disk.name),
        serial: serial(machine.address, disk),
        r#type: match disk.transport {
            "nvme" => DiskType::Nvme,
            "sata" => DiskType::Ssd,
            _ => DiskType::Unknown,
        }
        .into(),
        bus_path: disk.bus_path.to_owned(),
        system_disk: machine.disk.device == Some(disk.name),
        subsystem: "/sys/class/block".to_owned(),
        readonly: disk.readonly,
        ..m::Disk::default()
    });
    one(&m::Disks {
        metadata: None,
        disks: disks.collect(),
    })
}

/// There is no file but those named here.
pub(super) fn read(call: &mut Request<'_>) -> Answered {
    let machine = call.machine();
    let content = match call.decode::<m::ReadRequest>()?.path.as_str() {
        "/proc/sys/kernel/random/boot_id" => machine.boot_id.clone(),
        "/proc/sys/kernel/hostname" => machine.hostname().0,
        "/proc/cmdline" => {
            let (platform, extra) = (&machine.system.platform, machine.system.arguments.join(" "));
            format!("talos.platform={platform} console=tty0 slab_nomerge pti=on {extra}")
                .trim_end()
                .to_owned()
        }
        path => {
            return Err(Refusal::plain(format!(
                "stat {path}: no such file or directory"
            )));
        }
    };
    data(format!("{content}\n").as_bytes())
}

pub(super) fn kubeconfig(call: &mut Request<'_>) -> Answered {
    call.on_control_plane("kubeconfig")?;
    let configuration = call.machine().active().ok_or_else(Refusal::gone)?;
    let (name, server) = (configuration.cluster_name(), configuration.endpoint());
    let kubeconfig = kubernetes::kubeconfig(&configuration.kubernetes_authority(), name, server)
        .map_err(|error| Refusal::plain(error.to_string()))?;
    let mut header = tar::Header::new_ustar();
    header.set_size(kubeconfig.len() as u64);
    header.set_mode(0o600);
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    let packed = archive
        .append_data(&mut header, "kubeconfig", kubeconfig.as_bytes())
        .and_then(|()| archive.into_inner()?.finish());
    data(&packed.map_err(|error| Refusal::plain(error.to_string()))?)
}

/// The certificate has one role, the strongest of those asked for.
pub(super) fn client_configuration(call: &mut Request<'_>) -> Answered {
    let configuration = call.machine().active().filter(|it| it.is_control_plane());
    let configuration = configuration.ok_or_else(|| {
        Refusal::precondition(
            "client configuration (talosconfig) can't be generated on worker nodes",
        )
    })?;
    let request: m::GenerateClientConfigurationRequest = call.decode()?;
    let life = request.crt_ttl.as_ref().map_or_default(duration);
    if life.is_zero() {
        return Err(Refusal::invalid("crt_ttl should be positive"));
    }
    let mut roles = ROLES.into_iter();
    let role = roles.find(|role| request.roles.iter().any(|it| it == role));
    let authority = configuration.authority();
    let client = certificates::client(&authority, role.unwrap_or("none"), life)
        .map_err(|error| Refusal::plain(error.to_string()))?;
    let name = configuration.cluster_name();
    one(&m::GenerateClientConfiguration {
        metadata: None,
        ca: BASE64_STANDARD
            .decode(&authority.certificate)
            .unwrap_or_default(),
        talosconfig: certificates::talosconfig(name, &authority, &client, &[], &[]).into(),
        crt: client.certificate.into(),
        key: client.key.into(),
    })
}
