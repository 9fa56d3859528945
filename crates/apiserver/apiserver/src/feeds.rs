//! Shared event streams of watches on the same collection.
//!
//! Most watches of a collection want everything in it, so their streams are the same bytes. The
//! first that gets to a change makes a piece of it and all that has come meanwhile; the others send
//! that piece, too, and are in step from then on. When much happens, all of them wait for the next
//! piece together: were each to look for itself, there would be fifty small pieces instead of one.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use crate::codec::{self, Copier};
use crate::forms;
use crate::registry::Kind;
use crate::request::media::{Form, Wanted};
use crate::status::Status;
use nico_apiserver_storage::{Change, Changes, Revision, Stored};

/// How many bytes of events are sent in one piece, roughly.
pub(crate) const PIECE: usize = 64 * 1024;
/// How long a watch waits for more events after it had to send several in one piece. Sending and
/// receiving a piece costs as much as many events in it. As long as events come one by one, each is
/// sent at once.
pub(crate) const PIECE_INTERVAL: Duration = Duration::from_millis(5);
/// How many bytes are kept for those who are a little behind. Others make theirs themselves.
const LIMIT: usize = 8 * PIECE;
/// What keeping a piece costs beside its bytes, roughly.
const OVERHEAD: usize = 256;

/// The feeds that somebody watches.
#[derive(Debug, Default)]
pub(crate) struct Feeds(Mutex<HashMap<Topic, Weak<Feed>>>);

/// What a feed shows: the keys with a prefix, in which version of the kind, in which form. The kind
/// counts as the thing it is: when a definition changes, its kinds are made anew.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Topic {
    prefix: String,
    kind_address: usize,
    wanted: Wanted,
}

impl Feeds {
    /// The feed of a collection.
    pub(crate) fn of(&self, prefix: &str, kind: &Arc<Kind>, wanted: Wanted) -> Arc<Feed> {
        let topic = Topic {
            prefix: prefix.to_owned(),
            kind_address: Arc::as_ptr(kind) as usize,
            wanted,
        };
        let mut feeds = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(feed) = feeds.get(&topic).and_then(Weak::upgrade) {
            return feed;
        }
        feeds.retain(|_, feed| feed.strong_count() > 0);
        let feed = Arc::new(Feed {
            kind: kind.clone(),
            copier: (wanted.form == Form::Object).then(|| Copier::new(kind)),
            wanted,
            recent: Mutex::default(),
        });
        feeds.insert(topic, Arc::downgrade(&feed));
        feed
    }
}

/// The events of one collection for those who want them all.
#[derive(Debug)]
pub(crate) struct Feed {
    /// Also keeps its address from being used again.
    kind: Arc<Kind>,
    /// Where whole objects are wanted.
    copier: Option<Copier>,
    wanted: Wanted,
    recent: Mutex<Recent>,
}

/// The newest pieces, by the revision after which they begin.
#[derive(Debug, Default)]
struct Recent {
    pieces: BTreeMap<Revision, Arc<Piece>>,
    bytes: usize,
    /// Before this, no other piece is made; none if one may be at once.
    pause: Option<Instant>,
}

/// Events as they are sent.
#[derive(Debug)]
pub(crate) struct Piece {
    /// The revision of the first of them.
    first: Revision,
    /// Up to here nothing is missing.
    pub until: Revision,
    /// How many there are.
    pub events: usize,
    /// A line for each.
    pub lines: Bytes,
}

impl Feed {
    /// The piece to send after a revision, if there is one already.
    pub(crate) fn made(&self, after: Revision) -> Option<Arc<Piece>> {
        let recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        recent.after(after)
    }

    /// The piece to send after a revision; none if it is not made before the end of a
    /// [`pause`](Self::pause). `changes` are those of the collection since then, or since some time
    /// before.
    ///
    /// # Errors
    /// If the first of them cannot be shown.
    pub(crate) fn piece(
        &self,
        after: Revision,
        changes: &Changes,
    ) -> Result<Option<Arc<Piece>>, Status> {
        // Whoever else comes wants the same piece, so it may as well wait.
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(piece) = recent.after(after) {
            return Ok(Some(piece));
        }
        let now = Instant::now();
        // Who is behind the others stops where one of their pieces begins.
        let meeting = recent.pieces.range(after + 1..).next();
        let meeting = meeting.map(|(begin, _)| *begin);
        if meeting.is_none() && recent.pause.is_some_and(|pause| now < pause) {
            return Ok(None);
        }
        let until = meeting.map_or(changes.revision, |begin| changes.revision.min(begin));
        let piece = Arc::new(self.make(after, until, changes)?);
        if piece.events > 0 {
            recent.keep(after, piece.clone());
        }
        if meeting.is_none() {
            let is_up_to_date = piece.until == changes.revision;
            recent.pause = (piece.events > 1 && is_up_to_date).then(|| now + PIECE_INTERVAL);
        }
        Ok(Some(piece))
    }

