//! NICO's own objects.

mod cleanup;
mod clusters;
mod configurations;
mod control_plane;
mod followed;
mod machines;
mod operator;
mod quorum;
mod server;

use nico_api::explanation::Explanation;

use super::Detector;
use crate::issue::ObjectRef;

/// In the order in which they are asked.
pub(super) const DETECTORS: &[&Detector] = &[
    &server::SERVER,
    &server::SYNC,
    &operator::DETECTOR,
    &quorum::DETECTOR,
    &cleanup::DETECTOR,
    &machines::DETECTOR,
    &configurations::DETECTOR,
    &clusters::DETECTOR,
    &followed::DETECTOR,
];

/// The cluster that an explanation is about.
pub(crate) fn reference(explanation: &Explanation) -> ObjectRef {
    ObjectRef::new(
        "KubernetesCluster",
        &explanation.namespace,
        &explanation.cluster,
    )
}
