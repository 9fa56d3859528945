//! Messages that pull images and install them, after Talos' `api/machine/machine.proto`,
//! `image.proto` and `lifecycle.proto`.

use prost::{Message, Oneof};

use super::common::{ContainerdInstance, ContainerdNamespace};

/// The request of `MachineService/ImagePull`, the call of Talos up to 1.12.
#[derive(Clone, PartialEq, Message)]
pub struct ImagePullRequest {
    /// Where to.
    #[prost(enumeration = "ContainerdNamespace", tag = "1")]
    pub namespace: i32,
    /// The image.
    #[prost(string, tag = "2")]
    pub reference: String,
}

/// The request of `ImageService/Pull`.
#[derive(Clone, PartialEq, Message)]
pub struct ImageServicePullRequest {
    /// Where to.
    #[prost(message, optional, tag = "1")]
    pub containerd: Option<ContainerdInstance>,
    /// The image.
    #[prost(string, tag = "3")]
    pub image_ref: String,
}

/// A message of the stream of `ImageService/Pull`.
#[derive(Clone, PartialEq, Message)]
pub struct ImageServicePullResponse {
    /// Progress, or the end.
    #[prost(oneof = "Pulling", tags = "1, 2")]
    pub response: Option<Pulling>,
}

/// The progress or the end of a pull.
#[derive(Clone, PartialEq, Oneof)]
pub enum Pulling {
    /// The end: the name under which the image is stored.
    #[prost(string, tag = "1")]
    Name(String),
    /// Progress.
    #[prost(message, tag = "2")]
    PullProgress(PullProgress),
}

/// The progress of a pull.
#[derive(Clone, PartialEq, Message)]
pub struct PullProgress {
    /// The layer.
    #[prost(string, tag = "1")]
    pub layer_id: String,
    /// How far it is.
    #[prost(message, optional, tag = "2")]
    pub progress: Option<LayerProgress>,
}

/// The progress of a layer.
#[derive(Clone, PartialEq, Message)]
pub struct LayerProgress {
    /// 0 downloading, 1 downloaded, 2 extracting, 3 extracted, 4 there already.
    #[prost(int32, tag = "1")]
    pub status: i32,
    /// Bytes done.
    #[prost(int64, tag = "3")]
    pub offset: i64,
    /// Bytes in all.
    #[prost(int64, tag = "4")]
    pub total: i64,
}

/// The request of `LifecycleService/Upgrade`.
#[derive(Clone, PartialEq, Message)]
pub struct LifecycleUpgradeRequest {
    /// Where the installer was pulled to.
    #[prost(message, optional, tag = "1")]
    pub containerd: Option<ContainerdInstance>,
    /// The installer.
    #[prost(message, optional, tag = "2")]
    pub source: Option<InstallSource>,
}

/// An installer.
#[derive(Clone, PartialEq, Message)]
pub struct InstallSource {
    /// The name that the pull answered.
    #[prost(string, tag = "1")]
    pub image_name: String,
}

/// A message of the stream of `LifecycleService/Upgrade`.
#[derive(Clone, PartialEq, Message)]
pub struct LifecycleUpgradeResponse {
    /// Output, or the end.
    #[prost(message, optional, tag = "1")]
    pub progress: Option<InstallProgress>,
}

/// The progress of an installer.
#[derive(Clone, PartialEq, Message)]
pub struct InstallProgress {
    /// Output, or the end.
    #[prost(oneof = "Installing", tags = "1, 2")]
    pub response: Option<Installing>,
}

/// The output or the end of an installer.
#[derive(Clone, PartialEq, Oneof)]
pub enum Installing {
    /// Output.
    #[prost(string, tag = "1")]
    Message(String),
    /// The end. Anything but 0 is a failure, though the call succeeds.
    #[prost(int32, tag = "2")]
    ExitCode(i32),
}
