//! The server: it listens, answers, and keeps a log of the requests.

use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{self, State};
use axum::http::Response;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use super::answer::Fault;
use super::chart::TestChart;
use super::content::Content;
use super::route::{OWNER, Options, Request, Routes, decoded};

const LONGEST_FORM: usize = 64 << 10;

/// An OCI registry and a Helm repository with the same charts, on one port of 127.0.0.1, without TLS.
/// It stops listening when it is dropped.
#[derive(Debug)]
pub struct Registry {
    port: u16,
    inner: Arc<Mutex<Inner>>,
    server: JoinHandle<io::Result<()>>,
}

#[derive(Debug)]
struct Inner {
    routes: Routes,
    /// Each with the part of a path that it is for. The last that fits counts.
    faults: Vec<(String, Fault)>,
    log: Vec<Request>,
}

impl Registry {
    /// Starts an empty registry that is open to all.
    ///
    /// # Errors
    /// When it cannot listen.
    pub async fn start() -> io::Result<Self> {
        Self::start_with(Options::default()).await
    }

    /// Starts an empty registry.
    ///
    /// # Errors
    /// When it cannot listen.
    pub async fn start_with(options: Options) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let port = listener.local_addr()?.port();
        let inner = Arc::new(Mutex::new(Inner {
            routes: Routes {
                options,
                port,
                content: Content::default(),
                tokens: BTreeMap::new(),
            },
            faults: Vec::new(),
            log: Vec::new(),
        }));
        let router = Router::new()
            .fallback(respond)
            .with_state(Arc::clone(&inner));
        let server = tokio::spawn(axum::serve(listener, router).into_future());
        Ok(Self {
            port,
            inner,
            server,
        })
    }

    /// `127.0.0.1:PORT`.
    pub fn host(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// The URL for a HelmRepository of the type `oci`.
    pub fn oci_base_url(&self) -> String {
        format!("oci://{}/{OWNER}", self.host())
    }

    /// The URL of a chart in the OCI registry. Flux needs `insecure` for it, and Helm `--plain-http`.
    pub fn oci_url(&self, name: &str) -> String {
        format!("{}/{name}", self.oci_base_url())
    }

    /// The URL of the Helm repository.
    pub fn repository_url(&self) -> String {
        format!("http://{}/repository", self.host())
    }

    /// Publishes a chart both ways, in the place of one with its version. Gives the digest of its manifest.
    pub fn push(&self, chart: &TestChart) -> String {
        lock(&self.inner).routes.content.push(chart)
    }

    /// Puts a container image where a chart is expected. Gives the digest of its manifest.
    pub fn push_image(&self, name: &str, tag: &str) -> String {
        lock(&self.inner).routes.content.push_image(name, tag)
    }

    /// Gives the manifest with this digest another tag, such as `latest`.
    pub fn tag(&self, name: &str, digest: &str, tag: &str) {
        let content = &mut lock(&self.inner).routes.content;
        let tags = &mut content.repository(name).tags;
        tags.insert(tag.to_owned(), digest.to_owned());
    }

    /// Lets all tokens expire.
    pub fn expire_tokens(&self) {
        lock(&self.inner).routes.tokens.clear();
    }

    /// Fails at every request from now on.
    pub fn fail(&self, fault: Fault) {
        self.fail_at("", fault);
    }

    /// Fails at the requests that have this text in their path, such as a chart's name or `/blobs/`.
    pub fn fail_at(&self, part_of_path: &str, fault: Fault) {
        let faults = &mut lock(&self.inner).faults;
        faults.push((part_of_path.to_owned(), fault));
    }

    /// Ends all faults.
    pub fn mend(&self) {
        lock(&self.inner).faults.clear();
    }

    /// The requests that came, in order.
    pub fn requests(&self) -> Vec<Request> {
        lock(&self.inner).log.clone()
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        self.server.abort();
    }
}

fn lock(inner: &Mutex<Inner>) -> MutexGuard<'_, Inner> {
    inner.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn respond(State(inner): State<Arc<Mutex<Inner>>>, http: extract::Request) -> Response<Body> {
    let (head, body) = http.into_parts();
    let form = to_bytes(body, LONGEST_FORM).await.unwrap_or_default();
    let form = String::from_utf8_lossy(&form);
    let header = |name: &str| {
        let values = head.headers.get_all(name).iter();
        Vec::from_iter(values.filter_map(|value| value.to_str().ok())).join(", ")
    };
    let request = Request {
        method: head.method.to_string(),
        path: decoded(head.uri.path()),
        query: head.uri.query().unwrap_or(&form).to_owned(),
        accepts_gzip: header("accept-encoding").contains("gzip"),
        accept: header("accept"),
        authorization: Some(header("authorization")).filter(|text| !text.is_empty()),
    };
    let (answer, fault) = {
        let mut inner = lock(&inner);
        let fault = inner.faults.iter().rfind(|it| request.path.contains(&it.0));
        let fault = fault.map(|it| it.1);
        let is_endless = fault == Some(Fault::EndlessPages);
        let answer = inner.routes.answer(&request, is_endless);
        inner.log.push(request);
        (answer, fault)
    };
    answer.send(fault, &head.uri.to_string()).await
}
