//! A sandbox with CRDs, operator and clients.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow, ensure};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{Api, Patch, PatchParams, PostParams};
use kube::runtime::wait::Condition;
use kube::runtime::wait::conditions::is_crd_established;
use kube::{Client, ResourceExt};
use nico_api::labels::RECONCILE_AT;
use nico_api::{KubernetesCluster, Machine, NixosConfiguration};
use nico_sandbox::kubeadm::Kubeadm;
use nico_sandbox::kubectl::Kubectl;
use nico_sandbox::stack::Stack;
use nico_sandbox::{Sandbox, manifests, proof, tools};
use tokio::task::block_in_place;

use crate::eventually;

/// A running sandbox. Removed when it is dropped.
pub struct Lab {
    /// Hosts, API server, operator.
    pub stack: Stack,
    /// `kubectl` for the management cluster.
    pub kubectl: Kubectl,
    /// A client for the management cluster.
    pub client: Client,
}

/// Says why the test is skipped and gives true, when it cannot run here.
///
/// # Panics
/// When `NICO_REQUIRE_ALL=1` forbids to skip.
pub fn skipped() -> bool {
    skipped_without(&[])
}

/// The same where the test needs further programs, given with their packages.
///
/// # Panics
/// When `NICO_REQUIRE_ALL=1` forbids to skip.
pub fn skipped_without(programs: &[(&'static str, &'static str)]) -> bool {
    let needed = [tools::FOR_CLUSTERS, programs].concat();
    let Err(missing) = tools::check(&needed) else {
        return false;
    };
    nico_requirements::skip(&missing.to_string());
    true
}

/// Real Kubernetes, or `None` after saying why the test is skipped.
///
/// # Panics
/// When `NICO_REQUIRE_ALL=1` forbids to skip.
pub fn kubeadm_or_skip() -> Option<Kubeadm> {
    if skipped() {
        return None;
    }
    let skip = |error| nico_requirements::skip(&format!("{:#}", anyhow::Error::new(error)));
    Kubeadm::detect().map_err(skip).ok()
}

/// Writes a line beside the result of the test.
#[expect(
    clippy::print_stderr,
    reason = "where test runners look for what a test says"
)]
pub fn say(text: &str) {
    eprintln!("{text}");
}

/// The binary under test.
///
/// # Errors
/// When there is none.
pub fn nico_binary() -> Result<PathBuf> {
    if let Some(path) = std::env::var_os("NICO_BIN") {
        return Ok(path.into());
    }
    let test = std::env::current_exe()?;
    // Cargo puts a test in `PROFILE/build/PACKAGE/HASH/out`.
    let profile = test.ancestors().nth(5).unwrap_or(Path::new("/"));
    let nico = profile.join("nico");
    ensure!(
        nico.is_file(),
        "{} is not there: `cargo build --bin nico`, or set NICO_BIN",
        nico.display()
    );
    Ok(nico)
}

impl Lab {
    /// Makes hosts, starts the API server, applies the CRDs, starts the operator.
    ///
    /// # Errors
    /// When one of them does not work.
    pub async fn start(hosts: &[(&str, u8)], environment: &[(&str, &str)]) -> Result<Self> {
        let mut lab = Self::prepare(hosts, environment, &[]).await?;
        lab.restart_operator()?;
        Ok(lab)
    }

    /// Makes hosts, starts the API server with further options, applies the CRDs.
    ///
    /// # Errors
    /// When one of them does not work.
    pub async fn prepare(
        hosts: &[(&str, u8)],
        environment: &[(&str, &str)],
        options: &[&str],
    ) -> Result<Self> {
        let nico = nico_binary()?;
        let stack = block_in_place(|| {
            let mut sandbox = Sandbox::create(&nico)?;
            sandbox.add_hosts(hosts)?;
            anyhow::Ok(Stack::start_with(sandbox, environment, options)?)
        })?;
        Self::on(stack).await
    }

