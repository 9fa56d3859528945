//! The request for each type of provider. The text of a message appears only in a JSON body.

use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{Request, Uri};
use nico_api::kubernetes_cluster::ProviderType::{
    self, Forgejo, GenericHmac, Github, Gitlab, Ntfy, Slack,
};
use ring::hmac;
use serde_json::{Value, json};

use crate::message::{Check, CommitState, Kind, Message};

/// A provider with the content of its Secret.
pub(crate) struct Endpoint {
    pub(crate) kind: ProviderType,
    pub(crate) address: String,
    /// Empty if there is none.
    pub(crate) token: String,
}

/// The cluster that a message is about.
#[derive(Clone, Default)]
pub(crate) struct Sender {
    pub(crate) name: String,
    /// Its page in the web UI. A commit status may be public, so only that of a preview, which a user has switched on, has a link.
    pub(crate) link: Option<String>,
    /// Its branch or tag.
    pub(crate) reference: Option<String>,
}

/// Builds the request for a message. An error quotes nothing from the Secret.
pub(crate) fn build(
    endpoint: &Endpoint,
    sender: &Sender,
    message: &Message,
) -> Result<Request<String>, &'static str> {
    let (cluster, link) = (&sender.name, sender.link.as_deref().unwrap_or_default());
    let Endpoint {
        kind,
        address,
        token,
    } = endpoint;
    let url = address.parse::<Uri>().unwrap_or_default();
    let origin = match (url.scheme_str(), url.authority()) {
        (Some(scheme @ ("http" | "https")), Some(host)) if !host.as_str().contains('@') => {
            format!("{scheme}://{host}")
        }
        _ => return Err("the Secret's `address` must be an HTTP or HTTPS URL without a user name"),
    };
    if token.is_empty() && !matches!(kind, Slack | Ntfy) {
        return Err("the Secret has no `token`");
    }
    let (path, title) = (
        url.path().trim_end_matches('/'),
        format!("{cluster}: {}", message.what),
    );
    let lines = [&*message.cause, &message.service, &message.next_step];
    let text = Vec::from_iter(lines.into_iter().filter(|it| !it.is_empty())).join("\n");
    let (url, body) = match kind {
        GenericHmac => {
            let mut body = json!(message);
            body["cluster"] = json!(cluster);
            body["priority"] = json!(message.priority());
            body["link"] = json!(sender.link);
            (address.clone(), body)
        }
        // Discord's compatible endpoint has the lowest limit.
        Slack => (
            address.clone(),
            json!({"text": limited(inert(&format!("{title}\n{text}\n{link}")).trim_end(), 2000), "unfurl_links": false}),
        ),
        Ntfy => {
            let (root, topic) = path
                .rsplit_once('/')
                .ok_or("the Secret's `address` must end with a topic")?;
            let query = url.query().map_or_default(|it| format!("?{it}"));
            let text = if text.is_empty() { &title } else { &text };
            (
                format!("{origin}{root}/{query}"),
                json!({"topic": topic, "title": title, "message": text, "priority": message.priority(), "click": link}),
            )
        }
        Github | Gitlab | Forgejo => {
            let repository = repository_api(*kind, &origin, path)
                .ok_or("the Secret's `address` must be the URL of a repository")?;
            let commit = message
                .commit
                .as_ref()
                .ok_or("the cluster has no commit yet")?;
            let mut status = status(*kind, cluster, message);
            if let Some(link) = &sender.link {
                status["target_url"] = json!(link);
            }
            let mut reference = sender.reference.as_ref();
            if let Some(Check::Preview(branch)) = &message.check {
                status["target_url"] = json!(format!("{link}/previews/{commit}"));
                reference = Some(branch);
            }
            // GitLab would otherwise choose any branch that has the commit.
            if let Some(reference) = reference.filter(|_| *kind == Gitlab) {
                status["ref"] = json!(reference);
            }
            (format!("{repository}/statuses/{commit}"), status)
        }
    };
    let (mut request, body) = (
        Request::post(url).header(CONTENT_TYPE, "application/json"),
        body.to_string(),
    );
    if *kind == GenericHmac {
        request = request.header("X-Signature", signature(token, &body));
    } else if *kind != Slack && !token.is_empty() {
        request = request.header(AUTHORIZATION, format!("Bearer {token}"));
    }
    request
        .body(body)
        .map_err(|_| "the Secret's `token` has a line break or a control character")
}

