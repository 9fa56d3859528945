//! Watches: streams of events.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use futures::stream;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::codec;
use crate::feeds::{Feed, PIECE, PIECE_INTERVAL, Piece, write_line};
use crate::forms;
use crate::metrics::Running;
use crate::registry::Kind;
use crate::request::media::{self, Encoding, Form};
use crate::request::options::ListOptions;
use crate::response::Answer;
use crate::state::{Api, Scope};
use crate::status::Status;
use crate::table;
use nico_apiserver_storage::{Change, Changes, Revision, StorageError, Stored};

use super::list::Selection;

/// How often clients that want bookmarks get one.
const BOOKMARK_INTERVAL: Duration = Duration::from_secs(60);
/// How long before its end a watch sends a last bookmark, if it lasts that long.
const LAST_BOOKMARK: Duration = Duration::from_secs(2);
/// How long a watch lasts if the client does not say.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(1800);
/// How long custom resources are still watched after their definition has changed or gone, so that
/// what happened before is told.
const AFTER_REPLACEMENT: Duration = Duration::from_secs(1);
/// A watch between two events.
struct Watch {
    api: Arc<Api>,
    kind: Arc<Kind>,
    prefix: String,
    /// Where the events come from if everything is wanted.
    feed: Option<Arc<Feed>>,
    selection: Selection,
    wanted: media::Wanted,
    include: Option<String>,
    /// Table events tell their columns only once.
    columns_sent: bool,
    bookmarks: bool,
    next_bookmark: Instant,
    deadline: Instant,
    /// Cancelled when the kind is not served any more, or in another way: the client is to watch
    /// again. Built-in kinds stay as they are.
    replaced: CancellationToken,
    /// Everything up to here has been sent.
    revision: Revision,
    ready: VecDeque<Bytes>,
    /// When to look for changes again, if not at once.
    pause: Option<Instant>,
    ended: bool,
    /// Counts the watch as open.
    _running: Running,
}

/// What comes next in a watch.
enum News {
    /// Events that another watch has made.
    Piece(Arc<Piece>),
    /// What has changed.
    Changes(Changes),
}

/// Opens a watch.
pub(super) async fn watch(
    scope: &Scope<'_>,
    options: ListOptions,
    selection: Selection,
) -> Result<Answer, Status> {
    let wanted = media::negotiate(scope.request.header(&http::header::ACCEPT))?;
    if wanted.encoding == Encoding::Yaml {
        return Err(Status::not_acceptable(
            "only the following media types are accepted: application/json;stream=watch",
        ));
    }
    let include = scope.request.query.get("includeObject");
    if wanted.form == Form::Table {
        table::included(include)?;
    }
    let now = Instant::now();
    let deadline = now
        + options
            .timeout_seconds
            .map_or(DEFAULT_TIMEOUT, Duration::from_secs)
            .min(
                // Far enough for everybody, and it cannot overflow.
                Duration::from_secs(365 * 86400),
            );
    let prefix = scope.kind.collection_prefix(scope.namespace());
    // A table tells its columns only to those who have not seen them.
    let is_shared = selection.is_empty() && wanted.form != Form::Table;
    let mut watch = Watch {
        api: scope.api.clone(),
        kind: scope.kind.clone(),
        feed: is_shared.then(|| scope.api.feeds.of(&prefix, &scope.kind, wanted)),
        prefix,
        selection,
        wanted,
        include: include.map(str::to_owned),
        columns_sent: false,
        bookmarks: options.bookmarks,
        next_bookmark: bookmark_after(now, deadline),
        deadline,
        replaced: scope
            .kind
            .custom()
            .map_or_default(|custom| custom.shared.replaced.clone()),
        revision: 0,
        ready: VecDeque::new(),
        pause: None,
        ended: false,
        _running: scope.api.metrics.watch(&scope.path, &scope.kind),
    };
    watch.begin(&options).await?;
    let lines = stream::unfold(watch, |mut watch| async move {
        let lines = watch.next().await?;
        Some((Ok::<_, Infallible>(lines), watch))
    });
    Ok(Answer::bytes("application/json", Body::from_stream(lines)))
}

