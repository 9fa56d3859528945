//! Runs the recipes of the manual against the requests and answers that each vendor documents.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use http::request::Parts;

use super::*;
use crate::answer::BootState;
use crate::fake::{Answer, serve, web};

const MANUAL: &str = include_str!("../../../../../docs/guide/power-devices.md");

/// The plug below a heading of the manual, at another address.
fn recipe(heading: &str, origin: &str) -> Plug {
    let section = MANUAL.split_once(&format!("# {heading}\n")).unwrap().1;
    let text = section
        .split("```")
        .nth(1)
        .unwrap()
        .trim_start_matches("yaml");
    let own = Vec::from_iter(text.split_once("onURL: ").unwrap().1.split('/').take(3)).join("/");
    let manifest: Value = serde_saphyr::from_str(&text.replace(&own, origin)).unwrap();
    let power: nico_api::machine::Power =
        serde_json::from_value(manifest["spec"]["power"].clone()).unwrap();
    assert_eq!(power.contradiction(), None);
    power.http.unwrap()
}

fn answer(request: &Parts, body: &Value, on: &mut bool) -> Answer {
    let header = |name| {
        request
            .headers
            .get(name)
            .map_or("", |it| it.to_str().unwrap())
    };
    let line = format!("{} {}", request.method, request.uri)
        .replace("/cm?user=admin&password=p%26w%20d&cmnd=", "tasmota/")
        .replace("/api2/json/nodes/pve/qemu/121/status", "proxmox");
    let (expected, challenge) = match line.split_once(' ').unwrap().1 {
        path if path.starts_with("/relay") => {
            ("Digest", "Digest realm=a, nonce=b, algorithm=SHA-256")
        }
        path if path.starts_with("/api/") => ("Bearer t0ken", ""),
        path if path.starts_with("proxmox") => ("PVEAPIToken=nico@pve!power=t0ken", ""),
        path if path == "/shelly" || path.starts_with("tasmota") => ("", ""),
        _ => ("Basic", "Basic"),
    };
    if !header("authorization").starts_with(expected) {
        return (401, Some(("www-authenticate", challenge)), Value::Null);
    }
    assert!(request.method == "GET" || !header("content-length").is_empty());
    assert!(
        !line.contains("services")
            || *body == json!({"entity_id": "switch.w_01"})
                && header("content-type") == "application/json"
    );
    let word = |words: [&'static str; 2]| words[usize::from(*on)];
    let body = match &*line {
        "GET /shelly" => json!({"mac": "AB"}),
        "GET /relay/0" => json!({"ison": on}),
        "GET tasmota/Status%205" => json!({"StatusNET": {"Mac": "AB"}}),
        "GET tasmota/Power" => json!({"POWER": word(["OFF", "ON"])}),
        "GET /api/states/switch.w_01" => json!({"state": word(["off", "on"])}),
        "GET /switch/relay" => json!({"state": word(["OFF", "ON"]), "value": on}),
        "GET /text_sensor/mac" => json!({"state": "AB", "value": "AB"}),
        "GET proxmox/current" => {
            json!({"data": {"name": "AB", "status": word(["stopped", "running"])}})
        }
        "GET /relay/0?turn=on"
        | "GET tasmota/Power%20on"
        | "POST /api/services/switch/turn_on"
        | "POST /switch/relay/turn_on"
        | "POST proxmox/start" => {
            *on = true;
            Value::Null
        }
        "GET /relay/0?turn=off"
        | "GET tasmota/Power%20off"
        | "POST /api/services/switch/turn_off"
        | "POST /switch/relay/turn_off"
        | "POST proxmox/stop" => {
            *on = false;
            Value::Null
        }
        _ => return (404, None, Value::Null),
    };
    (200, None, body)
}

#[tokio::test]
async fn the_recipes_of_the_manual_work() {
    let mut on = false;
    let url = serve(move |request, body| answer(request, &body, &mut on)).await;
    for name in ["Shelly", "Tasmota", "Home Assistant", "ESPHome", "Proxmox"] {
        let mut plug = recipe(name, &url);
        for on in [true, false] {
            switch(&web(), &plug, on).await.unwrap();
            assert_eq!(is_on(&web(), &plug).await, Ok(on), "{name}");
        }
        assert_eq!(
            id(&web(), &plug).await,
            Ok((name != "Home Assistant").then(|| "AB".to_owned()))
        );
        plug.state_field = Some("missing".to_owned());
        assert!(is_on(&web(), &plug).await.is_err());
    }
    let mut plug = recipe("Proxmox", &url);
    plug.headers.clear();
    assert_eq!(is_on(&web(), &plug).await, Err(Error::Rejected));
}

#[tokio::test]
async fn a_request_that_a_busy_plug_refuses_is_repeated() {
    let mut first = Some((429, None, Value::Null));
    let url =
        serve(move |request, body| first.take().unwrap_or(answer(request, &body, &mut true))).await;
    assert_eq!(is_on(&web(), &recipe("Shelly", &url)).await, Ok(true));
}

#[tokio::test]
async fn a_stale_nonce_is_replaced_and_a_wrong_password_is_tried_once() {
    for (second, expected, requests) in [
        ("Digest realm=a, nonce=new, stale=TRUE", Ok(true), 3),
        ("Digest realm=a, nonce=new", Err(Error::Rejected), 2),
    ] {
        let count = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&count);
        let url = serve(move |request, _| {
            counted.fetch_add(1, Ordering::SeqCst);
            let challenge = match request
                .headers
                .get("authorization")
                .map(|it| it.to_str().unwrap())
            {
                None => "Digest realm=a, nonce=old",
                Some(answer) if answer.contains("nonce=\"old\"") => second,
                Some(_) => return (200, None, json!({"state": "ON"})),
            };
            (401, Some(("www-authenticate", challenge)), Value::Null)
        })
        .await;
        assert_eq!(is_on(&web(), &recipe("ESPHome", &url)).await, expected);
        assert_eq!(count.load(Ordering::SeqCst), requests);
    }
}

