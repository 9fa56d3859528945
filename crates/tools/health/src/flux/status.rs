//! Every object of Flux and how it is. Pure.

use std::collections::BTreeMap;

use jiff::Timestamp;
use nico_terminal::tree::{Branch, Line, Span, Tone, list, set};
use serde::Serialize;

use crate::collect;
use crate::detect::words;
use crate::facts::flux::{FluxObject, awaits_source, is_under_way};
use crate::facts::meta::condition;
use crate::issue::{Layer, ObjectRef};
use crate::report::Status;
use crate::thresholds::Thresholds;
use crate::world::index::all_flux;
use crate::world::{Outcome, World};

/// How the objects of Flux are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FluxReport {
    /// How they are as a whole.
    pub status: Status,
    /// When they were read.
    pub timestamp: Timestamp,
    /// The objects: sources, Kustomizations, HelmReleases. What fails comes first, then what is not
    /// ready yet.
    pub objects: Vec<FluxRow>,
    /// What could not be read, a sentence each.
    pub unread: Vec<String>,
}

/// How an object of Flux is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FluxRow {
    /// Which.
    #[serde(flatten)]
    pub object: ObjectRef,
    /// How it is.
    pub state: State,
    /// What it has fetched or applied; empty when that is not known.
    pub revision: String,
    /// Since when it is so.
    pub since: Option<Timestamp>,
    /// What Flux says.
    pub message: String,
}

/// How an object of Flux is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    /// It is as it should be.
    Ready,
    /// It is being worked on, or its newest spec was not looked at yet.
    Progressing,
    /// It waits for another object that is not ready.
    Waiting,
    /// It fails.
    Failed,
    /// It is left alone.
    Suspended,
}

/// How the objects of Flux are.
pub fn status(world: &World, now: Timestamp) -> FluxReport {
    let home = world.namespace.as_deref();
    let all: BTreeMap<ObjectRef, &dyn FluxObject> = all_flux(world)
        .map(|object| (object.reference(), object))
        .collect();
    let find = |reference: &ObjectRef| all.get(reference).copied();
    let patience = Thresholds::default().flux_progressing.0;
    let mut objects: Vec<FluxRow> = all_flux(world)
        .filter(|object| home.is_none_or(|home| object.reference().namespace == home))
        .map(|object| row(object, awaits_source(object, &find, now, patience)))
        .collect();
    objects.sort_by_key(|row| row.state.urgency());
    let unread = unread(world);
    let was_read = world.outcomes().any(|(kind, outcome, _)| {
        kind.layer == Layer::Flux && matches!(outcome, Outcome::Known { .. })
    });
    let any = |state| objects.iter().any(|row| row.state == state);
    let status = match (
        any(State::Failed),
        unread.is_empty(),
        any(State::Progressing) || any(State::Waiting),
    ) {
        (true, ..) => Status::Critical,
        (_, false, _) => Status::Unknown,
        (_, _, true) => Status::Warning,
        _ if was_read => Status::Healthy,
        _ => Status::Absent,
    };
    FluxReport {
        status,
        timestamp: now,
        objects,
        unread,
    }
}

/// What could not be read, a sentence for each reason.
fn unread(world: &World) -> Vec<String> {
    let mut by_reason: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (kind, outcome, _) in world.outcomes() {
        let is_asked = kind.layer == Layer::Flux && *outcome != Outcome::Absent;
        if let Some(why) = collect::reason(outcome).filter(|_| is_asked) {
            by_reason.entry(why).or_default().push(kind.name);
        }
    }
    let sentences = by_reason.into_iter();
    sentences
        .map(|(why, kinds)| format!("{}: {why}", kinds.join(", ")))
        .collect()
}

