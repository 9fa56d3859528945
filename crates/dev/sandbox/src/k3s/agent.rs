//! `k3s agent`: a node that runs workloads. It waits for its server without a timeout.
//!
//! After `pkg/cli/agent/agent.go` and `pkg/agent/config/config.go` of k3s-io/k3s.

use std::path::Path;
use std::time::Duration;

use tokio::time::sleep;

use super::balancer::{Balancer, Discovery, remembered};
use super::certificates::{self, Pair, kubeconfig};
use super::kubelet::Kubelet;
use super::options::Options;
use super::remote::{Remote, RemoteError};
use super::supervisor::{NODE_NAME, NODE_PASSWORD};
use super::token::{Credentials, Token};
use super::{K3sError, Node, containers, internal, log, nodes, program};

const PASSWORD: &str = "/etc/rancher/node/password";
/// In the data directory.
pub(super) const KUBECONFIG: &str = "agent/kubelet.kubeconfig";

/// Between two tries to reach a server, and to get what it gives to nodes.
const CONNECT: Duration = Duration::from_secs(2);
const CONFIGURE: Duration = Duration::from_secs(5);

/// Joins the cluster and keeps its Node alive, for ever.
pub(super) async fn run(options: &Options, node: Node, token: &str) -> Result<(), K3sError> {
    let server = options.server.as_deref().ok_or(K3sError::NoServer)?;
    let token = Token::parse(token)?;
    let password = match &token.credentials {
        Credentials::Password(password) => password.clone(),
        // Nobody makes such tokens here, so no server knows it.
        Credentials::Bootstrap(token) => token.clone(),
    };
    let own = node_password()?;
    let known = remembered(server);
    let (url, authority) = connect(server, &known, &token).await;
    let remote = Remote::known_as(&url, "node", &password);
    let client = loop {
        let headers = [(NODE_NAME, node.name.as_str()), (NODE_PASSWORD, &own)];
        match remote
            .get(&program().endpoint("client-kubelet.crt"), &headers)
            .await
        {
            Ok(answer) => break pair(&answer),
            Err(error) => log::info(format!(
                "Waiting to retrieve agent configuration; server is not ready: {}",
                refusal(&error)
            )),
        }
        sleep(CONFIGURE).await;
    };
    containers::start(program().name(), node.address)
        .await
        .map_err(K3sError::Containers)?;
    super::check_kubelet_flags(options)?;
    let address = program().api_beside(&url);
    let kubeconfig = kubeconfig(&format!("https://{address}"), &authority, &client);
    certificates::write(&program().data(KUBECONFIG), &kubeconfig)?;
    let servers = Balancer::new(&kubeconfig, &address, &known).await;
    let servers = servers.map_err(internal)?;
    let kubelet = Kubelet {
        registration: nodes::registration(&node, None),
        name: node.name,
        address: node.address,
        version: node.version,
    };
    let discovery = Discovery {
        server,
        password: &password,
    };
    let discover = async |servers: &mut Balancer| servers.refresh(&discovery).await;
    kubelet.run(servers, discover).await;
    Ok(())
}

/// Waits for a server; gives its URL and the certificate of its authority. Those that the agent knew
/// before are asked as well.
async fn connect(server: &str, known: &[String], token: &Token) -> (String, String) {
    let known = known.iter().map(|api| program().supervisor_beside(api));
    let urls: Vec<String> = std::iter::once(server.to_owned()).chain(known).collect();
    loop {
        for url in &urls {
            let url = url.trim_end_matches('/');
            let why = match Remote::new(url).get("/cacerts", &[]).await {
                Ok(authority) => match token.check_authority(&authority) {
                    Ok(()) => return (url.to_owned(), authority),
                    Err(why) => why,
                },
                Err(error) => format!("failed to get CA certs: {error}"),
            };
            log::error(format!(
                "Failed to validate connection to cluster at {url}: {why}"
            ));
        }
        sleep(CONNECT).await;
    }
}

/// The password of this node, made when it first joins anything.
pub(super) fn node_password() -> Result<String, K3sError> {
    let path = Path::new(PASSWORD);
    if let Ok(password) = std::fs::read_to_string(path) {
        return Ok(password.trim().to_owned());
    }
    let password = format!("{:032x}", rand::random::<u128>());
    certificates::write(path, &format!("{password}\n"))?;
    Ok(password)
}

fn refusal(error: &RemoteError) -> String {
    if error.status() == Some(http::StatusCode::FORBIDDEN) {
        return format!(
            "Node password rejected, duplicate hostname or contents of '{PASSWORD}' may not match server \
             node-passwd entry, try enabling a unique node name with the --with-node-id flag"
        );
    }
    error.to_string()
}

/// The certificate comes first, and then its key.
fn pair(text: &str) -> Pair {
    let key = text.rfind("-----BEGIN ").unwrap_or(text.len());
    Pair {
        certificate: text[..key].to_owned(),
        key: text[key..].to_owned(),
    }
}
