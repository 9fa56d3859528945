//! Logging in to OCI registries, with a password or a token (distribution's "Token Authentication").
//!
//! A token or a password goes to the host and port that it is for. The one exception is the token
//! service of a registry: see [`is_own_service`].

mod challenge;
mod credentials;

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use http::{HeaderValue, StatusCode};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use self::challenge::Challenge;
use self::credentials::Secret;
pub(crate) use self::credentials::{Credentials, DOCKER_HUB};
use crate::document::text;
use crate::error::Error;
use crate::http::{Answer, Ask, REDIRECTS, Transport, Wanted};
use crate::memo::Memo;
use crate::url::Url;

const TOKEN: Wanted = Wanted {
    accept: "application/json",
    limit: 1 << 20,
    is_compressible: false,
};
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

pub(crate) struct Logins {
    /// By host.
    credentials: Memo<Credentials>,
    /// Those of the Secrets of sources, by `HOST/REPOSITORY` or by the URL of a Helm repository.
    given: Mutex<BTreeMap<String, Credentials>>,
    /// The last `Authorization` for an origin and a repository.
    granted: Mutex<BTreeMap<(String, String), HeaderValue>>,
}

impl Logins {
    pub(crate) fn new() -> Self {
        Self {
            credentials: Memo::new(),
            given: Mutex::default(),
            granted: Mutex::default(),
        }
    }

    /// Keeps the credentials of a source. The first usable ones count.
    pub(crate) fn give(&self, key: String, credentials: Credentials) {
        let mut given = self.given.lock().unwrap_or_else(PoisonError::into_inner);
        let known = given.remove(&key).unwrap_or(Credentials::None);
        given.insert(key, known.or(Some(credentials)));
    }

    pub(crate) fn given(&self, key: &str) -> Option<Credentials> {
        let given = self.given.lock().unwrap_or_else(PoisonError::into_inner);
        given.get(key).cloned()
    }

    /// Gets a URL of a repository. Follows redirects, and logs in where it is asked to. A refusal is
    /// an error; other statuses are for the caller.
    pub(crate) async fn get(
        &self,
        transport: &Transport,
        repository: &str,
        first: &Url,
        wanted: Wanted,
    ) -> Result<Answer, Error> {
        let mut url = first.clone();
        for _ in 0..=REDIRECTS {
            let key = (url.origin(), repository.to_owned());
            let known = self.granted().get(&key).cloned();
            let ask = |authorization| Ask {
                url: &url,
                wanted,
                authorization,
                form: None,
            };
            let mut answer = transport.send(ask(known.as_ref())).await?;
            let fresh;
            if answer.status == StatusCode::UNAUTHORIZED {
                fresh = self.log_in(transport, &answer, repository).await?;
                self.granted().insert(key, fresh.clone());
                answer = transport.send(ask(Some(&fresh))).await?;
            }
            if answer.is_refusal() {
                return Err(self.refusal(transport, &answer, repository).await);
            }
            match answer.redirect()? {
                Some(next) => url = next,
                None => return Ok(answer),
            }
        }
        Err(Error::broken(first, "redirects too many times"))
    }

    fn granted(&self) -> MutexGuard<'_, BTreeMap<(String, String), HeaderValue>> {
        self.granted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn credentials(
        &self,
        transport: &Transport,
        host: &str,
        repository: &str,
    ) -> Credentials {
        let cell = self.credentials.cell(host);
        let search = || Credentials::of_registry(&transport.options, host);
        let own = cell.get_or_init(search).await.clone();
        own.or(self.given(&format!("{host}/{repository}")))
    }

    async fn refusal(&self, transport: &Transport, answer: &Answer, repository: &str) -> Error {
        let url = &answer.url;
        let credentials = self.credentials(transport, &url.host, repository).await;
        let realm = offered(answer, "bearer").and_then(|it| url.join(it.parameters.get("realm")?));
        let plain = if url.is_tls { "" } else { " --plain-http" };
        answer.refused(match (&credentials, realm) {
            (Credentials::Found(_, place), Some(realm)) if !is_own_service(url, &realm) => format!(
                "it asks for the credentials from {place} to be sent to {}, but they are not \
                 meant for that host",
                realm.origin()
            ),
            _ => credentials.advice(&format!("helm registry login {}{plain}", url.host)),
        })
    }

    /// The `Authorization` that answers a challenge.
    async fn log_in(
        &self,
        transport: &Transport,
        refusal: &Answer,
        repository: &str,
    ) -> Result<HeaderValue, Error> {
        let credentials = self
            .credentials(transport, &refusal.url.host, repository)
            .await;
        let mut granted = None;
        if let Some(challenge) = offered(refusal, "bearer") {
            let realm = challenge.parameters.get("realm");
            let realm = refusal.follow(realm.map_or("", String::as_str))?;
            let query = token_query(&challenge, repository);
            if let Credentials::Found(secret, _) = &credentials
                && is_own_service(&refusal.url, &realm)
            {
                granted = token(transport, &realm, &query, Some(secret)).await?;
            }
            // A login that has expired does not close public charts.
            if granted.is_none() {
                granted = token(transport, &realm, &query, None).await?;
            }
        } else if offered(refusal, "basic").is_some() {
            granted = credentials.basic().cloned();
        }
        match granted {
            Some(value) => Ok(value),
            None => Err(self.refusal(transport, refusal, repository).await),
        }
    }
}

