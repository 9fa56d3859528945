//! The member of etcd that is part of a server: Debian's `etcd`, as a child process.
//!
//! Clients and peers need certificates, in the files that k3s or k0s uses. The simulation itself calls etcd's
//! JSON gateway.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::Request;
use kube::{Client, Config};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::certificates::{self, Authority, CertificateError, Kind};
use super::log;
use super::membership::Member;
use crate::state;

pub(crate) const LOCAL_URL: &str = "https://127.0.0.1:2379";

const CLIENT_PORT: u16 = 2379;
const PEER_PORT: u16 = 2380;

/// How long a member may take to answer.
const ANSWER: Duration = Duration::from_secs(2);

/// How long a member may take to end.
const STOP: Duration = Duration::from_secs(10);

/// What etcd says when the others have removed this member.
const REMOVED: &str = "permanently removed from the cluster";

/// The URL by which members reach the one at this address.
pub(crate) fn peer_url(address: IpAddr) -> String {
    url(address, PEER_PORT)
}

fn url(address: IpAddr, port: u16) -> String {
    format!("https://{}", SocketAddr::new(address, port))
}

/// A certificate for etcd: its CA, and the stem of its files in the `tls` directory.
#[derive(Clone, Copy)]
pub(crate) struct Identity(Kind, &'static str);

/// How a distribution sets up its member.
pub(crate) struct Layout {
    pub(crate) client: Identity,
    server: Identity,
    peer: Identity,
    /// Whether clients can connect from other hosts.
    is_exposed: bool,
}

pub(crate) const K3S: Layout = Layout {
    client: Identity(Kind::EtcdServers, "etcd/client"),
    server: Identity(Kind::EtcdServers, "etcd/server-client"),
    peer: Identity(Kind::EtcdPeers, "etcd/peer-server-client"),
    is_exposed: true,
};

pub(crate) const K0S: Layout = Layout {
    client: Identity(Kind::K0sEtcd, "apiserver-etcd-client"),
    server: Identity(Kind::K0sEtcd, "etcd/server"),
    peer: Identity(Kind::K0sEtcd, "etcd/peer"),
    is_exposed: false,
};

/// The files of an [`Identity`].
pub(crate) struct Paths {
    pub(crate) authority: String,
    pub(crate) certificate: String,
    pub(crate) key: String,
}

impl Identity {
    pub(crate) fn paths(self, tls: &Path) -> Paths {
        let (Self(kind, stem), tls) = (self, tls.display());
        Paths {
            authority: format!("{tls}/{}", kind.files()[0]),
            certificate: format!("{tls}/{stem}.crt"),
            key: format!("{tls}/{stem}.key"),
        }
    }
}

/// Issues the certificates of the member at `address` and of its clients.
pub(crate) fn write_certificates(
    tls: &Path,
    layout: &Layout,
    address: IpAddr,
) -> Result<(), CertificateError> {
    for identity in [layout.client, layout.server, layout.peer] {
        let names = vec!["127.0.0.1".to_owned(), address.to_string()];
        let pair = Authority::keep(tls, identity.0)?.peer(names)?;
        let paths = identity.paths(tls);
        certificates::write(Path::new(&paths.certificate), &pair.certificate)?;
        certificates::write(Path::new(&paths.key), &pair.key)?;
    }
    Ok(())
}

/// A member that runs here.
pub(crate) struct Etcd {
    child: Child,
    /// Copies the log of the member, and returns whether that says that it was removed.
    log: Option<JoinHandle<bool>>,
}

/// How a member ended.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// The others have removed it.
    Removed,
    /// Something else.
    Other(ExitStatus),
}

impl Etcd {
    /// Starts the member. `cluster` has all members and `new` or `existing`; none for one that has
    /// data, in which this stands.
    pub(crate) fn start(
        name: &str,
        address: IpAddr,
        data: &Path,
        tls: &Path,
        layout: &Layout,
        cluster: Option<(&str, &str)>,
    ) -> std::io::Result<Self> {
        let mut command = Self::command(name, address, data, tls, layout);
        if let Some((members, state)) = cluster {
            command
                .arg(format!("--initial-cluster={members}"))
                .arg(format!("--initial-cluster-state={state}"));
        }
        Self::spawn(&mut command)
    }

    /// Starts a member of k3s that has data, and removes all other members.
    pub(super) fn start_alone(
        name: &str,
        address: IpAddr,
        data: &Path,
        tls: &Path,
    ) -> std::io::Result<Self> {
        Self::spawn(Self::command(name, address, data, tls, &K3S).arg("--force-new-cluster"))
    }

