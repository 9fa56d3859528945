//! The embedded API server, and requests to it in plain JSON.

use std::net::{Ipv4Addr, SocketAddr};

use http::Method;
use http::header::CONTENT_TYPE;
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use nico_apiserver::Server;
use serde_json::{Value, json};

use crate::talos::certificates::Error;

/// The API server behind all control planes.
pub struct Kubernetes {
    server: Server,
    pub api: Api,
}

/// A client that does not go through a node.
#[derive(Clone)]
pub struct Api(pub Client);

impl Kubernetes {
    /// Its certificate is good for `addresses`.
    pub async fn start(addresses: &[Ipv4Addr]) -> Result<Self, Error> {
        let mut builder = Server::builder().simulate_workloads(true);
        for address in addresses {
            builder = builder.advertise_name(address.to_string());
        }
        let server = builder.start().await?;
        let api = Api::connect(server.kubeconfig()).await?;
        Ok(Self { server, api })
    }

    pub fn address(&self) -> SocketAddr {
        self.server.address()
    }

    /// The kubeconfig that does not go through a node.
    pub fn direct_kubeconfig(&self) -> &str {
        self.server.kubeconfig()
    }

    /// An administrator's kubeconfig, with the names that Talos gives.
    pub fn kubeconfig(&self, name: &str, server: &str) -> String {
        let own: Value = serde_saphyr::from_str(self.server.kubeconfig()).unwrap_or_default();
        let (admin, mut cluster) = (
            format!("admin@{name}"),
            own["clusters"][0]["cluster"].clone(),
        );
        cluster["server"] = server.into();
        let context = json!({"cluster": name, "namespace": "default", "user": admin});
        let kubeconfig = json!({
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": name, "cluster": cluster}],
            "users": [{"name": admin, "user": own["users"][0]["user"]}],
            "contexts": [{"name": admin, "context": context}],
            "current-context": admin,
        });
        let options = serde_saphyr::ser_options! { prefer_block_scalars: false };
        serde_saphyr::to_string_with_options(&kubeconfig, options)
            .unwrap_or_else(|_| kubeconfig.to_string())
    }
}

/// None for these statuses, which are no failure to the caller.
pub fn unless(codes: &[u16], result: kube::Result<Value>) -> kube::Result<Option<Value>> {
    match result {
        Err(kube::Error::Api(status)) if codes.contains(&status.code) => Ok(None),
        result => result.map(Some),
    }
}

impl Api {
    pub async fn connect(kubeconfig: &str) -> Result<Self, Error> {
        let kubeconfig = Kubeconfig::from_yaml(kubeconfig)?;
        let options = KubeConfigOptions::default();
        let mut config = Config::from_custom_kubeconfig(kubeconfig, &options).await?;
        // A budget refuses with 429, and the server is on this machine.
        (config.default_retry, config.proxy_url) = (false, None);
        Ok(Self(Client::try_from(config)?))
    }

    async fn send(&self, method: Method, path: &str, body: Option<&Value>) -> kube::Result<Value> {
        let media = match method {
            Method::PATCH => "application/merge-patch+json",
            _ => "application/json",
        };
        let request = http::Request::builder().method(method).uri(path);
        let body = body.map(Value::to_string).unwrap_or_default();
        let request = request.header(CONTENT_TYPE, media).body(body.into_bytes());
        self.0
            .request(request.map_err(kube::Error::HttpError)?)
            .await
    }

    pub async fn get(&self, path: &str) -> kube::Result<Option<Value>> {
        unless(&[404], self.send(Method::GET, path, None).await)
    }

    pub async fn list(&self, path: &str) -> kube::Result<Vec<Value>> {
        match self.send(Method::GET, path, None).await?["items"].take() {
            Value::Array(items) => Ok(items),
            _ => Ok(Vec::new()),
        }
    }

    pub async fn create(&self, path: &str, object: &Value) -> kube::Result<Value> {
        self.send(Method::POST, path, Some(object)).await
    }

    pub async fn patch(&self, path: &str, patch: &Value) -> kube::Result<Value> {
        self.send(Method::PATCH, path, Some(patch)).await
    }

    /// At once, if it is there.
    pub async fn delete(&self, path: &str) -> kube::Result<()> {
        let options = json!({"gracePeriodSeconds": 0});
        unless(
            &[404],
            self.send(Method::DELETE, path, Some(&options)).await,
        )
        .map(drop)
    }
}
