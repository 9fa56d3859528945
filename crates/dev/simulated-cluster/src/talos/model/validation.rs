//! The configurations that a node refuses, and the changes that need a reboot.
//!
//! After `pkg/machinery/config/types/v1alpha1/v1alpha1_validation.go`, the conflicts that each
//! document declares, and `CanApplyImmediate` of machined's runtime.

use std::net::Ipv4Addr;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};

use super::configuration::{COMPONENTS, Configuration, items, text};
use super::hardware::{self, DISKS, Disk};
use super::version::Version;
use super::{schema, selector};

/// A document, the setting of the main document that it excludes, and what Talos calls that.
const CONFLICTS: [(&str, &str, &str); 16] = [
    ("Hostname", "/machine/network/hostname", "static hostname"),
    (
        "Hostname",
        "/machine/features/stableHostname",
        "stable hostname",
    ),
    ("Resolver", "/machine/network/nameservers", ""),
    ("Resolver", "/machine/network/searchDomains", ""),
    ("Resolver", "/machine/network/disableSearchDomain", ""),
    ("TimeSync", "/machine/time/servers", "time servers"),
    ("Kubelet", "/machine/kubelet", "kubelet config"),
    ("KubePrism", "/machine/features/kubePrism", ""),
    ("KubeNode", "/cluster/allowSchedulingOnControlPlanes", ""),
    ("KubeNetwork", "/cluster/network", "cluster network config"),
    ("KubeAPIServerCA", "/cluster/ca", "kube-apiserver CA"),
    (
        "KubeAPIServer",
        "/cluster/apiServer",
        "kube-apiserver config",
    ),
    (
        "KubeControllerManager",
        "/cluster/controllerManager",
        "kube-controller-manager config",
    ),
    ("KubeScheduler", "/cluster/scheduler", ""),
    ("KubeProxy", "/cluster/proxy", ""),
    ("KubeCoreDNS", "/cluster/coreDNS", "CoreDNS config"),
];

/// The keys of `machine` and of `machine.features` that change without a reboot up to 1.13.
const IMMEDIATE: &str = "ca acceptedCAs time certSANs install network sysfs sysctls logging \
    controlPlane kubelet kernel registries pods seccompProfiles nodeAnnotations nodeLabels \
    nodeTaints features";
const IMMEDIATE_FEATURES: &str =
    "kubernetesTalosAPIAccess kubePrism hostDNS imageCache nodeAddressSortAlgorithm";

/// The checks that are made of every configuration, also of the one on the disk at a boot.
pub(super) fn validate(configuration: &Configuration, talos: Version) -> Result<(), String> {
    schema::decode(configuration, talos)?;
    let mut problems = Vec::new();
    if configuration.machine().is_null() {
        problems.push("machine instructions are required".to_owned());
    } else {
        problems.extend(of_role(configuration).into_iter().map(str::to_owned));
        problems.extend(conflicts(configuration));
    }
    let kind = text(&configuration.machine()["type"]);
    if !["controlplane", "init", "worker", "join", ""].contains(&kind) {
        problems.push(format!("unknown machine type {kind:?}"));
    }
    all(&problems)
}

/// The further checks of a configuration that is applied. `empty` is a machine without Talos on
/// its disk.
pub(super) fn validate_applied(
    configuration: &Configuration,
    talos: Version,
    empty: Option<Ipv4Addr>,
) -> Result<(), String> {
    let mut problems = Vec::new();
    if let Some(address) = empty {
        problems.extend(install_disk(configuration, address).err());
    }
    let mut images = vec![("kubelet", configuration.kubelet_image(talos))];
    for component in &COMPONENTS {
        if configuration.is_control_plane() {
            let image = configuration.component_image(component, talos);
            images.push((component.name, image));
        }
    }
    for (name, image) in images {
        let supported = Version::of_image(&image)
            .ok_or_else(|| format!("invalid image reference: {image:?}"))
            .and_then(|kubernetes| talos.supports(kubernetes));
        if let Err(why) = supported {
            problems.push(format!("{name} image is not valid: {why}"));
        }
    }
    all(&problems)
}

/// As hashicorp/go-multierror prints them.
fn all(problems: &[String]) -> Result<(), String> {
    let list = problems.join("\n\t* ");
    match problems.len() {
        0 => Ok(()),
        1 => Err(format!("1 error occurred:\n\t* {list}\n\n")),
        count => Err(format!("{count} errors occurred:\n\t* {list}\n\n")),
    }
}

