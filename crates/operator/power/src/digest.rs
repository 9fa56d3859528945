//! Answers the digest challenges of RFC 7616. Shelly asks for SHA-256, and ESPHome for MD5.
//!
//! `http-auth` parses them. Its own client would add second copies of the crates for hashes and random numbers.

use http_auth::{ChallengeParser, ChallengeRef};
use md5::Md5;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use sha2::{Digest, Sha256, Sha512_256};

use crate::error::Error;

pub(crate) struct Challenge<'a> {
    fields: ChallengeRef<'a>,
    hash: fn(&str) -> String,
}

fn hexadecimal<D: Digest>(text: &str) -> String {
    hex::encode(D::digest(text))
}

fn field(challenge: &ChallengeRef<'_>, name: &str) -> Option<String> {
    let mut fields = challenge.params.iter();
    let (_, value) = fields.find(|it| it.0.eq_ignore_ascii_case(name))?;
    Some(value.to_unescaped())
}

impl<'a> Challenge<'a> {
    /// The first digest challenge that NICO can answer; `None` if the headers have none.
    pub(crate) fn among(headers: &[&'a str]) -> Result<Option<Self>, Error> {
        let all = headers
            .iter()
            .flat_map(|it| ChallengeParser::new(it).map_while(Result::ok));
        let digests = Vec::from_iter(all.filter(|it| it.scheme.eq_ignore_ascii_case("Digest")));
        if digests.is_empty() {
            return Ok(None);
        }
        let usable = digests.into_iter().find_map(|fields| {
            let algorithm = field(&fields, "algorithm").unwrap_or("MD5".to_owned());
            let hash = match algorithm.to_uppercase().trim_end_matches("-SESS") {
                "MD5" => hexadecimal::<Md5>,
                "SHA-256" => hexadecimal::<Sha256>,
                "SHA-512-256" => hexadecimal::<Sha512_256>,
                _ => return None,
            };
            Some(Self { fields, hash })
        });
        usable
            .map(Some)
            .ok_or("the device asks for a digest other than MD5, SHA-256 and SHA-512-256".into())
    }

    fn field(&self, name: &str) -> Option<String> {
        field(&self.fields, name)
    }

    fn is_set(&self, name: &str) -> bool {
        self.field(name)
            .is_some_and(|it| it.eq_ignore_ascii_case("true"))
    }

    /// Whether the device has refused only the nonce of the last answer.
    pub(crate) fn is_stale(&self) -> bool {
        self.is_set("stale")
    }

    /// The value of `Authorization`. Each nonce is used once.
    pub(crate) fn answer(
        &self,
        (username, password): (&str, &str),
        (method, target, body): (&str, &str, &str),
        cnonce: &str,
    ) -> String {
        let hash = self.hash;
        let [realm, nonce] = ["realm", "nonce"].map(|it| self.field(it).unwrap_or_default());
        let algorithm = self.field("algorithm");
        let mut secret = hash(&format!("{username}:{realm}:{password}"));
        if algorithm
            .iter()
            .any(|it| it.to_lowercase().ends_with("-sess"))
        {
            secret = hash(&format!("{secret}:{nonce}:{cnonce}"));
        }
        let offers_auth = |it: String| it.split(',').any(|it| it.trim() == "auth");
        let (quality, request) = match self.field("qop").map(offers_auth) {
            Some(true) => (Some("auth"), format!("{method}:{target}")),
            Some(false) => (
                Some("auth-int"),
                format!("{method}:{target}:{}", hash(body)),
            ),
            // A device that follows RFC 2069.
            None => (None, format!("{method}:{target}")),
        };
        let session = quality.map(|it| format!("00000001:{cnonce}:{it}:"));
        let response = hash(&format!(
            "{secret}:{nonce}:{}{}",
            session.unwrap_or_default(),
            hash(&request)
        ));

        let quoted = |name: &str, value: &str| {
            format!(
                "{name}=\"{}\"",
                value.replace('\\', "\\\\").replace('"', "\\\"")
            )
        };
        let mut fields = vec![match (self.is_set("userhash"), username.is_ascii()) {
            (true, _) => {
                quoted("username", &hash(&format!("{username}:{realm}"))) + ", userhash=true"
            }
            (false, true) => quoted("username", username),
            (false, false) => format!(
                "username*=UTF-8''{}",
                utf8_percent_encode(username, NON_ALPHANUMERIC)
            ),
        }];
        let always = [
            ("realm", &*realm),
            ("nonce", &nonce),
            ("uri", target),
            ("response", &response),
        ];
        fields.extend(always.map(|(name, value)| quoted(name, value)));
        fields.extend(algorithm.map(|it| format!("algorithm={it}")));
        fields.extend(
            quality.map(|it| format!("qop={it}, nc=00000001, {}", quoted("cnonce", cnonce))),
        );
        fields.extend(self.field("opaque").map(|it| quoted("opaque", &it)));
        format!("Digest {}", fields.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digests_are_those_of_the_example_in_the_rfc() {
        const MD5: &str = "8ca523f5e9506fed4657c9700eebdbec";
        const SHA_256: &str = "753927fa0e85d155564e2e272a28d1802ca10daf4496794697cf8db5856cb6c1";
        let fields = r#"realm="http-auth@example.org", qop="auth, auth-int", nonce="7ypf/xlj9XXwfDPEoM4URrv/xwf94BcCAzFZH4GiTo0v""#;
        for (header, expected) in [
            (format!("Digest {fields}, algorithm=SHA-256"), SHA_256),
            (format!("Digest {fields}, algorithm=MD5"), MD5),
            (format!("digest {fields}"), MD5),
            (
                format!("Basic realm=a, Digest {fields}, algorithm=new, Digest {fields}"),
                MD5,
            ),
        ] {
            let answer = Challenge::among(&[&header]).unwrap().unwrap().answer(
                ("Mufasa", "Circle of Life"),
                ("GET", "/dir/index.html", ""),
                "f2/wE4q74E6zIJEtWaHKaf5wv/H5QzzpXusqGemxURZJ",
            );
            assert!(answer.contains(expected), "{header}: {answer}");
        }
        assert!(Challenge::among(&["Digest algorithm=new"]).is_err());
    }
}
