//! Asks every host for its packages, with NICO and with `ssh`.

use std::time::Instant;

use anyhow::Result;
use nico_api::Machine;
use nico_bench::table::{Against, Table};

use crate::closure::{deploy_small_packages, shell, write_ssh_config};
use crate::lab::Lab;
use crate::{Arguments, medians};

const PEER: &str = r#"chmod 600 ssh_key
echo $HOSTS | xargs -n 1 | xargs -P 64 -I HOST ssh -F ssh_config HOST 'uname -r; nix-store --query --requisites /run/current-system'"#;

pub(crate) async fn measure(lab: &Lab, arguments: &Arguments) -> Result<Table> {
    write_ssh_config(lab)?;
    deploy_small_packages(lab).await?;
    for name in lab.hosts.keys() {
        lab.wait_for(name, |it: &Machine| Some(it.is_discoverable()))
            .await?;
    }
    let (nico, kubeconfig) = (lab.stack.sandbox().nico().display(), lab.stack.kubeconfig());
    let own = format!(
        "'{nico}' machines packages linux --below 1 --kubeconfig '{}'",
        kubeconfig.display()
    );
    let mut runs = vec![];
    for _ in 0..arguments.runs {
        let mut seconds = [0.0; 2];
        for (script, time) in [&own, PEER].into_iter().zip(&mut seconds) {
            let started = Instant::now();
            shell(lab, script).await?;
            *time = started.elapsed().as_secs_f64();
        }
        runs.push(seconds);
    }
    let ([own, peer], mut table) = (medians(&runs), Table::default());
    table.add("nico machines packages", own, "s", Against::AtMost(10.0));
    table.add("ssh, 64 at once", peer, "s", Against::Nothing);
    Ok(table)
}
