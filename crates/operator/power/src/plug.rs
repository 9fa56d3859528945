//! Smart plugs and PDUs with an HTTP interface.

use std::time::{Duration, Instant};

use http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use http::{Request, Response};
use nico_api::machine::Plug;
use nico_terminal::text::printable;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use crate::error::Error;
use crate::web::Web;

/// Plugs lose requests on Wi-Fi, and Shelly answers some with 429. These are the seconds between the attempts.
const DELAYS: [u64; 3] = [1, 2, 4];

/// A request is not repeated after this time.
const RETRY_TIMEOUT: Duration = Duration::from_secs(15);

pub(crate) async fn is_on(web: &Web, plug: &Plug) -> Result<bool, Error> {
    let response = succeeded(call(web, plug, "GET", &plug.state_url, None).await?)?;
    match &*extract(&response, plug.state_field.as_deref())
        .unwrap_or_default()
        .to_lowercase()
    {
        "on" | "true" | "1" | "running" => Ok(true),
        "off" | "false" | "0" | "stopped" => Ok(false),
        "unavailable" => Err(Error::Unreachable("its state is `unavailable`".to_owned())),
        _ => Err("the response has no state; check stateURL, stateField and the password".into()),
    }
}

pub(crate) async fn switch(web: &Web, plug: &Plug, on: bool) -> Result<(), Error> {
    let (url, body) = if on {
        (&plug.on_url, &plug.on_body)
    } else {
        (&plug.off_url, &plug.off_body)
    };
    succeeded(call(web, plug, plug.method(), url, body.as_deref()).await?).map(drop)
}

/// The plug's own ID, if it has one.
pub(crate) async fn id(web: &Web, plug: &Plug) -> Result<Option<String>, Error> {
    let id = if plug.id_url.is_some() || plug.id_field.is_some() {
        let url = plug.id_url.as_ref().unwrap_or(&plug.state_url);
        let response = succeeded(call(web, plug, "GET", url, None).await?)?;
        Some(
            extract(&response, plug.id_field.as_deref())
                .ok_or("the response has no ID; check idURL and idField")?,
        )
    } else if let Some((url, field)) = known_id(&plug.state_url) {
        // Another device may only have a similar URL.
        read_field(web, plug, &url, field).await?
    } else {
        None
    };
    Ok(id.map(|it| {
        printable(&format!("{it:.128}"))
            .split_whitespace()
            .collect()
    }))
}

/// The URL and the field of the MAC address of a Shelly or a Tasmota plug.
fn known_id(state_url: &str) -> Option<(String, &'static str)> {
    if let Some((base, _)) = state_url
        .split_once("/relay/")
        .or(state_url.split_once("/rpc/"))
    {
        return Some((format!("{base}/shelly"), "mac"));
    }
    Some((with_command(state_url, "Status%205")?, "StatusNET.Mac"))
}

/// The URL of another command for a Tasmota plug.
pub(crate) fn with_command(state_url: &str, command: &str) -> Option<String> {
    let (base, query) = state_url.split_once("/cm?")?;
    let kept = query.split('&').filter(|it| !it.starts_with("cmnd="));
    Some(format!(
        "{base}/cm?{}cmnd={command}",
        String::from_iter(kept.flat_map(|it| [it, "&"]))
    ))
}

/// A field at a URL that the plug may not have.
pub(crate) async fn read_field(
    web: &Web,
    plug: &Plug,
    url: &str,
    field: &str,
) -> Result<Option<String>, Error> {
    match call(web, plug, "GET", url, None).await? {
        response if is_busy(&response) => succeeded(response).map(|_| None),
        response => Ok(extract(response.body(), Some(field))),
    }
}

fn extract(body: &[u8], field: Option<&str>) -> Option<String> {
    let text = match field {
        None => String::from_utf8_lossy(body).into_owned(),
        Some(field) => {
            let body: Value = serde_json::from_slice(body).ok()?;
            body.pointer(&format!("/{}", field.replace('.', "/")))
                .filter(|it| !it.is_null())?
                .to_string()
        }
    };
    Some(text.trim().trim_matches('"').to_owned()).filter(|it| !it.is_empty())
}

async fn call(
    web: &Web,
    plug: &Plug,
    method: &str,
    url: &str,
    body: Option<&str>,
) -> Result<Response<Vec<u8>>, Error> {
    let (started, mut delays) = (Instant::now(), DELAYS.into_iter());
    loop {
        let result = web.negotiate(request(web, plug, method, url, body)).await;
        let is_lost = result
            .as_ref()
            .map_or_else(|it| matches!(it, Error::Unreachable(_)), is_busy);
        match delays
            .next()
            .filter(|_| is_lost && started.elapsed() < RETRY_TIMEOUT)
        {
            Some(seconds) => tokio::time::sleep(Duration::from_secs(seconds)).await,
            None => return result,
        }
    }
}

fn request(
    web: &Web,
    plug: &Plug,
    method: &str,
    url: &str,
    body: Option<&str>,
) -> http::Result<Request<String>> {
    let fill = |text: &str, escape: fn(&str) -> String| {
        text.replace("{username}", &escape(&web.credentials.username))
            .replace("{token}", &escape(&web.credentials.token))
            .replace("{password}", &escape(&web.credentials.password))
    };
    let mut request = Request::builder().method(method).uri(fill(url, escape_url));
    for (name, value) in &plug.headers {
        request = request.header(name, fill(value, str::to_owned).into_bytes());
    }
    let (type_, body) = match body.unwrap_or_default() {
        text if text.parse().is_ok_and(|it: Value| it.is_object()) => {
            ("application/json", fill(text, escape_json))
        }
        text => ("application/x-www-form-urlencoded", fill(text, escape_url)),
    };
    if !body.is_empty()
        && request
            .headers_ref()
            .is_some_and(|it| !it.contains_key(CONTENT_TYPE))
    {
        request = request.header(CONTENT_TYPE, type_);
    }
    // ESPHome demands a length, also of an empty body.
    if method != "GET" {
        request = request.header(CONTENT_LENGTH, body.len());
    }
    request.body(body)
}

fn escape_url(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

fn escape_json(text: &str) -> String {
    let quoted = json!(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

fn is_busy(response: &Response<Vec<u8>>) -> bool {
    matches!(response.status().as_u16(), 429 | 502..=504)
}

fn succeeded(response: Response<Vec<u8>>) -> Result<Vec<u8>, Error> {
    match response.status() {
        status if status.is_success() => Ok(response.into_body()),
        status => Err(Error::Other(format!("the device responds with {status}"))),
    }
}

#[cfg(test)]
mod tests;
