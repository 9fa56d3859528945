//! The list of backups, for `nico etcd backups` and the web UI.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::EtcdBackup;
use nico_api::etcd_backup::LastBackup;
use nico_api::machine_operation::OperationPhase;
use nico_terminal::text::size;
use nico_terminal::tree::{Branch, Line, Span, Tone, list, set};

use super::text::{age, short};

/// The titles of a backup's name and of its [`cells`].
pub const TITLES: [&str; 8] = [
    "Name",
    "State",
    "Trigger",
    "Age",
    "Size",
    "Kubernetes",
    "Commit",
    "Incarnation",
];

/// Says what a cluster's last backup lacks to outlast the disk of NICO's host.
pub fn caveats(last: &LastBackup) -> impl Iterator<Item = &'static str> {
    let only_local =
        "the last backup is only on NICO's host; add a node, or `backup.s3` to the spec";
    let needs_key =
        "no SSH key opens the last backup; keep the output of `nico etcd key` elsewhere";
    let all = [
        (last.is_only_local(), only_local),
        (!last.opens_with_ssh_key, needs_key),
    ];
    all.into_iter()
        .filter_map(|(applies, text)| applies.then_some(text))
}

/// Sorts backups from the newest to the oldest.
pub fn sort(backups: &mut [EtcdBackup]) {
    // The clock of a client may be behind that of the operator.
    let now = nico_clock::now() + std::time::Duration::from_mins(15);
    backups.sort_by_key(|it| it.rank(now));
}

/// Describes a backup. The first cell is its state.
pub fn cells(backup: &EtcdBackup, now: Timestamp) -> Vec<Span> {
    let status = backup.status.clone().unwrap_or_default();
    let tone = match backup.phase() {
        OperationPhase::Pending | OperationPhase::Running => Tone::Busy,
        OperationPhase::Succeeded => Tone::Good,
        OperationPhase::Failed => Tone::Bad,
    };
    let others = [
        Some(format!("{:?}", backup.spec.trigger)),
        Some(match backup.is_from_the_future(now) {
            true => "future".to_owned(),
            false => age(backup.time(), now),
        }),
        status.size.map(|it| size(it.unsigned_abs())),
        status.kubernetes_version,
        status.commit.map(|it| short(&it).to_owned()),
        status.incarnation,
    ];
    let others = others.map(|it| Span::new(Tone::Plain, it.unwrap_or("-".to_owned())));
    [
        &[Span::new(tone, format!("{:?}", backup.phase()))],
        &others[..],
    ]
    .concat()
}

/// Renders the output of `nico etcd backups`.
pub fn lines(backups: &[EtcdBackup], now: Timestamp, width: usize) -> Vec<Line> {
    if backups.is_empty() {
        return list("", &["No backups found.".into()], width);
    }
    let row = |backup: &EtcdBackup| {
        let message = backup.status.iter().flat_map(|it| &it.message);
        Branch {
            name: Span::new(Tone::Strong, backup.name_any()),
            cells: cells(backup, now),
            notes: Vec::from_iter(message.map(|it| Span::new(Tone::Faint, it))),
            branches: vec![],
        }
    };
    let titles = TITLES.map(str::to_uppercase);
    set(
        &titles.each_ref().map(String::as_str),
        &Vec::from_iter(backups.iter().map(row)),
        width,
    )
}
