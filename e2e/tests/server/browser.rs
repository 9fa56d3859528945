//! Headless Chromium, driven over the W3C WebDriver protocol.
//!
//! It runs in the network of a sandbox: it drops its connections whenever an address comes or goes, as those of
//! other tests do.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use nico_e2e::{Process, eventually, output};
use nico_sandbox::{Sandbox, state};
use serde_json::{Value, json};
use tempfile::TempDir;

pub(crate) const PROGRAMS: &[(&str, &str)] =
    &[("chromedriver", "chromium-driver"), ("curl", "curl")];

pub(crate) const CURL: [&str; 6] = [
    "--silent",
    "--show-error",
    "--noproxy",
    "*",
    "--max-time",
    "120",
];

pub(crate) const TAB: &str = "\u{e004}";
pub(crate) const ENTER: &str = "\u{e007}";

pub(crate) struct Browser {
    network: String,
    session: String,
    origin: String,
    _driver: Process,
    _profile: TempDir,
}

impl Browser {
    /// Opens a login link, and presses its button by the keyboard.
    pub(crate) async fn log_in(sandbox: &Sandbox, link: &str, with_script: bool) -> Result<Self> {
        let network = state::namespace(sandbox.id(), None);
        eventually("IPv6 addresses have settled", async || {
            let tentative =
                output(inside(&network, "ip").args(["-6", "address", "show", "tentative"]))?;
            Ok(tentative.is_empty().then_some(()))
        })
        .await?;
        let profile = TempDir::new()?;
        let mut command = inside(&network, "chromedriver");
        command
            .arg("--port=0")
            .env("HOME", profile.path())
            .env("TMPDIR", profile.path());
        let driver = Process::start(command, profile.path().join("log"))?;
        let port: String = driver
            .says("successfully on port")
            .await?
            .matches(char::is_numeric)
            .collect();
        // These tests run as root, for whom Chromium has no sandbox.
        let arguments = "--headless --no-sandbox --disable-gpu --disable-quic --disable-dev-shm-usage --no-proxy-server \
                         --disable-background-networking --disable-component-update --remote-debugging-pipe";
        let options = json!({
            "args": Vec::from_iter(arguments.split_whitespace()),
            "prefs": {"profile.managed_default_content_settings.javascript": if with_script { 1 } else { 2 }},
        });
        let wanted =
            json!({"alwaysMatch": {"acceptInsecureCerts": true, "goog:chromeOptions": options}});
        let url = format!("http://127.0.0.1:{port}/session");
        let session = request(&network, "POST", &url, &json!({"capabilities": wanted}))?;
        let (origin, path) = link.split_once("/ui/").context("a link")?;
        let browser = Self {
            session: format!(
                "{url}/{}",
                session["sessionId"].as_str().context("a session")?
            ),
            network,
            origin: origin.to_owned(),
            _driver: driver,
            _profile: profile,
        };
        browser.emulate(1280, "light")?;
        browser.open(path)?;
        browser
            .holds("document.activeElement.innerText === 'Log in'")
            .await?;
        browser.press(ENTER)?;
        browser.shows("Ready machines").await?;
        Ok(browser)
    }

    /// Loads a path below `/ui/`.
    pub(crate) fn open(&self, path: &str) -> Result<()> {
        self.post("url", &json!({"url": format!("{}/ui/{path}", self.origin)}))
            .map(drop)
    }

    pub(crate) fn press(&self, keys: &str) -> Result<()> {
        let strokes = keys
            .chars()
            .flat_map(|key| ["keyDown", "keyUp"].map(|kind| json!({"type": kind, "value": key})));
        let keyboard = json!({"type": "key", "id": "keyboard", "actions": Vec::from_iter(strokes)});
        self.post("actions", &json!({"actions": [keyboard]}))
            .map(drop)
    }

    /// Presses Tab until an element that matches has the focus.
    pub(crate) async fn tab_to(&self, selector: &str) -> Result<()> {
        let has_focus = format!("document.activeElement.matches({})", json!(selector));
        eventually(selector, async || {
            self.press(TAB)?;
            Ok((self.evaluate(&has_focus)? == true).then_some(()))
        })
        .await
    }

    /// Waits for an element, and clicks it.
    pub(crate) async fn click(&self, selector: &str) -> Result<()> {
        let element = format!("document.querySelector({})", json!(selector));
        self.holds(&format!("!!{element}")).await?;
        self.evaluate(&format!("{element}.click()")).map(drop)
    }

