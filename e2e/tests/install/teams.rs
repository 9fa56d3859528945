//! Two releases of the chart on a real kube-apiserver, each limited to the namespace of one team.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use kube::Api;
use nico_api::KubernetesCluster;
use nico_e2e::{
    Helm, Lab, Management, accidents, condition, eventually, kubeadm_or_skip, nico_binary, output,
};
use nico_sandbox::flake::SUBDIRECTORY;
use serde_json::{Value, json};

const BROKEN_FLAGS: &str = r#"{ role, node }: [ "--kube-apiserver-arg=audit-log-maxagee=30" ]"#;

/// A person who administers one namespace, and has no other rights.
struct Team<'a> {
    lab: &'a Lab,
    namespace: &'static str,
    kubeconfig: PathBuf,
    host: &'static str,
}

#[tokio::test(flavor = "multi_thread")]
async fn two_operators_each_form_a_cluster_and_neither_team_reads_the_other() -> Result<()> {
    let Some(kubeadm) = kubeadm_or_skip().filter(|_| !Helm::is_missing()) else {
        return Ok(());
    };
    let lab = Lab::prepare(&[("cp-01", 11), ("cp-02", 12)], &[], &[]).await?;
    let (management, lab) = Management::without_chart(&kubeadm, lab).await?;
    let teams = [
        Team::create(&lab, "team-a", "cp-01").await?,
        Team::create(&lab, "team-b", "cp-02").await?,
    ];
    let first = "watchNamespaces={team-a},userRoles.edit=true";
    let second = "watchNamespaces={team-b},crds.install=false";
    let operators = [
        management.run_release(&lab, "nico-a", first, 0).await?,
        management.run_release(&lab, "nico-b", second, 1).await?,
    ];
    let outcome = async {
        normal_work_is_never_forbidden(&teams).await?;
        teams[0].uses_the_commands()?;
        nothing_of_the_other_team_is_readable(&teams).await?;
        deleting_the_definition_resets_no_host(&lab).await
    };
    let outcome = outcome.await;
    outcome.with_context(|| operators.map(|it| it.log()).join("\n"))
}

