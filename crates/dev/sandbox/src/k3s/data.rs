//! The data directory of a server, which decides whether it resumes, initializes or joins a cluster.
//!
//! After `pkg/cluster/bootstrap.go`, `pkg/cluster/storage.go` and `pkg/etcd/etcd.go` of k3s-io/k3s.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use super::certificates;
use super::etcd::{self, Etcd, Gateway, peer_url};
use super::membership::{self, Info};
use super::options::Options;
use super::remote::Remote;
use super::token::{Token, bootstrap_key};
use super::{K3sError, Node, io, log, program};
use crate::state::StateError;

/// How a server starts.
pub(super) enum Start {
    /// With its data; `--cluster-init` and `--server` are ignored.
    Resume,
    /// With a new cluster.
    Initialize,
    /// With the cluster of another server.
    Join(Remote),
}

/// The files of a server.
#[derive(Clone)]
pub(super) struct Data {
    pub(super) root: PathBuf,
    pub(super) tls: PathBuf,
    pub(super) etcd: PathBuf,
    /// Identifies the token that encrypts the bootstrap data. k3s reads that from a copy of the database.
    pub(super) key: PathBuf,
    passwd: PathBuf,
}

impl Data {
    pub(super) fn new() -> Self {
        let root = program().data("server");
        Self {
            tls: root.join("tls"),
            etcd: root.join("db/etcd"),
            key: root.join("db/bootstrap-key"),
            passwd: root.join("cred/passwd"),
            root,
        }
    }

    /// Decides how to start, and gets the certificates of the cluster from the server that is joined.
    pub(super) async fn prepare(
        &self,
        options: &Options,
        token: &Token,
        password: &str,
    ) -> Result<Start, K3sError> {
        self.move_removed_member_aside(options)?;
        let _ = fs::remove_file(self.reset_flag());
        if self.etcd.join("member/wal").is_dir() {
            log::info("Managed etcd cluster bootstrap already complete and initialized");
            self.reconcile_password(password)?;
            return Ok(Start::Resume);
        }
        let start = match &options.server {
            Some(url) => {
                let remote = Remote::known_as(url, "server", password);
                self.bootstrap(url, &remote, token).await?;
                Start::Join(remote)
            }
            None if options.cluster_init => {
                log::info("Managed etcd cluster initializing");
                Start::Initialize
            }
            None => return Err(K3sError::NoDatastore),
        };
        self.store_password(password)?;
        Ok(start)
    }

    /// Records that the other members have removed this one.
    pub(super) fn write_tombstone(&self) -> Result<(), StateError> {
        certificates::write(&self.etcd.join("tombstone"), "")
    }

    /// A removed server joins again as a new member at its next start.
    fn move_removed_member_aside(&self, options: &Options) -> Result<(), K3sError> {
        if !self.etcd.join("tombstone").exists() {
            return Ok(());
        }
        if options.server.is_none() {
            return Err(K3sError::Tombstone);
        }
        log::info(
            "tombstone file has been detected, removing ${datadir}/server/db to rejoin the cluster",
        );
        self.move_etcd_aside()
    }

    /// The file that records a reset, until the next ordinary start.
    pub(super) fn reset_flag(&self) -> PathBuf {
        self.root.join("db/reset-flag")
    }

    pub(super) fn move_etcd_aside(&self) -> Result<(), K3sError> {
        let backup = format!("etcd-old-{}", jiff::Timestamp::now().as_second());
        fs::rename(&self.etcd, self.etcd.with_file_name(backup)).map_err(io("move etcd's data"))
    }

    /// Makes `password` that of both the bootstrap data and `cred/passwd`.
    pub(super) fn store_password(&self, password: &str) -> Result<(), StateError> {
        certificates::write(&self.key, &bootstrap_key(password))?;
        self.write_passwd(password)
    }

    fn write_passwd(&self, password: &str) -> Result<(), StateError> {
        let name = program();
        let text =
            format!("{password},node,node,{name}:agent\n{password},server,server,{name}:server\n");
        certificates::write(&self.passwd, &text)
    }

    /// The password in `cred/passwd`.
    pub(super) fn password(&self) -> Option<String> {
        let text = fs::read_to_string(&self.passwd).ok()?;
        let mut lines = text.lines();
        let suffix = format!(",server,server,{}:server", program());
        let password = lines.find_map(|line| line.strip_suffix(suffix.as_str()));
        password.map(str::to_owned)
    }

