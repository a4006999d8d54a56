//! Background tasks that run while a fault is active.

use std::time::Duration;

use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// A task that runs until the fault ends.
pub struct FaultTask<T> {
    /// Dropping this sender stops the task.
    lasts: oneshot::Sender<()>,
    task: JoinHandle<T>,
}

impl<T: Send + 'static> FaultTask<T> {
    pub fn begin<F>(work: impl FnOnce(FaultEnd) -> F) -> FaultTask<T>
    where
        F: Future<Output = T> + Send + 'static,
    {
        let (lasts, ended) = oneshot::channel();
        let task = tokio::spawn(work(FaultEnd(ended)));
        FaultTask { lasts, task }
    }

    /// Stops the task and returns its result; `None` if it panicked.
    pub async fn end(self) -> Option<T> {
        drop(self.lasts);
        self.task.await.ok()
    }
}

/// Notifies the task when the fault ends.
pub struct FaultEnd(oneshot::Receiver<()>);

impl FaultEnd {
    /// Sleeps for `time` or until the fault ends. Returns whether the fault is still active. Must
    /// not be called again after it returns `false`.
    pub async fn sleep(&mut self, time: Duration) -> bool {
        timeout(time, &mut self.0).await.is_err()
    }
}
