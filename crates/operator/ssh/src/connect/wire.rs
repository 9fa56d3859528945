//! The connection that a session runs over: TCP, or a channel that a jump host passes on.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use russh::client::Msg;
use russh::{ChannelOpenFailure, ChannelStream};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::connect;
use super::error::{ConnectError, Phase};
use super::jump::JumpHostError;
use crate::connect::session::Session;
use crate::target::{Deadlines, Target};

/// How long an address of a name is tried alone. One that is out of date mostly says nothing, and the
/// next one is not to wait for that (RFC 8305).
const HEAD_START: Duration = Duration::from_millis(250);

/// A connection to an SSH server on which nothing was said by us.
pub(crate) enum Wire {
    Direct(TcpStream),
    /// The session to the jump host, and the channel through it.
    Jump(Box<Session>, Box<ChannelStream<Msg>>),
}

impl Wire {
    pub(crate) async fn open(target: &Target, deadlines: &Deadlines) -> Result<Self, ConnectError> {
        match &target.jump {
            None => {
                let after = deadlines.connect.min(deadlines.total);
                Ok(Self::Direct(open(target, after).await?))
            }
            // In a box, for a jump host may be behind another one.
            Some(jump) => Box::pin(open_through(jump, target, deadlines)).await,
        }
    }

    /// Waits until the other side says something. What comes through a jump host shows at the login.
    pub(super) async fn readable(&self) {
        if let Self::Direct(stream) = self {
            // An error shows again as soon as the line is used.
            let _ = stream.readable().await;
        }
    }
}

/// The jump host looks the name up and connects, as with `ssh -J`.
async fn open_through(
    jump: &Target,
    target: &Target,
    deadlines: &Deadlines,
) -> Result<Wire, ConnectError> {
    let session = connect(jump, deadlines)
        .await
        .map_err(JumpHostError::from)?;
    let channel = session.forward(&target.address, target.port);
    let endpoint = target.endpoint();
    match timeout(deadlines.connect, channel).await {
        Ok(Ok(channel)) => Ok(Wire::Jump(
            Box::new(session),
            Box::new(channel.into_stream()),
        )),
        Ok(Err(russh::Error::ChannelOpenFailure(
            ChannelOpenFailure::AdministrativelyProhibited | ChannelOpenFailure::UnknownChannelType,
        ))) => Err(JumpHostError::NoForwarding {
            jump: jump.endpoint(),
            endpoint,
        }
        .into()),
        Ok(Err(russh::Error::ChannelOpenFailure(_))) => Err(ConnectError::Unreachable {
            endpoint,
            source: io::Error::other(format!(
                "the jump host {} cannot connect to it",
                jump.endpoint()
            )),
        }),
        Ok(Err(source)) => Err(JumpHostError::from(ConnectError::ConnectionFailed {
            endpoint: jump.endpoint(),
            phase: Phase::Connection,
            source,
        })
        .into()),
        Err(_) => Err(ConnectError::TimedOut {
            endpoint,
            phase: Phase::Connection,
            after: deadlines.connect,
        }),
    }
}

async fn open(target: &Target, after: Duration) -> Result<TcpStream, ConnectError> {
    let end = Instant::now() + after;
    let timed_out = |phase| {
        move |_| ConnectError::TimedOut {
            endpoint: target.endpoint(),
            phase,
            after,
        }
    };
    let addresses = timeout_at(end, resolve(target))
        .await
        .map_err(timed_out(Phase::NameResolution))??;
    let stream = timeout_at(end, open_one_of(&addresses))
        .await
        .map_err(timed_out(Phase::Connection))?;
    stream.map_err(|source| {
        let endpoint = target.endpoint();
        match source.kind() {
            io::ErrorKind::ConnectionRefused => ConnectError::ConnectionRefused { endpoint },
            _ => ConnectError::Unreachable { endpoint, source },
        }
    })
}

async fn resolve(target: &Target) -> Result<Vec<SocketAddr>, ConnectError> {
    let failure = |source| ConnectError::DnsFailure {
        host: target.address.clone(),
        source,
    };
    let addresses: Vec<_> = lookup_host((target.address.as_str(), target.port))
        .await
        .map_err(failure)?
        .collect();
    if addresses.is_empty() {
        return Err(failure(io::Error::other(
            "the name does not resolve to an address",
        )));
    }
    Ok(addresses)
}

/// A connection to the first address that answers. Each has a head start before the next one.
async fn open_one_of(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let mut waiting = addresses.iter();
    let mut attempts = FuturesUnordered::new();
    let mut last = io::Error::other("the name does not resolve to an address");
    loop {
        attempts.extend(waiting.next().map(TcpStream::connect));
        let has_more = !waiting.as_slice().is_empty();
        tokio::select! {
            attempt = attempts.next() => match attempt {
                Some(Ok(stream)) => {
                    // Small packets back and forth: waiting to fill them would only cost time.
                    if let Err(error) = stream.set_nodelay(true) {
                        tracing::debug!(%error, "cannot set TCP_NODELAY");
                    }
                    return Ok(stream);
                }
                Some(Err(error)) => last = error,
                None => return Err(last),
            },
            () = sleep(HEAD_START), if has_more => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    /// Connections to this one wait for ever: nobody accepts them, and the queue is full.
    async fn silent() -> (TcpListener, Vec<TcpStream>) {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let listener = socket.listen(1).unwrap();
        let address = listener.local_addr().unwrap();
        let mut filling = vec![];
        while let Ok(Ok(stream)) = timeout(HEAD_START, TcpStream::connect(address)).await {
            filling.push(stream);
        }
        (listener, filling)
    }

    #[tokio::test]
    async fn an_address_that_is_out_of_date_holds_up_no_other() {
        let (silent, _filling) = silent().await;
        let refusing = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let refused = refusing.local_addr().unwrap();
        drop(refusing);
        let live = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let live = live.local_addr().unwrap();
        let all = [silent.local_addr().unwrap(), refused, live];
        let opened = timeout(Duration::from_secs(20), open_one_of(&all)).await;
        assert_eq!(opened.unwrap().unwrap().peer_addr().unwrap(), live);

        let error = open_one_of(&[refused]).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::ConnectionRefused);
    }
}