    /// Until when everybody waits, so that more events come together in the next piece; none if the
    /// next event is to be sent at once.
    pub(crate) fn pause(&self) -> Option<Instant> {
        let recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        recent.pause.filter(|pause| Instant::now() < *pause)
    }

    fn make(&self, after: Revision, until: Revision, changes: &Changes) -> Result<Piece, Status> {
        let wanted = after + 1..=until;
        let changes = changes.changes.iter();
        let changes = changes.filter(|change| wanted.contains(&change.revision));
        let mut piece = Piece {
            first: until + 1,
            until,
            events: 0,
            lines: Bytes::new(),
        };
        let mut lines = Vec::new();
        let mut last = after;
        for change in changes {
            // A storage may write several keys at one revision; they are not torn apart.
            let may_end = piece.events > 0 && change.revision > last;
            if may_end && lines.len() >= PIECE {
                piece.until = last;
                break;
            }
            let (event, value) = match (&change.before, &change.after) {
                (None, Some(after)) => ("ADDED", after),
                (Some(_), Some(after)) => ("MODIFIED", after),
                (Some(before), None) => ("DELETED", &before.value),
                (None, None) => continue,
            };
            match self.show(change, value) {
                Ok(object) => write_line(&mut lines, event, &object),
                Err(_) if may_end => {
                    piece.until = last;
                    break;
                }
                Err(status) => return Err(status),
            }
            last = change.revision;
            piece.first = piece.first.min(last);
            piece.events += 1;
        }
        // Without spare capacity, which the limit does not count.
        piece.lines = lines.into_boxed_slice().into();
        Ok(piece)
    }

    /// What was written or removed by a change, as its event shows it.
    fn show(&self, change: &Change, value: &Bytes) -> Result<Vec<u8>, Status> {
        let copier = self.copier.as_ref();
        if let Some(copy) = copier.and_then(|copier| copier.copy(value, change.revision)) {
            return Ok(copy);
        }
        let stored = Stored {
            key: change.key.clone(),
            value: value.clone(),
            revision: change.revision,
        };
        let object = codec::decode(&self.kind, &stored)?;
        Ok(match self.wanted.form {
            Form::Partial | Form::PartialList => {
                let version = self.wanted.meta_version;
                codec::write_json(&forms::partial(&self.kind, &object, version))
            }
            Form::Object | Form::Table => codec::write_json(&object),
        })
    }
}

impl Recent {
    /// The piece whose events come next after a revision.
    fn after(&self, revision: Revision) -> Option<Arc<Piece>> {
        let (_, last) = self.pieces.range(..=revision).next_back()?;
        // Nothing happened between its beginning and its first event.
        (revision < last.first).then(|| last.clone())
    }

    fn keep(&mut self, after: Revision, piece: Arc<Piece>) {
        self.bytes += piece.cost();
        self.pieces.insert(after, piece);
        while self.bytes > LIMIT
            && let Some((_, oldest)) = self.pieces.pop_first()
        {
            self.bytes -= oldest.cost();
        }
    }
}

impl Piece {
    fn cost(&self) -> usize {
        self.lines.len() + OVERHEAD
    }
}

