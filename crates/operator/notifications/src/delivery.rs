//! Sends one message to one provider.

use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use nico_api::explanation::Notice;
use nico_api::kubernetes_cluster::Provider;
use nico_clock as clock;
use nico_runtime::causes::chain;

use crate::message::{Kind, Message};
use crate::request::{self, Endpoint, Sender};
use crate::response::{self, Failure};

const TIMEOUT: Duration = Duration::from_secs(15);

async fn endpoint(secrets: &Api<Secret>, provider: &Provider) -> Result<Endpoint, String> {
    let name = &provider.secret_ref.name;
    let secret = secrets.get_opt(name).await.map_err(|it| chain(&it))?;
    let data = secret
        .ok_or_else(|| format!("Secret {name} does not exist"))?
        .data
        .unwrap_or_default();
    let [address, token] = ["address", "token"].map(|key| {
        let text = data
            .get(key)
            .map_or_default(|it| encoding_rs::UTF_8.decode(&it.0).0);
        text.trim().to_owned()
    });
    Ok(Endpoint {
        kind: provider.type_,
        address,
        token,
    })
}

/// Finds the errors in a provider's Secret that show without a request.
pub(crate) async fn check(secrets: &Api<Secret>, provider: &Provider) -> Result<(), String> {
    let notice = Notice {
        commit: Some(String::new()),
        ..Notice::default()
    };
    request::build(
        &endpoint(secrets, provider).await?,
        &Sender::default(),
        &Message::of(Kind::Test, &notice),
    )?;
    Ok(())
}

pub(crate) async fn send(
    secrets: &Api<Secret>,
    provider: &Provider,
    sender: &Sender,
    message: &Message,
) -> Result<(), Failure> {
    let endpoint = endpoint(secrets, provider).await?;
    let request = request::build(&endpoint, sender, message).map_err(str::to_owned)?;
    let environment = std::env::vars_os()
        .filter_map(|(key, value)| key.into_string().ok().zip(value.into_string().ok()))
        .collect();
    let client = nico_http::Client::new(environment, TIMEOUT);
    match client.send(request, 1 << 20).await {
        Ok(response) => response::judge(&endpoint, &response, clock::now()),
        // The provider has accepted the message, and only the rest of its response is missing.
        Err(nico_http::Error::TooLarge | nico_http::Error::Truncated(_)) => Ok(()),
        Err(error) => Err(response::redact(&endpoint, &error.to_string()).into()),
    }
}
