//! Messages that all services share, after Talos' `api/common/common.proto` and Google's well-known
//! types.

use std::fmt;

use prost::{Enumeration, Message};

/// A request without fields (`google.protobuf.Empty`).
#[derive(Clone, PartialEq, Message)]
pub struct Empty {}

/// A length of time (`google.protobuf.Duration`).
#[derive(Clone, PartialEq, Message)]
pub struct Duration {
    /// Whole seconds.
    #[prost(int64, tag = "1")]
    pub seconds: i64,
    /// The rest, in nanoseconds.
    #[prost(int32, tag = "2")]
    pub nanos: i32,
}

/// A point in time (`google.protobuf.Timestamp`).
#[derive(Clone, PartialEq, Message)]
pub struct Timestamp {
    /// Seconds since 1970.
    #[prost(int64, tag = "1")]
    pub seconds: i64,
    /// The rest, in nanoseconds.
    #[prost(int32, tag = "2")]
    pub nanos: i32,
}

/// A message with the name of its type (`google.protobuf.Any`).
#[derive(Clone, PartialEq, Message)]
pub struct Any {
    /// The name of the type.
    #[prost(string, tag = "1")]
    pub type_url: String,
    /// The encoded message.
    #[prost(bytes = "vec", tag = "2")]
    pub value: Vec<u8>,
}

/// The outcome of a call that was passed on (`google.rpc.Status`).
#[derive(Clone, PartialEq, Message)]
pub struct RpcStatus {
    /// The gRPC code.
    #[prost(int32, tag = "1")]
    pub code: i32,
    /// The reason.
    #[prost(string, tag = "2")]
    pub message: String,
}

/// The origin of an answer that was passed on from another node.
#[derive(Clone, PartialEq, Message)]
pub struct Metadata {
    /// The node.
    #[prost(string, tag = "1")]
    pub hostname: String,
    /// If not empty, the call failed there, and the other fields of the answer mean nothing.
    #[prost(string, tag = "2")]
    pub error: String,
    /// The same failure with its code.
    #[prost(message, optional, tag = "3")]
    pub status: Option<RpcStatus>,
}

/// An answer that says nothing but that the call succeeded.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Acknowledgement {
    /// Its origin, if it was passed on.
    #[prost(message, optional, tag = "1")]
    pub metadata: Option<Metadata>,
}

/// A piece of a stream of bytes.
#[derive(Clone, PartialEq, Message)]
pub struct Data {
    /// Its origin, if it was passed on.
    #[prost(message, optional, tag = "1")]
    pub metadata: Option<Metadata>,
    /// The piece.
    #[prost(bytes = "vec", tag = "2")]
    pub bytes: Vec<u8>,
}

/// The failure of a sequence.
#[derive(Clone, PartialEq, Message)]
pub struct Error {
    /// The kind of failure.
    #[prost(enumeration = "ErrorCode", tag = "1")]
    pub code: i32,
    /// The reason.
    #[prost(string, tag = "2")]
    pub message: String,
}

/// The kinds of failure of a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum ErrorCode {
    /// It ran and failed.
    Fatal = 0,
    /// It never began, because another sequence runs.
    Locked = 1,
    /// Another sequence interrupted it.
    Canceled = 2,
}

/// One of a node's stores of images; since Talos 1.13.
#[derive(Clone, PartialEq, Message)]
pub struct ContainerdInstance {
    /// The containerd.
    #[prost(enumeration = "ContainerDriver", tag = "1")]
    pub driver: i32,
    /// The namespace in it.
    #[prost(enumeration = "ContainerdNamespace", tag = "2")]
    pub namespace: i32,
}

/// The two containerds of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum ContainerDriver {
    /// That of Talos' own services, which keeps its images in memory.
    Containerd = 0,
    /// That of Kubernetes, which keeps them on the disk.
    Cri = 1,
}

/// The namespaces of a containerd.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum ContainerdNamespace {
    /// Not set; it is refused.
    Unknown = 0,
    /// Installer, kubelet and etcd.
    System = 1,
    /// The images of Pods.
    Cri = 2,
}

/// The answer to a call of Talos without a stream: one entry for each node that was asked.
#[derive(Clone, PartialEq, Message)]
#[prost(skip_debug)]
pub(crate) struct Replies<M: Message + Default> {
    /// The entries.
    #[prost(message, repeated, tag = "1")]
    pub messages: Vec<M>,
}

impl<M: Message + Default> Replies<M> {}

impl<M: Message + Default + fmt::Debug> fmt::Debug for Replies<M> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_list().entries(&self.messages).finish()
    }
}