/// Adds an event to what is sent.
pub(crate) fn write_line(lines: &mut Vec<u8>, event: &str, object: &[u8]) {
    let event = format!(r#"{{"type":"{event}","object":"#);
    for part in [event.as_bytes(), object, b"}\n"] {
        lines.extend_from_slice(part);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::registry::Registry;

    /// A feed of ConfigMaps.
    fn feed() -> Arc<Feed> {
        let kind = Registry::new().find("", "v1", "configmaps").unwrap();
        Feeds::default().of("/configmaps/", &kind, Wanted::default())
    }

    /// Creations at these revisions, of objects with so many bytes.
    fn changes(revisions: &[Revision], size: usize, revision: Revision) -> Changes {
        let created = |revision: &Revision| {
            let name = format!("m{revision}");
            let object = json!({"metadata": {"name": name}, "data": {"a": "x".repeat(size)}});
            Arc::new(Change {
                key: format!("/configmaps/default/{name}").into(),
                revision: *revision,
                before: None,
                after: Some(object.to_string().into()),
            })
        };
        Changes {
            changes: revisions.iter().map(created).collect(),
            revision,
        }
    }

    /// The next piece, without a pause.
    fn piece(feed: &Feed, after: Revision, changes: &Changes) -> Result<Arc<Piece>, Status> {
        feed.recent.lock().unwrap().pause = None;
        let piece = feed.piece(after, changes)?;
        Ok(piece.expect("there is no pause"))
    }

    #[test]
    fn after_several_events_all_wait_for_the_next_piece() {
        let feed = feed();
        let single = feed.piece(1, &changes(&[2], 1, 2)).unwrap();
        assert!(single.is_some() && feed.pause().is_none());
        let before = Instant::now();
        let several = feed.piece(2, &changes(&[3, 4], 1, 4)).unwrap();
        // Extend the pause, because on a busy machine it can end before the next statement.
        let end = Instant::now() + Duration::from_hours(1);
        let pause = feed.recent.lock().unwrap().pause.replace(end);
        assert!(several.is_some() && pause >= Some(before + PIECE_INTERVAL));
        assert_eq!(feed.pause(), Some(end));
        assert!(feed.piece(4, &changes(&[5], 1, 5)).unwrap().is_none());
        // Who has not seen what was made gets it all the same.
        let behind = feed.piece(2, &changes(&[3, 4, 5], 1, 5)).unwrap();
        assert!(Arc::ptr_eq(&behind.unwrap(), &several.unwrap()));
    }

    #[test]
    fn who_comes_later_sends_the_same_piece_and_is_in_step_then() {
        let feed = feed();
        let made = piece(&feed, 3, &changes(&[5, 6], 1, 6)).unwrap();
        assert_eq!((made.events, made.until), (2, 6));
        assert_eq!(made.lines.iter().filter(|byte| **byte == b'\n').count(), 2);
        // Somebody else has seen that nothing happened at 4, and knows of more already.
        let taken = piece(&feed, 4, &changes(&[5, 6, 7], 1, 7)).unwrap();
        assert!(Arc::ptr_eq(&made, &taken));
        // Who has seen 5 needs one of his own, and meets the others at its end.
        let own = piece(&feed, 5, &changes(&[6, 7], 1, 7)).unwrap();
        assert_eq!((own.events, own.until), (2, 7));
        let next = piece(&feed, 6, &changes(&[7, 8], 1, 8)).unwrap();
        assert_eq!((next.events, next.until), (2, 8));
        let behind = piece(&feed, 1, &changes(&[2, 5, 6, 7, 8], 1, 8)).unwrap();
        assert_eq!((behind.events, behind.until), (1, 3));
        let met = piece(&feed, 3, &changes(&[2, 5, 6, 7, 8], 1, 8)).unwrap();
        assert!(Arc::ptr_eq(&made, &met));
    }

    #[test]
    fn old_pieces_are_forgotten_when_there_are_too_many() {
        let feed = feed();
        for revision in 1..10 {
            let piece = piece(
                &feed,
                revision,
                &changes(&[revision + 1], LIMIT / 4, revision + 1),
            );
            assert_eq!(piece.unwrap().events, 1);
        }
        let recent = feed.recent.lock().unwrap();
        assert!(recent.bytes <= LIMIT);
        assert_eq!(recent.pieces.len(), 3);
    }

    #[test]
    fn a_piece_ends_when_it_is_large_but_not_within_a_revision() {
        let feed = feed();
        let many = changes(&[2, 3, 3, 4], PIECE / 2, 4);
        let first = piece(&feed, 1, &many).unwrap();
        assert_eq!((first.events, first.until), (3, 3));
    }

    #[test]
    fn what_cannot_be_shown_does_not_take_along_what_was_before_it() {
        let feed = feed();
        let mut broken = changes(&[2, 3], 1, 3);
        let change = Arc::make_mut(&mut broken.changes[1]);
        change.after = Some("{".into());
        assert_eq!(piece(&feed, 1, &broken).unwrap().until, 2);
        broken.changes.remove(0);
        assert!(piece(&feed, 2, &broken).is_err());
    }
}
