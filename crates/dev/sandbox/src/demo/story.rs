//! The steps that every sandbox goes through: hosts, management cluster, a cluster, its deletion.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use k8s_openapi::api::core::v1::Node;
use kube::api::{Api, ListParams};
use kube::{Client, ResourceExt};
use tokio::task;

use super::narrator::{Narrator, REFRESH};
use super::terminal::Style;
use super::{DemoError, DemoOptions, Kubernetes};
use crate::manifests::{self, CLUSTER_NAME, KEY_SECRET};
use crate::sandbox::{FIVE_HOSTS, Sandbox, SandboxError};
use crate::stack::{self, Stack};
use crate::state::file_error;
use crate::{kubeadm, proof};

/// How long the cluster may take to become Ready, and to be deleted; several times the usual.
const TIMEOUT: &str = "--timeout=10m";

/// How long processes of the operator's last inspection may remain on a free host.
const LAST_INSPECTION: Duration = Duration::from_secs(30);

impl Narrator {
    /// Tells the whole story, and removes the sandbox.
    pub(super) async fn tell(
        &mut self,
        options: &DemoOptions,
        kubernetes: &Kubernetes,
    ) -> Result<(), DemoError> {
        let started = Instant::now();
        let mut stack = self.start(&options.nico, kubernetes).await?;
        let told = self
            .tell_of_the_cluster(options, kubernetes, &mut stack)
            .await;
        if let Err(error) = &told
            && !matches!(error, DemoError::Interrupted)
        {
            self.show_what_is_there(&stack, &stack.kubectl()).await;
            if options.keep {
                self.terminal.line(Style::Bad, &format!("      ✗ {error}"));
                self.stay_up(&mut stack, true).await?;
            }
        }
        let ready_after = told?;
        let removing = Instant::now();
        task::spawn_blocking(|| stack.remove()).await??;
        self.terminal.done(
            removing.elapsed(),
            "hosts, network, processes and files removed",
        );
        self.terminal.line(Style::Plain, "");
        let summary = format!(
            "From `kubectl apply` to Ready: {:.1} s. Total: {:.1} s.",
            ready_after.as_secs_f64(),
            started.elapsed().as_secs_f64()
        );
        self.terminal.line(Style::Bold, &summary);
        Ok(())
    }

    /// Starts the hosts and the management cluster, in two steps.
    pub(super) async fn start(
        &mut self,
        nico: &Path,
        kubernetes: &Kubernetes,
    ) -> Result<Stack, DemoError> {
        let begun =
            self.step("Five hosts, each with its own address, sshd, host key, /nix and /etc");
        let sandbox = task::block_in_place(|| {
            let mut sandbox = Sandbox::create(nico)?;
            match kubernetes {
                Kubernetes::Simulated => {}
                Kubernetes::Simulation(distribution) => {
                    distribution.simulate(sandbox.repository())?;
                }
                Kubernetes::Kubeadm(kubeadm) => kubeadm.install(&mut sandbox)?,
                Kubernetes::K3s(k3s) => k3s.install(&mut sandbox)?,
            }
            sandbox.add_hosts(FIVE_HOSTS)?;
            Ok::<_, SandboxError>(sandbox)
        })?;
        self.check_interrupt()?;
        let hosts: Vec<String> = sandbox
            .hosts()
            .iter()
            .map(|host| format!("{} {}", host.name(), host.address()))
            .collect();
        self.terminal.output(&format!("sandbox {}", sandbox.id()));
        self.terminal.output(&hosts.join(", "));
        self.terminal
            .done(begun.elapsed(), "all respond on port 22");

        let begun =
            self.step("A management cluster: `nico apiserver` and `nico operator`, two processes");
        let mut stack = task::block_in_place(|| Stack::start(sandbox, &[]))?;
        self.check_interrupt()?;
        let kubectl = stack.kubectl();
        let crds = kubectl.directory().join("crds");
        fs::create_dir_all(&crds).map_err(file_error("create", &crds))?;
        for (name, crd) in nico_api::crds::all() {
            // JSON is YAML too.
            write(&crds.join(name), &serde_json::to_string_pretty(&crd)?)?;
        }
        self.routine(&kubectl, &["apply", "-f", "crds/"]).await?;
        let wait = ["wait", "--for=condition=Established", "crd", "--all"];
        self.routine(&kubectl, &wait).await?;
        task::block_in_place(|| stack.start_operator())?;
        self.check_interrupt()?;
        self.terminal.done(begun.elapsed(), "both are ready");
        Ok(stack)
    }

