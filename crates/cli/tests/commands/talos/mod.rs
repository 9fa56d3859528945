//! `nico talos` as people run it, against the stand-in for Talos.
//!
//! Tests that name an issue of siderolabs/talos (`t#`), onedr0p/cluster-template (`c#`) or
//! home-operations/tuppr (`u#`) replay what went wrong there.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod apply;
mod formation;
mod kubernetes;
mod lab;
mod reading;
mod reset;
mod upgrade;
