//! A client that turns each call into one HTTP request, as configured in the target file.

mod requests;

use std::collections::BTreeMap;

use faultbench_workloads::key_value::KeyValueCall;
use faultbench_workloads::{Call, Outcome};
use futures_util::future::BoxFuture;
use hyper::Method;
use hyper::header::{CONTENT_TYPE, HeaderName};
use serde_json::Value as Json;

use super::description::http::{CALL_PLACEHOLDERS, HttpApi, HttpOp, REQUESTS};
use super::http::{Http, HttpError};
use super::json_calls::plain;
use super::location::ClientLocation;
use super::outcomes::{declined, in_doubt, unavailable, unsupported};
use super::reading::response::Response;
use super::responses::answered;
use super::session::{NodeClient, Session};
use super::template::Template;
use crate::runner::client::Client;
use crate::topology::node::NodeId;

/// The field of a grammar's response that has the last segment of this header.
pub(super) const LOCATION: &str = "location";
const FORM: &str = "application/x-www-form-urlencoded";

pub(super) struct HttpClient {
    http: Http,
    node: Option<NodeId>,
    is_own_node: bool,
    routes: BTreeMap<String, Route>,
    /// The headers that name a call's arguments.
    headers_per_call: Vec<(HeaderName, Template)>,
    session: Session,
}

/// The request for one operation. Only per-call placeholders such as `{key}` remain unexpanded.
struct Route {
    method: Method,
    path: Template,
    body: Template,
    rules: HttpOp,
}

impl HttpClient {
    pub(super) fn new(
        location: ClientLocation,
        api: &HttpApi,
        session: Session,
        render: impl Fn(&Template) -> String,
    ) -> Result<HttpClient, String> {
        let url = render(&api.url);
        let rest = url.split_once("://").map_or(&*url, |(_, rest)| rest);
        let (server, path) = rest.split_once('/').unwrap_or((rest, ""));
        let server = server
            .parse()
            .map_err(|_| format!("{url} must have the form http://IP:PORT/PATH"))?;
        let path = if api.url.names(&["key"]) {
            format!("/{path}")
        } else {
            format!("/{path}{{key}}")
        };
        let node = location.node_of(server);
        let is_own_node = node == Some(location.node);
        let mut http = Http::new(location, server);
        let mut headers_per_call = Vec::new();
        for (name, template) in &api.headers {
            let header = name
                .parse::<HeaderName>()
                .ok()
                .zip(render(template).parse().ok());
            let (name, value) =
                header.ok_or_else(|| format!("the header {name:?} is not valid HTTP"))?;
            if template.names(&CALL_PLACEHOLDERS) {
                headers_per_call.push((name, render(template).into()));
            } else {
                http.headers.insert(name, value);
            }
        }
        let defaults = ["read", "write", REQUESTS].map(|f| (f.to_owned(), HttpOp::default()));
        let ops = defaults.into_iter().chain(api.ops.clone());
        let routes = ops.map(|(f, op)| Route::new(&f, op, &path, &render).map(|route| (f, route)));
        Ok(HttpClient {
            http,
            node,
            is_own_node,
            headers_per_call,
            session,
            routes: routes.collect::<Result<_, _>>()?,
        })
    }

