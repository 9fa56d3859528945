//! Looking for what must not be found: in files, and in what processes show to others.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client};
use nico_sandbox::Sandbox;

/// The name of the needle for NICO's private SSH key.
pub const SSH_KEY: &str = "SSH key";

/// The name of the needle for a cluster's join token.
pub const JOIN_TOKEN: &str = "join token";

/// The files in which a k3s server itself stores the join token.
const K3S_TOKEN_FILES: [&str; 4] = ["token", "node-token", "agent-token", "cred/passwd"];

/// Something that must not be found, and how it is called in a failure.
#[derive(Clone, Debug)]
pub struct Needle {
    /// What it is.
    pub name: &'static str,
    /// What is looked for.
    pub bytes: Vec<u8>,
}

/// Where which needle was found.
pub type Finding = (&'static str, PathBuf);

impl Needle {
    /// A needle by its name.
    pub fn new(name: &'static str, bytes: impl Into<Vec<u8>>) -> Self {
        let bytes = bytes.into();
        Self { name, bytes }
    }

    /// The line of a private key, in OpenSSH form, that is the secret half of it. The first
    /// lines are the same for all keys.
    ///
    /// # Errors
    /// When it has no such line.
    pub fn of_private_key(name: &'static str, pem: &str) -> Result<Self> {
        let lines = pem.lines().filter(|line| !line.starts_with("---"));
        let line = lines.rev().nth(1);
        let line = line.ok_or_else(|| anyhow!("the key has no second last line"))?;
        Ok(Self::new(name, line))
    }

    /// Whether it is in there.
    pub fn is_in(&self, content: &[u8]) -> bool {
        memchr::memmem::find(content, &self.bytes).is_some()
    }
}

/// Looks into every file below a directory. Symbolic links are not followed; what goes away
/// meanwhile is not there.
pub fn search_directory(directory: &Path, needles: &[Needle]) -> Vec<Finding> {
    let mut found = Vec::new();
    let Ok(entries) = fs::read_dir(directory) else {
        return found;
    };
    for entry in entries.flatten() {
        match entry.file_type() {
            Ok(kind) if kind.is_dir() => found.extend(search_directory(&entry.path(), needles)),
            Ok(kind) if kind.is_file() => found.extend(search_file(&entry.path(), needles)),
            _ => {}
        }
    }
    found
}

fn search_file(path: &Path, needles: &[Needle]) -> Vec<Finding> {
    let content = fs::read(path).unwrap_or_default();
    let found = needles.iter().filter(|needle| needle.is_in(&content));
    found.map(|needle| (needle.name, path.to_owned())).collect()
}

/// Looks into arguments and environment of every process of this machine, and of the hosts that
/// are made on it.
pub fn search_processes(needles: &[Needle]) -> Vec<Finding> {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    processes
        .filter(|entry| {
            let name = entry.file_name();
            name.as_encoded_bytes().iter().all(u8::is_ascii_digit)
        })
        .flat_map(|entry| ["environ", "cmdline"].map(|file| entry.path().join(file)))
        .flat_map(|path| search_file(&path, needles))
        .collect()
}

/// Reads NICO's SSH key from the Secret `key_secret`, and the join token of `cluster`.
///
/// # Errors
/// If a Secret or its entry is missing.
pub async fn of_cluster(client: &Client, cluster: &str, key_secret: &str) -> Result<Vec<Needle>> {
    let secrets = Api::<Secret>::default_namespaced(client.clone());
    let read = async |name: &str, entry: &str| {
        let value = secrets
            .get(name)
            .await?
            .data
            .unwrap_or_default()
            .remove(entry);
        anyhow::Ok(String::from_utf8(
            value.with_context(|| format!("{name} has no {entry}"))?.0,
        )?)
    };
    Ok(vec![
        Needle::of_private_key(SSH_KEY, &read(key_secret, "ssh-privatekey").await?)?,
        Needle::new(
            JOIN_TOKEN,
            read(&format!("{cluster}-join-token"), "token").await?,
        ),
    ])
}

/// Searches the operator's Nix store and logs, the disk of every host with its Nix store and journal, the `/run` of
/// every running host, and the arguments and environment of every process.
pub fn search_sandbox(sandbox: &Sandbox, needles: &[Needle]) -> Vec<Finding> {
    let mut found = search_directory(sandbox.directory(), needles);
    for init in sandbox.hosts().iter().filter_map(|host| host.init().ok()) {
        found.extend(search_directory(
            Path::new(&format!("/proc/{init}/root/run")),
            needles,
        ));
    }
    found.extend(search_processes(needles));
    found
}

/// Returns whether a finding is the join token in NICO's file on a node, readable only by root.
fn is_delivered_token((needle, path): &Finding) -> bool {
    let is_in_set = path
        .ancestors()
        .nth(2)
        .is_some_and(|it| it.ends_with("var/lib/nio/sets"));
    let is_private = path
        .metadata()
        .is_ok_and(|it| it.uid() == 0 && it.mode() & 0o777 == 0o400);
    *needle == JOIN_TOKEN && path.ends_with("join-token") && is_in_set && is_private
}

/// Returns the findings that are leaks: all but the join token in its file on a node and in k3s' own files, and
/// the Secrets in the database and the backups of a NICO server.
pub fn leaks(found: &[Finding]) -> Vec<Finding> {
    let server = Path::new("var/lib/rancher/k3s/server");
    let is_kept_by_k3s = |(needle, path): &Finding| {
        *needle == JOIN_TOKEN
            && K3S_TOKEN_FILES
                .iter()
                .any(|file| path.ends_with(server.join(file)))
    };
    let is_in_management_cluster = |(_, path): &Finding| {
        path.ancestors()
            .any(|it| it.ends_with("nico/server/objects") || it.ends_with("nico/server/backups"))
    };
    let leaks = found.iter().filter(|it| {
        !is_delivered_token(it) && !is_kept_by_k3s(it) && !is_in_management_cluster(it)
    });
    leaks.cloned().collect()
}

/// Checks that NICO's SSH key is nowhere in the sandbox, and that the join token is only in one file on each of the
/// cluster's `nodes` and where k3s stores it. `key_secret` names the Secret with the key.
///
/// # Errors
/// Lists the leaks. Also fails if there is no Nix store to search, or the token is not found on every node.
pub async fn assert_secrets_are_confined(
    sandbox: &Sandbox,
    client: &Client,
    cluster: &str,
    key_secret: &str,
    nodes: usize,
) -> Result<()> {
    let store = sandbox.directory().join("operator/nix/store");
    let mut paths = fs::read_dir(&store)?.flatten();
    ensure!(
        paths.any(|path| path.path().join("cluster.nix").exists()
            || path.path().join("activate").exists()),
        "{} is not the operator's Nix store",
        store.display()
    );
    let found = search_sandbox(sandbox, &of_cluster(client, cluster, key_secret).await?);
    let leaks = leaks(&found);
    ensure!(leaks.is_empty(), "secrets have leaked: {leaks:#?}");
    let delivered = found.iter().filter(|it| is_delivered_token(it)).count();
    ensure!(
        delivered == nodes,
        "expected the token on {nodes} nodes: {found:#?}"
    );
    Ok(())
}

/// Looks at processes all the time, in a thread, until it is asked what it found: some live for
/// a moment only.
#[derive(Debug)]
pub struct Watch {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<(Vec<Finding>, usize)>,
}

impl Watch {
    /// Begins to look.
    pub fn start(needles: &[Needle]) -> Self {
        let (stop, needles) = (Arc::new(AtomicBool::new(false)), needles.to_owned());
        let asked = Arc::clone(&stop);
        let thread = std::thread::spawn(move || {
            let (mut found, mut rounds) = (Vec::new(), 0);
            while !asked.load(Ordering::Relaxed) {
                found.extend(search_processes(&needles));
                rounds += 1;
                // The machine is for what is tested, too.
                std::thread::sleep(Duration::from_millis(5));
            }
            (found, rounds)
        });
        Self { stop, thread }
    }

    /// Ends, and gives what was found, and how often it looked.
    ///
    /// # Errors
    /// When the thread panicked.
    pub fn stop(self) -> Result<(Vec<Finding>, usize)> {
        self.stop.store(true, Ordering::Relaxed);
        let joined = self.thread.join();
        joined.map_err(|_| anyhow!("the search of processes panicked"))
    }
}