    /// The steps after the start; returns the time from the first `apply` to Ready.
    async fn tell_of_the_cluster(
        &mut self,
        options: &DemoOptions,
        kubernetes: &Kubernetes,
        stack: &mut Stack,
    ) -> Result<Duration, DemoError> {
        let (client, kubectl) = (stack.client().await?, stack.kubectl());

        let applied = self.step("From Git to a cluster: three control plane nodes and two workers");
        self.describe_machines(stack, kubernetes).await?;
        self.form_cluster(stack, "cluster.yaml", applied).await?;
        let ready_after = applied.elapsed();

        let begun = self.step("The workload cluster, with the kubeconfig from its Secret");
        self.use_cluster(stack).await?;
        match kubernetes {
            Kubernetes::Simulated | Kubernetes::Simulation(_) => {
                self.terminal.done(begun.elapsed(), "five Ready Nodes");
            }
            Kubernetes::Kubeadm(kubeadm) => {
                self.deploy_workload(stack, begun).await?;
                self.tell_of_rollouts(stack, kubeadm.settings()).await?;
            }
            Kubernetes::K3s(k3s) => {
                self.deploy_workload(stack, begun).await?;
                self.tell_of_rollouts(stack, k3s.settings()).await?;
            }
        }

        if options.keep {
            self.stay_up(stack, true).await?;
            return Ok(ready_after);
        }

        self.step("Deleting the cluster releases every machine");
        self.delete_cluster(stack).await?;

        if let Kubernetes::Simulated = kubernetes {
            let applied =
                self.step("Reusing the same machines: workers become control plane nodes");
            let path = kubectl.directory().join("exchanged.yaml");
            write(&path, &manifests::exchanged_cluster(stack.sandbox()))?;
            self.form_cluster(stack, "exchanged.yaml", applied).await?;
            self.use_cluster(stack).await?;
            self.delete_cluster(stack).await?;
        }

        self.step("Checking that nothing is left behind");
        self.prove_that_nothing_is_left(stack, &client).await?;
        Ok(ready_after)
    }

    async fn form_cluster(
        &mut self,
        stack: &Stack,
        file: &str,
        since: Instant,
    ) -> Result<(), DemoError> {
        let (client, kubectl) = (stack.client().await?, stack.kubectl());
        self.routine(&kubectl, &["apply", "-f", file]).await?;
        let resource = format!("kcluster/{CLUSTER_NAME}");
        let wait = ["wait", "--for=condition=Ready", &resource, TIMEOUT];
        self.user_with_view(&kubectl, &wait, &client, since).await?;
        self.terminal.done(since.elapsed(), "the cluster is Ready");
        Ok(())
    }

    async fn delete_cluster(&mut self, stack: &Stack) -> Result<(), DemoError> {
        let (client, kubectl) = (stack.client().await?, stack.kubectl());
        let begun = Instant::now();
        let delete = ["delete", "kcluster", CLUSTER_NAME, TIMEOUT];
        self.user_with_view(&kubectl, &delete, &client, begun)
            .await?;
        self.terminal
            .done(begun.elapsed(), "the cluster is deleted");
        Ok(())
    }

