//! The API of a node.
//!
//! - `connection`, `grpc`: TLS, HTTP/2 and the framing of messages
//! - `route`: the way of a call to the nodes that it means, through holds and faults
//! - `methods`, `request`: the calls, and who may make them
//! - `actions`, `readings`, `etcd`, `streams`: their answers
//! - `resources`, `kinds`: COSI's service, and the resources behind it

mod actions;
mod connection;
mod etcd;
mod grpc;
mod kinds;
mod methods;
mod readings;
mod request;
mod resources;
mod route;
mod streams;

pub(super) use connection::Apid;
pub(super) use methods::is_call;
