//! Serves HTTP on a connection, and closes it when the client is idle or too slow.

use std::convert::Infallible;
use std::error::Error;
use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};
use std::time::Duration;

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::Request;
use hyper::body::{Frame, Incoming, SizeHint};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::watch;
use tokio::time::{Sleep, sleep, timeout};

/// The times within which the parts of a request must arrive.
#[derive(Clone, Copy)]
pub(super) struct Timeouts {
    first_headers: Duration,
    next_headers: Duration,
    body: Duration,
}

/// The same as in kube-apiserver.
pub(super) const TIMEOUTS: Timeouts = Timeouts {
    first_headers: Duration::from_secs(32),
    next_headers: Duration::from_secs(90),
    body: Duration::from_secs(60),
};

/// The time that an idle client gets to close the connection itself.
const GRACE: Duration = Duration::from_secs(1);

type BoxError = Box<dyn Error + Send + Sync>;

/// Answers requests in HTTP/1.1 or HTTP/2 until the stream ends or times out. A connection with an open
/// response, such as a watch, is never idle.
pub(super) async fn serve<F>(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    timeouts: Timeouts,
    respond: impl Fn(Request<Body>) -> F,
) -> Result<(), BoxError>
where
    F: Future<Output = Response> + Send + 'static,
{
    let (open, mut changes) = watch::channel(0_usize);
    let service = service_fn(|request: Request<Incoming>| {
        let guard = OpenRequest::new(&open);
        let response = respond(request.map(|body| {
            let deadline = Box::pin(sleep(timeouts.body));
            Body::new(TimedBody { body, deadline })
        }));
        async move {
            // Unlike `map_frame`, `map_err` preserves the length of the body.
            let holding_guard = move |error: axum::Error| {
                let _ = &guard;
                error
            };
            let response = response.await;
            Ok::<_, Infallible>(response.map(|body| Body::new(body.map_err(holding_guard))))
        }
    });
    let server = auto::Builder::new(TokioExecutor::new());
    let mut connection = pin!(server.serve_connection(TokioIo::new(stream), service));
    tokio::select! {
        result = &mut connection => return result,
        () = idle(&mut changes, timeouts.first_headers, timeouts.next_headers) => connection.as_mut().graceful_shutdown(),
    }
    tokio::select! {
        result = connection => result,
        () = idle(&mut changes, GRACE, GRACE) => Ok(()),
    }
}

/// Returns once no request has been open for the time `first`, or for the time `later` since the last request.
async fn idle(open: &mut watch::Receiver<usize>, first: Duration, later: Duration) {
    let mut limit = first;
    while timeout(limit, open.changed()).await.is_ok()
        && open.wait_for(|count| *count == 0).await.is_ok()
    {
        limit = later;
    }
}

/// Counts as one open request until it is dropped.
struct OpenRequest(watch::Sender<usize>);

impl OpenRequest {
    fn new(open: &watch::Sender<usize>) -> Self {
        open.send_modify(|count| *count += 1);
        Self(open.clone())
    }
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        self.0.send_modify(|count| *count -= 1);
    }
}

/// A request body that fails if it is incomplete at its deadline.
struct TimedBody {
    body: Incoming,
    deadline: Pin<Box<Sleep>>,
}

impl hyper::body::Body for TimedBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        match Pin::new(&mut self.body).poll_frame(context) {
            Poll::Pending => (self.deadline.as_mut().poll(context))
                .map(|()| Some(Err(io::Error::from(io::ErrorKind::TimedOut).into()))),
            ready @ Poll::Ready(_) => ready.map_err(Into::into),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use axum::response::IntoResponse;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    const SHORT: Duration = Duration::from_millis(50);
    const LONG: Duration = Duration::from_hours(1);

    async fn respond(request: Request<Body>) -> Response {
        if request.uri() == "/watch" {
            let event = futures::stream::once(async {
                sleep(2 * GRACE).await;
                io::Result::Ok("event")
            });
            return Body::from_stream(event).into_response();
        }
        match request.into_body().collect().await {
            Ok(_) => "complete".into_response(),
            Err(_) => "incomplete".into_response(),
        }
    }

    #[tokio::test]
    async fn slow_and_idle_clients_are_disconnected_but_watches_are_not() {
        let cases = [
            ("", [SHORT, LONG, LONG], ""),
            ("GET / HTTP/1.1\r\nHost:", [SHORT, LONG, LONG], ""),
            ("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", [SHORT, LONG, LONG], ""),
            (
                "GET / HTTP/1.1\r\n\r\n",
                [LONG, SHORT, LONG],
                "content-length: 8",
            ),
            (
                "GET / HTTP/1.1\r\n\r\nGET / HT",
                [LONG, SHORT, LONG],
                "complete",
            ),
            (
                "PUT / HTTP/1.1\r\nContent-Length: 9\r\n\r\nhalf",
                [LONG, LONG, SHORT],
                "incomplete",
            ),
            ("GET /watch HTTP/1.1\r\n\r\n", [SHORT; 3], "event"),
        ];
        let check = async |(sent, [first_headers, next_headers, body], expected): (
            &str,
            [Duration; 3],
            &str,
        )| {
            let timeouts = Timeouts {
                first_headers,
                next_headers,
                body,
            };
            let (mut client, server) = tokio::io::duplex(4096);
            client.write_all(sent.as_bytes()).await.unwrap();
            let served = timeout(Duration::from_secs(60), serve(server, timeouts, respond)).await;
            assert!(served.is_ok(), "{sent:?} kept the connection open");
            let mut received = vec![];
            client.read_to_end(&mut received).await.unwrap();
            let received = String::from_utf8_lossy(&received);
            assert!(received.contains(expected), "{sent:?}: {received}");
        };
        futures::future::join_all(cases.map(&check)).await;
    }
}