    /// Applies the CRDs to a management cluster that is running.
    ///
    /// # Errors
    /// When the API server refuses one.
    pub async fn on(stack: Stack) -> Result<Self> {
        let lab = Self {
            kubectl: stack.kubectl(),
            client: stack.client().await?,
            stack,
        };
        // Not with `kubectl`, whose start would cost every test seconds. `kubectl/reads.rs` applies `crds/` with it.
        let definitions: Api<CustomResourceDefinition> = Api::all(lab.client.clone());
        for (_, crd) in nico_api::crds::all() {
            let created = definitions.create(&PostParams::default(), &crd).await?;
            eventually("the CRD is established", async || {
                let seen = definitions.get(&created.name_any()).await?;
                Ok(is_crd_established()
                    .matches_object(Some(&seen))
                    .then_some(()))
            })
            .await?;
        }
        Ok(lab)
    }

    /// Starts the operator, if it does not run.
    ///
    /// # Errors
    /// When it does not become ready.
    pub fn restart_operator(&mut self) -> Result<()> {
        Ok(block_in_place(|| self.stack.start_operator())?)
    }

    /// Lets the operator run as its ServiceAccount in `namespace` from its next start, and returns that kubeconfig.
    ///
    /// # Errors
    /// Fails if the ServiceAccount does not exist.
    pub async fn use_service_account(&mut self, namespace: &str) -> Result<PathBuf> {
        let path = self.kubeconfig_of(namespace, "nico-operator").await?;
        self.stack.set_operator_kubeconfig(path.clone());
        Ok(path)
    }

