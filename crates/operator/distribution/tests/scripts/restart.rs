//! Restarts, with a fake `systemctl`.

use std::os::unix::fs::symlink;
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, Command};

use nico_distribution::Distribution::{self, K3s, Kubeadm, Rke2};
use nico_distribution::script::restart_kubernetes;

use crate::cluster::eventually;
use crate::host::Host;

const SYSTEMCTL: &str = r#"case $* in
show*agent.service) echo inactive ;;
show*) echo failed ;;
*) echo "$*" ;;
esac"#;

#[test]
fn the_service_in_use_is_restarted() {
    for distribution in Distribution::ALL {
        let host = Host::with_unit(distribution);
        host.fake("systemctl", SYSTEMCTL);
        if distribution == Rke2 {
            host.unit("rke2-agent", "");
        }
        let expected = format!("restart {}.service\n", distribution.units()[0]);
        assert_eq!(host.succeeds(&restart_kubernetes()), expected);
    }
}

#[test]
fn a_failed_restart_is_explained() {
    Host::empty().fails(&restart_kubernetes(), "the host runs none of");
    let host = Host::with_unit(K3s);
    host.fake("systemctl", "exit 1");
    host.fails(
        &restart_kubernetes(),
        "systemctl restart k3s.service failed",
    );
}

/// A real process that the host shows under this name and network namespace.
struct Process(Child);

impl Process {
    fn start(host: &Host, name: &str, network: &str) -> Self {
        let child = Command::new("sleep").arg("600").spawn().unwrap();
        let directory = format!("/proc/{}", child.id());
        let stat = format!("{directory}/stat");
        host.write(&format!("{directory}/comm"), &format!("{name}\n"));
        symlink(&stat, host.path(&stat)).unwrap();
        symlink(network, host.path(&format!("{directory}/ns/net"))).unwrap();
        Self(child)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn kubeadm_and_rke2_restart_their_static_pods_and_no_other_pods() {
    restarts_static_pods(Kubeadm, "/etc/kubernetes/manifests");
    restarts_static_pods(Rke2, "/var/lib/rancher/rke2/agent/pod-manifests");
}

fn restarts_static_pods(distribution: Distribution, manifests: &str) {
    let host = Host::with_unit(distribution);
    host.fake("systemctl", SYSTEMCTL);
    symlink("host", host.path("/proc/1/ns/net")).unwrap();
    for component in ["etcd", "kube-controller-manager"] {
        host.write(&format!("{manifests}/{component}.yaml"), "");
    }
    let static_pods = ["etcd", "kube-controller"].map(|name| Process::start(&host, name, "host"));
    let mut other = Process::start(&host, "etcd", "pod");

    host.succeeds(&restart_kubernetes());
    for mut process in static_pods {
        let status = eventually("the process ends", || process.0.try_wait().unwrap());
        assert_eq!(status.signal(), Some(15));
    }
    assert_eq!(other.0.try_wait().unwrap(), None);
}
