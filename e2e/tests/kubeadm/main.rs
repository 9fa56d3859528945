//! Long scenarios on real Kubernetes. They are ignored unless `./scripts/test --long` runs them.

mod cluster;
mod lifecycle;
mod rbac;
