//! The user's choice of a control plane endpoint, and what follows from it. No I/O.

use std::net::{IpAddr, Ipv6Addr};

use nico_api::kubernetes_cluster::Endpoint;

use crate::init::Distribution;

const API_PORT: u16 = 6443;

/// The number of control plane nodes from which etcd survives the loss of one.
const HIGHLY_AVAILABLE: usize = 3;

const FLAGS: &str = "--virtual-ip ADDRESS or --load-balancer HOST[:PORT]";

/// The way in which clients reach the API of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndpointChoice(pub(super) Option<Endpoint>);

impl EndpointChoice {
    /// Clients connect to a single control plane node.
    pub const NONE: Self = Self(None);

    /// Parses an IP address that the control plane nodes will hold.
    ///
    /// # Errors
    /// If the text is not an address that a host can have in a subnet.
    pub fn virtual_ip(text: &str) -> Result<Self, String> {
        let address = text.parse::<IpAddr>().map_err(|_| {
            "expected an IP address without a prefix length or port, such as 10.0.0.10".to_owned()
        })?;
        let address = address.to_canonical();
        check_routable(address)?;
        Ok(Self::at(address.to_string(), API_PORT, true))
    }

    /// Parses the address of a load balancer: `HOST[:PORT]`, with an IPv6 address in brackets if it has a port.
    ///
    /// # Errors
    /// If the host or the port is invalid.
    pub fn load_balancer(text: &str) -> Result<Self, String> {
        let (host, port) = match text.rsplit_once(':') {
            Some((host, port)) if text.parse::<Ipv6Addr>().is_err() && !text.ends_with(']') => {
                (host, port.parse().ok().filter(|it| *it != 0))
            }
            _ => (text, Some(API_PORT)),
        };
        let in_brackets = host.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
        let host = match in_brackets.unwrap_or(host).parse::<IpAddr>() {
            Ok(address) => {
                check_routable(address.to_canonical())?;
                Some(address.to_canonical().to_string())
            }
            Err(_) => is_dns_name(host).then(|| host.to_ascii_lowercase()),
        };
        match host.zip(port) {
            Some((host, port)) => Ok(Self::at(host, port, false)),
            None => Err(
                "expected a DNS name or an IP address, and optionally a port, such as api.example:6443".to_owned(),
            ),
        }
    }

    /// Parses the answer to the question for a virtual IP.
    pub(super) fn from_answer(answer: &str) -> Result<Self, String> {
        match Vec::from_iter(answer.split_whitespace())[..] {
            ["none"] => Ok(Self::NONE),
            ["lb", address] => Self::load_balancer(address),
            [address] if address != "lb" => Self::virtual_ip(address),
            _ => Err("expected an IP address, `lb HOST[:PORT]` or `none`".to_owned()),
        }
    }

    fn at(host: String, port: u16, virtual_ip: bool) -> Self {
        Self(Some(Endpoint {
            host,
            port: port.into(),
            virtual_ip,
        }))
    }
}

fn check_routable(address: IpAddr) -> Result<(), String> {
    let is_local = match address {
        IpAddr::V4(address) => address.is_link_local() || address.is_broadcast(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    match is_local || address.is_loopback() || address.is_unspecified() || address.is_multicast() {
        true => Err(format!(
            "clients on other hosts cannot connect to {address}"
        )),
        false => Ok(()),
    }
}

/// A name whose last label is a number is a mistyped IPv4 address.
fn is_dns_name(text: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.trim_matches('-') == label
            && label
                .chars()
                .all(|it| it.is_ascii_alphanumeric() || it == '-')
    };
    let last = text.rsplit('.').next().unwrap_or(text);
    text.len() <= 253
        && text.split('.').all(is_label)
        && !last.chars().all(|it| it.is_ascii_digit())
}

/// The facts about a cluster from which the handling of its endpoint follows.
pub(super) struct Situation<'a> {
    pub(super) distribution: &'a Distribution,
    /// The endpoint in the manifest.
    pub(super) current: Option<&'a Endpoint>,
    /// The size of the control plane before this run, which is 0 for a new cluster.
    pub(super) previous_size: usize,
    pub(super) size: usize,
    /// Whether the KubernetesCluster exists in the management cluster.
    pub(super) is_deployed: bool,
    pub(super) can_ask: bool,
}

