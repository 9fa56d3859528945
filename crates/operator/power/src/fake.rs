//! A device on the loopback interface, whose answers a test decides.

use std::sync::{Arc, Mutex};

use axum::body::Bytes;
use http::request::Parts;
use http::{HeaderMap, StatusCode};
use nico_api::Machine;
use serde_json::{Value, json};

use crate::web::{Credentials, Web};

pub(crate) const UUID: &str = "00112233-4455-6677-8899-aabbccddeeff";

pub(crate) fn machine() -> Machine {
    let status = json!({"hardwareFacts": {"system": {"uuid": UUID, "serial": "S42"}}});
    Machine {
        status: serde_json::from_value(status).unwrap(),
        ..Machine::default()
    }
}

pub(crate) fn web() -> Web {
    Web::new(
        Credentials {
            username: "admin".to_owned(),
            password: "p&w d".to_owned(),
            token: "t0ken".to_owned(),
        },
        "",
        std::time::Duration::from_secs(10),
    )
}

/// A status, a header and a body.
pub(crate) type Answer = (u16, Option<(&'static str, &'static str)>, Value);

/// Serves until the test ends, and returns the URL.
pub(crate) async fn serve(answer: impl FnMut(&Parts, Value) -> Answer + Send + 'static) -> String {
    let answer = Arc::new(Mutex::new(answer));
    let handler = move |request: Parts, body: Bytes| {
        let (status, header, body) =
            answer.lock().unwrap()(&request, serde_json::from_slice(&body).unwrap_or_default());
        let headers: HeaderMap = header
            .into_iter()
            .map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()))
            .collect();
        std::future::ready((
            StatusCode::from_u16(status).unwrap(),
            headers,
            body.to_string(),
        ))
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(handler)).into_future());
    url
}
