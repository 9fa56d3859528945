//! `nico health`: recorded states of clusters, and live ones on the embedded API server.

mod cluster;
mod control_plane;
mod deep;
mod fixture;
mod live_worlds;
mod pods;
mod properties;
mod reconcile;
mod requests;
mod scenarios;
mod talos;
mod worlds;
