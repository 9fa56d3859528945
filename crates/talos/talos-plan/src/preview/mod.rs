//! The plan that is shown before anything happens.
//!
//! - [`plan`]: its types
//! - [`steps`]: the steps of each node, and their order
//! - [`doubts`]: doubts and remarks

mod doubts;
mod plan;
mod steps;

pub use crate::way::Way;
pub use plan::{Kind, NodePlan, Plan, Step, Versions};
pub(crate) use steps::{describe_edit, describe_installation};

use crate::cluster::{Cluster, Node};
use crate::refusals::{self, Refusal};
use crate::request::{Goal, Request};

impl Plan {
    /// The plan of a command.
    pub fn of(cluster: &Cluster, request: &Request) -> Self {
        let hosts = || cluster.nodes.iter().filter_map(Node::host);
        let mut plan = Self {
            cluster: cluster.name.clone(),
            talos: Versions::of(hosts().map(|host| host.version), cluster.talos),
            kubernetes: Versions::of(cluster.kubernetes_versions(), cluster.kubernetes),
            nodes: steps::in_order(cluster, request),
            refusals: refusals::all(cluster, request),
            remarks: Vec::new(),
        };
        plan.remarks = doubts::remarks(cluster, request, &plan);
        if plan.refusals.is_empty() {
            let doubts = doubts::doubts(cluster, request, &plan).into_iter();
            match request.goal {
                Goal::Plan => plan
                    .remarks
                    .extend(doubts.map(|it| format!("Currently blocked: {it}."))),
                _ => {
                    plan.refusals = doubts
                        .map(|reason| Refusal { node: None, reason })
                        .collect();
                }
            }
        }
        plan
    }
}
