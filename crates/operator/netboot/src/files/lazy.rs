//! A value that is loaded in the background when it is first needed.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::FutureExt;
use futures::future::BoxFuture;
use nico_runtime::causes::chain;
use tokio::sync::watch;

use crate::error::Error;

/// The minimum time between a failure and the next attempt.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

pub(crate) struct Lazy<T> {
    /// The name of the value, and the option that chooses its source.
    name: String,
    option: &'static str,
    load: Box<dyn Fn() -> BoxFuture<'static, Result<T, Error>> + Send + Sync>,
    state: watch::Sender<State<T>>,
}

struct State<T> {
    value: Option<Arc<T>>,
    is_loading: bool,
    failure: Option<(String, Instant)>,
}

impl<T: Send + Sync + 'static> Lazy<T> {
    pub(super) fn new<F>(
        name: String,
        option: &'static str,
        load: impl Fn() -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Result<T, Error>> + Send + 'static,
    {
        Self {
            name,
            option,
            load: Box::new(move || load().boxed()),
            state: watch::Sender::new(State {
                value: None,
                is_loading: false,
                failure: None,
            }),
        }
    }

    /// Returns the value if it is loaded.
    pub(crate) fn loaded(&self) -> Option<Arc<T>> {
        self.state.borrow().value.clone()
    }

    /// Returns the value if it is loaded, and otherwise starts to load it.
    pub(crate) fn get(&self) -> Option<Arc<T>> {
        let starts = self.state.send_if_modified(|state| {
            let may_retry = state
                .failure
                .as_ref()
                .is_none_or(|it| it.1.elapsed() > RETRY_INTERVAL);
            let starts = state.value.is_none() && !state.is_loading && may_retry;
            state.is_loading |= starts;
            starts
        });
        if starts {
            let (load, state) = ((self.load)(), self.state.clone());
            tokio::spawn(async move {
                let result = load.await;
                state.send_replace(State {
                    failure: result.as_ref().err().map(|it| (chain(it), Instant::now())),
                    value: result.ok().map(Arc::new),
                    is_loading: false,
                });
            });
        }
        self.loaded()
    }

    /// Like [`get`](Self::get), but waits a little for the value.
    pub(crate) async fn wait(&self, limit: Duration) -> Option<Arc<T>> {
        self.get();
        let mut state = self.state.subscribe();
        drop(tokio::time::timeout(limit, state.wait_for(|it| !it.is_loading)).await);
        self.loaded()
    }

    /// The cause of the last failure, with advice.
    pub(crate) fn problem(&self) -> Option<String> {
        let (state, Self { name, option, .. }) = (self.state.borrow(), self);
        let (cause, _) = state.failure.as_ref()?;
        Some(format!(
            "cannot provide {name}: {cause}; run `nico machines invite` to try again, or name a file with {option}"
        ))
    }
}
