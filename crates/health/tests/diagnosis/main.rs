//! `nico health`: recorded states of clusters, and live ones on the embedded API server.

mod cluster;
mod deep;
mod fixture;
mod live_worlds;
mod properties;
mod reconcile;
mod requests;
mod scenarios;
mod talos;
mod worlds;
