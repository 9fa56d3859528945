//! Streams the changed rows of a view as server-sent events.

use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Query, State};
use axum::http::Uri;
use axum::response::IntoResponse;
use axum::response::sse::{Event, KeepAlive, Sse};
use futures::stream;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::time::sleep;

use super::draft::Draft;
use super::error::RequestError;
use super::host::Connection;
use super::revisions::Revisions;
use super::route::{self, Refresh};
use super::session::Session;
use super::state::{Cache, WebUi};
use crate::login::Kind;

/// The minimum and maximum time between two renderings. A maximum is needed because the displayed
/// ages change even if no object does.
const MIN_INTERVAL: Duration = Duration::from_millis(250);
const MAX_INTERVAL: Duration = Duration::from_secs(15);

/// The time after which a view logs in to a host again. Frequent failures could get the server blocked.
const LOGIN_RETRY: Duration = Duration::from_mins(2);

/// The tag that starts a table row. A view's HTML is split into pieces at this tag. Text in a view cannot
/// contain the tag, because `<` is escaped.
const ROW: &str = "<tr";

/// A comment that starts a new piece outside a table.
pub(super) const BREAK: &str = "<!--<tr-->";

#[derive(Deserialize)]
pub(super) struct Subscription {
    view: String,
}

/// The subscription of one browser tab.
struct Tab {
    ui: Arc<WebUi>,
    session: Session,
    uri: Uri,
    changes: watch::Receiver<Cache>,
    revisions: watch::Receiver<Revisions>,
    connection: Connection,
    shown: String,
}

pub(super) async fn events(
    State(ui): State<Arc<WebUi>>,
    session: Session,
    Query(subscription): Query<Subscription>,
) -> Result<impl IntoResponse, RequestError> {
    let uri = subscription
        .view
        .parse()
        .map_err(|_| RequestError::NotFound)?;
    let tab = Tab {
        changes: ui.cache.clone(),
        revisions: ui.revisions.subscribe(),
        connection: Connection::default(),
        ui,
        session,
        uri,
        shown: String::new(),
    };
    let events = stream::unfold(tab, async |mut tab| {
        Some((Ok::<_, Infallible>(tab.next().await?), tab))
    });
    Ok(Sse::new(events).keep_alive(KeepAlive::default()))
}

impl Tab {
    /// Waits until the rendered view changes. Returns `None` if the session is no longer valid or
    /// the server has stopped.
    async fn next(&mut self) -> Option<Event> {
        loop {
            if !self.shown.is_empty() {
                self.wait().await?;
                let session = self.ui.sessions.find(Kind::Session, &self.session.token);
                session.await.ok()??;
            }
            let (path, draft) = (
                self.uri.path(),
                Draft::parse(self.uri.query().unwrap_or_default()),
            );
            let view =
                route::view(&self.ui, &self.session, path, &draft, &mut self.connection).await;
            let html = view
                .unwrap_or_else(|error| error.view().1)
                .main()
                .into_string();
            if html != self.shown {
                let event = Event::default().data(difference(&self.shown, &html).to_string());
                self.shown = html;
                return Some(event);
            }
        }
    }

    /// Waits until the view is due. Returns `None` if the server has stopped, or the view is not live.
    async fn wait(&mut self) -> Option<()> {
        match route::refresh(self.uri.path()) {
            Refresh::OnChange => sleep(MIN_INTERVAL).await,
            Refresh::Every(interval) => {
                let has_failed = self.connection.has_failed();
                sleep(if has_failed { LOGIN_RETRY } else { interval }).await;
                return self.changes.has_changed().ok().map(drop);
            }
            Refresh::Never => return None,
        }
        let max_interval = self.max_interval();
        tokio::select! {
            changed = self.changes.changed() => changed.ok(),
            changed = self.revisions.changed() => changed.ok(),
            () = sleep(max_interval) => Some(()),
        }
    }

    /// Returns the time after which the displayed ages are stale. They count seconds while a stage runs.
    fn max_interval(&self) -> Duration {
        match self.shown.contains("<progress") {
            true => Duration::from_secs(1),
            false => MAX_INTERVAL,
        }
    }
}

/// Splits both renderings at [`ROW`] and returns an array with one entry for each piece of `after`:
/// the index of the same piece in `before`, which the browser already has, or else the piece's HTML.
fn difference(before: &str, after: &str) -> Value {
    let known: HashMap<&str, usize> = before.split(ROW).zip(0..).collect();
    after
        .split(ROW)
        .map(|piece| {
            known
                .get(piece)
                .map_or_else(|| json!(piece), |index| json!(index))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_rows_that_changed_are_sent() {
        assert_eq!(
            difference("top<tr>a<tr>b<tr>c", "top<tr>new<tr>a<tr>c"),
            json!([0, ">new", 1, 3])
        );
    }
}
