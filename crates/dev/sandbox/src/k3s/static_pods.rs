//! RKE2's etcd and API server are static Pods, which outlive its service (`pkg/executor/staticpod` of rancher/rke2).
//!
//! The whole server runs in a detached process. The service holds a connection to it, and the parts that belong
//! to the service, port 9345 and the kubelet, work only while that connection is open.

use std::convert::Infallible;
use std::os::unix::net::UnixDatagram;
use std::process::Stdio;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::process::Command;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::program::program;
use super::{K3sError, io, log};

const SOCKET: &str = "/run/rke2-static-pods.sock";

/// Set for the detached process. It restarts if a service has other settings, as Pods do when their manifests change.
const MANIFESTS: &str = "NICO_STATIC_POD_MANIFESTS";

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The systemd service of a server.
#[derive(Clone)]
pub(super) struct Service {
    is_running: watch::Sender<bool>,
    is_ready: watch::Sender<bool>,
}

impl Service {
    /// The service that this process is, or, in the detached process, the one that connects to it.
    pub(super) fn new(stop: &CancellationToken) -> Result<Self, K3sError> {
        let manifests = std::env::var(MANIFESTS).ok();
        let service = Self {
            is_running: watch::Sender::new(manifests.is_none()),
            is_ready: watch::Sender::new(false),
        };
        if let Some(manifests) = manifests {
            let _ = std::fs::remove_file(SOCKET);
            let listener = UnixListener::bind(SOCKET).map_err(io("listen for the service"))?;
            tokio::spawn(service.clone().accept(listener, manifests, stop.clone()));
        }
        Ok(service)
    }

    async fn accept(self, listener: UnixListener, manifests: String, stop: CancellationToken) {
        while let Ok((stream, _)) = listener.accept().await {
            let (mut stream, mut line) = (BufReader::new(stream), String::new());
            if stream.read_line(&mut line).await.is_ok() && line.trim_end() != manifests {
                stop.cancel();
                // The service sees the connection close once the ports are free.
                std::future::pending::<()>().await;
            }
            self.is_running.send_replace(true);
            let (mut reader, mut writer) = tokio::io::split(stream);
            let report = async {
                let _ = self.is_ready.subscribe().wait_for(|it| *it).await;
                let _ = writer.write_u8(1).await;
                std::future::pending::<()>().await;
            };
            tokio::select! {
                _ = reader.read_u8() => {}
                () = report => {}
            }
            self.is_running.send_replace(false);
        }
    }

    /// Reports that the server is up.
    pub(super) fn set_ready(&self) {
        self.is_ready.send_replace(true);
        notify_ready();
    }

    /// Waits until the service has stopped.
    pub(super) async fn stopped(&self) {
        let _ = self.is_running.subscribe().wait_for(|it| !it).await;
    }

    /// Starts `work` with each start of the service, and drops it with each stop, until it ends by itself.
    pub(super) async fn while_running<T>(&self, work: impl AsyncFn() -> T) -> T {
        loop {
            let _ = self.is_running.subscribe().wait_for(|it| *it).await;
            tokio::select! {
                ended = work() => return ended,
                () = self.stopped() => {}
            }
        }
    }
}

/// Whether this is the detached process.
pub(super) fn is_detached() -> bool {
    std::env::var_os(MANIFESTS).is_some()
}

/// Runs as `rke2-server`: starts the detached process unless it runs with these `manifests`, and ends with it.
pub(super) async fn serve(manifests: &str) -> Result<Infallible, K3sError> {
    if let Ok(stream) = UnixStream::connect(SOCKET).await
        && follow(stream, manifests).await
    {
        return Err(ended());
    }
    // `rke2-killall.sh` finds containers by this path.
    let shim = program().data("data/current/bin/containerd-shim-static-pods");
    let mut pods = Command::new(std::env::current_exe().map_err(io("find this program"))?)
        .arg0(shim)
        .args(std::env::args_os().skip(1))
        .env(MANIFESTS, manifests)
        .env_remove("NOTIFY_SOCKET")
        .stdin(Stdio::null())
        .spawn()
        .map_err(io("start the static Pods"))?;
    while pods.try_wait().is_ok_and(|it| it.is_none()) {
        match UnixStream::connect(SOCKET).await {
            Ok(stream) => {
                follow(stream, manifests).await;
                break;
            }
            Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
    Err(ended())
}

fn ended() -> K3sError {
    K3sError::Ended {
        part: "the control plane",
        how: "see its log above".to_owned(),
    }
}

/// Waits until the detached process ends. Returns whether it has been ready.
async fn follow(mut stream: UnixStream, manifests: &str) -> bool {
    let line = format!("{manifests}\n");
    let is_ready =
        stream.write_all(line.as_bytes()).await.is_ok() && stream.read_u8().await.is_ok();
    if is_ready {
        notify_ready();
        let _ = stream.read_u8().await;
    }
    is_ready
}

/// Tells systemd, for a unit of the type `notify`.
fn notify_ready() {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else {
        return;
    };
    let sent = UnixDatagram::unbound().and_then(|it| it.send_to(b"READY=1\n", socket));
    if let Err(error) = sent {
        log::warn(format!("cannot notify systemd: {error}"));
    }
}
