//! Hosts on which a test starts and inspects a simulated distribution by hand.

use std::net::Ipv4Addr;

use anyhow::{Context, Result, ensure};
use nico_e2e::{eventually, nico_binary};
use nico_sandbox::distribution::Distribution;
use nico_sandbox::host::Host;
use nico_sandbox::{Sandbox, flake};
use tokio::task::block_in_place;

const HOSTS: &[(&str, u8)] = &[("cp-01", 11), ("cp-02", 12), ("cp-03", 13), ("w-01", 21)];

/// `curl` with the certificates of a client of etcd.
pub(crate) const ETCD_CURL: &str = "cd /var/lib/rancher/k3s/server/tls/etcd && \
    curl -sS --cacert server-ca.crt --cert client.crt --key client.key";

/// Hosts with the flake of the sandbox.
pub(crate) struct Lab(Sandbox, Distribution);

impl Lab {
    pub(crate) fn start(hosts: &[&str]) -> Result<Self> {
        Self::start_with(Distribution::K3s, hosts)
    }

    pub(crate) fn start_with(distribution: Distribution, hosts: &[&str]) -> Result<Self> {
        let hosts: Vec<_> = HOSTS
            .iter()
            .copied()
            .filter(|(name, _)| hosts.contains(name))
            .collect();
        let sandbox = block_in_place(|| {
            let mut sandbox = Sandbox::create(&nico_binary()?)?;
            distribution.simulate(sandbox.repository())?;
            sandbox.add_hosts(&hosts)?;
            anyhow::Ok(sandbox)
        })?;
        let lab = Self(sandbox, distribution);
        for host in lab.0.hosts() {
            let repository = lab
                .0
                .directory()
                .join("repository")
                .join(flake::SUBDIRECTORY);
            let copied = std::process::Command::new("cp")
                .arg("-r")
                .arg(repository)
                .arg(host.disk().join("root/flake"))
                .status()?;
            ensure!(copied.success(), "cannot copy the flake");
        }
        Ok(lab)
    }

    pub(crate) fn host(&self, name: &str) -> Result<&Host> {
        self.0.host(name).context("no such host")
    }

    pub(crate) fn address(&self, name: &str) -> Result<Ipv4Addr> {
        Ok(self.host(name)?.address())
    }