    /// Applies the SSH key and the Machines, and writes the manifests that remain to be applied.
    pub(super) async fn describe_machines(
        &mut self,
        stack: &Stack,
        kubernetes: &Kubernetes,
    ) -> Result<(), DemoError> {
        let (sandbox, kubectl) = (stack.sandbox(), stack.kubectl());
        let directory = kubectl.directory();
        write(
            &directory.join("machines.yaml"),
            &manifests::machines(sandbox),
        )?;
        let cluster = match kubernetes {
            Kubernetes::Simulated | Kubernetes::Simulation(_) => manifests::cluster(sandbox),
            Kubernetes::Kubeadm(_) => {
                write(&directory.join("web.yaml"), kubeadm::WORKLOAD)?;
                manifests::kubeadm_cluster(sandbox)
            }
            Kubernetes::K3s(_) => {
                write(&directory.join("web.yaml"), kubeadm::WORKLOAD)?;
                manifests::real_k3s_cluster(sandbox)
            }
        };
        write(&directory.join("cluster.yaml"), &cluster)?;

        let from_file = "--from-file=ssh-privatekey=/dev/stdin";
        let create = ["create", "secret", "generic", KEY_SECRET, from_file];
        self.terminal
            .command(&format!("kubectl {} < id_ed25519", create.join(" ")));
        let output = kubectl
            .run_with_input(&create, &sandbox.private_key()?)
            .await?;
        if self.is_verbose {
            self.terminal.output(&output);
        }
        self.routine(&kubectl, &["apply", "-f", "machines.yaml"])
            .await
    }

    /// Fetches the kubeconfig of the workload cluster, and checks that every host is a Ready Node.
    async fn use_cluster(&mut self, stack: &Stack) -> Result<(), DemoError> {
        let kubectl = &stack.kubectl();
        let secret = format!("{CLUSTER_NAME}-kubeconfig");
        let file = format!("{CLUSTER_NAME}.kubeconfig");
        let template = "{{.data.kubeconfig | base64decode}}";
        let get = ["get", "secret", &secret, "--template", template];
        self.terminal.command(&format!(
            "kubectl get secret {secret} --template '{template}' > {file}"
        ));
        let kubeconfig = kubectl.run(&get).await?;
        let path = kubectl.directory().join(&file);
        write(&path, &kubeconfig)?;
        self.user(kubectl, &["--kubeconfig", &file, "get", "nodes"])
            .await?;

        let nodes = Api::<Node>::all(stack::client(&path).await?);
        let nodes = nodes.list(&ListParams::default()).await?;
        let ready = nodes.iter().filter(|node| is_ready(node)).count();
        let wanted = stack.sandbox().hosts().len();
        if ready != wanted || nodes.items.len() != wanted {
            let names: Vec<String> = nodes.iter().map(ResourceExt::name_any).collect();
            return Err(DemoError::Nodes {
                ready,
                wanted,
                nodes: names.join(", "),
            });
        }
        Ok(())
    }

    async fn prove_that_nothing_is_left(
        &mut self,
        stack: &Stack,
        client: &Client,
    ) -> Result<(), DemoError> {
        let deadline = Instant::now() + LAST_INSPECTION;
        let findings = loop {
            let mut findings = proof::of_the_api(client).await?;
            findings.extend(proof::of_the_hosts(stack.sandbox().hosts())?);
            let is_clean = findings.iter().all(|finding| finding.found.is_empty());
            if is_clean || Instant::now() > deadline {
                break findings;
            }
            tokio::time::sleep(REFRESH).await;
        };
        let mut left = Vec::new();
        for finding in findings {
            if finding.found.is_empty() {
                self.terminal
                    .line(Style::Good, &format!("      ✓ {}", finding.claim));
            } else {
                let found = format!("{}: {}", finding.claim, finding.found.join(", "));
                self.terminal.line(Style::Bad, &format!("      ✗ {found}"));
                left.push(found);
            }
        }
        if left.is_empty() {
            return Ok(());
        }
        Err(DemoError::Left(left.join("; ")))
    }
}

fn is_ready(node: &Node) -> bool {
    let conditions = node
        .status
        .as_ref()
        .and_then(|status| status.conditions.as_ref());
    conditions
        .into_iter()
        .flatten()
        .any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

fn write(path: &Path, content: &str) -> Result<(), DemoError> {
    Ok(fs::write(path, content).map_err(file_error("write", path))?)
}