    /// Submits the form of a button, and returns the answer instead of saving it.
    pub(crate) async fn download(&self, selector: &str) -> Result<Vec<u8>> {
        self.evaluate(&format!(
            "(button => {{
               const body = new URLSearchParams(new FormData(button.form, button));
               fetch(button.form.getAttribute('action'), {{ method: 'POST', body }})
                 .then(it => it.arrayBuffer())
                 .then(it => window.downloaded = Array.from(new Uint8Array(it)));
             }})(document.querySelector({}))",
            json!(selector)
        ))?;
        self.holds("!!window.downloaded").await?;
        Ok(serde_json::from_value(self.evaluate("window.downloaded")?)?)
    }

    /// Waits for an input, and replaces its text by pressing keys.
    pub(crate) async fn fill(&self, name: &str, keys: &str) -> Result<()> {
        let input = format!("document.querySelector('input[name={name}]')");
        self.holds(&format!(
            "!!{input} && ({input}.focus(), {input}.select(), true)"
        ))
        .await?;
        self.press(keys)
    }

    pub(crate) fn evaluate(&self, expression: &str) -> Result<Value> {
        self.post(
            "execute/sync",
            &json!({"script": format!("return {expression}"), "args": []}),
        )
    }

    /// Waits until an expression is true.
    pub(crate) async fn holds(&self, expression: &str) -> Result<()> {
        let held = eventually(expression, async || {
            Ok((self.evaluate(expression)? == true).then_some(()))
        })
        .await;
        held.with_context(|| {
            format!(
                "the page says {:?}",
                self.evaluate("document.body.innerText")
            )
        })
    }

    pub(crate) async fn shows(&self, words: &str) -> Result<()> {
        self.holds(&format!(
            "document.body.innerText.includes({})",
            json!(words)
        ))
        .await
    }

    /// Sets the width of the screen, and `light` or `dark`.
    pub(crate) fn emulate(&self, width: u32, scheme: &str) -> Result<()> {
        let screen =
            json!({"width": width, "height": 720, "deviceScaleFactor": 1, "mobile": false});
        self.post(
            "goog/cdp/execute",
            &json!({"cmd": "Emulation.setDeviceMetricsOverride", "params": screen}),
        )?;
        let media = json!({"features": [{"name": "prefers-color-scheme", "value": scheme}]});
        self.post(
            "goog/cdp/execute",
            &json!({"cmd": "Emulation.setEmulatedMedia", "params": media}),
        )
        .map(drop)
    }

    /// Like [`photograph`](Self::photograph), with a screen that is as high as the page.
    pub(crate) fn photograph_page(&self, name: &str) -> Result<()> {
        let resize = |height: Value| {
            let screen = json!({"width": self.evaluate("innerWidth")?, "height": height, "deviceScaleFactor": 1, "mobile": false});
            self.post(
                "goog/cdp/execute",
                &json!({"cmd": "Emulation.setDeviceMetricsOverride", "params": screen}),
            )
        };
        resize(self.evaluate("document.documentElement.scrollHeight")?)?;
        self.photograph(name)?;
        resize(json!(720)).map(drop)
    }

    /// Writes a picture for the documentation into `target/tmp`.
    pub(crate) fn photograph(&self, name: &str) -> Result<()> {
        let picture = request(
            &self.network,
            "GET",
            &format!("{}/screenshot", self.session),
            &json!({}),
        )?;
        let picture = BASE64_STANDARD.decode(picture.as_str().context("a picture")?)?;
        Ok(std::fs::write(
            Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("web-ui-{name}.png")),
            picture,
        )?)
    }

    fn post(&self, path: &str, body: &Value) -> Result<Value> {
        request(
            &self.network,
            "POST",
            &format!("{}/{path}", self.session),
            body,
        )
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        request(&self.network, "DELETE", &self.session, &json!({})).ok();
    }
}

fn inside(network: &str, program: &str) -> Command {
    let mut command = Command::new("nsenter");
    command.args([&format!("--net=/run/netns/{network}"), program]);
    command
}

fn request(network: &str, method: &str, url: &str, body: &Value) -> Result<Value> {
    let answer = output(inside(network, "curl").args(CURL).args([
        "--request",
        method,
        "--json",
        &body.to_string(),
        url,
    ]))?;
    let value = serde_json::from_str::<Value>(&answer)?["value"].take();
    ensure!(value.get("error").is_none(), "{url}: {}", value["message"]);
    Ok(value)
}
