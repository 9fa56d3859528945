//! Creates the pending Machine of a machine that boots.

use std::net::Ipv4Addr;

use jiff::SignedDuration;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{DeleteParams, Preconditions};
use kube::{Api, ResourceExt};
use nico_api::netboot::{self, Boot};
use nico_api::{Machine, labels};
use nico_clock as clock;
use nico_enrolment::{Error, Fleet, edits};
use sha2::{Digest, Sha256};

use crate::admission::{Known, Refusal};
use crate::script::Report;
use crate::state::Shared;
use crate::words;

/// The time in which another request from the same address counts as a repetition, and not as another boot.
const REPETITION: SignedDuration = SignedDuration::from_secs(10);

/// Returns the words for the machine's screen. Each boot replaces the pending Machine of the previous one, and gets
/// other words, so a host that only claims the MAC address does not match the screen.
pub(crate) async fn enrol(
    shared: &Shared,
    report: &Report,
    address: Ipv4Addr,
    has_token: bool,
) -> Result<Result<String, Refusal>, Error> {
    let _alone = shared.api_turn.lock().await;
    let mut boot = report.boot.clone();
    let (earlier, name) = {
        let mut state = shared.state();
        if let Some(Err(refusal)) = state.admit(report.mac, has_token) {
            return Ok(Err(refusal));
        }
        let machines = || {
            state
                .machines
                .iter()
                .flat_map(|it| it.values())
                .filter(|it| it.namespace == shared.namespace)
        };
        let pending = || machines().filter(|it| it.is_pending);
        boot.words = words::choose(|words| {
            pending().any(|it| it.boot.as_ref().is_some_and(|it| it.1 == words))
        });
        let earlier = pending().find(|it| it.has_booted_with(report.mac)).cloned();
        // A machine may have been accepted under its provisional name.
        let name = boot.provisional_name();
        let is_taken = machines().any(|it| it.name == name && Some(it) != earlier.as_ref());
        (
            earlier,
            if is_taken {
                format!("{name}-new")
            } else {
                name
            },
        )
    };
    if let Some(earlier) = earlier {
        let is_repeated = earlier.awaits_contact
            && earlier.address == Some(address)
            && clock::now() < earlier.created + REPETITION;
        if let Some((_, words)) = earlier.boot.clone().filter(|_| is_repeated) {
            return Ok(Ok(words));
        }
        delete_pending(shared, &earlier).await?;
    }
    let machine = create(shared, &name, address, &boot).await?;
    let known = Known::of(&machine);
    if let Some(machines) = &mut shared.state().machines {
        machines.entry(known.uid.clone()).or_insert(known);
    }
    let note = format!("booted the installer from the network as {}", boot.words);
    edits::record(&shared.context.events, &machine, "Booted", note).await;
    Ok(Ok(boot.words))
}

async fn create(
    shared: &Shared,
    name: &str,
    address: Ipv4Addr,
    boot: &Boot,
) -> Result<Machine, Error> {
    let fleet = fleet(shared);
    // The Machine refers to the key's Secret, which is created on first use.
    fleet.public_key().await?;
    let mut machine = fleet.pending(&address.to_string(), 22);
    machine.metadata.name = Some(name.to_owned());
    let record = serde_json::json!(boot).to_string();
    machine
        .annotations_mut()
        .insert(labels::BOOT.to_owned(), record);
    Ok(shared.api().create(&edits::post_params(), &machine).await?)
}

/// Deletes a Machine, unless it has been accepted in the meantime.
pub(crate) async fn delete_pending(shared: &Shared, known: &Known) -> Result<(), kube::Error> {
    let api: Api<Machine> = Api::namespaced(shared.context.client.clone(), &known.namespace);
    let current = api.get_opt(&known.name).await?;
    if let Some(machine) = current.filter(|it| it.uid().as_ref() == Some(&known.uid)) {
        if !machine.is_pending() {
            return Ok(());
        }
        let unchanged = Preconditions {
            uid: machine.uid(),
            resource_version: machine.resource_version(),
        };
        api.delete(
            &known.name,
            &DeleteParams::default().preconditions(unchanged),
        )
        .await?;
    }
    if let Some(machines) = &mut shared.state().machines {
        machines.remove(&known.uid);
    }
    Ok(())
}

pub(crate) async fn public_key(shared: &Shared) -> Result<String, Error> {
    let _alone = shared.api_turn.lock().await;
    fleet(shared).public_key().await
}

/// Returns the token of USB sticks, if a machine has presented it.
pub(crate) async fn valid_token(
    shared: &Shared,
    presented: Option<&str>,
) -> Result<Option<String>, kube::Error> {
    let Some(presented) = presented else {
        return Ok(None);
    };
    let _alone = shared.api_turn.lock().await;
    let secret = shared.api::<Secret>().get_opt(netboot::NAME).await?;
    let token = secret.and_then(|it| String::from_utf8(it.data?.remove(netboot::TOKEN)?.0).ok());
    // The time that a comparison of hashes takes says nothing about the token.
    Ok(token.filter(|it| Sha256::digest(it) == Sha256::digest(presented)))
}

fn fleet(shared: &Shared) -> Fleet {
    Fleet::of_operator(&shared.context, &shared.namespace)
}
