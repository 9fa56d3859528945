//! `k3s server --cluster-reset`: makes this server the only member of etcd, with its own data or a snapshot.
//!
//! After `pkg/cli/server/server.go`, `pkg/cluster/managed.go`, and `Reset` and `Restore` in `pkg/etcd/etcd.go` of
//! k3s-io/k3s. Unlike k3s, the simulation takes the CAs from the disk, and not from the snapshot.

use std::fs;
use std::path::Path;

use super::data::Data;
use super::etcd::{self, Etcd, Gateway, peer_url};
use super::options::Options;
use super::token::{Token, bootstrap_key};
use super::{K3sError, Node, certificates, internal, io, log, server};
use crate::command;

/// Why a reset is refused, in the words of k3s.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ResetError {
    #[error("invalid flag use; --cluster-reset required with --cluster-reset-restore-path")]
    PathWithoutReset,
    #[error(
        "cannot perform cluster-reset while server URL is set - remove server from configuration before resetting"
    )]
    ServerIsSet,
    #[error(
        "Managed etcd cluster membership was previously reset, please remove the cluster-reset flag and start k3s normally"
    )]
    AlreadyReset,
    #[error("server/token does not exist, please pass --token to complete the restoration")]
    NoToken,
}

/// Checks the options before anything is changed.
pub(super) fn check(options: &Options, has_flag: bool, has_token: bool) -> Result<(), ResetError> {
    let has_token = has_token || options.token.is_some() || options.token_file.is_some();
    match (options.cluster_reset, &options.restore_path) {
        (false, None) => Ok(()),
        (false, Some(_)) => Err(ResetError::PathWithoutReset),
        _ if options.server.is_some() => Err(ResetError::ServerIsSet),
        (true, None) if has_flag => Err(ResetError::AlreadyReset),
        (true, Some(_)) if !has_token => Err(ResetError::NoToken),
        (true, _) => Ok(()),
    }
}

pub(super) async fn run(options: &Options, node: &Node, token: &str) -> Result<(), K3sError> {
    let (_, password) = Token::of_server(token)?;
    let data = Data::new();
    let url = peer_url(node.address);
    if let Some(snapshot) = &options.restore_path {
        restore(snapshot, &data, &url)?;
    }
    if !data.etcd.join("member/wal").is_dir() {
        return Err(K3sError::NoDatastore);
    }
    // A reset that fails leaves this file too.
    certificates::write(&data.reset_flag(), "")?;
    for file in ["name", "tombstone"] {
        let _ = fs::remove_file(data.etcd.join(file));
    }
    let name = data.member_name(&node.name)?;
    etcd::write_certificates(&data.tls, &etcd::K3S, node.address).map_err(internal)?;
    let gateway = Gateway::local(&data.tls, &etcd::K3S).map_err(internal)?;
    let member = Etcd::start_alone(&name, node.address, &data.etcd, &data.tls);
    let mut member = member.map_err(io("start etcd"))?;
    let members = tokio::select! {
        members = server::wait_for_vote(&gateway) => members,
        ended = member.ended() => return Err(K3sError::Ended { part: "etcd", how: format!("{ended:?}") }),
    };
    // The token is tried only now, when the old data has already been moved away.
    let keys = gateway.keys("/bootstrap/").await.map_err(internal)?;
    if keys.iter().any(|key| *key != bootstrap_key(&password)) {
        return Err(K3sError::OtherCluster);
    }
    for own in members.iter().filter(|it| it.name == name) {
        gateway.move_to(own, &url).await.map_err(internal)?;
    }
    data.store_password(&password)?;
    member.stop().await;
    log::info(
        "Managed etcd cluster membership has been reset, restart without --cluster-reset flag now",
    );
    Ok(())
}

/// k3s moves its data away before it verifies the snapshot.
fn restore(snapshot: &Path, data: &Data, url: &str) -> Result<(), K3sError> {
    fs::metadata(snapshot).map_err(io("read the snapshot"))?;
    if data.etcd.exists() {
        data.move_etcd_aside()?;
    }
    let arguments = [
        "snapshot",
        "restore",
        &snapshot.to_string_lossy(),
        &format!("--data-dir={}", data.etcd.display()),
        &format!("--initial-cluster=default={url}"),
        &format!("--initial-advertise-peer-urls={url}"),
    ];
    command::run("etcdctl", &arguments).map_err(internal)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::program::Program;
    use super::ResetError::{AlreadyReset, NoToken, PathWithoutReset, ServerIsSet};
    use super::*;

    #[test]
    fn a_reset_is_refused_as_k3s_refuses_it() {
        let (restore, joins) = ("--cluster-reset-restore-path=/s", "server: https://a:6443");
        for (flags, config, has_flag, expected) in [
            (vec![restore], "", false, Err(PathWithoutReset)),
            (vec!["--cluster-reset"], joins, false, Err(ServerIsSet)),
            (vec!["--cluster-reset", "--server="], joins, false, Ok(())),
            (vec!["--cluster-reset"], "", true, Err(AlreadyReset)),
            (vec!["--cluster-reset", restore], "", false, Err(NoToken)),
            (
                vec!["--cluster-reset", restore, "--token=t"],
                "",
                true,
                Ok(()),
            ),
        ] {
            let arguments =
                Vec::from_iter(["server"].iter().chain(&flags).map(ToString::to_string));
            for program in [Program::K3s, Program::Rke2] {
                let options = Options::parse(program, &arguments, [config]).unwrap();
                assert_eq!(check(&options, has_flag, false), expected, "{flags:?}");
            }
        }
    }
}