async fn normal_work_is_never_forbidden([first, second]: &[Team<'_>; 2]) -> Result<()> {
    let lab = first.lab;
    let repository = lab.stack.sandbox().repository();
    let before = lab.refusals().await?;
    // Both operators still wait for their claims to take effect, so Helm first sees a cluster without a status.
    second.install("main", "")?;
    first.install("main", "--wait --timeout 5m")?;
    let cluster = first.clusters().get("home").await?;
    let status = cluster.status.unwrap_or_default();
    ensure!(nico_api::condition::is_true(&status.conditions, "Ready"));
    condition(&second.clusters(), "home", "Ready", "True").await?;

    let good = status.revision.context("no revision is deployed")?.commit;
    second.install(&good, "")?;
    repository.write("k3s-flags.nix", BROKEN_FLAGS)?;
    let bad = repository.commit("Break the API server")?;
    let failure = first.install(&bad, "--wait --timeout 5m").err();
    let failure = failure.context("Helm has accepted a failed rollout")?;
    let failure = failure.to_string();
    ensure!(
        failure.contains("Failed") && !failure.contains("deadline"),
        "{failure}"
    );
    first.install(&good, "--wait --timeout 5m")?;

    let refused = lab.refusals().await? - before;
    ensure!(refused == 0, "{refused} requests were forbidden");
    Ok(())
}

async fn nothing_of_the_other_team_is_readable([first, _]: &[Team<'_>; 2]) -> Result<()> {
    let lab = first.lab;
    let before = lab.refusals().await?;
    let operator = lab.kubeconfig_of("nico-a", "nico-operator").await?;
    for kubeconfig in [&first.kubeconfig, &operator] {
        let kubectl = lab.kubectl.clone().with_kubeconfig(kubeconfig);
        let kinds = "secrets,machines,nixconf,kcluster,etcdbackups";
        kubectl.run(&["get", kinds, "--namespace=team-a"]).await?;
        for place in ["--namespace=team-b", "--namespace=nico-b", "-A"] {
            let refusal = kubectl.run(&["get", kinds, place]).await.err();
            let refusal = refusal.context(place)?.to_string();
            ensure!(refusal.matches("(Forbidden)").count() == 5, "{refusal}");
        }
    }
    ensure!(lab.refusals().await? > before, "refusals are not counted");
    let bindings = lab.kubectl(&["get", "clusterrolebindings", "-o=wide"]);
    ensure!(!bindings.await?.contains("nico-operator"));
    Ok(())
}

/// A limited operator may not read the CRD, and has to notice its deletion in another way.
async fn deleting_the_definition_resets_no_host(lab: &Lab) -> Result<()> {
    let before = accidents::hosts(lab)?;
    let definition = "crd/kubernetesclusters.nico.homystack.com";
    lab.kubectl(&["delete", definition, "--timeout=3m"]).await?;
    ensure!(accidents::hosts(lab)? == before);
    Ok(())
}

impl<'a> Team<'a> {
    async fn create(lab: &'a Lab, namespace: &'static str, host: &'static str) -> Result<Self> {
        for line in [
            format!("create namespace {namespace}"),
            format!("create serviceaccount owner -n {namespace}"),
            format!(
                "create rolebinding owner --clusterrole=admin --serviceaccount={namespace}:owner -n {namespace}"
            ),
        ] {
            lab.kubectl(&Vec::from_iter(line.split(' '))).await?;
        }
        let kubeconfig = lab.kubeconfig_of(namespace, "owner").await?;
        let check = format!("auth can-i create secrets -n {namespace}");
        let kubectl = lab.kubectl.clone().with_kubeconfig(&kubeconfig);
        eventually("Kubernetes has filled the role admin", async || {
            Ok(Some(kubectl.run(&Vec::from_iter(check.split(' '))).await?))
        })
        .await?;
        Ok(Self {
            lab,
            namespace,
            kubeconfig,
            host,
        })
    }

    fn clusters(&self) -> Api<KubernetesCluster> {
        Api::namespaced(self.lab.client.clone(), self.namespace)
    }

    /// Installs or upgrades a chart with a cluster of one machine, as Flux would.
    fn install(&self, reference: &str, options: &str) -> Result<String> {
        let sandbox = self.lab.stack.sandbox();
        let address = sandbox.host(self.host).context("no such host")?.address();
        let objects = [
            json!({
                "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "machine-key"},
                "stringData": {"ssh-privatekey": sandbox.private_key()?},
            }),
            json!({
                "apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine", "metadata": {"name": self.host},
                "spec": {"ipAddress": address, "sshKeySecretRef": {"name": "machine-key"}},
            }),
            json!({
                "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster", "metadata": {"name": "home"},
                "spec": {
                    "gitRepo": sandbox.repository().url(), "ref": reference, "configurationSubdir": SUBDIRECTORY,
                    "controlPlane": {"machines": [self.host]},
                    "rollout": {"minHealthyTime": "1s", "nodeReadyTimeout": "20s"},
                },
            }),
        ];
        let chart = sandbox.directory().join(self.namespace);
        write_chart(&chart, &objects)?;
        let (chart, namespace) = (chart.display(), self.namespace);
        let line = format!("upgrade --install home {chart} --namespace {namespace} {options}");
        tokio::task::block_in_place(|| Helm::new(&self.kubeconfig).run(&line))
    }

    fn uses_the_commands(&self) -> Result<()> {
        let (host, mut failures) = (self.host, vec![]);
        for (line, expected) in [
            ("status", "Ready"),
            ("plan home", "home"),
            ("history home", "Failed"),
            ("version", "Client"),
            ("machines", host),
            ("machines key", "ssh-ed25519"),
            (&format!("machines logs {host}"), "k3s"),
            (&format!("machines exec {host} -- echo inside"), "inside"),
            ("kubeconfig home --file -", "client-key-data"),
            ("etcd backups home", "Succeeded"),
            ("pause home", "home"),
            ("resume home", "home"),
            ("reconcile home", "home"),
        ] {
            let mut command = Command::new(nico_binary()?);
            let (arguments, rest) = line.split_at(line.find(" -- ").unwrap_or(line.len()));
            command.args(arguments.split(' '));
            command.args(["--namespace", self.namespace, "--kubeconfig"]);
            command.arg(&self.kubeconfig).args(rest.split_whitespace());
            match output(command.env("NIO_ALLOW_FILE_URLS", "true")) {
                Ok(text) if text.contains(expected) && !text.contains("forbidden") => {}
                other => failures.push(format!("nico {line}: {other:?}")),
            }
        }
        ensure!(failures.is_empty(), "{failures:#?}");
        Ok(())
    }
}

fn write_chart(directory: &Path, objects: &[Value]) -> Result<()> {
    std::fs::create_dir_all(directory.join("templates"))?;
    let description = "apiVersion: v2\nname: home\nversion: 1.0.0\n";
    std::fs::write(directory.join("Chart.yaml"), description)?;
    for (number, object) in objects.iter().enumerate() {
        let file = directory.join(format!("templates/{number}.yaml"));
        std::fs::write(file, serde_saphyr::to_string(object)?)?;
    }
    Ok(())
}
