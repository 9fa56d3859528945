//! The recovery passphrase of an encrypted disk. Its Secret has no owner, so it outlives the Machine.

use k8s_openapi::api::core::v1::Secret;
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client, ResourceExt};
use nico_api::Machine;
use nico_boot::encryption::{SECRET_KEY, secret_name};
use nico_git::Memory;
use nico_process::Redactor;
use nico_runtime::causes::chain;

use super::super::install::Refusal;

/// These letters have the same keys in the common keyboard layouts, which an initrd may not know.
const LETTERS: &[u8; 16] = b"cbdefghijklnrtuv";

/// 128 random bits, in groups of four letters.
fn generate() -> String {
    let letter = |_| char::from(LETTERS[rand::random_range(0..LETTERS.len())]);
    let groups = (0..8).map(|_| String::from_iter((0..4).map(letter)));
    Vec::from_iter(groups).join("-")
}

/// Returns the stored passphrase, and stores a new one first if there is none.
pub(super) async fn provide(
    client: &Client,
    machine: &Machine,
    redactor: &mut Redactor,
) -> Result<Memory, Refusal> {
    let name = secret_name(&machine.name_any());
    let refusal = |cause| Refusal::DiskKey {
        secret: name.clone(),
        cause,
    };
    let secrets =
        Api::<Secret>::namespaced(client.clone(), &machine.namespace().unwrap_or_default());
    let new = Secret {
        metadata: ObjectMeta {
            name: Some(name.clone()),
            ..ObjectMeta::default()
        },
        string_data: Some([(SECRET_KEY.to_owned(), generate())].into()),
        immutable: Some(true),
        ..Secret::default()
    };
    let stored = match secrets.create(&PostParams::default(), &new).await {
        Err(kube::Error::Api(status)) if status.code == 409 => secrets.get(&name).await,
        created => created,
    };
    let data = stored
        .map_err(|it| refusal(chain(&it)))?
        .data
        .unwrap_or_default();
    let passphrase = data
        .get(SECRET_KEY)
        .and_then(|it| str::from_utf8(&it.0).ok());
    let passphrase = (passphrase.map(|it| it.trim_end_matches(['\r', '\n'])))
        .filter(|it| !it.is_empty() && !it.contains(char::is_control))
        .ok_or_else(|| refusal(format!("its key {SECRET_KEY} must have one line of text")))?;
    redactor.add(passphrase);
    Memory::new(passphrase).map_err(|it| refusal(chain(&it)))
}
