//! Another server takes the cluster over, with or without a backup.

use std::fs;

use anyhow::{Result, ensure};
use nico_e2e::{Process, skipped_without};
use nico_sandbox::tutorial::PROGRAMS;
use nico_testbed::manual::{self, Code};
use serde_json::json;

use super::home::{Home, VOLUME};

const SEAWEEDFS: &str = include_str!("../../../../crates/operator/backups/tests/seaweedfs.sh");

fn follow_the_guide(home: &Home, section: &str) -> Result<()> {
    let commands = Vec::from_iter(manual::marked(section).iter().flat_map(Code::typed));
    home.run(&commands.join("\n")).map(drop)
}

/// Starts the first server again, beside its successor, and gives it every reason to change the hosts.
async fn the_earlier_server_changes_nothing(home: &Home) -> Result<()> {
    let start =
        "exec env METRICS_PORT=0 HEALTH_CHECK_PORT=0 nico server --data old --listen 127.0.0.1:0";
    let old = Process::start(home.laptop.shell(start)?, home.laptop.path("old.log"))?;
    old.says("/ui/login/").await?;
    let there = "export NICO_DATA=~/old;";
    home.says(
        &format!("{there} nico status"),
        &["another server manages the cluster", "took"],
    )
    .await?;
    home.run(&format!(
        "{there} nico sync disable --yes; nico delete home --yes --wait"
    ))?;
    home.says(&format!("{there} kubectl get nixconf"), &["No resources"])
        .await?;
    old.stop().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_new_server_takes_over_with_only_git_and_ssh() -> Result<()> {
    if skipped_without(PROGRAMS) {
        return Ok(());
    }
    let (mut home, server) = Home::create("default", &[]).await?;
    home.says("nico status", &["backed up", "ago to cp, w"])
        .await?;
    let newest = "cut -c -80 $(ls $NICO_DATA/backups/change-* | tail -n 1)";
    home.says(
        newest,
        &[
            "home-join-token",
            "nico-backup-key",
            "kubernetesclusters/default/home",
        ],
    )
    .await?;
    follow_the_guide(&home, "keep the key")?;
    drop(server);
    fs::rename(home.laptop.data(), home.laptop.path("old"))?;
    let verify = "nico etcd verify --age-key-file backup.agekey";
    home.run(
        "rm -rf clusters; cp old/etcd-backups/default/home/*.tar.age whole; head -c -1 whole >cut",
    )?;
    ensure!(
        home.run(&format!("{verify} whole"))?
            .contains("whole is intact")
    );
    ensure!(
        home.run(&format!("! {verify} cut"))?
            .contains("truncated or damaged")
    );

    home.on(
        "w",
        "cd /var/lib/nico/copies/default/home; cp *.tar.age forged.tar.age; cp *.json forged.json",
    )?;
    let (_server, _) = home.laptop.serve().await?;
    follow_the_guide(&home, "lost server")?;
    home.settle().await?;
    home.expect_new_keys()?;
    home.is_untouched()?;

    the_earlier_server_changes_nothing(&home).await?;
    home.run("nico kubeconfig home")?;
    home.is_untouched()?;
    follow_the_guide(&home, "replace the lost key")?;
    home.run("nico sync")?;
    home.settle().await?;

    ensure!(
        !home
            .run("nico etcd backup home; nico etcd backups")?
            .contains("forged")
    );
    let old = "basename old/etcd-backups/default/home/*.json .json";
    home.run(&format!(
        "nico etcd restore home $({old}) --ssh-key ~/.ssh/id_ed25519 --yes"
    ))?;
    home.settle().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_server_is_restored_from_s3_and_resets_a_machine_that_it_no_longer_needs() -> Result<()> {
    if skipped_without(&[PROGRAMS, &[("weed", "seaweedfs")]].concat()) {
        return Ok(());
    }
    let (mut home, server) = Home::create("default", &[]).await?;
    let mut weed = home
        .laptop
        .shell(r#"mkdir s3; PATH=$1 exec unshare --mount sh -c "$0" "$PWD/s3""#)?;
    weed.args([SEAWEEDFS, &std::env::var("PATH")?]);
    let _weed = Process::start(weed, home.laptop.path("weed.log"))?;
    home.run("kubectl create secret generic s3 --from-literal AWS_ACCESS_KEY_ID=nico --from-literal AWS_SECRET_ACCESS_KEY=right")?;
    let s3 = json!({"endpoint": "http://127.0.0.1:8333", "bucket": "backups", "credentialsRef": {"name": "s3"}});
    home.edit(&json!({"spec": {"backup": {"s3": s3}}}))?;
    home.push()?;
    home.settle().await?;
    home.says("nico etcd backup home", &["Stored and verified"])
        .await?;
    home.says("nico status", &["ago to s3://backups"]).await?;
    follow_the_guide(&home, "keep the key")?;
    server.stop().await?;
    home.laptop.environment = vec![("NICO_BACKUP_TO", "home".to_owned())];
    let (server, _) = home.laptop.serve().await?;
    let download = "files=http://127.0.0.1:8888/buckets/backups/default/home
        name=$(curl -s -H 'Accept: application/json' $files/ | grep -o 'server-[-0-9a-f]*.jsonl.age' | head -n 1)
        curl -s -o server.age $files/$name && head -n 1 server.age";
    home.says(download, &["age-encryption.org"]).await?;
    drop(server);
    fs::rename(home.laptop.data(), home.laptop.path("old"))?;

    home.edit(&json!({"spec": {"dataPlane": null}}))?;
    home.push()?;
    home.laptop.environment = vec![("NICO_AGE_KEY_FILE", "backup.agekey".to_owned())];
    home.run("nico server restore server.age")?;
    let (_server, _) = home.laptop.serve().await?;
    home.run("nico server resume")?;
    home.says("nico status", &["waits for approval", VOLUME])
        .await?;
    the_earlier_server_changes_nothing(&home).await?;
    home.run("nico kubeconfig home")?;
    home.is_untouched()?;
    home.run("nico approve home --yes")?;
    home.says("nico machines | grep ^w", &["Available"]).await?;
    home.says("kubectl get events", &["Drain"]).await?;
    home.on("w", &format!("! systemctl is-active k3s && test ! -e {VOLUME} && test ! -e /var/lib/nio/files/join-token"))?;
    home.says("nico status | grep default/home", &["Ready"])
        .await
}
