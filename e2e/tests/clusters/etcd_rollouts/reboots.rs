//! Reboots that wait for a maintenance window, and the reboot of a whole cluster.

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use nico_api::kubernetes_cluster::KubernetesClusterStatus;
use nico_e2e::{commit_runs, say};
use tokio::task::block_in_place;

use super::*;

async fn says(lab: &Lab, arguments: &[&str], expected: &str) -> Result<()> {
    let output = lab.nico(arguments).await?;
    say(&output);
    ensure!(output.contains(expected), "{arguments:?}: {output}");
    Ok(())
}

/// Powers on each host that reboots until the status is the desired one, and returns those hosts in order.
async fn reboots_until(
    lab: &mut Lab,
    is_desired: impl Fn(&KubernetesClusterStatus) -> bool,
) -> Result<Vec<&'static str>> {
    let mut rebooted = vec![];
    loop {
        let off = eventually("a host reboots, or the cluster is done", async || {
            let is_off = |name: &&str| {
                lab.stack
                    .sandbox_mut()
                    .host_mut(name)
                    .is_some_and(|it| !it.is_on())
            };
            let off = Vec::from_iter(FIVE_HOSTS.iter().map(|it| it.0).filter(is_off));
            let status = lab.clusters().get("home").await?.status.unwrap_or_default();
            ensure!(
                !off.is_empty() || is_desired(&status),
                "{:?}",
                status.blockers
            );
            Ok(Some(off))
        });
        let name = match off.await?[..] {
            [] => return Ok(rebooted),
            [name] => name,
            ref several => anyhow::bail!("{several:?} are down at once"),
        };
        let host = lab.stack.sandbox_mut().host_mut(name).context("no host")?;
        block_in_place(|| {
            host.power_off();
            host.power_on()
        })?;
        rebooted.push(name);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn reboots_wait_for_their_window_and_take_one_node_at_a_time() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let mut lab = lab().await?;
    lab.run(async |lab| {
        let _world = World::create(lab).await?;
        let hour = |hours| {
            (Timestamp::now() + SignedDuration::from_hours(hours))
                .strftime("%H:00")
                .to_string()
        };
        let windows = json!([{"start": hour(6), "end": hour(7)}]);
        let maintenance = json!({"timeZone": "UTC", "scope": "Reboots", "windows": windows});
        let patch =
            json!({"spec": {"rollout": {"reboot": "IfNeeded", "maintenance": maintenance}}});
        lab.kubectl(&[
            "patch",
            "kcluster",
            "home",
            "--type=merge",
            "-p",
            &patch.to_string(),
        ])
        .await?;

        let mut invalid = json!(lab.clusters().get("home").await?);
        invalid["spec"]["rollout"]["maintenance"]["timeZone"] = json!("Berlin");
        let file = lab.kubectl.directory().join("invalid.json");
        std::fs::write(&file, invalid.to_string())?;
        let applied = lab.nico(&["apply", &file.to_string_lossy()]).await;
        let error = applied.err().context("it was applied")?.to_string();
        ensure!(error.contains("timeZone is \"Berlin\""), "{error}");

        says(
            lab,
            &["restart", "home", "--reboot", "--yes"],
            "The reboot has to wait",
        )
        .await?;
        reboots_until(lab, |it| {
            it.blockers.iter().any(|it| it.reason == "OutsideWindow")
        })
        .await?;
        says(lab, &["restart", "home", "--cancel"], "Canceled").await?;
        says(
            lab,
            &["override", "home"],
            "ignores its maintenance windows",
        )
        .await?;
        says(
            lab,
            &["restart", "home", "--reboot", "--yes"],
            "Requested the reboot",
        )
        .await?;
        let rebooted =
            reboots_until(lab, |it| it.restart.iter().any(|it| it.pending.is_empty())).await?;
        ensure!(
            rebooted.len() == 5 && rebooted[3..] == ["w-01", "w-02"],
            "{rebooted:?}"
        );
        says(lab, &["override", "home", "--cancel"], "Ended").await?;

        let repository = lab.stack.sandbox().repository();
        let file = "system.nix";
        repository.write(
            file,
            &repository
                .read(file)?
                .replace("the kernel is that", "a new kernel is that"),
        )?;
        let commit = lab.push("home", "Upgrade the kernel").await?;
        follow(lab, &commit).await?;
        commit_runs(&lab.clusters(), "home", &commit).await?;
        says(
            lab,
            &["status", "home"],
            "is waiting: the next maintenance window opens on",
        )
        .await?;

        lab.nico(&["override", "home"]).await?;
        let is_rolling_out = |it: &KubernetesClusterStatus| {
            nico_api::condition::is_true(&it.conditions, conditions::ROLLING_OUT)
        };
        let mut rebooted = reboots_until(lab, is_rolling_out).await?;
        rebooted.extend(reboots_until(lab, |it| !is_rolling_out(it)).await?);
        ensure!(
            rebooted.len() == 5,
            "{rebooted:?}: {}",
            lab.nico(&["status", "home"]).await?
        );
        for configuration in lab.configurations().list(&ListParams::default()).await? {
            let status = configuration.status.unwrap_or_default();
            ensure!(status.reboot_required == Some(false), "{status:?}");
        }
        Ok(())
    })
    .await
}