#[tokio::test]
async fn a_plug_that_stays_off_after_its_restart_is_found() {
    let (first, second) = ("/settings/relay/0", "/rpc/Switch.GetConfig?id=0");
    for (name, path, settings, is_unsafe) in [
        ("Shelly", first, json!({"default_state": "off"}), true),
        ("Shelly", first, json!({"default_state": "last"}), false),
        (
            "Shelly",
            second,
            json!({"initial_state": "match_input"}),
            true,
        ),
        (
            "Shelly",
            second,
            json!({"initial_state": "restore_last"}),
            false,
        ),
        (
            "Tasmota",
            "cmnd=PowerOnState",
            json!({"PowerOnState": 0}),
            true,
        ),
        (
            "Tasmota",
            "cmnd=PowerOnState",
            json!({"PowerOnState": 3}),
            false,
        ),
        ("ESPHome", "", json!({"PowerOnState": 0}), false),
        (
            "Proxmox",
            "121/config",
            json!({"data": {"digest": "a"}}),
            true,
        ),
        (
            "Proxmox",
            "121/config",
            json!({"data": {"digest": "a", "onboot": 0}}),
            true,
        ),
        (
            "Proxmox",
            "121/config",
            json!({"data": {"digest": "a", "onboot": 1}}),
            false,
        ),
        ("Proxmox", "121/config", json!({"data": null}), false),
    ] {
        let url = serve(
            move |request, _| match request.uri.to_string().ends_with(path) {
                true => (200, None, settings.clone()),
                false => (404, None, Value::Null),
            },
        )
        .await;
        let state = crate::boot_state::read(&web(), &recipe(name, &url)).await;
        assert_eq!(
            state != BootState::NoneUnsafe,
            is_unsafe,
            "{name} {path}: {state:?}"
        );
    }
}
