//! NICO's own objects.

mod clusters;
mod configurations;
mod followed;
mod machines;
mod operator;

use super::Detector;

/// In the order in which they are asked.
pub(super) const DETECTORS: &[&Detector] = &[
    &operator::DETECTOR,
    &machines::DETECTOR,
    &configurations::DETECTOR,
    &clusters::DETECTOR,
    &followed::DETECTOR,
];
