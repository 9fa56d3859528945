//! `nico talos` and `nico bootstrap` as people run them, against the stand-in for Talos.
//!
//! Tests that name an issue of siderolabs/talos (`t#`), onedr0p/cluster-template (`c#`) or
//! home-operations/tuppr (`u#`) replay what went wrong there.

mod apply;
mod bootstrap;
mod formation;
mod kubernetes;
mod lab;
mod reading;
mod render;
mod reset;
mod safety;
mod upgrade;
