//! Redfish, with the deviations that OpenStack's sushy has recorded for each vendor.

use std::time::Duration;

use http::header::{ACCEPT, CONTENT_TYPE, ETAG, IF_MATCH, LOCATION};
use http::{Method, Request, Response, Uri};
use nico_api::Machine;
use nico_api::machine::BootMode;
use nico_terminal::text::{abridge, printable};
use serde_json::{Value, json};

use crate::error::Error;
use crate::identity::Identity;
use crate::web::Web;

/// The seconds between the attempts while a BMC is busy.
const DELAYS: [u64; 3] = [1, 3, 6];
const MAX_SYSTEMS: usize = 32;
const MAX_REDIRECTS: usize = 3;

/// One computer behind a BMC.
pub(crate) struct System {
    web: Web,
    origin: String,
    path: String,
}

impl System {
    /// Finds the machine's system, and returns it with its identity.
    pub(crate) async fn find(
        web: Web,
        address: &str,
        machine: &Machine,
    ) -> Result<(Self, Identity), Error> {
        let url: Uri = address.parse().unwrap_or_default();
        let (scheme, authority) = url
            .scheme()
            .zip(url.authority())
            .ok_or("the device's URL is invalid")?;
        let path = match url.path().trim_end_matches('/') {
            "" | "/redfish" | "/redfish/v1" => "/redfish/v1/Systems",
            _ => url.path(),
        };
        let mut system = Self {
            web,
            origin: format!("{scheme}://{authority}"),
            path: path.to_owned(),
        };
        let identity = |it: &Value| Identity::new(it["UUID"].as_str(), it["SerialNumber"].as_str());
        let first = system.get(path).await?.into_body();
        let Some(members) = first["Members"].as_array() else {
            return Ok((system, identity(&first)));
        };
        for member in members.iter().take(MAX_SYSTEMS) {
            system.path = member["@odata.id"].as_str().unwrap_or_default().to_owned();
            let identity = identity(system.get(&system.path).await?.body());
            if members.len() == 1 || identity.check(machine).is_ok() {
                return Ok((system, identity));
            }
        }
        Err(
            "none of the BMC's systems is known to be this machine; use the URL of its system"
                .into(),
        )
    }

    /// A system that is being switched counts as on.
    pub(crate) async fn is_on(&self) -> Result<bool, Error> {
        let system = self.get(&self.path).await?.into_body();
        Ok(system["PowerState"]
            .as_str()
            .ok_or("the BMC reports no PowerState")?
            != "Off")
    }

    pub(crate) async fn switch(&self, on: bool) -> Result<(), Error> {
        let system = self.get(&self.path).await?.into_body();
        let action = &system["Actions"]["#ComputerSystem.Reset"];
        let allowed = action["ResetType@Redfish.AllowableValues"]
            .as_array()
            .filter(|it| !it.is_empty());
        let kinds = if on {
            ["On", "ForceOn"]
        } else {
            ["ForceOff", "GracefulShutdown"]
        };
        let kind = kinds
            .into_iter()
            .find(|it| allowed.is_none_or(|all| all.contains(&json!(it))));
        let (target, kind) = action["target"]
            .as_str()
            .zip(kind)
            .ok_or("the BMC does not offer this reset")?;
        self.succeeded(
            self.send(
                Method::POST,
                target,
                Some(&json!({"ResetType": kind})),
                None,
            )
            .await?,
        )
        .map(drop)
    }

    pub(crate) async fn boot_from_network(&self, mode: Option<BootMode>) -> Result<(), Error> {
        let mut body = json!({"Boot": {"BootSourceOverrideEnabled": "Once", "BootSourceOverrideTarget": "Pxe"}});
        if let Some(mode) = mode {
            body["Boot"]["BootSourceOverrideMode"] = json!(mode);
        }
        let system = self.get(&self.path).await?.into_body();
        let mut path = self.path.as_str();
        if let Some(settings) = system["@Redfish.Settings"]["SettingsObject"]["@odata.id"].as_str()
            && self
                .get(settings)
                .await
                .is_ok_and(|it| it.body()["Boot"].get("BootSourceOverrideTarget").is_some())
        {
            path = settings;
        }
        let mut response = self.patch(path, &body).await?;
        if response
            .body()
            .to_string()
            .contains("OperationSupportedInFutureStateURI")
        {
            response = self
                .patch(&format!("{}/SD", self.path.trim_end_matches('/')), &body)
                .await?;
        }
        self.succeeded(response).map(drop)
    }

