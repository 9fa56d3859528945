//! The tokens of ServiceAccounts: signed JWTs that are good for a time, and for as long as the
//! ServiceAccount (and the object that they are bound to) is the one that it was.

use std::sync::Arc;

use jiff::Timestamp;
use jsonwebtoken::{Header, Validation};
use nico_objects::values::text;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::identity::Identity;
use crate::status::Status;
use nico_apiserver_storage::Storage;

use super::AUTHENTICATED;
use super::signing::{ALGORITHM, SigningKey};

/// What the user names of ServiceAccounts begin with.
pub(crate) const PREFIX: &str = "system:serviceaccount:";
/// The issuer of all tokens, and the audience of those for the API server.
pub(crate) const ISSUER: &str = "https://kubernetes.default.svc.cluster.local";

/// An object by its name and uid.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Account {
    /// The name.
    pub name: String,
    /// The uid; empty if the object was not there when the token was given.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub uid: String,
}

/// Who a token is for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Bound {
    /// The namespace.
    pub namespace: String,
    /// The ServiceAccount.
    pub serviceaccount: Account,
    /// The Pod with which the token ends, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod: Option<Account>,
    /// The Secret with which the token ends, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<Account>,
    /// The Node of the Pod. Without a Pod, the Node with which the token ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<Account>,
}

/// Somebody who is known by a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Known {
    /// Who it is.
    pub identity: Arc<Identity>,
    /// For which of the wanted audiences the token is.
    pub audiences: Vec<String>,
}

/// Why a token is nobody's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Unknown {
    /// The server does not know the token.
    #[error("invalid bearer token")]
    Token,
    /// The token of a ServiceAccount is not good here, or not any more.
    #[error("[invalid bearer token, {0}]")]
    Account(String),
}

#[derive(Debug, Serialize, Deserialize)]
struct Claims {
    aud: Vec<String>,
    exp: i64,
    iat: i64,
    iss: String,
    jti: String,
    #[serde(rename = "kubernetes.io")]
    bound: Bound,
    nbf: i64,
    sub: String,
}

/// Gives and checks tokens.
#[derive(Debug)]
pub(crate) struct ServiceAccounts {
    key: SigningKey,
}

impl ServiceAccounts {
    /// Tokens are signed by this key.
    pub(crate) fn new(key: SigningKey) -> Self {
        Self { key }
    }

    /// The key by which others know the tokens, as a JSON Web Key.
    pub(crate) fn public_key(&self) -> serde_json::Value {
        self.key.jwk()
    }

    /// A token that is good from `now` to `end` (in seconds since 1970) for some audiences.
    ///
    /// # Errors
    /// 500 if it cannot be signed.
    pub(crate) fn issue(
        &self,
        bound: Bound,
        audiences: Vec<String>,
        now: i64,
        end: i64,
    ) -> Result<String, Status> {
        let header = Header {
            kid: Some(self.key.id.clone()),
            ..Header::new(ALGORITHM)
        };
        let claims = Claims {
            aud: audiences,
            exp: end,
            iat: now,
            iss: ISSUER.to_owned(),
            jti: uuid::Uuid::new_v4().to_string(),
            sub: format!("{PREFIX}{}:{}", bound.namespace, bound.serviceaccount.name),
            bound,
            nbf: now,
        };
        jsonwebtoken::encode(&header, &claims, &self.key.private)
            .map_err(|error| Status::internal(format!("cannot sign the token: {error}")))
    }

    /// Whose token this is, for one of these audiences.
    ///
    /// # Errors
    /// 500 if the storage does not work.
    pub(crate) async fn verify(
        &self,
        storage: &dyn Storage,
        token: &str,
        wanted: &[String],
    ) -> Result<Result<Known, Unknown>, Status> {
        let mut validation = Validation::new(ALGORITHM);
        validation.set_required_spec_claims(&["exp", "aud", "iss", "sub"]);
        validation.set_issuer(&[ISSUER]);
        // What is wrong with these is told.
        validation.validate_exp = false;
        validation.validate_aud = false;
        let claims: Claims = match jsonwebtoken::decode(token, &self.key.public, &validation) {
            Ok(data) => data.claims,
            Err(error) => {
                tracing::debug!(%error, "a bearer token is not valid");
                return Ok(Err(Unknown::Token));
            }
        };
        let audiences = claims
            .aud
            .iter()
            .filter(|audience| wanted.contains(audience));
        let audiences: Vec<String> = audiences.cloned().collect();
        let now = Timestamp::now().as_second();
        let why = if audiences.is_empty() {
            format!(
                "token audiences {} is invalid for the target audiences {}",
                quoted(&claims.aud),
                quoted(wanted)
            )
        } else if claims.exp < now {
            "service account token has expired".to_owned()
        } else if now < claims.nbf {
            "service account token is not valid yet".to_owned()
        } else if is_over(storage, &claims.bound).await? {
            "service account token has been invalidated".to_owned()
        } else {
            let identity = Arc::new(identity(&claims));
            return Ok(Ok(Known {
                identity,
                audiences,
            }));
        };
        Ok(Err(Unknown::Account(why)))
    }
}

