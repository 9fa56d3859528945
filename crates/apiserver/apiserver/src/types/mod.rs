//! Types of the built-in kinds: their fields, and their decoding and encoding as in Go.

mod decode;
mod shape;
mod zero_values;

pub(crate) use decode::{Type, decode_metadata};
pub(crate) use shape::open_api_definitions;