    async fn make(&mut self, call: &Call) -> Outcome {
        self.session.begin_call();
        let f = match call {
            Call::Grammar { call } if call.is_local() && !self.is_own_node => {
                return declined("the URL does not lead to this node");
            }
            Call::Grammar { .. } => REQUESTS,
            _ => call.f(),
        };
        let Some(route) = self.routes.get(f) else {
            return match call {
                Call::Custom { .. } => Outcome::ClientBroken(format!(
                    "the target file has no [client.http.ops.{}]",
                    call.f()
                )),
                _ => unsupported(call),
            };
        };
        let argument = |name: &str| self.session.argument(call, name);
        let encoded = |name: &str| argument(name).map(|json| in_url(&json));
        for (name, template) in &self.headers_per_call {
            let Ok(value) = template.render(encoded).parse() else {
                return Outcome::ClientBroken(format!("the header {name} is not valid HTTP"));
            };
            self.http.headers.insert(name, value);
        }
        if let Call::Grammar { call: drawn } = call {
            let check = |response| self.session.check_leader(call, response);
            let asked = requests::ask(&mut self.http, &route.rules, &drawn.requests(), check).await;
            return asked.map_or_else(|it| it.outcome(call), answered);
        }
        let path = route.path.render(encoded);
        let is_form = self
            .http
            .headers
            .get(CONTENT_TYPE)
            .is_some_and(|it| it == FORM);
        let body = match call.as_key_value() {
            Some(KeyValueCall::Delete { .. }) if route.rules.body.is_none() => String::new(),
            Some(_) if is_form => route.body.render(encoded),
            _ => route.body.render_json(argument),
        };
        match self
            .http
            .ask(route.method.clone(), &path, body.into_bytes())
            .await
        {
            Ok(answer) => self.session.outcome(call, Response::of_http(&answer)),
            Err(HttpError::NotSent(reason)) => unavailable(reason),
            Err(HttpError::InDoubt(reason)) => in_doubt(call, reason),
        }
    }
}

impl Client for HttpClient {
    fn contacted(&self) -> Option<NodeId> {
        self.node
    }

    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(self.make(call))
    }
}

impl NodeClient for HttpClient {
    fn take_response(&mut self) -> Option<Response> {
        self.session.response.take()
    }

    fn keeps_responses(&self) -> bool {
        true
    }
}

impl Route {
    fn new(
        f: &str,
        op: HttpOp,
        path: &str,
        render: &impl Fn(&Template) -> String,
    ) -> Result<Route, String> {
        let method = op
            .method
            .as_deref()
            .unwrap_or(if f == "read" { "GET" } else { "PUT" });
        let method: Method = method
            .to_uppercase()
            .parse()
            .map_err(|_| format!("{method:?} is not an HTTP method"))?;
        let pointers = [
            ("pointer", &op.pointer),
            ("row-key", &op.row_key),
            ("row-value", &op.row_value),
        ];
        for (field, pointer) in pointers {
            if pointer
                .as_ref()
                .is_some_and(|it| !it.is_empty() && !it.starts_with('/'))
            {
                return Err(format!(
                    "the `{field}` of `{f}` must start with a slash, as in /node/value"
                ));
            }
        }
        let path = match op.path.as_ref().map(render) {
            Some(query) if query.starts_with('?') => {
                format!("{}{query}", path.split('?').next().unwrap_or(path))
            }
            Some(path) => format!("/{}", path.trim_start_matches('/')),
            None => path.to_owned(),
        };
        let usual = if method == Method::GET { "" } else { "{value}" };
        let body = op.body.as_ref().map_or_else(|| usual.to_owned(), render);
        Ok(Route {
            method,
            path: path.into(),
            body: body.into(),
            rules: op,
        })
    }
}

