//! Helm's releases in their Secrets: JSON, in gzip, in base64, in the base64 of a Secret.

use std::io::{Read, Write};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde_json::{Value, json};

use super::context::message;
use crate::api::{Api, name, text};

/// The newest revision of a release; null if there is none. One that is pending is marked as failed,
/// without which helm refuses to go on.
pub(super) async fn last_release(
    api: &Api,
    namespace: &str,
    release: &str,
) -> Result<Value, String> {
    let secrets = format!("/api/v1/namespaces/{namespace}/secrets");
    let path = format!("{secrets}?labelSelector=owner%3Dhelm,name%3D{release}");
    let number = |it: &Value| {
        text(&it["metadata"]["labels"]["version"])
            .parse::<u64>()
            .ok()
    };
    let all = api.list(&path).await.map_err(message)?;
    let Some(secret) = all.into_iter().max_by_key(number) else {
        return Ok(Value::Null);
    };
    let unreadable = || format!("cannot use the release in Secret {}", name(&secret));
    let mut last = decode(text(&secret["data"]["release"])).ok_or_else(unreadable)?;
    if text(&last["info"]["status"]).starts_with("pending") {
        last["info"]["status"] = "failed".into();
        let data = json!({"release": encode(&last).ok_or_else(unreadable)?});
        let patch = json!({"metadata": {"labels": {"status": "failed"}}, "data": data});
        let path = format!("{secrets}/{}", name(&secret));
        api.patch(&path, &patch).await.map_err(message)?;
    }
    Ok(last)
}

fn decode(stored: &str) -> Option<Value> {
    let packed = BASE64_STANDARD.decode(BASE64_STANDARD.decode(stored).ok()?);
    let mut json = String::new();
    GzDecoder::new(&packed.ok()?[..])
        .read_to_string(&mut json)
        .ok()?;
    serde_json::from_str(&json).ok()
}

fn encode(release: &Value) -> Option<String> {
    let mut packer = GzEncoder::new(Vec::new(), Compression::fast());
    packer.write_all(release.to_string().as_bytes()).ok()?;
    Some(BASE64_STANDARD.encode(BASE64_STANDARD.encode(packer.finish().ok()?)))
}