/// Texts as Go writes them: `["a" "b"]`.
fn quoted(texts: &[String]) -> String {
    let quoted: Vec<String> = texts.iter().map(|text| format!("{text:?}")).collect();
    format!("[{}]", quoted.join(" "))
}

/// Whether something with which a token ends is gone.
async fn is_over(storage: &dyn Storage, bound: &Bound) -> Result<bool, Status> {
    let within = |resource: &str, account: &Account| {
        format!("/{resource}/{}/{}", bound.namespace, account.name)
    };
    let account = &bound.serviceaccount;
    let mut needed = vec![(within("serviceaccounts", account), account)];
    needed.extend(bound.secret.iter().map(|it| (within("secrets", it), it)));
    match (&bound.pod, &bound.node) {
        (Some(pod), _) => needed.push((within("pods", pod), pod)),
        (None, Some(node)) => needed.push((format!("/nodes/{}", node.name), node)),
        (None, None) => {}
    }
    for (key, account) in needed {
        if uid(storage, &key).await?.as_ref() != Some(&account.uid) {
            tracing::debug!(key, "the object of a token is gone");
            return Ok(true);
        }
    }
    Ok(false)
}

fn identity(claims: &Claims) -> Identity {
    let bound = &claims.bound;
    let extra =
        |key: &str, value: String| (format!("authentication.kubernetes.io/{key}"), vec![value]);
    let mut extras = vec![extra("credential-id", format!("JTI={}", claims.jti))];
    for (of, account) in [("pod", &bound.pod), ("node", &bound.node)] {
        let Some(account) = account else { continue };
        extras.push(extra(&format!("{of}-name"), account.name.clone()));
        if !account.uid.is_empty() {
            extras.push(extra(&format!("{of}-uid"), account.uid.clone()));
        }
    }
    Identity {
        user: claims.sub.clone(),
        uid: bound.serviceaccount.uid.clone(),
        groups: groups(&bound.namespace),
        extra: extras.into_iter().collect(),
    }
}

/// The groups of the ServiceAccounts of a namespace.
pub(super) fn groups(namespace: &str) -> Vec<String> {
    vec![
        "system:serviceaccounts".to_owned(),
        format!("system:serviceaccounts:{namespace}"),
        AUTHENTICATED.to_owned(),
    ]
}

