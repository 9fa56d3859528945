//! The calls about etcd.

use nico_talos_api::messages::{self as m, AlarmType};

use super::request::{Answered, Request, data, decode, done, one};
use crate::talos::model::{Defect, Refusal};

/// The number of entries by which a lagging member is behind.
const LAG: u64 = 5_000;

pub(super) fn bootstrap(call: &mut Request<'_>) -> Answered {
    let request: m::BootstrapRequest = call.decode()?;
    let checks_hash = !request.recover_skip_hash_check;
    (call.world).bootstrap(call.index, request.recover_etcd, checks_hash)?;
    done()
}

pub(super) fn members(call: &mut Request<'_>) -> Answered {
    call.on_control_plane("member list")?;
    let world = &*call.world;
    let cluster = match call.decode::<m::EtcdMemberListRequest>()?.query_local {
        true => world.local_quorum(call.index)?,
        false => &world.clusters[world.any_quorum(call.index)?],
    };
    let mut members = Vec::new();
    for member in &cluster.members {
        let address = world.machines[member.machine].address;
        members.push(m::EtcdMember {
            id: member.id,
            hostname: member.name.clone(),
            peer_urls: vec![format!("https://{address}:2380")],
            client_urls: vec![format!("https://{address}:2379")],
            is_learner: member.learner,
        });
    }
    members.sort_by_key(|member| member.id);
    one(&m::EtcdMembers {
        metadata: None,
        legacy_members: members.iter().map(|it| it.hostname.clone()).collect(),
        members,
    })
}

/// The members of the local cluster that have raised an alarm; all members know of it.
fn alarmed(call: &Request<'_>) -> Result<Vec<u64>, Refusal> {
    let members = call.world.local_member(call.index)?.0.members.iter();
    let alarmed = members.filter(|it| call.world.machines[it.machine].has(&Defect::EtcdAlarm));
    Ok(alarmed.map(|member| member.id).collect())
}

/// A member tells its status also without a leader, and as a learner.
pub(super) fn status(call: &mut Request<'_>) -> Answered {
    call.on_control_plane("etcd status")?;
    let (cluster, member) = call.world.local_member(call.index)?;
    let machine = call.machine();
    let mut errors = Vec::new();
    let mut index = cluster.index;
    match cluster.leader {
        None => errors.push("etcdserver: no leader".to_owned()),
        // Kubernetes writes all the time.
        Some(_) => index += call.world.now.as_secs(),
    }
    let alarms = alarmed(call)?.into_iter();
    errors.extend(alarms.map(|id| format!("memberID:{id} alarm:NOSPACE ")));
    let lag = u64::from(machine.has(&Defect::EtcdLagging)) * LAG;
    let minor = machine.system.version.etcd_minor();
    one(&m::EtcdStatus {
        metadata: None,
        member_status: Some(m::EtcdMemberStatus {
            member_id: member.id,
            protocol_version: format!("3.{minor}.0"),
            storage_version: format!("3.{minor}.0"),
            db_size: 24 << 20,
            db_size_in_use: 9 << 20,
            leader: cluster.leader.unwrap_or_default(),
            raft_index: index,
            raft_term: cluster.term,
            raft_applied_index: index - lag,
            errors,
            is_learner: member.learner,
        }),
    })
}

pub(super) fn alarms(call: &mut Request<'_>) -> Answered {
    call.on_control_plane("etcd alarm list")?;
    let failed = |refusal: Refusal| refusal.within("failed to list etcd alarms");
    call.world.local_quorum(call.index).map_err(failed)?;
    let alarm = |member_id| m::EtcdMemberAlarm {
        member_id,
        alarm: AlarmType::Nospace.into(),
    };
    one(&m::EtcdAlarm {
        metadata: None,
        member_alarms: alarmed(call)?.into_iter().map(alarm).collect(),
    })
}

pub(super) fn forfeit_leadership(call: &mut Request<'_>) -> Answered {
    call.on_control_plane("etcd forfeit leadership")?;
    one(&m::EtcdForfeitLeadership {
        metadata: None,
        member: call.world.forfeit_leadership(call.index)?,
    })
}

pub(super) fn leave(call: &mut Request<'_>) -> Answered {
    call.on_control_plane("etcd leave")?;
    call.world.leave_etcd(call.index)?;
    done()
}

pub(super) fn remove_member(call: &mut Request<'_>) -> Answered {
    call.on_control_plane("etcd remove member")?;
    let request: m::EtcdRemoveMemberByIdRequest = call.decode()?;
    call.world.remove_member(call.index, request.member_id)?;
    done()
}

pub(super) fn snapshot(call: &mut Request<'_>) -> Answered {
    call.on_control_plane("etcd snapshot")?;
    data(&call.world.snapshot(call.index)?)
}

pub(super) fn recover(call: &mut Request<'_>) -> Answered {
    if !call.world.boot(call.index)?.cri {
        return Err(Refusal::precondition(
            "etcd service is not ready for recovery yet",
        ));
    }
    call.on_control_plane("etcd recover")?;
    let mut snapshot = Vec::new();
    for message in call.messages {
        snapshot.extend(decode::<m::Data>(Some(message))?.bytes);
    }
    call.world.machines[call.index].disk.snapshot = Some(snapshot);
    done()
}
