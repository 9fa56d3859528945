//! The answers of a working registry. Pure, but for the drawing of tokens.
//!
//! `/v2/` follows the OCI distribution specification ("Pull", "Content Discovery"), `/token` the "Token
//! Authentication Specification" of distribution/distribution, and `/repository/` Helm's "Chart
//! Repository Guide".

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use percent_encoding::percent_decode_str;
use serde_json::json;
use uuid::Uuid;

use super::answer::{Answer, BYTES};
use super::content::{Content, MANIFEST, Repository};

/// The path of all charts in the registry.
pub(super) const OWNER: &str = "charts";
const SERVICE: &str = "sandbox";

/// The habits of a registry. By default it is open to all, and has one page of tags.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The OCI registry wants a Bearer token, also from anonymous users, as ghcr.io does.
    pub token: bool,
    /// The user and the password without which there is no chart, and no token. The password is
    /// also good as a refresh token.
    pub password: Option<(String, String)>,
    /// The most tags on a page, whatever the client asks for.
    pub page_size: Option<usize>,
    /// Blobs and archives are at another host, `localhost`. As S3 does for a signed URL, it refuses a
    /// request that has an `Authorization`.
    pub redirect_blobs: bool,
}

/// A request that came.
#[derive(Clone, Debug)]
pub struct Request {
    /// Its method.
    pub method: String,
    /// Its path, decoded.
    pub path: String,
    /// Its query without the question mark, or the form that it posts.
    pub query: String,
    /// Its header `Accept`.
    pub accept: String,
    /// True if it has `Accept-Encoding: gzip`.
    pub accepts_gzip: bool,
    /// Its header `Authorization`.
    pub authorization: Option<String>,
}

impl Request {
    fn parameters(&self, name: &str) -> Vec<String> {
        let pairs = self.query.split('&').filter_map(|it| it.split_once('='));
        let values = pairs.filter(|pair| pair.0 == name);
        values.map(|pair| decoded(pair.1)).collect()
    }
}

pub(super) fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

#[derive(Debug)]
pub(super) struct Routes {
    pub(super) options: Options,
    pub(super) port: u16,
    pub(super) content: Content,
    /// The scopes of each `Authorization` that was handed out.
    pub(super) tokens: BTreeMap<String, Vec<String>>,
}

impl Routes {
    pub(super) fn answer(&mut self, request: &Request, is_endless: bool) -> Answer {
        if !matches!(request.method.as_str(), "GET" | "HEAD") && request.path != "/token" {
            return Answer::error(405, "UNSUPPORTED");
        }
        let path = request.path.strip_prefix('/').unwrap_or_default();
        let found = match path.split_once('/').unwrap_or((path, "")) {
            ("v2", rest) => Some(self.oci(request, rest, is_endless)),
            ("token", "") => Some(self.token(request)),
            ("repository", _) if !self.knows_password(request) => Some(basic_challenge()),
            ("repository", "index.yaml") => {
                let index = Answer::new(200, "text/yaml", self.content.index());
                Some(if request.accepts_gzip {
                    index.compressed()
                } else {
                    index
                })
            }
            ("repository", rest) => rest
                .strip_prefix("archives/")
                .and_then(|name| self.content.archives.get(name))
                .map(|digest| self.blob(digest)),
            ("store", _) if request.authorization.is_some() => Some(Answer::new(
                400,
                "text/plain",
                "A signed URL takes no login.",
            )),
            ("store", digest) if request.parameters("signature") == ["valid"] => {
                let blob = self.content.blobs.get(digest);
                blob.map(|bytes| Answer::new(200, BYTES, bytes.clone()))
            }
            _ => None,
        };
        found.unwrap_or_else(|| Answer::new(404, "text/plain", "Not found."))
    }

    fn knows_password(&self, request: &Request) -> bool {
        let password = self.options.password.as_ref();
        password.is_none_or(|(user, password)| {
            let both = BASE64_STANDARD.encode(format!("{user}:{password}"));
            request.authorization == Some(format!("Basic {both}"))
        })
    }

