//! The cluster that gets Flux, and requests to its API server.

use std::fmt;
use std::time::Duration;

use http::Request;
use http::header::{ACCEPT, CONTENT_TYPE};
use kube::Client;
use nico_runtime::causes;
use nico_runtime::kubeconfig::CheckedKubeconfig;
use serde_json::Value;

use crate::error::Error;
use crate::manifest::{MANAGER, Manifest, items};

/// The time between two looks at something that is waited for.
pub(crate) const PACE: Duration = Duration::from_millis(500);

/// The time for one answer.
pub(crate) const ANSWER: Duration = Duration::from_secs(30);

/// The API server of a new cluster goes away for moments, for instance while the CNI starts.
const ATTEMPTS: u32 = 4;

const JSON: &str = "application/json";

/// A cluster, for this process and for `helm`.
#[derive(Clone)]
pub struct Target {
    /// A client with the rights of an administrator.
    pub client: Client,
    pub(crate) kubeconfig: String,
}

impl Target {
    /// A client, and a kubeconfig whose current context is the same cluster.
    pub fn new(client: Client, kubeconfig: String) -> Self {
        Self { client, kubeconfig }
    }

    /// The cluster of the current context of a kubeconfig. Nothing is sent yet.
    ///
    /// # Errors
    /// If the text is no usable kubeconfig, or names a program or a file.
    pub async fn of_kubeconfig(kubeconfig: String) -> Result<Self, Error> {
        let unusable =
            |why: String| Error::Invalid(format!("cannot use the cluster's kubeconfig: {why}"));
        let checked = CheckedKubeconfig::parse(&kubeconfig);
        let checked = checked.map_err(|refusal| unusable(refusal.to_string()))?;
        let config = checked.config().await;
        let config = config.map_err(|refusal| unusable(refusal.to_string()))?;
        let client = Client::try_from(config).map_err(|error| unusable(causes::chain(&error)))?;
        Ok(Self::new(client, checked.text()))
    }

    /// An object or a list; none if it, or its kind, does not exist.
    pub(crate) async fn get(&self, path: &str) -> Result<Option<Value>, Error> {
        found(self.send("GET", path, JSON, None).await)
    }

    /// The objects of a list; none if their kind does not exist.
    pub(crate) async fn list(&self, path: &str) -> Result<Vec<Value>, Error> {
        Ok(listed(self.get(path).await?))
    }

    /// The same with their metadata only.
    pub(crate) async fn list_metadata(&self, path: &str) -> Result<Vec<Value>, Error> {
        let accept =
            "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json";
        Ok(listed(found(self.send("GET", path, accept, None).await)?))
    }

    /// Applies on the server's side, and takes fields from other managers.
    pub(crate) async fn apply(&self, path: &str, object: &Value) -> Result<Value, Error> {
        let path = format!("{path}?fieldManager={MANAGER}&force=true");
        self.write("PATCH", &path, object).await
    }

    /// Any request with a body.
    pub(crate) async fn write(
        &self,
        method: &str,
        path: &str,
        body: &Value,
    ) -> Result<Value, Error> {
        self.send(method, path, JSON, Some(body)).await
    }

    /// The path of an object of any kind; none while the kind is not served.
    pub(crate) async fn path_of(&self, manifest: &Manifest) -> Result<Option<String>, Error> {
        let base = match manifest.0["apiVersion"].as_str().unwrap_or_default() {
            "v1" => "/api/v1".to_owned(),
            version => format!("/apis/{version}"),
        };
        let served = self.get(&base).await?.unwrap_or_default();
        let mut resources = items(&served["resources"]);
        Ok(resources.find_map(|resource| {
            let plural = resource["name"]
                .as_str()
                .filter(|name| !name.contains('/'))?;
            let scope = match resource["namespaced"] == true {
                true => format!("/namespaces/{}", manifest.namespace().unwrap_or("default")),
                false => String::new(),
            };
            (resource["kind"] == manifest.kind())
                .then(|| format!("{base}{scope}/{plural}/{}", manifest.name()))
        }))
    }

    async fn send(
        &self,
        method: &str,
        path: &str,
        accept: &str,
        body: Option<&Value>,
    ) -> Result<Value, Error> {
        let failed = |code, problem| Error::Api {
            doing: format!(
                "{} {}",
                if method == "GET" { "read" } else { "write" },
                path.split('?').next().unwrap_or(path)
            ),
            code,
            problem,
        };
        let format = if method == "PATCH" {
            "application/apply-patch+yaml"
        } else {
            JSON
        };
        let mut attempt = 0;
        loop {
            attempt += 1;
            let request = Request::builder().method(method).uri(path);
            let request = request.header(ACCEPT, accept).header(CONTENT_TYPE, format);
            let request = request.body(body.map_or_default(Value::to_string).into_bytes());
            let request = request.map_err(|error| failed(None, error.to_string()))?;
            let Ok(answer) = tokio::time::timeout(ANSWER, self.client.request_text(request)).await
            else {
                return Err(failed(
                    None,
                    format!("no response within {} s", ANSWER.as_secs()),
                ));
            };
            let error = match answer {
                Ok(text) => {
                    return serde_json::from_str(&text)
                        .map_err(|_| failed(None, "the response is not JSON".into()));
                }
                Err(error) => error,
            };
            let code = match &error {
                kube::Error::Api(status) => Some(status.code),
                _ => None,
            };
            if attempt == ATTEMPTS || code.is_some_and(|code| code < 500 && code != 429) {
                return Err(failed(code, causes::chain(&error)));
            }
            tokio::time::sleep(PACE * attempt).await;
        }
    }
}

fn found(answer: Result<Value, Error>) -> Result<Option<Value>, Error> {
    match answer {
        Err(Error::Api {
            code: Some(404), ..
        }) => Ok(None),
        other => other.map(Some),
    }
}

fn listed(list: Option<Value>) -> Vec<Value> {
    match list.map(|mut list| list["items"].take()) {
        Some(Value::Array(objects)) => objects,
        _ => Vec::new(),
    }
}

impl fmt::Debug for Target {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Target")
    }
}
