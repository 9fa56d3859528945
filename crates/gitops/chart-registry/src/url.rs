//! URLs of HTTP, without the parts that may be secret.

use std::fmt;

use http::Uri;
use url::Position::{AfterPath, AfterPort, AfterQuery, BeforeHost};

/// An absolute URL. It is shown without its query, which is often a signature.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Url {
    pub(crate) is_tls: bool,
    /// In small letters, with its port unless that is the usual one.
    pub(crate) host: String,
    /// Begins with a slash.
    pub(crate) path: String,
    /// Empty, or begins with a question mark.
    pub(crate) query: String,
}

impl Url {
    /// Reads a URL of `http` or `https`. A user and a password in it are dropped.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        Self::of(&text.parse().ok()?)
    }

    /// The URL that a reference on this page means.
    pub(crate) fn join(&self, reference: &str) -> Option<Self> {
        Self::of(
            &url::Url::parse(&self.to_string())
                .ok()?
                .join(reference)
                .ok()?,
        )
    }

    fn of(url: &url::Url) -> Option<Self> {
        let parts = Self {
            is_tls: url.scheme() == "https",
            host: url[BeforeHost..AfterPort].to_owned(),
            path: url.path().to_owned(),
            query: url[AfterPath..AfterQuery].to_owned(),
        };
        (parts.scheme() == url.scheme() && parts.uri().is_some()).then_some(parts)
    }

    /// Scheme, host and port: the unit that credentials are for.
    pub(crate) fn origin(&self) -> String {
        format!("{}://{}", self.scheme(), self.host)
    }

    pub(crate) fn uri(&self) -> Option<Uri> {
        let text = format!("{}{}{}", self.origin(), self.path, self.query);
        text.parse().ok()
    }

    fn scheme(&self) -> &'static str {
        if self.is_tls { "https" } else { "http" }
    }
}

impl fmt::Display for Url {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}{}", self.origin(), self.path)
    }
}

/// `USER:PASSWORD` of a URL, still encoded.
pub(crate) fn user_of(text: &str) -> Option<&str> {
    let authority = text.split_once("://")?.1.split(['/', '?', '#']).next()?;
    Some(authority.rsplit_once('@')?.0)
}

/// A text that may be no valid URL, without all that can be a password or a query.
pub(crate) fn without_secrets(text: &str) -> String {
    let (scheme, rest) = text.split_at(text.find("://").map_or(0, |at| at + 3));
    let authority = rest.split(['/', '?', '#']).next().unwrap_or(rest);
    let port = authority
        .rsplit(']')
        .next()
        .and_then(|it| it.split_once(':'));
    // A password may have a slash that is not encoded.
    let has_user = authority.contains('@') || port.is_some_and(|it| it.1.parse::<u16>().is_err());
    let rest = &rest[rest.rfind('@').filter(|_| has_user).map_or(0, |at| at + 1)..];
    format!("{scheme}{}", rest.split('?').next().unwrap_or(rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_are_relative_to_their_page() {
        let page = Url::parse("HTTPS://me:pw@Example.org:443/a/b/index.yaml?s=1").unwrap();
        for (reference, expected) in [
            ("c 1+2.tgz", "https://example.org/a/b/c%201+2.tgz"),
            ("../../../c.tgz#x", "https://example.org/c.tgz"),
            ("/v2/c?u=http://x", "https://example.org/v2/c?u=http://x"),
            ("?last=1", "https://example.org/a/b/index.yaml?last=1"),
            ("//cdn.example.org/c", "https://cdn.example.org/c"),
            ("http://[::1]:5000", "http://[::1]:5000/"),
        ] {
            let found = page.join(reference).and_then(|url| url.uri()).unwrap();
            assert_eq!(found.to_string(), expected);
        }
        for wrong in ["s3://bucket/c.tgz", "https://", "https://host:port/"] {
            assert!(page.join(wrong).is_none(), "{wrong}");
        }
    }

    #[test]
    fn passwords_and_queries_are_not_shown() {
        for text in ["https://me:p/w@d@host/a", "https://host/a?sig=secret"] {
            assert_eq!(without_secrets(text), "https://host/a");
        }
        assert_eq!(without_secrets("http://h:1/a@main"), "http://h:1/a@main");
    }
}
