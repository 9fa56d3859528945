//! A cluster reports to a real ntfy and a real Gitea, from which Forgejo has its API.

use anyhow::{Result, ensure};
use nico_e2e::{Process, commit_runs, eventually, say, skipped_without};
use nico_sandbox::distribution::Distribution;
use serde_json::{Value, json};

use crate::clusters::recovery::cluster::{Cluster, Kind};
use crate::clusters::services::Services;

const GITEA: &str = "127.0.0.1:3000";
const TOPIC: &str = "unguessable";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_push_reports_back_although_one_provider_hangs_and_another_is_down() -> Result<()> {
    if skipped_without(&[("ntfy", "ntfy"), ("gitea", "gitea"), ("curl", "curl")]) {
        return Ok(());
    }
    Cluster::run(Kind::SingleK3s, &["w-01"], report).await
}

async fn start_ntfy(services: &Services, port: u16) -> Result<Process> {
    let options = format!("--listen-http=127.0.0.1:{port} --cache-file={port}.db");
    let process = services.start(
        "ntfy",
        &format!("ntfy serve {options} --visitor-request-limit-burst=100000"),
    )?;
    services
        .read(&format!("127.0.0.1:{port}/v1/health"), "true")
        .await?;
    Ok(process)
}

/// Returns the server, and a token of the user `ops`.
async fn start_gitea(services: &Services) -> Result<(Process, String)> {
    let settings = [
        "I_AM_BEING_UNSAFE_RUNNING_AS_ROOT=true\nRUN_USER=root",
        "[server]\nHTTP_ADDR=127.0.0.1\nDISABLE_SSH=true",
        "[database]\nDB_TYPE=sqlite3\n[security]\nINSTALL_LOCK=true",
        "[repository]\nENABLE_PUSH_CREATE_USER=true\nDEFAULT_PUSH_CREATE_PRIVATE=false",
        "[cron.update_checker]\nENABLED=false",
    ];
    std::fs::write(services.path().join("app.ini"), settings.join("\n"))?;
    let gitea = "gitea --work-path ~ --config ~/app.ini";
    let process = services.start("gitea", &format!("{gitea} web"))?;
    services.read(GITEA, "").await?;
    let user = |line| services.run(&format!("{gitea} admin user {line} --username=ops"));
    user("create --random-password --email=ops@example.com")?;
    let token = user("generate-access-token --raw --scopes=write:repository")?;
    Ok((process, token.lines().last().unwrap_or_default().to_owned()))
}

