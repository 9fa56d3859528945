//! The owner's computer, which also runs the plugs, the client, and at first the NICO server.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;
use nico_e2e::{Process, kubeadm_or_skip, nico_binary, output, real, say};
use nico_sandbox::distribution::Distribution;
use nico_sandbox::tutorial::{Programs, Tutorial};

pub(super) struct Workstation {
    pub tutorial: Tutorial,
    pub distribution: &'static str,
}

impl Workstation {
    /// Starts a sandbox with the k3s in `NICO_E2E_K3S`, or else with kubeadm. Returns `None` if this machine cannot run that.
    pub(super) fn create(hosts: &[(&str, u8)]) -> Result<Option<Self>> {
        let Some(kubeadm) = kubeadm_or_skip() else {
            return Ok(None);
        };
        let nico = nico_binary()?;
        let (programs, distribution) = match real::release(Distribution::K3s)? {
            Some(k3s) => (Programs::Release(k3s), "k3s"),
            None => (Programs::Kubeadm(kubeadm), "kubeadm"),
        };
        let tutorial = Tutorial::create(&nico, hosts, &programs)?;
        let home = tutorial.home();
        fs::create_dir_all(home.join("www/cgi-bin"))?;
        for (path, script) in [
            ("client.sh", include_str!("client.sh")),
            ("owner.sh", include_str!("owner.sh")),
            ("policy.py", include_str!("policy.py")),
            ("workloads.yaml", include_str!("workloads.yaml")),
            ("www/cgi-bin/phone", include_str!("phone.sh")),
            ("www/cgi-bin/plug", include_str!("plug.sh")),
        ] {
            fs::write(home.join(path), script)?;
            fs::set_permissions(home.join(path), fs::Permissions::from_mode(0o755))?;
        }
        Ok(Some(Self {
            tutorial,
            distribution,
        }))
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.tutorial.home().join(name)
    }

    /// Runs a script that can use the functions of `owner.sh`.
    pub(super) fn run(&self, script: &str) -> Result<String> {
        output(&mut self.command(script)?)
    }

    /// Starts such a script, and appends its output to `NAME.log`.
    pub(super) fn start(&self, name: &str, script: &str) -> Result<Process> {
        Process::start(
            self.command(&format!("exec &>>{name}.log; {script}"))?,
            self.path("shell.log"),
        )
    }

    fn command(&self, script: &str) -> Result<Command> {
        let mut command = self.tutorial.on_workstation()?;
        command
            .env("DISTRIBUTION", self.distribution)
            .env("NO_COLOR", "1")
            .args(["bash", "-ec", &format!(". ./owner.sh; {script}")]);
        Ok(command)
    }

    /// Prints the status, and keeps the logs and a support bundle.
    pub(super) fn save_logs(&self) {
        let directory = format!(
            "{}/owner-{}",
            env!("CARGO_TARGET_TMPDIR"),
            self.tutorial.sandbox().id()
        );
        let script = format!(
            "exec 2>&1; mkdir -p '{directory}'; cp *.log '{directory}'; nico status || true; nico support-bundle --file '{directory}/bundle.tar.gz'"
        );
        say(&self.run(&script).unwrap_or_else(|error| error.to_string()));
    }
}
