//! Requests: path, query, headers and body.

pub(crate) mod body;
pub(crate) mod field_selector;
pub(crate) mod media;
pub(crate) mod options;
pub(crate) mod path;
mod protobuf;
mod query;
mod selectable_field;
pub(crate) mod warnings;
pub(crate) mod yaml;

use std::sync::Arc;

use http::{HeaderMap, Method};
use nico_objects::field_managers;

use crate::identity::Identity;
use crate::status::Status;

use media::Wanted;
use warnings::Warnings;

/// A request, read completely.
#[derive(Debug)]
pub(crate) struct Request {
    /// The method.
    pub method: Method,
    /// The path, still encoded.
    pub path: String,
    /// The decoded query.
    pub query: options::Query,
    /// The headers.
    pub headers: HeaderMap,
    /// The body, may be empty.
    pub body: bytes::Bytes,
    /// Who sends it.
    pub identity: Arc<Identity>,
    /// What to warn its sender of.
    pub warnings: Warnings,
}

impl Request {
    /// A header's text.
    pub(crate) fn header(&self, name: &http::HeaderName) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }

    /// What the client wants to get.
    ///
    /// # Errors
    /// 406 if nothing that it accepts can be made.
    pub(crate) fn wanted(&self) -> Result<Wanted, Status> {
        let mut wanted = media::negotiate(self.header(&http::header::ACCEPT))?;
        wanted.pretty |= self.is_for_people();
        Ok(wanted)
    }

    /// Whether the query asks for indented JSON, or the program shows to people what it gets.
    fn is_for_people(&self) -> bool {
        if let Some(asked) = self.query.get("pretty") {
            return ["1", "t", "T", "true", "TRUE", "True"].contains(&asked);
        }
        let agent = self.header(&http::header::USER_AGENT).unwrap_or_default();
        let shows = |program: &&str| agent.starts_with(program);
        ["curl", "Wget", "Mozilla/5.0"].iter().any(shows)
    }

    /// The field manager of writes that name none: the user agent's product.
    pub(crate) fn default_manager(&self) -> String {
        let agent = self.headers.get(http::header::USER_AGENT);
        let agent = agent.map(|agent| String::from_utf8_lossy(agent.as_bytes()));
        let product = agent.as_deref().unwrap_or_default().split('/').next();
        let mut name: String = product
            .into_iter()
            .flat_map(str::chars)
            .filter(|character| !character.is_control())
            .collect();
        name.truncate(name.floor_char_boundary(field_managers::LONGEST));
        if name.is_empty() {
            return "unknown".to_owned();
        }
        name
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(agent: &str, query: &str, accept: &str) -> Request {
        let header = |text: &str| http::HeaderValue::from_bytes(text.as_bytes()).unwrap();
        let pair = query.split_once('=');
        let pair = pair.map(|(key, value)| (key.to_owned(), value.to_owned()));
        Request {
            method: Method::GET,
            path: "/api".to_owned(),
            query: options::Query(pair.into_iter().collect()),
            headers: HeaderMap::from_iter([
                (http::header::USER_AGENT, header(agent)),
                (http::header::ACCEPT, header(accept)),
            ]),
            body: bytes::Bytes::new(),
            identity: Arc::default(),
            warnings: Warnings::default(),
        }
    }

    #[test]
    fn a_program_writes_under_the_name_before_the_first_slash() {
        let long = "ä".repeat(70);
        for (agent, manager) in [
            ("kubectl/v1.36 (linux)", "kubectl"),
            ("my controller/1", "my controller"),
            ("ä/1", "ä"),
            ("/1", "unknown"),
            ("", "unknown"),
            (&long, &long[..128]),
        ] {
            assert_eq!(request(agent, "", "*/*").default_manager(), manager);
        }
    }

    #[test]
    fn people_get_indented_json() {
        let is_pretty = |agent: &str, query: &str, accept: &str| {
            request(agent, query, accept).wanted().unwrap().pretty
        };
        let json = "application/json";
        assert!(is_pretty("curl/8.0", "", "*/*"));
        assert!(is_pretty("kubectl/v1.36", "pretty=true", json));
        assert!(is_pretty("kubectl/v1.36", "", "application/json;pretty=1"));
        assert!(!is_pretty("curl/8.0", "pretty=false", json));
        assert!(!is_pretty("kubectl/v1.36", "", json));
    }
}