async fn report(cluster: &mut Cluster<'_>) -> Result<()> {
    let services = Services::new(cluster.lab)?;
    let (_gitea, token) = start_gitea(&services).await?;
    let (ntfy, silent) = (
        start_ntfy(&services, 81).await?,
        start_ntfy(&services, 82).await?,
    );
    silent.signal("STOP")?;
    let source = cluster
        .lab
        .stack
        .sandbox()
        .repository()
        .url()
        .replace("file://", "");
    let mirror = || {
        services.run(&format!(
            "git -C {source} push --all http://ops:{token}@{GITEA}/ops/home"
        ))
    };
    mirror()?;
    let mut providers = vec![];
    for (name, address, token) in [
        ("slack", format!("http://127.0.0.1:82/{TOPIC}"), ""),
        ("ntfy", format!("http://127.0.0.1:81/{TOPIC}\r\n"), ""),
        ("forgejo", format!("http://{GITEA}/ops/home.git"), &token),
    ] {
        let data = json!({"address": address, "token": token});
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": data});
        cluster.lab.apply(&secret.to_string()).await?;
        providers.push(json!({"name": name, "type": name, "secretRef": {"name": name}}));
    }
    // The worker that stops at the end must be reported, and not rolled back.
    let spec = json!({"notifications": providers, "rollout": {"watchTime": "1s"}});
    cluster.patch(spec).await?;
    cluster
        .is_refused(
            &["notify", "home"],
            "forgejo: sent\nntfy: sent\nslack: timed out",
        )
        .await?;

    cluster
        .wait_for_notice("notifications do not reach slack")
        .await?;
    drop(ntfy);
    let original = cluster.lab.stack.sandbox().repository().read("k3s.nix")?;
    let push = async |cluster: &Cluster<'_>, text: &str, result: &str| {
        let edited = original.replacen("\nin\n{", &format!("\nin\n{{ {text}"), 1);
        cluster
            .lab
            .stack
            .sandbox()
            .repository()
            .write("k3s.nix", &edited)?;
        let commit = cluster.lab.push("home", "Greet <!channel>").await?;
        mirror()?;
        let statuses = services
            .read(
                &format!("{GITEA}/api/v1/repos/ops/home/statuses/{commit}"),
                result,
            )
            .await?;
        let statuses: Vec<Value> = serde_json::from_str(&statuses)?;
        ensure!(
            statuses.len() == 2 && statuses.iter().any(|it| it["status"] == "pending"),
            "{statuses:?}"
        );
        anyhow::Ok(commit)
    };
    let unit = r#"units."extra.service" = { wantedBy = [ "multi-user.target" ]; text = "[Service]\nExecStart=/bin/false"; };"#;
    push(
        cluster,
        unit,
        "failed to activate on w-01, which was rolled back",
    )
    .await?;
    eventually("a failed delivery", async || {
        Ok(cluster.lab.operator_log().find("cannot notify ntfy"))
    })
    .await?;
    cluster.lab.stack.stop_operator();
    let _ntfy = start_ntfy(&services, 81).await?;
    cluster.lab.restart_operator()?;
    let commit = push(cluster, r#"etc.motd = "hello";"#, "success").await?;
    commit_runs(&cluster.lab.clusters(), "home", &commit).await?;

    let feed = format!("127.0.0.1:81/{TOPIC}/json?poll=1");
    cluster.on("w-01", "systemctl stop k3s")?;
    services.read(&feed, "not ready").await?;
    cluster.on("w-01", "systemctl start k3s")?;
    services.read(&feed, "is back").await?;
    let messages = services.read(&feed, "resolved: commit").await?;
    say(&messages);
    // These two have their own clocks.
    let messages = Vec::from_iter(
        messages
            .lines()
            .filter(|it| !it.contains("resolved: ") && !it.contains("reach slack")),
    )
    .join("\n");
    let expected = [
        "a test",
        "rolled back",
        "is deployed",
        "w-01 is not ready after the update to",
        "w-01 is back",
    ];
    ensure!(
        messages.lines().count() == expected.len()
            && messages
                .lines()
                .zip(expected)
                .all(|(line, it)| line.contains(it))
    );
    let public = cluster.lab.operator_log()
        + &cluster
            .lab
            .kubectl(&["get", "events,kcluster", "-oyaml"])
            .await?;
    ensure!(!public.contains(TOPIC) && !public.contains(&token));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_lost_quorum_is_one_urgent_message_and_its_all_clear() -> Result<()> {
    if skipped_without(&[("ntfy", "ntfy"), ("curl", "curl")]) {
        return Ok(());
    }
    Cluster::run(Kind::Three(Distribution::K3s), &[], async |cluster| {
        let services = Services::new(cluster.lab)?;
        let _ntfy = start_ntfy(&services, 81).await?;
        let address = format!("--from-literal=address=http://127.0.0.1:81/{TOPIC}");
        cluster.lab.kubectl(&["create", "secret", "generic", "phone", &address]).await?;
        cluster.patch(json!({"notifications": [{"name": "phone", "type": "ntfy", "secretRef": {"name": "phone"}}]})).await?;
        let feed = format!("127.0.0.1:81/{TOPIC}/json?poll=1");
        for name in ["cp-02", "cp-03"] {
            cluster.host(name)?.power_off();
        }
        services.read(&feed, "priority").await?;
        cluster.nico(&["support-bundle"]).await?;
        for name in ["cp-02", "cp-03"] {
            cluster.host(name)?.power_on()?;
        }
        cluster.settle("back").await?;
        let messages = services.read(&feed, "the cluster is back").await?;
        say(&messages);
        ensure!(messages.lines().count() == 2 && messages.contains(r#""priority":5"#));
        Ok(())
    })
    .await
}
