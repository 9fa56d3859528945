//! Queues bursts of API requests. Each concurrent request needs its own connection, which then stays in the client's pool.

use std::sync::Arc;
use std::time::Duration;

use kube::Client;
use kube::client::Body;
use tokio::sync::Semaphore;
use tokio::time::timeout;

const CONCURRENT_REQUESTS: usize = 8;

/// After this time a request is sent anyway, so that requests that hang cannot block the others.
const MAX_WAIT: Duration = Duration::from_secs(1);

/// Returns a client that awaits only a few responses at once. A watch counts until its response begins.
pub fn queued(client: &Client) -> Client {
    let (slots, inner) = (
        Arc::new(Semaphore::new(CONCURRENT_REQUESTS)),
        client.clone(),
    );
    let service = tower::service_fn(move |request: http::Request<Body>| {
        let (slots, inner) = (Arc::clone(&slots), inner.clone());
        async move {
            let _slot = timeout(MAX_WAIT, slots.acquire()).await;
            inner.send(request).await
        }
    });
    Client::new(service, client.default_namespace())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn requests_that_hang_delay_the_next_one_but_do_not_block_it() {
        let (sender, mut arrivals) = tokio::sync::mpsc::unbounded_channel();
        let started = std::time::Instant::now();
        let silent = tower::service_fn(move |_: http::Request<Body>| {
            sender.send(started.elapsed()).unwrap();
            std::future::pending::<Result<http::Response<Body>, kube::Error>>()
        });
        let client = queued(&Client::new(silent, "default"));
        let mut last = Duration::ZERO;
        for _ in 0..=CONCURRENT_REQUESTS {
            let client = client.clone();
            tokio::spawn(async move { client.apiserver_version().await });
            last = arrivals.recv().await.unwrap();
        }
        assert!(last >= MAX_WAIT);
    }
}
