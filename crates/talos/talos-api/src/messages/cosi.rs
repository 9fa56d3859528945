//! Messages of the service of resources, after COSI's `v1alpha1/state.proto` and `resource.proto`,
//! and Talos' `api/resource/config/config.proto`.

use prost::{Enumeration, Message};

use super::common::Timestamp;

/// The request for one resource.
#[derive(Clone, PartialEq, Message)]
pub struct GetRequest {
    /// Its namespace.
    #[prost(string, tag = "1")]
    pub namespace: String,
    /// Its type.
    #[prost(string, tag = "2")]
    pub r#type: String,
    /// Its id.
    #[prost(string, tag = "3")]
    pub id: String,
}

/// The request for all resources of a type.
#[derive(Clone, PartialEq, Message)]
pub struct ListRequest {
    /// Their namespace.
    #[prost(string, tag = "1")]
    pub namespace: String,
    /// Their type.
    #[prost(string, tag = "2")]
    pub r#type: String,
}

/// The answer to `Get`, and a message of the stream of `List`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct ResourceResponse {
    /// The resource.
    #[prost(message, optional, tag = "1")]
    pub resource: Option<Resource>,
}

/// The request for changes.
#[derive(Clone, PartialEq, Message)]
pub struct WatchRequest {
    /// The namespace.
    #[prost(string, tag = "1")]
    pub namespace: String,
    /// The type.
    #[prost(string, tag = "2")]
    pub r#type: String,
    /// One resource; all of the type if absent.
    #[prost(string, optional, tag = "3")]
    pub id: Option<String>,
    /// What is sent first.
    #[prost(message, optional, tag = "4")]
    pub options: Option<WatchOptions>,
    /// 1 for a client that understands all of [`WatchEventType`].
    #[prost(int32, tag = "5")]
    pub api_version: i32,
}

/// The beginning of a watch.
#[derive(Clone, PartialEq, Message)]
pub struct WatchOptions {
    /// Send what exists first.
    #[prost(bool, tag = "1")]
    pub bootstrap_contents: bool,
    /// Send so many past changes first.
    #[prost(int32, tag = "2")]
    pub tail_events: i32,
    /// Several changes may share a message.
    #[prost(bool, tag = "5")]
    pub aggregated: bool,
}

/// A change of a resource.
#[derive(Clone, PartialEq, Message)]
pub struct WatchEvent {
    /// The resource as it is now.
    #[prost(message, optional, tag = "1")]
    pub resource: Option<Resource>,
    /// The kind of change.
    #[prost(enumeration = "WatchEventType", tag = "2")]
    pub event_type: i32,
    /// The resource as it was.
    #[prost(message, optional, tag = "3")]
    pub old: Option<Resource>,
    /// Why the watch failed.
    #[prost(string, optional, tag = "4")]
    pub error: Option<String>,
}

/// The kinds of changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum WatchEventType {
    /// It is new.
    Created = 0,
    /// It has changed.
    Updated = 1,
    /// It is gone.
    Destroyed = 2,
    /// All that existed was sent.
    Bootstrapped = 3,
    /// The watch failed.
    Errored = 4,
    /// Only a bookmark.
    Noop = 5,
}

/// A resource.
#[derive(Clone, PartialEq, Message)]
pub struct Resource {
    /// Its identity.
    #[prost(message, optional, tag = "1")]
    pub metadata: Option<ResourceMetadata>,
    /// Its content.
    #[prost(message, optional, tag = "2")]
    pub spec: Option<Spec>,
}

/// The identity of a resource.
#[derive(Clone, PartialEq, Message)]
pub struct ResourceMetadata {
    /// Its namespace.
    #[prost(string, tag = "1")]
    pub namespace: String,
    /// Its type.
    #[prost(string, tag = "2")]
    pub r#type: String,
    /// Its id.
    #[prost(string, tag = "3")]
    pub id: String,
    /// A number that counts its changes.
    #[prost(string, tag = "4")]
    pub version: String,
    /// The controller that writes it.
    #[prost(string, tag = "5")]
    pub owner: String,
    /// `running` or `tearingDown`.
    #[prost(string, tag = "6")]
    pub phase: String,
    /// When it was made.
    #[prost(message, optional, tag = "7")]
    pub created: Option<Timestamp>,
    /// When it changed last.
    #[prost(message, optional, tag = "8")]
    pub updated: Option<Timestamp>,
}

/// The content of a resource, twice. `Debug` leaves it out, since it may be secret.
#[derive(Clone, PartialEq, Message)]
#[prost(skip_debug)]
pub struct Spec {
    /// As a message of the resource's own type.
    #[prost(bytes = "vec", tag = "1")]
    pub proto_spec: Vec<u8>,
    /// As YAML.
    #[prost(string, tag = "2")]
    pub yaml_spec: String,
}

/// The `proto_spec` of a machine configuration. `Debug` leaves it out.
#[derive(Clone, PartialEq, Message)]
#[prost(skip_debug)]
pub(crate) struct MachineConfigSpec {
    /// The YAML documents.
    #[prost(bytes = "vec", tag = "1")]
    pub yaml_marshalled: Vec<u8>,
}
