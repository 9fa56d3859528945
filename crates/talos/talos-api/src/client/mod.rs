//! The client of one node: the plumbing here, the calls by their subjects.
//!
//! | | |
//! |---|---|
//! | [`machine`] | version, configuration, reboot, reset, services, files |
//! | [`etcd`] | members, state, leadership, snapshots |
//! | [`images`] | pulls and upgrades |
//! | [`events`] | the fate of a call that was only accepted |
//! | [`state`] | resources |

mod etcd;
mod events;
mod images;
mod machine;
mod state;

use std::time::Duration;

use prost::Message;
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tonic::Code;

pub use events::{Event, SequenceFailure};
pub use images::ImageNamespace;
pub use machine::{Applied, Service, Version};

use crate::address::Address;
use crate::error::{Error, ErrorKind, Failure};
use crate::messages::{Acknowledgement, Data, Metadata, Replies};
use crate::transport::{Answers, Route, Transport};

/// The limit of a call that pulls an image, installs, or transfers a snapshot.
const LONG: Duration = Duration::from_mins(30);

/// The client of one node. Clones share a connection, which is made again when it has broken, so
/// that a client outlives reboots.
///
/// No call is repeated. Each fails with an [`Error`], and ends within the dialer's limit unless it
/// names another.
#[derive(Clone, Debug)]
pub struct Client {
    transport: Transport,
    timeout: Duration,
}

impl Client {
    pub(crate) fn new(route: Route, timeout: Duration) -> Self {
        Self {
            transport: Transport::new(route),
            timeout,
        }
    }

    /// The address that it dials.
    pub fn address(&self) -> &Address {
        &self.transport.route.address
    }

    /// The same client with another limit for calls that are answered at once.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        Self {
            transport: self.transport.clone(),
            timeout,
        }
    }

    /// A client of the same node that shares no connection with this one: its first call shows
    /// whether the node can still be dialled.
    #[must_use]
    pub fn reconnected(&self) -> Self {
        Self::new(self.transport.route.clone(), self.timeout)
    }

    fn failed(&self, action: &'static str) -> impl Fn(Failure) -> Error {
        move |failure| failure.of_call(self.address(), action)
    }

    async fn open(
        &self,
        path: &'static str,
        request: Vec<u8>,
        limit: Duration,
    ) -> Result<Answers, Failure> {
        self.transport.call(path, vec![request], limit).await
    }

    /// A call of Talos without a stream.
    async fn ask<A: Message + Default>(
        &self,
        action: &'static str,
        path: &'static str,
        request: Vec<u8>,
    ) -> Result<A, Error> {
        let answer = self.exchange(path, vec![request]).await;
        let entry = answer.and_then(|answer| only_entry(&answer));
        entry.map_err(self.failed(action))
    }

    /// A call with one answer.
    async fn exchange(
        &self,
        path: &'static str,
        requests: Vec<Vec<u8>>,
    ) -> Result<Vec<u8>, Failure> {
        let mut answers = self.transport.call(path, requests, self.timeout).await?;
        let answer = answers.next().await?;
        // The status comes last.
        while answers.next().await?.is_some() {}
        let answer = answer.ok_or_else(|| Failure::malformed("it is empty"))?;
        Ok(answer.into())
    }

    /// A call that is answered by a stream of bytes.
    async fn download(
        &self,
        path: &'static str,
        request: Vec<u8>,
        limit: Duration,
        writer: &mut (dyn AsyncWrite + Send + Unpin),
    ) -> Result<u64, Failure> {
        let unwritten = |error| Failure::new(ErrorKind::Other, format!("cannot write: {error}"));
        let mut answers = self.open(path, request, limit).await?;
        let mut size = 0;
        while let Some(answer) = answers.next().await? {
            let data = Data::decode(answer)?;
            succeeded(data.metadata.as_ref())?;
            writer.write_all(&data.bytes).await.map_err(unwritten)?;
            size += data.bytes.len() as u64;
        }
        writer.flush().await.map_err(unwritten)?;
        Ok(size)
    }
}

/// The entry of the node that was asked. An entry can be a failure, though the call has succeeded.
fn only_entry<A: Message + Default>(answer: &[u8]) -> Result<A, Failure> {
    // Every entry begins as an acknowledgement does.
    for entry in Replies::<Acknowledgement>::decode(answer)?.messages {
        succeeded(entry.metadata.as_ref())?;
    }
    let entry = Replies::<A>::decode(answer)?.messages.into_iter().next();
    entry.ok_or_else(|| Failure::malformed("it contains no messages"))
}

fn succeeded(metadata: Option<&Metadata>) -> Result<(), Failure> {
    let Some(failed) = metadata.filter(|metadata| !metadata.error.is_empty()) else {
        return Ok(());
    };
    let code = failed.status.as_ref().map(|status| status.code.into());
    Err(Failure::answered(
        code.unwrap_or(Code::Unknown),
        &failed.error,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::{Accepted, RpcStatus};

    #[test]
    fn an_entry_with_an_error_is_a_failure_of_its_kind() {
        let entry = |error: &str| Accepted {
            metadata: Some(Metadata {
                hostname: "192.0.2.1".to_owned(),
                error: error.to_owned(),
                status: Some(RpcStatus {
                    code: Code::PermissionDenied.into(),
                    message: error.to_owned(),
                }),
            }),
            actor_id: "actor".to_owned(),
        };
        let read = |messages| only_entry::<Accepted>(&Replies { messages }.encode_to_vec());
        assert_eq!(read(vec![entry("")]).unwrap().actor_id, "actor");
        let failure = read(vec![entry("not authorized")]).unwrap_err();
        assert_eq!(failure.kind, ErrorKind::PermissionDenied);
        assert_eq!(failure.message, "not authorized");
        assert_eq!(read(vec![]).unwrap_err().kind, ErrorKind::Other);
    }
}
