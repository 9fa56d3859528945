//! A management cluster with a real kube-apiserver, in which the chart is installed.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use nico_sandbox::kubeadm::Kubeadm;
use nico_sandbox::tools;
use nico_testbed::ControlPlane;
use serde_json::{Value, json};

use crate::{Helm, Lab};

const NAMESPACE: &str = "nico-system";
const RELEASE: &str = "nico charts/nico --namespace nico-system";

/// The control plane. It has no nodes, so the operator is a process of the sandbox, with the chart's ServiceAccount.
pub struct Management {
    /// `helm` as an administrator.
    pub helm: Helm,
    /// The kubeconfig of the operator.
    pub operator_kubeconfig: PathBuf,
    _plane: ControlPlane,
}

impl Management {
    /// Installs the chart, and returns a lab that uses this cluster. Its operator has not started.
    ///
    /// # Errors
    /// Fails if a process does not start, or the chart is refused.
    pub async fn start(kubeadm: &Kubeadm, hosts: &[(&str, u8)]) -> Result<(Self, Lab)> {
        let home = tempfile::tempdir()?;
        let objects = Helm::new(&home.path().join("unused")).template(RELEASE)?;
        let pod = &find(&objects, "Deployment", "nico-operator")?["spec"]["template"];
        let variables = pod["spec"]["containers"][0]["env"].as_array();
        let environment = (variables.into_iter().flatten())
            .filter_map(|it| Some((it["name"].as_str()?, it["value"].as_str()?)))
            .filter(|(name, _)| name.starts_with("NICO_"))
            .chain([("NICO_NAMESPACE", NAMESPACE)]);
        let mut lab = Lab::prepare(hosts, &Vec::from_iter(environment), &[]).await?;

        let directory = lab.stack.sandbox().directory().to_owned();
        let address = lab.stack.sandbox().network().gateway().octets();
        link_binaries(kubeadm, &directory)?;
        let plane = ControlPlane::start_from(&directory, address).await?;
        let administrator = directory.join("real.kubeconfig");
        std::fs::write(&administrator, plane.kubeconfig())?;
        lab.kubectl = lab.kubectl.with_kubeconfig(&administrator);
        lab.client = plane.client().await?;

        let helm = Helm::new(&administrator);
        helm.run(&format!("install {RELEASE} --create-namespace"))?;
        lab.kubectl(&["wait", "--for=condition=Established", "crd", "--all"])
            .await?;
        route(&lab, find(&objects, "Service", "nico-admission")?, pod).await?;
        let operator_kubeconfig = lab.use_service_account(NAMESPACE).await?;
        let management = Self {
            helm,
            operator_kubeconfig,
            _plane: plane,
        };
        Ok((management, lab))
    }
}

fn find<'a>(objects: &'a [Value], kind: &str, name: &str) -> Result<&'a Value> {
    let is_it = |it: &&Value| it["kind"] == kind && it["metadata"]["name"] == name;
    let found = objects.iter().find(is_it);
    found.with_context(|| format!("the chart has no {kind} {name}"))
}

fn link_binaries(kubeadm: &Kubeadm, directory: &Path) -> Result<()> {
    for name in ["kube-apiserver", "kube-controller-manager"] {
        symlink(kubeadm.releases()[0].binary(name), directory.join(name))?;
    }
    Ok(symlink(
        tools::find("etcd").context("no etcd")?,
        directory.join("etcd"),
    )?)
}

/// Gives `service` the endpoints that it would have if the operator ran as `pod`. Kubernetes reads the Endpoints up to
/// 1.33, and the `EndpointSlice` since.
async fn route(lab: &Lab, service: &Value, pod: &Value) -> Result<()> {
    let (name, port) = (&service["metadata"]["name"], &service["spec"]["ports"][0]);
    ensure!(service["spec"]["selector"] == pod["metadata"]["labels"]);
    let ports = pod["spec"]["containers"][0]["ports"].as_array();
    let target = (ports.into_iter().flatten()).find(|it| it["name"] == port["targetPort"]);
    let ports =
        json!([{"name": port["name"], "port": target.context("no such port")?["containerPort"]}]);
    let address = lab.stack.sandbox().network().management();
    let metadata = json!({"name": name, "namespace": NAMESPACE, "labels": {"kubernetes.io/service-name": name}});
    let endpoints = json!({
        "apiVersion": "v1", "kind": "Endpoints", "metadata": metadata,
        "subsets": [{"addresses": [{"ip": address}], "ports": ports}],
    });
    let slice = json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": metadata, "addressType": "IPv4",
        "endpoints": [{"addresses": [address], "conditions": {"ready": true}}], "ports": ports,
    });
    lab.apply(&format!("{endpoints}\n{slice}")).await.map(drop)
}
