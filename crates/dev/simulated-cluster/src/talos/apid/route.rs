//! The way of a call to the nodes that it means, through holds and faults, and of their answers back.
//!
//! Forwarding is as in `internal/app/apid/pkg/director`.

use std::sync::Arc;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream;
use http::{HeaderMap, Response};
use hyper::body::Incoming;
use nico_talos_api::messages::{Metadata, RpcStatus};
use prost::Message;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use tonic::Code;

use super::grpc::{self, Body, Messages, field};
use super::methods::{self, Kind, Method};
use super::request::{Answer, Request};
use crate::talos::faults::{self, Fault};
use crate::talos::kubernetes::Kubernetes;
use crate::talos::model::{Call, Machine, Point, Refusal, World};
use crate::talos::shared::{Follower, Sender, Shared, State};

/// The calls after which a node may go down: the Pods that it has then are counted.
const DISRUPTIVE: [&str; 6] = [
    "ApplyConfiguration",
    "Reboot",
    "Reset",
    "Rollback",
    "Shutdown",
    "Upgrade",
];

/// What all calls of one connection share.
pub(super) struct Connection {
    pub(in crate::talos) shared: Arc<Shared>,
    pub kubernetes: Arc<Kubernetes>,
    /// The machine that was dialled.
    pub endpoint: usize,
    /// None in maintenance mode.
    pub roles: Option<Vec<String>>,
    /// Breaks the connection.
    pub broken: CancellationToken,
}

/// A call on its way to one node.
struct Delivery {
    connection: Arc<Connection>,
    method: &'static Method,
    messages: Vec<Bytes>,
    index: usize,
    /// Of the API that it came to.
    serial: u64,
}

pub(super) async fn respond(
    connection: Arc<Connection>,
    request: http::Request<Incoming>,
) -> Response<Body> {
    let answer = answer(&connection, request).await;
    grpc::respond(answer.unwrap_or_else(refused)).await
}

fn refused(refusal: Refusal) -> Messages {
    stream::iter([Err(refusal)]).boxed()
}

async fn answer(
    connection: &Arc<Connection>,
    request: http::Request<Incoming>,
) -> Result<Messages, Refusal> {
    let (head, body) = request.into_parts();
    let method = methods::find(head.uri.path())?;
    let messages = grpc::read(body).await?;
    let is_list = matches!(method.kind, Kind::Reads | Kind::Writes);
    let (targets, merges) = connection.targets(&head.headers, method)?;
    let send = |target: Option<&str>| connection.send(target, method, messages.clone());
    if !merges {
        let answer = send(targets.first().map(String::as_str));
        let listed = move |message| if is_list { field(1, message) } else { message };
        return Ok(answer.map(move |message| message.map(listed)).boxed());
    }
    let answers = targets.into_iter().map(|target| {
        let answer = send(Some(&target));
        answer.map(move |message| labelled(&target, message))
    });
    let merged = stream::select_all(answers);
    Ok(if is_list {
        let list = merged.map(|reply| field(1, reply)).concat().await;
        stream::iter([Ok(list)]).boxed()
    } else {
        merged.map(Ok).boxed()
    })
}

/// The reply of one of several nodes. A failure is a reply, too.
fn labelled(node: &str, message: Result<Vec<u8>, Refusal>) -> Vec<u8> {
    let mut metadata = Metadata {
        hostname: node.to_owned(),
        ..Metadata::default()
    };
    let message = message.unwrap_or_else(|refusal| {
        metadata.error = refusal.to_string();
        metadata.status = Some(RpcStatus {
            code: refusal.code.into(),
            message: refusal.message,
        });
        Vec::new()
    });
    [field(1, metadata.encode_to_vec()), message].concat()
}

fn is_called(machine: &Machine, name: &str) -> bool {
    machine.address.to_string() == name || machine.hostname().0 == name
}

