//! `NET` rules: Ingresses, Gateway API, DNS and network policies.

pub mod dns;
pub mod gateway;
pub mod ingress;
pub mod policy;
