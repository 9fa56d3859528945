//! `NET` rules: Ingresses, Gateway API, DNS and network policies.

pub(crate) mod dns;
pub(crate) mod gateway;
pub(crate) mod ingress;
pub(crate) mod policy;
