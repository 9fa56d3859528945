//! A management cluster with one sandbox host.

use std::path::Path;

use nico_sandbox::{Sandbox, tools};

use super::Cluster;

/// The root password that [`give_password`] sets.
pub(crate) const PASSWORD: &str = "correct horse";

/// SHA-512 crypt of [`PASSWORD`].
const HASH: &str = "$6$nicotest$gknt27zUiauSUJeDPV/XnAo2klzObXXKRoQhyqvLmqNxmCB7LRRONB9bu1wWxi5zBcDDmIBxzte7Mb4hEXXBn/";

/// Sets a host's root password to [`PASSWORD`], and adds `options` that override the `sshd`
/// defaults.
pub(crate) fn give_password(disk: &Path, options: &str) {
    let edit = |path: &str, change: &dyn Fn(String) -> String| {
        let path = disk.join(path);
        let text = std::fs::read_to_string(&path).unwrap();
        std::fs::write(&path, change(text)).unwrap();
    };
    edit("etc/ssh/sshd_config", &|usual| {
        format!("{options}\n{usual}")
    });
    edit("etc/shadow", &|users| {
        users.replace("root:*:", &format!("root:{HASH}:"))
    });
}

/// A management cluster with one host, whose Machine is `m`.
pub(crate) struct Lab {
    pub cluster: Cluster,
    pub sandbox: Sandbox,
}

impl Lab {
    /// Returns `None` and reports the test as skipped if sandbox hosts are unavailable.
    pub(crate) async fn start() -> Option<Self> {
        Self::start_with(|_| {}).await
    }

    /// Like [`Self::start`], but applies `change` to the host's disk before powering it on.
    pub(crate) async fn start_with(change: impl FnOnce(&Path)) -> Option<Self> {
        if let Err(missing) = tools::check(&[]) {
            nico_requirements::skip(&missing.to_string());
            return None;
        }
        // The hosts never run the `nico` binary, so any path works.
        let nico = Path::new("/bin/true");
        let sandbox = tokio::task::block_in_place(|| {
            let mut sandbox = Sandbox::create(nico).unwrap();
            sandbox.add_hosts(&[("m", 11)]).unwrap();
            let host = sandbox.host_mut("m").unwrap();
            host.power_off();
            change(&host.disk());
            host.power_on().unwrap();
            sandbox
        });
        let cluster = Cluster::start().await;
        let key = sandbox.private_key().unwrap();
        cluster.secret("machine-key", "ssh-privatekey", &key).await;
        let address = sandbox.network().address(11).to_string();
        cluster.machine("m", &address).await;
        Some(Self { cluster, sandbox })
    }

    /// Runs a command on the host and returns its output.
    pub(crate) fn on_host(&self, command: &str) -> String {
        let output = self.sandbox.hosts()[0].run(command).unwrap();
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }

    /// Waits until a shell condition is true on the host.
    pub(crate) fn until(&self, condition: &str) {
        let script = format!(
            "i=0; until {condition}; do sleep 0.05; i=$((i+1)); [ $i -lt 1200 ] || exit 1; done"
        );
        let output = self.sandbox.hosts()[0].run(&script).unwrap();
        assert!(
            output.status.success(),
            "{condition} never became true on the host"
        );
    }

    /// Returns the `content` file of each system that was activated on the host, in order. Creating
    /// a boot entry does not count as an activation.
    pub(crate) fn activations(&self) -> Vec<String> {
        let script = "while read -r action system; do \
                      [ $action = boot ] || cat $system/content; done </var/log/switches";
        self.on_host(script)
            .lines()
            .map(|line| line.trim().to_owned())
            .collect()
    }
}