impl Watch {
    /// Finds where to begin, and prepares the initial events.
    async fn begin(&mut self, options: &ListOptions) -> Result<(), Status> {
        let from_now = options.resource_version.unwrap_or_default() == 0;
        let initial = options.send_initial_events.unwrap_or(from_now);
        if !initial && !from_now {
            self.revision = options.resource_version.unwrap_or_default();
            return Ok(());
        }
        let storage = &self.api.storage;
        if !initial {
            self.revision = storage.revision().await?;
            return Ok(());
        }
        let page = storage.list(&self.prefix, None, None, None).await?;
        if let Some(wanted) = options
            .resource_version
            .filter(|wanted| *wanted > page.revision)
        {
            self.error(&Status::too_large_resource_version(wanted, page.revision));
            return Ok(());
        }
        for stored in &page.entries {
            let object = codec::decode(&self.kind, stored)?;
            if self.selection.matches(&object) {
                self.push("ADDED", object);
            }
        }
        self.revision = page.revision;
        if self.bookmarks {
            self.bookmark(true);
        }
        Ok(())
    }

    /// The next lines; none at the end.
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            if let Some(lines) = take_lines(&mut self.ready) {
                return Some(lines);
            }
            if self.ended {
                return None;
            }
            let bookmarks = self.bookmarks;
            tokio::select! {
                () = self.api.shutdown.cancelled() => return None,
                () = sleep_until(self.deadline) => return None,
                () = self.replaced.cancelled() => {
                    self.deadline = self.deadline.min(Instant::now() + AFTER_REPLACEMENT);
                    self.replaced = CancellationToken::new();
                }
                () = sleep_until(self.next_bookmark), if bookmarks => {
                    self.bookmark(false);
                    self.next_bookmark = bookmark_after(Instant::now(), self.deadline);
                }
                news = self.news() => {
                    match news {
                        Ok(News::Piece(piece)) => self.take_piece(&piece),
                        Ok(News::Changes(changes)) => self.take(&changes),
                        Err(error) => self.fail(&error),
                    }
                    self.pause = self.next_pause();
                }
            }
        }
    }

    /// Waits for what comes after the last events.
    async fn news(&self) -> Result<News, StorageError> {
        if let Some(pause) = self.pause {
            sleep_until(pause).await;
            // Of those who have waited together, only the first needs to look into the storage.
            let feed = self.feed.as_ref();
            if let Some(piece) = feed.and_then(|feed| feed.made(self.revision)) {
                return Ok(News::Piece(piece));
            }
        }
        let changes = self.api.storage.changes(&self.prefix, self.revision);
        changes.await.map(News::Changes)
    }

    /// Until when to wait for more events, if several came at once. Those who share a feed wait
    /// together.
    fn next_pause(&self) -> Option<Instant> {
        match &self.feed {
            Some(feed) => feed.pause(),
            None => (self.ready.len() > 1).then(|| Instant::now() + PIECE_INTERVAL),
        }
    }

    /// Makes events of all changes since the last ones.
    fn take(&mut self, changes: &Changes) {
        let Some(feed) = self.feed.clone() else {
            for change in &changes.changes {
                if !self.ended {
                    self.change(change);
                }
            }
            self.revision = changes.revision;
            return;
        };
        while self.revision < changes.revision && !self.ended {
            match feed.piece(self.revision, changes) {
                Ok(Some(piece)) => self.take_piece(&piece),
                Ok(None) => break,
                Err(status) => self.error(&status),
            }
        }
    }

    fn take_piece(&mut self, piece: &Piece) {
        self.revision = piece.until;
        if piece.events > 0 {
            self.ready.push_back(piece.lines.clone());
        }
    }

    /// Turns a change into the event that it is for this selection.
    fn change(&mut self, change: &Change) {
        let at = |value: &Bytes| Stored {
            key: change.key.clone(),
            value: value.clone(),
            revision: change.revision,
        };
        // What left the selection is shown as it was, with the version of the write.
        let before = change.before.as_ref().map(|before| at(&before.value));
        let after = change.after.as_ref().map(at);
        let selected = |stored: Option<Stored>| {
            let object = stored.map(|stored| codec::decode(&self.kind, &stored));
            let matches = |object: &Value| self.selection.matches(object);
            object.transpose().map(|object| object.filter(matches))
        };
        match (selected(before), selected(after)) {
            (Err(status), _) | (_, Err(status)) => self.error(&status),
            (Ok(None), Ok(Some(object))) => self.push("ADDED", object),
            (Ok(Some(_)), Ok(Some(object))) => self.push("MODIFIED", object),
            (Ok(Some(object)), Ok(None)) => self.push("DELETED", object),
            (Ok(None), Ok(None)) => {}
        }
    }

    fn push(&mut self, event: &str, object: Value) {
        let object = match self.wanted.form {
            Form::Object => object,
            Form::Partial | Form::PartialList => {
                forms::partial(&self.kind, &object, self.wanted.meta_version)
            }
            Form::Table => {
                let version = self.wanted.meta_version;
                match table::render(&self.kind, &object, self.include.as_deref(), version) {
                    Ok(mut table) => {
                        if std::mem::replace(&mut self.columns_sent, true) {
                            table["columnDefinitions"] = Value::Null;
                        }
                        table
                    }
                    Err(status) => return self.error(&status),
                }
            }
        };
        self.line(event, &object);
    }

    fn bookmark(&mut self, end_of_initial_events: bool) {
        let mut metadata = json!({"resourceVersion": self.revision.to_string()});
        if end_of_initial_events {
            metadata["annotations"] = json!({forms::INITIAL_EVENTS_END: "true"});
        }
        let object = json!({
            "kind": self.kind.kind,
            "apiVersion": self.kind.api_version(),
            "metadata": metadata,
        });
        self.push("BOOKMARK", object);
    }

    fn fail(&mut self, error: &StorageError) {
        let status = match error {
            StorageError::Compacted { oldest } => Status::expired(format!(
                "too old resource version: {} ({oldest})",
                self.revision
            )),
            error => error.into(),
        };
        self.error(&status);
    }

    fn error(&mut self, status: &Status) {
        self.line("ERROR", &status.to_value());
        self.ended = true;
    }

    fn line(&mut self, event: &str, object: &Value) {
        let mut line = Vec::new();
        write_line(&mut line, event, &codec::write_json(object));
        self.ready.push_back(line.into());
    }
}

