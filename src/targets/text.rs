//! A client for stores that speak text: over TCP, or through their own command-line program.

mod program;
mod tcp;

use std::collections::BTreeMap;

use faultbench_checkers::Value;
use faultbench_workloads::key_value::KeyValueCall;
use faultbench_workloads::{Call, Outcome};
use futures_util::future::BoxFuture;

use super::description::text::{TextApi, is_json};
use super::encoding::EMPTY;
use super::json_calls::plain;
use super::location::ClientLocation;
use super::outcomes::unsupported;
use super::place::Place;
use super::reading::response::Response;
use super::responses::NoResponse;
use super::session::{NodeClient, Session};
use super::template::Template;
use super::{NodeCommand, Target};
use crate::runner::client::Client;
use crate::topology::node::NodeId;
use tcp::{Received, Server};

/// How the error for a response without an end begins.
pub(crate) const UNFINISHED: &str = "the response has no end";

/// The characters of keys that would end a word or a line, and others that no key has. They keep
/// the keys in their order.
const STAND_INS: [(char, char); 4] = [('\0', '!'), ('\r', '+'), ('\n', '~'), (' ', '_')];

pub(super) struct TextClient {
    location: ClientLocation,
    transport: Transport,
    /// In these, only the placeholders of a call remain.
    requests: BTreeMap<String, String>,
    session: Session,
}

enum Transport {
    Tcp(Server),
    Program(NodeCommand),
}

impl TextClient {
    pub fn new(
        location: ClientLocation,
        api: &TextApi,
        session: Session,
        (target, place): (&Target, &Place<'_>),
    ) -> Result<TextClient, String> {
        let render = |text: &Template| target.render(text, place);
        let address = match api.tcp.as_ref().map(render) {
            None => location.server(),
            Some(address) => address.parse().map_err(|_| {
                format!("`tcp` in [client.text] is {address}; expected the form {{ip}}:PORT")
            })?,
        };
        let transport = if api.command.is_empty() {
            Transport::Tcp(Server {
                address,
                newline: api.newline.clone().unwrap_or_else(|| "\n".to_owned()),
                end: api.end.clone(),
            })
        } else {
            Transport::Program(target.command(&api.command, place)?)
        };
        let requests = api.ops.iter().map(|(f, text)| (f.clone(), render(text)));
        Ok(TextClient {
            requests: requests.collect(),
            location,
            transport,
            session,
        })
    }

    fn expand(&self, text: &str, call: &Call) -> String {
        let argument = |name: &str| self.session.argument(call, name);
        if is_json(text) {
            return Template::of(text).render_json(argument);
        }
        let word = |name: &str| {
            let own = plain(&argument(name)?).into_owned();
            let is_quoted = text.contains(&format!("\"{{{name}}}\""));
            let needs_word = own.is_empty() && call.as_key_value().is_some() && !is_quoted;
            Some(if needs_word { EMPTY.to_owned() } else { own })
        };
        Template::of(text).render(|name| match name {
            "length" => Some(word("value")?.len().to_string()),
            _ => word(name),
        })
    }

    /// The rules see the keys as the store does.
    async fn make(&mut self, call: &Call) -> Result<Outcome, NoResponse> {
        match call.as_key_value() {
            Some(own) if self.session.rules.encoding.has_stand_in => {
                let outcome = self.ask(&with_stand_ins(own.clone())).await?;
                Ok(with_own_keys(outcome))
            }
            _ => self.ask(call).await,
        }
    }

    async fn ask(&mut self, call: &Call) -> Result<Outcome, NoResponse> {
        self.session.begin_call();
        let f = call.f();
        let request = match (self.requests.get(f), call) {
            (Some(request), _) => request,
            (None, Call::Custom { .. }) => {
                let problem = format!("the target file has no `ops.{f}` in [client.text]");
                return Err(NoResponse::Invalid(problem));
            }
            (None, _) => return Ok(unsupported(call)),
        };
        let received = match &self.transport {
            Transport::Tcp(server) => {
                let line = self.expand(request, call);
                server.ask(&self.location, &line).await?
            }
            Transport::Program(command) => {
                let words = Vec::from_iter(request.split_whitespace());
                let words = Vec::from_iter(words.iter().map(|word| self.expand(word, call)));
                Received::Complete(program::run(&self.location, command, words.into_iter()).await?)
            }
        };
        match received {
            Received::Complete(response) => Ok(self.session.outcome(call, response)),
            Received::Unfinished(response) => {
                let response = self.session.response.insert(response);
                Err(NoResponse::InDoubt(format!(
                    "{UNFINISHED}: {response}. If that is all, set `end` in [client.text], as \
                     `probe --update` does"
                )))
            }
        }
    }
}

fn replaced(text: &str, pairs: [(char, char); 4]) -> String {
    let other = |letter| {
        pairs
            .iter()
            .find(|pair| pair.0 == letter)
            .map_or(letter, |pair| pair.1)
    };
    text.chars().map(other).collect()
}

fn with_stand_ins(mut call: KeyValueCall) -> Call {
    let keys = match &mut call {
        KeyValueCall::Read { key }
        | KeyValueCall::Write { key, .. }
        | KeyValueCall::Delete { key }
        | KeyValueCall::PutIfAbsent { key, .. }
        | KeyValueCall::Cas { key, .. }
        | KeyValueCall::PutWithTtl { key, .. } => vec![key],
        KeyValueCall::Scan { from, to } => vec![from, to],
    };
    for key in keys {
        *key = replaced(key, STAND_INS);
    }
    call.into()
}

/// Gives the keys of a scan their own characters back.
fn with_own_keys(mut outcome: Outcome) -> Outcome {
    if let Outcome::Ok(Some(Value::List(rows))) = &mut outcome {
        for row in rows {
            if let Value::List(row) = row
                && let Some(key) = row[0].as_name()
            {
                row[0] = Value::str(&replaced(key, STAND_INS.map(|(own, sent)| (sent, own))));
            }
        }
    }
    outcome
}

impl Client for TextClient {
    fn contacted(&self) -> Option<NodeId> {
        match &self.transport {
            Transport::Tcp(server) => self.location.node_of(server.address),
            Transport::Program(_) => None,
        }
    }

    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome> {
        Box::pin(async {
            let made = self.make(call).await;
            made.unwrap_or_else(|problem| problem.outcome(call))
        })
    }

    /// A program starts for every call.
    fn is_started(&self) -> bool {
        matches!(self.transport, Transport::Tcp(_))
    }
}

impl NodeClient for TextClient {
    fn take_response(&mut self) -> Option<Response> {
        self.session.response.take()
    }

    fn keeps_responses(&self) -> bool {
        true
    }
}
