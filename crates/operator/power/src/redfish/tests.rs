//! One test for each way in which BMCs deviate. The end-to-end tests cover certificates and delayed resets.

use http::request::Parts;

use super::*;
use crate::fake::{Answer, UUID, machine, serve, web};

/// Finds the second blade of a BMC that accepts a write only if `quirk` does. It refuses sessions and compression.
async fn system(
    mut quirk: impl FnMut(&str, &Parts, Value) -> Option<Answer> + Send + 'static,
) -> System {
    let url = serve(move |request, body| {
        assert!(
            request.headers.contains_key("authorization")
                && !request.headers.contains_key("accept-encoding")
        );
        let line = format!("{} {}", request.method, request.uri);
        quirk(&line, request, body).unwrap_or_else(|| match &*line {
            "GET /redfish/v1/Systems" => (
                200,
                None,
                json!({"Members": [{"@odata.id": "/other"}, {"@odata.id": "/own"}]}),
            ),
            "GET /other" => (
                200,
                None,
                json!({"UUID": UUID.replace('0', "1"), "PowerState": "Off"}),
            ),
            "GET /own" => (200, None, own()),
            _ => (412, None, Value::Null),
        })
    });
    System::find(web(), &url.await, &machine()).await.unwrap().0
}

fn own() -> Value {
    let reset =
        json!({"target": "/reset", "ResetType@Redfish.AllowableValues": ["ForceOn", "ForceOff"]});
    let settings = json!({"SettingsObject": {"@odata.id": "/settings"}});
    json!({"UUID": UUID, "PowerState": "PoweringOff", "Actions": {"#ComputerSystem.Reset": reset}, "@Redfish.Settings": settings})
}

fn accept(is_right: bool) -> Option<Answer> {
    is_right.then_some((200, None, Value::Null))
}

fn error(status: u16, id: &str) -> Answer {
    (
        status,
        None,
        json!({"error": {"@Message.ExtendedInfo": [{"MessageId": id}]}}),
    )
}

#[tokio::test]
async fn a_blade_is_chosen_by_its_identity_and_never_by_its_place() {
    let system = system(|_, _, _| None).await;
    assert_eq!((&*system.path, system.is_on().await), ("/own", Ok(true)));
    assert!(
        System::find(web(), &system.origin, &Machine::default())
            .await
            .is_err()
    );
}

#[tokio::test]
async fn the_etag_is_sent_in_the_form_that_the_bmc_accepts() {
    for (given, demanded) in [
        ("\"1\"", Some("\"1\"")),
        ("\"1\"", None),
        ("W/\"1\"", Some("W/\"1\"")),
        ("W/\"1\"", Some("\"1\"")),
        ("", None),
    ] {
        let system = system(move |line, request, _| {
            let sent = request.headers.get(IF_MATCH).map(|it| it.to_str().unwrap());
            assert_ne!(sent, Some(""));
            match line {
                "GET /own" => Some((200, Some(("etag", given)), own())),
                _ => accept(line == "PATCH /own" && sent == demanded),
            }
        });
        system.await.boot_from_network(None).await.unwrap();
    }
}

#[tokio::test]
async fn the_settings_resource_is_used_only_if_it_has_the_boot_fields() {
    for (field, expected) in [
        ("BootSourceOverrideTarget", "PATCH /settings"),
        ("BootOrder", "PATCH /own"),
    ] {
        let system = system(move |line, _, _| match line {
            "GET /settings" => Some((200, None, json!({"Boot": {field: null}}))),
            _ => accept(line == expected),
        });
        system.await.boot_from_network(None).await.unwrap();
    }
}

#[tokio::test]
async fn ami_gets_the_boot_fields_in_its_future_state() {
    let system = system(|line, request, _| match line {
        "PATCH /own" => Some(error(400, "Ami.1.0.OperationSupportedInFutureStateURI")),
        "GET /own/SD" => Some((200, Some(("etag", "2")), Value::Null)),
        _ => accept(line == "PATCH /own/SD" && request.headers[IF_MATCH] == "2"),
    });
    system.await.boot_from_network(None).await.unwrap();
}

#[tokio::test]
async fn the_boot_mode_is_sent_only_on_request() {
    for (mode, expected) in [(None, None), (Some(BootMode::Uefi), Some(json!("UEFI")))] {
        let system = system(move |line, _, body| {
            accept(
                line == "PATCH /own"
                    && body["Boot"].get("BootSourceOverrideMode") == expected.as_ref(),
            )
        });
        system.await.boot_from_network(mode).await.unwrap();
    }
}

#[tokio::test]
async fn a_reset_is_repeated_only_while_the_bmc_is_busy() {
    for (status, id, succeeds) in [
        (400, "iLO.2.15.InvalidOperationForSystemState", true),
        (500, "IDRAC.2.8.SYS518", true),
        (400, "Other", false),
    ] {
        let mut first = Some(error(status, id));
        let system = system(move |line, _, body| {
            accept(line == "POST /reset" && body["ResetType"] == "ForceOn")
                .map(|it| first.take().unwrap_or(it))
        });
        assert_eq!(system.await.switch(true).await.is_ok(), succeeds, "{id}");
    }
}

#[tokio::test]
async fn a_bmc_that_hangs_times_out() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let found = System::find(
        Web::new(web().credentials, "", Duration::from_secs(1)),
        &format!("http://{}", listener.local_addr().unwrap()),
        &machine(),
    )
    .await;
    assert_eq!(
        found.err(),
        Some(Error::Unreachable("timed out after 1s".to_owned()))
    );
}

#[tokio::test]
async fn a_redirect_is_followed_only_on_the_same_host() {
    for (location, succeeds) in [
        ("/reset/", true),
        ("http://127.0.0.1/reset/", true),
        ("http://127.0.0.2/reset/", false),
        ("/reset", false),
    ] {
        let system = system(move |line, _, body| match line {
            "GET /own" => Some((308, Some(("location", "/own/")), Value::Null)),
            "GET /own/" => Some((200, None, own())),
            "POST /reset" => Some((308, Some(("location", location)), Value::Null)),
            _ => accept(line == "POST /reset/" && body["ResetType"] == "ForceOff"),
        });
        assert_eq!(
            system.await.switch(false).await.is_ok(),
            succeeds,
            "{location}"
        );
    }
}

#[tokio::test]
async fn an_empty_list_of_resets_allows_all() {
    let mut own = own();
    own["Actions"]["#ComputerSystem.Reset"]["ResetType@Redfish.AllowableValues"] = json!([]);
    let system = system(move |line, _, body| match line {
        "GET /own" => Some((200, None, own.clone())),
        _ => accept(body["ResetType"] == "On"),
    });
    system.await.switch(true).await.unwrap();
}

#[tokio::test]
async fn a_bmc_without_a_common_cipher_is_told_apart_from_one_that_is_down() {
    use std::io::Write;
    const HANDSHAKE_FAILURE: [u8; 7] = [21, 3, 3, 0, 2, 2, 40];
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("https://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        let mut stream = listener.accept()?.0;
        stream.write_all(&HANDSHAKE_FAILURE)?;
        std::io::copy(&mut stream, &mut std::io::sink())
    });
    let error = System::find(web(), &url, &machine()).await.err().unwrap();
    assert!(error.to_string().contains("TLS is too old"), "{error}");
}