fn offered(answer: &Answer, scheme: &str) -> Option<Challenge> {
    let headers = answer.all("www-authenticate").into_iter();
    let mut all = headers.flat_map(challenge::parse);
    all.find(|challenge| challenge.scheme == scheme)
}

/// True if a token service may see the credentials of a registry: it is the same server, or both have
/// TLS and it is in the registry's domain, as `auth.docker.io` and `gitlab.com` are.
fn is_own_service(registry: &Url, service: &Url) -> bool {
    let name = |url: &Url| Some(url.uri()?.host()?.to_owned());
    let Some((ours, theirs)) = name(registry).zip(name(service)) else {
        return false;
    };
    let is_address = !ours.ends_with(|last: char| last.is_ascii_alphabetic());
    let domain = match ours.split_once('.') {
        Some((_, parent)) if parent.contains('.') && !is_address => parent,
        _ => &ours,
    };
    let is_near = theirs == domain || theirs.ends_with(&format!(".{domain}"));
    registry.origin() == service.origin() || registry.is_tls && service.is_tls && is_near
}

fn token_query(challenge: &Challenge, repository: &str) -> String {
    let usual = format!("repository:{repository}:pull");
    let scope = challenge.parameters.get("scope").unwrap_or(&usual);
    let mut query = format!("scope={}", utf8_percent_encode(scope, RESERVED));
    if let Some(service) = challenge.parameters.get("service") {
        query += &format!("&service={}", utf8_percent_encode(service, RESERVED));
    }
    query
}

/// Asks a token service. None if it refuses.
async fn token(
    transport: &Transport,
    realm: &Url,
    query: &str,
    secret: Option<&Secret>,
) -> Result<Option<HeaderValue>, Error> {
    let (mut url, mut authorization, mut form) = (realm.clone(), None, None);
    match secret {
        Some(Secret::Identity(token)) => {
            let token = utf8_percent_encode(token, RESERVED);
            let grant = "grant_type=refresh_token&client_id=nico";
            form = Some(format!("{grant}&{query}&refresh_token={token}"));
        }
        Some(Secret::Basic(value)) => authorization = Some(value),
        None => {}
    }
    if form.is_none() {
        url.query += if url.query.is_empty() { "?" } else { "&" };
        url.query += query;
    }
    for _ in 0..=REDIRECTS {
        let is_at_realm = url.origin() == realm.origin();
        let ask = Ask {
            url: &url,
            wanted: TOKEN,
            authorization: authorization.filter(|_| is_at_realm),
            form: form.clone().filter(|_| is_at_realm),
        };
        let answer = transport.send(ask).await?;
        if let Some(next) = answer.redirect()? {
            url = next;
            continue;
        }
        // OAuth 2 answers a grant that has expired with 400.
        if answer.is_refusal() || form.is_some() && answer.status == StatusCode::BAD_REQUEST {
            return Ok(None);
        }
        let answer = answer.success()?;
        let body = answer.json("token")?;
        let token = text(&body["token"]).or_else(|| text(&body["access_token"]));
        let value = token.and_then(|token| HeaderValue::try_from(format!("Bearer {token}")).ok());
        let mut value = value.ok_or_else(|| answer.broken("did not return a token"))?;
        value.set_sensitive(true);
        return Ok(Some(value));
    }
    Err(Error::broken(realm, "redirects too many times"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_stay_within_the_domain_of_their_registry() {
        for (registry, service, expected) in [
            ("https://ghcr.io", "https://ghcr.io", true),
            (
                "https://registry-1.docker.io",
                "https://auth.docker.io",
                true,
            ),
            ("https://registry.gitlab.com", "https://gitlab.com", true),
            ("https://git.example:5050", "https://git.example", true),
            ("http://registry.example", "http://registry.example", true),
            ("https://ghcr.io", "https://other.io", false),
            ("https://ghcr.io", "https://notghcr.io", false),
            ("https://r.a.co.uk", "https://b.co.uk", false),
            ("https://192.0.2.1", "https://193.0.2.1", false),
            ("https://r.a.example", "http://r.a.example", false),
            ("http://r.a.example", "https://auth.a.example", false),
            ("http://r.example:1", "http://r.example:2", false),
        ] {
            let urls = [registry, service].map(|url| Url::parse(url).unwrap());
            let found = is_own_service(&urls[0], &urls[1]);
            assert_eq!(found, expected, "{registry} {service}");
        }
    }
}
