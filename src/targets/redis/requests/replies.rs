//! Reads replies of any type, in RESP2 or RESP3, with errors as values.

use faultbench_checkers::Value;
use faultbench_workloads::grammar::refusal;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufStream, Take};

use crate::targets::access::Stream;
use crate::targets::json;
use crate::targets::redis::wire::REFUSALS;
use crate::targets::responses::{NoResponse, text};
use crate::text::shell::excerpt;

/// For all the replies to one operation.
const REPLIES_BYTES_MAX: u64 = 64 << 20;
const LEVELS_MAX: usize = 16;
/// The server echoes this after an operation, which shows whether a reply is missing or extra.
pub const END: &str = "faultbench:end-of-operation";

/// The errors among [`REFUSALS`] that depend only on the requests.
const REPEATABLE: [&str; 2] = ["EXECABORT", "CROSSSLOT"];
/// Further errors that depend on faults or timing.
const TEMPORARY: [&str; 5] = [
    "BUSY ",
    "IOERR ",
    "UNBLOCKED ",
    "REDIRECT ",
    "ERR max number of",
];

pub struct Replies<'a> {
    stream: Take<&'a mut BufStream<Stream>>,
    line: Vec<u8>,
    /// The first error that depends on faults or timing.
    pub temporary: Option<String>,
}

/// A collection whose members are still being read.
struct Open {
    kind: u8,
    length: usize,
    members: Vec<Value>,
}

enum Item {
    Whole(Value),
    Start(Open),
}

/// A transaction or a script may put its own words before the code.
pub fn is_temporary(error: &str) -> bool {
    let is_code = |it: &str| REFUSALS.contains(&it) && !REPEATABLE.contains(&it);
    // Most errors of a dump are of this kind.
    !error.starts_with("WRONGTYPE")
        && error
            .split(": ")
            .map(|it| it.trim_start_matches('-'))
            .any(|part| {
                part.split(' ').next().is_some_and(is_code)
                    || TEMPORARY.iter().any(|it| part.starts_with(it))
            })
}

fn name(value: &Value) -> String {
    value
        .as_name()
        .map_or_else(|| json::of(value).to_string(), str::to_owned)
}

impl Open {
    /// `None` for a push or for attributes, which answer no request.
    fn finish(mut self) -> Option<Value> {
        match self.kind {
            b'*' => {}
            b'~' => self.members.sort_by_cached_key(name),
            b'%' => {
                let (mut members, mut fields) = (self.members.into_iter(), Vec::new());
                while let Some((key, value)) = members.next().zip(members.next()) {
                    fields.push((Value::str(&name(&key)), value));
                }
                return Some(Value::Map(fields));
            }
            _ => return None,
        }
        Some(Value::List(self.members))
    }
}

impl<'a> Replies<'a> {
    pub fn new(stream: &'a mut BufStream<Stream>) -> Replies<'a> {
        Replies {
            stream: stream.take(REPLIES_BYTES_MAX),
            line: Vec::new(),
            temporary: None,
        }
    }

    /// Returns [`END`] as soon as it appears, even inside another reply.
    pub async fn next(&mut self) -> Result<Value, NoResponse> {
        let mut open: Vec<Open> = Vec::new();
        loop {
            let value = match open.pop_if(|it| it.members.len() == it.length) {
                Some(complete) => complete.finish(),
                None => match self.item().await? {
                    Item::Whole(value) => Some(value),
                    Item::Start(_) if open.len() == LEVELS_MAX => {
                        return Err(NoResponse::Invalid(format!(
                            "a reply has more than {LEVELS_MAX} levels; ask for a flatter one"
                        )));
                    }
                    Item::Start(collection) => {
                        open.push(collection);
                        None
                    }
                },
            };
            match (value, open.last_mut()) {
                (Some(value), Some(it)) if value.as_name() != Some(END) => it.members.push(value),
                (Some(value), _) => return Ok(value),
                (None, _) => {}
            }
        }
    }

    async fn item(&mut self) -> Result<Item, NoResponse> {
        self.line.clear();
        let read = self.stream.read_until(b'\n', &mut self.line).await;
        if read.is_err() || !self.line.ends_with(b"\n") {
            return Err(self.cut_off());
        }
        let [kind, ref rest @ .., b'\r', b'\n'] = self.line[..] else {
            return Err(self.not_resp());
        };
        let rest = text(rest);
        let length = || rest.parse::<u32>().map_err(|_| self.not_resp());
        Ok(Item::Whole(match kind {
            b'+' | b',' | b'(' => Value::str(&rest),
            b'-' => {
                let error = rest.into_owned();
                self.error(error)
            }
            // Some counters are unsigned.
            b':' => rest.parse().map_or_else(|_| Value::str(&rest), Value::Int),
            b'#' => Value::Bool(rest == "t"),
            b'_' => Value::Nil,
            b'$' | b'*' if rest == "-1" => Value::Nil,
            b'$' | b'=' | b'!' => {
                let length = length()?;
                let text = self.bulk(length).await?;
                if kind == b'!' { self.error(text) } else { Value::str(&text) }
            }
            b'*' | b'~' | b'>' | b'%' | b'|' => {
                let each = if matches!(kind, b'%' | b'|') { 2 } else { 1 };
                let length = (length()? as usize).saturating_mul(each);
                return Ok(Item::Start(Open {
                    kind,
                    length,
                    members: Vec::new(),
                }));
            }
            _ => return Err(self.not_resp()),
        }))
    }

    async fn bulk(&mut self, length: u32) -> Result<String, NoResponse> {
        let wanted = (u64::from(length) + 2).min(self.stream.limit() + 1);
        self.line.resize(wanted as usize, 0);
        let read = self.stream.read_exact(&mut self.line).await;
        read.map_err(|_| self.cut_off())?;
        let bytes = self
            .line
            .strip_suffix(b"\r\n")
            .ok_or_else(|| self.not_resp())?;
        Ok(text(bytes).into_owned())
    }

    fn error(&mut self, message: String) -> Value {
        let response = refusal(&message);
        if is_temporary(&message) {
            self.temporary.get_or_insert(message);
        }
        response
    }

    fn cut_off(&self) -> NoResponse {
        match self.stream.limit() {
            0 => NoResponse::Invalid(format!(
                "the replies to one operation have more than {REPLIES_BYTES_MAX} bytes; make the \
                 grammar ask for less"
            )),
            _ => NoResponse::InDoubt("the server closed the connection".to_owned()),
        }
    }

    fn not_resp(&self) -> NoResponse {
        let line = excerpt(&text(&self.line));
        NoResponse::Malformed(format!("the server answered {line}, which is not RESP"))
    }
}