fn of_role(configuration: &Configuration) -> Vec<&'static str> {
    let (machine, cluster) = (configuration.machine(), configuration.cluster());
    let authority = configuration.authority();
    let leads = configuration.is_control_plane();
    let interfaces = items(&machine["network"]["interfaces"]);
    let hostname = configuration.document("HostnameConfig");
    let is_automatic = !hostname["auto"].is_null() && hostname["auto"] != "off";
    let is_base64 = |text: &str| BASE64_STANDARD.decode(text).is_ok();
    let rules = [
        (
            configuration.endpoint().is_empty(),
            "cluster controlplane endpoint is required",
        ),
        (
            configuration.main()["persist"] == false,
            ".persist should be enabled",
        ),
        (
            !is_base64(&authority.certificate) || !is_base64(&authority.key),
            "illegal base64 data in .machine.ca",
        ),
        (
            authority.certificate.is_empty() && items(&machine["acceptedCAs"]).is_empty(),
            "issuing CA or some accepted CAs are required (.machine.ca, machine.acceptedCAs)",
        ),
        (
            leads && authority.key.is_empty(),
            "issuing CA key is required for controlplane nodes (.machine.ca.key)",
        ),
        (
            !leads && !authority.key.is_empty(),
            "issuing Talos API CA key is not allowed on non-controlplane nodes (.machine.ca)",
        ),
        (
            !leads && !text(&cluster["ca"]["key"]).is_empty(),
            "cluster CA key is not allowed on non-controlplane nodes (.cluster.ca)",
        ),
        (
            !leads && !cluster["etcd"].is_null(),
            "etcd config is only allowed on control plane machines",
        ),
        (
            !leads && interfaces.iter().any(|link| !link["vip"].is_null()),
            "virtual (shared) IP is not allowed on non-controlplane nodes",
        ),
        (
            !leads && machine["features"]["kubernetesTalosAPIAccess"]["enabled"] == true,
            "feature Kubernetes Talos API Access can only be enabled on control plane machines",
        ),
        (
            is_automatic && !text(&hostname["hostname"]).is_empty(),
            "HostnameConfig: 'auto' and 'hostname' cannot be set at the same time",
        ),
    ];
    let broken = rules.into_iter().filter(|(is_broken, _)| *is_broken);
    broken.map(|(_, problem)| problem).collect()
}

fn conflicts(configuration: &Configuration) -> Vec<String> {
    let mut problems = Vec::new();
    for (kind, path, name) in CONFLICTS {
        let old = configuration.main().pointer(path).unwrap_or(&Value::Null);
        let is_unset = old.is_null() || old == "" || old.as_array().is_some_and(Vec::is_empty);
        if !is_unset && !configuration.document(&format!("{kind}Config")).is_null() {
            let path = path.replace('/', ".");
            let name = if name.is_empty() { &path } else { name };
            problems.push(format!("{name} is already set in v1alpha1 config"));
        }
    }
    problems
}

/// The disk that a configuration is to be installed on; none if it names a path that is not there,
/// which only the installer notices.
pub(super) fn install_disk(
    configuration: &Configuration,
    address: Ipv4Addr,
) -> Result<Option<&'static str>, String> {
    let install = &configuration.machine()["install"];
    let unattended = configuration.document("UnattendedInstallConfig");
    let expression = text(&unattended["provisioning"]["diskSelector"]["match"]);
    let path = |disk: &Disk| format!("/dev/{}", disk.name);
    let link = |disk: &Disk| {
        format!(
            "/dev/disk/by-id/{}-{}",
            disk.transport,
            hardware::serial(address, disk)
        )
    };
    let expression = if !expression.is_empty() {
        expression.to_owned()
    } else if let Some(fields) = install["diskSelector"].as_object() {
        selector::disk_expression(fields)?
    } else if install.is_null() {
        return Err("install instructions are required in \"metal\" mode".to_owned());
    } else if text(&install["disk"]).is_empty() {
        return Err("either install disk or diskSelector should be defined".to_owned());
    } else {
        let mut disks = DISKS.iter().filter(|disk| !disk.readonly);
        let named =
            disks.find(|disk| install["disk"] == path(disk) || install["disk"] == link(disk));
        return Ok(named.map(|disk| disk.name));
    };
    for disk in &DISKS {
        let serial = hardware::serial(address, disk);
        let spec = json!({"dev_path": path(disk), "size": disk.size, "model": disk.model, "serial": serial,
            "wwid": format!("t10.{serial}"), "uuid": "", "modalias": "", "bus_path": disk.bus_path,
            "transport": disk.transport, "rotational": false, "readonly": disk.readonly, "cdrom": false,
            "symlinks": [link(disk)]});
        if selector::evaluate(&expression, "disk", &spec)? {
            return Ok((!disk.readonly).then_some(disk.name));
        }
    }
    Err(format!("no disks matched the expression: {expression}"))
}

/// The settings in which two configurations differ and that take a reboot up to 1.13. Documents
/// other than the main one never do.
pub(super) fn needing_reboot(old: &Configuration, new: &Configuration) -> Vec<String> {
    let (old, new) = (old.machine(), new.machine());
    let mut paths = differing(old, new, ".machine", IMMEDIATE);
    paths.extend(differing(
        &old["features"],
        &new["features"],
        ".machine.features",
        IMMEDIATE_FEATURES,
    ));
    paths
}

fn differing(old: &Value, new: &Value, path: &str, except: &str) -> Vec<String> {
    let keys = [old, new].into_iter().filter_map(Value::as_object);
    let mut paths: Vec<String> = keys
        .flat_map(|map| map.keys())
        .filter(|key| old[key] != new[key] && !except.split(' ').any(|it| it == *key))
        .map(|key| format!("{path}.{key}"))
        .collect();
    paths.sort();
    paths.dedup();
    paths
}
