//! Shows the steps of a story: the commands that a user would type, their output, and a live view.

use std::fs;
use std::time::{Duration, Instant};

use kube::Client;
use kube::api::{Api, ListParams};
use nico_api::{KubernetesCluster, Machine, NixosConfiguration};
use tokio::task;
use tokio_util::sync::CancellationToken;

use super::DemoError;
use super::availability::Availability;
use super::terminal::{Style, Terminal};
use super::view::{self, Snapshot};
use crate::kubectl::Kubectl;
use crate::manifests::CLUSTER_NAME;
use crate::stack::Stack;

/// How often the live view is updated.
pub(super) const REFRESH: Duration = Duration::from_millis(400);

const OPERATOR_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The output of a story. Every wait ends with [`DemoError::Interrupted`] on Ctrl-C.
pub(super) struct Narrator {
    pub(super) terminal: Terminal,
    /// If set, the live view has a column for the API servers.
    pub(super) availability: Option<Availability>,
    stop: CancellationToken,
    step: usize,
    steps: usize,
}

impl Narrator {
    pub(super) fn new(steps: usize, stop: CancellationToken) -> Self {
        Self {
            terminal: Terminal::new(),

            availability: None,
            stop,
            step: 0,
            steps,
        }
    }

    /// Begins the next step, and returns the time.
    pub(super) fn step(&mut self, title: &str) -> Instant {
        self.step += 1;
        self.terminal.step(self.step, self.steps, title);
        Instant::now()
    }

    /// Runs a command, shows it with its output, and returns the output.
    pub(super) async fn user(
        &mut self,
        kubectl: &Kubectl,
        arguments: &[&str],
    ) -> Result<String, DemoError> {
        self.terminal.command(&command_line(arguments));
        let output = self.unless_interrupted(kubectl.run(arguments)).await??;
        self.terminal.output(&output);
        Ok(output)
    }

    /// Runs and shows a command that takes long, with the live view below it.
    pub(super) async fn user_with_view(
        &mut self,
        kubectl: &Kubectl,
        arguments: &[&str],
        client: &Client,
        since: Instant,
    ) -> Result<(), DemoError> {
        self.terminal.command(&command_line(arguments));
        self.with_view(client, since, kubectl.run(arguments))
            .await??;
        Ok(())
    }

    /// Shows the live view until `work` is done.
    pub(super) async fn with_view<T>(
        &mut self,
        client: &Client,
        since: Instant,
        work: impl Future<Output = T>,
    ) -> Result<T, DemoError> {
        let mut rows = Vec::new();
        let stop = self.stop.clone();
        let refresh = async {
            loop {
                self.show(client, &mut rows, since).await;
                tokio::time::sleep(REFRESH).await;
            }
        };
        let output = tokio::select! {
            output = work => output,
            () = stop.cancelled() => return Err(DemoError::Interrupted),
            never = refresh => never,
        };
        self.show(client, &mut rows, since).await;
        self.terminal.keep_block();
        Ok(output)
    }

    async fn show(&mut self, client: &Client, shown: &mut Vec<view::Row>, since: Instant) {
        let mut snapshot = match snapshot(client).await {
            Ok(snapshot) => snapshot,
            Err(error) => {
                tracing::debug!(%error, "cannot refresh the view");
                return;
            }
        };
        snapshot.api_servers = self.availability.as_ref().map(Availability::readiness);
        let rows = view::rows(&snapshot);
        if self.terminal.is_live() {
            let headline = view::headline(&snapshot, since.elapsed());
            let lines = std::iter::once(headline).chain(view::table(&rows));
            self.terminal
                .draw(lines.map(|line| format!("      {line}")).collect());
        } else {
            for milestone in view::milestones(shown, &rows) {
                let seconds = since.elapsed().as_secs_f64();
                self.terminal
                    .output(&format!("{seconds:5.1} s  {milestone}"));
            }
        }
    }

