//! OpenID discovery: the issuer of the tokens of ServiceAccounts, and its keys.

use serde_json::json;

use crate::access::{Access, ISSUER};
use crate::request::Request;
use crate::response::Answer;

/// Where the keys are.
const KEYS: &str = "/openid/v1/jwks";

/// `/.well-known/openid-configuration`.
pub(crate) fn configuration(request: &Request) -> Answer {
    let host = request.header(&http::header::HOST);
    let server = host.map_or_else(|| ISSUER.to_owned(), |host| format!("https://{host}"));
    let document = json!({
        "issuer": ISSUER,
        "jwks_uri": format!("{server}{KEYS}"),
        "response_types_supported": ["id_token"],
        "subject_types_supported": ["public"],
        "id_token_signing_alg_values_supported": ["ES256"],
    });
    Answer::bytes("application/json", document.to_string())
}

/// `/openid/v1/jwks`.
pub(crate) fn keys(access: &Access) -> Answer {
    let keys = json!({"keys": [access.accounts().public_key()]});
    Answer::bytes("application/jwk-set+json", keys.to_string())
}
