//! A host's file system in a temporary directory, with the files of a distribution.

use std::io::Write;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::{env, fs};

use nico_distribution::{Distribution, Inspection, script};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use tempfile::TempDir;

/// The commands that the scripts may use, besides `curl` and `systemctl`.
const COMMANDS: [&str; 21] = [
    "base64",
    "cat",
    "cut",
    "date",
    "dd",
    "df",
    "du",
    "grep",
    "head",
    "mktemp",
    "od",
    "paste",
    "readlink",
    "rm",
    "sed",
    "sh",
    "sha256sum",
    "sleep",
    "sort",
    "timeout",
    "tr",
];

/// The directory of a host's hooks.
pub(crate) const HOOKS: &str = "/etc/nico/kubernetes";

fn write_script(path: &Path, script: &str) {
    fs::write(path, format!("#!/bin/sh\n{script}\n")).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

pub(crate) fn find(command: &str) -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let mut candidates = env::split_paths(&path).map(|directory| directory.join(command));
    candidates.find(|candidate| candidate.is_file())
}

/// Whether the commands are installed; reports the test as skipped otherwise.
pub(crate) fn has(commands: &[&str]) -> bool {
    let missing = commands.iter().find(|command| find(command).is_none());
    if let Some(command) = missing {
        nico_requirements::skip(&format!("{command} is not installed"));
    }
    missing.is_none()
}

/// A CA, and one certificate for servers and clients, in PEM.
pub(crate) struct Certificates {
    pub ca: String,
    pub certificate: String,
    pub key: String,
}

impl Certificates {
    pub(crate) fn new(address: &str) -> Self {
        let mut ca = CertificateParams::default();
        ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        ca.distinguished_name.push(DnType::CommonName, "ca");
        let (ca_key, key) = (KeyPair::generate().unwrap(), KeyPair::generate().unwrap());
        let leaf = CertificateParams::new([address.to_owned(), "127.0.0.1".to_owned()]).unwrap();
        let issuer = Issuer::from_params(&ca, &ca_key);
        Self {
            ca: ca.self_signed(&ca_key).unwrap().pem(),
            certificate: leaf.signed_by(&key, &issuer).unwrap().pem(),
            key: key.serialize_pem(),
        }
    }
}

pub(crate) struct Host(TempDir);

impl Host {
    /// A host without Kubernetes. Its commands are where NixOS has them.
    pub(crate) fn empty() -> Self {
        let host = Self(TempDir::new().unwrap());
        for command in COMMANDS.into_iter().chain(["curl"]) {
            if let Some(target) = find(command) {
                symlink(target, host.command(command)).unwrap();
            }
        }
        host
    }

    /// A host with the unit of a control plane that has never started.
    pub(crate) fn with_unit(distribution: Distribution) -> Self {
        let host = Self::empty();
        let text = match distribution {
            Distribution::Kubeadm => "EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env",
            _ => "ExecStart=/bin/true server",
        };
        host.unit(distribution.units()[0], text);
        host
    }

    /// The real path of a file of the host. Its directory is created.
    pub(crate) fn path(&self, path: &str) -> PathBuf {
        let path = self.0.path().join(path.trim_start_matches('/'));
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        path
    }

    pub(crate) fn command(&self, name: &str) -> PathBuf {
        self.path(&format!("/run/current-system/sw/bin/{name}"))
    }

    pub(crate) fn write(&self, path: &str, text: &str) {
        fs::write(self.path(path), text).unwrap();
    }

    pub(crate) fn unit(&self, name: &str, service: &str) {
        let path = format!("/etc/systemd/system/{name}.service");
        self.write(&path, &format!("[Service]\n{service}\n"));
    }

    /// Installs a command that is a shell script.
    pub(crate) fn fake(&self, name: &str, script: &str) {
        write_script(&self.command(name), script);
    }

    /// Installs a hook that is a shell script.
    pub(crate) fn hook(&self, name: &str, script: &str) {
        write_script(&self.path(&format!("{HOOKS}/{name}")), script);
    }

    /// Runs a script; removals are retried for `seconds`.
    pub(crate) fn run_for(&self, seconds: u32, script: &str) -> Output {
        let mut shell = Command::new(self.command("sh"))
            .arg("-s")
            .env_clear()
            .env("PATH", self.path("/no-commands"))
            .env("NICO_ROOT", self.0.path())
            .env("NICO_ETCD_TIMEOUT", seconds.to_string())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut stdin = shell.stdin.take().unwrap();
        stdin.write_all(script.as_bytes()).unwrap();
        drop(stdin);
        let output = shell.wait_with_output().unwrap();
        let in_run = fs::read_dir(self.path("/run")).unwrap().flatten();
        let lasting = ["virtual-ip", "nico-shutdown"];
        let in_run = in_run.filter(|it| !lasting.iter().any(|name| it.file_name() == *name));
        let in_run = in_run.count();
        assert_eq!(in_run, 1, "the script left its work directory behind");
        output
    }

    /// Runs a script that must succeed, and returns its output.
    #[track_caller]
    pub(crate) fn succeeds(&self, script: &str) -> String {
        let output = self.run_for(60, script);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && stderr.is_empty(), "{stderr}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Runs a script that must fail with this text in its explanation.
    #[track_caller]
    pub(crate) fn fails(&self, script: &str, explanation: &str) {
        let output = self.run_for(1, script);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success(), "no failure: {stderr}");
        assert!(stderr.contains(explanation), "{stderr}");
    }

    #[track_caller]
    pub(crate) fn inspect(&self) -> Inspection {
        Inspection::parse(&self.succeeds(&script::inspect())).unwrap()
    }

    /// Writes the certificates and the configuration of an etcd member, as the distribution does.
    pub(crate) fn configure_etcd(&self, distribution: Distribution, tls: &Certificates, url: &str) {
        let data = distribution.etcd_data_directory();
        let (directory, cas, pairs) = match distribution {
            Distribution::K3s | Distribution::Rke2 => {
                let config = format!("data-dir: {data}\nlisten-client-urls: {url},{url}\n");
                self.write(&format!("{data}/config"), &config);
                (
                    format!("/var/lib/rancher/{distribution}/server/tls/etcd"),
                    &["server-ca", "peer-ca"][..],
                    ["client", "peer-server-client"],
                )
            }
            Distribution::K0s => {
                let config = format!("      extraArgs:\n        listen-client-urls: \"{url}\"\n");
                self.write("/etc/k0s/k0s.yaml", &config);
                (
                    "/var/lib/k0s/pki".to_owned(),
                    &["etcd/ca"][..],
                    ["apiserver-etcd-client", "etcd/peer"],
                )
            }
            Distribution::Kubeadm => {
                let manifest = format!(
                    "    - --data-dir={data}\n    - --listen-client-urls={url}\n    \
                     - --trusted-ca-file=/etc/kubernetes/pki/etcd/ca.crt\n  \
                     - hostPath:\n      path: {data}\n"
                );
                self.write("/etc/kubernetes/manifests/etcd.yaml", &manifest);
                (
                    "/etc/kubernetes/pki/etcd".to_owned(),
                    &["ca"][..],
                    ["healthcheck-client", "peer"],
                )
            }
        };
        for ca in cas {
            self.write(&format!("{directory}/{ca}.crt"), &tls.ca);
        }
        for pair in pairs {
            self.write(&format!("{directory}/{pair}.crt"), &tls.certificate);
            self.write(&format!("{directory}/{pair}.key"), &tls.key);
        }
    }
}