    /// After a failure: what a person would look at first.
    pub(super) async fn show_what_is_there(&mut self, stack: &Stack, kubectl: &Kubectl) {
        self.terminal.keep_block();
        for arguments in [
            ["get", "mach,nixconf,kcluster"],
            ["describe", "nixconf,kcluster"],
        ] {
            if let Err(error) = self.user(kubectl, &arguments).await {
                self.terminal.output(&error.to_string());
            }
        }
        let log = fs::read_to_string(stack.operator_log()).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        self.terminal
            .command(&format!("tail -n 40 {}", stack.operator_log().display()));
        self.terminal
            .output(&lines[lines.len().saturating_sub(40)..].join("\n"));
    }

    /// Keeps everything up until Ctrl-C, the operator too.
    pub(super) async fn stay_up(
        &mut self,
        stack: &mut Stack,
        with_cluster: bool,
    ) -> Result<(), DemoError> {
        let directory = stack.kubectl().directory().to_owned();
        let mut text = vec![
            String::new(),
            "Everything keeps running until Ctrl-C. In another terminal, as root:".to_owned(),
            String::new(),
            format!("  cd {}", directory.display()),
            format!("  export KUBECONFIG={}", stack.kubeconfig().display()),
            format!("  {} status", stack.sandbox().nico().display()),
        ];
        if with_cluster {
            text.push(format!(
                "  kubectl --kubeconfig {CLUSTER_NAME}.kubeconfig get nodes"
            ));
        } else {
            text.push("  kubectl apply -f cluster.yaml".to_owned());
        }
        text.push(format!("  tail -f {}", stack.operator_log().display()));
        text.push(format!("  curl {}", stack.metrics_url()));
        text.push(format!(
            "  git clone {}",
            stack.sandbox().repository().url()
        ));
        for host in stack.sandbox().hosts() {
            let init = host.init()?;
            text.push(format!(
                "  nsenter --all --wd --target {init} sh    # on {}",
                host.name()
            ));
        }
        if with_cluster {
            let link = super::commands::nico(stack, "server login").await?;
            text.push(format!(
                "\nOpen the web UI in a browser on this machine:\n\n  {}",
                link.trim()
            ));
        }
        for line in text {
            self.terminal.line(Style::Plain, &line);
        }
        while self
            .stop
            .run_until_cancelled(tokio::time::sleep(OPERATOR_CHECK_INTERVAL))
            .await
            .is_some()
        {
            match task::block_in_place(|| stack.revive_operator()) {
                Ok(None) => {}
                Ok(Some(log)) => {
                    let text = "The operator exited and was restarted. The last lines of its log:";
                    self.terminal.line(Style::Bad, text);
                    self.terminal.output(&log);
                }
                Err(error) => self.terminal.line(Style::Bad, &error.to_string()),
            }
        }
        Ok(())
    }

    pub(super) async fn unless_interrupted<T>(
        &self,
        work: impl Future<Output = T>,
    ) -> Result<T, DemoError> {
        let output = self.stop.run_until_cancelled(work).await;
        output.ok_or(DemoError::Interrupted)
    }

    pub(super) fn check_interrupt(&self) -> Result<(), DemoError> {
        if self.stop.is_cancelled() {
            return Err(DemoError::Interrupted);
        }
        Ok(())
    }
}

fn command_line(arguments: &[&str]) -> String {
    format!("kubectl {}", arguments.join(" "))
}

async fn snapshot(client: &Client) -> Result<Snapshot, kube::Error> {
    let all = ListParams::default();
    let machines = Api::<Machine>::default_namespaced(client.clone());
    let configurations = Api::<NixosConfiguration>::default_namespaced(client.clone());
    let clusters = Api::<KubernetesCluster>::default_namespaced(client.clone());
    let (machines, configurations, cluster) = tokio::try_join!(
        machines.list(&all),
        configurations.list(&all),
        clusters.get_opt(CLUSTER_NAME),
    )?;
    Ok(Snapshot {
        machines: machines.items,
        configurations: configurations.items,
        cluster,
        api_servers: None,
    })
}
