//! The metadata that the target file adds to each call.

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use hyper::header::{HeaderName, HeaderValue};
use serde_json::Value as Json;

use crate::targets::http_kv::in_url;
use crate::targets::json_calls::plain;
use crate::targets::responses::bytes_of;
use crate::targets::template::Template;

pub(crate) struct Metadata {
    pub name: HeaderName,
    /// Only the placeholders of a call remain.
    value: Template,
}

fn wrong(name: &str, expected: &str) -> String {
    format!("`metadata.{name}` in [client.grpc] is not valid; expected {expected}")
}

impl Metadata {
    pub(crate) fn new(name: &str, value: Template) -> Result<Metadata, String> {
        let name = name.parse().map_err(|_| wrong(name, "an HTTP header"))?;
        let metadata = Metadata { name, value };
        if metadata.is_constant() {
            metadata.value(|_| None)?;
        }
        Ok(metadata)
    }

    fn is_constant(&self) -> bool {
        self.value.placeholders().next().is_none()
    }

    /// gRPC requires base64 if the name ends in `-bin`. A constant is written that way, but a
    /// placeholder cannot be.
    pub(crate) fn value(
        &self,
        argument: impl Fn(&str) -> Option<Json>,
    ) -> Result<HeaderValue, String> {
        let name = self.name.as_str();
        let rendered = |spell: fn(&Json) -> String| {
            self.value
                .render(|placeholder| argument(placeholder).as_ref().map(spell))
        };
        let is_base64 = |part: &str| {
            let digits = part.trim().trim_end_matches('=');
            STANDARD_NO_PAD.decode(digits).is_ok()
        };
        let is_binary = name.ends_with("-bin");
        let value = if is_binary && !self.is_constant() {
            STANDARD_NO_PAD.encode(bytes_of(&rendered(|json| plain(json).into_owned())))
        } else {
            rendered(in_url)
        };
        if is_binary && !value.split(',').all(is_base64) {
            return Err(wrong(name, "base64, because the name ends in -bin"));
        }
        value.parse().map_err(|_| wrong(name, "an HTTP header"))
    }
}
