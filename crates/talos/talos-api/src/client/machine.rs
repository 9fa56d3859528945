//! Calls about the machine: version, configuration, reboot, reset, services, files.

use std::fmt;
use std::io::{self, Read};
use std::time::Duration;

use flate2::read::GzDecoder;
use jiff::Timestamp;
use prost::Message;
use zeroize::Zeroizing;

use super::Client;
use crate::error::{Error, ErrorKind, Failure};
use crate::messages::{
    self, Accepted, Acknowledgement, ApplyConfiguration, ApplyConfigurationRequest, ApplyMode,
    BootstrapRequest, DmesgRequest, ReadRequest, RebootMode, RebootRequest, ResetPartitionSpec,
    ResetRequest, paths,
};

/// More than any kubeconfig has, in bytes.
const KUBECONFIG_LIMIT: u64 = 1 << 20;

/// The Talos that runs on a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Version {
    /// Such as `v1.13.9`.
    pub tag: String,
    /// `amd64` or `arm64`; empty in maintenance mode up to Talos 1.12.
    pub arch: String,
    /// Such as `metal`; empty in maintenance mode up to Talos 1.12.
    pub platform: String,
}

/// The answer to a configuration. `Debug` leaves the details out.
#[derive(Clone, PartialEq, Eq)]
pub struct Applied {
    /// The mode that was used, or would be.
    pub mode: ApplyMode,
    /// The same in words. After a dry run it has the difference, **with any secrets in it**.
    pub details: String,
    /// What validation did not like.
    pub warnings: Vec<String>,
}

impl fmt::Debug for Applied {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = formatter.debug_struct("Applied");
        fields.field("mode", &self.mode);
        fields.field("warnings", &self.warnings);
        fields.finish_non_exhaustive()
    }
}

/// A service of Talos.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Service {
    /// Such as `etcd`.
    pub id: String,
    /// Such as `Preparing` or `Running`.
    pub state: String,
    /// Whether its last check passed; none before the first.
    pub healthy: Option<bool>,
    /// Why its check fails, or else the last thing that happened to it.
    pub message: String,
    /// When that last thing happened, by the node's clock.
    pub since: Option<Timestamp>,
}

impl Client {
    /// The version. Where maintenance mode lacks the call, it is read from its resource.
    pub async fn version(&self) -> Result<Version, Error> {
        let answer = self.ask("read the version", paths::VERSION, Vec::new());
        let answer: messages::Version = match answer.await {
            Err(error) if error.kind == ErrorKind::Unimplemented => {
                return Ok(Version {
                    tag: self.version_resource().await?,
                    ..Version::default()
                });
            }
            answer => answer?,
        };
        let missing =
            || self.failed("read the version")(Failure::malformed("it contains no version"));
        let build = answer.version.ok_or_else(missing)?;
        Ok(Version {
            tag: build.tag,
            arch: build.arch,
            platform: answer.platform.unwrap_or_default().name,
        })
    }

    /// Gives the node a whole configuration. `try_timeout` is for [`ApplyMode::Try`], a minute if none.
    pub async fn apply_configuration(
        &self,
        data: &[u8],
        mode: ApplyMode,
        dry_run: bool,
        try_timeout: Option<Duration>,
    ) -> Result<Applied, Error> {
        let request = ApplyConfigurationRequest {
            data: data.to_vec(),
            mode: mode.into(),
            dry_run,
            try_mode_timeout: try_timeout.map(|timeout| messages::Duration {
                seconds: timeout.as_secs().try_into().unwrap_or(i64::MAX),
                nanos: timeout.subsec_nanos().cast_signed(),
            }),
        };
        let action = match dry_run {
            true => "validate the configuration",
            false => "apply the configuration",
        };
        let answer = self.ask(action, paths::APPLY_CONFIGURATION, request.encode_to_vec());
        let answer: ApplyConfiguration = answer.await?;
        Ok(Applied {
            mode: answer.mode(),
            details: answer.mode_details,
            warnings: answer.warnings,
        })
    }

    /// Makes a new etcd cluster on this node, which does not ask whether others have one. With
    /// `recover`, it begins with the snapshot that [`Client::etcd_recover`] has uploaded.
    pub async fn bootstrap(&self, recover: bool) -> Result<(), Error> {
        let request = BootstrapRequest {
            recover_etcd: recover,
            recover_skip_hash_check: false,
        };
        let answer = self.ask("bootstrap etcd", paths::BOOTSTRAP, request.encode_to_vec());
        answer.await.map(|_: Acknowledgement| ())
    }

    /// Asks for a reboot, without drain. Gives the actor id for [`Client::sequence_failure`]: the
    /// answer comes before anything begins.
    pub async fn reboot(&self, mode: RebootMode) -> Result<String, Error> {
        let request = RebootRequest { mode: mode.into() }.encode_to_vec();
        let answer: Accepted = self.ask("reboot", paths::REBOOT, request).await?;
        Ok(answer.actor_id)
    }

