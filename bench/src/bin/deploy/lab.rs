//! Hosts, their Machines and an operator, whose connections are relayed.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use k8s_openapi::NamespaceResourceScope;
use kube::api::{Patch, PatchParams};
use kube::runtime::wait::await_condition;
use kube::{Api, Client, Resource};
use nico_sandbox::Sandbox;
use nico_sandbox::kubeadm::Kubeadm;
use nico_sandbox::stack::Stack;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::Arguments;
use crate::link::Link;

pub(crate) struct Lab {
    pub stack: Stack,
    pub client: Client,
    /// The SSH address of each host.
    pub hosts: BTreeMap<String, SocketAddr>,
    pub ssh: Link,
    pub api: Link,
    /// The real Kubernetes that takes the place of the simulated k3s, which runs no Pods.
    pub kubeadm: Option<Kubeadm>,
}

pub(crate) trait Kind:
    Resource<DynamicType = (), Scope = NamespaceResourceScope>
    + Clone
    + Debug
    + DeserializeOwned
    + Send
    + 'static
{
}
impl<
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
        + Clone
        + Debug
        + DeserializeOwned
        + Send
        + 'static,
> Kind for K
{
}

impl Lab {
    /// `operator` replaces the binary that is measured, for the operator alone.
    pub(crate) async fn start(arguments: &Arguments, operator: Option<&Path>) -> Result<Self> {
        let names = Vec::from_iter((0..arguments.hosts).map(|it| format!("h-{it:03}")));
        let mut sandbox = Sandbox::create(&nico_bench::spawn::nico(arguments.nico.as_deref())?)?;
        let kubeadm = arguments.pods.map(|_| Kubeadm::detect()).transpose()?;
        if let Some(kubeadm) = &kubeadm {
            block_in_place(|| kubeadm.install(&mut sandbox))?;
        }
        block_in_place(|| {
            sandbox.add_hosts(&Vec::from_iter(names.iter().map(String::as_str).zip(11..)))
        })?;
        let (gateway, key) = (sandbox.network().gateway(), sandbox.private_key()?);
        let stack = block_in_place(|| match arguments.idle {
            Some(_) => Stack::start_server(sandbox),
            None => Stack::start(sandbox, &[("NIO_CONFIG_RECONCILE_INTERVAL", "120s")]),
        })?;
        let mut lab = Self {
            client: stack.client().await?,
            stack,
            hosts: BTreeMap::new(),
            ssh: Link::new(arguments.slow_link),
            api: Link::default(),
            kubeadm,
        };

        if let Some(binary) = operator {
            lab.stack.set_operator_binary(binary.canonicalize()?);
        }
        if arguments.idle.is_none() {
            lab.start_operator().await?;
        }
        lab.apply::<k8s_openapi::api::core::v1::Secret>(
            "key",
            json!({"stringData": {"ssh-privatekey": key}}),
        )
        .await?;
        for host in lab.stack.sandbox().hosts() {
            let units = host.run(&format!(
                "seq -f bench%g.slice {} | xargs -r systemctl start",
                arguments.units
            ))?;
            ensure!(units.status.success(), "cannot start the units");
            let mut address = SocketAddr::from((host.address(), 22));
            // The nodes of a cluster need their own addresses.
            if !arguments.cluster {
                address = lab.ssh.relay(gateway, address).await?;
            }
            let spec = json!({"ipAddress": address.ip(), "sshPort": address.port(), "sshKeySecretRef": {"name": "key"}});
            lab.apply::<nico_api::Machine>(host.name(), json!({"spec": spec}))
                .await?;
            lab.hosts.insert(host.name().to_owned(), address);
        }
        Ok(lab)
    }

    async fn start_operator(&mut self) -> Result<()> {
        let gateway = self.stack.sandbox().network().gateway();
        let crds = json!({"apiVersion": "v1", "kind": "List", "items": Vec::from_iter(nico_api::crds::all().into_iter().map(|it| it.1))});
        self.stack
            .kubectl()
            .run_with_input(&["create", "-f", "-"], &crds.to_string())
            .await?;
        let mut kubeconfig: Value = self
            .stack
            .kubectl()
            .run(&["config", "view", "--raw", "--output=json"])
            .await?
            .parse()?;
        let cluster = &mut kubeconfig["clusters"][0]["cluster"];
        let server: SocketAddr = cluster["server"]
            .as_str()
            .context("no server")?
            .replace("https://", "")
            .parse()?;
        cluster["server"] = json!(format!(
            "https://{}",
            self.api.relay(gateway, server).await?
        ));
        cluster["tls-server-name"] = json!(server.ip());
        let path = self.stack.sandbox().directory().join("relayed.kubeconfig");
        std::fs::write(&path, kubeconfig.to_string())?;
        self.stack.set_operator_kubeconfig(path);
        block_in_place(|| self.stack.start_operator())?;
        Ok(())
    }

    pub(crate) async fn apply<K: Kind>(&self, name: &str, mut object: Value) -> Result<()> {
        object["apiVersion"] = json!(K::api_version(&()));
        object["kind"] = json!(K::kind(&()));
        object["metadata"]["name"] = json!(name);
        Api::<K>::default_namespaced(self.client.clone())
            .patch(name, &PatchParams::apply("bench"), &Patch::Apply(object))
            .await?;
        Ok(())
    }

    pub(crate) async fn wait_for<K: Kind>(
        &self,
        name: &str,
        holds: impl Fn(&K) -> Option<bool>,
    ) -> Result<()> {
        let api = Api::default_namespaced(self.client.clone());
        let waiting = await_condition(api, name, |it: Option<&K>| {
            it.and_then(&holds) == Some(true)
        });
        tokio::time::timeout(Duration::from_hours(1), waiting)
            .await
            .with_context(|| format!("waited for {name}"))??;
        Ok(())
    }
}