/// Percent-encodes a value. Strings are unquoted, and null becomes "".
pub fn in_url(value: &Json) -> String {
    let text = plain(value);
    let encoded = |byte: u8| {
        if byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte) {
            char::from(byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    };
    text.bytes().map(encoded).collect()
}

#[cfg(test)]
mod tests {
    use faultbench_checkers::Value;
    use hyper::StatusCode;

    use super::*;
    use crate::targets::description::ClientKind;
    use crate::targets::http::Answer;
    use crate::targets::mock_server;
    use crate::targets::reading::Rules;

    const READ: Call = Call::Read { key: 1 };
    const WRITE: Call = Call::Write { key: 1, value: 2 };

    fn answered(rules: &str, call: &Call, status: u16, body: &'static str) -> Outcome {
        let answer = Answer {
            status: StatusCode::from_u16(status).unwrap(),
            body: body.into(),
            is_whole: false,
            location: None,
            is_redirect: false,
        };
        let api = format!("url = ''\n[ops.{}]\n{rules}", call.f());
        let rules = Rules::of_client(&ClientKind::Http(toml::from_str(&api).unwrap()));
        rules.outcome(call, &Response::of_http(&answer))
    }

    #[test]
    fn an_error_in_a_successful_response_is_seen() {
        let rules = "error = '/error'";
        let failed = answered(rules, &WRITE, 200, r#"{"error":"no leader"}"#);
        assert!(matches!(failed, Outcome::Info(why) if why.contains("no leader")));
        for body in [r#"{"error":null}"#, r#"{"error":""}"#, "{}", "done"] {
            assert_eq!(answered(rules, &WRITE, 200, body), Outcome::Ok(None));
        }
    }

    #[test]
    fn status_codes_map_to_outcomes() {
        assert_eq!(
            answered("", &READ, 200, "7"),
            Outcome::Ok(Some(Value::Int(7)))
        );
        assert_eq!(answered("", &READ, 404, ""), Outcome::Ok(Some(Value::Nil)));
        assert_eq!(answered("", &WRITE, 204, ""), Outcome::Ok(None));
        assert!(matches!(answered("", &WRITE, 403, ""), Outcome::Fail(_)));
        for code in [408, 409, 429, 499] {
            assert!(matches!(answered("", &WRITE, code, ""), Outcome::Info(_)));
        }
        // The server may have been killed after it sent the headers.
        assert!(matches!(answered("", &READ, 200, ""), Outcome::Fail(_)));
        assert!(matches!(
            answered("", &READ, 200, "x"),
            Outcome::Malformed(_)
        ));
        assert!(matches!(answered("", &WRITE, 503, ""), Outcome::Info(_)));
        assert!(matches!(answered("", &READ, 503, ""), Outcome::Fail(_)));
        assert!(matches!(
            answered("unavailable = [503]", &WRITE, 408, ""),
            Outcome::Info(_)
        ));
        assert_eq!(
            answered("declined = [409]", &WRITE, 409, ""),
            declined(StatusCode::CONFLICT)
        );
    }

    #[test]
    fn a_pointer_finds_the_result_and_a_wrong_pointer_is_not_an_empty_read() {
        let read = |rules| answered(rules, &READ, 200, r#"[{"v": "7"}]"#);
        assert_eq!(read("pointer = '/0/v'"), Outcome::Ok(Some(Value::Int(7))));
        assert!(matches!(read("pointer = '/0/w'"), Outcome::Malformed(_)));
        assert_eq!(
            answered("pointer = ''", &WRITE, 200, "false"),
            declined("the store answered false")
        );
    }

    #[tokio::test]
    async fn a_workload_has_its_own_requests_and_each_call_its_own_header() {
        let api = "url = 'http://127.0.0.1:1/kv/'\nheaders.X-Id = '{key}-{value}'\n\
                   for.payments.pay = { method = 'GET', path = '/pay/{key}' }";
        let mut api: HttpApi = toml::from_str(api).unwrap();
        api.choose("payments");
        let expect = |key: i64| -> mock_server::Answer {
            Box::new(move |sent| {
                let parts = [format!("GET /pay/{key} "), format!("x-id: {key}-10\r")];
                let fits = parts.iter().all(|part| sent.contains(part));
                mock_server::http(if fits { "200 OK" } else { "400 Bad" }, "")(sent)
            })
        };
        let location = mock_server::location(vec![vec![expect(1), expect(2)]]).await;
        let render = |text: &Template| text.render(|_| None);
        let mut client = HttpClient::new(location, &api, Session::default(), render).unwrap();
        for key in [1, 2] {
            let outcome = client.make(&Call::Pay { key, amount: 10 }).await;
            assert_eq!(outcome, Outcome::Ok(None));
        }
    }

    #[test]
    fn arguments_cannot_change_the_structure_of_a_url() {
        assert_eq!(in_url(&"a/b?c=é".into()), "a%2Fb%3Fc%3D%C3%A9");
    }
}
