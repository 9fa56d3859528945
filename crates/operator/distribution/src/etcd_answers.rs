//! Decodes etcd's gRPC responses. The field numbers are those of `etcdserverpb/rpc.proto`.

use base64::prelude::{BASE64_STANDARD, Engine};
use nico_etcd::{Alarm, Member, MemberId, Report, Space};
use prost::Message;

#[derive(Message)]
struct ResponseHeader {
    #[prost(uint64, tag = "2")]
    member_id: u64,
}

#[derive(Message)]
struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    header: Option<ResponseHeader>,
    #[prost(uint64, tag = "3")]
    db_size: u64,
    #[prost(uint64, tag = "4")]
    leader: u64,
    #[prost(uint64, tag = "6")]
    raft_term: u64,
    #[prost(uint64, tag = "7")]
    raft_applied_index: u64,
    #[prost(string, repeated, tag = "8")]
    errors: Vec<String>,
    #[prost(uint64, tag = "9")]
    db_size_in_use: u64,
    /// Since etcd 3.6.
    #[prost(uint64, optional, tag = "12")]
    db_size_quota: Option<u64>,
}

#[derive(Message)]
struct MemberListResponse {
    #[prost(message, repeated, tag = "2")]
    members: Vec<ListedMember>,
}

#[derive(Message)]
struct ListedMember {
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(string, tag = "2")]
    name: String,
    #[prost(string, repeated, tag = "3")]
    peer_urls: Vec<String>,
    #[prost(bool, tag = "5")]
    is_learner: bool,
}

/// Combines the responses to `Maintenance/Status` and `Cluster/MemberList`, both in base64.
/// `members` is empty if the member refused that call. Returns `None` for a malformed response.
pub(crate) fn report(status: &str, members: &str, configured_quota: u64) -> Option<Report> {
    let status: StatusResponse = decode(status)?;
    let list = match members {
        "" => MemberListResponse::default(),
        members => decode(members)?,
    };
    let members = list.members.into_iter().map(|member| Member {
        id: MemberId(member.id),
        name: member.name,
        peer_urls: member.peer_urls,
        is_learner: member.is_learner,
    });
    Some(Report {
        id: MemberId(status.header?.member_id),
        leader: (status.leader != 0).then_some(MemberId(status.leader)),
        term: status.raft_term,
        applied_index: status.raft_applied_index,
        space: Space {
            size: status.db_size,
            in_use: status.db_size_in_use,
            quota: status.db_size_quota.unwrap_or(configured_quota),
        },
        members: members.collect(),
        alarms: status.errors.iter().filter_map(|it| alarm(it)).collect(),
    })
}

/// Decodes one gRPC frame: a compression flag, a length of four bytes, and the message.
fn decode<M: Message + Default>(base64: &str) -> Option<M> {
    let frame = BASE64_STANDARD.decode(base64).ok()?;
    let (length, message) = frame.strip_prefix(&[0])?.split_first_chunk()?;
    if usize::try_from(u32::from_be_bytes(*length)) != Ok(message.len()) {
        return None;
    }
    M::decode(message).ok()
}

/// Parses an error of the form `memberID:123 alarm:NOSPACE`. Other errors are not alarms.
fn alarm(error: &str) -> Option<Alarm> {
    let field = |name| {
        error
            .split_whitespace()
            .find_map(|it| it.strip_prefix(name))
    };
    Some(Alarm {
        name: field("alarm:")?.to_owned(),
        // The text format omits the ID 0, which etcd uses if it cannot tell the corrupt member.
        member: MemberId(field("memberID:").map_or(Ok(0), str::parse).ok()?),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alarms_are_told_apart_from_other_errors() {
        let parsed = |error| alarm(error).map(|alarm| (alarm.member.0, alarm.name));
        assert_eq!(
            parsed("memberID:18446744073709551615 alarm:NOSPACE "),
            Some((u64::MAX, "NOSPACE".to_owned()))
        );
        assert_eq!(parsed("alarm:CORRUPT "), Some((0, "CORRUPT".to_owned())));
        assert_eq!(parsed("etcdserver: no leader"), None);
    }
}
