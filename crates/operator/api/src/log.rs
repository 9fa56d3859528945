//! The Secrets that hold the log of a NixosConfiguration's last failure, and that of its last successful build.
//!
//! A status can be read by users who must not see logs, and a Secret cannot.

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::{Resource, ResourceExt};

use crate::NixosConfiguration;

/// Label on a Secret with the log of a NixosConfiguration: `failure` or `build`. It is also the type of that Secret.
pub const LABEL: &str = "nico.homystack.com/log";

/// The label selector for the logs of failures.
pub const FAILURES: &str = "nico.homystack.com/log=failure";

/// The key of the first line of the message in the status that the log belongs to.
const MESSAGE: &str = "message";
const LOG: &str = "log";

/// Returns the name of a configuration's Secret. The UID keeps it apart from the user's own Secrets.
pub fn secret_name(configuration: &NixosConfiguration) -> String {
    format!("nico-log-{}", configuration.uid().unwrap_or_default())
}

/// Returns the name of the Secret with the log of a configuration's last successful build.
pub fn build_secret_name(configuration: &NixosConfiguration) -> String {
    format!("nico-build-log-{}", configuration.uid().unwrap_or_default())
}

/// Returns the Secret for the `log` of the successful build of `system`.
pub fn build_secret(configuration: &NixosConfiguration, system: &str, log: &str) -> Secret {
    let mut secret = secret(configuration, system, log);
    secret.metadata.name = Some(build_secret_name(configuration));
    secret
        .labels_mut()
        .insert(LABEL.to_owned(), "build".to_owned());
    secret
}

/// Returns the system and the log in a [`build_secret`].
pub fn read_build(secret: &Secret) -> Option<(&str, &str)> {
    text(secret, MESSAGE).zip(text(secret, LOG))
}

/// Returns the Secret for the `log` that belongs to `message`. It is deleted with the configuration.
pub fn secret(configuration: &NixosConfiguration, message: &str, log: &str) -> Secret {
    let first = message.lines().next().unwrap_or_default();
    let data = [(MESSAGE, first), (LOG, log)];
    let data = data.map(|(key, text)| (key.to_owned(), ByteString(text.into())));
    let mut secret = Secret {
        type_: Some(LABEL.to_owned()),
        data: Some(data.into()),
        ..Secret::default()
    };
    secret.metadata.name = Some(secret_name(configuration));
    secret.metadata.namespace = configuration.namespace();
    secret.metadata.labels = Some([(LABEL.to_owned(), "failure".to_owned())].into());
    secret.metadata.owner_references = Some(Vec::from_iter(configuration.owner_ref(&())));
    secret
}

/// Returns the log in a Secret, unless it belongs to an earlier failure than the one in `message`.
pub fn read<'a>(secret: &'a Secret, message: &str) -> Option<&'a str> {
    let is_current = text(secret, MESSAGE).is_some_and(|it| message.contains(it));
    text(secret, LOG).filter(|_| is_current)
}

fn text<'a>(secret: &'a Secret, key: &str) -> Option<&'a str> {
    str::from_utf8(&secret.data.as_ref()?.get(key)?.0).ok()
}
