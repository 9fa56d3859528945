//! Calls that read resources. A single resource that is not there is [`NotFound`](ErrorKind), unless
//! the result is an option.

use prost::Message;
use serde_json::Value;

use super::Client;
use crate::error::{Error, ErrorKind, Failure};
use crate::messages::{GetRequest, ListRequest, MachineConfigSpec, ResourceResponse, Spec, paths};
use crate::resources::{
    Configuration, ControlPlaneImages, Diagnostic, Disk, Extensions, Hostname, Link, MachineStatus,
    MachineType, Member, SecurityState, SystemInformation, Volume,
};
use crate::yaml;

/// The namespace and the type of resources.
type Kind = (&'static str, &'static str);

impl Client {
    /// The stage, and what keeps the machine from being ready.
    pub async fn machine_status(&self) -> Result<MachineStatus, Error> {
        let (action, kind) = ("read the stage", "MachineStatuses.runtime.talos.dev");
        let spec = self.get(action, ("runtime", kind), "machine").await?;
        Ok(MachineStatus::of(&spec))
    }

    pub(super) async fn version_resource(&self) -> Result<String, Error> {
        let (action, kind) = ("read the version", "Versions.runtime.talos.dev");
        let version = self.field(action, ("runtime", kind), "version", "version");
        version.await
    }

    /// How the machine has booted.
    pub async fn security_state(&self) -> Result<SecurityState, Error> {
        let (action, kind) = ("read the security state", "SecurityStates.talos.dev");
        let spec = self.get(action, ("runtime", kind), "securitystate").await?;
        Ok(SecurityState {
            secure_boot: spec["secureBoot"] == true,
            booted_with_uki: spec["bootedWithUKI"] == true,
        })
    }

    /// The system extensions that run, and the schematic of the image.
    pub async fn extensions(&self) -> Result<Extensions, Error> {
        let kind = ("runtime", "ExtensionStatuses.runtime.talos.dev");
        let all = self.list("list the extensions", kind).await?;
        Ok(Extensions::of(all.iter().map(|(_, spec)| spec)))
    }

    /// The mistakes that Talos has found by itself.
    pub async fn diagnostics(&self) -> Result<Vec<Diagnostic>, Error> {
        let kind = ("runtime", "Diagnostics.runtime.talos.dev");
        let all = self.list("list the diagnostics", kind).await?;
        Ok(each(all, Diagnostic::of))
    }

    /// The configuration that is in effect. Needs `os:admin`.
    pub async fn active_configuration(&self) -> Result<Configuration, Error> {
        self.configuration("v1alpha1").await
    }

    /// The configuration of the next boot; none if nothing was written since the node booted. It is
    /// ahead of the active one after a staged change, and behind it during a try. Needs `os:admin`.
    pub async fn persistent_configuration(&self) -> Result<Option<Configuration>, Error> {
        optional(self.configuration("persistent").await)
    }

    /// Control plane or worker.
    pub async fn machine_type(&self) -> Result<MachineType, Error> {
        let (action, kind) = ("read the machine type", "MachineTypes.config.talos.dev");
        let spec = self.get(action, ("config", kind), "machine-type").await?;
        Ok(MachineType::of(&spec))
    }

    /// The name of its Node in Kubernetes.
    pub async fn node_name(&self) -> Result<String, Error> {
        let (action, kind) = ("read the Node name", "Nodenames.kubernetes.talos.dev");
        let name = self.field(action, ("k8s", kind), "nodename", "nodename");
        name.await
    }

    /// Its host name, which is also its name in etcd.
    pub async fn hostname(&self) -> Result<Hostname, Error> {
        let (action, kind) = ("read the host name", "HostnameStatuses.net.talos.dev");
        let spec = self.get(action, ("network", kind), "hostname").await?;
        Ok(Hostname::of(&spec))
    }

    /// The image of the kubelet.
    pub async fn kubelet_image(&self) -> Result<String, Error> {
        let kind = ("k8s", "KubeletSpecs.kubernetes.talos.dev");
        let image = self.field("read the kubelet image", kind, "kubelet", "image");
        image.await
    }

    /// The images that the static Pods of the control plane are to run.
    pub async fn control_plane_images(&self) -> Result<ControlPlaneImages, Error> {
        let image = async |kind, id| {
            let action = "read the control plane images";
            optional(
                self.field(action, ("controlplane", kind), id, "image")
                    .await,
            )
        };
        let (api_server, controller_manager, scheduler) = tokio::try_join!(
            image("APIServerConfigs.kubernetes.talos.dev", "kube-apiserver"),
            image(
                "ControllerManagerConfigs.kubernetes.talos.dev",
                "kube-controller-manager"
            ),
            image("SchedulerConfigs.kubernetes.talos.dev", "kube-scheduler"),
        )?;
        Ok(ControlPlaneImages {
            api_server,
            controller_manager,
            scheduler,
        })
    }

    /// The nodes that this one knows by discovery; none where that is turned off.
    pub async fn members(&self) -> Result<Vec<Member>, Error> {
        let kind = ("cluster", "Members.cluster.talos.dev");
        Ok(each(self.list("list the members", kind).await?, Member::of))
    }

    /// The network links, virtual ones too.
    pub async fn links(&self) -> Result<Vec<Link>, Error> {
        let kind = ("network", "LinkStatuses.net.talos.dev");
        Ok(each(self.list("list the links", kind).await?, Link::of))
    }

    /// The disks, loop devices and optical drives too.
    pub async fn disks(&self) -> Result<Vec<Disk>, Error> {
        let kind = ("runtime", "Disks.block.talos.dev");
        Ok(each(self.list("list the disks", kind).await?, Disk::of))
    }