    /// Writes a kubeconfig for a ServiceAccount.
    ///
    /// # Errors
    /// Fails if the ServiceAccount does not exist.
    pub async fn kubeconfig_of(&self, namespace: &str, account: &str) -> Result<PathBuf> {
        let create = ["create", "token", account, "--namespace", namespace];
        let token = self.kubectl(&create).await?;
        let view = ["config", "view", "--raw", "--minify", "--output=json"];
        let mut kubeconfig: serde_json::Value = self.kubectl(&view).await?.parse()?;
        kubeconfig["users"][0]["user"] = serde_json::json!({"token": token.trim()});
        let name = format!("{namespace}-{account}.kubeconfig");
        let path = self.stack.sandbox().directory().join(name);
        std::fs::write(&path, kubeconfig.to_string())?;
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600))?;
        Ok(path)
    }

    /// Returns how many requests a real API server has not authorized. RBAC has "no opinion" on those.
    ///
    /// # Errors
    /// What `kubectl` says.
    pub async fn refusals(&self) -> Result<u64> {
        let metrics = self.kubectl(&["get", "--raw", "/metrics"]).await?;
        let series = "authorization_attempts_total{result=\"no-opinion\"} ";
        let count = metrics.lines().find_map(|line| line.strip_prefix(series));
        Ok(count.unwrap_or("0").parse()?)
    }

    /// `kubectl apply -f -`.
    ///
    /// # Errors
    /// What `kubectl` says.
    pub async fn apply(&self, manifest: &str) -> Result<String> {
        Ok(self
            .kubectl
            .run_with_input(&["apply", "-f", "-"], manifest)
            .await?)
    }

    /// Runs `nico`, and returns its standard output and error without wrapped lines.
    ///
    /// # Errors
    /// When it fails. Reporting that a cluster is not ready is no failure.
    pub async fn nico(&self, arguments: &[&str]) -> Result<String> {
        let mut command = tokio::process::Command::new(nico_binary()?);
        command
            .args(arguments)
            .arg("--kubeconfig")
            .arg(self.kubectl.kubeconfig());
        let output = command.env("COLUMNS", "2000").output().await?;
        let text = String::from_utf8([output.stdout, output.stderr].concat())?;
        ensure!(
            matches!(output.status.code(), Some(0 | 3)),
            "nico {arguments:?}, {}: {text}",
            output.status
        );
        Ok(text)
    }

    /// Deletes a cluster with `nico delete`, and waits until it is gone.
    ///
    /// # Errors
    /// When that fails, or takes five minutes.
    pub async fn delete(&self, cluster: &str) -> Result<()> {
        self.nico(&["delete", cluster, "--yes"]).await?;
        let object = format!("kcluster/{cluster}");
        self.kubectl(&["wait", "--for=delete", &object, "--timeout=300s"])
            .await
            .map(drop)
    }

    /// `kubectl`, for its standard output.
    ///
    /// # Errors
    /// What `kubectl` says.
    pub async fn kubectl(&self, arguments: &[&str]) -> Result<String> {
        Ok(self.kubectl.run(arguments).await?)
    }

    /// Makes the Secret with the key that all hosts accept.
    ///
    /// # Errors
    /// When the API server refuses it.
    pub async fn create_key(&self) -> Result<()> {
        let key = self.stack.sandbox().private_key()?;
        self.create_secret(manifests::KEY_SECRET, "ssh-privatekey", &key)
            .await
    }

    /// Makes or replaces a Secret with one key.
    ///
    /// # Errors
    /// When the API server refuses it.
    pub async fn create_secret(&self, name: &str, key: &str, value: &str) -> Result<()> {
        let secret = serde_json::json!({
            "apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": name}, "data": {key: ByteString(value.into())},
        });
        let parameters = PatchParams::apply("e2e").force();
        self.secrets()
            .patch(name, &parameters, &Patch::Apply(secret))
            .await?;
        Ok(())
    }

    /// Applies the key and the five machines of the examples.
    ///
    /// # Errors
    /// What `kubectl` says.
    pub async fn create_machines(&self) -> Result<()> {
        self.create_key().await?;
        self.apply(&manifests::machines(self.stack.sandbox()))
            .await?;
        Ok(())
    }

    /// The cluster of the examples under another name, with rollouts that hardly wait between nodes.
    pub fn cluster(&self, name: &str) -> String {
        manifests::cluster(self.stack.sandbox())
            .replace("name: home", &format!("name: {name}"))
            .replace("spec:\n", "spec:\n  rollout: {minHealthyTime: 1s}\n")
    }

    /// Commits the working tree of the repository, has a cluster reconciled, and returns the commit.
    ///
    /// # Errors
    /// What `git` or `kubectl` says.
    pub async fn push(&self, cluster: &str, message: &str) -> Result<String> {
        let commit = self.stack.sandbox().repository().commit(message)?;
        let request = format!("{RECONCILE_AT}={commit}");
        self.kubectl(&["annotate", "kcluster", cluster, &request, "--overwrite"])
            .await?;
        Ok(commit)
    }

    /// All Machines.
    pub fn machines(&self) -> Api<Machine> {
        Api::default_namespaced(self.client.clone())
    }

    /// All NixosConfigurations.
    pub fn configurations(&self) -> Api<NixosConfiguration> {
        Api::default_namespaced(self.client.clone())
    }

    /// All KubernetesClusters.
    pub fn clusters(&self) -> Api<KubernetesCluster> {
        Api::default_namespaced(self.client.clone())
    }

    /// All Secrets.
    pub fn secrets(&self) -> Api<Secret> {
        Api::default_namespaced(self.client.clone())
    }

    /// Checks what must be true once all clusters are deleted.
    ///
    /// # Errors
    /// What is left.
    pub async fn assert_nothing_is_left(&self) -> Result<()> {
        // A probe of a machine may be under way at any moment.
        eventually("nothing is left", async || {
            let mut findings = proof::of_the_api(&self.client).await?;
            let hosts = self.stack.sandbox().hosts();
            findings.extend(block_in_place(|| proof::of_the_hosts(hosts))?);
            findings.retain(|finding| !finding.found.is_empty());
            ensure!(findings.is_empty(), "{findings:#?}");
            Ok(Some(()))
        })
        .await
    }

    /// The log of the operator, to be shown when a test fails.
    pub fn operator_log(&self) -> String {
        std::fs::read_to_string(self.stack.operator_log()).unwrap_or_default()
    }

    /// Runs a test and adds to its failure what a person would look at, after the failure itself:
    /// a long report may be cut.
    ///
    /// # Errors
    /// Those of the test.
    pub async fn run<T>(&mut self, test: impl AsyncFnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let error = match test(self).await {
            Ok(value) => return Ok(value),
            Err(error) => error,
        };
        let described = self.kubectl(&["describe", "nixconf,kcluster"]).await;
        let log = self.operator_log();
        let lines: Vec<&str> = log
            .lines()
            .filter(|line| !line.contains(" DEBUG "))
            .collect();
        Err(anyhow!(
            "{error:?}\n\n{}\nthe end of the operator's log:\n{}\n",
            described.unwrap_or_else(|error| error.to_string()),
            lines[lines.len().saturating_sub(60)..].join("\n")
        ))
    }
}
