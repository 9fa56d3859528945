//! Messages of `MachineService` about etcd, after Talos' `api/machine/machine.proto`.

use prost::{Enumeration, Message};

use super::common::Metadata;

/// The request for the members.
#[derive(Clone, PartialEq, Message)]
pub struct EtcdMemberListRequest {
    /// Ask this node's etcd, and no other.
    #[prost(bool, tag = "1")]
    pub query_local: bool,
}

/// The answer to `EtcdMemberList`.
#[derive(Clone, PartialEq, Message)]
pub struct EtcdMembers {
    /// Its origin, if it was passed on.
    #[prost(message, optional, tag = "1")]
    pub metadata: Option<Metadata>,
    /// The host names.
    #[prost(string, repeated, tag = "2")]
    pub legacy_members: Vec<String>,
    /// The members.
    #[prost(message, repeated, tag = "3")]
    pub members: Vec<EtcdMember>,
}

/// A member of etcd.
#[derive(Clone, PartialEq, Message)]
pub struct EtcdMember {
    /// Its id, which people read in hexadecimal.
    #[prost(uint64, tag = "2")]
    pub id: u64,
    /// Its name; empty until it has started once.
    #[prost(string, tag = "3")]
    pub hostname: String,
    /// Where members reach it.
    #[prost(string, repeated, tag = "4")]
    pub peer_urls: Vec<String>,
    /// Where clients reach it.
    #[prost(string, repeated, tag = "5")]
    pub client_urls: Vec<String>,
    /// It does not vote yet.
    #[prost(bool, tag = "6")]
    pub is_learner: bool,
}

/// The answer to `EtcdStatus`.
#[derive(Clone, PartialEq, Message)]
pub struct EtcdStatus {
    /// Its origin, if it was passed on.
    #[prost(message, optional, tag = "1")]
    pub metadata: Option<Metadata>,
    /// The state of this node's member.
    #[prost(message, optional, tag = "2")]
    pub member_status: Option<EtcdMemberStatus>,
}

/// The state of a member, as it sees it.
#[derive(Clone, PartialEq, Message)]
pub struct EtcdMemberStatus {
    /// The version of etcd.
    #[prost(string, tag = "1")]
    pub protocol_version: String,
    /// The size of the database, in bytes.
    #[prost(int64, tag = "2")]
    pub db_size: i64,
    /// How much of it is used, in bytes.
    #[prost(int64, tag = "3")]
    pub db_size_in_use: i64,
    /// The id of the leader; 0 without one.
    #[prost(uint64, tag = "4")]
    pub leader: u64,
    /// The last committed entry.
    #[prost(uint64, tag = "5")]
    pub raft_index: u64,
    /// The term.
    #[prost(uint64, tag = "6")]
    pub raft_term: u64,
    /// The last applied entry.
    #[prost(uint64, tag = "7")]
    pub raft_applied_index: u64,
    /// Alarms, and the lack of a leader.
    #[prost(string, repeated, tag = "8")]
    pub errors: Vec<String>,
    /// It does not vote yet.
    #[prost(bool, tag = "9")]
    pub is_learner: bool,
    /// Its own id.
    #[prost(uint64, tag = "10")]
    pub member_id: u64,
    /// The version of the data's format.
    #[prost(string, tag = "11")]
    pub storage_version: String,
}

/// The answer to `EtcdAlarmList`.
#[derive(Clone, PartialEq, Message)]
pub struct EtcdAlarm {
    /// Its origin, if it was passed on.
    #[prost(message, optional, tag = "1")]
    pub metadata: Option<Metadata>,
    /// The alarms of all members.
    #[prost(message, repeated, tag = "2")]
    pub member_alarms: Vec<EtcdMemberAlarm>,
}

/// An alarm of a member.
#[derive(Clone, PartialEq, Message)]
pub struct EtcdMemberAlarm {
    /// The member.
    #[prost(uint64, tag = "1")]
    pub member_id: u64,
    /// The alarm.
    #[prost(enumeration = "AlarmType", tag = "2")]
    pub alarm: i32,
}

/// The alarms of etcd.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum AlarmType {
    /// No alarm.
    None = 0,
    /// The database has reached its quota, and takes no more writes.
    Nospace = 1,
    /// The member's data differ from the others'.
    Corrupt = 2,
}

/// The answer to `EtcdForfeitLeadership`.
#[derive(Clone, PartialEq, Message)]
pub struct EtcdForfeitLeadership {
    /// Its origin, if it was passed on.
    #[prost(message, optional, tag = "1")]
    pub metadata: Option<Metadata>,
    /// The name of the new leader; empty if this node did not lead.
    #[prost(string, tag = "2")]
    pub member: String,
}

/// The order to remove a member.
#[derive(Clone, PartialEq, Message)]
pub struct EtcdRemoveMemberByIdRequest {
    /// The member.
    #[prost(uint64, tag = "1")]
    pub member_id: u64,
}
