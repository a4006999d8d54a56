//! The events of a link: an HTTP request, or a message of any TCP protocol.
//!
//! ```text
//! after PUT:*.manifest     before request:/accounts/*     after POST:*?uploadId     message:5432
//! ```

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::text::clip::{clipped, escaped};
use crate::text::names::same;
use crate::text::pattern::matches_path;

const ANY_METHOD: &str = "request";
const MESSAGE: &str = "message";
/// These may also be written in lower case. Any other word in capitals is a method too.
pub(super) const NAMES: [&str; 8] = [
    ANY_METHOD, MESSAGE, "GET", "HEAD", "PUT", "POST", "PATCH", "DELETE",
];
const PATH_CHARS_MAX: usize = 200;

/// The requests that a trigger counts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum RequestPattern {
    Http {
        /// `None` for any.
        method: Option<String>,
        /// With `?NAME`, the query must have this parameter.
        path: String,
    },
    /// What the opener of a connection sends until the other side answers.
    Message { port: Option<u16> },
}

/// What is kept of an HTTP request. Its headers and its query's values may be credentials.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestLine {
    pub method: String,
    /// Without its first `/`.
    path: String,
    parameters: Vec<String>,
    /// The path is then `package.Service/Method`.
    pub(crate) is_grpc: bool,
}

/// What a connection speaks, going by its first bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Protocol {
    Http1,
    Http2,
    Tls,
    Other,
}

impl RequestPattern {
    pub fn any_http() -> RequestPattern {
        RequestPattern::Http {
            method: None,
            path: "*".to_owned(),
        }
    }

    /// `None` if `name` is not that of such an event.
    pub(super) fn parse(name: &str, pattern: &str) -> Option<Result<RequestPattern, String>> {
        let is_method = !name.is_empty() && name.bytes().all(|it| it.is_ascii_uppercase());
        let known = NAMES.into_iter().find(|it| same(name, it));
        Some(match known.or(is_method.then_some(name))? {
            MESSAGE if ["", "*"].contains(&pattern) => Ok(RequestPattern::Message { port: None }),
            MESSAGE => match pattern.parse() {
                Ok(port) => Ok(RequestPattern::Message { port: Some(port) }),
                Err(_) => Err(format!(
                    "{pattern:?} is not a port; write `message` or `message:5432`"
                )),
            },
            _ if pattern.is_empty() => Err(format!("`{name}` needs a pattern, as in {name}:*")),
            _ if pattern
                .split_once('?')
                .is_some_and(|(_, query)| query.contains(['=', '&', '*'])) =>
            {
                Err(format!(
                    "{pattern:?} can have only the name of one parameter after `?`, as in *?uploadId"
                ))
            }
            name => Ok(RequestPattern::Http {
                method: (name != ANY_METHOD).then(|| name.to_owned()),
                path: pattern.to_owned(),
            }),
        })
    }

    pub fn name(&self) -> &str {
        match self {
            RequestPattern::Http { method, .. } => method.as_deref().unwrap_or(ANY_METHOD),
            RequestPattern::Message { .. } => MESSAGE,
        }
    }

    /// What follows the name and its colon.
    pub fn argument(&self) -> String {
        match self {
            RequestPattern::Http { path, .. } => path.clone(),
            RequestPattern::Message { port } => port.map_or("*".to_owned(), |it| it.to_string()),
        }
    }

    pub fn is_http(&self) -> bool {
        matches!(self, RequestPattern::Http { .. })
    }

    pub fn matches(&self, request: &RequestLine) -> bool {
        let RequestPattern::Http { method, path } = self else {
            return false;
        };
        let (path, parameter) = path.split_once('?').unwrap_or((path, ""));
        let root = if path.starts_with('/') { "." } else { "" };
        let short = request.path.rsplit('.').next().filter(|_| request.is_grpc);
        method.as_ref().is_none_or(|it| *it == request.method)
            && (matches_path(&format!("{root}{path}"), &request.path)
                || short.is_some_and(|it| matches_path(path, it)))
            && (parameter.is_empty() || request.parameters.iter().any(|it| it == parameter))
    }
}

impl RequestLine {
    pub fn new(method: &str, target: &str) -> RequestLine {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        // A request to a proxy begins with the host, and perhaps with a password.
        let of_url = || {
            path.split_once("://")?
                .1
                .split_once('/')
                .map(|(_, path)| path)
        };
        let names = query.split('&').filter_map(|it| it.split('=').next());
        RequestLine {
            method: method.to_owned(),
            path: path
                .strip_prefix('/')
                .or_else(of_url)
                .unwrap_or_default()
                .to_owned(),
            parameters: names
                .filter(|it| !it.is_empty())
                .map(str::to_owned)
                .collect(),
            is_grpc: false,
        }
    }