    /// Compares the token and `cred/passwd` with the datastore (`ReconcileBootstrapData`, `genUsers`).
    ///
    /// A server that restarts with its old token after a rotation rewrites `cred/passwd` before it
    /// fails. From then on it refuses to start with either token until that file is deleted.
    fn reconcile_password(&self, password: &str) -> Result<(), K3sError> {
        let Ok(stored) = fs::read_to_string(&self.key) else {
            return Ok(self.store_password(password)?);
        };
        let on_disk = self.password();
        let modified = |path| fs::metadata(path).and_then(|it| it.modified()).ok();
        let differs = on_disk.as_deref().map(bootstrap_key).as_ref() != Some(&stored);
        if differs && modified(&self.passwd) > modified(&self.key) {
            return Err(K3sError::NewerThanDatastore(self.passwd.clone()));
        }
        let is_current = bootstrap_key(password) == stored;
        let was_current = !is_current && on_disk.as_deref() == Some(password);
        if was_current || (is_current && differs) {
            self.write_passwd(password)?;
        }
        is_current.then_some(()).ok_or(K3sError::OtherCluster)
    }

    async fn bootstrap(&self, url: &str, remote: &Remote, token: &Token) -> Result<(), K3sError> {
        let authority = Remote::new(url).get("/cacerts", &[]).await;
        let authority = authority
            .map_err(|error| K3sError::Preparing(format!("failed to get CA certs: {error}")))?;
        token
            .check_authority(&authority)
            .map_err(K3sError::Preparing)?;
        log::info("Managed etcd cluster not yet initialized");
        let answer = remote
            .get(&program().endpoint("server-bootstrap"), &[])
            .await;
        let answer = answer.map_err(|error| K3sError::Preparing(error.to_string()))?;
        let files: BTreeMap<String, String> = serde_json::from_str(&answer)
            .map_err(|error| K3sError::Preparing(error.to_string()))?;
        for (name, text) in files {
            certificates::write(&self.tls.join(name), &text)?;
        }
        Ok(())
    }

    /// The name of the etcd member on this host, generated at its first start.
    pub(super) fn member_name(&self, node: &str) -> Result<String, K3sError> {
        let file = self.etcd.join("name");
        if let Ok(name) = fs::read_to_string(&file) {
            return Ok(name);
        }
        let name = format!("{node}-{:08x}", rand::random::<u32>());
        certificates::write(&file, &name)?;
        Ok(name)
    }

    pub(super) async fn start_etcd(
        &self,
        start: &Start,
        local: &Gateway,
        member: &str,
        node: &Node,
    ) -> Result<Etcd, K3sError> {
        let cluster = match start {
            Start::Resume => None,
            Start::Initialize => {
                let own = format!("{member}={}", peer_url(node.address));
                Some((own, "new"))
            }
            Start::Join(remote) => {
                let joined = self.join(remote, local, member, node).await;
                Some((joined.map_err(K3sError::Join)?, "existing"))
            }
        };
        let cluster = cluster
            .as_ref()
            .map(|(members, state)| (&**members, *state));
        Etcd::start(
            member,
            node.address,
            &self.etcd,
            &self.tls,
            &etcd::K3S,
            cluster,
        )
        .map_err(io("start etcd, which is in Debian's package etcd-server"))
    }

    /// Adds this server to the etcd of another one as a learner, and returns all members.
    ///
    /// While another server is joining, old versions of k3s exit and newer ones wait. This one exits.
    async fn join(
        &self,
        remote: &Remote,
        local: &Gateway,
        member: &str,
        node: &Node,
    ) -> Result<String, String> {
        let info = remote.get("/db/info", &[]).await;
        let info =
            info.map_err(|error| format!("failed to get MemberList from server: {error}"))?;
        let info: Info = serde_json::from_str(&info).map_err(|error| error.to_string())?;
        let url = peer_url(node.address);
        let joining =
            membership::join(&info.members, &node.name, member, &url).map_err(|error| {
                // The next start generates a new name, in case the node has been renamed.
                let _ = fs::remove_file(self.etcd.join("name"));
                error.to_string()
            })?;
        if joining.add {
            log::info(format!("Adding member {member}={url} to etcd cluster"));
            let voters = info.members.iter().filter(|member| !member.is_learner);
            let voter = voters.flat_map(|member| &member.client_urls).next();
            let voter = voter.ok_or("no member of etcd votes")?;
            let gateway = local.at(voter).map_err(|error| error.to_string())?;
            let added = gateway.add_learner(&url).await;
            added.map_err(|error| error.to_string())?;
        }
        Ok(joining.cluster)
    }
}