    /// Switches to the other boot slot and reboots, whatever else is under way.
    pub async fn rollback(&self) -> Result<(), Error> {
        let answer = self.ask("roll back", paths::ROLLBACK, Vec::new());
        answer.await.map(|_: Acknowledgement| ())
    }

    /// Asks to wipe the partitions with these labels, such as `STATE` and `EPHEMERAL`. **Without
    /// labels, the whole system disk is wiped.** `graceful` drains and leaves etcd first; without
    /// `reboot` the machine powers off. Gives the actor id.
    pub async fn reset(
        &self,
        graceful: bool,
        reboot: bool,
        partitions: &[&str],
    ) -> Result<String, Error> {
        let wiped = |label: &&str| ResetPartitionSpec {
            label: (*label).to_owned(),
            wipe: true,
        };
        let request = ResetRequest {
            graceful,
            reboot,
            system_partitions_to_wipe: partitions.iter().map(wiped).collect(),
            ..ResetRequest::default()
        };
        let answer = self.ask("reset", paths::RESET, request.encode_to_vec());
        answer.await.map(|answer: Accepted| answer.actor_id)
    }

    /// The services of Talos.
    pub async fn services(&self) -> Result<Vec<Service>, Error> {
        let list = self.ask("list the services", paths::SERVICE_LIST, Vec::new());
        let list: messages::ServiceList = list.await?;
        Ok(list.services.into_iter().map(service).collect())
    }

    /// A new kubeconfig of an administrator, from a control plane. Needs `os:admin`.
    pub async fn kubeconfig(&self) -> Result<Zeroizing<String>, Error> {
        let action = "get a kubeconfig";
        let archive = self.bytes(action, paths::KUBECONFIG, Vec::new()).await?;
        let unpacked = only_file(&Zeroizing::new(archive));
        unpacked.map_err(|error| self.failed(action)(Failure::malformed(error)))
    }

    /// The content of a file. Needs `os:admin`.
    pub(crate) async fn read_file(&self, path: &str) -> Result<Vec<u8>, Error> {
        let path = path.to_owned();
        let request = ReadRequest { path }.encode_to_vec();
        self.bytes("read a file", paths::READ, request).await
    }

    /// The id that the kernel draws at each boot, by kexec too. Needs `os:admin`.
    pub async fn boot_id(&self) -> Result<String, Error> {
        let action = "read the boot ID";
        let read = self.read_file("/proc/sys/kernel/random/boot_id").await;
        let bytes = read.map_err(|error| Error { action, ..error })?;
        match String::from_utf8_lossy(&bytes).trim() {
            "" => Err(self.failed(action)(Failure::malformed("it is empty"))),
            id => Ok(id.to_owned()),
        }
    }

    /// The kernel's log up to now, which has Talos' own messages too.
    pub async fn dmesg(&self) -> Result<String, Error> {
        let request = DmesgRequest::default().encode_to_vec();
        let log = self.bytes("read the kernel log", paths::DMESG, request);
        Ok(String::from_utf8_lossy(&log.await?).into_owned())
    }

    async fn bytes(
        &self,
        action: &'static str,
        path: &'static str,
        request: Vec<u8>,
    ) -> Result<Vec<u8>, Error> {
        let mut bytes = Vec::new();
        let read = self.download(path, request, self.timeout, &mut bytes).await;
        read.map(|_| bytes).map_err(self.failed(action))
    }
}

fn service(info: messages::ServiceInfo) -> Service {
    let health = info.health.filter(|health| !health.unknown);
    let last_event = info.events.and_then(|mut history| history.events.pop());
    let last_event = last_event.unwrap_or_default();
    let since = last_event.ts.map(|ts| Timestamp::from_second(ts.seconds));
    let complaint = health.as_ref().map(|health| health.last_message.clone());
    let complaint = complaint.filter(|message| !message.is_empty());
    Service {
        id: info.id,
        state: info.state,
        healthy: health.map(|health| health.healthy),
        message: complaint.unwrap_or(last_event.msg),
        since: since.and_then(Result::ok),
    }
}

/// The text of the one file in a tar.gz.
fn only_file(archive: &[u8]) -> io::Result<Zeroizing<String>> {
    let mut archive = tar::Archive::new(GzDecoder::new(archive));
    for entry in archive.entries()? {
        let mut entry = entry?;
        if entry.header().entry_type().is_file() && entry.size() <= KUBECONFIG_LIMIT {
            let mut text = Zeroizing::new(String::new());
            entry.read_to_string(&mut text)?;
            return Ok(text);
        }
    }
    Err(io::Error::other("the archive contains no kubeconfig"))
}
