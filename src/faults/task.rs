//! Background tasks that run while a fault is active.

use std::time::Duration;

use futures_util::future::{FutureExt, join_all};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::evidence::{Evidence, Injected, active};

pub struct FaultTask<T> {
    /// Dropping this sender tells the task that the fault has ended.
    lasts: oneshot::Sender<()>,
    task: JoinHandle<T>,
}

impl<T: Send + 'static> FaultTask<T> {
    pub fn begin<F>(work: impl FnOnce(FaultEnd) -> F) -> FaultTask<T>
    where
        F: Future<Output = T> + Send + 'static,
    {
        let (lasts, ended) = oneshot::channel();
        let task = tokio::spawn(work(FaultEnd(ended)).boxed());
        FaultTask { lasts, task }
    }

    /// Ends the fault and waits for the task's result; `None` if the task panicked.
    pub async fn end(self) -> Option<T> {
        drop(self.lasts);
        self.task.await.ok()
    }
}

/// Notifies the task when the fault ends.
pub struct FaultEnd(oneshot::Receiver<()>);

impl FaultEnd {
    pub async fn wait(self) {
        let _ = self.0.await;
    }

    /// Sleeps for `time` or until the fault ends. Returns whether the fault is still active. Must
    /// not be called again after it returns `false`.
    pub async fn sleep(&mut self, time: Duration) -> bool {
        timeout(time, &mut self.0).await.is_err()
    }
}

/// A fault that runs as background tasks. Each task undoes its own changes when the fault ends.
pub(super) fn of_tasks(what: String, tasks: Vec<FaultTask<Evidence>>) -> Box<dyn Injected> {
    active(what, async {
        let all = join_all(tasks.into_iter().map(FaultTask::end)).await;
        let all: Vec<Evidence> = all.into_iter().flatten().collect();
        let reason = Vec::from_iter(all.iter().map(Evidence::reason)).join("; ");
        let is_unhealed = |one: &Evidence| matches!(one, Evidence::Unhealed { .. });
        let is_installed = |one: &Evidence| matches!(one, Evidence::Installed { .. });
        if all.iter().any(is_unhealed) {
            Evidence::Unhealed { reason }
        } else if all.iter().any(is_installed) {
            Evidence::installed(reason)
        } else {
            Evidence::indeterminate(reason)
        }
    })
}