/// The uid of an object of the core group; none if there is no such object, or it is going away.
async fn uid(storage: &dyn Storage, key: &str) -> Result<Option<String>, Status> {
    let stored = storage.get(key).await?;
    let Some(stored) = stored else {
        return Ok(None);
    };
    let object: Value = serde_json::from_slice(&stored.value).unwrap_or_default();
    let metadata = &object["metadata"];
    // Pods go slowly, and need their tokens meanwhile.
    let gone = !metadata["deletionTimestamp"].is_null() && !key.starts_with("/pods/");
    Ok((!gone).then(|| text(&metadata["uid"]).to_owned()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use nico_apiserver_storage::{Expected, Memory};

    const NOW: i64 = 4_000_000_000;

    async fn put(storage: &Memory, key: &str, uid: &str) {
        let value = json!({"metadata": {"uid": uid}}).to_string();
        storage
            .write(key, Expected::Absent, Some(value.into()))
            .await
            .unwrap();
    }

    fn robot(pod: Option<&str>) -> Bound {
        let account = |name: &str, uid: &str| Account {
            name: name.to_owned(),
            uid: uid.to_owned(),
        };
        Bound {
            namespace: "a".to_owned(),
            serviceaccount: account("robot", "1"),
            pod: pod.map(|uid| account("p", uid)),
            secret: None,
            node: None,
        }
    }

    fn accounts() -> ServiceAccounts {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
            .unwrap()
            .serialize_pem();
        ServiceAccounts::new(SigningKey::from_pem(&key).unwrap())
    }

    fn issue(accounts: &ServiceAccounts, bound: Bound, audience: &str, end: i64) -> String {
        accounts
            .issue(bound, vec![audience.to_owned()], 1, end)
            .unwrap()
    }

    async fn verify(
        accounts: &ServiceAccounts,
        storage: &Memory,
        token: &str,
        wanted: &[&str],
    ) -> Result<Known, String> {
        let wanted: Vec<String> = wanted.iter().map(ToString::to_string).collect();
        let verdict = accounts.verify(storage, token, &wanted).await.unwrap();
        verdict.map_err(|why| why.to_string())
    }

    #[tokio::test]
    async fn a_token_is_good_as_long_as_all_that_it_is_bound_to_is_there() {
        let (storage, accounts) = (Memory::default(), accounts());
        let token = issue(&accounts, robot(Some("2")), ISSUER, NOW);
        let over = "[invalid bearer token, service account token has been invalidated]";
        let refused = async |token: &str| {
            let verdict = verify(&accounts, &storage, token, &[ISSUER]).await;
            verdict.unwrap_err()
        };
        assert_eq!(refused(&token).await, over);
        put(&storage, "/serviceaccounts/a/robot", "1").await;
        assert_eq!(refused(&token).await, over);
        put(&storage, "/pods/a/p", "2").await;
        let known = verify(&accounts, &storage, &token, &[ISSUER]).await;
        let identity = known.unwrap().identity;
        assert_eq!(identity.user, "system:serviceaccount:a:robot");
        assert_eq!(identity.uid, "1");
        assert_eq!(
            identity.groups,
            [
                "system:serviceaccounts",
                "system:serviceaccounts:a",
                "system:authenticated"
            ]
        );
        let other = issue(&accounts, robot(Some("another")), ISSUER, NOW);
        assert_eq!(refused(&other).await, over);
        let on_node = Bound {
            node: Some(robot(Some("3")).pod.unwrap()),
            ..robot(None)
        };
        let token = issue(&accounts, on_node, ISSUER, NOW);
        assert_eq!(refused(&token).await, over);
        put(&storage, "/nodes/p", "3").await;
        let known = verify(&accounts, &storage, &token, &[ISSUER]).await;
        let extra = &known.unwrap().identity.extra;
        assert_eq!(extra["authentication.kubernetes.io/node-uid"], ["3"]);
    }

    #[tokio::test]
    async fn a_token_is_bad_when_it_is_old_or_for_others_or_not_signed_here() {
        let (storage, accounts) = (Memory::default(), accounts());
        put(&storage, "/serviceaccounts/a/robot", "1").await;
        let good = issue(&accounts, robot(None), ISSUER, NOW);
        let (head, signature) = good.rsplit_once('.').unwrap();
        let (header, _) = head.split_once('.').unwrap();
        let changed = issue(&accounts, robot(None), "vault", NOW);
        let claims = changed.split('.').nth(1).unwrap();
        for (token, is_good) in [
            (good.clone(), true),
            (issue(&accounts, robot(None), ISSUER, 2), false),
            (changed.clone(), false),
            (issue(&self::accounts(), robot(None), ISSUER, NOW), false),
            (format!("{head}."), false),
            (format!("{header}.{claims}.{signature}"), false),
            ("a.b.c".to_owned(), false),
            (String::new(), false),
        ] {
            let verdict = verify(&accounts, &storage, &token, &[ISSUER]).await;
            assert_eq!(verdict.is_ok(), is_good, "{token}");
        }
        let known = verify(&accounts, &storage, &changed, &["vault", "b"]).await;
        assert_eq!(known.unwrap().audiences, ["vault"]);
        assert_eq!(
            verify(&accounts, &storage, &changed, &["a", "b"]).await,
            Err(
                "[invalid bearer token, token audiences [\"vault\"] is invalid for the target \
                 audiences [\"a\" \"b\"]]"
                    .to_owned()
            )
        );
    }
}
