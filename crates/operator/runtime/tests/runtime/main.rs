//! Leader election and events against the embedded API server.

mod events;
mod leader;