    /// Vendors demand the ETag as it is, without the mark of a weak one, or not at all.
    async fn patch(&self, path: &str, body: &Value) -> Result<Response<Value>, Error> {
        let current = self.get(path).await?;
        let tag = current
            .headers()
            .get(ETAG)
            .and_then(|it| it.to_str().ok())
            .or(current.body()["@odata.etag"].as_str());
        let tag = tag.filter(|it| !it.trim_matches('"').is_empty());
        for tag in [tag, tag.and_then(|it| it.strip_prefix("W/"))]
            .into_iter()
            .flatten()
        {
            let response = self
                .send(Method::PATCH, path, Some(body), Some(tag))
                .await?;
            if response.status() != 412 {
                return Ok(response);
            }
        }
        self.send(Method::PATCH, path, Some(body), None).await
    }

    async fn get(&self, path: &str) -> Result<Response<Value>, Error> {
        self.succeeded(self.send(Method::GET, path, None, None).await?)
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
        tag: Option<&str>,
    ) -> Result<Response<Value>, Error> {
        // Any other link could take the password to another host.
        if !path.starts_with('/') {
            return Err("the BMC has sent a link that is not a path".into());
        }
        let (mut path, mut delays, mut redirects) =
            (path.to_owned(), DELAYS.into_iter(), 0..MAX_REDIRECTS);
        loop {
            let mut request = Request::builder()
                .method(&method)
                .uri(format!("{}{path}", self.origin))
                .header(ACCEPT, "application/json");
            if body.is_some() {
                request = request.header(CONTENT_TYPE, "application/json");
            }
            if let Some(tag) = tag {
                request = request.header(IF_MATCH, tag);
            }
            let response = self
                .web
                .send(request.body(body.map_or_default(Value::to_string)))
                .await?;
            let response = response.map(|it| serde_json::from_slice(&it).unwrap_or_default());
            if matches!(response.status().as_u16(), 301 | 302 | 307 | 308)
                && redirects.next().is_some()
            {
                path = self
                    .redirect(&response)
                    .ok_or("the BMC redirects to another host or scheme; use that address")?;
                continue;
            }
            match delays.next().filter(|_| is_busy(&response)) {
                Some(seconds) => tokio::time::sleep(Duration::from_secs(seconds)).await,
                None => return Ok(response),
            }
        }
    }

    /// The path to which a redirect leads on the same host. iLO redirects each path without a final slash.
    fn redirect(&self, response: &Response<Value>) -> Option<String> {
        let target: Uri = response
            .headers()
            .get(LOCATION)?
            .to_str()
            .ok()?
            .parse()
            .ok()?;
        let own: Uri = self.origin.parse().ok()?;
        let is_local = target.host().is_none()
            || (target.scheme(), target.host()) == (own.scheme(), own.host());
        target
            .path_and_query()
            .map(ToString::to_string)
            .filter(|it| is_local && it.starts_with('/'))
    }

    fn succeeded(&self, response: Response<Value>) -> Result<Response<Value>, Error> {
        if response.status().is_success() {
            return Ok(response);
        }
        let error = &response.body()["error"];
        let details = &error["@Message.ExtendedInfo"][0];
        let text = [
            &details["Message"],
            &details["MessageId"],
            &error["message"],
        ]
        .into_iter()
        .find_map(Value::as_str);
        let password = &self.web.credentials.password;
        let text = text
            .filter(|it| password.is_empty() || !it.contains(password))
            .map(|it| format!(": {}", abridge(printable(it), 200)));
        Err(Error::Other(format!(
            "the BMC responds with {}{}",
            response.status(),
            text.unwrap_or_default()
        )))
    }
}

/// iLO is busy after a change of power, and iDRAC while it reloads.
fn is_busy(response: &Response<Value>) -> bool {
    let error = response.body()["error"].to_string();
    [429, 503].contains(&response.status().as_u16())
        || ["InvalidOperationForSystemState", "SYS518"]
            .iter()
            .any(|it| error.contains(it))
}

#[cfg(test)]
mod tests;