    fn token(&mut self, request: &Request) -> Answer {
        let password = self.options.password.as_ref().map(|it| it.1.as_str());
        // "OAuth2 Token Authentication" of distribution/distribution.
        let is_refresh = request.method == "POST";
        if is_refresh {
            let is_valid = request.parameters("grant_type") == ["refresh_token"]
                && !request.parameters("client_id").is_empty()
                && password.is_some_and(|it| request.parameters("refresh_token") == [it]);
            if !is_valid {
                return Answer::new(400, "application/json", r#"{"error":"invalid_grant"}"#);
            }
        } else if !self.knows_password(request)
            || password.is_none() && request.authorization.is_some()
        {
            // A wrong login is refused also where none is needed.
            return Answer::error(401, "UNAUTHORIZED");
        }
        if request.parameters("service") != [SERVICE] {
            return Answer::error(400, "UNSUPPORTED");
        }
        let token = Uuid::new_v4().simple().to_string();
        let scopes = request.parameters("scope");
        self.tokens.insert(format!("Bearer {token}"), scopes);
        let field = if is_refresh { "access_token" } else { "token" };
        Answer::new(200, "application/json", json!({field: token}).to_string())
    }

    /// The refusal of a request that may not read the repository of this name.
    fn challenge(&self, request: &Request, name: Option<&str>) -> Option<Answer> {
        if !self.options.token {
            return (!self.knows_password(request)).then(basic_challenge);
        }
        let scope = name.map(|name| format!("repository:{name}:pull"));
        let shown = request.authorization.as_deref().unwrap_or_default();
        let granted = self.tokens.get(shown);
        if granted.is_some_and(|all| scope.as_ref().is_none_or(|scope| all.contains(scope))) {
            return None;
        }
        let realm = format!("http://127.0.0.1:{}/token", self.port);
        let mut challenge = format!("Bearer realm=\"{realm}\",service=\"{SERVICE}\"");
        challenge.extend(scope.map(|scope| format!(",scope=\"{scope}\"")));
        Some(Answer::error(401, "UNAUTHORIZED").with("www-authenticate", challenge))
    }

    fn oci(&self, request: &Request, path: &str, is_endless: bool) -> Answer {
        let [last, kind, name] = Vec::from_iter(path.rsplitn(3, '/'))[..] else {
            return match path {
                "" => self.challenge(request, None),
                _ => Some(Answer::error(404, "UNSUPPORTED")),
            }
            .unwrap_or_else(|| Answer::new(200, "application/json", "{}"));
        };
        if let Some(refusal) = self.challenge(request, Some(name)) {
            return refusal;
        }
        let chart = name.strip_prefix(&format!("{OWNER}/")).unwrap_or_default();
        let repository = self.content.repositories.get(chart);
        match (kind, repository) {
            ("tags", Some(repository)) if last == "list" => {
                self.tags(request, name, repository, is_endless)
            }
            ("manifests", Some(repository)) => manifest(request, repository, last),
            // distribution/distribution does not tell here that the name is unknown.
            ("manifests", None) => Answer::error(404, "MANIFEST_UNKNOWN"),
            ("blobs", Some(it)) if it.blobs.iter().any(|digest| digest == last) => self.blob(last),
            ("blobs", _) => Answer::error(404, "BLOB_UNKNOWN"),
            _ => Answer::error(404, "NAME_UNKNOWN"),
        }
    }

    fn tags(&self, request: &Request, name: &str, of: &Repository, is_endless: bool) -> Answer {
        let asked = request.parameters("n").pop().and_then(|n| n.parse().ok());
        let sizes = asked.into_iter().chain(self.options.page_size);
        let size = sizes.min().unwrap_or(usize::MAX);
        let last = request.parameters("last").pop().unwrap_or_default();
        let mut later = of.tags.keys().filter(|tag| **tag > last).cloned();
        let mut page = Vec::from_iter(later.by_ref().take(size));
        if is_endless {
            page.push(format!("{last}z"));
        }
        let body = json!({"name": name, "tags": page}).to_string();
        let answer = Answer::new(200, "application/json", body);
        match page.last().filter(|_| is_endless || later.next().is_some()) {
            None => answer,
            Some(last) => {
                let next = format!("/v2/{name}/tags/list?last={last}&n={}", page.len());
                answer.with("link", format!("<{next}>; rel=\"next\""))
            }
        }
    }

    fn blob(&self, digest: &str) -> Answer {
        if self.options.redirect_blobs {
            let store = format!("http://localhost:{}/store", self.port);
            return Answer::redirect(format!("{store}/{digest}?signature=valid"));
        }
        Answer::new(200, BYTES, self.content.blobs[digest].clone())
            .with("docker-content-digest", digest.to_owned())
    }
}

fn manifest(request: &Request, repository: &Repository, reference: &str) -> Answer {
    let digest = repository.tags.get(reference);
    let digest = digest.map_or(reference, String::as_str);
    // distribution/distribution hides a manifest of OCI from a client that does not name its type.
    match repository.manifests.get(digest) {
        Some(bytes) if request.accept.contains(MANIFEST) => {
            let answer = Answer::new(200, MANIFEST, bytes.clone());
            answer.with("docker-content-digest", digest.to_owned())
        }
        _ => Answer::error(404, "MANIFEST_UNKNOWN"),
    }
}

fn basic_challenge() -> Answer {
    let challenge = format!("Basic realm=\"{SERVICE}\"");
    Answer::error(401, "UNAUTHORIZED").with("www-authenticate", challenge)
}
