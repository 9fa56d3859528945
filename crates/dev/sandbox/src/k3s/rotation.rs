//! `k3s token rotate`: gives a running cluster another token.
//!
//! After the token handler in `package handlers`, `pkg/cluster/storage.go` and issue 8576 of
//! k3s-io/k3s: the bootstrap data in etcd is encrypted with the new token, and the server that is asked
//! rewrites its files. Every server, this one included, accepts only the old token until it restarts.

use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::interval;

use super::data::Data;
use super::etcd::{Gateway, Refused};
use super::remote::Remote;
use super::token::{Token, bootstrap_key};
use super::{K3sError, certificates, log, program};

/// The endpoint at which a server takes another token.
pub(super) const ENDPOINT: &str = "token";

/// Where the keys lie that tell under which token the data are.
const KEYS: &str = "/bootstrap/";

const LOCAL: &str = "127.0.0.1:6443";

/// Between two looks at the key in etcd, which real servers have as soon as the rest of their data.
const PERIOD: Duration = Duration::from_secs(1);

/// What a server is sent.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Rotation {
    new_token: String,
}

/// Runs `k3s token rotate [--token OLD --new-token NEW]` on a server. Without the options, the old
/// token is read from the server's file, and the new one is random.
pub(super) async fn command(arguments: &[String]) -> Result<(), K3sError> {
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let (old, new_token) = match words[..] {
        ["rotate", "--token", old, "--new-token", new] => (old.to_owned(), new.to_owned()),
        ["rotate"] => {
            let old = std::fs::read_to_string(Data::new().root.join("token"));
            let old = old.map_err(|error| K3sError::Preparing(error.to_string()))?;
            (old, format!("{:032x}", rand::random::<u128>()))
        }
        _ => return Err(K3sError::Usage),
    };
    let (_, password) = Token::of_server(old.trim_end())?;
    let server = Remote::known_as(&program().supervisor_beside(LOCAL), "server", &password);
    let rotation = Rotation { new_token };
    server
        .put(&program().endpoint(ENDPOINT), &rotation)
        .await
        .map_err(|error| K3sError::Preparing(error.to_string()))?;
    log::info(format!(
        "Token rotated, restart {} nodes with new token",
        program()
    ));
    Ok(())
}

/// Closes the data in etcd with another token, and gives its password.
pub(super) async fn rotate(
    etcd: &Gateway,
    old: &str,
    rotation: &Rotation,
) -> Result<String, String> {
    let new = Token::of_server(&rotation.new_token);
    let (_, password) = new.map_err(|error| error.to_string())?;
    let replaced = async {
        etcd.put(&bootstrap_key(&password)).await?;
        if password != old {
            etcd.delete(&bootstrap_key(old)).await?;
        }
        Ok::<_, Refused>(())
    };
    replaced.await.map_err(|error| error.to_string())?;
    Ok(password)
}

/// Keeps a file with the key under which the data of the cluster are. `own` is that of a server whose
/// cluster has none yet.
pub(super) async fn follow(etcd: &Gateway, file: &Path, own: &str) -> Result<(), K3sError> {
    let mut looks = interval(PERIOD);
    let mut known = own.to_owned();
    loop {
        looks.tick().await;
        // A member without a vote says nothing.
        let Ok(keys) = etcd.keys(KEYS).await else {
            continue;
        };
        match keys.last() {
            Some(key) if *key != known => {
                certificates::write(file, key)?;
                known.clone_from(key);
            }
            Some(_) => {}
            None => {
                // Tried again at the next look.
                let _ = etcd.put(own).await;
            }
        }
    }
}
