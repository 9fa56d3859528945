//! Finds the values that must not appear in a log.

use k8s_openapi::api::core::v1::Secret;
use kube::api::ListParams;
use kube::{Api, Client};
use nico_process::Redactor;

/// Returns a redactor for the values of all Secrets in a namespace, except those with the label `except`.
///
/// # Errors
/// Fails if the Secrets cannot be listed.
pub async fn of_namespace(
    client: &Client,
    namespace: &str,
    except: &str,
) -> Result<Redactor, kube::Error> {
    let secrets: Api<Secret> = Api::namespaced(client.clone(), namespace);
    let others = ListParams::default().labels(&format!("!{except}"));
    let mut redactor = Redactor::default();
    for secret in secrets.list(&others).await? {
        for value in secret.data.unwrap_or_default().values() {
            redactor.add(&String::from_utf8_lossy(&value.0));
        }
    }
    Ok(redactor)
}