/// When the bookmark after `now` is due: now and then, and shortly before the end.
fn bookmark_after(now: Instant, deadline: Instant) -> Instant {
    let regular = now + BOOKMARK_INTERVAL;
    match deadline.checked_sub(LAST_BOOKMARK) {
        Some(last) if last > now => regular.min(last),
        _ => regular,
    }
}

/// The lines that are ready, as many as go well into one piece: every piece that is sent costs
/// more than copying some.
fn take_lines(ready: &mut VecDeque<Bytes>) -> Option<Bytes> {
    let mut length = 0;
    let fitting = ready.iter().take_while(|line| {
        length += line.len();
        length <= PIECE
    });
    match fitting.count() {
        0 | 1 => ready.pop_front(),
        several => {
            let lines: Vec<Bytes> = ready.drain(..several).collect();
            Some(lines.concat().into())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_watch_ends_with_one_bookmark_if_it_lasts_long_enough() {
        let now = Instant::now();
        let after = |seconds: u64| bookmark_after(now, now + Duration::from_secs(seconds)) - now;
        assert_eq!(after(600), BOOKMARK_INTERVAL);
        assert_eq!(after(30), Duration::from_secs(28));
        assert_eq!(after(2), BOOKMARK_INTERVAL);
        let last = now + Duration::from_secs(28);
        let deadline = now + Duration::from_secs(30);
        assert!(bookmark_after(last, deadline) > deadline);
    }
}