    pub(crate) fn on(&self, name: &str, command: &str) -> Result<String> {
        let output = block_in_place(|| self.host(name)?.run(command).map_err(anyhow::Error::from))?;
        ensure!(
            output.status.success(),
            "{name}: {command}: {}{}",
            String::from_utf8_lossy(&output.stdout),
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
    }

    /// Activates the system of a machine that joins through `join`, and starts its service anew without
    /// waiting for it.
    pub(crate) fn run(&self, name: &str, join: &str, token: &str) -> Result<()> {
        let entry = |name: &str| {
            let ip = self.address(name)?;
            anyhow::Ok(format!(
                "{{ name = \"{name}\"; ip = \"{ip}\"; hostname = \"{name}\"; }}"
            ))
        };
        let (mut planes, mut workers) = (String::new(), String::new());
        for host in self.0.hosts() {
            let list = if host.name().starts_with("cp-") {
                &mut planes
            } else {
                &mut workers
            };
            list.push_str(&entry(host.name())?);
        }
        let cluster = format!(
            "{{ name = \"home\"; controlPlane = [ {planes} ]; workers = [ {workers} ]; join = {}; }}",
            entry(join)?
        );
        let flake = self.host(name)?.disk().join("root/flake");
        std::fs::write(flake.join("cluster.nix"), cluster)?;
        let files = self.host(name)?.disk().join("var/lib/nio/files");
        std::fs::create_dir_all(&files)?;
        std::fs::write(files.join("join-token"), token)?;
        let output =
            format!("path:/root/flake#nixosConfigurations.{name}.config.system.build.toplevel");
        self.on(
            name,
            &format!(
                "nix build --out-link /root/system '{output}' && /root/system/activate &&
                systemctl daemon-reload && systemctl restart --no-block $(ls /root/system/units/*.wants)"
            ),
        )?;
        Ok(())
    }

    /// Sets the additional flags for the next [`Lab::run`] on this host.
    pub(crate) fn set_flags(&self, name: &str, flags: &str) -> Result<()> {
        let file = self.host(name)?.disk().join("root/flake/k3s-flags.nix");
        Ok(std::fs::write(file, format!("_: [ \"{flags}\" ]"))?)
    }

    /// Waits until a node renews its Lease, as cp-01 sees it.
    pub(crate) async fn renews_lease(&self, name: &str) -> Result<()> {
        let get = format!("get lease {name} -n kube-node-lease -o jsonpath={{.spec.renewTime}}");
        let renewed = || self.kubectl("cp-01", &get);
        let before = eventually("the Lease exists", async || renewed().map(Some)).await?;
        eventually("the Lease is renewed", async || {
            Ok((renewed()? != before).then_some(()))
        })
        .await
    }

    /// Empties a machine as the system `minimal` does.
    pub(crate) fn empty(&self, name: &str) -> Result<()> {
        let output = "path:/root/flake#nixosConfigurations.minimal.config.system.build.toplevel";
        self.on(
            name,
            &format!(
                "nix build --out-link /root/minimal '{output}' && systemctl stop k3s;
                /root/minimal/activate && systemctl daemon-reload && systemctl reset-failed"
            ),
        )?;
        Ok(())
    }

    pub(crate) async fn ready(&self, name: &str) -> Result<()> {
        let waited = eventually("k3s is up and running", async || {
            let state = self.on(name, "systemctl is-active k3s || true")?;
            Ok((state == "active").then_some(()))
        });
        let said = |_| self.on(name, "journalctl --unit=k3s --output=cat | tail -n 40");
        match waited.await {
            Ok(()) => Ok(()),
            Err(error) => Err(error.context(said(())?)),
        }
    }

    /// Waits until the service says something.
    pub(crate) async fn says(&self, name: &str, words: &str) -> Result<()> {
        let command = format!("journalctl --unit='{}*' --output=cat", self.1);
        let journal = || self.on(name, &command);
        let waited = eventually(words, async || Ok(journal()?.contains(words).then_some(())));
        match waited.await {
            Ok(()) => Ok(()),
            Err(error) => Err(error.context(journal()?)),
        }
    }

    /// Waits until k3s has said something and ended with a status.
    pub(crate) async fn ends(&self, name: &str, status: u8, words: &str) -> Result<()> {
        self.says(name, words).await?;
        eventually("it has ended", async || {
            let show = "systemctl show --property=ExecMainStatus --value k3s";
            Ok((self.on(name, show)? == status.to_string()).then_some(()))
        })
        .await
    }

    /// The name of each member of etcd, as a server lists them.
    pub(crate) fn members(&self, name: &str) -> Result<Vec<String>> {
        let list = self.etcd(name, "cluster/member/list", "{}")?;
        let list: serde_json::Value = serde_json::from_str(&list)?;
        let members = list["members"].as_array().into_iter().flatten();
        Ok(members
            .map(|member| member["name"].as_str().unwrap_or_default().to_owned())
            .collect())
    }

    pub(crate) fn etcd(&self, name: &str, what: &str, request: &str) -> Result<String> {
        let url = format!("https://127.0.0.1:2379/v3/{what}");
        self.on(name, &format!("{ETCD_CURL} -d '{request}' {url}"))
    }

    pub(crate) fn kubectl(&self, name: &str, arguments: &str) -> Result<String> {
        let kubeconfig = match self.1 {
            Distribution::K0s => "/var/lib/k0s/pki/admin.conf".to_owned(),
            other => format!("/etc/rancher/{other}/{other}.yaml"),
        };
        self.on(
            name,
            &format!("kubectl --kubeconfig {kubeconfig} {arguments}"),
        )
    }

    /// Waits until `kubectl` on cp-01 prints this text.
    pub(crate) async fn shows(&self, arguments: &str, expected: &str) -> Result<()> {
        eventually(expected, async || {
            let seen = self.kubectl("cp-01", arguments)?;
            ensure!(seen == expected, "{seen}");
            Ok(Some(()))
        })
        .await
    }
}