/// The next step for the endpoint of a cluster.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    Keep,
    /// The cluster gets no endpoint, and the user should know the consequence.
    Warn(String),
    Ask,
    Add(Endpoint),
}

impl Situation<'_> {
    /// Returns whether the control plane cannot get its new size without an endpoint.
    pub(super) fn requires_endpoint(&self) -> bool {
        self.distribution.needs_endpoint() && self.size > self.previous_size.max(1)
    }

    /// Returns the next step, or the reason why the `choice`, or the lack of one, cannot work.
    pub(super) fn decide(&self, choice: Option<&EndpointChoice>) -> Result<Step, String> {
        let (distribution, size) = (self.distribution, self.size);
        let desired = choice.and_then(|it| it.0.as_ref());
        if let Some(current) = self.current {
            return match choice.is_none() || desired == Some(current) {
                true => Ok(Step::Keep),
                false if distribution.needs_endpoint() && self.is_deployed => Err(format!(
                    "the cluster already has the endpoint {}, which {distribution} cannot change; omit the option",
                    current.host
                )),
                false => Err(format!(
                    "the cluster already has the endpoint {}, which nodes and clients may depend on; omit the option, \
                     or edit spec.controlPlaneEndpoint in its manifest",
                    current.host
                )),
            };
        }
        let is_required = self.requires_endpoint();
        if distribution.needs_endpoint() && self.is_deployed && (is_required || desired.is_some()) {
            return Err(format!(
                "a {distribution} cluster that was created without an endpoint can get neither an endpoint nor a second \
                 control plane node; create a new cluster with {FLAGS}"
            ));
        }
        let is_advised = self.previous_size < HIGHLY_AVAILABLE && size >= HIGHLY_AVAILABLE;
        match (desired, choice) {
            (Some(endpoint), _) => Ok(Step::Add(endpoint.clone())),
            (_, None) if self.can_ask && (is_required || is_advised) => Ok(Step::Ask),
            _ if is_required => Err(format!(
                "{distribution} needs an endpoint for {size} control plane nodes; use {FLAGS}, or a single control plane \
                 node"
            )),
            (_, None) if is_advised => Ok(Step::Warn(format!(
                "the cluster has no endpoint, so a kubeconfig stops working when the control plane node in it fails; \
                 before you push, run this command again with {FLAGS}"
            ))),
            (_, None) if distribution.needs_endpoint() && self.previous_size == 0 => {
                Ok(Step::Warn(format!(
                    "a {distribution} cluster without an endpoint can never get a second control plane node; to allow \
                     that, run this command again with {FLAGS} before you push"
                )))
            }
            _ => Ok(Step::Keep),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_a_virtual_ip_a_load_balancer_or_none() {
        let virtual_ip = |host: &str| Some(EndpointChoice::at(host.to_owned(), 6443, true));
        let balancer = |host: &str, port| Some(EndpointChoice::at(host.to_owned(), port, false));
        for (answer, expected) in [
            ("none", Some(EndpointChoice::NONE)),
            (" 10.0.0.10 ", virtual_ip("10.0.0.10")),
            ("FD00:0::10", virtual_ip("fd00::10")),
            ("::ffff:10.0.0.10", virtual_ip("10.0.0.10")),
            ("lb API.example", balancer("api.example", 6443)),
            ("lb 10.0.0.2:7443", balancer("10.0.0.2", 7443)),
            ("lb fd00::2", balancer("fd00::2", 6443)),
            ("lb [fd00::2]", balancer("fd00::2", 6443)),
            ("lb [fd00::2]:443", balancer("fd00::2", 443)),
        ] {
            assert_eq!(
                EndpointChoice::from_answer(answer).ok(),
                expected,
                "{answer}"
            );
        }
        let mistakes = ",y,lb,api.example,10.0.0.10/24,10.0.0.10:6443,10.0.0.010,10.0.0.10 10.0.0.9,127.0.0.1,0.0.0.0,\
            224.0.0.18,169.254.0.1,255.255.255.255,fe80::1,::1,lb https://api.example,lb api:0,lb api:65536,lb api:,\
            lb :6443,lb 10.0.0.256,lb a..b,lb -a,lb a_b,lb [api]:1,lb 127.0.0.1:6443";
        for mistake in mistakes.split(',') {
            assert!(EndpointChoice::from_answer(mistake).is_err(), "{mistake}");
        }
    }

    #[test]
    fn an_endpoint_is_asked_for_once_required_by_kubeadm_and_never_replaced() {
        const ADDRESS: &str = "10.0.0.10";
        for (name, (previous_size, size), facts, answer, expected) in [
            ("k3s", (0, 1), "terminal", "", "Keep"),
            ("k3s", (0, 2), "terminal", "", "Keep"),
            ("k3s", (0, 3), "terminal", "", "Ask"),
            ("k3s", (0, 3), "", "", "a kubeconfig stops working"),
            ("k3s", (0, 3), "terminal", "none", "Keep"),
            ("k3s", (0, 1), "", ADDRESS, "Add"),
            ("k3s", (2, 3), "terminal deployed", "", "Ask"),
            ("k3s", (3, 3), "terminal", "", "Keep"),
            ("k3s", (3, 5), "terminal", "", "Keep"),
            ("k3s", (3, 3), "deployed", ADDRESS, "Add"),
            ("k3s", (1, 3), "terminal endpoint", "", "Keep"),
            ("k3s", (3, 3), "endpoint", ADDRESS, "Keep"),
            ("k3s", (3, 3), "endpoint", "10.0.0.9", "already has"),
            ("k3s", (3, 3), "endpoint", "lb 10.0.0.10", "already has"),
            ("k3s", (3, 3), "endpoint", "none", "already has"),
            ("kubeadm", (0, 1), "terminal", "", "can never get"),
            ("kubeadm", (0, 1), "", "none", "Keep"),
            ("kubeadm", (0, 2), "terminal", "", "Ask"),
            ("kubeadm", (0, 3), "", "", "needs an endpoint"),
            ("kubeadm", (0, 3), "terminal", "none", "needs an endpoint"),
            ("kubeadm", (0, 3), "", "lb api", "Add"),
            ("kubeadm", (1, 1), "", ADDRESS, "Add"),
            ("kubeadm", (1, 1), "deployed", "", "Keep"),
            ("kubeadm", (1, 1), "deployed", ADDRESS, "can get neither"),
            (
                "kubeadm",
                (1, 3),
                "terminal deployed",
                "",
                "can get neither",
            ),
            ("kubeadm", (1, 3), "deployed endpoint", "", "Keep"),
            (
                "kubeadm",
                (3, 3),
                "deployed endpoint",
                "none",
                "cannot change",
            ),
        ] {
            let endpoint = EndpointChoice::virtual_ip(ADDRESS).unwrap().0;
            let situation = Situation {
                distribution: &name.parse().unwrap(),
                current: endpoint.as_ref().filter(|_| facts.contains("endpoint")),
                previous_size,
                size,
                is_deployed: facts.contains("deployed"),
                can_ask: facts.contains("terminal"),
            };
            let choice = EndpointChoice::from_answer(answer).ok();
            let step = format!("{:?}", situation.decide(choice.as_ref()));
            assert!(
                step.contains(expected),
                "{name}, {previous_size} to {size}, {facts}, {answer}: {step}"
            );
        }
    }
}
