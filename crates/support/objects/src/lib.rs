//! Defaults and validation of Kubernetes' own objects, beyond their schemas.
//!
//! Everything here is pure: a value goes in, a value or a list of problems comes out. [`problems`] is for who has
//! a manifest; the API server calls the modules by itself.

pub mod addresses;
pub mod admission;
pub mod autoscaling;
pub mod certificates;
pub mod cidr;
pub mod claims;
pub mod conditions;
pub mod container_hooks;
pub mod container_mounts;
pub mod container_variables;
pub mod containers;
pub mod core_kinds;
pub mod definitions;
pub mod downward_api;
pub mod endpoints;
pub mod events;
pub mod field_managers;
pub mod finalizers;
pub mod flow_control;
pub mod images;
pub mod ingress_classes;
pub mod job_rules;
pub mod job_status;
pub mod job_successes;
pub mod kinds;
pub mod labels;
pub mod limits;
pub mod names;
pub mod network_policies;
pub mod networking;
pub mod nodes;
pub mod pod_annotations;
pub mod pod_defaults;
pub mod pod_dns;
pub mod pod_failures;
pub mod pod_parts;
pub mod pod_placement;
pub mod pod_resize;
pub mod pod_systems;
pub mod pod_topology;
pub mod pod_volumes;
pub mod pods;
pub mod quantity;
pub mod quotas;
pub mod rbac;
pub mod references;
#[doc(hidden)]
pub mod removals;
pub mod resource_claims;
pub mod runtime_classes;
pub mod scaling;
pub mod schedule;
pub mod security_contexts;
pub mod security_profiles;
pub mod selectors;
pub mod service_ports;
pub mod service_types;
pub mod services;
pub mod status_rules;
pub mod storage;
pub mod storage_classes;
pub mod values;
pub mod volume_defaults;
pub mod volume_drivers;
pub mod volume_sources;
pub mod webhook_clients;
pub mod webhook_rules;
pub mod workload_rules;
pub mod workloads;
pub mod zero_values;

mod cause;
mod manifests;

pub use cause::Cause;
pub use kinds::Kind;
pub use manifests::problems;
