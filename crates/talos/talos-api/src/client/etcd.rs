//! Calls about etcd. A worker answers all of them with [`Unimplemented`](crate::ErrorKind).

use prost::Message;
use sha2::{Digest, Sha256};
use tokio::io::AsyncWrite;

use super::{Client, LONG, only_entry};
use crate::error::{Error, Failure};
use crate::messages::{
    Acknowledgement, AlarmType, Data, EtcdAlarm, EtcdForfeitLeadership, EtcdMember,
    EtcdMemberAlarm, EtcdMemberListRequest, EtcdMemberStatus, EtcdMembers,
    EtcdRemoveMemberByIdRequest, EtcdStatus, paths,
};

/// The size of the pieces of an upload.
const PIECE: usize = 1 << 20;

impl Client {
    /// The members, as this node's own etcd knows them. Fails without a leader.
    pub async fn etcd_members(&self) -> Result<Vec<EtcdMember>, Error> {
        let request = EtcdMemberListRequest { query_local: true }.encode_to_vec();
        let answer = self.ask("list etcd members", paths::ETCD_MEMBER_LIST, request);
        answer.await.map(|answer: EtcdMembers| answer.members)
    }

    /// The state of this node's member.
    pub async fn etcd_status(&self) -> Result<EtcdMemberStatus, Error> {
        let action = "read the etcd status";
        let answer: EtcdStatus = self.ask(action, paths::ETCD_STATUS, Vec::new()).await?;
        let missing = || self.failed(action)(Failure::malformed("it contains no member status"));
        answer.member_status.ok_or_else(missing)
    }

    /// The alarms of all members; [`AlarmType::None`] is left out.
    pub async fn etcd_alarms(&self) -> Result<Vec<EtcdMemberAlarm>, Error> {
        let path = paths::ETCD_ALARM_LIST;
        let answer = self.ask("list etcd alarms", path, Vec::new());
        let mut alarms = answer.await.map(|answer: EtcdAlarm| answer.member_alarms)?;
        alarms.retain(|alarm| alarm.alarm != i32::from(AlarmType::None));
        Ok(alarms)
    }

    /// Hands the leadership to another member, and gives its name; none if this one did not lead.
    pub async fn etcd_forfeit_leadership(&self) -> Result<Option<String>, Error> {
        let path = paths::ETCD_FORFEIT_LEADERSHIP;
        let answer = self.ask("transfer etcd leadership", path, Vec::new());
        let answer: EtcdForfeitLeadership = answer.await?;
        Ok(Some(answer.member).filter(|member| !member.is_empty()))
    }

    /// Removes this node's member, stops its etcd, and deletes its data.
    pub async fn etcd_leave_cluster(&self) -> Result<(), Error> {
        let answer = self.ask("leave etcd", paths::ETCD_LEAVE_CLUSTER, Vec::new());
        answer.await.map(|_: Acknowledgement| ())
    }

    /// Removes another member, which cannot leave by itself.
    pub async fn etcd_remove_member(&self, member_id: u64) -> Result<(), Error> {
        let request = EtcdRemoveMemberByIdRequest { member_id }.encode_to_vec();
        let path = paths::ETCD_REMOVE_MEMBER_BY_ID;
        let answer = self.ask("remove an etcd member", path, request);
        answer.await.map(|_: Acknowledgement| ())
    }

    /// A snapshot, within 30 minutes. It is whole: the SHA-256 at its end was checked.
    pub async fn etcd_snapshot(&self) -> Result<Vec<u8>, Error> {
        let mut snapshot = Vec::new();
        self.etcd_snapshot_into(&mut snapshot).await?;
        match snapshot.split_last_chunk::<32>() {
            Some((database, sum)) if Sha256::digest(database)[..] == sum[..] => Ok(snapshot),
            _ => Err(self.failed("take an etcd snapshot")(Failure::malformed(
                "the snapshot does not end with its checksum",
            ))),
        }
    }

    /// Writes a snapshot as it comes, within 30 minutes, and gives its size. Its checksum is not
    /// checked. After an error, what was written is not a snapshot.
    pub async fn etcd_snapshot_into(
        &self,
        writer: &mut (dyn AsyncWrite + Send + Unpin),
    ) -> Result<u64, Error> {
        let size = self.download(paths::ETCD_SNAPSHOT, Vec::new(), LONG, writer);
        size.await.map_err(self.failed("take an etcd snapshot"))
    }

    /// Uploads a snapshot for [`Client::bootstrap`], within 30 minutes.
    pub async fn etcd_recover(&self, snapshot: &[u8]) -> Result<(), Error> {
        let piece = |bytes: &[u8]| {
            let (metadata, bytes) = (None, bytes.to_vec());
            Data { metadata, bytes }.encode_to_vec()
        };
        let (client, pieces) = (self.with_timeout(LONG), snapshot.chunks(PIECE).map(piece));
        let answer = client.exchange(paths::ETCD_RECOVER, pieces.collect()).await;
        let entry = answer.and_then(|answer| only_entry::<Acknowledgement>(&answer));
        entry.map(drop).map_err(self.failed("upload a snapshot"))
    }
}