fn repository_api(kind: ProviderType, origin: &str, path: &str) -> Option<String> {
    let path = path.strip_suffix(".git").unwrap_or(path);
    let (root, repository) = path.split_at(path.rmatch_indices('/').nth(1)?.0);
    Some(match (kind, origin) {
        (Gitlab, _) => format!("{origin}/api/v4/projects/{}", path[1..].replace('/', "%2F")),
        (Github, "https://github.com" | "https://www.github.com") => {
            format!("https://api.github.com/repos{repository}")
        }
        (Github, _) if origin.ends_with(".ghe.com") => {
            format!("{}/repos{repository}", origin.replacen("://", "://api.", 1))
        }
        (Github, _) => format!("{origin}/api/v3/repos{repository}"),
        _ => format!("{origin}{root}/api/v1/repos{repository}"),
    })
}

fn status(kind: ProviderType, cluster: &str, message: &Message) -> Value {
    let (state, suffix) = match (message.event, &message.check) {
        (Kind::Status(state), None) => (state, ""),
        (Kind::Status(state), Some(Check::Preview(_))) => (state, "/preview"),
        (Kind::Status(state), Some(Check::Promotion)) => (state, "/promotion"),
        _ => (CommitState::Success, "/test"),
    };
    let state = match (state, kind) {
        (CommitState::Pending, _) => "pending",
        (CommitState::Success, _) => "success",
        (CommitState::Failure, Gitlab) => "failed",
        (CommitState::Failure, _) => "failure",
        (CommitState::Superseded, Gitlab) => "canceled",
        (CommitState::Superseded, Forgejo) => "warning",
        (CommitState::Superseded, _) => "error",
    };
    // The status stands beside its commit. Everyone can read it in a public repository, so it quotes no error.
    let subject = format!(
        "commit {:.7} ",
        message.commit.as_deref().unwrap_or_default()
    );
    let text = match (message.event, &message.check) {
        (Kind::Status(CommitState::Failure), Some(Check::Preview(_))) => "the preview has failed",
        _ => message.what.trim_start_matches(&subject),
    };
    // GitHub refuses characters of four bytes.
    let text = text.replace(|it: char| it.len_utf8() == 4, "?");
    let description = limited(&text, if kind == Github { 140 } else { 255 });
    json!({"state": state, "context": format!("nico/{cluster:.240}{suffix}"), "description": description})
}

/// Disables mentions: Slack has them in angle brackets, and Mattermost and Discord after `@`.
fn inert(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('@', "@\u{200b}")
}

fn limited(text: &str, characters: usize) -> String {
    match text.chars().count() > characters {
        true => text.chars().take(characters - 1).chain(['…']).collect(),
        false => text.to_owned(),
    }
}

fn signature(key: &str, body: &str) -> String {
    let tag = hmac::sign(
        &hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()),
        body.as_bytes(),
    );
    format!("sha256={}", hex::encode(tag))
}

#[cfg(test)]
mod tests {
    use nico_api::explanation::Notice;

    use super::*;

