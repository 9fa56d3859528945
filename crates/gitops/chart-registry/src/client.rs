//! The client: one way to ask every kind of source.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use nico_versions::Listed;

use crate::chart::Chart;
use crate::error::Error;
use crate::http::Transport;
use crate::index::{Entry, Index};
use crate::login::{Credentials, Logins};
use crate::memo::Memo;
use crate::oci::Oci;
use crate::options::Options;
use crate::repository::Repository;
use crate::source::Source;
use crate::url::Url;
use crate::{digest, folder};

/// A client for the run of one command.
///
/// It fetches the index of a repository once, and keeps it, or the failure to get it. Clones share
/// indexes and tokens. Requests are not repeated after a failure.
#[derive(Clone)]
pub struct Client(Arc<Shared>);

struct Shared {
    transport: Transport,
    /// The transports of sources with their own certificates, by URL.
    transports: Mutex<BTreeMap<String, Transport>>,
    logins: Logins,
    /// By the URL of the repository.
    indexes: Memo<Result<Arc<Index>, Error>>,
    /// By that and the name of the chart.
    entries: Memo<Result<Vec<Entry>, Error>>,
}

impl Client {
    /// A client. Nothing is read or asked before it is needed.
    pub fn new(options: Options) -> Self {
        Self(Arc::new(Shared {
            transport: Transport::new(options),
            transports: Mutex::default(),
            logins: Logins::new(),
            indexes: Memo::new(),
            entries: Memo::new(),
        }))
    }

    /// Adds the data of the Secret that a source refers to, for this source alone. The user's own logins come first.
    ///
    /// `name` stands for the Secret in messages. An error in place of the data continues that name to a sentence,
    /// which is shown if the source denies access.
    pub fn use_secret(
        &self,
        source: &Source,
        name: &str,
        data: Result<BTreeMap<String, String>, String>,
    ) {
        let (host, key) = match source {
            // An invalid URL is reported by the first request.
            Source::Oci { url, insecure } => match self.oci(url, *insecure) {
                Ok(oci) => {
                    let (host, repository) = oci.place();
                    (host.to_owned(), format!("{host}/{repository}"))
                }
                Err(_) => return,
            },
            Source::Repository { url, .. } => {
                let host = Url::parse(url).map_or_default(|url| url.host);
                (host, url.trim_end_matches('/').to_owned())
            }
            Source::Folder { .. } => return,
        };
        let data = data.map_err(|why| format!("{name} {why}"));
        let credentials = data.and_then(|data| Credentials::of_secret(&data, &host, name));
        self.0
            .logins
            .give(key, credentials.unwrap_or_else(Credentials::Unreadable));
    }

    /// Adds the CA and the client certificate in the Secret that a source refers to, for this source alone. The
    /// arguments are those of [`use_secret`](Self::use_secret), and an error is shown if a connection fails.
    pub fn use_certificates(
        &self,
        source: &Source,
        name: &str,
        data: Result<BTreeMap<String, String>, String>,
    ) {
        let (Source::Oci { url, .. } | Source::Repository { url, .. }) = source else {
            return;
        };
        let (key, usual) = (url.trim_end_matches('/'), &self.0.transport);
        let mut transports = self.transports();
        let known = transports.get(key);
        if known.is_some_and(|known| known.unused_certificates.is_none()) {
            return;
        }
        let data = data.map_err(|why| format!("{name} {why}"));
        let transport = data.and_then(|data| usual.with_certificates(&data, name));
        let transport = transport.unwrap_or_else(|why| {
            let mut transport = usual.clone();
            transport.unused_certificates = Some(why);
            transport
        });
        transports.insert(key.to_owned(), transport);
    }

    /// The versions of a chart, the highest first. Tags that are no versions are left out, so the list
    /// of an OCI registry can be empty.
    ///
    /// # Errors
    /// When the source fails, or does not have the chart.
    pub async fn versions(&self, source: &Source) -> Result<Vec<Listed>, Error> {
        let mut versions = match source {
            Source::Oci { url, insecure } => Box::pin(self.oci(url, *insecure)?.versions()).await?,
            Source::Repository { url, .. } => {
                let entries = Box::pin(self.entries(source, url)).await?;
                entries.into_iter().map(|entry| entry.listed).collect()
            }
            Source::Folder { path, chart } => {
                let found = folder::versions(path, chart)?;
                if found.is_empty() {
                    return Err(Error::no_chart(source));
                }
                found.into_iter().map(|(listed, _)| listed).collect()
            }
        };
        versions.sort_by(|a, b| (&b.version, &b.tag).cmp(&(&a.version, &a.tag)));
        versions.dedup_by(|a, b| a.tag == b.tag);
        Ok(versions)
    }

