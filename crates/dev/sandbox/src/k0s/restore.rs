//! `k0s restore`, after `cmd/restore` and `pkg/backup`.

use std::fs;
use std::path::Path;

use super::config::Config;
use super::controller::ETCD_DATA;
use super::{K0sError, PKI, status};
use crate::command;
use crate::k3s::etcd::peer_url;
use crate::k3s::{address, internal, io};

const UNPACKED: &str = "/tmp/k0s-backup";

/// Refuses while k0s runs, without `k0s.yaml` or the snapshot in the archive, and if etcd has data.
pub(super) fn run(archive: &Path) -> Result<(), K0sError> {
    let _lock = status::lock()?;
    fs::create_dir(UNPACKED).map_err(io("create a temporary directory"))?;
    let restored = restore(archive);
    let _ = fs::remove_dir_all(UNPACKED);
    restored
}

fn restore(archive: &Path) -> Result<(), K0sError> {
    let run = |program, arguments: &[&str]| command::run(program, arguments).map_err(internal);
    run("tar", &["-xzf", &archive.to_string_lossy(), "-C", UNPACKED])?;
    let config = fs::read_to_string(format!("{UNPACKED}/k0s.yaml"));
    let config = config.map_err(io("parse backed-up configuration file"))?;
    // The address is the one in the archive, whichever host this is.
    let address = Config::parse(&config)
        .map_err(K0sError::Config)?
        .peer_address;
    let url = peer_url(
        address
            .map_or_else(address::of_default_route, Ok)
            .map_err(internal)?,
    );
    let arguments = [
        "snapshot",
        "restore",
        &format!("{UNPACKED}/etcd-snapshot.db"),
        &format!("--data-dir={ETCD_DATA}"),
        &format!("--initial-cluster=default={url}"),
        &format!("--initial-advertise-peer-urls={url}"),
    ];
    run("etcdctl", &arguments)?;
    run("cp", &["-RT", &format!("{UNPACKED}/pki"), PKI])?;
    Ok(())
}
