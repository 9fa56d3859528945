//! A configuration as the input of talhelper's templates, with the field names of Talos' Go types.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use nico_talos_config::Configuration;
use serde_json::{Value, json};

use crate::template::Context;

/// The fields of each type, as `GO=YAML` for a string and else `GO=YAML:TYPE`. The values of the types
/// `list`, `map` and `any` keep the keys that they have in YAML.
const TYPES: &[(&str, &str)] = &[
    (
        "Config",
        "ConfigVersion=version ConfigDebug=debug:any ConfigPersist=persist:any \
         MachineConfig=machine:MachineConfig ClusterConfig=cluster:ClusterConfig",
    ),
    (
        "MachineConfig",
        "MachineType=type MachineToken=token MachineCA=ca:Pem MachineAcceptedCAs=acceptedCAs:Pem \
         MachineCertSANs=certSANs:list MachineControlPlane=controlPlane:any MachineKubelet=kubelet:KubeletConfig \
         MachinePods=pods:list MachineNetwork=network:NetworkConfig MachineDisks=disks:list \
         MachineInstall=install:InstallConfig MachineFiles=files:MachineFile MachineEnv=env:map \
         MachineTime=time:TimeConfig MachineSysctls=sysctls:map MachineSysfs=sysfs:map \
         MachineRegistries=registries:any MachineSystemDiskEncryption=systemDiskEncryption:any \
         MachineFeatures=features:FeaturesConfig MachineUdev=udev:any MachineLogging=logging:any \
         MachineKernel=kernel:KernelConfig MachineSeccompProfiles=seccompProfiles:list \
         MachineBaseRuntimeSpecOverrides=baseRuntimeSpecOverrides:map MachineNodeLabels=nodeLabels:map \
         MachineNodeAnnotations=nodeAnnotations:map MachineNodeTaints=nodeTaints:map",
    ),
    (
        "ClusterConfig",
        "ClusterID=id ClusterSecret=secret ControlPlane=controlPlane:ControlPlaneConfig ClusterName=clusterName \
         ClusterNetwork=network:ClusterNetworkConfig BootstrapToken=token \
         ClusterAESCBCEncryptionSecret=aescbcEncryptionSecret \
         ClusterSecretboxEncryptionSecret=secretboxEncryptionSecret ClusterCA=ca:Pem \
         ClusterAcceptedCAs=acceptedCAs:Pem ClusterAggregatorCA=aggregatorCA:Pem \
         ClusterServiceAccount=serviceAccount:Pem APIServerConfig=apiServer:APIServerConfig \
         ControllerManagerConfig=controllerManager:ControllerManagerConfig ProxyConfig=proxy:ProxyConfig \
         SchedulerConfig=scheduler:SchedulerConfig ClusterDiscoveryConfig=discovery:ClusterDiscoveryConfig \
         EtcdConfig=etcd:EtcdConfig CoreDNSConfig=coreDNS:CoreDNS \
         ExternalCloudProviderConfig=externalCloudProvider:any ExtraManifests=extraManifests:list \
         ExtraManifestHeaders=extraManifestHeaders:map \
         ClusterInlineManifests=inlineManifests:ClusterInlineManifest AdminKubeconfigConfig=adminKubeconfig:any \
         AllowSchedulingOnMasters=allowSchedulingOnMasters:any \
         AllowSchedulingOnControlPlanes=allowSchedulingOnControlPlanes:any",
    ),
    (
        "KubeletConfig",
        "KubeletImage=image KubeletClusterDNS=clusterDNS:list KubeletExtraArgs=extraArgs:map \
         KubeletExtraMounts=extraMounts:list KubeletExtraConfig=extraConfig:map \
         KubeletCredentialProviderConfig=credentialProviderConfig:map \
         KubeletDefaultRuntimeSeccompProfileEnabled=defaultRuntimeSeccompProfileEnabled:any \
         KubeletRegisterWithFQDN=registerWithFQDN:any KubeletNodeIP=nodeIP:KubeletNodeIPConfig \
         KubeletSkipNodeRegistration=skipNodeRegistration:any \
         KubeletDisableManifestsDirectory=disableManifestsDirectory:any",
    ),
    (
        "NetworkConfig",
        "NetworkHostname=hostname NetworkInterfaces=interfaces:Device NameServers=nameservers:list \
         Searches=searchDomains:list ExtraHostEntries=extraHostEntries:list NetworkKubeSpan=kubespan:any \
         NetworkDisableSearchDomain=disableSearchDomain:any",
    ),
    (
        "Device",
        "DeviceInterface=interface DeviceSelector=deviceSelector:NetworkDeviceSelector \
         DeviceAddresses=addresses:list DeviceCIDR=cidr DeviceRoutes=routes:Route DeviceBond=bond:any \
         DeviceBridge=bridge:any DeviceBridgePort=bridgePort:any DeviceVlans=vlans:Vlan DeviceMTU=mtu:any \
         DeviceDHCP=dhcp:any DeviceIgnore=ignore:any DeviceDummy=dummy:any DeviceDHCPOptions=dhcpOptions:any \
         DeviceWireguardConfig=wireguard:any DeviceVIPConfig=vip:DeviceVIPConfig",
    ),
    (
        "DeviceVIPConfig",
        "SharedIP=ip EquinixMetalConfig=equinixMetal:any HCloudConfig=hcloud:any",
    ),
    (
        "NetworkDeviceSelector",
        "NetworkDeviceBus=busPath NetworkDeviceHardwareAddress=hardwareAddr \
         NetworkDevicePermanentAddress=permanentAddr NetworkDevicePCIID=pciID NetworkDeviceKernelDriver=driver \
         NetworkDevicePhysical=physical:any",
    ),
    (
        "Route",
        "RouteNetwork=network RouteGateway=gateway RouteSource=source RouteMetric=metric:any RouteMTU=mtu:any",
    ),
    (
        "Vlan",
        "VlanAddresses=addresses:list VlanCIDR=cidr VlanRoutes=routes:Route VlanDHCP=dhcp:any VlanID=vlanId:any \
         VlanMTU=mtu:any VlanVIP=vip:DeviceVIPConfig VlanDHCPOptions=dhcpOptions:any",
    ),
    (
        "InstallConfig",
        "InstallDisk=disk InstallDiskSelector=diskSelector:InstallDiskSelector \
         InstallExtraKernelArgs=extraKernelArgs:list InstallImage=image InstallExtensions=extensions:list \
         InstallBootloader=bootloader:any InstallWipe=wipe:any InstallLegacyBIOSSupport=legacyBIOSSupport:any \
         InstallGrubUseUKICmdline=grubUseUKICmdline:any",
    ),
    (
        "InstallDiskSelector",
        "Size=size:any Name=name Model=model Serial=serial Modalias=modalias UUID=uuid WWID=wwid Type=type:any \
         BusPath=busPath",
    ),
    (
        "FeaturesConfig",
        "RBAC=rbac:any StableHostname=stableHostname:any \
         KubernetesTalosAPIAccessConfig=kubernetesTalosAPIAccess:any \
         ApidCheckExtKeyUsage=apidCheckExtKeyUsage:any DiskQuotaSupport=diskQuotaSupport:any \
         KubePrismSupport=kubePrism:KubePrism HostDNSSupport=hostDNS:HostDNSConfig \
         ImageCacheSupport=imageCache:any FeatureNodeAddressSortAlgorithm=nodeAddressSortAlgorithm",
    ),
    ("KubePrism", "ServerEnabled=enabled:any ServerPort=port:any"),
    (
        "HostDNSConfig",
        "HostDNSConfigEnabled=enabled:any HostDNSForwardKubeDNSToHost=forwardKubeDNSToHost:any \
         HostDNSResolveMemberNames=resolveMemberNames:any",
    ),
    (
        "MachineFile",
        "FileContent=content FilePermissions=permissions:any FilePath=path FileOp=op",
    ),
    ("KernelConfig", "KernelModules=modules:KernelModuleConfig"),
    (
        "KernelModuleConfig",
        "ModuleName=name ModuleParameters=parameters:list",
    ),
    (
        "TimeConfig",
        "TimeDisabled=disabled:any TimeServers=servers:list TimeBootTimeout=bootTimeout:any",
    ),
    (
        "KubeletNodeIPConfig",
        "KubeletNodeIPValidSubnets=validSubnets:list",
    ),
    (
        "ControlPlaneConfig",
        "Endpoint=endpoint:any LocalAPIServerPort=localAPIServerPort:any",
    ),
    (
        "ClusterNetworkConfig",
        "CNI=cni:CNIConfig DNSDomain=dnsDomain PodSubnet=podSubnets:list ServiceSubnet=serviceSubnets:list",
    ),
    (
        "CNIConfig",
        "CNIName=name CNIUrls=urls:list CNIFlannel=flannel:any",
    ),
    (
        "APIServerConfig",
        "ContainerImage=image ExtraArgsConfig=extraArgs:map ExtraVolumesConfig=extraVolumes:list \
         EnvConfig=env:map ExtraCertSANs=certSANs:list \
         DisablePodSecurityPolicyConfig=disablePodSecurityPolicy:any AdmissionControlConfig=admissionControl:any \
         AuditPolicyConfig=auditPolicy:map ResourcesConfig=resources:any \
         AuthorizationConfigConfig=authorizationConfig:any",
    ),
    (
        "ControllerManagerConfig",
        "ContainerImage=image ExtraArgsConfig=extraArgs:map ExtraVolumesConfig=extraVolumes:list \
         EnvConfig=env:map ResourcesConfig=resources:any",
    ),
    (
        "ProxyConfig",
        "Disabled=disabled:any ContainerImage=image ModeConfig=mode ExtraArgsConfig=extraArgs:map",
    ),
    (
        "SchedulerConfig",
        "ContainerImage=image ExtraArgsConfig=extraArgs:map ExtraVolumesConfig=extraVolumes:list \
         EnvConfig=env:map ResourcesConfig=resources:any SchedulerConfig=config:map",
    ),
    (
        "EtcdConfig",
        "ContainerImage=image RootCA=ca:Pem EtcdExtraArgs=extraArgs:map EtcdSubnet=subnet \
         EtcdAdvertisedSubnets=advertisedSubnets:list EtcdListenSubnets=listenSubnets:list",
    ),
    (
        "ClusterDiscoveryConfig",
        "DiscoveryEnabled=enabled:any DiscoveryRegistries=registries:any",
    ),
    ("CoreDNS", "CoreDNSDisabled=disabled:any CoreDNSImage=image"),
    (
        "ClusterInlineManifest",
        "InlineManifestName=name InlineManifestContents=contents",
    ),
    ("Pem", "Crt=crt:pem Key=key:pem"),
];

