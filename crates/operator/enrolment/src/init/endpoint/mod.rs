//! Gives a cluster its control plane endpoint: from an option, or by asking the user.

mod choice;

use std::io;

use kube::api::ListParams;
use kube::{Api, ResourceExt};
use nico_api::KubernetesCluster;
use nico_api::kubernetes_cluster::Endpoint;

use super::manifests::Manifests;
use super::{Distribution, Options};
use crate::error::Error;
use crate::finding::Finding;
use crate::fleet::Fleet;
use crate::virtual_ip::ControlPlane;
pub use choice::EndpointChoice;
use choice::{Situation, Step};

/// Shows a question to the user and returns the answer, or `None` at the end of the input.
pub type Ask = fn(&str) -> io::Result<Option<String>>;

const PROMPT: &str = "Virtual IP:";

/// Returns the endpoint to add to the manifest of `cluster`, if any. `previous` is the cluster before this run.
pub(super) async fn choose(
    fleet: &Fleet,
    options: &Options,
    distribution: &Distribution,
    previous: Option<&KubernetesCluster>,
    cluster: &KubernetesCluster,
    manifests: &Manifests,
    notes: &mut Vec<String>,
) -> Result<Option<Endpoint>, Error> {
    let name = cluster.name_any();
    let clusters = Api::<KubernetesCluster>::namespaced(fleet.client().clone(), fleet.namespace());
    let situation = Situation {
        distribution,
        current: cluster.spec.control_plane_endpoint.as_ref(),
        previous_size: previous.map_or(0, |it| it.spec.control_plane.size()),
        size: cluster.spec.control_plane.size(),
        is_deployed: previous.is_some() && clusters.get_opt(&name).await?.is_some(),
        can_ask: options.ask.is_some(),
    };
    let refuse = |reason: String| {
        Error::Refused(format!("cannot set up the API of cluster {name}: {reason}"))
    };
    let survey = async || {
        let machines = fleet.machines().list(&ListParams::default()).await?;
        let others = manifests.objects("KubernetesCluster").into_iter();
        let others = Vec::from_iter(others.map(|(_, it)| it));
        Ok::<_, Error>(ControlPlane::survey(fleet, cluster, &machines.items, &others).await)
    };
    let step = situation.decide(options.endpoint.as_ref());
    let endpoint = match (step.map_err(refuse)?, options.ask) {
        (Step::Add(endpoint), _) => {
            if endpoint.virtual_ip {
                let warnings = check(&survey().await?, &endpoint).await;
                notes.extend(warnings.map_err(refuse)?);
            }
            Some(endpoint)
        }
        (Step::Ask, Some(ask)) => {
            let answer = ask_until_valid(ask, &situation, &survey().await?, notes).await;
            answer.map_err(refuse)?
        }
        (Step::Warn(warning), _) => {
            notes.push(format!("warning: {warning}"));
            None
        }
        (Step::Keep | Step::Ask, _) => None,
    };
    let balancer = endpoint.as_ref().filter(|it| !it.virtual_ip);
    if let Some((Endpoint { host, .. }, port)) = balancer.zip(distribution.join_port()) {
        notes.push(format!(
            "{host} must also forward port {port} to the control plane nodes, because {distribution} nodes join there"
        ));
    }
    Ok(endpoint)
}

async fn ask_until_valid(
    ask: Ask,
    situation: &Situation<'_>,
    control_plane: &ControlPlane<'_>,
    notes: &mut Vec<String>,
) -> Result<Option<Endpoint>, String> {
    let mut question = first_question(situation, &control_plane.subnets());
    loop {
        let answer = ask(&question).map_err(|error| format!("cannot read the answer: {error}"))?;
        let answer = answer.ok_or(
            "the question was not answered; use --virtual-ip, --load-balancer or --no-endpoint",
        )?;
        let attempt = async {
            let choice = EndpointChoice::from_answer(&answer)?;
            situation.decide(Some(&choice))?;
            if let Some(endpoint) = choice.0.as_ref().filter(|it| it.virtual_ip) {
                notes.extend(check(control_plane, endpoint).await?);
            }
            Ok::<_, String>(choice.0)
        };
        match attempt.await {
            Ok(endpoint) => return Ok(endpoint),
            Err(problem) => question = format!("  {problem}\n{PROMPT}"),
        }
    }
}

fn first_question(situation: &Situation<'_>, subnets: &[String]) -> String {
    let subnet = match subnets {
        [] => "their subnet".to_owned(),
        subnets => subnets.join(" or "),
    };
    let without = match situation.requires_endpoint() {
        true => "",
        false => " To continue without either, enter `none`.",
    };
    format!(
        "The {} control plane nodes can share a virtual IP, which keeps the API reachable when one of them fails.\n\
         Enter a free address in {subnet} that is outside the range of your DHCP server.\n\
         If you have a load balancer, enter `lb HOST[:PORT]`.{without}\n{PROMPT}",
        situation.size
    )
}

/// Runs the preflight checks for a virtual IP. Returns the warnings as notes, or the first failure.
async fn check(
    control_plane: &ControlPlane<'_>,
    endpoint: &Endpoint,
) -> Result<Vec<String>, String> {
    let findings = control_plane.check(&endpoint.host).await.into_iter();
    let results = findings.filter_map(|finding| match finding {
        Finding::Passed(_) => None,
        Finding::Warning(text) => Some(Ok(format!("warning: {text}"))),
        Finding::Failed(text) => Some(Err(text)),
    });
    results.collect()
}