fn row(object: &dyn FluxObject, awaits_source: bool) -> FluxRow {
    let status = object.status();
    let ready = condition(&status.conditions, "Ready");
    let state = match ready {
        _ if object.is_suspended() => State::Suspended,
        // A HelmRepository of type `oci` is never looked at and needs not be.
        None if object.reference().kind == "HelmRepository" => State::Ready,
        Some(ready) if object.is_current(ready) && ready.is_true() => State::Ready,
        Some(ready) if object.is_current(ready) && ready.is_false() && !is_under_way(ready) => {
            if awaits_source || ready.reason == "DependencyNotReady" {
                State::Waiting
            } else {
                State::Failed
            }
        }
        _ => State::Progressing,
    };
    let artifact = status
        .artifact
        .as_ref()
        .map(|artifact| artifact.revision.clone());
    let release = status
        .history
        .first()
        .map(|release| release.chart_version.clone());
    let applied = Some(&status.last_applied_revision).filter(|applied| !applied.is_empty());
    FluxRow {
        object: object.reference(),
        state,
        revision: applied
            .cloned()
            .or(artifact)
            .or(release)
            .unwrap_or_default(),
        since: ready.and_then(|ready| ready.last_transition_time),
        message: ready.map_or(String::new(), |ready| ready.words().to_owned()),
    }
}

impl State {
    /// The word for it.
    const fn word(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Progressing => "progressing",
            Self::Waiting => "waiting",
            Self::Failed => "failed",
            Self::Suspended => "suspended",
        }
    }

    /// How soon a person wants to read of it; 0 is the first.
    const fn urgency(self) -> u8 {
        match self {
            Self::Failed => 0,
            Self::Progressing | Self::Waiting => 1,
            Self::Ready | Self::Suspended => 2,
        }
    }

    /// Whether nothing more is to come.
    const fn is_restful(self) -> bool {
        matches!(self, Self::Ready | Self::Suspended)
    }
}

impl FluxReport {
    /// Leaves out what is ready or suspended.
    pub fn only_not_ready(&mut self) {
        self.objects.retain(|row| !row.state.is_restful());
    }

    /// The exit code: 0 all ready, 1 some under way or waiting, 2 some fail, 3 not all could be read.
    pub fn exit_code(&self) -> u8 {
        match self.status {
            Status::Critical => 2,
            Status::Unknown => 3,
            Status::Warning => 1,
            Status::Healthy | Status::Absent => 0,
        }
    }

    /// The report for people. Messages of what is ready are left out.
    pub fn text(&self, width: usize) -> Vec<Line> {
        let rows: Vec<Branch> = self
            .objects
            .iter()
            .map(|row| branch(row, self.timestamp))
            .collect();
        let mut lines = match (rows.is_empty(), self.status) {
            (true, Status::Absent) => list(
                "",
                &[Span::from("Flux is not installed in this cluster.")],
                width,
            ),
            (true, Status::Unknown) => vec![],
            (true, _) => list("", &[Span::from("No resources found.")], width),
            (false, _) => set(&["OBJECT", "STATE", "REVISION", "SINCE"], &rows, width),
        };
        let unread: Vec<Span> = self
            .unread
            .iter()
            .map(|what| Span::new(Tone::Busy, format!("not read: {what}")))
            .collect();
        lines.extend(list("", &unread, width));
        lines
    }
}

fn branch(row: &FluxRow, now: Timestamp) -> Branch {
    let tone = match row.state {
        State::Ready => Tone::Good,
        State::Progressing | State::Waiting => Tone::Busy,
        State::Failed => Tone::Bad,
        State::Suspended => Tone::Faint,
    };
    let since = row
        .since
        .map_or(String::new(), |since| words(now.duration_since(since)));
    let is_told = !row.state.is_restful() && !row.message.is_empty();
    Branch {
        name: Span::from(row.object.to_string().as_str()),
        cells: vec![
            Span::new(tone, row.state.word()),
            Span::from(short(&row.revision).as_str()),
            Span::new(Tone::Faint, since),
        ],
        notes: is_told
            .then(|| Span::from(row.message.as_str()))
            .into_iter()
            .collect(),
        branches: vec![],
    }
}