    /// The parameter that tells operations on one path apart, with its `?`. Names that begin with
    /// `x-` belong to a signature, and anything but a short word may be a token.
    fn operation(&self) -> String {
        const WORD_CHARS_MAX: usize = 16;
        let is_word = |name: &&String| {
            name.len() <= WORD_CHARS_MAX
                && name
                    .bytes()
                    .all(|it| it.is_ascii_alphabetic() || b"-_".contains(&it))
                && !name.to_lowercase().starts_with("x-")
        };
        self.parameters
            .iter()
            .find(is_word)
            .map_or(String::new(), |it| format!("?{it}"))
    }

    /// The pattern for this request and others of its kind.
    #[cfg(can_run)]
    pub fn class(&self) -> RequestPattern {
        let path: String = self.path.chars().take(PATH_CHARS_MAX).collect();
        let rest = self.path[path.len()..].split_inclusive('/');
        let rest = rest.map(|it| if it.ends_with('/') { "*/" } else { "*" });
        // The name of a method would pass for a random one.
        let is_plain = |it: u8| it.is_ascii_alphanumeric() || b"./_".contains(&it);
        let class = match self.is_grpc && path == self.path && path.bytes().all(is_plain) {
            true => format!("./{path}"),
            false => crate::text::pattern::file_class(&(path + &String::from_iter(rest))),
        };
        RequestPattern::Http {
            method: Some(self.method.clone()).filter(|it| NAMES[2..].contains(&it.as_str())),
            path: format!("{}{}", &class[1..], self.operation()),
        }
    }
}

impl fmt::Display for RequestLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A session's id may follow a semicolon.
        let path = escaped(self.path.split(';').next().unwrap_or_default());
        let line = format!("{} /{path}", self.method);
        write!(f, "{}{}", clipped(&line, PATH_CHARS_MAX), self.operation())
    }
}

#[cfg(test)]
#[cfg(can_run)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::faults::trigger::{Event, RequestEvent, Side};

    #[test]
    fn a_request_is_shown_without_credentials() {
        for target in [
            "/b/7.sst?X-Amz-Signature=secret&uploadId=secret",
            "http://me:secret@s3/b/7.sst?secret123&uploadId",
            "/b/7.sst;id=secret?uploadId",
        ] {
            assert_eq!(
                RequestLine::new("PUT", target).to_string(),
                "PUT /b/7.sst?uploadId"
            );
        }
    }

    #[test]
    fn a_pattern_names_the_method_the_end_of_the_path_and_a_parameter() {
        let matches = |text: &str| {
            let (name, pattern) = text.split_once(':').unwrap();
            let pattern = RequestPattern::parse(name, pattern).unwrap().unwrap();
            pattern.matches(&RequestLine::new("PUT", "/b/wal/7.sst?part=1&id=2"))
        };
        assert_eq!(
            ["put:*.sst", "request:/b/*/*", "PUT:*?id"].map(matches),
            [true; 3]
        );
        assert_eq!(
            ["COPY:*", "PUT:/wal/*", "PUT:*?i", "message:*"].map(matches),
            [false; 4]
        );
    }

    #[test]
    fn a_grpc_method_keeps_its_name_and_needs_no_package() {
        let mut call = RequestLine::new("POST", "/kv.v1.Raft/AppendEntries");
        call.is_grpc = true;
        assert_eq!(call.class().argument(), "/kv.v1.Raft/AppendEntries");
        let matches = |it| {
            RequestPattern::parse("request", it)
                .unwrap()
                .unwrap()
                .matches(&call)
        };
        assert_eq!(
            ["AppendEntries", "Raft/*", "kv.v1.Raft/Append*"].map(matches),
            [true; 3]
        );
        assert_eq!(["Append", "Store/*", "/Raft/*"].map(matches), [false; 3]);
    }

    proptest! {
        #[test]
        fn a_class_matches_its_request_and_can_be_typed(
            method in "PUT|SYNC|m-search",
            target in "/(a{195})?[a-cX0-9;'é*./?=&%-]{0,16}",
        ) {
            let request = RequestLine::new(&method, &target);
            let pattern = request.class();
            prop_assert!(pattern.matches(&request), "{:?}", pattern);
            let event = Event::Request(RequestEvent { side: Side::After, pattern });
            prop_assert_eq!(event.to_string().parse(), Ok(event));
        }
    }
}
