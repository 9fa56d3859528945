//! Finds the machines that have booted from the network: their installer at first, and later any new address.

use std::collections::HashMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use kube::Api;
use kube::api::{Patch, PatchParams};
use nico_api::{Machine, labels};
use nico_clock as clock;
use nico_enrolment::{Error, edits};
use nico_runtime::category::{Categorized, Category};
use nico_runtime::causes::chain;
use nico_ssh::{Access, ConnectError, Deadlines, HostKeys, Target, connect};
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

use super::enrol;
use crate::admission::Known;
use crate::search;
use crate::state::Shared;

const INTERVAL: Duration = Duration::from_secs(1);
const MAX_ATTEMPTS_AT_ONCE: usize = 64;

/// The minimum time between two scans of the subnet.
const SCAN_INTERVAL: SignedDuration = SignedDuration::from_secs(10);

/// The time after which the Machine of an installer that has never responded is deleted.
const EXPIRY: SignedDuration = SignedDuration::from_hours(1);

const DEADLINES: Deadlines = Deadlines {
    connect: Duration::from_secs(2),
    total: Duration::from_secs(30),
};

const LIST_ADDRESSES: &str = "ip -4 -o address show";

/// Prints the two places in which an installer has its words.
const IDENTIFY: &str = "cat /proc/cmdline /proc/sys/kernel/hostname";

/// Runs each attempt by itself, so that a host that hangs delays no other.
pub(crate) async fn run(shared: &Arc<Shared>) {
    let access = Access::new(
        shared.context.client.clone(),
        &shared.context.namespace,
        false,
    );
    let turns = Arc::new(Semaphore::new(MAX_ATTEMPTS_AT_ONCE));
    let mut running: HashMap<(String, Ipv4Addr), AbortOnDropHandle<()>> = HashMap::new();
    let (mut last_scan, mut is_scan_due) = (Timestamp::UNIX_EPOCH, false);
    loop {
        sleep(INTERVAL).await;
        running.retain(|_, task| !task.is_finished());
        let now = clock::now();
        let (attempts, expired) = {
            let state = &mut *shared.state();
            let machines = state.machines.iter().flat_map(HashMap::values);
            let (attempts, needs_scan) = state.searches.next(machines.clone(), now);
            is_scan_due |= needs_scan;
            let expired = machines.filter(|it| it.awaits_contact && now > it.created + EXPIRY);
            (attempts, Vec::from_iter(expired.cloned()))
        };
        for (machine, address) in attempts {
            running
                .entry((machine.uid.clone(), address))
                .or_insert_with(|| {
                    let (shared, access, turns) = (shared.clone(), access.clone(), turns.clone());
                    AbortOnDropHandle::new(tokio::spawn(async move {
                        let _turn = turns.acquire().await;
                        attempt(&shared, &access, machine, address).await;
                    }))
                });
        }
        for machine in expired {
            enrol::delete_pending(shared, &machine).await.ok();
        }
        if is_scan_due && now > last_scan + SCAN_INTERVAL {
            (last_scan, is_scan_due) = (now, false);
            for (mac, address) in shared.interface.scan().await {
                shared.state().hint(mac, address, Known::is_lost);
            }
        }
    }
}

async fn attempt(shared: &Shared, access: &Access, known: Known, address: Ipv4Addr) {
    // Most attempts come before the SSH server has started, and should cost no request to the API.
    if !matches!(
        timeout(DEADLINES.connect, TcpStream::connect((address, 22))).await,
        Ok(Ok(_))
    ) {
        return;
    }
    let result = confirm(shared, access, &known, address).await;
    if let Err(error) = &result {
        tracing::debug!(machine = known.name, %address, error = chain(error), "cannot confirm an address");
    }
    let is_settled = match result {
        Ok(())
        | Err(Error::Connect(
            ConnectError::HostKeyChanged { .. } | ConnectError::AuthenticationFailed { .. },
        )) => true,
        Err(Error::Connect(error)) => error.category() != Category::Transient,
        Err(_) => false,
    };
    if is_settled {
        shared.state().searches.settle(&known, address);
    }
}

/// Records the address in the Machine if the host there proves that it is the right one.
async fn confirm(
    shared: &Shared,
    access: &Access,
    known: &Known,
    address: Ipv4Addr,
) -> Result<(), Error> {
    let api: Api<Machine> = Api::namespaced(shared.context.client.clone(), &known.namespace);
    let machine = api.get(&known.name).await?;
    let current = access.target(&machine).await?;
    let address = address.to_string();
    let candidate = Target {
        address: address.clone(),
        ..current.clone()
    };
    let change = match Known::of(&machine).awaits_contact {
        true => first_contact(&machine, candidate).await?,
        false => relocation(&machine, &current, &candidate).await?,
    };
    let Some(mut patch) = change else {
        return Ok(());
    };
    patch["metadata"]["resourceVersion"] = json!(machine.metadata.resource_version);
    // Any other field manager would make the Machine look as if a manifest owned it.
    let manual = PatchParams {
        field_manager: edits::post_params().field_manager,
        ..PatchParams::default()
    };
    let changed = api
        .patch(&known.name, &manual, &Patch::Merge(patch))
        .await?;
    if current.address != address {
        let note = format!("moved from {} to {address}", current.address);
        edits::record(&shared.context.events, &changed, "AddressChanged", note).await;
    }
    Ok(())
}

/// Pins the host key of an installer that has the Machine's words.
async fn first_contact(machine: &Machine, candidate: Target) -> Result<Option<Value>, Error> {
    let target = Target {
        host_keys: HostKeys::FirstUse,
        ..candidate
    };
    let session = connect(&target, &DEADLINES).await?;
    let output = session.run(IDENTIFY, b"", DEADLINES.total).await?;
    let key = nico_ssh::encode(session.host_key());
    session.close().await;
    let (output, words) = (
        String::from_utf8_lossy(&output.stdout),
        machine.boot().map(|it| it.words),
    );
    let has_words = output
        .split([' ', '=', '\n'])
        .any(|it| Some(it) == words.as_deref());
    Ok(has_words.then(|| json!({"spec": {"ipAddress": target.address, "sshHostKeys": [key]}})))
}

/// Moves a Machine whose pinned host key is at the new address, and no longer at the old one.
async fn relocation(
    machine: &Machine,
    current: &Target,
    candidate: &Target,
) -> Result<Option<Value>, Error> {
    if current.host_keys == HostKeys::FirstUse || current.address == candidate.address {
        return Ok(None);
    }
    let session = connect(candidate, &DEADLINES).await?;
    let addresses = session
        .run(LIST_ADDRESSES, b"", DEADLINES.total)
        .await?
        .stdout;
    session.close().await;
    if !search::has_moved(
        &String::from_utf8_lossy(&addresses),
        &current.address,
        &candidate.address,
    ) {
        return Ok(None);
    }
    if let Ok(session) = connect(current, &DEADLINES).await {
        session.close().await;
        return Ok(None);
    }
    let (declared, address) = (machine.spec.ip_address.as_deref(), &candidate.address);
    Ok(declared.map(|declared| match edits::applied_by(machine) {
        // The next sync would undo a change to the spec.
        Some(_) => {
            let moved = (declared != address).then(|| format!("{declared} {address}"));
            json!({"metadata": {"annotations": {labels::MOVED: moved}}})
        }
        None => json!({"metadata": {"annotations": {labels::MOVED: null}}, "spec": {"ipAddress": address}}),
    }))
}
