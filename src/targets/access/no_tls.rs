//! Rejects TLS settings in a build without the `databases` feature.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::path::Path;

use super::Stream;
use crate::targets::description::TlsSettings;

pub enum Tls {}

impl Tls {
    pub fn new(_: &TlsSettings, _: &Path, _: BTreeMap<IpAddr, String>) -> Result<Tls, String> {
        Err("this faultbench was built without TLS: build it with \
             `cargo build --release --features databases`"
            .to_owned())
    }

    pub(super) fn for_http2(self) -> Tls {
        self
    }

    pub async fn secure(&self, _: Stream, _: IpAddr, _: &str) -> io::Result<Stream> {
        match *self {}
    }
}
