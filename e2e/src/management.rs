//! A management cluster with a real kube-apiserver, in which the chart is installed.

use std::os::unix::fs::symlink;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use nico_sandbox::kubeadm::Kubeadm;
use nico_sandbox::stack::on_management_host;
use nico_testbed::ControlPlane;
use serde_json::{Value, json};

use crate::{Helm, Lab, Process, nico_binary};

const OPERATOR: &str = "nico-operator";
const NAMESPACE: &str = "nico-system";
const RELEASE: &str = "nico charts/nico --namespace nico-system";

/// The control plane. It has no nodes, so an operator is a process of the sandbox, with the chart's ServiceAccount.
pub struct Management {
    /// `helm` as an administrator.
    pub helm: Helm,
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
        let lab = Lab::prepare(hosts, &environment(&objects, NAMESPACE)?, &[]).await?;
        let (management, mut lab) = Self::without_chart(kubeadm, lab).await?;
        management.install(&lab, NAMESPACE, RELEASE).await?;
        lab.use_service_account(NAMESPACE).await?;
        Ok((management, lab))
    }

    /// Starts an empty cluster, and makes `lab` use it.
    ///
    /// # Errors
    /// Fails if a process does not start.
    pub async fn without_chart(kubeadm: &Kubeadm, mut lab: Lab) -> Result<(Self, Lab)> {
        let directory = lab.stack.sandbox().directory().to_owned();
        let address = lab.stack.sandbox().network().gateway().octets();
        link_binaries(kubeadm, &directory)?;
        let plane = ControlPlane::start_from(&directory, address).await?;
        let administrator = directory.join("real.kubeconfig");
        std::fs::write(&administrator, plane.kubeconfig())?;
        lab.kubectl = lab.kubectl.with_kubeconfig(&administrator);
        lab.client = plane.client().await?;
        let management = Self {
            helm: Helm::new(&administrator),
            _plane: plane,
        };
        Ok((management, lab))
    }

    /// Installs one of several releases in `namespace`, and starts its operator. Each needs its own `number`, from which
    /// its ports follow.
    ///
    /// # Errors
    /// Fails if the chart is refused, or the process does not start.
    pub async fn run_release(
        &self,
        lab: &Lab,
        namespace: &str,
        values: &str,
        number: u16,
    ) -> Result<Process> {
        let port = |first: u16| (first + 10 * number).to_string();
        let release = format!(
            "nico charts/nico --namespace {namespace} --set '{values},admission.port={}'",
            port(9443)
        );
        let objects = self.install(lab, namespace, &release).await?;
        let directory = lab.stack.sandbox().directory();
        let mut command = on_management_host(lab.stack.sandbox())?;
        command
            .arg(nico_binary()?)
            .arg("operator")
            .envs(environment(&objects, namespace)?)
            .env("KUBECONFIG", lab.kubeconfig_of(namespace, OPERATOR).await?)
            .env("NIO_BASE_CONFIG_PATH", directory.join(namespace))
            .env("NIO_ALLOW_FILE_URLS", "true")
            .env("METRICS_PORT", port(8080))
            .env("HEALTH_CHECK_PORT", port(8081));
        Process::start(command, directory.join(format!("log/{namespace}.log")))
    }

    /// Returns the objects of the release.
    async fn install(&self, lab: &Lab, namespace: &str, release: &str) -> Result<Vec<Value>> {
        let objects = self.helm.template(release)?;
        self.helm
            .run(&format!("install {release} --create-namespace"))?;
        lab.kubectl(&["wait", "--for=condition=Established", "crd", "--all"])
            .await?;
        let service = find(&objects, "Service", "nico-admission")?;
        route(lab, namespace, service, pod(&objects)?).await?;
        Ok(objects)
    }
}

fn pod(objects: &[Value]) -> Result<&Value> {
    Ok(&find(objects, "Deployment", OPERATOR)?["spec"]["template"])
}

/// The settings that the chart gives the operator.
fn environment<'a>(objects: &'a [Value], namespace: &'a str) -> Result<Vec<(&'a str, &'a str)>> {
    let variables = pod(objects)?["spec"]["containers"][0]["env"].as_array();
    Ok((variables.into_iter().flatten())
        .filter_map(|it| Some((it["name"].as_str()?, it["value"].as_str()?)))
        .filter(|(name, _)| name.starts_with("NICO_"))
        .chain([("NICO_NAMESPACE", namespace)])
        .collect())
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
        nico_requirements::find("etcd").context("no etcd")?,
        directory.join("etcd"),
    )?)
}

/// Gives `service` the endpoints that it would have if the operator ran as `pod`. Kubernetes reads the Endpoints up to
/// 1.33, and the `EndpointSlice` since.
async fn route(lab: &Lab, namespace: &str, service: &Value, pod: &Value) -> Result<()> {
    let (name, port) = (&service["metadata"]["name"], &service["spec"]["ports"][0]);
    ensure!(service["spec"]["selector"] == pod["metadata"]["labels"]);
    let ports = pod["spec"]["containers"][0]["ports"].as_array();
    let target = (ports.into_iter().flatten()).find(|it| it["name"] == port["targetPort"]);
    let ports =
        json!([{"name": port["name"], "port": target.context("no such port")?["containerPort"]}]);
    let address = lab.stack.sandbox().network().management();
    let metadata = json!({"name": name, "namespace": namespace, "labels": {"kubernetes.io/service-name": name}});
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