    /// One version of a chart, with every digest verified that the source tells.
    ///
    /// `reference` is a version or a tag, `sha256:…`, or `TAG@sha256:…`; it is no range. The digest is
    /// that of the manifest in a registry, and that of the archive in a Helm repository. A folder
    /// has no manifests: there it is a part of the name that `helm pull` gave, and is not verified.
    ///
    /// # Errors
    /// When the source fails, does not have the version, or hands out something that is no chart.
    pub async fn chart(&self, source: &Source, reference: &str) -> Result<Chart, Error> {
        match source {
            Source::Oci { url, insecure } => Box::pin(self.pull(url, *insecure, reference)).await,
            Source::Repository { url, .. } => Box::pin(self.download(source, url, reference)).await,
            Source::Folder { path, .. } => {
                let (source, path, reference) =
                    (source.clone(), path.clone(), reference.to_owned());
                aside(move || folder::chart(&source, &path, &reference)).await
            }
        }
    }

    fn transports(&self) -> MutexGuard<'_, BTreeMap<String, Transport>> {
        let transports = self.0.transports.lock();
        transports.unwrap_or_else(PoisonError::into_inner)
    }

    fn transport(&self, url: &str) -> Transport {
        let own = self.transports().get(url.trim_end_matches('/')).cloned();
        own.unwrap_or_else(|| self.0.transport.clone())
    }

    fn oci(&self, url: &str, insecure: bool) -> Result<Oci<'_>, Error> {
        Oci::new(self.transport(url), &self.0.logins, url, insecure)
    }

    fn repository(&self, url: &str) -> Result<Repository, Error> {
        let given = self.0.logins.given(url.trim_end_matches('/'));
        Repository::new(self.transport(url), url, given)
    }

    async fn pull(&self, url: &str, insecure: bool, reference: &str) -> Result<Chart, Error> {
        let (archive, digest) = self.oci(url, insecure)?.pull(reference).await?;
        let mut chart = unpack(archive, format!("{url} {reference}")).await?;
        chart.digest = Some(digest);
        Ok(chart)
    }

    async fn download(&self, source: &Source, url: &str, reference: &str) -> Result<Chart, Error> {
        let entries = self.entries(source, url).await?;
        let entry = match digest::in_reference(reference) {
            Some(digest) => entries
                .iter()
                .find(|it| it.digest.as_deref() == Some(digest)),
            None => {
                let exact = entries.iter().find(|it| it.listed.tag == reference);
                exact.or_else(|| entries.iter().find(|it| it.listed.is(reference)))
            }
        };
        let entry = entry.ok_or_else(|| Error::no_version(source, reference))?;
        // Repositories that have moved into a registry, such as Bitnami's, still have an index.
        if let Some(url) = entry.url.as_deref().filter(|url| url.starts_with("oci://")) {
            let tagged = url.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'));
            let (url, tag) = tagged.unwrap_or((url, &entry.listed.tag));
            return self.pull(url, false, tag).await;
        }
        let repository = self.repository(url)?;
        let (archive, url) = repository.archive(entry).await?;
        unpack(archive, url.to_string()).await
    }

    /// The entries of a chart in its index; at least one.
    async fn entries(&self, source: &Source, url: &str) -> Result<Vec<Entry>, Error> {
        let key = url.trim_end_matches('/');
        let read = async {
            let repository = self.repository(url)?;
            let fetch = async { repository.index().await.map(Arc::new) };
            let cell = self.0.indexes.cell(key);
            let index = cell.get_or_init(|| fetch).await.clone()?;
            let chart = source.chart().to_owned();
            match aside(move || index.entries(&chart)).await {
                Err(problem) => Err(repository.no_index(&problem)),
                Ok(entries) if entries.is_empty() => Err(Error::no_chart(source)),
                Ok(entries) => Ok(entries),
            }
        };
        let cell = self.0.entries.cell(&format!("{key} {}", source.chart()));
        cell.get_or_init(|| read).await.clone()
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Client({:?})", self.0.transport.options)
    }
}

async fn unpack(archive: Vec<u8>, place: String) -> Result<Chart, Error> {
    let chart = aside(move || Chart::from_archive(archive)).await;
    chart.map_err(|error| Error::broken(&place, &format!("is not a chart: {error}")))
}

/// Computes on another thread, so that the requests of the same task do not run out of time.
async fn aside<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match tokio::task::spawn_blocking(work).await {
        Ok(result) => result,
        Err(error) => std::panic::resume_unwind(error.into_panic()),
    }
}