impl Connection {
    /// The nodes of the metadata, if the endpoint passes the call on, and whether their answers are
    /// merged.
    fn targets(
        &self,
        headers: &HeaderMap,
        method: &Method,
    ) -> Result<(Vec<String>, bool), Refusal> {
        let values = |name| -> Vec<String> {
            let values = headers.get_all(name).iter();
            values.flat_map(|it| it.to_str()).map(Into::into).collect()
        };
        let (node, nodes) = (values("node"), values("nodes"));
        if node.len() > 1 {
            return Err(Refusal::invalid("node metadata must be single-valued"));
        }
        let merges = !nodes.is_empty();
        let targets = if merges { nodes } else { node };
        if self.roles.is_none() || targets.is_empty() {
            return Ok((Vec::new(), false));
        }
        let (forwards, is_local) = self.shared.look(|state| {
            let endpoint = &state.world.machines[self.endpoint];
            let is_local = matches!(&targets[..], [only] if is_called(endpoint, only));
            (
                endpoint.active().is_some_and(|it| it.is_control_plane()),
                is_local,
            )
        });
        let is_for_one = ["State.", "Image.", "Lifecycle."].map(|it| method.name.starts_with(it));
        match (forwards, is_local) {
            (false, true) => Ok((Vec::new(), false)),
            (false, false) => Err(Refusal::new(
                Code::PermissionDenied,
                "no request forwarding",
            )),
            _ if merges && is_for_one.contains(&true) => Err(Refusal::invalid(format!(
                "one-2-many proxying is not supported for {}",
                method.name
            ))),
            _ => Ok((targets, merges)),
        }
    }

    /// The machine that the endpoint reaches by a name, and the serial number of its API.
    fn reach(&self, world: &World, target: Option<&str>) -> Result<(usize, u64), Refusal> {
        let own = world.machines[self.endpoint]
            .api()
            .ok_or_else(Refusal::gone)?;
        let Some(target) = target else {
            return Ok((self.endpoint, own.serial));
        };
        let failed = |why| {
            let message = format!("connection error: desc = \"transport: {why}\"");
            Refusal::new(Code::Unavailable, message)
        };
        let mut machines = world.machines.iter().enumerate();
        let (index, api) = machines
            .find_map(|(index, it)| {
                Some((
                    index,
                    it.api()
                        .filter(|_| is_called(it, target) && !it.is_cut_off())?,
                ))
            })
            .ok_or_else(|| {
                failed(format!(
                    "Error while dialing: dial tcp {target}:50000: connect: connection refused"
                ))
            })?;
        let trusts = own.trust.as_ref().zip(api.trust.as_ref());
        if !trusts.is_some_and(|(own, its)| own.accepted.contains(&its.issuer.certificate)) {
            return Err(failed(
                "authentication handshake failed: tls: failed to verify certificate: x509: \
                 certificate signed by unknown authority"
                    .to_owned(),
            ));
        }
        Ok((index, api.serial))
    }

    /// Has a call done by one node, also if the client does not wait for it.
    fn send(
        self: &Arc<Self>,
        target: Option<&str>,
        method: &'static Method,
        messages: Vec<Bytes>,
    ) -> Messages {
        let (index, serial) = match self.shared.look(|state| self.reach(&state.world, target)) {
            Ok(reached) => reached,
            Err(refusal) => return refused(refusal),
        };
        let delivery = Delivery {
            connection: self.clone(),
            method,
            messages,
            index,
            serial,
        };
        let (sender, mut receiver) = mpsc::unbounded_channel();
        tokio::spawn(delivery.run(sender));
        stream::poll_fn(move |context| receiver.poll_recv(context)).boxed()
    }
}

impl Delivery {
    fn is_gone(&self, state: &State) -> bool {
        let api = state.world.machines[self.index].api();
        api.is_none_or(|api| api.serial != self.serial)
    }