    fn command(name: &str, address: IpAddr, data: &Path, tls: &Path, layout: &Layout) -> Command {
        let mut client_urls = vec![LOCAL_URL.to_owned()];
        client_urls.extend(layout.is_exposed.then(|| url(address, CLIENT_PORT)));
        let advertised = &client_urls[client_urls.len() - 1];
        let mut command = Command::new("setpriv");
        // In k3s it is a part of the process, and ends with it however that ends.
        command
            .args(["--pdeathsig", "KILL", "etcd"])
            .arg(format!("--name={name}"))
            .arg(format!("--data-dir={}", data.display()))
            .arg(format!("--listen-peer-urls={}", peer_url(address)))
            .arg(format!(
                "--initial-advertise-peer-urls={}",
                peer_url(address)
            ))
            .arg(format!("--listen-client-urls={}", client_urls.join(",")))
            .arg(format!("--advertise-client-urls={advertised}"))
            // Fewer heartbeats than by default. k3s sends one in 500 ms, but then an election takes five seconds.
            .args(["--heartbeat-interval=250", "--election-timeout=1250"])
            .args(["--logger=zap", "--log-level=warn", "--log-outputs=stderr"]);
        for (prefix, identity) in [("", layout.server), ("peer-", layout.peer)] {
            let paths = identity.paths(tls);
            command
                .arg(format!("--{prefix}client-cert-auth"))
                .arg(format!("--{prefix}trusted-ca-file={}", paths.authority))
                .arg(format!("--{prefix}cert-file={}", paths.certificate))
                .arg(format!("--{prefix}key-file={}", paths.key));
        }
        command
    }

    fn spawn(command: &mut Command) -> std::io::Result<Self> {
        let mut child = command
            .stdin(Stdio::null())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        let log = child.stderr.take().map(|output| {
            tokio::spawn(async move {
                let mut was_removed = false;
                let mut lines = BufReader::new(output).lines();
                while let Ok(Some(line)) = lines.next_line().await {
                    was_removed |= line.contains(REMOVED);
                    log::line(&line);
                }
                was_removed
            })
        });
        Ok(Self { child, log })
    }

    /// Ends the member, which hands over to another one if it leads.
    pub(crate) async fn stop(mut self) {
        if let Some(pid) = self.child.id() {
            state::kill("TERM", &[pid]);
        }
        // Whatever is left is killed when this is dropped.
        let _ = timeout(STOP, self.child.wait()).await;
    }

    /// Waits until the member ends by itself.
    pub(crate) async fn ended(&mut self) -> std::io::Result<End> {
        let status = self.child.wait().await?;
        if let Some(log) = self.log.take()
            && log.await?
        {
            return Ok(End::Removed);
        }
        Ok(End::Other(status))
    }
}

/// Why a member does not do something, in its own words.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Refused(String);

impl Refused {
    /// Whether the member is shutting down. It still reports its status for a moment.
    pub(crate) fn is_stopping(&self) -> bool {
        self.0.contains("etcdserver: server stopped")
    }
}

/// A member that is asked.
#[derive(Clone)]
pub(crate) struct Gateway {
    client: Client,
    config: Config,
    /// The clients of other members by URL, which saves a TLS handshake for each request.
    others: Arc<Mutex<HashMap<String, Client>>>,
}

/// How a member sees itself.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Status {
    header: Header,
    leader: String,
    pub(crate) is_learner: bool,
}

#[derive(Debug, Default, Deserialize)]
struct Header {
    #[serde(default)]
    member_id: String,
}

impl Status {
    pub(crate) fn has_leader(&self) -> bool {
        !self.leader.is_empty() && self.leader != "0"
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.has_leader() && self.leader == self.header.member_id
    }
}

impl Gateway {
    /// The member on this host.
    pub(crate) fn local(tls: &Path, layout: &Layout) -> Result<Self, Refused> {
        let paths = layout.client.paths(tls);
        let authority = CertificateDer::from_pem_file(&paths.authority).map_err(refused)?;
        let mut config = Config::new(http::Uri::from_static(LOCAL_URL));
        config.root_cert = Some(vec![authority.to_vec()]);
        config.auth_info.client_certificate = Some(paths.certificate);
        config.auth_info.client_key = Some(paths.key);
        config.default_retry = false;
        Ok(Self {
            client: Client::try_from(config.clone()).map_err(refused)?,
            config,
            others: Arc::default(),
        })
    }

