//! Charts in Helm repositories: an index, and the archives that it names.

use http::StatusCode;

use crate::digest;
use crate::error::Error;
use crate::http::{Answer, Ask, REDIRECTS, Transport, Wanted};
use crate::index::{Entry, Index};
use crate::login::Credentials;
use crate::oci::ARCHIVE;
use crate::url::{Url, without_secrets};

const INDEX: Wanted = Wanted {
    accept: "*/*",
    limit: 100 << 20,
    is_compressible: true,
};

pub(crate) struct Repository {
    transport: Transport,
    /// The URL of `index.yaml`.
    pub(crate) index: Url,
    credentials: Credentials,
}

impl Repository {
    pub(crate) fn new(
        transport: Transport,
        url: &str,
        given: Option<Credentials>,
    ) -> Result<Self, Error> {
        let mut index = Url::parse(url).ok_or_else(|| {
            let url = without_secrets(url);
            Error::invalid(&format!(
                "{url} is not a repository URL such as https://charts.example.org"
            ))
        })?;
        index.path = format!("{}/index.yaml", index.path.trim_end_matches('/'));
        Ok(Self {
            credentials: Credentials::of_repository(&transport.options, url).or(given),
            transport,
            index,
        })
    }

    pub(crate) async fn index(&self) -> Result<Index, Error> {
        let answer = self.get(&self.index, INDEX).await?;
        if answer.status == StatusCode::NOT_FOUND {
            let problem = "was not found (404): the URL is wrong, or the repository has moved";
            return Err(Error::broken(&self.index, problem));
        }
        Index::read(&answer.success()?.body).map_err(|problem| self.no_index(&problem))
    }

    pub(crate) fn no_index(&self, problem: &str) -> Error {
        Error::broken(&self.index, &format!("is not a chart index: {problem}"))
    }

    /// The archive of an entry, and its URL.
    pub(crate) async fn archive(&self, entry: &Entry) -> Result<(Vec<u8>, Url), Error> {
        let reference = entry.url.as_deref().unwrap_or_default();
        let url = self.index.join(reference).filter(|_| !reference.is_empty());
        let mut url = url.ok_or_else(|| {
            let problem = format!("has no HTTP URL for version {}", entry.listed.tag);
            Error::broken(&self.index, &problem)
        })?;
        // Helm hands the query of a repository on to its relative URLs: it can be a signature.
        if !reference.contains("//") && url.query.is_empty() {
            url.query.clone_from(&self.index.query);
        }
        let archive = self.get(&url, ARCHIVE).await?.success()?.body;
        if let Some(promised) = &entry.digest {
            digest::verify(&url, &archive, promised)?;
        }
        Ok((archive, url))
    }

    async fn get(&self, first: &Url, wanted: Wanted) -> Result<Answer, Error> {
        let mut url = first.clone();
        for _ in 0..=REDIRECTS {
            let is_own = url.origin() == self.index.origin();
            let ask = Ask {
                url: &url,
                wanted,
                authorization: self.credentials.basic().filter(|_| is_own),
                form: None,
            };
            let answer = self.transport.send(ask).await?;
            if answer.is_refusal() {
                return Err(answer.refused(self.advice(is_own)));
            }
            match answer.redirect()? {
                Some(next) => url = next,
                None => return Ok(answer),
            }
        }
        Err(Error::broken(first, "redirects too many times"))
    }

    fn advice(&self, is_own: bool) -> String {
        let index = self.index.to_string();
        let url = index.trim_end_matches("/index.yaml");
        if is_own {
            let command = format!("helm repo add NAME {url} --username USER");
            self.credentials.advice(&command)
        } else {
            format!("{url} refers to this host, but its credentials are not sent to other hosts")
        }
    }
}
