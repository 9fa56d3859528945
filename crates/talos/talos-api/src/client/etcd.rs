//! Calls about etcd. A worker answers all of them with [`Unimplemented`](crate::ErrorKind).

use prost::Message;
use sha2::{Digest, Sha256};
use tokio::io::AsyncWrite;
use tokio_util::io::InspectWriter;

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

    /// Removes another member, which cannot leave by itself.
    pub async fn etcd_remove_member(&self, member_id: u64) -> Result<(), Error> {
        let request = EtcdRemoveMemberByIdRequest { member_id }.encode_to_vec();
        let path = paths::ETCD_REMOVE_MEMBER_BY_ID;
        let answer = self.ask("remove an etcd member", path, request);
        answer.await.map(|_: Acknowledgement| ())
    }

    /// Writes a snapshot as it comes, within 30 minutes, and checks the SHA-256 at its end. After an error, what was
    /// written is not a snapshot.
    pub async fn etcd_snapshot(
        &self,
        writer: &mut (dyn AsyncWrite + Send + Unpin),
    ) -> Result<(), Error> {
        let mut checksum = Checksum::default();
        let mut writer = InspectWriter::new(writer, |bytes: &[u8]| checksum.add(bytes));
        let size = self
            .download(paths::ETCD_SNAPSHOT, Vec::new(), LONG, &mut writer)
            .await;
        let checked = size.and_then(|_| match checksum.matches() {
            true => Ok(()),
            false => Err(Failure::malformed(
                "the snapshot does not end with its checksum",
            )),
        });
        checked.map_err(self.failed("take an etcd snapshot"))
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

/// The hash of a stream without its end, which should be that hash.
#[derive(Default)]
struct Checksum {
    hash: Sha256,
    end: Vec<u8>,
}

impl Checksum {
    fn add(&mut self, bytes: &[u8]) {
        self.end.extend(bytes);
        let data = self.end.len().saturating_sub(Sha256::output_size());
        self.hash.update(self.end.drain(..data));
    }

    fn matches(self) -> bool {
        self.hash.finalize()[..] == self.end[..]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_snapshot_matches_its_checksum() {
        let whole = [&[7; 50][..], &Sha256::digest([7; 50])].concat();
        for length in 0..=whole.len() {
            let mut checksum = Checksum::default();
            whole[..length].chunks(9).for_each(|it| checksum.add(it));
            assert_eq!(checksum.matches(), length == whole.len());
        }
    }
}
