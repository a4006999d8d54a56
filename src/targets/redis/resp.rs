//! A client for any store that speaks the Redis protocol. It talks only to its own node.

use faultbench_workloads::{Call, Outcome};
use futures_util::future::BoxFuture;

use super::commands::{Done, Durability, perform};
use super::wire::Wire;
use crate::runner::client::Client;
use crate::targets::outcomes::unavailable;
use crate::targets::seat::ClientLocation;

pub struct RespClient {
    seat: ClientLocation,
    port: u16,
    open: Option<Wire>,
}

impl RespClient {
    pub fn new(seat: ClientLocation, port: u16) -> RespClient {
        RespClient {
            seat,
            port,
            open: None,
        }
    }

    async fn make(&mut self, call: &Call) -> Outcome {
        let mut connection = match self.open.take() {
            Some(connection) => connection,
            None => {
                let server = (self.seat.address(), self.port).into();
                match Wire::open(&self.seat, server).await {
                    Ok(connection) => connection,
                    Err(reason) => return unavailable(reason),
                }
            }
        };
        match perform(&mut connection, call, Durability::default()).await {
            Done::Refused(error) => unavailable(error),
            Done::Outcome(outcome) => {
                if matches!(outcome, Outcome::Ok(_)) {
                    self.open = Some(connection);
                }
                outcome
            }
        }
    }
}

impl Client for RespClient {
    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(self.make(call))
    }
}
