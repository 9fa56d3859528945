//! The API server as its clients see it. One program for all: each would instantiate the same
//! client and the same kinds again, which takes longer than the tests.

mod access;
mod behaviour;
mod controllers;
mod custom_resources;
mod deployments;
mod etcd;
mod faults;
mod inputs;
mod kube_client;
mod kube_runtime;
mod malformed;
mod metrics;
mod parsers;
mod quorum;
mod services;
mod several_servers;
mod storage;
mod support;
mod validation;
mod workloads;
