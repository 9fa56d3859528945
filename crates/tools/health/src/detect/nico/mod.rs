//! NICO's own objects.

mod cleanup;
mod clusters;
mod configurations;
mod control_plane;
mod followed;
mod machines;
mod operator;
mod quorum;

use super::Detector;

/// In the order in which they are asked.
pub(super) const DETECTORS: &[&Detector] = &[
    &operator::DETECTOR,
    &quorum::DETECTOR,
    &cleanup::DETECTOR,
    &machines::DETECTOR,
    &configurations::DETECTOR,
    &clusters::DETECTOR,
    &followed::DETECTOR,
];
