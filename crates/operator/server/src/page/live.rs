//! Server-sent events with the rows of a view that have changed.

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
use tokio::time::{sleep, timeout};

use super::problem::Problem;
use super::route;
use super::state::{Page, Seen};
use super::visitor::Visitor;

/// The least time between two renderings, and the longest: ages grow without any change.
const SOON: Duration = Duration::from_millis(250);
const LATE: Duration = Duration::from_secs(15);

/// Where a view is cut into pieces. Escaped text never has it.
const ROW: &str = "<tr";

#[derive(Deserialize)]
pub(super) struct Subscription {
    view: String,
}

/// One open tab.
struct Tab {
    page: Arc<Page>,
    visitor: Visitor,
    uri: Uri,
    changes: watch::Receiver<Seen>,
    shown: String,
}

pub(super) async fn events(
    State(page): State<Arc<Page>>,
    visitor: Visitor,
    Query(subscription): Query<Subscription>,
) -> Result<impl IntoResponse, Problem> {
    let uri = subscription.view.parse().map_err(|_| Problem::NotFound)?;
    let tab = Tab {
        changes: page.seen.clone(),
        page,
        visitor,
        uri,
        shown: String::new(),
    };
    let events = stream::unfold(tab, async |mut tab| {
        Some((Ok::<_, Infallible>(tab.next().await?), tab))
    });
    Ok(Sse::new(events).keep_alive(KeepAlive::default()))
}

impl Tab {
    /// Waits until the view is another one; `None` when the session or the server has ended.
    async fn next(&mut self) -> Option<Event> {
        loop {
            if !self.shown.is_empty() {
                sleep(if route::is_costly(&self.uri) {
                    LATE
                } else {
                    SOON
                })
                .await;
                timeout(LATE, self.changes.changed())
                    .await
                    .unwrap_or(Ok(()))
                    .ok()?;
                self.page.logins.session(&self.visitor.token).await.ok()??;
            }
            let view = route::view(&self.page, &self.visitor, &self.uri).await;
            let html = view
                .unwrap_or_else(|problem| problem.view().1)
                .main()
                .into_string();
            if html != self.shown {
                let event = Event::default().data(difference(&self.shown, &html).to_string());
                self.shown = html;
                return Some(event);
            }
        }
    }
}

/// The pieces of `after`: each as text, or as its index in `before`.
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