    async fn run(self, sender: Sender) {
        let Connection { shared, broken, .. } = &*self.connection;
        let (call, fault) = shared.look(|state| self.arrive(state));
        let (own, mut answer) = mpsc::unbounded_channel();
        self.pass(Point::BeforeCall(self.method.name)).await;
        let speaks = match &fault {
            Some(Fault::SilentBefore | Fault::BrokenBefore) => false,
            Some(Fault::Refused(code, message)) => {
                let _ = sender.send(Err(Refusal::new(Code::from_i32(*code), message)));
                return;
            }
            Some(Fault::SilentAfter | Fault::BrokenAfter) => {
                self.perform(&call, own).await;
                false
            }
            Some(Fault::Late(_)) | None => self.perform(&call, own).await,
        };
        self.pass(Point::AfterCall(self.method.name)).await;
        if let Some(Fault::Late(time)) = fault {
            tokio::time::sleep(time).await;
        }
        if speaks && !shared.look(|state| self.is_gone(state)) {
            while let Some(message) = tokio::select! {
                message = answer.recv() => message,
                () = sender.closed() => None,
            } {
                let _ = sender.send(message);
            }
            return;
        }
        if !matches!(fault, Some(Fault::BrokenBefore | Fault::BrokenAfter)) {
            tokio::select! {
                () = shared.until(|state| self.is_gone(state)) => {}
                () = sender.closed() => return,
            }
        }
        if self.index == self.connection.endpoint {
            broken.cancel();
            sender.closed().await;
        }
        let _ = sender.send(Err(Refusal::gone()));
    }

    /// Notes the call, and finds its fault.
    fn arrive(&self, state: &mut State) -> (Call, Option<Fault>) {
        let name = |index: usize| state.world.machines[index].name.clone();
        let detail = self
            .method
            .detail(self.messages.first())
            .unwrap_or_default();
        let writes = matches!(self.method.kind, Kind::Writes | Kind::WritesAndStreams);
        let call = Call {
            node: name(self.index),
            endpoint: name(self.connection.endpoint),
            name: self.method.name.to_owned(),
            writes: writes && !detail.ends_with("dry-run"),
            detail,
        };
        state.calls.push(call.clone());
        let fault = faults::next(&mut state.faults, &call.node, &call.name);
        (call, fault)
    }

    /// Waits while the node is held at a point.
    async fn pass(&self, point: Point) {
        let shared = &self.connection.shared;
        let is_held = |state: &mut State| state.world.machines[self.index].is_held(&point);
        if shared.look(is_held) {
            shared.change(|_| ());
            shared.until(|state| !is_held(state)).await;
        }
    }

    /// Does the call; false if it has no answer.
    async fn perform(&self, call: &Call, sender: Sender) -> bool {
        let connection = &self.connection;
        let shared = &connection.shared;
        if call.writes && DISRUPTIVE.contains(&self.method.name)
            || call.detail.starts_with("NodeStatuses.")
        {
            connection.kubernetes.observe(shared, self.index).await;
        }
        let perform = |state: &mut State| {
            match self.handle(state) {
                Ok(Answer::Silence) => return false,
                Ok(Answer::Messages(messages)) => {
                    for message in messages {
                        let _ = sender.send(Ok(message));
                    }
                }
                Ok(Answer::Stream(follow)) => {
                    let mut follower = Follower {
                        machine: self.index,
                        serial: self.serial,
                        follow,
                        sender,
                    };
                    if follower.feed(&mut state.world) {
                        state.followers.push(follower);
                    }
                }
                Err(refusal) => drop(sender.send(Err(refusal))),
            }
            true
        };
        match self.method.kind {
            Kind::Reads | Kind::Streams => shared.look(perform),
            Kind::Writes | Kind::WritesAndStreams => shared.change(perform),
        }
    }

    fn handle(&self, state: &mut State) -> Result<Answer, Refusal> {
        if self.is_gone(state) {
            return Err(Refusal::gone());
        }
        let connection = &self.connection;
        let roles = connection.roles.as_deref();
        state.world.now = connection.shared.start.elapsed();
        self.method
            .admit(&state.world.machines[self.index], roles)?;
        (self.method.handler)(&mut Request {
            world: &mut state.world,
            index: self.index,
            is_admin: roles.is_some_and(|roles| roles.iter().any(|role| role == "os:admin")),
            messages: &self.messages,
            start_time: connection.shared.start_time,
        })
    }
}
