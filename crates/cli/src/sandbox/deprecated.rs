//! `nico sandbox kubelet` and `nico sandbox etcd`, which the hosts of the first release ran.
#![allow(deprecated, reason = "these commands run the deprecated functions")]

use std::net::IpAddr;
use std::path::PathBuf;

use anyhow::Context;
use clap::{Args, ValueEnum};
use nico_runtime::telemetry;
use nico_sandbox::{EtcdOptions, KubeletOptions, Peer};

#[derive(Args)]
pub(super) struct Kubelet {
    /// Name of the Node.
    #[arg(long)]
    name: String,
    /// IP address of the Node.
    #[arg(long)]
    address: IpAddr,
    /// Role of the Node.
    #[arg(long)]
    role: Role,
    /// Version that the Node reports.
    #[arg(long)]
    kubelet_version: String,
    /// URL of an API server. Can be repeated.
    #[arg(long = "server", value_name = "URL", required = true)]
    servers: Vec<http::Uri>,
    /// File with a token that the API servers accept.
    #[arg(long)]
    token_file: PathBuf,
    /// File that exists while the host has an etcd member.
    #[arg(long, value_name = "FILE")]
    etcd: Option<PathBuf>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Role {
    ControlPlane,
    Worker,
}

#[derive(Args)]
pub(super) struct Etcd {
    /// Name of the member.
    #[arg(long)]
    name: String,
    /// A member, including this one. Can be repeated; the first one initializes etcd.
    #[arg(long = "peer", value_name = "NAME=ADDR", required = true, value_parser = peer)]
    peers: Vec<Peer>,
    /// Data directory.
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    /// File to create once the member is part of a quorum.
    #[arg(long, value_name = "FILE")]
    ready: PathBuf,
}

fn peer(text: &str) -> anyhow::Result<Peer> {
    let (name, address) = text.split_once('=').context("expected NAME=ADDR")?;
    Ok((name.to_owned(), address.parse()?))
}

pub(super) async fn kubelet(arguments: Kubelet) -> anyhow::Result<()> {
    telemetry::start(telemetry::LogFormat::Text, "info")?;
    let options = KubeletOptions {
        name: arguments.name,
        address: arguments.address,
        role: match arguments.role {
            Role::ControlPlane => nico_sandbox::Role::ControlPlane,
            Role::Worker => nico_sandbox::Role::Worker,
        },
        kubelet_version: arguments.kubelet_version,
        servers: arguments.servers,
        token_file: arguments.token_file,
        etcd: arguments.etcd,
    };
    Ok(nico_sandbox::kubelet(options).await?)
}

pub(super) async fn etcd(arguments: Etcd) -> anyhow::Result<()> {
    telemetry::start(telemetry::LogFormat::Text, "info")?;
    let options = EtcdOptions {
        name: arguments.name,
        peers: arguments.peers,
        data: arguments.data,
        ready: arguments.ready,
    };
    Ok(nico_sandbox::etcd(options).await?)
}