    fn request(
        kind: ProviderType,
        address: &str,
        token: &str,
    ) -> Result<(Request<String>, Value), &'static str> {
        let text = "<!channel> @everyone 🎉\r\nX-Email: a@b &\"".repeat(500);
        let notice = Notice {
            what: text.clone(),
            // Only the first line of a cause is sent.
            cause: text.replace('\n', ""),
            next_step: text,
            commit: Some("c0".to_owned()),
            ..Notice::default()
        };
        let endpoint = Endpoint {
            kind,
            address: address.to_owned(),
            token: token.to_owned(),
        };
        let request = build(
            &endpoint,
            &Sender {
                name: "home".to_owned(),
                link: Some("https://nico.example/ui".to_owned()),
                reference: Some("main".to_owned()),
            },
            &Message::of(Kind::Status(CommitState::Failure), &notice),
        )?;
        let body = serde_json::from_str(request.body()).unwrap();
        Ok((request, body))
    }

    #[test]
    fn a_status_fits_its_forge() {
        for (kind, address, api, state, length) in [
            (
                Github,
                "https://acme.ghe.com/o/r",
                "https://api.acme.ghe.com/repos/o/r",
                "failure",
                140,
            ),
            (
                Github,
                "https://github.com/o/r.git",
                "https://api.github.com/repos/o/r",
                "failure",
                140,
            ),
            (
                Github,
                "https://git.example/o/r/",
                "https://git.example/api/v3/repos/o/r",
                "failure",
                140,
            ),
            (
                Gitlab,
                "https://git.example/g/s/r",
                "https://git.example/api/v4/projects/g%2Fs%2Fr",
                "failed",
                255,
            ),
            (
                Forgejo,
                "http://[::1]:3000/git/o/r",
                "http://[::1]:3000/git/api/v1/repos/o/r",
                "failure",
                255,
            ),
        ] {
            let (request, body) = request(kind, address, "token").unwrap();
            assert_eq!(body["ref"] == "main", kind == Gitlab);
            assert_eq!(body["target_url"], "https://nico.example/ui");
            assert_eq!(
                (request.uri().to_string(), &body["state"]),
                (format!("{api}/statuses/c0"), &json!(state))
            );
            let used = body["description"].as_str().unwrap().encode_utf16().count();
            assert!((140..=length).contains(&used), "{used}");
        }
    }

    #[test]
    fn a_status_quotes_no_error() {
        let notice = Notice {
            what: "commit c0 has failed on w-01".to_owned(),
            cause: "cannot fetch https://git.example/private.git".to_owned(),
            commit: Some("c0".to_owned()),
            ..Notice::default()
        };
        let mut message = Message::of(Kind::Status(CommitState::Failure), &notice);
        assert_eq!(
            status(Github, "home", &message)["description"],
            "has failed on w-01"
        );
        message.check = Some(Check::Preview("update".to_owned()));
        assert_eq!(
            status(Github, "home", &message)["description"],
            "the preview has failed"
        );
    }

    #[test]
    fn text_mentions_nobody_adds_no_header_and_fits_its_limit() {
        let (slack, body) = request(Slack, "https://chat.example/hook", "").unwrap();
        let text = body["text"].as_str().unwrap();
        assert!(
            !text.contains('<') && !text.contains("@e") && text.chars().count() <= 2000,
            "{text}"
        );
        let (ntfy, body) = request(Ntfy, "https://push.example/topic", "").unwrap();
        assert_eq!(body["click"], "https://nico.example/ui");
        assert!(ntfy.body().len() < 4096);
        assert_eq!([slack.headers().len(), ntfy.headers().len()], [1, 1]);
    }

    #[test]
    fn a_wrong_secret_is_explained() {
        for (kind, address, token, expected) in [
            (Github, "git@git.example:o/r", "t", "HTTPS URL"),
            (Github, "https://git.example/o", "t", "a repository"),
            (Ntfy, "https://push.example/", "", "a topic"),
            (Ntfy, "https://push.example/t", "a\nb", "line break"),
            (GenericHmac, "https://hook.example", "", "no `token`"),
        ] {
            assert!(
                request(kind, address, token)
                    .unwrap_err()
                    .contains(expected),
                "{expected}"
            );
        }
    }

    /// Test case 2 of RFC 4231.
    #[test]
    fn the_signature_is_an_hmac() {
        assert_eq!(
            signature("Jefe", "what do ya want for nothing?"),
            "sha256=5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843"
        );
    }
}