/// Makes the current state of a configuration the input of the next templates.
pub(super) fn provide(configuration: &Configuration, context: &mut Context<'_>) {
    let mut documents = configuration.documents().into_iter();
    let mut main = documents
        .find(|it| it.get("machine").is_some())
        .unwrap_or_default();
    if main["machine"]["network"].is_null() {
        main["machine"]["network"] = json!({});
    }
    context.data = converted(&main, "Config");
    let secrets = configuration.secret_values();
    let keys = Vec::from_iter(secrets.iter().filter_map(|it| decoded(it)));
    context.guarded = secrets.into_iter().chain(keys).collect();
}

fn converted(value: &Value, kind: &str) -> Value {
    let fields = TYPES.iter().find(|(name, _)| *name == kind);
    match (value, kind, fields) {
        (Value::Null, "", _) => json!(""),
        (Value::Null, "list", _) => json!([]),
        (Value::Null, "map", _) => json!({}),
        (_, "pem", _) => value.as_str().and_then(decoded).unwrap_or_default().into(),
        (Value::Array(items), _, Some(_)) => items.iter().map(|it| converted(it, kind)).collect(),
        (Value::Object(_), _, Some((_, fields))) => {
            let fields = fields.split(' ').filter_map(|it| it.split_once('='));
            let field = |(name, key): (&'static str, &str)| {
                let (key, kind) = key.split_once(':').unwrap_or((key, ""));
                (name, converted(&value[key], kind))
            };
            fields.map(field).collect()
        }
        _ => value.clone(),
    }
}

/// The text of a certificate or a key.
fn decoded(text: &str) -> Option<String> {
    String::from_utf8(BASE64_STANDARD.decode(text).ok()?).ok()
}
