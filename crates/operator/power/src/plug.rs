//! Smart plugs and PDUs with an HTTP interface.

use nico_api::machine::Plug;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use crate::error::Error;
use crate::web::Web;

pub(crate) async fn is_on(web: &Web, plug: &Plug) -> Result<bool, Error> {
    let mut state = call(web, &plug.state_url).await?;
    if let Some(field) = &plug.state_field {
        let body: Value = serde_json::from_str(&state).unwrap_or_default();
        state = body
            .pointer(&format!("/{}", field.replace('.', "/")))
            .map(Value::to_string)
            .unwrap_or_default();
    }
    match &*state.trim().trim_matches('"').to_lowercase() {
        "on" | "true" | "1" => Ok(true),
        "off" | "false" | "0" => Ok(false),
        _ => Err("the response has no state; check stateURL, stateField and the password".into()),
    }
}

pub(crate) async fn switch(web: &Web, plug: &Plug, on: bool) -> Result<(), Error> {
    call(web, if on { &plug.on_url } else { &plug.off_url })
        .await
        .map(drop)
}

async fn call(web: &Web, url: &str) -> Result<String, Error> {
    let [username, password] = [&web.credentials.username, &web.credentials.password]
        .map(|it| utf8_percent_encode(it, NON_ALPHANUMERIC).to_string());
    let response = web
        .get(
            &url.replace("{username}", &username)
                .replace("{password}", &password),
        )
        .await?;
    match response.status() {
        status if status.is_success() => Ok(String::from_utf8_lossy(response.body()).into_owned()),
        status => Err(Error::Other(format!("the device responds with {status}"))),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::fake::{serve, web};

    #[tokio::test]
    async fn the_recipes_for_shelly_and_tasmota_work() {
        let mut on = false;
        let url = serve(move |request, _| {
            let query = request.uri.query().unwrap_or_default().to_lowercase();
            let has_digest = request
                .headers
                .get("authorization")
                .is_some_and(|it| it.as_bytes().starts_with(b"Digest"));
            on = query.ends_with("on") || on && !query.ends_with("off");
            match request.uri.path() {
                "/cm" if query.starts_with("user=admin&password=p%26w%20d&") => {
                    (200, None, json!({"POWER": if on { "ON" } else { "OFF" }}))
                }
                "/relay/0" if has_digest => (200, None, json!({"ison": on})),
                _ => (
                    401,
                    Some((
                        "www-authenticate",
                        "Digest realm=a, nonce=b, algorithm=SHA-256",
                    )),
                    Value::Null,
                ),
            }
        })
        .await;
        for (path, command, field) in [
            ("relay/0", "?turn=", "ison"),
            (
                "cm?user={username}&password={password}&cmnd=Power",
                "%20",
                "POWER",
            ),
        ] {
            let [on_url, off_url] = ["on", "off"].map(|it| format!("{url}/{path}{command}{it}"));
            let mut plug = Plug {
                on_url,
                off_url,
                state_url: format!("{url}/{path}"),
                state_field: Some(field.to_owned()),
            };
            for on in [true, false] {
                switch(&web(), &plug, on).await.unwrap();
                assert_eq!(is_on(&web(), &plug).await, Ok(on));
            }
            plug.state_field = Some("missing".to_owned());
            assert!(is_on(&web(), &plug).await.is_err());
        }
        assert_eq!(
            call(&web(), &format!("{url}/cm")).await,
            Err(Error::Rejected)
        );
    }
}
