//! Reads one machine that is ours.

use nico_talos_api::messages::AlarmType;
use nico_talos_api::resources::Stage;
use nico_talos_api::{Client, Error, ErrorKind};

use crate::facts::talos::{Etcd, EtcdMember, Machine, Role};

/// The machine with all that it tells, and the first question that it did not answer.
pub(super) async fn read(
    client: &Client,
    mut machine: Machine,
    is_admin: bool,
) -> (Machine, Option<String>) {
    let is_control_plane = machine.role == Role::ControlPlane;
    let (version, status, diagnostics, is_staged, etcd) = tokio::join!(
        client.version(),
        client.machine_status(),
        client.diagnostics(),
        is_staged(client, is_admin),
        etcd(client, is_control_plane),
    );
    let failures = [
        version.map(|version| machine.version = Some(version.tag)),
        status.map(|status| {
            machine.stage = (status.stage != Stage::Running).then(|| status.stage.to_string());
            let unmet = status.unmet_conditions.into_iter();
            machine.unmet = unmet.map(|one| (one.name, one.reason)).collect();
        }),
        diagnostics.map(|all| {
            for one in all {
                let message = [vec![one.message], one.details].concat().join("; ");
                machine.diagnostics.push((one.id, message));
            }
        }),
        is_staged.map(|is_staged| machine.is_staged = is_staged),
        etcd.and_then(|(etcd, failure)| {
            machine.etcd = etcd;
            failure.map_or(Ok(()), Err)
        }),
    ];
    let failure = failures.into_iter().find_map(Result::err);
    let why = failure.map(|error| format!("cannot {}: {}", error.action, error.message));
    (machine, why)
}

/// The two configurations hold secrets; nothing of them is kept but whether they are equal.
async fn is_staged(client: &Client, is_admin: bool) -> Result<bool, Error> {
    if !is_admin {
        return Ok(false);
    }
    let (active, persistent) = tokio::try_join!(
        client.active_configuration(),
        client.persistent_configuration()
    )?;
    Ok(persistent.is_some_and(|persistent| persistent != active))
}

/// etcd as far as it answers, and a failure that its state does not explain.
async fn etcd(
    client: &Client,
    is_control_plane: bool,
) -> Result<(Option<Etcd>, Option<Error>), Error> {
    if !is_control_plane {
        return Ok((None, None));
    }
    let mut services = client.services().await?.into_iter();
    let Some(service) = services.find(|service| service.id == "etcd") else {
        return Ok((None, None));
    };
    let mut etcd = Etcd {
        state: service.state,
        since: service.since,
        is_failing: service.healthy == Some(false),
        ..Etcd::default()
    };
    if etcd.state != "Running" {
        return Ok((Some(etcd), None));
    }
    let (status, members, alarms) = tokio::join!(
        client.etcd_status(),
        client.etcd_members(),
        client.etcd_alarms()
    );
    let mut is_learner = false;
    let failures = [
        status.map(|status| {
            etcd.is_failing |= status.leader == 0;
            is_learner = status.is_learner;
        }),
        members.map(|members| {
            etcd.members
                .extend(members.into_iter().map(|one| EtcdMember {
                    id: one.id,
                    name: one.hostname,
                    is_learner: one.is_learner,
                }));
        }),
        alarms.map(|alarms| {
            etcd.alarms.extend(alarms.iter().map(|one| {
                let name = match one.alarm() {
                    AlarmType::Nospace => "NOSPACE".to_owned(),
                    AlarmType::Corrupt => "CORRUPT".to_owned(),
                    AlarmType::None => format!("number-{}", one.alarm),
                };
                (name, one.member_id)
            }));
        }),
    ];
    // A learner, and a member without quorum, answer next to nothing.
    let is_explained = etcd.is_failing || is_learner;
    let mut failures = failures.into_iter().filter_map(Result::err);
    let failure = failures.find(|error| !is_explained || error.kind == ErrorKind::PermissionDenied);
    Ok((Some(etcd), failure))
}
