//! A signal to end a run early, for example on Ctrl-C.

use tokio::sync::watch;

/// The receiving side. All clones see the same request.
#[derive(Clone)]
pub struct Stop(watch::Receiver<bool>);

/// The sending side.
pub struct Stopper(watch::Sender<bool>);

/// Creates both sides. Dropping the [`Stopper`] does not request a stop.
pub fn stop_pair() -> (Stopper, Stop) {
    let (sender, receiver) = watch::channel(false);
    (Stopper(sender), Stop(receiver))
}

impl Stopper {
    pub fn request(&self) {
        self.0.send_replace(true);
    }
}

impl Stop {
    pub fn is_requested(&self) -> bool {
        *self.0.borrow()
    }

    /// Resolves when a stop is requested. Stays pending if the [`Stopper`] is dropped first.
    pub async fn requested(&self) {
        let mut receiver = self.0.clone();
        if receiver.wait_for(|asked| *asked).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Sleeps until `deadline`. Returns false as soon as a stop is requested.
    pub async fn sleep_until(&self, deadline: tokio::time::Instant) -> bool {
        tokio::select! {
            biased;
            () = self.requested() => false,
            () = tokio::time::sleep_until(deadline) => true,
        }
    }
}
