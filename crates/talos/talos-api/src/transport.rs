//! Connections to one node, and gRPC over them. Messages are bytes here; `client` knows their types.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use http::uri::PathAndQuery;
use hyper_util::rt::TokioIo;
use prost::bytes::{Buf, BufMut, Bytes};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status, Streaming};

use crate::address::Address;
use crate::error::{ErrorKind, Failure};
use crate::proxy::Proxy;
use crate::tls::Trust;

/// The largest message, as for Talos itself.
const MESSAGE_LIMIT: usize = 32 << 20;
/// How often HTTP/2 asks during a silent call whether `apid` is there. It has gRPC's default
/// policy, which hangs up on a client that asks more often than every five minutes. A machine that
/// is gone is noticed much sooner, by TCP.
const PING_INTERVAL: Duration = Duration::from_secs(5 * 60 + 10);

/// All that is needed to connect to a node.
#[derive(Clone, Debug)]
pub(crate) struct Route {
    pub(crate) address: Address,
    pub(crate) trust: Trust,
    pub(crate) proxy: Proxy,
    /// For TCP and TLS together.
    pub(crate) connect_timeout: Duration,
}

/// Why there is no TLS connection.
pub(crate) enum NoConnection {
    /// Nothing answers, or not to the end.
    Silent(String),
    /// The handshake has failed.
    Tls(rustls::Error),
}

impl From<io::Error> for NoConnection {
    fn from(error: io::Error) -> Self {
        let inner = error.get_ref();
        match inner.and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
            Some(tls) => Self::Tls(tls.clone()),
            None => Self::Silent(format!("the connection was lost ({error})")),
        }
    }
}

impl Route {
    pub(crate) async fn connect(&self) -> Result<TlsStream<TcpStream>, NoConnection> {
        let connect = async {
            let tcp = self.proxy.connect(&self.address).await;
            let tcp = tcp.map_err(NoConnection::Silent)?;
            let tls = TlsConnector::from(self.trust.client_config());
            Ok(tls.connect(self.address.server_name(), tcp).await?)
        };
        let connected = timeout(self.connect_timeout, connect).await;
        connected.unwrap_or_else(|_| Err(NoConnection::Silent(late(self.connect_timeout))))
    }

    async fn connect_for_calls(self) -> Result<TokioIo<TlsStream<TcpStream>>, Failure> {
        let connected = self.connect().await.map(TokioIo::new);
        connected.map_err(|error| match error {
            NoConnection::Silent(reason) => Failure::unsent(ErrorKind::Unreachable, reason),
            NoConnection::Tls(rustls::Error::InvalidCertificate(error)) => {
                Failure::unsent(ErrorKind::Untrusted, self.trust.objection(&error))
            }
            NoConnection::Tls(error) => Failure::unsent(ErrorKind::Untrusted, error.to_string()),
        })
    }
}

/// The connection to a node, made when it is needed, and again after it has failed.
#[derive(Clone, Debug)]
pub(crate) struct Transport {
    pub(crate) route: Route,
    channel: Arc<Mutex<Option<Channel>>>,
}

impl Transport {
    pub(crate) fn new(route: Route) -> Self {
        Self {
            route,
            channel: Arc::default(),
        }
    }

    /// Begins a call that may take `limit` with all its answers. It is sent once, and never again.
    pub(crate) async fn call(
        &self,
        path: &'static str,
        requests: Vec<Vec<u8>>,
        limit: Duration,
    ) -> Result<Answers, Failure> {
        let deadline = Instant::now() + limit;
        let mut grpc = Grpc::new(self.channel())
            .max_decoding_message_size(MESSAGE_LIMIT)
            .max_encoding_message_size(MESSAGE_LIMIT);
        let begin = async {
            let ready = grpc.ready().await;
            ready.map_err(|error| Status::from_error(error.into()))?;
            let request = Request::new(futures::stream::iter(requests));
            let path = PathAndQuery::from_static(path);
            grpc.streaming(request, path, Verbatim).await
        };
        let begun = self.outcome(timeout_at(deadline, begin).await.ok(), limit)?;
        Ok(Answers {
            transport: self.clone(),
            stream: begun.into_inner(),
            deadline,
            limit,
        })
    }

    fn channel(&self) -> Channel {
        let mut channel = self.channel.lock().unwrap_or_else(PoisonError::into_inner);
        let open = || {
            let route = self.route.clone();
            // With `https` as its own scheme, tonic would put its TLS on top of ours.
            Endpoint::from(route.address.uri("http"))
                .origin(route.address.uri("https"))
                .http2_keep_alive_interval(PING_INTERVAL)
                .connect_with_connector_lazy(tower::service_fn(move |_| {
                    route.clone().connect_for_calls()
                }))
        };
        channel.get_or_insert_with(open).clone()
    }

    /// The result of a step of a call, which is none if it was late. A connection in doubt is not
    /// used again: a machine that loses power does not close it.
    fn outcome<T>(&self, step: Option<Result<T, Status>>, limit: Duration) -> Result<T, Failure> {
        let failure = match step {
            Some(Ok(value)) => return Ok(value),
            Some(Err(status)) => Failure::from(status),
            None => Failure::new(ErrorKind::Unreachable, late(limit)),
        };
        if matches!(failure.kind, ErrorKind::Unreachable | ErrorKind::Untrusted) {
            *self.channel.lock().unwrap_or_else(PoisonError::into_inner) = None;
        }
        Err(failure)
    }
}

/// The answers of a call. Dropping them cancels it.
pub(crate) struct Answers {
    transport: Transport,
    stream: Streaming<Bytes>,
    deadline: Instant,
    limit: Duration,
}

impl Answers {
    /// The next message; none when the call has ended well.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, Failure> {
        let step = timeout_at(self.deadline, self.stream.message()).await;
        self.transport.outcome(step.ok(), self.limit)
    }
}

pub(crate) fn late(limit: Duration) -> String {
    format!("no response within {limit:?}")
}

/// The codec of messages that are encoded already.
struct Verbatim;

impl Codec for Verbatim {
    type Encode = Vec<u8>;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Verbatim {
    type Item = Vec<u8>;
    type Error = Status;

    fn encode(&mut self, message: Vec<u8>, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put_slice(&message);
        Ok(())
    }
}

impl Decoder for Verbatim {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}
