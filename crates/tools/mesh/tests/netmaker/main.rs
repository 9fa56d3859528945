//! The mesh against a stand-in for Netmaker and the embedded API server.

mod client;
mod convergence;
mod defects;
mod log;
mod proxy;
mod shared_network;
mod support;
