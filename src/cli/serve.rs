//! `faultbench serve`: a web interface for saved runs.

use std::net::SocketAddr;

use clap::Args;
use tokio::net::TcpListener;

use super::store_dir::StoreDir;
use super::{CommandResult, Failure};
use crate::report::serve::serve;
use crate::verdict::Exit;

/// Browse campaigns and runs in a web browser, including runs in progress
///
/// Serves only files in the results directory. By default, only this machine can connect.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench serve
  faultbench serve --results-dir ci/store --listen 127.0.0.1:9000
  faultbench serve --listen 0.0.0.0:8080    # open to anyone who can reach this machine")]
pub struct ServeArgs {
    #[command(flatten)]
    store: StoreDir,

    /// Address and port to listen on; port 0 picks a free port
    #[arg(long, default_value = "127.0.0.1:8080", value_name = "ADDRESS")]
    listen: SocketAddr,
}

pub fn main(args: &ServeArgs) -> CommandResult {
    if !args.store.is_dir() {
        let store = args.store.display();
        return Err(Failure::usage(format!(
            "there are no saved runs in {store}: create one with `faultbench run`, or pass --results-dir"
        )));
    }
    let runtime = tokio::runtime::Runtime::new().map_err(Failure::harness)?;
    let served = runtime.block_on(async {
        let listener = TcpListener::bind(args.listen).await.map_err(|error| {
            let listen = args.listen;
            Failure::usage(format!(
                "cannot listen on {listen}: {error}; choose another --listen"
            ))
        })?;
        let at = listener.local_addr().map_err(Failure::harness)?;
        outln!("http://{at}/ shows the runs in {}", args.store.display());
        serve(&args.store, listener).await.map_err(Failure::harness)
    });
    served.map(|()| Exit::Valid)
}
