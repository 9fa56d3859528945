//! The lock of a running k0s and its status socket, after `pkg/config/runtime.go` and
//! `pkg/component/status`.

use std::convert::Infallible;
use std::fs::{self, File, TryLockError};
use std::os::unix::net::UnixStream;

use serde::{Deserialize, Serialize};
use tokio::io::AsyncWriteExt;
use tokio::net::UnixListener;

use super::K0sError;
use super::token::Role;
use crate::k3s::{internal, io};

const DIRECTORY: &str = "/run/k0s";
const LOCK: &str = "/run/k0s/k0s.yaml.lock";
const SOCKET: &str = "/run/k0s/status.sock";

/// Keeps other k0s processes from running until the file is closed.
pub(super) fn lock() -> Result<File, K0sError> {
    let file = fs::create_dir_all(DIRECTORY).and_then(|()| File::create(LOCK));
    let file = file.map_err(io("create the lock"))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(K0sError::StillRunning),
        Err(TryLockError::Error(error)) => Err(io("take the lock")(error).into()),
    }
}

/// The answer of a k0s that has joined and started its components.
#[derive(Deserialize, Serialize)]
pub(super) struct Status {
    pub(super) role: Role,
    /// The servers in the tokens for workers and for controllers; empty on a worker.
    pub(super) api_url: String,
    pub(super) join_url: String,
}

impl Status {
    pub(super) fn ask() -> Result<Self, K0sError> {
        let socket = UnixStream::connect(SOCKET).map_err(K0sError::NotRunning)?;
        serde_json::from_reader(socket).map_err(|error| K0sError::NotRunning(error.into()))
    }

    pub(super) async fn serve(&self) -> Result<Infallible, K0sError> {
        // An earlier process may have left its socket.
        let _ = fs::remove_file(SOCKET);
        let listener = UnixListener::bind(SOCKET).map_err(io("open the status socket"))?;
        let answer = serde_json::to_vec(self).map_err(internal)?;
        loop {
            let (mut client, _) = listener.accept().await.map_err(io("accept a client"))?;
            // A client that has gone needs no answer.
            let _ = client.write_all(&answer).await;
        }
    }
}