    /// The content of all disks and partitions.
    pub async fn volumes(&self) -> Result<Vec<Volume>, Error> {
        let kind = ("runtime", "DiscoveredVolumes.block.talos.dev");
        Ok(each(self.list("list the volumes", kind).await?, Volume::of))
    }

    /// The path of the disk on which Talos is installed; none if it is not.
    pub async fn system_disk(&self) -> Result<Option<String>, Error> {
        let kind = ("runtime", "SystemDisks.block.talos.dev");
        let path = self.field("read the system disk", kind, "system-disk", "devPath");
        optional(path.await)
    }

    /// The make of the machine; none without SMBIOS, as on many single-board computers.
    pub async fn system_information(&self) -> Result<Option<SystemInformation>, Error> {
        let kind = ("hardware", "SystemInformations.hardware.talos.dev");
        let all = self.list("read the system information", kind).await?;
        Ok(all.first().map(|(_, spec)| SystemInformation::of(spec)))
    }

    /// The versions of the resources that configure kube-apiserver, kube-controller-manager and
    /// kube-scheduler. A mirror Pod has the one that it runs in `talos.dev/config-version`.
    pub async fn control_plane_revisions(&self) -> Result<[Option<String>; 3], Error> {
        let version = async |kind: &str, id: &str| {
            let request = GetRequest {
                namespace: "controlplane".to_owned(),
                r#type: format!("{kind}.kubernetes.talos.dev"),
                id: id.to_owned(),
            };
            let read = async {
                let answer = self.exchange(paths::RESOURCE_GET, vec![request.encode_to_vec()]);
                let resource = ResourceResponse::decode(&answer.await?[..])?.resource;
                Ok(resource.and_then(|it| Some(it.metadata?.version)))
            };
            let failed = self.failed("read the control plane configuration");
            optional(read.await.map_err(failed)).map(Option::flatten)
        };
        // From Talos 1.14, the Pods are made from a second resource.
        let revision = async |kind, id| match version(kind, &format!("final-{id}")).await? {
            None => version(kind, id).await,
            found => Ok(found),
        };
        let revisions = tokio::try_join!(
            revision("APIServerConfigs", "kube-apiserver"),
            revision("ControllerManagerConfigs", "kube-controller-manager"),
            revision("SchedulerConfigs", "kube-scheduler"),
        )?;
        Ok(revisions.into())
    }

    /// The ids and specs of all resources of any type.
    pub async fn resources(
        &self,
        namespace: &'static str,
        kind: &'static str,
    ) -> Result<Vec<(String, Value)>, Error> {
        self.list("list resources", (namespace, kind)).await
    }

    /// The `yaml_spec` of a configuration has changed its form in Talos 1.12; `proto_spec` has not.
    async fn configuration(&self, id: &str) -> Result<Configuration, Error> {
        let read = async {
            let spec = self.spec(("config", "MachineConfigs.config.talos.dev"), id);
            let spec = MachineConfigSpec::decode(spec.await?.proto_spec.as_slice())?;
            match String::from_utf8(spec.yaml_marshalled) {
                Ok(text) if !text.is_empty() => Ok(Configuration::from(text)),
                _ => Err(Failure::malformed("it contains no configuration text")),
            }
        };
        read.await.map_err(self.failed("read the configuration"))
    }

    async fn spec(&self, (namespace, kind): Kind, id: &str) -> Result<Spec, Failure> {
        let request = GetRequest {
            namespace: namespace.to_owned(),
            r#type: kind.to_owned(),
            id: id.to_owned(),
        };
        let answer = self.exchange(paths::RESOURCE_GET, vec![request.encode_to_vec()]);
        Ok(resource(&answer.await?)?.1)
    }

    async fn get(&self, action: &'static str, kind: Kind, id: &str) -> Result<Value, Error> {
        let spec = self.spec(kind, id).await.and_then(|spec| value(&spec));
        spec.map_err(self.failed(action))
    }

    /// A field without which a resource says nothing.
    async fn field(
        &self,
        action: &'static str,
        kind: Kind,
        id: &str,
        field: &str,
    ) -> Result<String, Error> {
        let text = yaml::text(&self.get(action, kind, id).await?[field]);
        let missing =
            || self.failed(action)(Failure::malformed(format!("it has no field `{field}`")));
        (!text.is_empty()).then_some(text).ok_or_else(missing)
    }

    async fn list(
        &self,
        action: &'static str,
        (namespace, kind): Kind,
    ) -> Result<Vec<(String, Value)>, Error> {
        let request = ListRequest {
            namespace: namespace.to_owned(),
            r#type: kind.to_owned(),
        };
        let read = async {
            let answers = self.open(paths::RESOURCE_LIST, request.encode_to_vec(), self.timeout);
            let (mut answers, mut all) = (answers.await?, Vec::new());
            while let Some(answer) = answers.next().await? {
                let (id, spec) = resource(&answer)?;
                all.push((id, value(&spec)?));
            }
            Ok(all)
        };
        read.await.map_err(self.failed(action))
    }
}

fn resource(answer: &[u8]) -> Result<(String, Spec), Failure> {
    let resource = ResourceResponse::decode(answer)?.resource;
    let parts = resource.and_then(|resource| Some((resource.metadata?.id, resource.spec?)));
    parts.ok_or_else(|| Failure::malformed("it contains no resource"))
}

fn value(spec: &Spec) -> Result<Value, Failure> {
    yaml::parse(&spec.yaml_spec).map_err(Failure::malformed)
}

fn each<T>(all: Vec<(String, Value)>, read: fn(String, &Value) -> T) -> Vec<T> {
    all.into_iter().map(|(id, spec)| read(id, &spec)).collect()
}

fn optional<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Err(error) if error.kind == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}