/// `main@sha1:0123456789…` as `main@0123456`.
fn short(revision: &str) -> String {
    const DIGITS: usize = 7;
    let Some((name, digest)) = revision.rsplit_once(':') else {
        return revision.to_owned();
    };
    let digest: String = digest.chars().take(DIGITS).collect();
    match name.rsplit_once('@') {
        Some((branch, _)) => format!("{branch}@{digest}"),
        None => digest,
    }
}

/// What is different between two reports, a line for each object. Nothing is gone while not
/// everything could be read.
pub fn changes(before: Option<&FluxReport>, after: &FluxReport) -> Vec<String> {
    let by_object = |report: &FluxReport| -> BTreeMap<ObjectRef, (State, String, String)> {
        let rows = report.objects.iter();
        let keyed = rows.map(|row| {
            let message = match row.state.is_restful() {
                true => String::new(),
                false => row.message.clone(),
            };
            (
                row.object.clone(),
                (row.state, row.revision.clone(), message),
            )
        });
        keyed.collect()
    };
    let known = before.map_or_default(by_object);
    let now = by_object(after);
    let changed = now
        .iter()
        .filter(|(object, state)| known.get(*object) != Some(*state));
    let changed = changed.map(|(object, (state, revision, message))| {
        format!("{object}: {} {} {message}", state.word(), short(revision))
            .trim_end()
            .to_owned()
    });
    let is_whole = after.unread.is_empty();
    let gone = known
        .keys()
        .filter(|object| is_whole && !now.contains_key(*object));
    let mut lines: Vec<String> = changed
        .chain(gone.map(|object| format!("{object}: gone")))
        .collect();
    if before.is_none_or(|before| before.unread != after.unread) {
        lines.extend(after.unread.iter().map(|what| format!("not read: {what}")));
    }
    if before.is_none_or(|before| before.status != after.status) {
        lines.push(format!("Flux is {}", after.status.word()));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(status: Status, objects: &[(&str, State)], unread: &[&str]) -> FluxReport {
        let rows = objects.iter().map(|(name, state)| FluxRow {
            object: ObjectRef::new("Kustomization", "flux-system", *name),
            state: *state,
            revision: String::new(),
            since: None,
            message: "why".to_owned(),
        });
        FluxReport {
            status,
            timestamp: Timestamp::UNIX_EPOCH,
            objects: rows.collect(),
            unread: unread.iter().map(|what| (*what).to_owned()).collect(),
        }
    }

    #[test]
    fn changes_are_told_and_what_cannot_be_read_is_not_gone() {
        let good = report(
            Status::Healthy,
            &[("a", State::Ready), ("b", State::Ready)],
            &[],
        );
        let all = [
            "Kustomization flux-system/a: ready",
            "Kustomization flux-system/b: ready",
            "Flux is healthy",
        ];
        assert_eq!(changes(None, &good), all);
        assert_eq!(changes(Some(&good), &good), [""; 0]);

        let bad = report(Status::Critical, &[("a", State::Failed)], &[]);
        let worse = [
            "Kustomization flux-system/a: failed  why",
            "Kustomization flux-system/b: gone",
            "Flux is critical",
        ];
        assert_eq!(changes(Some(&good), &bad), worse);

        let dark = report(Status::Unknown, &[], &["Kustomization: no answer"]);
        let told = ["not read: Kustomization: no answer", "Flux is unknown"];
        assert_eq!(changes(Some(&good), &dark), told);
        assert_eq!(changes(Some(&dark), &dark), [""; 0]);
        let absent = report(Status::Absent, &[], &[]);
        assert_eq!(changes(None, &absent), ["Flux is absent"]);
    }

    #[test]
    fn revisions_are_told_as_people_read_them() {
        for (revision, expected) in [
            ("main@sha1:0123456789abcdef", "main@0123456"),
            ("sha256:0123456789abcdef", "0123456"),
            ("6.5.4@sha256:0123456789", "6.5.4@0123456"),
            ("1.2.3", "1.2.3"),
            ("", ""),
        ] {
            assert_eq!(short(revision), expected);
        }
    }
}
