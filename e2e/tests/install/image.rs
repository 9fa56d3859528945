//! The operator out of its image, as the chart runs it.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use nico_e2e::{Helm, Lab, Process, commit_runs, condition, nico_binary, output, skipped_without};
use nico_sandbox::FIVE_HOSTS;
use nico_testbed::manual::{self, ROOT};

use crate::install::kubelet::Pod;
use crate::install::monitoring::Prometheus;

const PROGRAMS: &[(&str, &str)] = &[
    ("bwrap", "bubblewrap"),
    ("mmdebstrap", "mmdebstrap"),
    ("promtool", "prometheus"),
    ("umoci", "umoci"),
];

const BUILD: &str = r#"install -s -t "$DIST" "$0" "${0%/*}/kaput-not"
NIXOS_ANYWHERE=${NIXOS_ANYWHERE:-e2e/tests/install/nixos-anywhere} PROGRAMS=$DIST scripts/release/images
cd "$DIST" && mkdir layout && tar -xf nico-*.oci.tar -C layout && umoci unpack --image "layout:$1" bundle"#;

/// Succeeds only where a build gets at nothing of the operator's.
const CONFINED: &str = r#"derivation {
  name = "confined"; system = builtins.currentSystem; builder = "/bin/sh";
  token = "/var/run/secrets/kubernetes.io/serviceaccount/token";
  args = [ "-c" "[ -e $token -a ! -r $token -a ! -x /var/lib/nico -a ! -w /nix -a -k /tmp ] && : >$out" ];
}"#;

fn build(folder: &Path) -> Result<PathBuf> {
    let mut shell = Command::new("sh");
    shell
        .args(["-ec", BUILD])
        .arg(nico_binary()?)
        .arg(env!("CARGO_PKG_VERSION"));
    output(shell.current_dir(ROOT).env("DIST", folder))?;
    Ok(folder.join("bundle"))
}

/// Installs the chart as the manual says, for a repository in a folder, without a binary cache.
fn install(lab: &Lab, helm: &Helm) -> Result<()> {
    let repository = lab.stack.sandbox().directory().join("repository");
    let printed = manual::marked("chart")[0].calls("helm")[0][1..].join(" ");
    let values = format!(
        "env.NIO_ALLOW_FILE_URLS=true,env.NIO_MACHINE_DISCOVERY_INTERVAL=5s,nixConfig.substitute=false,nixConfig.min-free=1M,\
         extraVolumes[0].name=git,extraVolumes[0].hostPath.path={},\
         extraVolumeMounts[0].name=git,extraVolumeMounts[0].mountPath=/srv/git,crds.install=false",
        repository.display()
    );
    helm.run(&format!("{printed} --set '{values}'")).map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn the_operator_of_the_image_makes_a_cluster_and_every_query_answers() -> Result<()> {
    if skipped_without(PROGRAMS) || Helm::is_missing() {
        return Ok(());
    }
    let folder = tempfile::tempdir()?;
    let bundle = build(folder.path())?;
    let mut lab = Lab::prepare(FIVE_HOSTS, &[], &["--authorization-mode", "RBAC"]).await?;
    let helm = Helm::new(&lab.stack.kubeconfig());
    install(&lab, &helm)?;
    let pod = Pod::prepare(&lab, &bundle).await?;
    let mut start = pod.exec(&lab);
    start.args(&pod.command);
    let operator = Process::start(start, lab.stack.operator_log())?;
    operator.says("started leading").await?;
    lab.run(async |lab| {
        let prometheus = Prometheus::start(lab, &helm, folder.path()).await?;
        lab.create_machines().await?;
        lab.apply(
            &lab.cluster("home")
                .replace(&lab.stack.sandbox().repository().url(), "file:///srv/git")
                .replace(", cp-02, cp-03", "")
                .replace("count: 2", "count: 1"),
        )
        .await?;
        condition(&lab.clusters(), "home", "Ready", "True").await?;
        let repository = lab.stack.sandbox().repository();
        repository.write("README.md", "The cluster at home.\n")?;
        let commit = lab.push("home", "Add a README").await?;
        commit_runs(&lab.clusters(), "home", &commit).await?;
        condition(&lab.clusters(), "home", "BackedUp", "True").await?;
        ensure!(!operator.log().contains("found problems with"));

        let versions = output(pod.exec(lab).args(["nico", "version"]))?;
        ensure!(
            versions.contains(concat!("Operator: ", env!("CARGO_PKG_VERSION"), "+")),
            "{versions}"
        );
        output(pod.exec(lab).args([
            "sh",
            "-ec",
            "command -v nixos-anywhere; git lfs version; gpg --version; sshpass -V; awk ''",
        ]))?;
        output(
            pod.exec(lab)
                .args(["nix-build", "--no-out-link", "--expr", CONFINED]),
        )?;
        prometheus.answers_every_query().await
    })
    .await
}
