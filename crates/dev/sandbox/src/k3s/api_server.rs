//! The API server of a server: NICO's embedded one, as a child process on the local etcd member.

use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use tokio::process::{Child, Command};
use tokio::time::sleep;

use super::etcd::{LOCAL_URL, Layout};
use super::{K3sError, io};

/// Where the API server listens, for this host only.
pub(crate) const ADDRESS: &str = "127.0.0.1:6444";

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Starts the API server and waits until it serves. Returns it with its administrator's kubeconfig,
/// which it writes to `file`.
pub(crate) async fn start(
    file: &Path,
    certificates: &Path,
    etcd: &Layout,
) -> Result<(Child, String), K3sError> {
    let _ = fs::remove_file(file);
    let tls = etcd.client.paths(certificates);
    let mut api = Command::new("setpriv")
        // In k3s it is a part of the process, and ends with it however that ends.
        .args(["--pdeathsig", "KILL"])
        .arg(std::env::current_exe().map_err(io("find this program"))?)
        .args(["apiserver", "--listen", ADDRESS, "--etcd", LOCAL_URL])
        .arg(format!("--etcd-cacert={}", tls.authority))
        .arg(format!("--etcd-cert={}", tls.certificate))
        .arg(format!("--etcd-key={}", tls.key))
        .arg("--cert-dir")
        .arg(certificates.join("api"))
        .arg("--kubeconfig-out")
        .arg(file)
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .map_err(io("start the API server"))?;
    loop {
        if let Ok(kubeconfig) = fs::read_to_string(file) {
            return Ok((api, kubeconfig));
        }
        if let Some(status) = api.try_wait().map_err(io("wait for the API server"))? {
            return Err(K3sError::Ended {
                part: "apiserver",
                how: status.to_string(),
            });
        }
        sleep(POLL_INTERVAL).await;
    }
}
