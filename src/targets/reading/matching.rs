//! Applies one rule or selector to a response.

use std::borrow::Cow;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use faultbench_workloads::Call;
use serde_json::Value as Json;

use super::response::{Ending, Response};
use crate::targets::description::responses::{Rule, Selector};
use crate::targets::json_calls::{argument, is_set, plain};
use crate::text::pattern;

/// In a pointer or a shape, this stands for the operation's key.
pub(crate) const KEY: &str = "{key}";
/// In a shape, this stands for any value, or for any part of a string.
pub(crate) const ANY: &str = "*";

/// Why a selector has found no result.
pub(super) enum NotFound {
    Field,
    Pattern,
}

fn with_key<'a>(text: &'a str, call: &Call) -> Cow<'a, str> {
    if !text.contains(KEY) {
        return text.into();
    }
    let key = argument(call, "key").unwrap_or_default();
    text.replace(KEY, &plain(&key)).into()
}

fn field_of<'a>(response: &'a Response, pointer: &str, call: &Call) -> Option<&'a Json> {
    let document = response.document.as_ref()?;
    if !pointer.contains(KEY) {
        return document.pointer(pointer);
    }
    let key = argument(call, "key").unwrap_or_default();
    document.pointer(&pointer.replace(KEY, &pointer_segment(&plain(&key))))
}

pub(crate) fn pointer_segment(name: &str) -> String {
    name.replace('~', "~0").replace('/', "~1")
}

fn has_shape(found: &Json, shape: &Json, call: &Call) -> bool {
    match (found, shape) {
        (_, Json::String(text)) if text == ANY => true,
        (Json::String(found), Json::String(text)) => pattern::covers(&with_key(text, call), found),
        (Json::Object(found), Json::Object(fields)) => {
            let fits = |(name, shape): (&String, &Json)| {
                let field = found.get(&*with_key(name, call));
                field.is_some_and(|field| has_shape(field, shape, call))
            };
            found.len() == fields.len() && fields.iter().all(fits)
        }
        (Json::Array(found), Json::Array(items)) => {
            let fits = |(item, shape)| has_shape(item, shape, call);
            found.len() == items.len() && found.iter().zip(items).all(fits)
        }
        _ => found == shape,
    }
}

impl Rule {
    pub(crate) fn applies_to(&self, f: &str) -> bool {
        self.f.as_ref().is_none_or(|own| own == f)
    }

    /// This does not ask whether the rule applies to the call's function.
    pub(crate) fn matches(&self, call: &Call, response: &Response) -> bool {
        if let Some(statuses) = &self.status
            && !response.status().is_some_and(|own| statuses.contains(&own))
        {
            return false;
        }
        if let Some(shape) = &self.json {
            let document = response.document.as_ref();
            if !document.is_some_and(|document| has_shape(document, &shape.0, call)) {
                return false;
            }
        }
        match &self.field {
            // A response that is not JSON must not pass for one whose field is unset.
            Some(_) if response.document.is_none() => false,
            Some(pointer) => self.matches_field(field_of(response, pointer, call)),
            None => self.is_found_in(&response.text),
        }
    }

    fn matches_field(&self, field: Option<&Json>) -> bool {
        let is_unset_member = |field: &Json| {
            let member = self.unset_member.as_deref();
            member.is_some_and(|member| field == member)
        };
        let has_value = field.is_some_and(|field| is_set(field) && !is_unset_member(field));
        let is_expected = match &self.is {
            Some(Json::Bool(expected)) => has_value == *expected,
            // Protobuf's JSON has large integers as strings.
            Some(expected) => field.is_some_and(|field| plain(field) == plain(expected)),
            None if self.text.is_some() => field.is_some(),
            None => has_value,
        };
        is_expected && field.is_none_or(|field| self.is_found_in(&plain(field)))
    }

    fn is_found_in(&self, text: &str) -> bool {
        self.text.as_ref().is_none_or(|own| own.0.is_match(text))
    }
}

impl Selector {
    pub(super) fn applies_to(&self, f: &str) -> bool {
        self.f.as_deref().unwrap_or("read") == f
    }

    pub(super) fn select<'a>(
        &self,
        call: &Call,
        response: &'a Response,
    ) -> Result<Cow<'a, Json>, NotFound> {
        let field = match &self.field {
            None => None,
            Some(pointer) => match field_of(response, pointer, call) {
                Some(field) => Some(field),
                // The pointer fits the message's type, so what it does not find is unset.
                None if response.ending == Ending::Grpc(None) => Some(&Json::Null),
                None => return Err(NotFound::Field),
            },
        };
        if self.text.is_none() && !self.base64 || field == Some(&Json::Null) {
            return field.map_or_else(|| whole(response), |field| Ok(Cow::Borrowed(field)));
        }
        let mut text = field.map_or(Cow::Borrowed(&*response.text), plain);
        if let Some(pattern) = &self.text {
            let groups = pattern.0.captures(&text).ok_or(NotFound::Pattern)?;
            let group = groups.get(1).ok_or(NotFound::Pattern)?;
            text = group.as_str().to_owned().into();
        }
        if self.base64 {
            let bytes = BASE64_STANDARD
                .decode(&*text)
                .map_err(|_| NotFound::Field)?;
            text = String::from_utf8_lossy(&bytes).into_owned().into();
        }
        // A list, as the read of a set has it.
        let list = serde_json::from_str(&text).ok().filter(Json::is_array);
        Ok(Cow::Owned(list.unwrap_or_else(|| text.into())))
    }
}

/// Over HTTP and gRPC, a body is a result only if it is JSON.
fn whole(response: &Response) -> Result<Cow<'_, Json>, NotFound> {
    match (&response.document, response.ending) {
        (Some(document), _) => Ok(Cow::Borrowed(document)),
        (None, Ending::Line | Ending::Exit(_)) => Ok(Cow::Owned(response.text.clone().into())),
        (None, _) => Err(NotFound::Field),
    }
}
