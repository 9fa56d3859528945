//! A thread with a runtime of its own, so that a stand-in answers while its test blocks.

use std::io;
use std::pin::Pin;
use std::thread::JoinHandle;

use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

/// The thread. All its tasks end when this is dropped.
pub(crate) struct Background(CancellationToken, Option<JoinHandle<()>>);

impl Drop for Background {
    fn drop(&mut self) {
        self.0.cancel();
        let _ = self.1.take().map(JoinHandle::join);
    }
}

impl Background {
    /// Runs `start` in a new thread, in which the tasks that it spawns go on.
    pub(crate) async fn start<T: Send + 'static>(
        start: impl FnOnce() -> Pin<Box<dyn Future<Output = T>>> + Send + 'static,
    ) -> io::Result<(T, Self)> {
        let (stop, (sender, started)) = (CancellationToken::new(), oneshot::channel());
        let stopped = stop.clone();
        let serve = move || {
            let mut runtime = tokio::runtime::Builder::new_current_thread();
            match runtime.enable_all().build() {
                Ok(runtime) => drop(runtime.block_on(stopped.run_until_cancelled(async {
                    let _ = sender.send(Ok(start().await));
                    std::future::pending::<()>().await;
                }))),
                Err(error) => drop(sender.send(Err(error))),
            }
        };
        let thread = std::thread::Builder::new().stack_size(16 << 20);
        let background = Self(stop, Some(thread.spawn(serve)?));
        Ok((started.await.map_err(io::Error::other)??, background))
    }
}