    /// The member with this URL for clients.
    pub(crate) fn at(&self, url: &str) -> Result<Self, Refused> {
        let mut other = self.clone();
        other.config.cluster_url = url.parse().map_err(refused)?;
        let mut clients = self.others.lock().unwrap_or_else(PoisonError::into_inner);
        other.client = match clients.get(url) {
            Some(client) => client.clone(),
            None => Client::try_from(other.config.clone()).map_err(refused)?,
        };
        clients.insert(url.to_owned(), other.client.clone());
        Ok(other)
    }

    pub(crate) async fn status(&self) -> Result<Status, Refused> {
        self.ask("maintenance/status", json!({})).await
    }

    pub(crate) async fn members(&self) -> Result<Vec<Member>, Refused> {
        #[derive(Deserialize)]
        struct List {
            members: Vec<Member>,
        }
        let list: List = self.ask("cluster/member/list", json!({})).await?;
        Ok(list.members)
    }

    /// Adds a member without a vote. There may be one such at a time.
    pub(crate) async fn add_learner(&self, peer_url: &str) -> Result<(), Refused> {
        self.add_member(peer_url, true).await
    }

    pub(crate) async fn add_member(&self, peer_url: &str, is_learner: bool) -> Result<(), Refused> {
        let request = json!({"peerURLs": [peer_url], "isLearner": is_learner});
        self.ask::<Value>("cluster/member/add", request).await?;
        Ok(())
    }

    /// Gives a member a vote, which etcd does once it knows what the others know.
    pub(crate) async fn promote(&self, member: &Member) -> Result<(), Refused> {
        let request = json!({"ID": member.id.to_string()});
        self.ask::<Value>("cluster/member/promote", request).await?;
        Ok(())
    }

    /// Changes the URL at which the others reach a member.
    pub(super) async fn move_to(&self, member: &Member, peer_url: &str) -> Result<(), Refused> {
        let request = json!({"ID": member.id.to_string(), "peerURLs": [peer_url]});
        self.ask::<Value>("cluster/member/update", request).await?;
        Ok(())
    }

    pub(crate) async fn remove(&self, member: &Member) -> Result<(), Refused> {
        let request = json!({"ID": member.id.to_string()});
        self.ask::<Value>("cluster/member/remove", request).await?;
        Ok(())
    }

    /// The keys that begin so.
    pub(crate) async fn keys(&self, prefix: &str) -> Result<Vec<String>, Refused> {
        #[derive(Deserialize)]
        struct Range {
            #[serde(default)]
            kvs: Vec<Pair>,
        }
        #[derive(Deserialize)]
        struct Pair {
            key: String,
        }
        // All keys below a folder: `0` comes after `/`.
        let end = format!("{}0", prefix.trim_end_matches('/'));
        let request = json!({"key": encode(prefix), "range_end": encode(&end), "keys_only": true});
        let range: Range = self.ask("kv/range", request).await?;
        let keys = range
            .kvs
            .iter()
            .filter_map(|pair| BASE64_STANDARD.decode(&pair.key).ok());
        Ok(keys.filter_map(|key| String::from_utf8(key).ok()).collect())
    }

    /// Writes a key, which says all.
    pub(crate) async fn put(&self, key: &str) -> Result<(), Refused> {
        let request = json!({"key": encode(key), "value": encode("")});
        self.ask::<Value>("kv/put", request).await?;
        Ok(())
    }

    pub(crate) async fn delete(&self, key: &str) -> Result<(), Refused> {
        let request = json!({"key": encode(key)});
        self.ask::<Value>("kv/deleterange", request).await?;
        Ok(())
    }

    async fn ask<T: serde::de::DeserializeOwned>(
        &self,
        what: &str,
        request: Value,
    ) -> Result<T, Refused> {
        let request = Request::post(format!("/v3/{what}")).body(request.to_string().into_bytes());
        let request = request.map_err(|error| Refused(error.to_string()))?;
        match timeout(ANSWER, self.client.request(request)).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(kube::Error::Api(answer))) => Err(Refused(answer.message.clone())),
            Ok(Err(error)) => Err(Refused(nico_runtime::causes::chain(&error))),
            Err(_) => Err(Refused("context deadline exceeded".to_owned())),
        }
    }
}

fn refused(error: impl std::fmt::Display) -> Refused {
    Refused(error.to_string())
}

fn encode(text: &str) -> String {
    BASE64_STANDARD.encode(text)
}
